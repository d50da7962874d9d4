"""A folder of your own images; its files determine how it is read.

Each supported folder layout is a file in quorum/datasets/layouts.
"""

import functools
import os
from dataclasses import asdict, replace
from pathlib import Path

import numpy as np
import pandas as pd
import SimpleITK as sitk

from quorum.core.errors import Dropped, InputError
from quorum.core.files import list_files
from quorum.core.logs import LOG
from quorum.datasets import CT
from quorum.datasets.layouts import (
    OUTLINE,
    Case,
    classes,
    dicom,
    pairs,
    plain_name,
    plain_names,
    read_json,
    table,
)
from quorum.images.dicom_pixels import PADDING_BELOW_HU
from quorum.images.image_files import as_itk, read_header, read_image
from quorum.images.scans import ScanIndex
from quorum.images.whole_series import draw_masks, even_geometry, read_series, to_axial
from quorum.samples.from_files import MAX_LABELS, in_units, read_channels, read_readers, usable
from quorum.samples.sample import BOXES, TEXT, Field, Sample

SOURCE = "your own images"
KEYS = {"patient": None, "reader": None, "structures": None}
LAYOUTS = (table, pairs, dicom, classes)
# ASSUME: series of one examination belong together if they share at least half of the first one's
# volume; those of another part of the body share nothing.
LEAST_SHARED = 0.5
NUM_READ = 20  # ASSUME: every label occurs in one of 20 masks (choice)
# ASSUME: an outline may reach beyond the image's values by a hundredth of its size (choice).
MOST_LOST = 0.01
# ASSUME: unless specified, images with values below -500 are CT, in HU; the first image decides.
AIR_HU = -500
# ASSUME: a job of a few minutes reads 2 GB, and opening a file costs as much as 0.2 MB (choice).
SHARD_BYTES, FILE_BYTES = 2e9, 2e5


def list_samples(source: dict, tables=None) -> pd.DataFrame:
    """Return one row per image, including dropped ones."""
    # A hospital's PatientIDs don't leave the list.
    return table_of(all_cases(source)).assign(is_private=layout_of(source) is dicom)


def all_cases(source: dict) -> tuple:
    """Return the cases of the source's folder, with unique names that are safe in paths."""
    structures = tuple((source.get("structures") or {}).items())
    return cases_of(str(source["root"]), source["patient"], source.get("reader"), structures)


def table_of(cases) -> pd.DataFrame:
    """Return one row of plain values per case, from which `read_sample` makes the sample."""
    return pd.DataFrame({
        "sample_id": [case.name for case in cases],
        "patient_id": [case.patient for case in cases],
        "class": [case.category for case in cases],
        "published_part": [case.part for case in cases],
        "images": [list(case.images) for case in cases],
        "num_masks": [len(case.masks) for case in cases],
        "dropped": [case.dropped for case in cases],
        "about": [{k: v for k, v in case.labels.items() if np.isscalar(v)} for case in cases],
        "case": [asdict(case) for case in cases],
    })  # fmt: skip


@functools.cache  # a folder of DICOM files takes minutes
def cases_of(root: str, patient: str | None, reader: str | None, structures: tuple) -> tuple:
    """Return the cases of a folder; see `all_cases`."""
    source = {"root": root, "patient": patient, "reader": reader}
    source["structures"] = dict(structures) or None
    layout = layout_of(source)
    cases = layout.list_cases(Path(root), source)
    if layout is classes:
        classes.refuse_others(cases)
    names, is_ct = plain_names([case.name for case in cases]), None
    if any(case.is_ct is None for case in cases):
        is_ct = has_air(cases)
    open_cases = [case for case in cases if case.structures == OUTLINE and not case.is_series]
    if labels := find_labels([path for case in open_cases for path in case.masks if path]):
        cases = [replace(case, structures=labels) for case in cases]
    return tuple(
        replace(case, name=name, is_ct=is_ct if case.is_ct is None else case.is_ct)
        for name, case in zip(names, cases, strict=True)
    )


