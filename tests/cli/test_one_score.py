"""A study, `evaluate` and `compare` give the same masks the same scores, worked out by hand.

Each mask fills the image's first 4, 8 or 12 columns, or is empty. So the Dice of two masks is twice
the shorter length over the sum of both: 2/3 for 4 and 8, 1/2 for 4 and 12, and 0.8 for 8 and 12.
The image's border is no surface, so HD95 is the difference between their lengths.
"""

from statistics import fmean

import numpy as np
import pandas as pd
import pytest
import torch
from labelled_folders import save
from model_factory import tiny_run_spec
from sample_steps import make_single_shard, shard_outputs, split
from score_factory import ANALYSIS_PLAN, freeze

import quorum
from quorum.agreement.measures import MEASURES
from quorum.cli.evaluate import evaluate
from quorum.config.evaluation import BootstrapConfig
from quorum.core.tables import read_table, write_table
from quorum.images.label_map import LabelMap
from quorum.learning.tasks.segmentation.calibration import WholeImageCalibration
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.task import create_task
from quorum.results.prediction.networks import TorchNetworks
from quorum.results.prediction.prediction_files import PredictionsWriter
from scripts.evaluate.compare_experiments import compare_experiments
from scripts.evaluate.judge_fifth_reader import judge_fifth_reader
from scripts.evaluate.score_segmentations import score_segmentations

SHAPE = (8, 12, 24)
DIAGONAL_MM = 28
READERS = ("ann", "bob", "cyd", "dan", "eve")
# The length of the model's mask, and those of the readers'.
CASES = {
    "p1": (12, [8]),
    "p2": (8, [4, 12]),
    "p3": (12, [4, 8, 12]),
    "p4": (8, [8, 12, 0, 0]),
    "p5": (0, [0, 0, 8, 8, 12]),
    "p6": (4, [0, 0]),
}
# Each case's value. Nobody marked p6, and p1 has no other reader.
BY_HAND = {
    # The consensus is 8: in p2, as the average of two readers.
    ("dice", "consensus"): [0.8, 1, 0.8, 1, 0],
    ("hd95_mm", "consensus"): [4, 0, 4, 0, DIAGONAL_MM],
    ("volume_error_share", "consensus"): [1 / 2, 0, 1 / 2, 0, -1],
    ("case_specificity", "consensus"): [0],
    # A pair of empty masks has no Dice, but the case's other pairs count.
    ("dice", "readers"): [(2 / 3 + 0.8) / 2, (1 / 2 + 0.8 + 1) / 3, (1 + 0.8) / 4, 0],
    ("reader_dice", "readers"): [1 / 2, (2 / 3 + 1 / 2 + 0.8) / 3, 0.8 / 5, (1 + 0.8 + 0.8) / 9],
    # Without each reader, the majority is, with ties inside|outside:
    # p2: 12, 4.  p3: 12|8, 12|4, 8|4.  p4: 0, 0, 8, 8.  p5: 8|8, 8|8, 8|0, 8|0, 8|0.
    # Here, two empty masks agree.
    ("dice", "others"): [(0.8 + 2 / 3) / 2, (1 + 0.8 + 1 + 1 / 2 + 0.8 + 1 / 2) / 6, 2 / 4, 3 / 10],
    ("reader_dice", "others"): [1 / 2, 2 * (1 / 2 + 2 / 3 + 0.8) / 6, 0, (1 + 1 + 0.8) / 10],
    ("hd95_mm", "others"): [4, (4 + 8 + 4 + 8) / 6, 2 * DIAGONAL_MM / 4, 7 * DIAGONAL_MM / 10],
}


def bar(length):
    return np.broadcast_to(np.arange(SHAPE[2]) < length, SHAPE)


def write_folders(folder):
    """Write the readers' masks and the model's. Each image is bright where the model's mask is."""
    for seed, (case, (model, readers)) in enumerate(CASES.items()):
        hu = np.random.default_rng(seed).normal(np.where(bar(model), 300, -950), 30)
        save(folder / f"data/images/{case}.nii.gz", hu.astype(np.int16))
        save(folder / f"net/{case}.nii.gz", bar(model))
        for reader, length in zip(READERS, readers, strict=False):
            save(folder / f"data/masks_{reader}/{case}.nii.gz", bar(length))


