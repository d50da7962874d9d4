"""Apply the ensembles that find, segment, rate or classify nodules, through the CT reader."""

import contextlib
import itertools
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import IO, NamedTuple

import numpy as np
from markupsafe import Markup

from quorum.cases.as_scan import mask_on_grid
from quorum.cases.case import FolderCase
from quorum.cases.loading import load_case
from quorum.cases.planes import Outline, draw_planes
from quorum.cases.reading import CaseImage
from quorum.cases.writing import NewMask
from quorum.chest.positions import position_in_scan
from quorum.chest.series.opening import open_files, open_series
from quorum.core.arrays import Array
from quorum.core.errors import Dropped, InputError
from quorum.core.logs import collecting_warnings
from quorum.core.tables import Row
from quorum.images.display import LUNG
from quorum.images.geometry import cube_geometry
from quorum.images.legend import HU, Channel, Legend, Structure
from quorum.images.mask import Mask
from quorum.images.scans import Scan, read_grid
from quorum.inference.card import ModelCard
from quorum.inference.classes import ClassifiedImage, ClassifierEnsemble
from quorum.inference.clinical import clinical_columns
from quorum.inference.description import ModelDescription, clinical_constants
from quorum.inference.image_result import Contours, ImageResult, Outputs
from quorum.inference.inferers import Inferer
from quorum.inference.masks import MaskFiles
from quorum.inference.objects import enclosing_box_lps_mm
from quorum.inference.page import ShownEnsemble
from quorum.inference.preparation import prepare_image
from quorum.inference.results import Prediction, lowest
from quorum.results.evaluation.ensemble_cards import make_card
from quorum.results.prediction.describing import describe_runs
from quorum.results.prediction.ensembles import Ensemble
from quorum.results.prediction.graphs.classifier import ClassifierGraph
from quorum.results.prediction.networks import load_networks
from quorum.results.prediction.quality import rating_agreement
from quorum_ct_reader.findings import Finding
from quorum_ct_reader.measurements.ratings import rate_nodule
from quorum_ct_reader.models.loading import load_models
from quorum_ct_reader.outputs.console import progress_bar
from quorum_ct_reader.outputs.scan_planes import read_plane
from quorum_ct_reader.prediction.chest_networks import (
    ChestRun,
    chest_models,
    detection_agreements,
    mask_agreement,
    several_runs,
)
from quorum_ct_reader.reading import ScanReader, ScanReading
from quorum_ct_reader.settings import ReadingConfig

_CT = Legend((Channel("CT", HU),))
_CONTOUR = "the first findings, from left to right"
_MAX_PICTURES = 4
_PICTURE_VOX = (1, 96, 96)
_PICTURE_SPACING_MM = 1.0


class NoduleInferer(Inferer[tuple[FolderCase, Path]]):
    """Reads chest CTs with a user's ensembles. In a case that has points, no detector runs.

    Args:
        ensembles: Of `load_ensembles`. Pretrained models take the other roles.
        threads: Number of threads of the pretrained models.
    """

    def __init__(self, ensembles: Sequence[Ensemble], threads: int) -> None:
        self._ensembles = ensembles
        self._runs: dict[str, list[ChestRun]] = {}
        self._classifier: _NoduleClassifier | None = None
        for ensemble in ensembles:
            if ensemble.kind == "classes":
                classifier = ClassifierEnsemble(*load_networks(ClassifierGraph, ensemble.models))
                takes_position = ensemble.run.settings.inputs == "position"
                self._classifier = _NoduleClassifier(classifier, takes_position)
            else:
                self._runs[ensemble.kind] = list(map(ChestRun.of, ensemble.files, ensemble.models))
        self._pretrained = load_models(threads=threads)

    @cached_property
    def models(self) -> list[ModelDescription]:
        """What the ensembles expect of an image."""
        return [describe_runs([model.run for model in each.models]) for each in self._ensembles]

    @cached_property
    def cards(self) -> list[ModelCard]:
        """Their data and scores."""
        return list(map(make_card, self._ensembles))

    @property
    def shown(self) -> list[ShownEnsemble]:
        """What the page says of them."""
        return [
            ShownEnsemble(
                each.name,
                card.title,
                each.kind,
                len(each.models),
                card.ranking,
                is_for_nodules=True,
            )
            for each, card in zip(self._ensembles, self.cards, strict=True)
        ]

    def contour_names(self, outputs: Outputs) -> list[str]:
        """Return the one name of all findings' contours."""
        return [_CONTOUR]

    def read(self, case: FolderCase, root: Path) -> tuple[FolderCase, Path]:
        """Return where a scan is. The CT reader reads its slices as it needs them."""
        if case.dropped:
            raise Dropped(*case.dropped)
        return case, root

    def apply(self, image: tuple[FolderCase, Path], storage: IO[bytes] | None) -> ImageResult:
        """Return a scan's findings. One that is no usable CT of the chest is `Dropped`."""
        case, root = image
        clinical: dict[str, Array] = {}
        for model in self.models:
            clinical |= clinical_columns(case, model)
        models = chest_models(self._runs, self._pretrained, clinical)
        reader = ScanReader(models, ReadingConfig(max_findings=len(case.points_lps_mm)))
        with _dropping_unusable(), collecting_warnings() as logged, progress_bar() as on_stage:
            scan = _open(case, root)
            reading = reader.read(scan, points_lps_mm=case.points_lps_mm, on_stage=on_stage)
        return _ReadScan(case, root, reading, logged, clinical, self._classifier)


