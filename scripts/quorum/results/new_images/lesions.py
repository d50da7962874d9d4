"""Segment lesions at given points, anywhere in a CT, with an ensemble that learned from cubes."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import NamedTuple

import numpy as np
from markupsafe import Markup

from quorum.chest.nodule_masks import CLICK_RADIUS_VOX
from quorum.chest.positions import position_in_scan
from quorum.core.arrays import BoolArray, paste
from quorum.core.errors import Dropped
from quorum.core.logs import collecting_warnings
from quorum.core.tables import Row
from quorum.data.datasets.folder.lesions import to_scan
from quorum.folders.cases import FolderCase
from quorum.folders.voxels.grids import from_canonical
from quorum.folders.voxels.writing import MaskWriter, NewMask
from quorum.images.geometry import Geometry, cube_geometry
from quorum.images.instances import PredictedObject
from quorum.images.lesions import label_components
from quorum.images.mask import Mask
from quorum.images.points import Point
from quorum.images.scans import Scan, read_grid
from quorum.images.series_masks import to_series
from quorum.images.whole_series import axial_geometry, uneven_slices
from quorum.inference.card import ModelCard
from quorum.inference.clinical import clinical_columns
from quorum.inference.crops import NetworkImage
from quorum.inference.description import (
    clinical_constants,
)
from quorum.inference.masks import DicomFormat, MaskFiles, draw_objects, structure_legend
from quorum.inference.objects import (
    OBJECTS_TABLE,
    instance_map,
    numbered,
    object_row,
)
from quorum.inference.page import NO_DETECTION, draw_contours
from quorum.inference.point_segmenting import PointSegmenter
from quorum.inference.points import NO_POINTS
from quorum.inference.postprocessing import SizeUnit
from quorum.inference.preparation import CheckedImage, read_checked_image
from quorum.inference.results import POINTS_TABLE, CasePredictions, Prediction, lowest

_SIZE_COLUMNS = ("longest_diameter_mm", "volume_ml", "num_voxels")
_SEGMENTED = "segmented"
_REPEATED = "same lesion as an earlier point"
_EMPTY = "nothing segmented"
_OUTSIDE = "outside the scan"
# ASSUME: two points are in one lesion if it has half of the smaller of their masks (choice).
_MIN_SHARED = 0.5
# ASSUME: a mask that is further from its point is another lesion (the furthest click in a study).
_MAX_DISTANCE_MM = 8


class PointResult(NamedTuple):
    """What an ensemble segmented at one point."""

    outcome: str
    """As in the table `predicted_points`."""
    lesion: PredictedObject | None = None
    """On the image's own grid."""
    agreement: float | None = None
    """The Dice between the runs' masks; None for a single run."""
    warnings: Sequence[str] = ()
    exceeds_crop: bool = False
    """Whether the lesion reaches the edge of the model's crop, so that its size is unknown."""