def run_study(folder, samples):
    """Score the model's masks as a held-out fold; return the summary and the fifth-reader test."""

    def outputs(*names):
        return {f"out_{name}": folder / f"{name}.csv" for name in names}

    split(folder)
    splits = folder / "splits.csv"
    write_table(read_table(splits, "splits").assign(part="fold0"), splits, "splits")
    run = {"experiment": "net", "fold": 0, "seed": 0, "part": "fold0", "data_kind": "scan"}
    run |= {"method": "network", "made_by": {}, "threshold": 0.5}
    predictions = folder / "net.h5"
    indices = list(range(len(samples)))
    with PredictionsWriter(predictions, run, samples, indices) as writer:
        for index, case in enumerate(samples.sample_id):
            writer.put_image(index, LabelMap.from_readers(bar(CASES[case][0])[None]), None)
    plan = freeze(folder)
    score_segmentations(
        predictions=predictions,
        shards=[shard_outputs(folder)["out_shard"]],
        splits=splits,
        frozen_plan=plan,
        consensus="majority",
        out_votes=folder / "votes.parquet",
        **outputs("scores", "distributions", "calibration"),
    )
    compare_experiments(
        scores=[folder / "scores.csv"],
        distributions=[folder / "distributions.csv"],
        calibrations=[folder / "calibration.csv"],
        analysis_plan=ANALYSIS_PLAN,
        config=BootstrapConfig(),
        **outputs("summary", "offsets", "pairs", "spread", "ranks", "bland_altman", "calibration"),
    )
    judge_fifth_reader(
        scores=[folder / "scores.csv"],
        votes=[folder / "votes.parquet"],
        samples=shard_outputs(folder)["out_samples"],
        frozen_plan=plan,
        access_log=folder / "log",
        config=BootstrapConfig(),
        **outputs(
            "fifth_reader", "sensitivity", "power", "by_group", "results", "test_set_accesses"
        ),
    )
    return pd.read_csv(folder / "summary.csv"), pd.read_csv(folder / "fifth_reader.csv")


def run_evaluate(folder, samples, monkeypatch):
    """Evaluate a model that marks whatever is bright; return the same two tables."""
    monkeypatch.setattr(
        TorchNetworks, "predict", lambda _, crops: iter([(torch.as_tensor(crops) > 50).float()])
    )
    run = tiny_run_spec(crop_vox=(8, 32, 32), target="consensus")
    run = run.replace(structures=samples.structures, data_kind="scan", legend=samples.legend)
    weights = create_task(run).build_network(seed=0).state_dict()
    TrainedModel(run, weights, WholeImageCalibration(thresholds=[0.5])).save(folder / "model.pt")
    out = folder / "external"
    evaluate(
        folder=folder / "data",
        models=[folder / "model.pt"],
        out_folder=out,
        max_cases=0,
        threads=1,
        has_new_patients=True,
    )
    assert "No verdict on" in (out / "index.html").read_text(encoding="utf-8")
    return pd.read_csv(out / "summary.csv"), pd.read_csv(out / "fifth_reader.csv")


def test_the_same_masks_get_the_same_scores_everywhere(tmp_path, monkeypatch):
    write_folders(tmp_path)
    samples = make_single_shard(tmp_path / "study", kind="folder", root=tmp_path / "data")
    studied = run_study(tmp_path / "study", samples)
    evaluated = run_evaluate(tmp_path, samples, monkeypatch)
    compared = quorum.compare(tmp_path / "data", models={"net": tmp_path / "net"})

    expected = {key: fmean(values) for key, values in BY_HAND.items()}
    lead = expected["dice", "others"] - expected["reader_dice", "others"]
    expected["dice_difference", "others"] = lead
    shared = compared.summary.set_index(["measure", "reference"])["value"].to_dict()
    assert {(name, "consensus") for name in MEASURES} <= shared.keys()
    for summary, test in (studied, evaluated, (compared.summary, compared.fifth_reader)):
        means = summary.set_index(["measure", "reference"])["value"].to_dict()
        assert {key: means[key] for key in expected} == pytest.approx(expected, abs=1e-4)
        assert {key: means[key] for key in shared} == pytest.approx(shared, abs=1e-4, nan_ok=True)
        # The test also holds the false positive in p6 against the model.
        others = test.set_index("endpoint").loc["others"]
        assert others["model"] == pytest.approx(fmean([*BY_HAND["dice", "others"], 0]))
        assert others["reader"] == pytest.approx(fmean([*BY_HAND["reader_dice", "others"], 1]))
        assert list(test["difference"]) == pytest.approx(list(compared.fifth_reader["difference"]))

    between_readers = [expected["reader_dice", "readers"], expected["reader_dice", "others"]]
    in_study = pd.read_csv(shard_outputs(tmp_path / "study")["out_structure_agreement"])
    assert list(in_study[["pairs_dice", "others_dice"]].mean()) == pytest.approx(between_readers)
    assert list(compared.structures.loc[0, ["dice", "dice_others"]]) == pytest.approx(
        between_readers
    )
    missed = compared.pairs.query("case == 'p5' and reader_a == 'net' and reader_b == 'eve'")
    assert missed["hd95_mm"].item() == DIAGONAL_MM
