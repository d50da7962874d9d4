"""A study of instances or boxes, from its predictions to its report and its cards."""

import inspect
import re
from dataclasses import replace

import numpy as np
import pytest
from few_cases import study_of, train_on_all
from labelled_folders import save

from quorum.config.evaluation import BootstrapConfig, ReportConfig
from quorum.core.paths import CONFIG
from quorum.core.tables import read_table, write_table
from quorum.data.samples.shards import open_shards
from quorum.images.instances import PredictedObject, majority_instances
from quorum.images.label_map import LabelMapBuilder
from quorum.images.mask import Mask
from quorum.pages.pictures import PictureView, contour_path, object_path
from quorum.results.evaluation.rounds.held_out import Round, image_digests
from quorum.results.new_images.predictors import load_predictor
from quorum.results.prediction.prediction_files import Predictions, PredictionsWriter
from quorum.results.report import CARD_FILES
from scripts.evaluate.compare_experiments import compare_experiments
from scripts.evaluate.freeze_plan import freeze_plan
from scripts.evaluate.judge_fifth_reader import judge_fifth_reader
from scripts.evaluate.measure_fit import measure_fit
from scripts.evaluate.score_segmentations import score_segmentations
from scripts.report.write_report import write_report

NUM_CASES = 10
ONE_STEP = {"max_steps": 1, "batch_size": 2, "schedule": {"warmup_steps": 0}}
PLAN = CONFIG / "analysis_plan.yaml"


def save_boxes(root):
    """Write 2D images with two touching cysts and a stone each, but the first has no box."""
    (root / "labels").mkdir(parents=True)
    (root / "classes.txt").write_text("cyst\nstone\n")
    boxes = "0 0.25 0.25 0.25 0.25\n0 0.5 0.25 0.25 0.25\n1 0.5 0.75 0.5 0.25\n"
    for case in range(NUM_CASES):
        noise = np.random.default_rng(case).integers(0, 256, (1, 32, 32), np.uint8)
        save(root / f"images/c{case}.png", noise[0])
        (root / f"labels/c{case}.txt").write_text(boxes if case else "")


def save_instances(root):
    """Write volumes with two touching objects, which three readers number differently."""
    for case in range(NUM_CASES):
        noise = np.random.default_rng(case).integers(0, 256, (8, 16, 16), np.uint8)
        save(root / f"images/c{case}.nii.gz", noise)
        for reader, numbers in {"ann": (1, 2), "bob": (2, 1), "cy": (5, 0)}.items():
            mask = np.zeros_like(noise)
            mask[1:7, 2:14, 2:8], mask[1:7, 2:14, 8:14] = numbers
            save(root / f"masks/{reader}/c{case}.nii.gz", mask)
    patterns = "images: images/{case}.nii.gz\nmasks: masks/{reader}/{case}.nii.gz"
    (root / "quorum.yaml").write_text(f"instances: true\n{patterns}")


def predict_all_but_the_first_object(samples, path):
    run = {"experiment": "unet", "fold": 0, "seed": 0, "part": "fold0", "data_kind": "scan"}
    run |= {"method": "network", "made_by": {}, "threshold": None}
    indices = list(range(len(samples)))
    with PredictionsWriter(path, run, samples, indices) as writer:
        for index in indices:
            native = samples.native_masks(index)
            true = majority_instances(list(native.instances.values()), samples.legend.object_kind)
            objects = [PredictedObject(each.mask, each.structure, 0.9) for each in true[1:]]
            empty = LabelMapBuilder(native.geometry.shape, len(samples.structures)).build()
            writer.put_image(index, empty, None)
            writer.put_objects(index, objects)


def outputs_of(step, folder):
    folder.mkdir(exist_ok=True)
    names = (name for name in inspect.signature(step).parameters if name.startswith("out_"))
    return {name: folder / f"{name.removeprefix('out_')}.csv" for name in names}


