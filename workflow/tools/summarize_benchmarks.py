"""Maintainers' tool: measure workflow/profiles/costs.csv again, from the results of some runs."""

from pathlib import Path

from quorum.core.command_line import run_step

import pandas as pd

from quorum.core.errors import InputError
from quorum.core.provenance import step
from quorum.core.tables import read_benchmarks, write_table


@step
def summarize_benchmarks(*, results: list[Path], out_costs: Path) -> None:
    """Summarise Snakemake's benchmarks as the longest time and the most memory of each rule.

    A test compares the rules' limits with this table.

    Args:
        results: The results folders of finished runs.
        out_costs: Table `costs` to write.

    Raises:
        InputError: If a folder has no benchmarks.
    """
    jobs = pd.concat(map(read_jobs, results))
    costs = jobs.groupby("rule", as_index=False).agg(
        num_jobs=("job", "size"), max_wall_s=("s", "max"), max_memory_mb=("max_rss", "max")
    )
    write_table(costs.round({"max_wall_s": 2, "max_memory_mb": 1}), out_costs, "costs")
    print(costs.to_string(index=False))


def read_jobs(results: Path) -> pd.DataFrame:
    """Return the benchmarks of a run. A job too short to be sampled has no CPU time or memory."""
    jobs = read_benchmarks(results / "benchmarks")
    if jobs.empty:
        raise InputError(
            "there are no benchmarks (Snakemake's records of each job's time and memory) in "
            f"{results / 'benchmarks'}",
            "the results folder of a finished pipeline",
            "run the pipeline first: make run",
        )
    return jobs.fillna({"cpu_time": 0.0, "max_rss": 0.0})


if __name__ == "__main__":
    run_step(summarize_benchmarks)
