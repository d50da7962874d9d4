"""Segment lesions at given points, anywhere in a CT, with an ensemble that learned from cubes."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import IO, NamedTuple

import numpy as np
from markupsafe import Markup

from quorum.agreement.measurements import MEASUREMENTS
from quorum.agreement.measurements.measuring import ImageMeasurer, source_columns
from quorum.cases.as_scan import mask_on_grid, to_scan
from quorum.cases.case import NO_POINTS, FolderCase
from quorum.cases.writing import MaskWriter, NewMask
from quorum.chest.nodule_masks import CLICK_RADIUS_VOX
from quorum.chest.positions import position_in_scan
from quorum.core.errors import Dropped
from quorum.core.tables import Row
from quorum.images.geometry import Geometry
from quorum.images.instances import PredictedObject
from quorum.images.lesions import label_components
from quorum.images.mask import Mask
from quorum.images.points import Point
from quorum.images.scans import Scan, read_grid
from quorum.images.whole_series import uneven_slices
from quorum.inference.crops import NetworkImage
from quorum.inference.description import PointSegmenterDescription
from quorum.inference.image_result import Contours, ImageResult, Outputs
from quorum.inference.inferers import INFERERS, EnsembleInferer
from quorum.inference.masks import MaskFiles, draw_objects, structure_legend
from quorum.inference.objects import (
    OBJECTS_TABLE,
    instance_map,
    numbered,
    object_row,
)
from quorum.inference.page import NO_DETECTION, ShownEnsemble, draw_contours
from quorum.inference.point_segmenting import PointSegmenter, crop_at
from quorum.inference.postprocessing import SizeUnit
from quorum.inference.preparation import CheckedImage, read_checked_image
from quorum.inference.results import POINTS_TABLE, CloseUp, Prediction, lowest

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


class SegmentedPoints(ImageResult):
    """A scan with the lesions at its points.

    Args:
        model: It names their structure.
        image: The scan.
        results: For each of its points, whatever the other points gave.
    """

    def __init__(
        self, model: PointSegmenterDescription, image: CheckedImage, results: Sequence[PointResult]
    ) -> None:
        self.image = image
        self.results = results
        self._legend = structure_legend(model)
        self._source = source_columns(model.name, "model")
        self._distinct, self._objects = _without_repeats(results)

    @property
    def warnings(self) -> list[str]:
        """What was assumed about the scan, and each point's warnings."""
        return [*self.image.case.assumptions, *_warnings(self.results)]

    def write(self, folder: Path, name: str, outputs: Outputs) -> list[Prediction]:
        """Write the masks and instances, and return the rows of the lesions and of the points."""
        case, original, scan = self.image
        legend, geometry = self._legend, original.geometry
        (structure,) = legend.structures
        union = Mask.merge(geometry.shape, (lesion.mask for lesion in self._objects))
        slicer_grid = geometry if outputs.slicer else None
        files = MaskFiles(name, geometry, ".nii.gz", scan, outputs.dicom, slicer_grid=slicer_grid)
        files.write(folder, legend, [NewMask.of(structure, union)])
        writer = MaskWriter(name, legend, geometry, ".nii.gz")
        writer.write_instances(folder / "instances", instance_map(self._objects, union.shape), None)

        object_rows = list(map(self._object_row, self._objects))
        point_rows = _point_rows(case, self._distinct)
        remarks = [_describe(row, object_rows) for row in point_rows]
        agreement = lowest(result.agreement for result in self.results)
        contours = {structure.name: lambda: union}
        measurer = ImageMeasurer(geometry, True, original, case.legend)
        cut_off = [index for index, row in enumerate(object_rows) if row["is_truncated"]]
        measured = measurer.of_objects([each.mask for each in self._objects], "instances", cut_off)
        measured |= {"image": case.name, "structure": structure.name, **self._source}
        return [
            Prediction(OBJECTS_TABLE, object_rows, None, [], {}),
            Prediction(POINTS_TABLE, point_rows, agreement, remarks, contours),
            Prediction(MEASUREMENTS, [measured], None, [], {}),
        ]

    def draw(self, contours: Contours, all_names: Sequence[str]) -> list[Markup]:
        """Return the scan's planes with the contours."""
        return draw_contours(self.image.case, self.image.original, contours, all_names)

    def draw_close_ups(self) -> list[CloseUp]:
        """Return the `draw_objects` of its lesions."""
        case, original, _ = self.image
        unit = SizeUnit.of(original.geometry, has_spacing=True)
        return draw_objects(self._objects, case, original, self._legend, unit)

    def _object_row(self, lesion: PredictedObject) -> Row:
        case, original, scan = self.image
        row = object_row(
            lesion,
            case.name,
            original.values,
            original.geometry,
            units=[channel.unit for channel in case.legend.channels],
            has_spacing=True,
            slices=uneven_slices(scan),
        )
        row["is_truncated"] = lesion.mask.is_truncated(original.coverage)
        at_edge = [each.lesion for each in self._distinct if each.exceeds_crop]
        if any(other and other.number == lesion.number for other in at_edge):
            row.update(dict.fromkeys(_SIZE_COLUMNS), is_truncated=True)
        return row


