"""The tiny pipeline on a real one-node SLURM, up to the report; same results as a local run."""

import h5py
import numpy as np
import pandas as pd
import pytest

pytestmark = pytest.mark.slow
# Wall times and memory differ between runs.
COST_COLUMNS = {"duration_s", "training_s", "training_s_mean", "minutes", "total_s", "longest_s"}
COST_COLUMNS |= {"peak_memory_mb", "max_rss_mb", "energy_j", "total_duration_s"}
COST_COLUMNS |= {"peak_memory_children_mb", "gpu_peak_memory_mb", "cpu_s"}


def tables(folder) -> list[str]:
    """Return the paths of all tables below `results`, relative to it."""
    paths = (folder / "results").rglob("*.csv")
    return sorted(str(path.relative_to(folder / "results")) for path in paths)


def test_the_pipeline_runs_to_its_report(slurm_run):
    assert (slurm_run / "results" / "write_report" / "index.html").is_file()


def test_the_tables_equal_those_of_the_local_run_except_for_times_and_memory(slurm_run, tiny_run):
    names = tables(tiny_run)
    assert names == tables(slurm_run)
    assert len(names) > 20
    num_equal = 0
    for name in names:
        paths = [folder / "results" / name for folder in (slurm_run, tiny_run)]
        if paths[0].read_bytes() == paths[1].read_bytes():
            num_equal += 1
            continue
        on_slurm, local = (pd.read_csv(path) for path in paths)
        if name.endswith("checklists.csv"):  # one of DOME's items states the training time
            on_slurm, local = (
                table[table["topic"] != "Execution time"] for table in (on_slurm, local)
            )
        else:
            assert COST_COLUMNS & set(on_slurm.columns), name
        if name.endswith("times.csv"):  # its rows are sorted by time, so their order can differ
            on_slurm, local = (
                table.sort_values("rule", ignore_index=True) for table in (on_slurm, local)
            )
        kept = [column for column in on_slurm.columns if column not in COST_COLUMNS]
        pd.testing.assert_frame_equal(on_slurm[kept], local[kept], check_exact=True, obj=name)
    # Only a few tables have costs; all others are the same byte for byte.
    assert num_equal >= len(names) - 10


def test_the_shards_and_predictions_equal_those_of_the_local_run(slurm_run, tiny_run):
    names = sorted(p.relative_to(tiny_run) for p in (tiny_run / "results").rglob("*.h5"))
    assert len(names) >= 4  # two shards, and the predictions of two experiments
    for name in names:
        with h5py.File(slurm_run / name) as on_slurm, h5py.File(tiny_run / name) as local:
            assert sorted(on_slurm) == sorted(local)
            for dataset in on_slurm:
                np.testing.assert_array_equal(on_slurm[dataset][()], local[dataset][()], f"{name}")
