"""List the lesions in a folder of CTs, and read each for its cube."""

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple

import numpy as np

from quorum.agreement.voting import votes_for_majority
from quorum.cases.as_scan import to_scan
from quorum.cases.case import FolderCase
from quorum.cases.loading import LoadedCase, load_case
from quorum.cases.reading import CaseMasks
from quorum.cases.settings import (
    SETTINGS_FILE,
)
from quorum.config.samples import MAX_CUBE_SIDE_VOX, LesionSelectionConfig, SamplesConfig
from quorum.config.types import Shape
from quorum.core import advice
from quorum.core.arrays import IntArray
from quorum.core.errors import Dropped, DropReason, InputError, check_name
from quorum.core.logs import LOG, progress
from quorum.data.samples.lesion import AnnotatedLesion
from quorum.data.samples.sample import MAX_READERS, WHOLE_SCAN, ListedSample
from quorum.images.geometry import Geometry
from quorum.images.instances import Instance, match_instances
from quorum.images.legend import Legend, Structure
from quorum.images.lesions import MarkedLesion, match_readers
from quorum.images.mask import Mask
from quorum.images.scans import Scan
from quorum.images.settings import MIN_LESION_MM
from quorum.images.whole_series import axial_array

# ASSUME: this much around a lesion holds its crop, also where that is off centre (choice).
_CUBE_MARGIN_MM = 12
_MIN_CUBE_SIDE_VOX = 40
_CUBE_SIDE_STEP_VOX = 8


@dataclass(frozen=True, kw_only=True)
class LesionCase(FolderCase):
    """One lesion of a case. Its legend and masks are those of the whole case."""

    structure: str
    number: int
    """Its place among the lesions of `find_case_lesions`, from 0."""
    marked_by: tuple[str, ...]
    extent_mm: tuple[float, ...]
    """The size of the box around its readers' masks, along z, y and x of an axial scan."""


class ScanLesions(NamedTuple):
    """A scan's matched lesions."""

    readers: list[str]
    """Those who read the scan, also if they marked nothing."""
    lesions: list[MarkedLesion]
    masks: CaseMasks


def choose_structure(legend: Legend, name: str | None) -> Structure:
    """Return the structure of that name, or else the only one, or the only one of lesions.

    Raises:
        InputError: If the name is unknown, or is needed.
    """
    by_name = {structure.name: structure for structure in legend.structures}
    if name is not None:
        check_name(
            name,
            by_name,
            "structure",
            "set source.cubes.structure to the name of one of the structures in your masks",
        )
    candidates = [name] if name else legend.lesions or list(by_name)
    if len(candidates) > 1:
        fix = "choose one, for example by adding " + advice.source_flag(
            "cubes", {"structure": candidates[0]}
        )
        if not any(structure.has_own_name for structure in legend.structures):
            fix += (
                ". To treat all labels as lesions, add `structures: {lesion: null}` to "
                f"{SETTINGS_FILE} in your data folder"
            )
        what = (
            "--study cubes cuts a small volume (a cube) around each lesion, but doesn't know which "
            "label marks the lesions, because the masks have several structures: "
            f"{', '.join(candidates)}"
        )
        raise InputError(what, "the name of the structure to use", fix)
    return replace(by_name[candidates[0]], is_lesion=True)


def list_lesions(
    scans: Sequence[ListedSample],
    structure: str,
    selection: LesionSelectionConfig,
    root: Path,
    threads: int,
) -> list[ListedSample]:
    """Return a sample for every lesion that any reader marked, including those that are dropped.

    A scan that is unusable or has no lesion is listed itself, with a reason that starts with
    `WHOLE_SCAN`.

    Args:
        scans: The folder's cases, from `list_folder`.
        structure: The name of the lesions' structure.
        selection: Which lesions are kept.
        root: The folder.
        threads: Number of cases to read at a time.

    Raises:
        InputError: If a scan has more readers than a cube can hold.
    """

    def list_scan(scan: ListedSample) -> list[ListedSample]:
        try:
            return _list_scan(scan, structure, selection, root)
        except Dropped as dropped:
            return [replace(scan, dropped=DropReason(WHOLE_SCAN + dropped.reason, dropped.detail))]

    with ThreadPoolExecutor(threads) as pool:
        by_scan = list(progress(pool.map(list_scan, scans), "lesions", len(scans)))
    return [sample for samples in by_scan for sample in samples]


