"""The step of the rule list_runs."""

import json
from pathlib import Path

import pandas as pd

from quorum.config.training import TrainingConfig
from quorum.core.logs import log_counts
from quorum.core.provenance import step
from quorum.core.table_schemas import column_names
from quorum.core.tables import Row, write_table
from quorum.training.records import RunRecord, load_record


@step
def list_runs(*, records: list[Path], out_runs: Path) -> None:
    """List all runs with their settings and costs.

    The gains of flips and post-processing are differences in Dice on the validation fold, which was
    also used to choose them, so they are optimistic.

    Args:
        records: The `record.json` of each run.
        out_runs: Table `runs` to write, one row per run.

    Raises:
        InputError: If a file is no record.
    """
    rows = [_run_row(load_record(path)) for path in records]
    runs = pd.DataFrame(rows, columns=column_names("runs"))
    write_table(runs, out_runs, "runs")
    log_counts("runs", came_in=len(records), went_out=len(runs))


def _run_row(record: RunRecord) -> Row:
    """Return a run's row of the table `runs`."""
    run = record.run
    training = record.training
    return {
        "experiment": run.experiment.name,
        "fold": run.fold,
        "seed": run.seed,
        "data_kind": run.data_kind,
        "diff": json.dumps(run.experiment.changes, sort_keys=True),
        **_method_columns(run.settings),
        **_calibration_columns(record),
        "num_patients": record.num_patients,
        "num_parameters": training.num_parameters,
        "num_steps": training.num_steps,
        "best_step": training.best_step,
        "precision": training.speed.precision if training.speed else None,
        "training_s": training.training_s,
        "duration_s": record.duration_s,
        "total_duration_s": record.total_duration_s,
        "num_gpus": training.num_gpus,
        **record.hardware.model_dump(exclude={"threads"}),
        "commit": record.git.commit if record.git else None,
        "is_changed": record.git.is_changed if record.git else None,
        "code_digest": record.made_by.get("code_digest"),
        "data_sha256": training.data_sha256,
    }


def _method_columns(settings: TrainingConfig) -> Row:
    if settings.method != "network":
        return {"method": settings.method}
    losses = [f"{name}:{weight:g}" for name, weight in settings.losses.items() if weight]
    return {
        "method": settings.method,
        "network": settings.network.name,
        "target": settings.target,
        "losses": " ".join(losses),
    }


def _calibration_columns(record: RunRecord) -> Row:
    """Return the columns of `runs` on what was chosen after training, such as the threshold."""
    excluded = {"details"}
    if not record.run.settings.has_validation_fold:
        # The choices were made on training samples, where every Dice is too high.
        excluded |= {"validation_dice", "gain_flips", "gain_postprocess"}
    return record.calibration.model_dump(exclude=excluded)