@INFERERS.register
class PointInferer(EnsembleInferer[PointSegmenterDescription, CheckedImage]):
    """Applies a segmenter of cubes. Unlike the CT reader, it needs no lungs, and rates nothing."""

    description = PointSegmenterDescription
    kind = "masks"

    @property
    def shown(self) -> Sequence[ShownEnsemble]:
        """What the page says of its ensemble."""
        return [each._replace(needs_points=True) for each in super().shown]

    def contour_names(self, outputs: Outputs) -> Sequence[str]:
        """Return the name of its structure."""
        return self.model.structures

    def read(self, case: FolderCase, root: Path) -> CheckedImage:
        """Read a scan of `with_points`. One without points is `Dropped`."""
        if not (case.points_lps_mm or case.dropped):
            raise Dropped(NO_POINTS, NO_DETECTION)
        return read_checked_image(case, root, self.model)

    def apply(self, image: CheckedImage, storage: IO[bytes] | None) -> SegmentedPoints:
        """Segment at each of a scan's points. If all are outside it, it is `Dropped`."""
        case, original, _ = image
        geometry = original.geometry
        if not any(map(geometry.contains, case.points_lps_mm)):
            last_voxel = np.subtract(geometry.shape, 1)
            ends = [geometry.index_to_lps((0, 0, 0)), geometry.index_to_lps(last_voxel)]
            extent = " to ".join(str(end.round().tolist()) for end in np.sort(ends, axis=0))
            points = ", ".join(str(list(point)) for point in case.points_lps_mm)
            detail = f"the scan reaches from {extent} in LPS mm, but its points are {points}"
            raise Dropped("points outside the scan", detail)
        clinical = self.constants(case)
        scan = to_scan(case, original)
        results = [
            self._segment_at(point, clinical, scan, geometry) for point in case.points_lps_mm
        ]
        return SegmentedPoints(self.model, image, results)

    def _segment_at(
        self, point_lps_mm: Point, clinical: Sequence[float], scan: Scan, grid: Geometry
    ) -> PointResult:
        if not grid.contains(point_lps_mm):
            return PointResult(_OUTSIDE, warnings=[_OUTSIDE])
        model = self.model
        spacing_mm = model.spacing_zyx_mm[0]
        cube, point = crop_at(scan.geometry, point_lps_mm, model.crop_vox, spacing_mm)
        image_hu, coverage = read_grid(scan, cube)
        image = NetworkImage(image_hu[None], coverage > 0)
        position = position_in_scan(cube, scan.geometry)[0] if model.takes_position else []
        crop = image.crop((0, 0, 0), model.crop_vox, [*position, *clinical])
        segmenter = PointSegmenter(model, self.networks)
        in_crop, probability, agreement = next(segmenter.segment(crop[None], point[None]))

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
        lesion = PredictedObject(mask, model.structures[0], peak)
        return PointResult(_SEGMENTED, lesion, agreement, warnings, exceeds_crop)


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
