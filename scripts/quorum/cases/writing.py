"""Write new masks of a case on its grid, in the format of the masks that it has."""

from collections.abc import Iterable, Sequence
from itertools import chain, count
from pathlib import Path
from typing import Literal, NamedTuple

import numpy as np
from pydicom.dataset import Dataset

from quorum.cases.label_files import write_labels
from quorum.cases.outlines import NamedLabel
from quorum.cases.slicer_files import SlicerSegment, write_segmentation
from quorum.cases.soft_masks import WHITE
from quorum.core.advice import install_package
from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray, paste
from quorum.core.errors import InputError
from quorum.core.files import safe_file_name
from quorum.core.logs import LOG
from quorum.images.dicom_masks.sources import image_header, scan_headers
from quorum.images.geometry import Geometry
from quorum.images.image_files import write_volume
from quorum.images.legend import Legend, Structure
from quorum.images.mask import Mask
from quorum.images.scans import Scan
from quorum.images.suffixes import LOSSY_SUFFIXES, RASTER_SUFFIXES, SLICER_SUFFIX

_DICOM_FORMATS = ("SEG", "RTSTRUCT")


class NewMask(NamedTuple):
    """A structure's mask and its probability (z, y, x), in the box that begins at `start`."""

    structure: Structure
    mask: BoolArray
    probability: FloatArray
    start: IntArray

    @staticmethod
    def of(structure: Structure, mask: Mask) -> NewMask:
        """Return a mask whose voxels are all certain."""
        certain = np.broadcast_to(np.float32(1), mask.inside.shape)
        return NewMask(structure, mask.inside, certain, np.array([side.start for side in mask.box]))


