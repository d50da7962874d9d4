"""The table of costs, from Snakemake's benchmark files."""

import pytest
from summarize_benchmarks import read_jobs, summarize_benchmarks

from quorum.core.errors import InputError
from quorum.core.tables import read_table

HEAD = "s\th:m:s\tmax_rss\tmax_vms\tmax_uss\tmax_pss\tio_in\tio_out\tmean_load\tcpu_time\n"


def write(path, *, wall_s, memory, cpu_s):
    """Write one benchmark file."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"{HEAD}{wall_s}\t0:00:01\t{memory}\t1\t1\t1\t0\t0\t50\t{cpu_s}\n")


def test_a_rule_has_the_time_and_memory_of_its_largest_jobs(tmp_path):
    folder = tmp_path / "benchmarks" / "make_samples"
    write(folder / "shard00.tsv", wall_s=10, memory=300, cpu_s=6)
    write(folder / "shard01.tsv", wall_s=20, memory=500, cpu_s=12)
    summarize_benchmarks(results=[tmp_path], out_costs=tmp_path / "costs.csv")
    row = read_table(tmp_path / "costs.csv", "costs").iloc[0]
    assert (row["max_wall_s"], row["max_memory_mb"]) == (20, 500)


def test_a_job_too_short_to_be_sampled_counts_as_zero(tmp_path):
    write(tmp_path / "benchmarks" / "accept_samples" / "a.tsv", wall_s=0.1, memory="-", cpu_s="-")
    assert read_jobs(tmp_path).iloc[0]["max_rss"] == 0


def test_a_folder_without_benchmarks_is_an_input_error(tmp_path):
    with pytest.raises(InputError, match="there are no benchmarks"):
        read_jobs(tmp_path)
