r"""List all runs with their settings and costs.

Example:
    python scripts/train/list_runs.py \
        --records results/train_model/*/*/record.json \
        --out-runs out/runs.csv
"""

import json
import math
from collections import defaultdict
from collections.abc import Iterable, Iterator
from pathlib import Path

from quorum.core.command_line import run_step

import pandas as pd
import yaml

from quorum.config.experiment import Experiment
from quorum.config.training import TrainingConfig
from quorum.core.logs import log_counts
from quorum.core.provenance import step
from quorum.core.table_schemas import column_names
from quorum.core.tables import Row, write_table
from quorum.learning.training.records import RunRecord, load_record
from quorum.learning.training.run_spec import RunSpec


@step
def list_runs(
    *,
    records: list[Path],
    out_runs: Path,
    out_plans: Path | None = None,
    out_differences: Path | None = None,
) -> None:
    """List all runs with their settings and costs.

    The gains of flips and post-processing are differences in Dice on the validation fold, which was
    also used to choose them, so they are optimistic.

    Args:
        records: The `record.json` of each run.
        out_runs: Table `runs` to write, one row per run.
        out_plans: Table `plans` to write: what the planner chose for each experiment, and why.
        out_differences: Table `differing_settings` to write.

    Raises:
        InputError: If a file isn't a record.
    """
    loaded = [load_record(path) for path in records]
    rows = [_run_row(record) for record in loaded]
    runs = pd.DataFrame(rows, columns=column_names("runs"))
    write_table(runs, out_runs, "runs")
    if out_plans:
        experiments = {record.run.experiment.name: record.run.experiment for record in loaded}
        write_table(list(_plan_rows(experiments.values())), out_plans, "plans")
    if out_differences:
        write_table(list(_difference_rows(loaded)), out_differences, "differing_settings")
    log_counts("runs", came_in=len(records), went_out=len(runs))


def _plan_rows(experiments: Iterable[Experiment]) -> Iterator[Row]:
    for experiment in experiments:
        for choice in experiment.plan.choices if experiment.plan else ():
            values = yaml.safe_dump(
                choice.values, default_flow_style=True, sort_keys=False, width=math.inf
            )
            settings = values.strip().removeprefix("{").removesuffix("}")
            yield {"experiment": experiment.name, "settings": settings, "why": choice.reason}
        if note := experiment.target_note:
            settings = f"target: {experiment.settings.target}"
            why = f"as stated; it {note.replace('`', '')}"
            yield {"experiment": experiment.name, "settings": settings, "why": why}


def _difference_rows(records: list[RunRecord]) -> Iterator[Row]:
    by_task: dict[str, dict[str, list[RunSpec]]] = defaultdict(lambda: defaultdict(list))
    for run in (record.run for record in records if record.run.settings.method == "network"):
        by_task[run.settings.task.family][run.experiment.name].append(run)
    for task, experiments in by_task.items():
        table = pd.DataFrame({name: _settings_as_text(runs) for name, runs in experiments.items()})
        differing = table[table.nunique(axis="columns", dropna=False) > 1]
        # The settings that all have come first, before those of a single network or loss.
        for setting in sorted(differing.index, key=lambda key: (table.loc[key].hasnans, key)):
            for name, value in table.loc[setting].items():
                yield {"task": task, "setting": setting, "experiment": name, "value": value}


def _settings_as_text(runs: list[RunSpec]) -> dict[str, str]:
    settings = runs[0].settings
    values = settings.effective_values()
    values["training_crop_vox"] = settings.train_crop_vox
    weights = settings.start_from.weights
    # The report is shared, so it names no more of a path than the experiment, the run and the file.
    values["start_from.weights"] = weights and "/".join(Path(weights).parts[-3:])
    values["seeds"] = sorted({run.seed for run in runs})
    return {key: json.dumps(value, ensure_ascii=False).strip('"') for key, value in values.items()}


def _run_row(record: RunRecord) -> Row:
    run = record.run
    training = record.training
    return {
        **run.id_columns,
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
    losses = [f"{name}:{loss.weight:g}" for name, loss in settings.losses.items()]
    return {
        "method": settings.method,
        "network": settings.network.name,
        "architecture": settings.network.display_name(),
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


if __name__ == "__main__":
    run_step(list_runs)
