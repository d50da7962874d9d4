"""Maintainers' tool: measure workflow/profiles/costs.csv again, from the results of some runs."""

import json
from pathlib import Path

import pandas as pd

from quorum.core.command_line import run_step
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.provenance import step
from quorum.core.table_schemas import column_names
from quorum.core.tables import read_benchmarks, read_columns, read_table, write_table

_ITEM_BY_RULE = {
    "simulate_images": "series",
    "download_images": "series",
    "check_images": "series",
    "make_samples": "nodule",
    "predict_baseline": "nodule",
    "predict_samples": "nodule",
    "score_predictions": "nodule",
    "train_model": "step",
}


@step
def summarize_benchmarks(*, results: list[Path], out_costs: Path) -> None:
    """Summarise Snakemake's benchmarks as time and memory per rule, experiment and item.

    The time per item is the sum over all jobs divided by the sum of their items. On a busy machine,
    trust the CPU seconds; the wall seconds are an upper bound. Memory is the maximum over all jobs.

    Args:
        results: The results folders of finished runs.
        out_costs: Table `costs` to write.

    Raises:
        InputError: If a folder has no benchmarks.
    """
    jobs = pd.concat([_with_item_counts(read_jobs(folder), folder) for folder in results])
    costs = summarize_jobs(jobs)
    write_table(costs, out_costs, "costs")
    LOG.info("%d benchmarks of %d rules", len(jobs), costs["rule"].nunique())
    print(costs.to_string(index=False))


def summarize_jobs(jobs: pd.DataFrame) -> pd.DataFrame:
    """Return the table `costs`: time and memory by rule, experiment and kind of images.

    `jobs` are the rows of `read_benchmarks`, with the added columns `num_items` and `data_kind`.
    """
    costs = jobs.groupby(["rule", "experiment", "data_kind"], as_index=False).agg(
        num_jobs=("job", "size"),
        num_items=("num_items", "sum"),
        cpu_s=("cpu_time", "sum"),
        wall_s=("s", "sum"),
        max_wall_s=("s", "max"),
        max_memory_mb=("max_rss", "max"),
    )
    costs["item"] = costs["rule"].map(_ITEM_BY_RULE).fillna("job")
    for name in ("cpu_s", "wall_s"):
        costs[f"{name}_per_item"] = (costs[name] / costs["num_items"]).round(4)
    return costs.round({"max_wall_s": 2, "max_memory_mb": 1})[column_names("costs")]


def read_jobs(results: Path) -> pd.DataFrame:
    """Return the benchmarks of a run. A job too short to be sampled has no CPU time or memory."""
    jobs = read_benchmarks(results / "benchmarks")
    if jobs.empty:
        raise InputError(
            f"there are no benchmarks in {results / 'benchmarks'}",
            "the results folder of a run",
            "run the pipeline first: make run",
        )
    return jobs.fillna({"cpu_time": 0.0, "max_rss": 0.0})


def _with_item_counts(jobs: pd.DataFrame, results: Path) -> pd.DataFrame:
    """Add the columns `data_kind` and `num_items` (at least 1) to the jobs, and return them."""
    jobs["data_kind"] = _data_kind(results)
    jobs["num_items"] = [
        max(1, _count_items(results, row.rule, row.experiment, row.job))
        for row in jobs.itertuples()
    ]
    return jobs


def _data_kind(results: Path) -> str:
    """Return the kind of a run's images, from its first checked series; "none" without one."""
    for path in sorted(results.glob("check_images/shard??.csv")):
        kinds = read_columns(path, "data_kind")["data_kind"]
        if len(kinds):
            return str(kinds.iloc[0])
    return "none"


def _count_items(results: Path, rule: str, experiment: str, job: str) -> int:
    """Return how many items a job processed; 1 if that is unknown.

    They are the nodules of its fold, the steps of its training, or the nodules or series of its
    shard, depending on the rule.
    """
    item = _ITEM_BY_RULE.get(rule)
    if rule in ("predict_baseline", "predict_samples", "score_predictions"):
        splits = read_table(results / "split_patients" / "splits.csv", "splits")
        # Such a job's name starts with its fold as the split names it, such as `fold0_`.
        fold = job.partition("_")[0]
        return int(splits.loc[splits["part"] == fold, "num_nodules"].sum())
    if item == "step":
        record = results / "train_model" / experiment / job / "record.json"
        if record.is_file():
            return int(json.loads(record.read_bytes())["training"]["num_steps"])
        return 1
    if item:
        # The remaining rules with an item have one job per shard, which is named like the shard.
        shards = read_table(results / "plan_shards" / "shards.csv", "shard_sizes").set_index(
            "shard"
        )
        return int(shards.loc[job, "num_nodules" if item == "nodule" else "num_series"])
    return 1


if __name__ == "__main__":
    run_step(summarize_benchmarks)
