"""Find the nodules in a folder of CT series and their reads."""

import functools
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import pandas as pd

from quorum.core.errors import Dropped, DropReason, InputError
from quorum.data.datasets.nlst501.grouping import ReadLesion, group_segments
from quorum.data.samples.context import ReadContext
from quorum.data.samples.lesion import AnnotatedLesion
from quorum.data.samples.sample import ListedSample, nodule_id
from quorum.images.dicom_masks.reading import read_manual_segments
from quorum.images.local_files import read_index
from quorum.images.scans import Scan, ScanIndex

NUM_READS = 4

# How the description of each read begins. Other groups have segmented the same scans.
_READ_PREFIX = "SEG,"


@dataclass(frozen=True)
class NoduleRecipe:
    """Where a nodule's masks are.

    Attributes:
        series_uid: The CT series.
        seg_paths: Each read's SEG file, relative to the root.
        segment_numbers: The nodule's segment in each of these files.
    """

    series_uid: str
    seg_paths: tuple[str, ...]
    segment_numbers: tuple[int, ...]


def list_nodules(root: Path) -> list[ListedSample]:
    """Return every nodule that any read segmented, in all CT series below a folder.

    A nodule is marked as dropped unless it has exactly one segment in each read. A scan that is
    unusable, or has no nodule, is listed itself, as dropped.

    Raises:
        InputError: If the folder has no CT series.
    """
    files = _files_below(root)
    slices = files[files["modality"] == "CT"]
    if slices.empty:
        expected = (
            "the DICOM files of the public data set LIDC-annot-NLST501: its SEG files, and the CT "
            "scans that they belong to"
        )
        raise InputError(
            f"{root} has no CT series",
            expected,
            "set source.root in your config file to the folder that contains these files",
        )
    is_read = (files["modality"] == "SEG") & files["description"].str.startswith(_READ_PREFIX)
    reads = files[is_read].sort_values("sop_instance_uid")

    samples = []
    for series_uid, patient_id in slices.groupby("series_uid")["patient_id"].first().items():
        scan = ListedSample(str(series_uid), patient_id, series_uids=(str(series_uid),))
        seg_paths = tuple(reads.loc[reads["series_uid"] == series_uid, "path"])
        try:
            samples += _list_scan(scan, seg_paths, root)
        except Dropped as dropped:
            samples.append(replace(scan, dropped=DropReason(dropped.reason, dropped.detail)))
    return samples


def read_nodule(listed: ListedSample, root: Path, context: ReadContext) -> AnnotatedLesion:
    """Return a nodule of `list_nodules`, centred on the box around its masks.

    Raises:
        Dropped: If its series or a read is unusable.
    """
    recipe = listed.recipe_as(NoduleRecipe)
    # A series that check_images hasn't seen is looked up in the folder itself.
    images = context.images if recipe.series_uid in context.images else _scans_below(root)
    scan = images.scan(recipe.series_uid)
    voxels_by_read = [
        segment.voxels
        for segment in _read_segments(scan, recipe.seg_paths, root)
        if segment.number == recipe.segment_numbers[segment.read]
    ]
    labels = {"series_uid": recipe.series_uid}
    return AnnotatedLesion.from_voxels(scan, voxels_by_read, labels, context.grid)


def _list_scan(scan: ListedSample, seg_paths: tuple[str, ...], root: Path) -> list[ListedSample]:
    """Return a sample for each nodule that the reads (`seg_paths`) of one scan segmented.

    The `sample_id` of `scan` is its series' UID. Raises `Dropped` if the scan is unusable,
    doesn't have four reads, or has no nodule.
    """
    series_uid = scan.sample_id
    if len(seg_paths) != NUM_READS:
        raise Dropped(
            "not four reads",
            f"{len(seg_paths)} SEG files refer to this series, but there should be four, one per "
            "radiologist",
        )
    groups = group_segments(_read_segments(_scans_below(root).scan(series_uid), seg_paths, root))
    if not groups:
        raise Dropped("no nodule", "no radiologist drew a nodule by hand in this scan")
    return [
        replace(
            scan,
            sample_id=nodule_id(series_uid, number),
            recipe=NoduleRecipe(series_uid, seg_paths, tuple(segment.number for segment in group)),
            dropped=_reason_to_drop(group),
        )
        for number, group in enumerate(groups, start=1)
    ]


def _reason_to_drop(nodule: Sequence[ReadLesion]) -> DropReason | None:
    """Return why a nodule's segments aren't exactly one per reader; None if they are."""
    num_reads = len({segment.read for segment in nodule})
    if num_reads < NUM_READS:
        return DropReason(
            "fewer than four readers",
            f"only {num_reads} of the four radiologists segmented this nodule",
        )
    if len(nodule) > NUM_READS:
        return DropReason(
            "divided by a reader",
            f"{len(nodule)} segments of the four radiologists overlap here, so one of them drew "
            "this nodule as several",
        )
    return None


def _read_segments(scan: Scan, seg_paths: Sequence[str], root: Path) -> list[ReadLesion]:
    """Return the hand-drawn segments in a scan's SEG files; each file is one reader's read."""
    return [
        ReadLesion(read, number, voxels)
        for read, path in enumerate(seg_paths)
        for number, voxels in read_manual_segments(root / path, scan.geometry).items()
    ]


@functools.lru_cache(maxsize=1)
def _files_below(root: Path) -> pd.DataFrame:
    """Return a folder's table `files`. That reads every header, so the last result is cached."""
    return read_index(root).files.astype({"description": "string"}).fillna({"description": ""})


@functools.lru_cache(maxsize=1)
def _scans_below(root: Path) -> ScanIndex:
    return ScanIndex(root=root, files=_files_below(root))