def find_labels(masks: list) -> dict:
    """Return the structures `label 1` and so on of masks that nothing describes, if several."""
    found = set()
    for path in masks[:: max(len(masks) // NUM_READ, 1)][:NUM_READ]:
        try:
            values = np.unique(read_image(path)[0])
        except InputError:
            continue  # this case is dropped when it is read
        if len(values) > MAX_LABELS or values.max() > MAX_LABELS or (values % 1).any():
            return {}
        found |= set(values[values > 0].astype(int).tolist())
    if len(found) < 2:
        return {}
    LOG.info("masks: their labels %s have no names; dataset.json can name them", sorted(found))
    return {f"label {value}": (value,) for value in sorted(found)}


def has_air(cases: list) -> bool:
    """Return whether the first readable image has values that only a CT has."""
    for case in cases:
        try:
            image = np.empty(0) if case.dropped else read_image(case.images[0])[0]
            if (is_known := np.isfinite(image)).any():
                return bool(image[is_known].min() < AIR_HU)
        except InputError as error:
            LOG.info("%s", error)  # this case is dropped when it is read
    return False


def layout_of(source: dict):
    """Return the module of `layouts` that recognises the folder, or raise an InputError."""
    root = Path(source["root"] or "")
    layout = next((one for one in LAYOUTS if root.is_dir() and one.recognises(root)), None)
    if layout is None:
        inside = sorted(path.name for path in root.iterdir())[:5] if root.is_dir() else ()
        raise InputError(
            f"the folder {source['root']} has no known layout ({', '.join(inside)})",
            "; or ".join(one.WORDS for one in LAYOUTS),
            "arrange the images in one of these layouts, or add a data set (HOWTO.md)",
        )
    return layout


def default_settings(source: dict) -> dict:
    """Return the folder of results, the shards and the experiments that suit a folder of images."""
    source = {**KEYS, **source}
    root, layout = Path(source["root"] or ""), layout_of(source)
    name = plain_name(os.path.basename(os.path.abspath(root)))
    if layout in (classes, table):
        cases = layout.list_cases(root, source)
        found = ["classes"] if any(case.category for case in cases) else []
        has_masks = any(case.masks for case in cases) or not cases
    else:
        # A whole folder of DICOM files isn't read here: this runs in every job.
        found = ["classes"] if layout is dicom and dicom.has_classes(root) else []
        has_masks = not found
    if has_masks:
        found.insert(0, "unet3d")
    settings = {"pathvars": {"results": f"results/studies/{name}"}, "experiments": found}
    # A power of two, so that more images seldom move the others to new shards.
    work = sum(size + FILE_BYTES for _, size, _ in list_files(root)) / SHARD_BYTES
    settings["plan_shards"] = {"num_shards": 2 ** max(1, int(work).bit_length())}
    settings["make_samples"] = {"spacing_mm": None}
    if (root / pairs.ABOUT).is_file() and read_json(root / pairs.ABOUT).get("start_from"):
        # Saved by the page. Two scans are enough to begin with.
        folds = {"num_folds": int(np.clip(len(pairs.list_cases(root, source)), 2, 5))}
        settings |= {"experiments": ["from_reader"], "split_patients": folds}
        settings["make_samples"] = {"spacing_mm": [1, 1, 1]}
    return settings


def first_case(source: dict):
    """Return the first case that becomes a sample; it shows what all cases have in common."""
    cases = all_cases(source)
    return next((case for case in cases if not case.dropped), cases[0])


def structures(source: dict) -> list:
    """Return the names of the outlined structures."""
    return list(first_case(source).structures)


def fields(source: dict) -> list:
    """Return the fields of each image besides its pixels."""
    kinds = {str: {"dtype": TEXT}, list: {"shape": BOXES, "unit": "voxel"}}
    case = first_case(source)
    unit = [CT] if case.is_ct else []
    return unit + [Field(name, **kinds.get(type(v), {})) for name, v in case.labels.items()]


def measure(source: dict, row: dict) -> tuple:
    """Return an image's size and spacing along z, y, x, from the headers."""
    case = Case(**row["case"])
    if case.dropped:
        raise Dropped(*case.dropped)
    if case.is_series:
        geometry = even_geometry(series_of(source, case, None))
    else:
        geometry = usable(read_header, case.images[0])[1]
    (geometry,) = to_axial(geometry)
    return geometry.shape, geometry.spacing_mm


def read_sample(source: dict, row: dict, images=None) -> Sample:
    """Return an image with every reader's structures."""
    case, repairs = Case(**row["case"]), None
    if case.is_series:
        image, coverage, geometry, readers, repairs = read_case(source, case, images)
        drawn = [{bit for *_, own, bit in case.masks if own == k} for k in range(len(readers))]
        bits = max(drawn, key=len, default=())
    else:
        image, geometry = read_channels(case.images)
        readers, coverage = read_readers(case, geometry)
        lowest = PADDING_BELOW_HU if case.is_ct else -np.inf
        is_known, is_outlined = np.isfinite(image).all(axis=0), readers.any(axis=0)
        num_lost = np.count_nonzero(is_outlined & ~is_known)
        if is_known.any() and num_lost > MOST_LOST * np.count_nonzero(is_outlined):
            raise Dropped("contours without image", f"{num_lost} outlined voxels have no value")
        coverage &= is_known & (image >= lowest).all(axis=0)
        bits = [bit for bit, path in enumerate(case.masks) if path]
    image = in_units(image, coverage, case.is_ct)
    geometry, image, readers, coverage = to_axial(geometry, image, readers, coverage)
    labels = {key: np.reshape(value, (-1, 6)) if isinstance(value, list) else value
              for key, value in case.labels.items()}  # fmt: skip
    return Sample(
        case.name, case.patient, image, readers, len(bits), coverage, geometry, case.data_kind,
        labels, reader_bits=sum(1 << bit for bit in bits), repairs=repairs,
    )  # fmt: skip


def series_of(source: dict, case: Case, images, channel: int = 0):
    """Return the Scan of one of a case's series; those that weren't checked before are now."""
    uid = case.images[channel]
    if not (images and uid in images):
        same = {"images_uid": uid, "series_uid": uid, "kind": "dicom", "data_kind": case.data_kind}
        files = pd.DataFrame({"path": case.files[channel], **same})
        images = ScanIndex(files=files, root=source["root"])
    return images.scan(uid)


def read_case(source: dict, case: Case, images) -> tuple:
    """Return channels, coverage, geometry, readers and repairs of series, on the first's grid."""
    scan, *others = (series_of(source, case, images, k) for k in range(len(case.images)))
    repairs = "; ".join(one.repairs for one in (scan, *others) if one.repairs) or None
    values, coverage, geometry = read_series(scan)
    channels = [values]
    for other, _, own in map(read_series, others):
        grid = as_itk(np.zeros(geometry.shape, np.uint8), geometry)
        moved = sitk.GetArrayFromImage(
            sitk.Resample(as_itk(other, own), grid, sitk.Transform(), sitk.sitkLinear, np.nan)
        )
        shared = np.isfinite(moved).mean()
        if shared < LEAST_SHARED:
            raise Dropped("channels apart", f"share {shared:.0%} of the first one's volume")
        channels.append(np.nan_to_num(moved))
    readers = draw_masks(scan, case.masks, len(case.structures))
    return np.stack(channels), coverage, geometry, readers, repairs