class _NoduleClassifier(NamedTuple):
    ensemble: ClassifierEnsemble
    takes_position: bool

    def classify(
        self, case: FolderCase, scan: Scan, finding: Finding, clinical: Mapping[str, Array]
    ) -> ClassifiedImage:
        model = self.ensemble.model
        cube = _cut_out(scan, finding, model.crop_vox, model.spacing_zyx_mm[0])
        case = replace(case, name=f"{case.name}_finding{finding.rank}", legend=_CT)
        constants = clinical_constants(clinical, model)
        if self.takes_position:
            constants = [*position_in_scan(cube.geometry, scan.geometry)[0], *constants]
        return self.ensemble.classify(prepare_image(case, cube, scan, model), constants)


@dataclass(frozen=True)
class _ReadScan(ImageResult):
    case: FolderCase
    root: Path
    reading: ScanReading
    logged: Sequence[str]
    clinical: Mapping[str, Array]
    classifier: _NoduleClassifier | None

    @property
    def warnings(self) -> list[str]:
        return [text.removesuffix(".") for text in (*self.reading.limitations, *self.logged)]

    def write(self, folder: Path, name: str, outputs: Outputs) -> list[Prediction]:
        case, reading = self.case, self.reading
        with _dropping_unusable():
            self._write_masks(folder, name, outputs)
        predictions = [_describe_search(case, reading, list(self.clinical))]
        for finding in reading.findings:
            results = [_box(reading, finding)]
            if finding.ratings:
                results.append(_ratings(reading, finding))
            if self.classifier and finding.segmentation and not finding.is_indeterminate:
                classified = self.classifier.classify(case, reading.scan, finding, self.clinical)
                results += classified.write(folder, classified.image.case.name, outputs)
            for row in itertools.chain.from_iterable(result.rows for result in results):
                row.update(image=name, finding=finding.rank)
            predictions += results
        return predictions

    def draw(self, contours: Contours, all_names: Sequence[str]) -> list[Markup]:
        case = replace(self.case, legend=_CT)
        shown = self.reading.findings[:_MAX_PICTURES]
        return [_draw(case, self.reading.scan, finding) for finding in shown]

    def _write_masks(self, folder: Path, name: str, outputs: Outputs) -> None:
        """Write the findings on the grid of the image's files, with their numbers as labels."""
        loaded = load_case(self.case, self.root)
        grid = loaded.grid.geometry
        if grid.nifti and grid.nifti.is_sheared:
            # The findings are placed on the upright grid, which the sform doesn't describe.
            grid = grid.with_nifti(None)
        masks = []
        for finding in self.reading.findings:
            if nodule := finding.segmentation:
                structure = Structure(f"finding {finding.rank}", (finding.rank,), finding.rank)
                mask = mask_on_grid(nodule.mask, nodule.geometry, grid)
                masks.append(NewMask.of(structure, mask))
        scan = loaded.scans[0] if loaded.scans else None
        slicer_grid = grid if outputs.slicer else None
        files = MaskFiles(name, grid, ".nii.gz", scan, outputs.dicom, slicer_grid=slicer_grid)
        files.write(folder, Legend(structures=tuple(mask.structure for mask in masks)), masks)


@contextlib.contextmanager
def _dropping_unusable() -> Iterator[None]:
    try:
        yield
    except InputError as error:
        raise Dropped("no usable chest CT", error.what) from error


