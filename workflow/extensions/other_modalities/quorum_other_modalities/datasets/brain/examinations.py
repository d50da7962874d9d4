"""Find the four channels and the mask of each examination, in NIfTI or DICOM files."""

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import pandas as pd

from quorum.cases.case import ONLY_READER, FolderCase, MaskSource
from quorum.cases.patterns import names_match
from quorum.core.errors import DropReason, InputError
from quorum.folders.door import state
from quorum.folders.purposes.series import ForSeries
from quorum.images.legend import RELATIVE, Channel, Legend, Structure
from quorum.names.files import plain_name
from quorum_other_modalities.datasets.brain.regions import REGIONS

# The other channels are moved onto the grid of the first.
_CHANNELS = ("t1", "t1gd", "t2", "flair")
_MASK = "segm"
# What the names of NIfTI files end in. Of several, the first counts.
_FILE_ENDINGS = {
    "t1": ("t1", "t1n"),
    "t1gd": ("t1gd", "t1ce", "t1c"),
    "t2": ("t2", "t2w"),
    "flair": ("flair", "t2f"),
    _MASK: ("segm", "seg"),
}
# How UPENN-GBM describes its DICOM series. The last match counts: FLAIR is also called T2.
_SERIES_PATTERNS = {"t1": "t1|ti |pre", "t1gd": r"post|gad|c\+", "t2": "t2", "flair": "flair"}
# In the descriptions of those series. The others show diffusion or perfusion.
_STRUCTURAL = "CaPTk"

_ANY_ENDING = "|".join(ending for endings in _FILE_ENDINGS.values() for ending in endings)
_NIFTI_NAME = re.compile(
    r"(?P<examination>(?P<patient>(?:UPENN-GBM|BraTS-[a-z]+|BraTS\d+)[_-]\d+).*)"
    rf"[_-](?P<ending>{_ANY_ENDING})\.nii(?:\.gz)?",
    re.IGNORECASE,
)
_LEGEND = Legend(
    channels=tuple(Channel(name, RELATIVE) for name in _CHANNELS),
    structures=tuple(Structure(region.name, region.labels) for region in REGIONS),
    readers=(ONLY_READER,),
)


class _Examination(NamedTuple):
    name: str
    patient: str


def list_examinations(root: Path) -> list[FolderCase]:
    """Return a case for each examination in a folder. One that lacks a file is dropped.

    Raises:
        InputError: If there is none.
    """
    cases = _nifti_cases(root) or _dicom_cases(root)
    if not cases:
        raise InputError(
            f"{root} contains no examinations of the brain MR data sets UPENN-GBM or BraTS",
            "UPENN-GBM's DICOM series, or BraTS's files with names such as "
            "BraTS2021_00000_t1.nii.gz",
            "set source.root in your config file to the folder with the unpacked download",
        )
    return cases


def name_examinations(series: pd.DataFrame) -> pd.Series:
    """Return the name of each series' examination: its patient and its date.

    `series` has rows of the table `dataset_series`. The name is missing for a series that isn't one
    of the structural channels, such as one of diffusion.
    """
    names = series["patient_id"] + "_" + series["study_date"]
    return names.where(series["description"].fillna("").str.contains(_STRUCTURAL))


def _nifti_cases(root: Path) -> list[FolderCase]:
    """Return a case for each examination whose NIfTI files are named as in BraTS or UPENN-GBM."""
    files: defaultdict[_Examination, dict[str, str]] = defaultdict(dict)
    for path in sorted(root.rglob("*.nii*")):
        if match := _NIFTI_NAME.fullmatch(path.name):
            examination = _Examination(match["examination"], match["patient"])
            files[examination][match["ending"].lower()] = str(path)
    return [_nifti_case(examination, by_ending) for examination, by_ending in files.items()]


def _nifti_case(examination: _Examination, files_by_ending: Mapping[str, str]) -> FolderCase:
    """Return an examination's case, given its files' paths by their names' endings, like "t1ce"."""
    files: dict[str, str] = {}
    for role, endings in _FILE_ENDINGS.items():
        for ending in endings:
            if ending in files_by_ending:
                files.setdefault(role, files_by_ending[ending])
    return FolderCase(
        name=examination.name,
        patient=examination.patient,
        images=tuple(files[channel] for channel in _CHANNELS if channel in files),
        masks=tuple(
            MaskSource(files[_MASK], ONLY_READER, region.name, region.labels)
            for region in REGIONS
            if _MASK in files
        ),
        legend=_LEGEND,
        dropped=_why_incomplete(set(files)),
    )


def _dicom_cases(root: Path) -> list[FolderCase]:
    """Return a case for each examination among UPENN-GBM's DICOM series in a folder."""
    cases = []
    stated = state(root, ForSeries())
    for examination, series_by_channel in _series_by_examination(stated.cases).items():
        series = [series_by_channel[name][0] for name in _CHANNELS if name in series_by_channel]
        # The mask belongs to the t1 series, which is the first of `_CHANNELS`.
        segments = _best_segments(series[0]) if "t1" in series_by_channel else []
        dropped: DropReason | None
        if any(len(of_channel) > 1 for of_channel in series_by_channel.values()):
            dropped = DropReason(
                "unclear channels",
                "the examination has several series with the same MR contrast",
            )
        else:
            present = {*series_by_channel, _MASK} if segments else set(series_by_channel)
            dropped = _why_incomplete(present)
        case = FolderCase(
            name=examination.name,
            patient=examination.patient,
            images=tuple(each.images[0] for each in series),
            series_files=tuple(each.series_files[0] for each in series),
            masks=tuple(segments),
            legend=_LEGEND,
            dropped=dropped,
        )
        cases.append(case)
    return cases


def _series_by_examination(
    all_series: Iterable[FolderCase],
) -> dict[_Examination, dict[str, list[FolderCase]]]:
    """Return each examination's series, by the channel that they show."""
    grouped: defaultdict[_Examination, dict[str, list[FolderCase]]] = defaultdict(dict)
    for series in all_series:
        if channel := _channel_of(str(series.labels["description"])):
            name = plain_name(f"{series.patient}_{series.labels['study_date']}")
            grouped[_Examination(name, series.patient)].setdefault(channel, []).append(series)
    return grouped


def _channel_of(description: str) -> str | None:
    """Return the channel that a series with this description shows; None if it is none of them."""
    if _STRUCTURAL not in description:
        return None
    for channel, pattern in reversed(_SERIES_PATTERNS.items()):
        if re.search(pattern, description, re.IGNORECASE):
            return channel
    return None


def _best_segments(series: FolderCase) -> list[MaskSource]:
    """Return the regions in a series' best mask file: a radiologist's rather than a network's."""
    if not series.masks:
        return []
    best = min(series.masks, key=lambda mask: ("radiologist" not in mask.reader.lower(), mask.path))
    segments = [
        replace(mask, reader=ONLY_READER) for mask in series.masks if mask.path == best.path
    ]
    regions = [
        replace(segment, structure=region.name)
        for segment in segments
        for region in REGIONS
        if names_match(region.segment_pattern, segment.structure)
    ]
    # A tumour without an enhancing part has no such segment.
    present = {mask.structure for mask in regions}
    absent = [region.name for region in REGIONS if present and region.name not in present]
    return regions + [replace(regions[-1], structure=name, values=()) for name in absent]


def _why_incomplete(present: set[str]) -> DropReason | None:
    """Return why to drop a case that has only these of the channels and the mask, or None."""
    missing = [role for role in (*_CHANNELS, _MASK) if role not in present]
    return DropReason("missing file", f"no {', '.join(missing)}") if missing else None
