"""Export runs to an MLflow store, by default a local file.

Reads
    --runs  folders of train_model, each with record.json and history.csv
Writes
    --store  MLflow's tracking URI: one MLflow run per run, with settings as parameters, history as
    metrics, and the record as an artifact
Method
    A run is identified by the digest of its record; runs already in the store are left unchanged.
    To view them: `mlflow ui --backend-store-uri STORE` (needs the full mlflow package).
Source
    MLflow, https://mlflow.org.
"""

import json
from pathlib import Path

import pandas as pd

from quorum.core.command import make_parser, run_command
from quorum.core.errors import InputError
from quorum.core.files import sha256_file
from quorum.core.logs import LOG, log_counts, progress
from quorum.core.run_files import require_packages
from quorum.core.tables import read_table

TAG = "quorum.record_sha256"
EXPERIMENT = "quorum"
SQLITE = "sqlite:///"
STORE = f"{SQLITE}results/export_mlflow/mlflow.db"
# Maximum length of a parameter value in MLflow.
MAX_LENGTH = 6000


def open_store(store: str):
    """Return a client for an MLflow store and the id of its experiment."""
    from mlflow.tracking import MlflowClient

    artifacts = None
    if store.startswith(SQLITE):
        folder = Path(store.removeprefix(SQLITE)).absolute().parent
        folder.mkdir(parents=True, exist_ok=True)
        artifacts = (folder / "artifacts").as_uri()
    client = MlflowClient(tracking_uri=store)
    found = client.get_experiment_by_name(EXPERIMENT)
    if found:
        return client, found.experiment_id
    return client, client.create_experiment(EXPERIMENT, artifact_location=artifacts)


def export_run(client, experiment: str, folder: Path) -> bool:
    """Write one run unless the store has it; return whether it was written."""
    from mlflow.entities import Metric, Param

    path = folder / "record.json"
    if not path.is_file():
        raise InputError(
            f"{folder} has no record.json", "a folder of train_model", "name the run's folder"
        )
    digest, record = sha256_file(path), json.loads(path.read_text())
    if client.search_runs([experiment], f"tags.`{TAG}` = '{digest}'"):
        return False
    name = f"{record['experiment']}/fold{record['fold']}_seed{record['seed']}"
    tags = {TAG: digest, "data_kind": record["data_kind"]}
    run = client.create_run(experiment, tags=tags, run_name=name).info.run_id
    settings = pd.json_normalize(record["plan"]["settings"]).iloc[0]
    params = [Param(key, str(value)[:MAX_LENGTH]) for key, value in settings.items()]
    history = read_table(folder / "history.csv", "history").set_index("step")
    measured = history.filter(regex="^(loss|learning_rate|validation_.*)$").stack().dropna()
    metrics = [Metric(key, float(value), 0, int(step)) for (step, key), value in measured.items()]
    client.log_batch(run, metrics, params)
    client.log_artifact(run, str(path))
    client.set_terminated(run)
    return True


def main(argv=None):
    """Open the store and write each run."""
    args = make_parser(__doc__, f"runs+ store={STORE}").parse_args(argv)
    require_packages("mlflow")
    client, experiment = open_store(args.store)
    runs = progress(list(map(Path, args.runs)), "runs")
    written = [export_run(client, experiment, folder) for folder in runs]
    present = {"already in the store": len(written) - sum(written)}
    log_counts("runs", came_in=len(written), dropped=present, went_out=sum(written))
    LOG.info("store: %s", args.store)


if __name__ == "__main__":
    run_command(main)
