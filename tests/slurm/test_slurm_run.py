"""The tiny pipeline on a real one-node SLURM, up to the report; same results as a local run."""

import h5py
import numpy as np
import pandas as pd
import pytest
from PIL import Image
from slurm_runs import fresh_project, submit
from workflow_copy import failed_logs

from quorum import compare

pytestmark = pytest.mark.slow
# Wall times and memory differ between runs.
COST_COLUMNS = {"duration_s", "training_s", "training_s_mean", "minutes", "total_s", "longest_s"}
COST_COLUMNS |= {"peak_memory_mb", "max_rss_mb", "total_duration_s"}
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


def test_a_comparison_in_shards_gives_the_tables_of_the_command(cluster, tmp_path):
    project = fresh_project(tmp_path / "project")
    distances = np.hypot(*np.ogrid[-24:24, -24:24])
    for reader, radius in {"masks_ann": 8, "masks_bob": 9}.items():
        (project / "discs" / reader).mkdir(parents=True)
        for case in range(12):
            Image.fromarray(distances < radius + case).save(project / f"discs/{reader}/p{case}.png")
    (project / "config/tiny.yaml").write_text("list_masks: {folder: discs, num_shards: 2}")
    run = submit(project)
    assert run.returncode == 0, run.stdout[-6000:] + failed_logs(project)
    assert run.stdout.count("has been submitted with SLURM jobid") == 4

    compare(project / "discs", tmp_path / "local")
    on_slurm = project / "results/write_comparison"
    for name in ("pairs.csv", "readers.csv", "structures.csv"):
        pd.testing.assert_frame_equal(
            pd.read_csv(on_slurm / name), pd.read_csv(tmp_path / "local" / name)
        )
    assert len(list(on_slurm.glob("consensus/majority/*.png"))) == 12
