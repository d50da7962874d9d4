"""A new image's masks on its own grid: their sizes and their files."""

import os
from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import cached_property, partial
from pathlib import Path
from typing import NamedTuple

import numpy as np
from markupsafe import Markup
from PIL import Image, ImageColor

from quorum.agreement.measurements import MEASUREMENTS
from quorum.agreement.measurements.measuring import ImageMeasurer, source_columns
from quorum.cases.case import FolderCase
from quorum.cases.planes import Outline, draw_close_ups, object_outlines
from quorum.cases.reading import CaseImage
from quorum.cases.slicer_files import SlicerSegment, grid_in_slicer, write_segmentation
from quorum.cases.soft_masks import WHITE
from quorum.cases.writing import MaskWriter, NewMask
from quorum.core.arrays import FloatArray, IntArray, ReaderBits
from quorum.core.files import safe_file_name
from quorum.core.tables import Row
from quorum.core.yaml_files import Block
from quorum.images.geometry import Geometry
from quorum.images.image_files import read_raster_note, write_raster_image
from quorum.images.instances import PredictedObject
from quorum.images.label_map import LabelMap
from quorum.images.legend import Legend, Structure
from quorum.images.scans import Scan
from quorum.images.shareable import shareable
from quorum.images.suffixes import SLICER_SUFFIX
from quorum.images.whole_series import uneven_slices
from quorum.inference.coco import coco_image
from quorum.inference.description import SegmenterDescription
from quorum.inference.image_result import Contours, DicomFormat, ImageResult, Outputs
from quorum.inference.objects import OBJECTS_TABLE, instance_map, object_row
from quorum.inference.page import draw_contours
from quorum.inference.plausibility import SizeWarning, check_size, describe_warnings
from quorum.inference.postprocessing import (
    SizeUnit,
    describe_confidence,
    describe_counts,
    describe_dropped,
)
from quorum.inference.preparation import NewImage
from quorum.inference.results import (
    MAX_DROPPED_CLOSE_UPS,
    MAX_KEPT_CLOSE_UPS,
    CloseUp,
    Prediction,
    StructureRow,
    lowest,
)
from quorum.inference.segmenting import Segmentation
from quorum.inference.uncertainty import uncertainty_map
from quorum.pages.formatting import Record
from quorum.pages.pictures import structure_color

_METHOD = "Quorum prediction"
_SLICER = "slicer"


class MaskFiles(NamedTuple):
    """How the masks of an image are written."""

    name: str
    geometry: Geometry
    suffix: str
    scan: Scan | None
    dicom_format: DicomFormat
    dicom_2d: str = ""
    """The path of its image, if that is a 2D DICOM image."""
    slicer_grid: Geometry | None = None
    """Its `grid_in_slicer`, if a file for 3D Slicer is wanted."""

    def write(self, folder: Path, legend: Legend, masks: Iterable[NewMask]) -> None:
        """Write into `masks` in a folder and, if they apply, into `slicer` and `dicom`."""
        if self.slicer_grid:
            masks = list(masks)
            writer = MaskWriter(self.name, legend, self.slicer_grid, SLICER_SUFFIX)
            writer.write_masks(folder / _SLICER, masks, _METHOD)
        formats = {"masks": self.suffix}
        is_2d = bool(self.dicom_2d) and self.geometry.shape[0] == 1
        if (self.scan or is_2d) and self.dicom_format != "none" and (masks := list(masks)):
            formats["dicom"] = self.dicom_format.upper()
        for subfolder, file_format in formats.items():
            writer = MaskWriter(
                self.name,
                legend,
                self.geometry,
                file_format,
                self.scan,
                image_2d=self.dicom_2d,
                is_model=True,
            )
            writer.write_masks(folder / subfolder, masks, _METHOD)


