"""The step of the command `quorum export mlflow`."""

import tempfile
from pathlib import Path
from typing import Any

import pandas as pd
from mlflow.entities import Metric, Param
from mlflow.tracking import MlflowClient

from quorum.core.errors import InputError
from quorum.core.files import sha256_file
from quorum.core.logs import LOG, log_counts, progress
from quorum.core.tables import read_table
from quorum.learning.training.records import RunRecord, load_record
from quorum.learning.training.run_spec import RunSpec
from quorum.results.export.results_folder import run_name

_MLFLOW_EXPERIMENT = "quorum"
_DIGEST_TAG = "quorum.record_sha256"
_SQLITE_SCHEME = "sqlite:///"
_METRIC_COLUMNS = "^(loss|learning_rate|validation_.*)$"
# MLflow's limit for the value of a parameter.
_MAX_PARAMETER_LENGTH = 6000


def export_mlflow(
    *, runs: list[Path], store: str = f"{_SQLITE_SCHEME}results/export_mlflow/mlflow.db"
) -> None:
    """Copy runs into an MLflow store, by default a local file.

    A run's settings become parameters, its history metrics, and its record an artifact, without the
    list of its patients. It is identified by the digest of its record; runs that the store has are
    left as they are, unless their export was interrupted.

    To view them, run `mlflow ui --backend-store-uri STORE`, which needs the full package mlflow.

    Source: MLflow, https://mlflow.org.

    Args:
        runs: Folders of train_model, each with record.json and history.csv.
        store: MLflow's tracking URI.

    Raises:
        InputError: If a folder isn't a run's.
    """
    store_folder = _local_folder(store)
    if store_folder:
        store_folder.mkdir(parents=True, exist_ok=True)
    client = MlflowClient(tracking_uri=store)
    experiment_id = _find_or_create_experiment(client, store_folder)

    num_written = 0
    for folder in progress(runs, "runs"):
        digest = _record_digest(folder)
        copies = client.search_runs([experiment_id], f"tags.`{_DIGEST_TAG}` = '{digest}'")
        if any(copy.info.status == "FINISHED" for copy in copies):
            continue
        for interrupted in copies:
            client.delete_run(interrupted.info.run_id)
        _log_run(client, experiment_id, folder, digest)
        num_written += 1

    dropped = {"already in the store": len(runs) - num_written}
    log_counts("runs", came_in=len(runs), dropped=dropped, went_out=num_written)
    LOG.info("store: %s", store)


def _local_folder(store: str) -> Path | None:
    """Return the folder of a store that is an SQLite file; None for a server."""
    if not store.startswith(_SQLITE_SCHEME):
        return None
    return Path(store.removeprefix(_SQLITE_SCHEME)).absolute().parent


def _find_or_create_experiment(client: MlflowClient, store_folder: Path | None) -> str:
    if experiment := client.get_experiment_by_name(_MLFLOW_EXPERIMENT):
        return str(experiment.experiment_id)
    artifacts = (store_folder / "artifacts").as_uri() if store_folder else None
    return str(client.create_experiment(_MLFLOW_EXPERIMENT, artifact_location=artifacts))


def _record_digest(folder: Path) -> str:
    path = folder / "record.json"
    if not path.is_file():
        raise InputError(
            f"{folder} has no record.json, so it isn't the folder of a finished training",
            "the folder of one trained model, such as results/train_model/unet/fold0_seed0",
            "pass such a folder as --runs",
        )
    return sha256_file(path)


def _log_run(client: MlflowClient, experiment_id: str, folder: Path, digest: str) -> None:
    """Copy one run's settings, history and record into the store, tagged with `digest`."""
    record = _without_patients(load_record(folder / "record.json"))
    run = record.run
    metrics = _metrics(read_table(folder / "history.csv", "history"))

    mlflow_run = client.create_run(
        experiment_id,
        tags={_DIGEST_TAG: digest, "data_kind": run.data_kind},
        run_name=f"{run.experiment.name}/{run_name(run.fold, run.seed)}",
    )
    run_id = mlflow_run.info.run_id
    client.log_batch(run_id, metrics, _parameters(run))
    with tempfile.TemporaryDirectory() as temporary:
        record.save(artifact := Path(temporary, "record.json"))
        client.log_artifact(run_id, str(artifact))
    client.set_terminated(run_id)


def _without_patients(record: RunRecord) -> RunRecord:
    """Return a record without its patients' digests, which trying all names or IDs would undo.

    Samples and patients that its settings select are withheld too.
    """
    content = record.replace(patients=()).to_dict()
    return RunRecord.parse(_without_ids(content), "the record")


def _without_ids(value: Any) -> Any:
    if not isinstance(value, dict):
        return value
    return {
        key: "(private)" if key.endswith(("sample_id", "patient_id")) else _without_ids(item)
        for key, item in value.items()
    }


def _parameters(run: RunSpec) -> list[Param]:
    """Return the settings by dotted names, such as `network.name`."""
    settings = pd.json_normalize(run.settings.to_dict()).iloc[0]
    return [Param(name, str(value)[:_MAX_PARAMETER_LENGTH]) for name, value in settings.items()]


def _metrics(history: pd.DataFrame) -> list[Metric]:
    """Return every step's losses, learning rate and validation scores in a table `history`."""
    columns = history.set_index("step").filter(regex=_METRIC_COLUMNS)
    metrics = []
    for name in columns:
        values = columns[name].dropna()
        for step, value in zip(values.index, values, strict=True):
            metrics.append(Metric(name, float(value), timestamp=0, step=int(step)))
    return metrics
