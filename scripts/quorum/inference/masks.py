"""A new image's masks on its own grid: their sizes and their files."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import IO, Literal, NamedTuple, TypeAlias

import numpy as np
from PIL import Image, ImageColor

from quorum.core.arrays import FloatArray, IntArray, ReaderBits
from quorum.core.files import safe_file_name
from quorum.core.tables import Row
from quorum.folders.parsers.soft_masks import WHITE
from quorum.folders.voxels.writing import MaskWriter, NewMask
from quorum.images.geometry import Geometry
from quorum.images.image_files import write_raster_image
from quorum.images.label_map import LabelMap
from quorum.images.legend import Legend, Structure
from quorum.images.resampling import grid_weights
from quorum.images.scans import Scan
from quorum.inference.description import SegmenterDescription
from quorum.inference.objects import object_row
from quorum.inference.postprocessing import SizeUnit, describe_dropped
from quorum.inference.preparation import NewImage
from quorum.inference.results import Prediction, StructureRow, lowest
from quorum.inference.segmenting import Segmenter
from quorum.pages.pictures import structure_color

DicomFormat: TypeAlias = Literal["seg", "rtstruct", "none"]

_METHOD = "Quorum prediction"


class MaskFiles(NamedTuple):
    """How the masks of an image are written."""

    name: str
    geometry: Geometry
    suffix: str
    scan: Scan | None
    dicom_format: DicomFormat

    def write(self, folder: Path, legend: Legend, masks: Iterable[NewMask]) -> None:
        """Write into `masks` in a folder and, for a series, into `dicom`."""
        formats = {"masks": self.suffix}
        if self.scan and self.dicom_format != "none" and (masks := list(masks)):
            formats["dicom"] = self.dicom_format.upper()
        for subfolder, file_format in formats.items():
            writer = MaskWriter(
                self.name, legend, self.geometry, file_format, self.scan, is_model=True
            )
            writer.write_masks(folder / subfolder, masks, _METHOD)


class SegmentedImage:
    """A new image with an ensemble's masks.

    Args:
        segmenter: It is applied at once.
        image: Prepared for it.
        constants: The image's `clinical_constants`.
        storage: An empty file in which to keep the probabilities, if they are wanted.

    Attributes:
        legend: The structures, with the labels of the training masks.
        masks: On the image's own grid.
        removals: What post-processing removed from them.
        objects: The lesions on that grid, including the dropped ones, by their numbers.
    """

    def __init__(
        self,
        segmenter: Segmenter,
        image: NewImage,
        constants: Sequence[float],
        storage: IO[bytes] | None,
    ) -> None:
        self.image = image
        self.legend = structure_legend(segmenter.model)
        self._has_labels = all(structure.values for structure in self.legend.structures)
        weights = grid_weights(image.prepared_grid, image.reoriented_grid)
        segmentation = segmenter.segment(
            image.prepared,
            constants,
            weights=weights,
            spacing_mm=image.orientation.apply_to_geometry(image.original.geometry).spacing_mm,
            coverage=image.orientation.apply(image.original.coverage),
            storage=storage,
        )
        self._maps = segmentation.probabilities
        self._agreements = segmentation.agreements
        self._confidences = segmentation.confidences
        self._dropped_vox = segmentation.dropped_vox
        self._model = segmenter.model
        self.removals = segmentation.removals
        self._num_specks = segmentation.num_specks
        self.objects = [
            replace(each, mask=image.orientation.undo_mask(each.mask))
            for each in segmentation.objects
        ]
        reoriented = segmentation.masks
        values = np.ascontiguousarray(image.orientation.undo(reoriented.values))
        self.masks = LabelMap(values, reoriented.table).without(~image.original.coverage)
        if self._has_labels:
            self.masks = LabelMap(self.masks.values, self._as_label_file(self.masks.table))

    @property
    def has_probabilities(self) -> bool:
        """Whether they were kept."""
        return self._maps is not None

    @property
    def warnings(self) -> list[str]:
        """The removals that may have taken the structure itself, in words."""
        unit = self._size_unit
        return [removal.describe(unit) for removal in self.removals if removal.needs_review]

    def object_rows(self) -> list[Row]:
        """Return the `objects` as rows of objects.csv."""
        case, original = self.image.case, self.image.original
        measure = partial(
            object_row,
            name=case.name,
            image=original.values,
            geometry=original.geometry,
            units=[channel.unit for channel in case.legend.channels],
            has_spacing=self.image.has_spacing,
        )
        return [measure(each) for each in self.objects]

    def labels(self) -> IntArray:
        """Return one label per voxel (z, y, x). Where structures overlap, the innermost counts."""
        labels = self._labels_of(self.masks.table)
        dtype = np.result_type(*map(np.min_scalar_type, (labels.min(), labels.max())))
        by_voxel: IntArray = labels.astype(dtype)[self.masks.values]
        return by_voxel

    def probability(self, structure: int) -> FloatArray:
        """Return a structure's probability (z, y, x), if `has_probabilities`."""
        assert self._maps is not None
        probability = self.image.orientation.undo(self._maps.of(structure))
        probability *= self.image.original.coverage
        return probability

    def write_masks(self, folder: Path, name: str, dicom_format: DicomFormat) -> None:
        """Write the files of this name into `masks` and `dicom` in a folder."""
        image = self.image
        new_masks = (
            NewMask.of(structure, self.masks.mask(number))
            for number, structure in enumerate(self.legend.structures)
        )
        files = MaskFiles(name, image.original.geometry, image.suffix, image.scan, dicom_format)
        files.write(folder, self.legend, new_masks)

        labels = [structure.label for structure in self.legend.structures]
        is_dark = min(labels) < WHITE / 2 and max(labels) <= WHITE
        if image.suffix == ".png" and self._has_labels and is_dark:
            _add_palette(folder / "masks" / f"{safe_file_name(name)}.png", labels)

    def write_probabilities(self, folder: Path, name: str) -> None:
        """Write a file per structure into `probabilities` in a folder, one after the other."""
        writer = MaskWriter(name, self.legend, self.image.original.geometry, self.image.suffix)
        for number, structure in enumerate(self.legend.structures):
            probability = self.probability(number)
            new = NewMask(structure, probability > 0, probability, start=np.zeros(3, int))
            writer.write_probabilities(folder / "probabilities", [new], _METHOD)

    def summarize(self) -> Prediction:
        """Return the sizes of the structures, for structures.csv and for the page."""
        unit = self._size_unit
        structures = self.legend.structures
        removed_vox = {removal.structure: removal.num_voxels for removal in self.removals}
        removed_vox |= self._dropped_vox
        sizes_vox = (self.masks.counts @ self.masks.table).tolist()
        rows: list[Row] = []
        shown = []
        for structure, size_vox, agreement, confidence in zip(
            structures, sizes_vox, self._agreements, self._confidences, strict=True
        ):
            num_removed = removed_vox.get(structure.name, 0)
            size = unit.describe(size_vox) if size_vox else "not found"
            removed = unit.describe(num_removed) if num_removed else ""
            shown.append(StructureRow(structure.name, size, removed, confidence, agreement))
            rows.append(
                {
                    "image": self.image.case.name,
                    "structure": structure.name,
                    "value": structure.label if self._has_labels else None,
                    "num_voxels": size_vox,
                    "volume_ml": unit.volume_ml(size_vox),
                    "dice_between_runs": agreement,
                    "confidence": confidence,
                    "removed_voxels": num_removed,
                    "removed_ml": unit.volume_ml(num_removed),
                    "is_dropped": structure.name in self._dropped_vox,
                }
            )
        contours = {
            structure.name: partial(self.masks.mask, number)
            for number, structure in enumerate(structures)
        }
        remarks = [
            describe_dropped(row.name, row.removed, row.confidence)
            for row in shown
            if row.name in self._dropped_vox
        ]
        return Prediction(
            "segmented_images", rows, self._expected_quality, remarks, contours, shown
        )

    @property
    def _expected_quality(self) -> float:
        agreement = lowest(self._agreements)
        if agreement is not None:
            return agreement
        qualities = []
        for name, confidence in zip(self._model.structures, self._confidences, strict=True):
            is_empty = confidence == 0 or name in self._dropped_vox
            may_be_absent = name in self._model.min_confidences
            qualities.append(1 - confidence if is_empty and may_be_absent else confidence)
        # With the lowest confidence, one structure that is never found would give all images 0.
        return round(float(np.mean(qualities)), 3)

    @property
    def _size_unit(self) -> SizeUnit:
        return SizeUnit.of(self.image.original.geometry, has_spacing=self.image.has_spacing)

    def _labels_of(self, table: ReaderBits) -> IntArray:
        """Return the label of each row of a table (value, structure).

        Where regions overlap, that of fewer labels counts.
        """
        structures = self.legend.structures
        labels = np.full(len(table), self.legend.background[0])
        for number in np.argsort(
            [-len(structure.values) for structure in structures], kind="stable"
        ):
            label = structures[number].label if self._has_labels else number + 1
            labels[table[:, number] > 0] = label
        return labels

    def _as_label_file(self, table: ReaderBits) -> ReaderBits:
        """Return the table (value, structure) as it would be read back from a saved label map.

        A region, such as a whole tumour, then includes the regions nested in it, such as its core.
        """
        labels = self._labels_of(table)
        is_inside = [np.isin(labels, structure.values) for structure in self.legend.structures]
        return np.stack(is_inside, 1).astype(np.uint8)


def structure_legend(model: SegmenterDescription) -> Legend:
    """Return a model's legend. If it has no structures, the outputs get the labels from 1."""
    numbered = (Structure(name, (k,), k) for k, name in enumerate(model.structures, start=1))
    return replace(model.legend, structures=model.legend.structures or tuple(numbered))


def _add_palette(path: Path, labels: Sequence[int]) -> None:
    """Give a PNG's labels their structures' colours. Its pixels keep their values."""
    palette = np.zeros((WHITE + 1, 3), np.uint8)
    for number, label in enumerate(labels):
        palette[label] = ImageColor.getrgb(structure_color(number))
    with Image.open(path) as stored:
        png = stored.copy()
    png.putpalette(palette.tobytes())
    write_raster_image(path, png)