class SegmentedImage(ImageResult):
    """A new image with an ensemble's masks.

    Args:
        model: The ensemble.
        image: Prepared for it.
        segmentation: Its result, on the image's `reoriented_grid`.

    Attributes:
        legend: The structures, with the labels of the training masks.
        masks: On the image's own grid.
        removals: What post-processing removed from them.
        objects: The lesions, instances or boxes on that grid, with the dropped ones, by number.
    """

    def __init__(
        self, model: SegmenterDescription, image: NewImage, segmentation: Segmentation
    ) -> None:
        self.image = image
        self.legend = structure_legend(model)
        self._has_labels = all(structure.values for structure in self.legend.structures)
        self._maps = segmentation.probabilities
        self._agreements = segmentation.agreements
        self._confidences = segmentation.confidences
        self._dropped_vox = segmentation.dropped_vox
        self._model = model
        self._uncertainty: FloatArray | None = None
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
        """Those of the image, sizes that can't be trusted, and removals that need review."""
        unit = self._size_unit
        removals = [removal.describe(unit) for removal in self.removals if removal.needs_review]
        return [*self.image.warnings, *describe_warnings(self._size_warnings), *removals]

    def write(self, folder: Path, name: str, outputs: Outputs) -> list[Prediction]:
        """Write the masks and the wanted maps; return the structures and lesions."""
        self.write_masks(folder, name, outputs)
        if outputs.probabilities:
            self.write_probabilities(folder, name)
        if outputs.uncertainty:
            self._write_uncertainty(folder / "uncertainty", name)
        predictions = [self.summarize(), Prediction(MEASUREMENTS, self._measure(), None, [], {})]
        if self.legend.lesions:
            predictions.append(Prediction(OBJECTS_TABLE, self.object_rows(), None, [], {}))
        return predictions

    def draw(self, contours: Contours, all_names: Sequence[str]) -> list[Markup]:
        """Return the image's planes with the contours, or with its `object_outlines`.

        They show the uncertainty too, if that was written.
        """
        case, original = self.image.case, self.image.original
        objects = self.object_outlines()
        return draw_contours(
            case, original, contours, all_names, objects=objects, heat=self._uncertainty
        )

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
            is_box=not self._model.has_masks,
            slices=uneven_slices(self.image.scan),
        )
        return [
            measure(each) | {"is_truncated": each.mask.is_truncated(original.coverage)}
            for each in self.objects
        ]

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

    def write_masks(self, folder: Path, name: str, outputs: Outputs) -> None:
        """Write the files of this name into `masks`, `dicom`, `slicer` and `instances`."""
        image = self.image
        slicer_grid = None
        if outputs.slicer:
            slicer_grid = grid_in_slicer(image.case.images[0], image.original.geometry)
        new_masks = (
            NewMask.of(structure, self.masks.mask(number))
            for number, structure in enumerate(self.legend.structures)
        )
        files = MaskFiles(
            name,
            image.original.geometry,
            image.suffix,
            image.scan,
            outputs.dicom,
            image.case.dicom_2d,
            None if self.legend.object_kind else slicer_grid,
        )
        files.write(folder, self.legend, new_masks)
        if slicer_grid and self.legend.object_kind:
            self._write_objects_for_slicer(folder / _SLICER, name, slicer_grid)

        labels = [structure.label for structure in self.legend.structures]
        is_dark = 0 < min(labels) < WHITE / 2 and max(labels) <= WHITE
        if image.suffix == ".png" and self._has_labels and is_dark:
            path = folder / "masks" / f"{safe_file_name(name)}.png"
            _add_palette(path, labels, image.original.geometry)
        if self.legend.lesions:
            self._write_instances(folder / "instances", name)

    def write_probabilities(self, folder: Path, name: str) -> None:
        """Write a file per structure into `probabilities` in a folder, one after the other."""
        writer = MaskWriter(name, self.legend, self.image.original.geometry, self.image.suffix)
        for number, structure in enumerate(self.legend.structures):
            probability = self.probability(number)
            new = NewMask(structure, probability > 0, probability, start=np.zeros(3, int))
            writer.write_probabilities(folder / "probabilities", [new], _METHOD)

    def summarize(self) -> Prediction:
        """Return the sizes of the structures, for structures.csv and for the page."""
        rows = [self._structure_row(*pair) for pair in enumerate(self._sizes_vox)]
        shown = [self._shown_row(*pair) for pair in enumerate(rows)]
        contours = {
            structure.name: partial(self.masks.mask, number)
            for number, structure in enumerate(self.legend.structures)
        }
        remarks = [
            describe_dropped(each.name, each.removed, max(self._dropped_confidences(number)))
            for number, each in enumerate(shown)
            if rows[number]["is_dropped"]
        ]
        quality = self._expected_quality()
        return Prediction(
            "segmented_images", rows, quality, remarks, contours, shown, objects=self.objects
        )

    def object_outlines(self) -> list[Outline]:
        """Return no outlines, since lesions are drawn as their structures."""
        return []

    def draw_close_ups(self) -> list[CloseUp]:
        """Return the `draw_objects` of its lesions."""
        image = self.image
        return draw_objects(self.objects, image.case, image.original, self.legend, self._size_unit)

    def _measure(self) -> list[Row]:
        """Return the rows of measurements.csv."""
        case, original = self.image.case, self.image.original
        measurer = ImageMeasurer(
            original.geometry, self.image.has_spacing, original, case.legend, self._model.min_lesion
        )
        key = {"image": case.name, **source_columns(self._model.name, "model")}
        rows = []
        for number, structure in enumerate(self.legend.structures):
            if kind := self.legend.object_kind:
                kept = [
                    each.mask for each in self._objects_of(structure.name) if not each.is_dropped
                ]
                measured = measurer.of_objects(kept, kind)
            else:
                measured = measurer.of_mask(self.masks.mask(number))
            rows.append(key | {"structure": structure.name} | measured)
        return rows

    def _write_instances(self, folder: Path, name: str) -> None:
        """Write one file or, if `masks` has several or lesions may overlap, one per structure."""
        legend = self.legend
        writer = MaskWriter(name, legend, self.image.original.geometry, self.image.suffix)
        is_one_file = self._has_labels and (legend.has_disjoint_labels or len(legend.lesions) == 1)
        lesions = [structure for structure in legend.structures if structure.is_lesion]
        for structure in [None] if is_one_file else lesions:
            objects = self._objects_of(structure.name) if structure else self.objects
            writer.write_instances(folder, instance_map(objects, self.masks.shape), structure)

    def _write_objects_for_slicer(self, folder: Path, name: str, grid: Geometry) -> None:
        """Write a segment for each kept object, such as `nucleus 12`, in its class's colour."""
        names = [structure.name for structure in self.legend.structures]
        segments = (
            SlicerSegment(
                f"{each.structure} {each.number}",
                each.mask,
                each.number,
                structure_color(names.index(each.structure)),
            )
            for each in self.objects
            if not each.is_dropped
        )
        folder.mkdir(exist_ok=True)
        path = folder / f"{safe_file_name(name)}{SLICER_SUFFIX}"
        write_segmentation(path, segments, grid, covered=names)

    def _write_uncertainty(self, folder: Path, name: str) -> None:
        """Write the map as a probability is written, and keep it for the pictures."""
        probabilities = map(self.probability, range(len(self.legend.structures)))
        self._uncertainty = values = uncertainty_map(probabilities, self.masks.shape)
        structure = Structure("uncertainty")
        legend = Legend(structures=(structure,))
        writer = MaskWriter(name, legend, self.image.original.geometry, self.image.suffix)
        new = NewMask(structure, values > 0, values, start=np.zeros(3, int))
        writer.write_probabilities(folder, [new], "Quorum uncertainty: binary entropy in bits")

    def _objects_of(self, structure: str) -> list[PredictedObject]:
        return [each for each in self.objects if each.structure == structure]

    def _dropped_confidences(self, number: int) -> list[float]:
        """Return those of a structure's dropped lesions, or that of a dropped organ."""
        name = self._model.structures[number]
        if self._model.is_lesion(number):
            return [each.confidence for each in self._objects_of(name) if each.is_dropped]
        return [self._confidences[number]] if name in self._dropped_vox else []

    def _structure_row(self, number: int, size_vox: int) -> Row:
        structure = self.legend.structures[number]
        name = structure.name
        num_dropped = len(self._dropped_confidences(number))
        row: Row = {
            "image": self.image.case.name,
            "structure": name,
            "is_dropped": num_dropped > 0 and not (structure.is_lesion and size_vox),
        }
        if structure.is_lesion:
            row["num_lesions"] = len(self._objects_of(name)) - num_dropped
            row["num_dropped_lesions"] = num_dropped
            row["num_specks"] = self._num_specks.get(name, 0)
        return row | self._mask_columns(number, size_vox)

    def _mask_columns(self, number: int, size_vox: int) -> Row:
        unit = self._size_unit
        structure = self.legend.structures[number]
        removals = [each for each in self.removals if each.structure == structure.name]
        removed_vox = self._dropped_vox.get(structure.name, 0)
        removed_vox += sum(each.num_voxels for each in removals)
        warning = self._size_warnings[number]
        return {
            "value": structure.label if self._has_labels else None,
            "num_voxels": size_vox,
            "volume_ml": unit.volume_ml(size_vox),
            "is_truncated": self._are_truncated[number],
            "warning": warning.kind if warning else None,
            "dice_between_runs": self._agreements[number],
            "confidence": self._confidences[number],
            "num_removed_components": self._count_removed(number),
            "removed_voxels": removed_vox,
            "removed_ml": unit.volume_ml(removed_vox),
        }

    def _count_removed(self, number: int) -> int:
        model = self._model
        name = model.structures[number]
        if not model.is_lesion(number):
            return sum(each.num_components for each in self.removals if each.structure == name)
        num_specks = 0 if name in model.keeps_specks else self._num_specks.get(name, 0)
        return len(self._dropped_confidences(number)) + num_specks

    def _shown_row(self, number: int, row: Record) -> StructureRow:
        confidence = row.get("confidence")
        if row["is_dropped"] and confidence is not None:
            confidence = max(self._dropped_confidences(number))
        kept, removed = self._describe_sizes(number, row)
        agreement = row.get("dice_between_runs")
        return StructureRow(row["structure"], kept, removed, confidence, agreement)

    def _describe_sizes(self, number: int, row: Record) -> tuple[str, str]:
        """Return how much of a structure was kept, and how much removed."""
        unit = self._size_unit
        name = row["structure"]
        size = unit.describe(row["num_voxels"]) if row["num_voxels"] else "not found"
        if row["is_truncated"]:
            size = f"≥{size}"
        removed = unit.describe(row["removed_voxels"]) if row["removed_voxels"] else ""
        if self._model.is_lesion(number):
            num_dropped_specks = 0 if name in self._model.keeps_specks else row["num_specks"]
            if kept := describe_counts(row["num_lesions"]):
                size = f"{kept}, {size}"
            if dropped := describe_counts(row["num_dropped_lesions"], num_dropped_specks):
                removed = f"{dropped}, {removed}"
        return size, removed

    def _expected_quality(self) -> float:
        model = self._model
        quality = lowest(self._agreements)
        if quality is None:
            structures = zip(model.structures, self._sizes_vox, self._confidences, strict=True)
            qualities = [
                confidence if size_vox else float(model.may_be_absent(name))
                for name, size_vox, confidence in structures
            ]
            # With the lowest, one structure that is never found would give all images 0.
            quality = float(np.mean(qualities))
        doubt = max(map(self._doubt, range(len(model.structures))))
        return round(quality * (1 - doubt), 3)

    def _doubt(self, number: int) -> float:
        """Return how narrowly anything of a structure was dropped, from 0 to 1.

        It is the odds of the highest dropped confidence over those of the threshold. It counts less
        with each lesion that is kept: one more matters less to a patient who has twenty.
        """
        name = self._model.structures[number]
        threshold = self._model.min_confidences.get(name, 0)
        below = [each for each in self._dropped_confidences(number) if each < threshold]
        if not below:
            return 0
        odds_ratio = max(below) * (1 - threshold) / (threshold * (1 - max(below)))
        return odds_ratio / (1 + sum(not each.is_dropped for each in self._objects_of(name)))

    @cached_property
    def _sizes_vox(self) -> list[int]:
        return list(map(int, self.masks.counts @ self.masks.table))

    @cached_property
    def _are_truncated(self) -> list[bool]:
        masks = map(self.masks.mask, range(self.masks.num_structures))
        return [mask.is_truncated(self.image.original.coverage) for mask in masks]

    @cached_property
    def _size_warnings(self) -> list[SizeWarning | None]:
        measured = enumerate(zip(self._sizes_vox, self._are_truncated, strict=True))
        return [
            check_size(self._model, number, self.image, size_vox, is_truncated=is_truncated)
            for number, (size_vox, is_truncated) in measured
        ]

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


