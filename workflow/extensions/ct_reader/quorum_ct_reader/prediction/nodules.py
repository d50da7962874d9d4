"""Apply the ensembles that find, segment, rate or classify nodules, through the CT reader."""

import itertools
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

import numpy as np
from markupsafe import Markup

from quorum.chest.positions import position_in_scan
from quorum.chest.series.opening import open_files, open_series
from quorum.core.arrays import Array
from quorum.core.errors import Dropped, InputError
from quorum.core.tables import Row
from quorum.folders.cases import FolderCase
from quorum.folders.voxels import reading as folder_reading
from quorum.folders.voxels.reading import CaseImage
from quorum.folders.voxels.writing import NewMask
from quorum.images.display import LUNG
from quorum.images.geometry import cube_geometry
from quorum.images.legend import HU, Channel, Legend, Structure
from quorum.images.mask import Mask
from quorum.images.scans import Scan, read_grid
from quorum.inference.classes import ClassifiedImage, ClassifierEnsemble
from quorum.inference.clinical import clinical_columns
from quorum.inference.description import clinical_constants
from quorum.inference.masks import MaskFiles
from quorum.inference.objects import enclosing_box_lps_mm
from quorum.inference.page import draw_contours
from quorum.inference.predictor import Outputs
from quorum.inference.preparation import prepare_image
from quorum.inference.results import CasePredictions, Prediction, lowest
from quorum.results.new_images.lesions import mask_on_grid
from quorum.results.prediction.describing import describe_runs
from quorum.results.prediction.ensembles import Ensemble, Kind
from quorum.results.prediction.networks import load_classifier
from quorum.results.prediction.quality import rating_agreement
from quorum_ct_reader.findings import Finding
from quorum_ct_reader.measurements.ratings import rate_nodule
from quorum_ct_reader.models.loading import load_models
from quorum_ct_reader.outputs.console import progress_bar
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
_PICTURE_VOX = (96, 96, 96)
_PICTURE_SPACING_MM = 1.0


class NodulePredictor:
    """Reads chest CTs with a user's ensembles. In a case that has points, no detector runs.

    Args:
        ensembles: Of `load_ensembles`. Pretrained models take the other roles.
        outputs: Which files to write.
        threads: Number of threads of the pretrained models.
    """

    contour_names = (_CONTOUR,)

    def __init__(self, ensembles: Sequence[Ensemble], outputs: Outputs, threads: int) -> None:
        self.models = [
            describe_runs([model.run for model in ensemble.models]) for ensemble in ensembles
        ]
        self._runs: dict[Kind, list[ChestRun]] = {}
        self._classifier: ClassifierEnsemble | None = None
        self._classifier_takes_position = False
        for ensemble in ensembles:
            if ensemble.kind == "classes":
                self._classifier = load_classifier(ensemble.models)
                self._classifier_takes_position = ensemble.run.settings.inputs == "position"
            else:
                self._runs[ensemble.kind] = list(map(ChestRun.of, ensemble.files, ensemble.models))
        self._pretrained = load_models(threads=threads)
        self._outputs = outputs

    def read_case(self, case: FolderCase, root: Path) -> Callable[[Path], CasePredictions]:
        """Return what predicts a scan into a folder. The CT reader opens the scan by itself."""
        return partial(self.predict, case, root)

    def predict(self, case: FolderCase, root: Path, folder: Path) -> CasePredictions:
        """Read a scan of `list_images`, and write its files into a folder.

        Raises:
            Dropped: If it is no usable CT of the chest, or its clinical data don't suit a model.
        """
        if case.dropped:
            raise Dropped(*case.dropped)
        clinical: dict[str, Array] = {}
        for model in self.models:
            clinical |= clinical_columns(case, model)
        models = chest_models(self._runs, self._pretrained, clinical)
        reader = ScanReader(models, ReadingConfig(max_findings=len(case.points_lps_mm)))
        try:
            scan = _open(case, root)
            with progress_bar() as on_stage:
                reading = reader.read(scan, points_lps_mm=case.points_lps_mm, on_stage=on_stage)
            self._write_masks(case, root, reading.findings, folder)
        except InputError as error:
            raise Dropped("no usable chest CT", error.what) from error

        case = replace(case, legend=_CT)
        predictions = [_describe_search(case, reading, list(clinical))]
        for finding in reading.findings:
            results = [_box(reading, finding)]
            if finding.ratings:
                results.append(_ratings(reading, finding))
            if self._classifier and finding.segmentation and not finding.is_indeterminate:
                results.append(self._classes(case, reading.scan, finding, clinical, folder))
            for row in itertools.chain.from_iterable(result.rows for result in results):
                row.update(image=case.name, finding=finding.rank)
            predictions += results
        shown = reading.findings[:_MAX_PICTURES]
        return CasePredictions(
            predictions,
            lambda: [_draw(case, reading.scan, finding) for finding in shown],
            warnings=[sentence.removesuffix(".") for sentence in reading.limitations],
        )

    def _classes(
        self,
        case: FolderCase,
        scan: Scan,
        finding: Finding,
        clinical: Mapping[str, Array],
        folder: Path,
    ) -> Prediction:
        assert self._classifier is not None
        model = self._classifier.model
        cube = _cut_out(scan, finding, model.crop_vox, model.spacing_zyx_mm[0])
        case = replace(case, name=f"{case.name}_finding{finding.rank}")
        constants = clinical_constants(clinical, model)
        if self._classifier_takes_position:
            constants = [*position_in_scan(cube.geometry, scan.geometry)[0], *constants]
        image = ClassifiedImage(self._classifier, prepare_image(case, cube, scan, model), constants)
        return image.explain(folder) if self._outputs.heat_maps else image.summarize()

    def _write_masks(
        self, case: FolderCase, root: Path, findings: Sequence[Finding], folder: Path
    ) -> None:
        """Write the findings on the grid of the image's files, with their numbers as labels."""
        scans = folder_reading.open_scans(case, root)
        grid = folder_reading.read_grid(case, scans).geometry
        if grid.nifti and grid.nifti.is_sheared:
            # The findings are placed on the upright grid, which the sform doesn't describe.
            grid = grid.with_nifti(None)
        masks = []
        for finding in findings:
            if nodule := finding.segmentation:
                structure = Structure(f"finding {finding.rank}", (finding.rank,), finding.rank)
                mask = mask_on_grid(nodule.mask, nodule.geometry, grid)
                masks.append(NewMask.of(structure, mask))
        scan = scans[0] if scans else None
        files = MaskFiles(case.name, grid, ".nii.gz", scan, self._outputs.dicom)
        files.write(folder, Legend(structures=tuple(mask.structure for mask in masks)), masks)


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
    return Prediction("predicted_boxes", [], agreement, [*reading.limitations, remark], {})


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
    image = _cut_out(scan, finding, _PICTURE_VOX, _PICTURE_SPACING_MM)
    contours = {}
    if nodule := finding.segmentation:
        contours[_CONTOUR] = partial(mask_on_grid, nodule.mask, nodule.geometry, image.geometry)
    case = replace(case, name=f"{case.name}, finding {finding.rank}")
    return draw_contours(case, image, contours, [_CONTOUR], LUNG)[0]


def _cut_out(scan: Scan, finding: Finding, shape: Sequence[int], spacing_mm: float) -> CaseImage:
    grid = cube_geometry(scan.geometry, finding.center_lps_mm, shape=shape, spacing_mm=spacing_mm)
    image_hu, coverage = read_grid(scan, grid)
    return CaseImage(image_hu[None], coverage > 0, grid)