def cube_legend(legend: Legend, structure: Structure, listed: Sequence[ListedSample]) -> Legend:
    """Return the legend of a folder's cubes.

    As in LIDC-IDRI, a cube holds only the readers who marked its lesion. So the legend only names
    the readers if they are the same in all cubes.
    """
    panels = {sample.recipe_as(LesionCase).marked_by for sample in listed if not sample.dropped}
    readers = panels.pop() if len(panels) == 1 else ()
    repeats = {name: repeat for name, repeat in legend.repeats.items() if name in readers}
    return replace(
        legend,
        structures=(structure,),
        readers=readers,
        repeats=repeats,
        planes=(),
        object_kind=None,
    )


def choose_cube(listed: Sequence[ListedSample], spacing_mm: float) -> Shape:
    """Return the size (z, y, x) of a cube that holds every lesion with a margin [voxels].

    No side exceeds `MAX_CUBE_SIDE_VOX`.
    """
    largest_mm = np.max([sample.recipe_as(LesionCase).extent_mm for sample in listed], axis=0)
    num_steps = np.ceil((largest_mm + 2 * _CUBE_MARGIN_MM) / spacing_mm / _CUBE_SIDE_STEP_VOX)
    sides_vox = np.clip(num_steps * _CUBE_SIDE_STEP_VOX, _MIN_CUBE_SIDE_VOX, MAX_CUBE_SIDE_VOX)
    z, y, x = map(int, sides_vox)
    return z, y, x


def find_case_lesions(loaded: LoadedCase, structure: str) -> ScanLesions:
    """Return a case's matched lesions; raise `Dropped` if it has none that could be cut out."""
    case = loaded.case
    if not case.masks:
        raise Dropped(
            "no mask",
            "the case has only a class label, and no mask that shows where its lesions are",
        )
    masks = loaded.masks
    if 1 in masks.geometry.shape:
        raise Dropped(
            "2D image",
            "the image has a single slice, but --study cubes needs 3D volumes to cut out the "
            "lesions",
        )
    if masks.is_sparse or case.skips_slices:
        raise Dropped(
            "sparse masks",
            "the case has only scribbles or masks on a few slices, but --study cubes needs each "
            "lesion's full 3D outline",
        )
    by_reader = masks.by_structure[structure]
    names = case.legend.readers
    readings = case.legend.first_readings(map(names.index, by_reader))
    readers = [names[reading] for reading in readings]
    if not readers:
        raise Dropped("no mask", f"no reader labelled {structure} in this case")
    if case.legend.object_kind:
        lesions = _match_objects([masks.instances[name] for name in readers], structure)
    else:
        lesions = match_readers([by_reader[name] for name in readers], masks.geometry.spacing_mm)
    if not lesions:
        raise Dropped(
            "no lesion", "all masks of this case are empty, so there is no lesion to cut out"
        )
    return ScanLesions(readers, lesions, masks)


def reason_to_drop(lesion: MarkedLesion, min_readers: int | None) -> DropReason | None:
    """Return why a lesion gets no cube, if so; `min_readers` is as in `LesionSelectionConfig`."""
    if lesion.is_speck:
        detail = (
            "the lesion is too small to use: every reader's mask of it is smaller than a ball of "
            f"{MIN_LESION_MM:g} mm in diameter"
        )
        return DropReason(f"smaller than {MIN_LESION_MM:g} mm", detail)
    num_marked, num_readers = len(lesion.readers), len(lesion.marks)
    if num_marked < (min_readers or num_readers):
        reason = (
            f"fewer than {min_readers} readers" if min_readers else "not marked by every reader"
        )
        return DropReason(
            reason,
            f"only {num_marked} of the scan's {num_readers} readers marked this lesion; the "
            "setting source.cubes.min_readers says how many are needed",
        )
    marks = [lesion.marks[reader].within(lesion.union.box) for reader in lesion.readers]
    if np.sum(marks, axis=0, dtype=np.uint16).max() < votes_for_majority(num_marked):
        detail = (
            f"the masks that {num_marked} readers drew of this lesion touch, but no voxel is "
            "inside at least half of them, so their majority vote is empty"
        )
        return DropReason("empty consensus", detail)
    return None