class ImageWithInstances(SegmentedImage):
    """Its objects are counted and drawn one by one."""

    def coco_image(self, root: Path) -> Block | None:
        """Return the objects of a 2D image, which is named by its path below `root`."""
        if self.masks.shape[0] > 1:
            return None
        path = Path(os.path.relpath(self.image.case.files_on_disk(root)[0], root))
        return coco_image(path.as_posix(), self.masks.shape, self.objects, self.legend)

    def object_outlines(self) -> list[Outline]:
        """Return those of the kept objects."""
        return object_outlines([each for each in self.objects if not each.is_dropped], self.legend)

    def _describe_sizes(self, number: int, row: Record) -> tuple[str, str]:
        kept = describe_counts(row["num_lesions"], called="object") or "not found"
        return kept, describe_counts(row["num_dropped_lesions"], called="object")


class ImageWithBoxes(ImageWithInstances):
    """Its objects have no masks to write or to measure, and may overlap."""

    def write_masks(self, folder: Path, name: str, outputs: Outputs) -> None:
        """Write nothing."""

    @property
    def warnings(self) -> list[str]:
        """Only those of the image, since the others are about masks."""
        return list(self.image.warnings)

    def _mask_columns(self, number: int, size_vox: int) -> Row:
        return {}

    def _as_label_file(self, table: ReaderBits) -> ReaderBits:
        return table