def finish_study(data, results):
    """Train for one step, score constructed predictions, and return the pages' texts by name."""
    study = study_of(data, train_model=ONE_STEP, run_folds=[0])
    train_on_all(study, results)
    run = results / "train_model/unet/fold5_seed0"
    shards = [results / "shard00.h5"]
    splits = results / "split_patients/splits.csv"
    fit = outputs_of(measure_fit, results / "measure_fit")
    measure_fit(model=run / "model.pt", splits=splits, shards=shards, **fit)

    write_table(read_table(splits, "splits").assign(part="fold0"), splits, "splits")
    predictions = results / "predictions.h5"
    predict_all_but_the_first_object(open_shards(shards), predictions)
    scored = outputs_of(score_segmentations, results / "score_segmentations")
    score_segmentations(
        predictions=predictions, shards=shards, splits=splits, consensus="majority", **scored
    )
    compare_experiments(
        scores=[scored["out_scores"]],
        distributions=[scored["out_distributions"]],
        calibrations=[scored["out_calibration"]],
        lesions=[scored["out_lesions"]],
        lesion_counts=[scored["out_lesion_counts"]],
        analysis_plan=PLAN,
        config=BootstrapConfig(),
        **outputs_of(compare_experiments, results / "compare_experiments"),
    )
    freeze_plan(analysis_plan=PLAN, access_log=results / "log", out_plan=results / "plan.json")
    judge_fifth_reader(
        scores=[scored["out_scores"]],
        votes=[scored["out_votes"]],
        samples=results / "samples.csv",
        frozen_plan=results / "plan.json",
        access_log=results / "log",
        config=BootstrapConfig(),
        **outputs_of(judge_fifth_reader, results / "judge_fifth_reader"),
    )

    tables = [results / f"{name}.csv" for name in ("structure_agreement", "volumes", "samples")]
    tables += [splits, run, results / "list_runs", fit["out_fit"]]
    tables += [scored[f"out_{name}"] for name in ("scores", "lesions", "lesion_counts")]
    tables += [results / "compare_experiments", results / "judge_fifth_reader"]
    inputs = {"study": study.config, "tables": tables, "shards": shards}
    pages = results / "pages"
    cards = results / "cards"
    write_report(
        **inputs,
        predictions=[predictions],
        records=[run / "record.json"],
        datasets=CONFIG / "datasets.yaml",
        out_report=pages,
        out_cards=[cards / name for name in CARD_FILES],
        config=ReportConfig(),
    )
    texts = [
        *pages.glob("*.html"),
        *cards.glob("*.html"),
        *cards.glob("*.md"),
        *pages.glob("*/*.txt"),
    ]
    return {path.name: path.read_text() for path in texts}


def scores_of_round(results):
    samples = open_shards([results / "shard00.h5"])
    predictions = [Predictions(results / "predictions.h5")]
    study = Round(samples, image_digests(results / "listed.parquet"), predictions, [], "majority")
    return sorted(study.cases()["score"])


def test_a_study_of_boxes_reports_average_precisions_and_no_mask_dice_or_volume(tmp_path):
    save_boxes(tmp_path / "data")
    pages = finish_study(tmp_path / "data", tmp_path / "results")

    # Half of the cysts are found, which reaches 51 of COCO's 101 recalls.
    assert "an AP50 of 0.75" in pages["results.txt"]
    assert re.search(r"cyst: AP50 +0.505 \(", pages["results.txt"])
    assert re.search(r"stone: FROC score +1.000 \(", pages["results.txt"])
    assert "AP50" in pages["model_card.md"]
    assert "averaged over the classes" in pages["methods.md"]
    for name, page in pages.items():
        if name != "provenance.html":
            text = re.sub(r"<style.*?</style>|<[^>]*>", " ", page, flags=re.DOTALL)
            assert not re.findall(r"\b(Dice|[Mm]asks?|[Vv]olumes?|cores?|borders?)\b", text), name
    assert 'missed" d="M4.0 4.0H12.0V12.0H4.0Z"' in pages["samples.html"]

    (card,) = load_predictor(tmp_path / "results/train_model/unet").cards
    held_out = {(score.of, score.measure): score.value for score in card.held_out}
    assert held_out["cyst", "ap50"] == 0.505
    assert "dice" not in {measure for _, measure in held_out}

    # The next round would be compared by the F1: 2/3 for the cysts, and 1 for the stone.
    assert scores_of_round(tmp_path / "results") == pytest.approx([5 / 6] * 9 + [1])


def test_a_study_of_several_readers_instances_has_a_panoptic_quality_and_their_test(tmp_path):
    save_instances(tmp_path / "data")
    pages = finish_study(tmp_path / "data", tmp_path / "results")

    assert "a panoptic quality of 0.67" in pages["results.txt"]
    assert re.search(r"absolute error of the count +1.000", pages["results.txt"])
    assert "No verdict on" in pages["index.html"], "it is cross-validation"
    assert "F1 with single readers" in pages["models.html"]
    tests = read_table(tmp_path / "results/judge_fifth_reader/fifth_reader.csv", "fifth_reader")
    assert tests["endpoint"].tolist() == ["f1", "count"]
    assert tests["reader"].tolist() == pytest.approx([7 / 9, 4 / 9])
    assert "Dice" not in pages["readers.html"]
    assert scores_of_round(tmp_path / "results") == pytest.approx([2 / 3] * NUM_CASES)


@pytest.mark.parametrize("is_2d", [False, True])
def test_an_object_is_drawn_where_its_mask_would_be(is_2d):
    array = np.zeros((10, 12, 14), bool)
    array[2:7, 3:9, 4:8] = True
    array[2:4, 3:6, 8:11] = True
    view = replace(PictureView.around((3, 5, 6), 20, (1, 1, 1)), is_2d=is_2d)
    mask = Mask.of(array)
    corners = np.array([(side.start, side.stop) for side in mask.box]).T

    def points_of(path):
        points = np.array(re.findall(r"([\d.]+) ([\d.]+)", path), float)
        return set(map(tuple, points.tolist()))

    drawn = points_of(object_path(mask.inside, corners, view, is_box=False))
    assert len(drawn ^ points_of(contour_path(array, view))) <= 4  # a line may start anywhere
