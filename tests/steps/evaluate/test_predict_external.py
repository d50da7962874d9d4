"""score_external_model: which models may enter, and whom they have seen."""

from dataclasses import replace
from pathlib import Path

import pandas as pd
import pytest
from shard_factory import make_shard

from quorum.config.evaluation import PredictionConfig
from quorum.core.errors import InputError
from quorum.core.files import sha256_text
from quorum.core.paths import CONFIG
from quorum.core.tables import read_table, write_table
from quorum.jobs.study import Study
from quorum.learning.training.model_files import load_model, pretrained_path
from quorum.steps.evaluate.score_external_model import score_external_model

PRETRAINED = load_model(pretrained_path("segmentation"))


def score(folder: Path, model: Path) -> pd.Series:
    """Score a model on two nodules of the patient TEST-0000; return its verdict's first row."""
    shard = make_shard(
        folder / "shard.h5", num_samples=2, shape=PRETRAINED.settings.crop_vox, data_kind="scan"
    )
    score_external_model(
        models=[model],
        shards=[shard],
        analysis_plan=CONFIG / "analysis_plan.yaml",
        out_tables=folder / "out",
        name="mine",
        test_set="tiny",
        config=PredictionConfig(flips=False),
    )
    return read_table(folder / "out/verdict.csv", "benchmark_verdict").iloc[0]


def test_a_model_that_lists_one_of_the_patients_is_flagged(tmp_path):
    replace(PRETRAINED, patients=(sha256_text("TEST-0000"),)).save(tmp_path / "model.pt")
    verdict = score(tmp_path, tmp_path / "model.pt")
    assert verdict["no_verdict_reason"] == "the model saw 1 of the test patients"


def test_a_model_that_lists_no_patients_gets_them_from_its_studys_splits(tmp_path):
    model = tmp_path / "results/train_model/unet/fold0_seed0/model.pt"
    replace(PRETRAINED, patients=()).save(model)
    assert "isn't known which patients" in score(tmp_path, model)["no_verdict_reason"]

    patient = {"patient_id": "TEST-0000", "num_samples": 1, "part": "fold1", "site": None}
    write_table([patient], tmp_path / "results/split_patients/splits.csv", "splits")
    assert score(tmp_path, model)["num_seen_patients"] == 1


def test_a_model_of_another_voxel_size_is_refused(tmp_path):
    run = PRETRAINED.run.replace(spacing_zyx_mm=(2, 2, 2))
    replace(PRETRAINED, run=run).save(tmp_path / "model.pt")
    with pytest.raises(InputError, match=r"set make_samples\.spacing_mm to the model's"):
        score(tmp_path, tmp_path / "model.pt")


def test_a_study_with_both_external_models_and_experiments_is_refused():
    with pytest.raises(InputError, match="also on the experiments' test set"):
        Study.from_config({"external_models": {"mine": "model.pt"}})