def segmented_image_type(model: SegmenterDescription) -> type[SegmentedImage]:
    """Return the class of a model's results."""
    types = {None: SegmentedImage, "instances": ImageWithInstances, "boxes": ImageWithBoxes}
    return types[model.legend.object_kind]


def draw_objects(
    objects: Sequence[PredictedObject],
    case: FolderCase,
    original: CaseImage,
    legend: Legend,
    unit: SizeUnit,
) -> list[CloseUp]:
    """Return pictures of the largest kept lesions, and of the most confident dropped ones."""
    kept = [each for each in objects if not each.is_dropped]
    dropped = [each for each in objects if each.is_dropped]
    dropped.sort(key=lambda each: -each.confidence)
    shown = kept[:MAX_KEPT_CLOSE_UPS] + dropped[:MAX_DROPPED_CLOSE_UPS]
    if not shown:
        return []
    is_box = legend.object_kind == "boxes"
    outlines = [
        Outline(
            each.structure,
            f"{each.structure} {each.number}",
            each.mask,
            each.is_dropped,
            kind=legend.object_kind,
        )
        for each in shown
    ]
    case = replace(case, legend=Legend(case.legend.channels, legend.structures))
    pictures = draw_close_ups(case, shareable(original.values), original.geometry, outlines)
    return [
        CloseUp(
            picture,
            str(each.number),
            unit.describe_box(each.mask) if is_box else unit.describe(each.mask.num_voxels),
            describe_confidence(each.confidence),
            each.is_dropped,
        )
        for each, picture in zip(shown, pictures, strict=True)
    ]


def structure_legend(model: SegmenterDescription) -> Legend:
    """Return a model's legend. Classes of objects, and outputs that it lacks, get labels from 1."""
    legend = model.legend
    if legend.structures and not legend.object_kind:
        return legend
    numbered = (
        Structure(name, (label,), label, is_lesion=model.is_lesion(label - 1))
        for label, name in enumerate(model.structures, start=1)
    )
    return replace(legend, structures=tuple(numbered), background=(0,))


def _add_palette(path: Path, labels: Sequence[int], geometry: Geometry) -> None:
    """Give a PNG's labels their structures' colours. Its pixels keep their values."""
    palette = np.zeros((WHITE + 1, 3), np.uint8)
    for number, label in enumerate(labels):
        palette[label] = ImageColor.getrgb(structure_color(number))
    with Image.open(path) as stored:
        png = stored.copy()
    png.putpalette(palette.tobytes())
    write_raster_image(path, png, geometry, read_raster_note(path))
