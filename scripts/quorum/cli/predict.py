"""The command `quorum predict`."""

import os
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Annotated

import torch
import tyro

from quorum.core.errors import Dropped, DropReason, InputError
from quorum.core.files import atomic_folder, check_replaceable, write_text
from quorum.core.logs import LOG, progress
from quorum.core.provenance import step
from quorum.core.tables import Row, read_table, write_table
from quorum.folders.cases import Case
from quorum.inference.listing import list_images, root_of
from quorum.learning.training.devices import choose_device
from quorum.results.evaluation.ranking import describe_ranking
from quorum.results.export.screening_models import ScreeningGraph, model_metadata
from quorum.results.prediction.new_images.chest_networks import ChestRun
from quorum.results.prediction.new_images.classes import EnsembleClassifier
from quorum.results.prediction.new_images.clinical import with_clinical_data
from quorum.results.prediction.new_images.ensembles import (
    Ensemble,
    Kind,
    is_for_nodules,
    load_ensembles,
)
from quorum.results.prediction.new_images.masks import DicomFormat
from quorum.results.prediction.new_images.nodules import NodulePredictor
from quorum.results.prediction.new_images.page import ReviewPage
from quorum.results.prediction.new_images.results import FILE_BY_TABLE, CaseResult
from quorum.results.prediction.new_images.whole_images import WholeImagePredictor
from quorum.results.prediction.quality import ensemble_digest
from quorum.screening.models.loading import load_models
from quorum.screening.points import Point

_NUM_CPUS = os.cpu_count() or 1
_MAX_PRINTED_CASES = 5


@step
def predict(
    *,
    images: Path,
    models: list[Path],
    out_folder: Path,
    dicom: DicomFormat = "seg",
    point_lps_mm: Annotated[Sequence[Point], tyro.conf.UseAppendAction] = (),
    max_cases: int = 48,
    threads: int = _NUM_CPUS,
) -> None:
    """Predict masks, classes, ratings or boxes for new images, with the models that you trained.

    Each image is prepared as in training. All folds and seeds of an experiment form an ensemble,
    and a page shows first the images on which they disagree most.

    Models for nodules take chest CTs. If none of yours finds or segments nodules, a pretrained one
    does.

    Args:
        images: A file or a folder: NIfTI, NRRD, MetaImage, PNG, TIFF, JPEG or DICOM. Channels in
            separate files end in _0000, _0001 and so on, as in nnU-Net. Clinical data are in a CSV
            in the folder, as in training.
        models: A study's results, an experiment's folder in its train_model, or model.pt files.
        out_folder: It gets index.html and cases.csv; masks on each image's own grid, with
            structures.csv; classes.csv with heat maps; for nodules, boxes.csv and ratings.csv.
        dicom: How the masks of DICOM series are written besides NIfTI.
        point_lps_mm: A click on a nodule in a single scan: x y z. It can be repeated.
        max_cases: Most images to show pictures of.
        threads: Number of threads.

    Raises:
        InputError: If no model can be applied, or no image suits the models.
    """
    check_replaceable(out_folder)
    torch.set_num_threads(max(threads, 1))
    ensembles = load_ensembles(models)
    root = root_of(images)
    clinical_names = sorted({name for ensemble in ensembles for name in ensemble.run.clinical})
    cases = with_clinical_data(list_images(images, ensembles[0].run), root, clinical_names)
    if point_lps_mm and (len(cases) > 1 or not is_for_nodules(ensembles[0].models[0])):
        raise InputError(
            "--point-lps-mm was given for several scans, or for a model of whole images",
            "a single scan, and models that segment nodules",
            "name a single scan, or remove --point-lps-mm",
        )
    predictor = _load_predictor(ensembles, point_lps_mm, dicom, max(threads, 1))
    verdicts = {one.name: _ranking_verdict(one) for one in ensembles if len(one.models) > 1}
    page = ReviewPage(predictor.contour_names, max(max_cases, 0))
    rows: defaultdict[str, list[Row]] = defaultdict(list)
    excluded = {}
    with atomic_folder(out_folder, kind="predict") as folder:
        for case in progress(cases, "images"):
            try:
                results = predictor.predict(case, root, folder)
            except Dropped as error:
                excluded[case.name] = DropReason(error.reason, error.detail)
                continue
            for prediction in results.predictions:
                rows[prediction.table] += prediction.rows
            page.add(case.name, results)
        if not page.cases:
            raise InputError(
                f"0 of {len(cases)} images can be used: {'; '.join(_count_reasons(excluded))}",
                "images like those that the model was trained on",
                "convert them, or choose another model",
            )
        for table, table_rows in rows.items():
            write_table(table_rows, folder / FILE_BY_TABLE[table], table)
        write_table(
            _case_rows(cases, page.cases, excluded), folder / "cases.csv", "predicted_cases"
        )
        files = ["cases.csv", *(FILE_BY_TABLE[table] for table in rows)]
        html = page.render(ensembles, excluded, verdicts=verdicts, files=files)
        write_text(folder / "index.html", html)

    for line in _count_reasons(excluded):
        LOG.warning("warning: %s", line)
    print(f"{len(page.cases)} of {len(cases)} images have a prediction. The first on the page:")
    for result in page.cases[:_MAX_PRINTED_CASES]:
        print(f"  {result.name}", *result.remarks, sep="\n    ")
    print(f"\nOpen {out_folder / 'index.html'}")