class MaskWriter:
    """Writes the files of one case: `<name><suffix>`, or `<name>/<structure><suffix>`.

    Args:
        name: The case's name.
        legend: The data set's, so that every case gets the same layout.
        geometry: The case's grid.
        file_format: `SEG`, `RTSTRUCT`, or a suffix such as `.nii.gz`. JPEG becomes PNG. For
            `.seg.nrrd`, pass the `grid_in_slicer` of the image as the geometry.
        scan: For DICOM, the case's series.
        image_2d: Instead of `scan`, the path of the case's 2D DICOM image.
        headers: Instead of `scan`, the `series_headers` of a series whose files are deleted.
        is_model: Whether a model made the masks alone, which DICOM records.
    """

    def __init__(
        self,
        name: str,
        legend: Legend,
        geometry: Geometry,
        file_format: str,
        scan: Scan | None = None,
        *,
        image_2d: str = "",
        headers: Sequence[Dataset] = (),
        is_model: bool = False,
    ) -> None:
        self._is_model = is_model
        self._name = safe_file_name(name)
        self._legend = legend
        self._structures = legend.structures
        self._background = legend.background[0]
        self._geometry = geometry
        self._format = ".png" if file_format in LOSSY_SUFFIXES else file_format or ".nii.gz"
        self._headers = headers
        self._is_2d = bool(image_2d)
        if (scan or image_2d) and file_format in _DICOM_FORMATS:
            try:
                _require_highdicom()
                self._headers = scan_headers(scan) if scan else [image_header(image_2d)]
                if "ImagePositionPatient" not in self._headers[0]:
                    # Contours need a position in the patient.
                    self._format = "SEG"
            except InputError as error:
                LOG.warning(
                    "warning: the mask of %s is written as NIfTI instead of DICOM, because %s",
                    name,
                    error.what,
                )
                self._format = ".nii.gz"

    def write_masks(self, folder: Path, masks: Iterable[NewMask], method: str) -> None:
        """Write one file or, for structures without labels in a label map, a file each.

        Most formats keep the structures' names. `method` says in a few words how the masks were
        made.
        """
        if self._format in _DICOM_FORMATS:
            self._write_dicom(self._path(folder, ".dcm"), masks, method)
        elif self._format == SLICER_SUFFIX:
            segments = map(self._slicer_segment, masks)
            write_segmentation(self._path(folder, self._format), segments, self._geometry)
        elif all(structure.values for structure in self._structures):
            labels, covered = self._label_map(masks)
            path = self._path(folder, self._format)
            write_labels(path, labels, self._geometry, self._label_names(), covered=covered)
        else:
            for new in masks:
                self._write_binary(self._path(folder, self._format, new.structure), new)

    def write_probabilities(self, folder: Path, masks: Sequence[NewMask], method: str) -> None:
        """Write a file per structure: from 0 to 1 in volumes, and from 0 to 255 in raster images.

        For DICOM it is a fractional SEG, because an RTSTRUCT can't hold probabilities.
        """
        suffix = self._format.removeprefix(".seg")
        for new in masks:
            if self._format in _DICOM_FORMATS:
                path = self._path(folder, ".dcm", new.structure)
                self._write_dicom(path, [new], method, is_soft=True)
                continue
            path = self._path(folder, suffix, new.structure)
            values = paste(new.probability, new.start, self._geometry.shape)
            if suffix in RASTER_SUFFIXES:
                write_labels(path, np.rint(WHITE * values).astype(np.uint8), self._geometry)
            else:
                write_volume(path, values, self._geometry, method)

    def write_instances(self, folder: Path, numbers: IntArray, structure: Structure | None) -> None:
        """Write an instance map (z, y, x) of one structure, or of all."""
        # A PNG holds at most 16 bits.
        needs_tiff = self._format == ".png" and numbers.max() > np.iinfo(np.uint16).max
        path = self._path(folder, ".tif" if needs_tiff else self._format, structure)
        covered = [each.name for each in ([structure] if structure else self._structures)]
        write_labels(path, numbers, self._geometry, covered=covered)

    def _write_binary(self, path: Path, new: NewMask) -> None:
        reserved = {*self._legend.background, *self._legend.ignored}
        usual = WHITE if self._format in RASTER_SUFFIXES else 1
        inside = next(label for label in chain([usual], count()) if label not in reserved)
        is_inside = paste(new.mask, new.start, self._geometry.shape)
        labels = np.full(is_inside.shape, self._background, _label_type([inside, self._background]))
        labels[is_inside] = inside
        name = new.structure.name
        names = [NamedLabel(name, 0, inside)] if new.structure.has_own_name else []
        write_labels(path, labels, self._geometry, names, covered=[name])

    def _path(self, folder: Path, suffix: str, structure: Structure | None = None) -> Path:
        path = folder / f"{self._name}{suffix}"
        if structure and len(self._structures) > 1:
            path = folder / self._name / f"{safe_file_name(structure.name)}{suffix}"
        path.parent.mkdir(parents=True, exist_ok=True)
        return path

    def _label_map(self, masks: Iterable[NewMask]) -> tuple[Array, list[str]]:
        """Return a label per voxel, and the names of the masks' structures.

        The label is the most probable one, or that of the innermost of nested regions.
        """
        values = [value for structure in self._structures for value in structure.values]
        are_nested = len(set(values)) < len(values)
        written = [self._background, *(structure.label for structure in self._structures)]
        labels = np.full(self._geometry.shape, self._background, _label_type(written))
        highest = np.zeros(self._geometry.shape, np.float32)
        if are_nested:
            masks = sorted(masks, key=lambda new: -len(new.structure.values))
        names = []
        for new in masks:
            names.append(new.structure.name)
            box = tuple(map(slice, new.start, new.start + new.mask.shape))
            wins = new.mask if are_nested else new.mask & (new.probability > highest[box])
            labels[box][wins] = new.structure.label
            highest[box][wins] = new.probability[wins]
        return labels, names

    def _label_names(self) -> list[NamedLabel]:
        """Return the names of the labels in `_label_map`; none if the user named no structure.

        A region names each label that it contains. The innermost comes last, since programs that
        keep one name per label take the last.
        """
        if not any(structure.has_own_name for structure in self._structures):
            return []
        written = {structure.label for structure in self._structures}
        structures = self._structures
        if not self._legend.has_disjoint_labels:
            structures = tuple(sorted(structures, key=lambda structure: -len(structure.values)))
        return [
            NamedLabel(structure.name, layer=0, value=label)
            for structure in structures
            for label in structure.values
            if label in written
        ]

    def _slicer_segment(self, new: NewMask) -> SlicerSegment:
        box = tuple(map(slice, new.start, new.start + new.mask.shape))
        mask = Mask(self._geometry.shape, box, new.mask)
        return SlicerSegment.of(new.structure, mask, self._legend)

    def _write_dicom(
        self, path: Path, masks: Iterable[NewMask], method: str, *, is_soft: bool = False
    ) -> None:
        # highdicom is slow to import, and other formats don't need it.
        from quorum.images.dicom_masks.structures import NamedMask, write_rtstruct, write_seg

        named = []
        for new in masks:
            values = new.probability if is_soft else new.mask
            box = None if self._is_2d else self._geometry.continued(new.start, new.mask.shape)
            if box is None:
                values = paste(values, new.start, self._geometry.shape)
            algorithm_type: Literal["AUTOMATIC", "SEMIAUTOMATIC"] = (
                "AUTOMATIC" if self._is_model else "SEMIAUTOMATIC"
            )
            named.append(NamedMask(new.structure.name, values, box, algorithm_type))
        write = write_seg if is_soft or self._format == "SEG" else write_rtstruct
        write(path, named, self._headers, method)


def _label_type(labels: Iterable[int]) -> type[np.integer]:
    return np.uint8 if all(0 <= label <= WHITE for label in labels) else np.int32


def _require_highdicom() -> None:
    # pip doesn't install it with Quorum: see docs/install.md.
    try:
        import highdicom  # noqa: F401
    except ModuleNotFoundError as error:
        remedy = install_package(error.name)
        what = f"DICOM needs the package {error.name} ({remedy})"
        raise InputError(what, "an installation that has this package", f"run: {remedy}") from error