def _describe_search(
    case: FolderCase, reading: ScanReading, clinical_names: Sequence[str]
) -> Prediction:
    agreement = lowest(detection_agreements(reading))
    remark = f"findings: {len(reading.findings)}"
    if case.points_lps_mm:
        remark += f"; points given: {len(case.points_lps_mm)}"
    if clinical_names and len(reading.findings) > 1:
        remark += f"; all were given the scan’s {', '.join(clinical_names)}"
    if agreement is not None:
        remark += f"; F1 between runs {agreement:.2f}"
    return Prediction("predicted_boxes", [], agreement, [remark], {})


def _open(case: FolderCase, root: Path) -> Scan:
    if case.is_series:
        return open_files(root, case.series_files[0], case.images[0])
    return open_series(case.images[0])


def _box(reading: ScanReading, finding: Finding) -> Prediction:
    agreement = mask_agreement(reading, finding)
    row: Row = {
        "kind": finding.kind if finding.segmentation else "candidate",
        "center_lps_mm": np.round(finding.center_lps_mm, 1).tolist(),
        "dice_between_runs": agreement,
    }
    remark = f"{finding.rank}. {row['kind']}"
    if nodule := finding.segmentation:
        box_lps_mm = enclosing_box_lps_mm(Mask.of(nodule.mask), nodule.geometry)
        row["box_lps_mm"] = box_lps_mm.round(1).tolist()
        row["diameter_mm"] = round(nodule.measurements.diameter_mm, 1)
        remark += f" of {row['diameter_mm']} mm"
    if finding.probability is not None:
        row["probability"] = round(finding.probability, 3)
        remark += f", detection score {finding.probability:.2f}"
    if agreement is not None:
        remark += f"; Dice between runs {agreement:.2f}"
    if finding.segmentation is None or finding.is_indeterminate:
        remark += "; the segmenter of nodules failed"
        if finding.is_indeterminate:
            remark += ", so the mask is from the network for masses"
        if several_runs(reading.models.segmentation):
            agreement = 0
    return Prediction("predicted_boxes", [row], agreement, [remark], {})


def _ratings(reading: ScanReading, finding: Finding) -> Prediction:
    """Return a nodule's ratings. The agreement is 1 minus the runs' widest share of a scale."""
    ratings = finding.ratings
    assert ratings is not None
    assert finding.segmentation is not None
    networks = several_runs(reading.models.rating)
    by_run = [rate_nodule(network, reading.scan, finding.segmentation) for network in networks]
    rows: list[Row] = []
    agreements = []
    for name, mean in ratings.mean.items():
        rows.append(
            {"rating": name, "mean": round(mean, 2), "spread": round(ratings.spread[name], 2)}
        )
        if means := [run.mean[name] for run in by_run]:
            rows[-1] |= {"lowest": round(min(means), 2), "highest": round(max(means), 2)}
            agreements.append(rating_agreement(name, means))
    rows += [{"rating": name, "category": word} for name, word in ratings.categories.items()]
    remark = f"{ratings.texture}; radiologists’ suspicion {ratings.mean['malignancy']:.1f} of 5"
    return Prediction("predicted_ratings", rows, lowest(agreements), [remark], {})


def _draw(case: FolderCase, scan: Scan, finding: Finding) -> Markup:
    """Return an axial close-up of a finding."""
    grid = cube_geometry(
        scan.geometry, finding.center_lps_mm, shape=_PICTURE_VOX, spacing_mm=_PICTURE_SPACING_MM
    )
    outlines = []
    if nodule := finding.segmentation:
        mask = mask_on_grid(nodule.mask, nodule.geometry, grid)
        outlines.append(Outline(_CONTOUR, f"{_CONTOUR}, predicted", mask))
    legend = Legend(case.legend.channels, (Structure(_CONTOUR),))
    case = replace(case, name=f"{case.name}, finding {finding.rank}", legend=legend)
    return draw_planes(case, read_plane(scan, grid), grid, outlines, LUNG)[0]


def _cut_out(scan: Scan, finding: Finding, shape: Sequence[int], spacing_mm: float) -> CaseImage:
    grid = cube_geometry(scan.geometry, finding.center_lps_mm, shape=shape, spacing_mm=spacing_mm)
    image_hu, coverage = read_grid(scan, grid)
    return CaseImage(image_hu[None], coverage > 0, grid)
