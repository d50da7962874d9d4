"""UPENN-GBM and BraTS: brain tumours in four MR channels, outlined as three nested regions."""

import re
from pathlib import Path

import pandas as pd

from quorum.core.errors import InputError
from quorum.datasets import collection, folder
from quorum.datasets.layouts import Case, dicom, plain_name

SOURCE = (
    "Bakas et al. 2022, Scientific Data 9, 453, doi 10.1038/s41597-022-01560-7 (UPENN-GBM, CC BY "
    "4.0); Baid et al. 2021, arXiv 2107.02314 (BraTS)"
)
KEYS = {}
COLLECTION = "upenn_gbm"
# Each channel's names in NIfTI files, and how UPENN-GBM describes its DICOM series; the last
# match counts. The other channels are moved onto the first one's grid.
CHANNELS = {
    ("t1", "t1n"): "t1|ti |pre",
    ("t1gd", "t1ce", "t1c"): r"post|gad|c\+",
    ("t2", "t2w"): "t2",
    ("flair", "t2f"): "flair",
}
MASK = ("segm", "seg")
NAME = re.compile(rf"(.+)[_-]({'|'.join(sum(CHANNELS, MASK))})\.nii(\.gz)?", re.I)
PATIENT = re.compile(r"(UPENN-GBM|BraTS-[a-z]+|BraTS\d+)[_-]\d+", re.I)
STRUCTURAL = "CaPTk"  # in the descriptions of those series; others show diffusion or perfusion
# Necrosis is 1, oedema 2, enhancing tumour 4, or 3 since BraTS 2023.
REGIONS = {"whole tumour": (1, 2, 3, 4), "tumour core": (1, 3, 4), "enhancing tumour": (3, 4)}
STRUCTURES = list(REGIONS)  # the largest first
# The same regions in DICOM SEG, whose segments have names.
SEGMENTS = dict(
    zip(REGIONS, ("necro|edema|enhanc", "necro|enhanc", "(?<!non.)enhanc"), strict=True)
)

measure, read_sample = folder.measure, folder.read_sample


def list_samples(source: dict, tables=None) -> pd.DataFrame:
    """Return one row per examination; those of one patient stay together."""
    if not source["root"]:
        return collection.list_index(tables["index"], name_of=examination)
    root, found = Path(source["root"]), {}
    for path in sorted(root.rglob("*.nii*")):
        name = NAME.fullmatch(path.name)
        if name and PATIENT.match(name[1]):
            found.setdefault(name[1], {})[name[2].lower()] = path
    cases = [make_case(name, files) for name, files in found.items()] or list_scans(root)
    if not cases:
        raise InputError(
            f"{source['root']} contains no examinations of UPENN-GBM or BraTS",
            "UPENN-GBM's DICOM series, or BraTS2021_00000_t1.nii.gz and so on",
            "set source.root to the folder with the unpacked download",
        )
    return folder.table_of(cases)


def examination(series: pd.DataFrame) -> pd.Series:
    """Return the name of the examination of each series with one of the channels."""
    names = series["patient_id"] + "_" + series["study_date"]
    return names.where(series["description"].fillna("").str.contains(STRUCTURAL))


def make_case(name: str, files: dict) -> Case:
    """Return an examination's four channels and its mask, or why it can't be used."""
    wanted = [*CHANNELS, MASK]
    paths = [next((str(files[one]) for one in names if one in files), None) for names in wanted]
    known = {"structures": REGIONS, "is_ct": False, "dropped": lacking(wanted, paths)}
    return Case(name, PATIENT.match(name)[0], tuple(paths[:-1]), (paths[-1],), **known)


def lacking(wanted: list, found: list) -> tuple | None:
    """Return why an examination is dropped, if it lacks a channel or its mask."""
    names = [names[0] for names, one in zip(wanted, found, strict=True) if not one]
    return ("missing file", f"no {', '.join(names)}") if names else None


def list_scans(root: Path) -> list:
    """Return a case per examination with DICOM series; radiologists' masks precede a network's."""
    files, found = dicom.index_of(str(root))[0], {}
    images, masks = files[files["kind"] == "dicom"], files[files["kind"] == "mask"]
    paths = images.groupby("series_uid")["path"].agg(list).to_dict()
    for row in images.drop_duplicates("series_uid").sort_values("series_uid").itertuples():
        about = str(row.description)
        channel = [names for names, words in CHANNELS.items() if re.search(words, about, re.I)]
        if STRUCTURAL in about and channel:
            name = plain_name(f"{row.patient_id}_{row.study_date}")
            own = found.setdefault((name, row.patient_id), {})
            own.setdefault(channel[-1], []).append(row.series_uid)
    cases = []
    for (name, patient), own in found.items():
        uids = [own.get(names, [None])[0] for names in CHANNELS]
        drawn = masks[masks["series_uid"] == uids[0]]
        is_network = ~drawn["description"].fillna("").str.contains("radiologist", case=False)
        drawn = drawn.assign(is_network=is_network).sort_values(["is_network", "path"])[:1]
        outlines = [one for row in drawn.itertuples() for one in dicom.outlines_in(row, None, root)]
        known = {"structures": REGIONS, "is_ct": False, "is_series": True}
        known["dropped"] = lacking([*CHANNELS, MASK], [*uids, outlines])
        if any(len(several) > 1 for several in own.values()):
            known["dropped"] = ("unclear channels", "several series with the same contrast")
        known["masks"] = dicom.place(outlines, SEGMENTS, dicom.number_readers(outlines, SEGMENTS))
        known["files"] = tuple(paths.get(uid) for uid in uids)
        cases.append(Case(name, patient, tuple(uids), **known))
    return cases