class LesionPredictor:
    """Applies a segmenter of cubes. Unlike the CT reader, it needs no lungs, and rates nothing.

    Args:
        segmenter: The ensemble, in torch or ONNX Runtime.
        card: Its data and scores.
        dicom: How the masks of DICOM series are written besides NIfTI.
    """

    classifier = None

    def __init__(self, segmenter: PointSegmenter, card: ModelCard, dicom: DicomFormat) -> None:
        self._segmenter = segmenter
        self.model = segmenter.model
        (self._name,) = self.model.structures
        self.models = [self.model]
        self.cards = (card,)
        self.contour_names = [self._name]
        self._dicom = dicom

    def read_case(self, case: FolderCase, root: Path) -> Callable[[Path], CasePredictions]:
        """Read a scan of `with_points`, and return a function that predicts it into a folder.

        Raises:
            Dropped: If it has no points, or doesn't suit the model.
        """
        if not (case.points_lps_mm or case.dropped):
            raise Dropped(NO_POINTS, NO_DETECTION)
        with collecting_warnings() as warnings:
            image = read_checked_image(case, root, self.model)
        return lambda folder: self.write(image, self.segment(image), folder, warnings)

    def segment(self, image: CheckedImage) -> list[PointResult]:
        """Return the result at each of an image's points, whatever the other points give.

        Raises:
            Dropped: If all points are outside the scan, or its clinical data don't suit the model.
        """
        case, original, _ = image
        geometry = original.geometry
        if not any(map(geometry.contains, case.points_lps_mm)):
            last_voxel = np.subtract(geometry.shape, 1)
            ends = [geometry.index_to_lps((0, 0, 0)), geometry.index_to_lps(last_voxel)]
            extent = " to ".join(str(end.round().tolist()) for end in np.sort(ends, axis=0))
            points = ", ".join(str(list(point)) for point in case.points_lps_mm)
            detail = f"the scan reaches from {extent} in LPS mm, but its points are {points}"
            raise Dropped("points outside the scan", detail)
        clinical = clinical_constants(clinical_columns(case, self.model), self.model)
        scan = to_scan(case, original)
        return [self._segment_at(point, clinical, scan, geometry) for point in case.points_lps_mm]

    def write(
        self,
        image: CheckedImage,
        results: Sequence[PointResult],
        folder: Path,
        reading_warnings: Sequence[str],
    ) -> CasePredictions:
        """Write the masks of `segment` into a folder, and return the rows of the tables."""
        case, original, scan = image
        results, objects = _without_repeats(results)
        legend = structure_legend(self.model)
        union = Mask.merge(original.geometry.shape, (lesion.mask for lesion in objects))
        with collecting_warnings() as writing_warnings:
            files = MaskFiles(case.name, original.geometry, ".nii.gz", scan, self._dicom)
            files.write(folder, legend, [NewMask.of(legend.structures[0], union)])
        writer = MaskWriter(case.name, legend, original.geometry, ".nii.gz")
        writer.write_instances(folder / "instances", instance_map(objects, union.shape), None)

        units = [channel.unit for channel in case.legend.channels]
        measure = partial(object_row, units=units, has_spacing=True, slices=uneven_slices(scan))
        object_rows = [
            measure(lesion, case.name, original.values, original.geometry) for lesion in objects
        ]
        cut_off = {each.lesion.number for each in results if each.lesion and each.exceeds_crop}
        for row, lesion in zip(object_rows, objects, strict=True):
            row["is_truncated"] = lesion.mask.is_truncated(original.coverage)
            if lesion.number in cut_off:
                row.update(dict.fromkeys(_SIZE_COLUMNS), is_truncated=True)
        point_rows = _point_rows(case, results)
        remarks = [_describe(row, object_rows) for row in point_rows]
        agreement = lowest(result.agreement for result in results)
        predictions = [
            Prediction(OBJECTS_TABLE, object_rows, None, [], {}),
            Prediction(POINTS_TABLE, point_rows, agreement, remarks, {}),
        ]

        def draw() -> list[Markup]:
            return draw_contours(case, original, {self._name: lambda: union}, self.contour_names)

        warnings = [*reading_warnings, *case.assumptions, *_warnings(results), *writing_warnings]
        unit = SizeUnit.of(original.geometry, has_spacing=True)
        close_ups = partial(draw_objects, objects, case, original, legend, unit)
        return CasePredictions(predictions, draw, warnings, draw_close_ups=close_ups)

    def _segment_at(
        self, point_lps_mm: Point, clinical: Sequence[float], scan: Scan, grid: Geometry
    ) -> PointResult:
        if not grid.contains(point_lps_mm):
            return PointResult(_OUTSIDE, warnings=[_OUTSIDE])
        model = self.model
        spacing_mm = model.spacing_zyx_mm[0]
        # As in the study, the point is on this voxel: the centre of the next cube with odd sides.
        point = np.array(model.crop_vox) // 2
        odd_vox = (2 * point + 1).tolist()
        cube = cube_geometry(scan.geometry, point_lps_mm, shape=odd_vox, spacing_mm=spacing_mm)
        cube = cube.continued((0, 0, 0), model.crop_vox)
        image_hu, coverage = read_grid(scan, cube)
        image = NetworkImage(image_hu[None], coverage > 0)
        position = position_in_scan(cube, scan.geometry)[0] if model.takes_position else []
        crop = image.crop((0, 0, 0), model.crop_vox, [*position, *clinical])
        in_crop, probability, agreement = next(self._segmenter.segment(crop[None], point[None]))

        inside = in_crop & image.coverage
        mask = mask_on_grid(inside, cube, grid)
        if not mask.num_voxels:
            return PointResult(_EMPTY, agreement=agreement, warnings=[_EMPTY])
        distance_vox = np.linalg.norm(np.argwhere(inside) - point, axis=1).min()
        distance_mm = distance_vox * spacing_mm
        warnings = []
        if distance_vox > CLICK_RADIUS_VOX:
            warnings.append(f"the nearest mask begins {distance_mm:.0f} mm away")
        if distance_mm > _MAX_DISTANCE_MM:
            return PointResult(_EMPTY, agreement=agreement, warnings=[_EMPTY, *warnings])
        exceeds_crop = bool(inside[1:-1, 1:-1, 1:-1].sum() < inside.sum())
        if exceeds_crop:
            warnings.append("the mask reaches the edge of the model's crop, so it gets no size")
        if label_components(inside).max() > 1:
            warnings.append("the mask has several components, which are measured as one lesion")
        peak = round(float(probability[inside].max()), 6)
        lesion = PredictedObject(mask, self._name, peak)
        return PointResult(_SEGMENTED, lesion, agreement, warnings, exceeds_crop)


