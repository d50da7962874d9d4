"""List all runs, and the mean and spread per experiment.

Method
    The gains of flips and post-processing are differences in Dice on the validation fold, which was
    also used to choose them, so they are optimistic. The spread covers folds and seeds together; it
    is empty if there is only one run.
"""

import json

import pandas as pd

from quorum.core.command import make_parser, run_command
from quorum.core.logs import log_counts
from quorum.core.run_files import read_record
from quorum.core.table_schemas import column_names

NAMES = ("experiment", "fold", "seed", "data_kind")
MEASURED = ("num_parameters", "num_steps", "best_step", "training_s", "duration_s", "energy_j")
MEASURED += ("total_duration_s", "num_gpus", "num_patients")
HARDWARE = ("cpu_s", "processor", "gpu")
HARDWARE += ("peak_memory_mb", "peak_memory_children_mb", "gpu_peak_memory_mb")
ANSWER = ("validation_dice", "threshold", "postprocess", "temperature", "is_flipped")


def gains(answer: dict) -> dict:
    """Return what flips and post-processing gave on the validation fold."""
    row, answers = {}, answer.get("answers", {})
    if "flips" in answers:
        both = (answers[name]["validation_dice"] for name in ("flips", "plain"))
        row["gain_flips"] = next(both) - next(both)
    if "dice_by_postprocess" in answer:
        row["gain_postprocess"] = answer["validation_dice"] - answer["dice_by_postprocess"]["none"]
    return row


def run_row(record: dict) -> dict:
    """Return one run's row of the table runs."""
    settings, answer = record["plan"]["settings"], record.get("answer", {})
    row = {name: record.get(name) for name in (*NAMES, *MEASURED)}
    row |= {name: answer.get(name) for name in ANSWER}
    # Without a validation fold, they were chosen on training samples, where every Dice is too high.
    row |= gains(answer) if settings["has_validation_fold"] else {"validation_dice": None}
    is_network = settings["method"] == "network"
    losses = (f"{name}:{weight:g}" for name, weight in settings["losses"].items() if weight)
    hardware, git, made_by = record["hardware"], record.get("git") or {}, record["made_by"]
    return row | {
        "method": settings["method"],
        "network": settings["network"]["name"] if is_network else None,
        "target": settings["target"] if is_network else None,
        "losses": " ".join(losses) if is_network else None,
        "precision": record.get("speed", {}).get("precision"),
        **{name: hardware.get(name) for name in HARDWARE},
        "commit": git.get("commit"),
        "is_changed": git.get("is_changed"),
        "code_digest": made_by["code_digest"],
        "data_sha256": record.get("data_sha256"),
        "diff": json.dumps(record["plan"].get("diff", {}), sort_keys=True),
    }


def spread_rows(runs: pd.DataFrame) -> pd.DataFrame:
    """Return each experiment's number of runs, with their mean and standard deviation."""
    numbers = runs.astype({"validation_dice": float, "training_s": float})
    spread = numbers.groupby(["experiment", "data_kind"], sort=False).agg(
        num_runs=("fold", "size"),
        num_folds=("fold", "nunique"),
        num_seeds=("seed", "nunique"),
        validation_dice_mean=("validation_dice", "mean"),
        validation_dice_sd=("validation_dice", "std"),
        training_s_mean=("training_s", "mean"),
        diff=("diff", "first"),
    )
    return spread.reset_index()[column_names("run_spread")]


def main(argv=None):
    """Read the records and write both tables."""
    args = make_parser(__doc__, reads="records+", writes="runs spread=run_spread").parse_args(argv)
    rows = [run_row(read_record(path)) for path in args.records]
    runs = pd.DataFrame(rows, columns=column_names("runs"))
    args.write(__file__, runs=runs, spread=spread_rows(runs))
    log_counts("runs", came_in=len(args.records), went_out=len(runs))


if __name__ == "__main__":
    run_command(main)
