"""Segment lesions at given points, anywhere in a CT, with an ensemble that learned from cubes."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import NamedTuple

import numpy as np
from markupsafe import Markup

from quorum.chest.nodule_masks import CLICK_RADIUS_VOX
from quorum.core.errors import Dropped
from quorum.core.logs import collecting_warnings
from quorum.core.tables import Row
from quorum.data.datasets.folder.lesions import to_scan
from quorum.data.samples.shards import NODULE
from quorum.folders.cases import Case
from quorum.folders.voxels.reading import CaseImage
from quorum.folders.voxels.writing import MaskWriter, NewMask
from quorum.images.mask import Mask
from quorum.images.points import Point
from quorum.images.scans import Scan
from quorum.inference.clinical import clinical_columns
from quorum.inference.description import SegmenterDescription
from quorum.inference.masks import DicomFormat, MaskFiles, draw_objects, structure_legend
from quorum.inference.objects import (
    OBJECTS_TABLE,
    PredictedObject,
    instance_map,
    numbered,
    object_row,
)
from quorum.inference.page import NO_DETECTION, draw_contours
from quorum.inference.points import NO_POINTS
from quorum.inference.postprocessing import SizeUnit
from quorum.inference.preparation import CheckedImage, read_checked_image
from quorum.inference.results import POINTS_TABLE, CasePredictions, Prediction, lowest
from quorum.results.evaluation.ensemble_cards import make_card
from quorum.results.new_images.chest_networks import (
    ChestRun,
    EnsembleNetwork,
    mask_on_grid,
    several_runs,
)
from quorum.results.prediction.describing import describe_runs
from quorum.results.prediction.ensembles import Ensemble
from quorum.results.prediction.quality import dice_between_runs
from quorum.screening.masks.regions import point_region
from quorum.screening.masks.segmenter import RegionSegmenter
from quorum.screening.models.metadata import SegmentationMetadata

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


class LesionPredictor:
    """Applies a segmenter of cubes. Unlike the CT reader, it needs no lungs, and rates nothing.

    Args:
        ensemble: Of `load_ensembles`.
        dicom: How the masks of DICOM series are written besides NIfTI.
    """

    classifier = None

    def __init__(self, ensemble: Ensemble, dicom: DicomFormat) -> None:
        names = [structure.name for structure in ensemble.run.legend.structures]
        self._name = names[0] if names else NODULE
        self.model = SegmenterDescription(
            **dict(describe_runs([model.run for model in ensemble.models])),
            structures=(self._name,),
            thresholds=None,
            largest_component=(),
        )
        self.models = [self.model]
        self.cards = (make_card(ensemble),)
        self.contour_names = [self._name]
        self._runs = list(map(ChestRun.of, ensemble.files, ensemble.models))
        self._dicom = dicom

    def read_case(self, case: Case, root: Path) -> Callable[[Path], CasePredictions]:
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
            detail = f"it reaches from {extent} in LPS mm, but its points are {points}"
            raise Dropped("points outside the scan", detail)
        clinical = clinical_columns(case, self.model)
        network = EnsembleNetwork(self._runs, SegmentationMetadata, clinical)
        scan = to_scan(case, original)
        return [self._segment_at(point, network, scan, original) for point in case.points_lps_mm]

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
        object_rows = [
            object_row(
                lesion, case.name, original.values, original.geometry, units=units, has_spacing=True
            )
            for lesion in objects
        ]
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
        self,
        point_lps_mm: Point,
        network: EnsembleNetwork[SegmentationMetadata],
        scan: Scan,
        original: CaseImage,
    ) -> PointResult:
        if not original.geometry.contains(point_lps_mm):
            return PointResult(_OUTSIDE, warnings=[_OUTSIDE])
        region = point_region(scan, point_lps_mm, network.metadata, name="point")
        prediction = RegionSegmenter(network).predict(scan, region)
        by_run = [RegionSegmenter(run).predict(scan, region).mask for run in several_runs(network)]
        agreement = dice_between_runs(by_run)
        components = prediction.nodules()
        if not components:
            return PointResult(_EMPTY, agreement=agreement, warnings=[_EMPTY])

        (nearest,) = components
        mask = mask_on_grid(nearest, original.geometry)
        corner = np.rint(region.geometry.lps_to_index(nearest.geometry.origin_lps_mm)).astype(int)
        voxels = corner + np.argwhere(nearest.mask)
        peak = round(float(prediction.probability[*voxels.T].max()), 6)
        distance_vox = np.linalg.norm(voxels - region.point_zyx_vox, axis=1).min()
        distance_mm = distance_vox * nearest.voxel_mm
        warnings = []
        if distance_vox > CLICK_RADIUS_VOX:
            warnings.append(f"the nearest mask begins {distance_mm:.0f} mm away")
        if distance_mm > _MAX_DISTANCE_MM:
            return PointResult(_EMPTY, agreement=agreement, warnings=[_EMPTY, *warnings])
        if nearest.is_truncated:
            warnings.append("the mask reaches the edge of the model's crop, so it may be too small")
        return PointResult(_SEGMENTED, PredictedObject(mask, self._name, peak), agreement, warnings)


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


def _point_rows(case: Case, results: Sequence[PointResult]) -> list[Row]:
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
            text = f"lesion {lesion['number']}, {lesion['longest_diameter_mm']:.0f} mm long"
    return f"point {point['point']}: {text}"


def _warnings(results: Sequence[PointResult]) -> Iterator[str]:
    for number, result in enumerate(results, start=1):
        yield from (f"point {number}: {warning}" for warning in result.warnings)
