"""predict_external: which models may enter, and whom they have seen."""

from dataclasses import replace
from pathlib import Path

import pytest
from pretrained_models import load_pretrained_model
from shard_factory import make_shard

from quorum.config.evaluation import PredictionConfig
from quorum.core.errors import InputError
from quorum.core.files import sha256_text
from quorum.core.tables import write_table
from quorum.jobs.study import Study
from quorum.learning.training.model_files import load_model
from quorum.results.prediction.prediction_files import Predictions
from scripts.evaluate.predict_external import predict_external


@pytest.fixture(scope="module")
def segmenter():
    return load_pretrained_model("segmentation")


def leakage_of(folder: Path, model: Path) -> str | None:
    """Predict two nodules of the patient TEST-0000; return what prevents a verdict."""
    shard = make_shard(
        folder / "shard.h5",
        num_samples=2,
        shape=load_model(model).settings.crop_vox,
        data_kind="scan",
    )
    predict_external(
        models=[model],
        shards=[shard],
        out_predictions=folder / "all.h5",
        name="mine",
        config=PredictionConfig(flips=False),
    )
    return Predictions(folder / "all.h5").attributes.get("leakage")


def test_a_model_that_lists_one_of_the_patients_is_flagged(segmenter, tmp_path):
    replace(segmenter, patients=(sha256_text("TEST-0000"),)).save(tmp_path / "model.pt")
    assert leakage_of(tmp_path, tmp_path / "model.pt") == "the model saw 1 of the test patients"


def test_a_model_that_lists_no_patients_gets_them_from_its_studys_splits(segmenter, tmp_path):
    model = tmp_path / "results/train_model/unet/fold0_seed0/model.pt"
    replace(segmenter, patients=()).save(model)
    assert "isn't known which patients" in leakage_of(tmp_path, model)

    patient = {"patient_id": "TEST-0000", "num_samples": 1, "part": "fold1", "site": None}
    write_table([patient], tmp_path / "results/split_patients/splits.csv", "splits")
    assert "saw 1 of" in leakage_of(tmp_path, model)


def test_a_model_of_another_voxel_size_is_refused(segmenter, tmp_path):
    run = segmenter.run.replace(spacing_zyx_mm=(2, 2, 2))
    replace(segmenter, run=run).save(tmp_path / "model.pt")
    with pytest.raises(InputError, match=r"set make_samples\.spacing_mm .* to the model's"):
        leakage_of(tmp_path, tmp_path / "model.pt")


def test_a_study_with_both_external_models_and_experiments_is_refused():
    with pytest.raises(InputError, match="would expose the test set"):
        Study.from_config({"external_models": {"mine": "model.pt"}})
