"""Runs are exported to an MLflow store once, with settings, history and record."""

import importlib.util
from unittest import mock

import pytest
from model_factory import make_cohort
from needs import require

from quorum.core.errors import InputError
from quorum.learning.training.records import load_record

pytestmark = pytest.mark.slow


@pytest.fixture
def export_mlflow():
    require(importlib.util.find_spec("mlflow") is not None, "MLflow (`make env-export`)")
    from quorum.cli.export_mlflow import export_mlflow

    return export_mlflow


def stored_runs(store: str) -> list:
    from mlflow.tracking import MlflowClient

    client = MlflowClient(tracking_uri=store)
    return client.search_runs([client.get_experiment_by_name("quorum").experiment_id])


def test_a_run_exported_after_failures_and_twice_is_stored_once_and_completely(
    export_mlflow, tmp_path
):
    cohort = make_cohort(tmp_path)
    run = tmp_path / "run"
    cohort.train(cohort.write_experiment("kept", max_steps=2), run)
    store = f"sqlite:///{tmp_path}/store/mlflow.db"
    for write in ("log_batch", "log_artifact", "set_terminated"):
        failing = mock.patch(f"mlflow.tracking.MlflowClient.{write}", side_effect=OSError("full"))
        with failing, pytest.raises(OSError, match="full"):
            export_mlflow(runs=[run], store=store)
    for _ in range(2):
        export_mlflow(runs=[run], store=store)

    (stored,) = stored_runs(store)
    assert stored.info.run_name == "kept/fold0_seed0"
    assert stored.data.tags["data_kind"] == "phantom"
    assert stored.data.params["max_steps"] == "2"
    assert stored.data.params["network.name"] == "strided_unet"
    assert stored.data.metrics["loss"] > 0
    (artifact,) = (tmp_path / "store" / "artifacts" / stored.info.run_id).rglob("record.json")
    record = load_record(run / "record.json")
    assert record.patients
    assert load_record(artifact) == record.replace(patients=())


def test_a_folder_without_a_run_is_refused(export_mlflow, tmp_path):
    store = f"sqlite:///{tmp_path}/mlflow.db"
    with pytest.raises(InputError, match=r"has no record\.json"):
        export_mlflow(runs=[tmp_path], store=store)
    assert not stored_runs(store)