def _load_predictor(
    ensembles: Sequence[Ensemble], points: Sequence[Point], dicom: DicomFormat, threads: int
) -> WholeImagePredictor | NodulePredictor:
    if not is_for_nodules(ensembles[0].models[0]):
        return WholeImagePredictor(ensembles, dicom)
    classifier = None
    device = choose_device()
    runs: dict[Kind, list[ChestRun]] = {}
    for ensemble in ensembles:
        if ensemble.kind == "classes":
            classifier = EnsembleClassifier(ensemble)
            continue
        runs[ensemble.kind] = [
            ChestRun(path, model, ScreeningGraph(model).to(device), model_metadata(model))
            for path, model in zip(ensemble.files, ensemble.models, strict=True)
        ]
    return NodulePredictor(runs, load_models(threads=threads), classifier, points, dicom)


def _ranking_verdict(ensemble: Ensemble) -> str:
    """Return how well exactly these runs ranked their study's test set, if that was measured."""
    for folder in ensemble.files[0].resolve().parents:
        path = folder / "score_ranking" / ensemble.name / "rankings.csv"
        if path.is_file():
            rankings = read_table(path, "rankings")
            if set(rankings["models_sha256"]) == {ensemble_digest(ensemble.files)}:
                return describe_ranking(rankings)
    verdict = "How well that works wasn't measured for these runs."
    if ensemble.kind != "masses":
        verdict += " A study measures it with the setting judge_fifth_reader.opens_test_set."
    return verdict


def _count_reasons(excluded: Mapping[str, DropReason]) -> list[str]:
    """Return a line with an example for each reason, the commonest first."""
    examples = {why.reason: f"{name}: {why.detail}" for name, why in excluded.items()}
    counts = Counter(why.reason for why in excluded.values())
    return [
        f"{count} excluded ({reason}), such as {examples[reason]}"
        for reason, count in counts.most_common()
    ]


def _case_rows(
    cases: Sequence[Case], results: Sequence[CaseResult], excluded: Mapping[str, DropReason]
) -> list[Row]:
    rows: dict[str, Row] = {one.name: {"expected_quality": one.expected_quality} for one in results}
    rows |= {name: {"reason": why.reason, "detail": why.detail} for name, why in excluded.items()}
    sources = {case.name: "; ".join(case.images) or None for case in cases}
    return [{"image": name, "source": sources[name], **row} for name, row in rows.items()]