class LesionReader:
    """Reads listed lesions. It keeps the last scan, since its lesions come in a row."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._last: tuple[str, Scan, ScanLesions] | None = None

    def read(self, listed: ListedSample, config: SamplesConfig) -> AnnotatedLesion:
        """Return a lesion in its scan, with the masks of those who marked it.

        Raises:
            Dropped: If its files can't be used.
        """
        case = listed.recipe_as(LesionCase)
        if self._last is None or self._last[0] != case.name:
            self._last = None  # Memory holds one scan.
            loaded = load_case(case, self._root)
            if repairs := loaded.repairs:
                LOG.warning(
                    "warning: the DICOM series of %s is used, but has irregularities: %s",
                    listed.sample_id,
                    repairs,
                )
            found = find_case_lesions(loaded, case.structure)
            scan = to_scan(case, loaded.image, repairs)
            self._last = case.name, scan, found
        _, scan, found = self._last

        lesion = found.lesions[case.number]
        stored = found.masks.geometry
        marks = [_axial_voxels(lesion.marks[reader], stored) for reader in lesion.readers]
        labels = {**case.labels, "reader_names": ", ".join(case.marked_by)}
        annotated = AnnotatedLesion.from_voxels(scan, marks, labels, config)
        if found.masks.ignored is None:
            return annotated
        return replace(annotated, ignored=axial_array(found.masks.ignored, stored))


def _match_objects(readers: Sequence[Sequence[Instance]], structure: str) -> list[MarkedLesion]:
    """Return each instance of a class as a lesion of its own, also where it touches another."""
    of_class = [[each for each in objects if each.structure == structure] for objects in readers]
    lesions = []
    for marks in match_instances(of_class):
        masks = [each.mask for each in marks.values()]
        empty = Mask.merge(masks[0].shape, ())
        by_reader = tuple(marks[k].mask if k in marks else empty for k in range(len(readers)))
        smallest_vox = min(mask.num_voxels for mask in masks)
        union = Mask.merge(empty.shape, masks)
        lesions.append(MarkedLesion(union, by_reader, smallest_vox, is_speck=False))
    return lesions


def _list_scan(
    scan: ListedSample, structure: str, selection: LesionSelectionConfig, root: Path
) -> list[ListedSample]:
    if scan.dropped:
        raise Dropped(*scan.dropped)
    case = scan.recipe_as(FolderCase)
    readers, lesions, masks = find_case_lesions(load_case(case, root), structure)
    if len(readers) > MAX_READERS:
        raise InputError(
            f"a scan has masks of {len(readers)} readers",
            f"at most {MAX_READERS} readers per scan with --study cubes",
            f"{advice.WHOLE_IMAGES}. Or use only some readers, by naming them in the path pattern "
            "of your masks: --masks '{reader,ann|bob}/{case}.nii.gz' selects ann and bob",
        )
    samples = []
    for number, lesion in enumerate(lesions):
        marked = Mask.merge(lesion.union.shape, [lesion.marks[k] for k in lesion.readers])
        extent_mm = np.multiply(marked.inside.shape, masks.geometry.spacing_mm)
        recipe = LesionCase(
            **vars(case),
            structure=structure,
            number=number,
            marked_by=tuple(readers[reader] for reader in lesion.readers),
            extent_mm=tuple(extent_mm[list(masks.geometry.axial_order())].tolist()),
        )
        dropped = reason_to_drop(lesion, selection.min_readers)
        sample_id = f"{scan.sample_id}_lesion{number + 1}"
        samples.append(replace(scan, sample_id=sample_id, recipe=recipe, dropped=dropped))
    return samples


def _axial_voxels(mask: Mask, stored: Geometry) -> IntArray:
    """Return the indices (n, 3) of a mask's voxels in the `axial_geometry` of its grid."""
    corner = [side.start for side in mask.box]
    voxels: IntArray = (np.argwhere(mask.inside) + corner)[:, stored.axial_order()]
    return voxels
