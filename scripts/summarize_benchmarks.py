"""Summarise benchmark files as time and memory per rule, experiment and item.

Reads
    results folders: benchmarks/<rule>/**.tsv (Snakemake's), plan_shards/shards.csv,
    split_patients/splits.csv and train_model/**/record.json for the number of items;
    check_images/*.csv for the kind of images.
Method
    Time per item is the sum over all jobs divided by the sum of their items, in CPU seconds (all
    processes of the job) and wall seconds. On a busy machine, trust the CPU seconds; the wall
    seconds are an upper bound. Memory is the maximum over all jobs.
"""

import json
from pathlib import Path

import pandas as pd

from quorum.core.command import make_parser, run_command
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.table_schemas import column_names
from quorum.core.tables import read_benchmarks, read_columns, read_table

ITEMS = {
    "simulate_images": "series",
    "download_images": "series",
    "check_images": "series",
    "make_samples": "nodule",
    "predict_samples": "nodule",
    "score_predictions": "nodule",
    "train_model": "step",
}


def job_rows(results: Path) -> pd.DataFrame:
    """Return one row per benchmark: rule, experiment, job's name, s, cpu_time, max_rss."""
    jobs = read_benchmarks(results / "benchmarks")
    if jobs.empty:
        raise InputError(
            f"there are no benchmarks in {results / 'benchmarks'}",
            "the results folder of a run",
            "run the pipeline first: make run",
        )
    return jobs.fillna({"cpu_time": 0.0, "max_rss": 0.0})


def count_items(results: Path, job: dict) -> int:
    """Return how many items a job processed; 1 if unknown."""
    item, name, count = ITEMS.get(job["rule"]), job["job"], 1
    if job["rule"] in ("predict_samples", "score_predictions"):
        splits = read_table(results / "split_patients" / "splits.csv", "splits")
        count = splits.loc[splits["part"] == name.split("_")[0], "num_nodules"].sum()
    elif item == "step":
        record = results / "train_model" / job["experiment"] / name / "record.json"
        count = json.loads(record.read_text())["num_steps"] if record.is_file() else 1
    elif item:
        plan = read_table(results / "plan_shards" / "shards.csv", "shard_plan").set_index("shard")
        count = plan.loc[name, "num_nodules" if item == "nodule" else "num_series"]
    return max(1, int(count))


def summarize(jobs: pd.DataFrame) -> pd.DataFrame:
    """Return one row per rule, experiment and kind; `jobs` has columns num_items and data_kind.

    Baselines have no steps, so their item is the job.
    """
    costs = jobs.groupby(["rule", "experiment", "data_kind"], as_index=False).agg(
        num_jobs=("job", "size"),
        num_items=("num_items", "sum"),
        cpu_s=("cpu_time", "sum"),
        wall_s=("s", "sum"),
        max_wall_s=("s", "max"),
        max_memory_mb=("max_rss", "max"),
    )
    is_fitted = (costs["rule"] == "train_model") & (costs["num_items"] == costs["num_jobs"])
    costs["item"] = costs["rule"].map(ITEMS).fillna("job").mask(is_fitted, "job")
    for name in ("cpu_s", "wall_s"):
        costs[f"{name}_per_item"] = (costs[name] / costs["num_items"]).round(4)
    return costs.round({"max_wall_s": 2, "max_memory_mb": 1})[column_names("costs")]


def main(argv=None):
    """Read the benchmarks, count the items, write and print the table."""
    args = make_parser(__doc__, "results+", writes="costs").parse_args(argv)
    runs = []
    for results in map(Path, args.results):
        findings = sorted((results / "check_images").glob("shard??.csv"))
        kinds = (kind for path in findings for kind in read_columns(path, "data_kind")["data_kind"])
        run = job_rows(results).assign(data_kind=next(kinds, "none"))
        run["num_items"] = [count_items(results, job) for job in run.to_dict("records")]
        runs.append(run)
    jobs = pd.concat(runs)
    costs = summarize(jobs)
    args.write(__file__, costs=costs)
    LOG.info("%d benchmarks of %d rules", len(jobs), costs["rule"].nunique())
    print(costs.to_string(index=False))


if __name__ == "__main__":
    run_command(main)