def mask_on_grid(mask: BoolArray, crop: Geometry, grid: Geometry) -> Mask:
    """Return a crop's mask (z, y, x) on the grid of its scan's files, whatever their axes."""
    upright = axial_geometry(grid).canonical()
    placed = to_series(mask, crop, upright)
    return Mask.of(from_canonical(paste(placed.array, placed.start, upright.shape), grid))


def _without_repeats(
    results: Sequence[PointResult],
) -> tuple[list[PointResult], list[PredictedObject]]:
    """Return the results with numbered lesions, and these. A voxel belongs to its first point."""
    lesions: list[PredictedObject] = []
    distinct = []
    for result in results:
        lesion = result.lesion
        if lesion and lesions:
            mask = lesion.mask
            closest = max(lesions, key=lambda earlier: earlier.mask.containment(mask))
            taken = Mask.merge(mask.shape, (earlier.mask for earlier in lesions))
            rest = mask.intersection(replace(mask, inside=~taken.within(mask.box)))
            if closest.mask.containment(mask) >= _MIN_SHARED or not rest.num_voxels:
                distinct.append(result._replace(outcome=_REPEATED, lesion=closest))
                continue
            lesion = replace(lesion, mask=rest)
        if lesion:
            lesions.append(lesion)
        distinct.append(result._replace(lesion=lesion))
    by_mask = {lesion.mask: lesion for lesion in numbered(lesions)}
    distinct = [
        result._replace(lesion=result.lesion and by_mask[result.lesion.mask]) for result in distinct
    ]
    return distinct, list(by_mask.values())


def _point_rows(case: FolderCase, results: Sequence[PointResult]) -> list[Row]:
    pairs = zip(case.points_lps_mm, results, strict=True)
    return [
        {
            "image": case.name,
            "point": number,
            "point_lps_mm": np.round(point, 2).tolist(),
            "outcome": result.outcome,
            "object": result.lesion.number if result.lesion else None,
            "dice_between_runs": result.agreement,
        }
        for number, (point, result) in enumerate(pairs, start=1)
    ]


def _describe(point: Row, objects: Sequence[Row]) -> str:
    text = point["outcome"]
    for lesion in objects:
        if text == _SEGMENTED and lesion["number"] == point["object"]:
            length_mm = lesion["longest_diameter_mm"]
            size = "of unknown size" if length_mm is None else f"{length_mm:.0f} mm long"
            text = f"lesion {lesion['number']}, {size}"
    return f"point {point['point']}: {text}"


def _warnings(results: Sequence[PointResult]) -> Iterator[str]:
    for number, result in enumerate(results, start=1):
        yield from (f"point {number}: {warning}" for warning in result.warnings)
