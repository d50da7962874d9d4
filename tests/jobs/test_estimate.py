"""Estimates for a run: jobs from a dry run's table, hours and gigabytes of any source."""

import re
import subprocess
from collections import Counter

import numpy as np
import pandas as pd
import plan_run
import pytest
from image_folders import write
from image_tables import fill_rows
from plan_run import PHANTOM_MB, PREDICTION_MB, estimate, job_seconds, print_plan, work_of_step

from quorum.core.config import ROOT, experiment_settings
from quorum.core.tables import write_table
from quorum.jobs.flags import read_config, with_data
from quorum.samples.listing import write_rows
from quorum.sources.disk_space import CUBE_MB

TABLE = """\
Building DAG of jobs...
Job stats:
job                count
---------------  -------
list_series            1
check_images           3
make_samples          3
train_model            5
all                    1
total                 13

"""
COUNTS = Counter(list_series=1, check_images=3, make_samples=3, train_model=5)


@pytest.fixture
def dry_run(monkeypatch):
    """Replace the dry run by this output."""

    def answer(text, status=0):
        done = subprocess.CompletedProcess([], status, text, "")
        monkeypatch.setattr(plan_run.subprocess, "run", lambda *words, **more: done)

    return answer


def test_jobs_are_counted_from_a_dry_run(dry_run):
    dry_run(TABLE)
    assert plan_run.count_jobs([]) == COUNTS
    dry_run("Nothing to be done\n")
    assert plan_run.count_jobs([]) == Counter()


def test_a_dry_run_that_fails_is_one_sentence(dry_run):
    dry_run("Building DAG of jobs...\nerror: no such key\n", 1)
    with pytest.raises(SystemExit, match=r"^error: no such key$"):
        plan_run.count_jobs(["--config", "a=1"])


def test_a_job_costs_its_items():
    rows = [
        ("make_samples", "nodule", "phantom", 0.1),
        ("make_samples", "nodule", "cut_out", 0.05),
        ("train_model", "step", "phantom", 0.3),
        ("train_model", "job", "phantom", 5),
    ]
    costs = pd.DataFrame(rows, columns=["rule", "item", "data_kind", "cpu_s_per_item"])
    costs["wall_s_per_item"] = [0.06, 0.2, 0.2, 5]  # counts where it is more than the CPU time
    assert job_seconds("train_model", costs, {"train_model": 10}) == pytest.approx(3)
    assert job_seconds("make_samples", costs, {"make_samples": 28}) == pytest.approx(5.6)
    assert job_seconds("write_report", costs, {}) == 0.0


def test_a_step_costs_in_proportion_to_its_multiplications():
    defaults = read_config([])["train_model"]
    base = defaults | {"network": {**defaults["network"], "channels": [8, 16, 32, 64]}}
    double = base | {"batch_size": 2 * base["batch_size"]}
    wide = base | {"network": {**base["network"], "channels": [16, 32, 64, 128]}}
    assert work_of_step(double) == 2 * work_of_step(base)
    assert work_of_step(wide) == 4 * work_of_step(base)


@pytest.fixture
def planned(tmp_path):
    """Return the configuration of a file, or a folder of images, with results of its own."""

    def config(*flags, **changes):
        found = read_config([str(flag) for flag in flags])
        found["pathvars"]["results"] = str(tmp_path / "results")
        return found | changes

    return config


def test_a_run_like_the_measured_one_costs_what_that_one_did(planned):
    config = planned(experiments=["unet3d"])
    steps = experiment_settings(config, "unet3d")["max_steps"]
    assert estimate(config, Counter())[0]["train_model"] == pytest.approx(steps)


def test_the_whole_collection(planned):
    """897 nodules in 559 of 1018 series, which have 128.4 GB; 2 of 32 shards at once."""
    config = planned("--configfile", ROOT / "config" / "lidc.yaml")
    config["source"]["concurrent_shards"] = 2
    items, peak_gb = estimate(config, Counter(predict_samples=5))
    assert items["make_samples"] * 32 == pytest.approx(897)
    assert items["predict_samples"] * 5 == pytest.approx(897)
    num_clicks = len(config["predict_samples"]["click_offsets_mm"])
    samples_gb = 897 * (CUBE_MB + num_clicks * PREDICTION_MB) / 1e3
    assert peak_gb == pytest.approx(128.4 * 559 / 1018 * 2 / 32 + samples_gb)


def test_phantoms_have_fewer_slices_and_own_files_are_already_there(planned, tmp_path):
    config = planned()
    phantoms_gb = estimate(config, Counter())[1]
    config["source"] |= {"kind": "local", "root": str(tmp_path)}
    patients = config["select_nodules"]["num_patients"]
    assert phantoms_gb - estimate(config, Counter())[1] == pytest.approx(
        patients * PHANTOM_MB / 1e3
    )


def test_a_download_that_was_never_listed(planned):
    """The register knows the number of series; half of them are outlines."""
    config = planned("--configfile", ROOT / "config" / "lung_tumours.yaml")
    items, peak_gb = estimate(config, Counter())
    assert 100 < items["check_images"] * config["plan_shards"]["num_shards"] < 1000
    assert 5 < peak_gb < 100


@pytest.mark.parametrize(
    ("shape", "suffix", "cubes"), [((60, 160, 160), ".nii.gz", 1.2), ((64, 64), ".png", 0.1)]
)
def test_own_images_count_by_their_size(planned, tmp_path, shape, suffix, cubes):
    """Whole volumes of six times a cube's voxels, each a fifth of the work, and photographs."""
    for name in ("ill", "well"):
        for number in range(3):
            path = tmp_path / "own" / name / f"{name}{number}{suffix}"
            write(path, np.full(shape, number, np.uint8), (1.0, 1.0, 1.0))
    config = planned(*with_data([], tmp_path / "own"))
    shards = config["plan_shards"]["num_shards"]
    items, _ = estimate(config, Counter())
    assert items["make_samples"] * shards == pytest.approx(6 * cubes)


def test_the_list_of_samples_counts_if_there_is_one(planned, tmp_path):
    config = planned("--configfile", ROOT / "config" / "lidc.yaml")
    rows = [{"sample_id": f"s{k}", "patient_id": "p", "images": ["1.2"]} for k in range(10)]
    write_rows(rows, tmp_path / "results" / "list_samples" / "samples.parquet", {})
    items, _ = estimate(config, Counter())
    assert items["make_samples"] * 32 == pytest.approx(10)
    assert items["check_images"] * 32 == pytest.approx(1)


def test_the_printed_plan(capsys):
    """Six trainings of half an hour and a report of 6 minutes."""
    counts = Counter(make_samples=3, train_model=6, write_report=1)
    print_plan(counts, {"make_samples": 0.0, "train_model": 1800.0, "write_report": 360.0}, 8.0)
    lines = [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()]
    assert "train_model 6 jobs 1800 s per job" in lines
    assert "CPU hours 0.10, and 3.0 of training and prediction" in lines
    assert "peak disk 8.0 GB" in lines
    assert "with 1 nodes 3.1 h (one job per node, no queueing)" in lines
    assert "with 10 nodes 0.6 h (one job per node, no queueing)" in lines


def test_whole_scans_are_downloaded_over_one_line_and_scored(capsys, monkeypatch, dry_run):
    """128.4 GB take 28.5 hours at 10 Mbit/s, on any number of nodes."""
    monkeypatch.chdir(ROOT)
    dry_run("Job stats:\ndownload_images 32\nscore_experiment 1\n")
    plan_run.main(["--line-mbit", "10", "--configfile", "config/lidc_scans.yaml"])
    printed = " ".join(capsys.readouterr().out.split())
    scoring, total = re.search(r"CPU hours ([\d.]+).*with 100 nodes ([\d.]+) h", printed).groups()
    assert 0.5 < float(scoring) < 10, "seconds for each of 1018 scans"
    assert float(total) - float(scoring) == pytest.approx(28.5, abs=0.1)
    assert "download 128.4 GB" in printed
    assert "not measured" not in printed


def test_rules_without_a_measurement_are_named(tmp_path, capsys, monkeypatch, dry_run):
    monkeypatch.chdir(ROOT)
    dry_run(TABLE.replace("list_series ", "train_nnunet"))
    row = {"rule": "train_model", "item": "step", "data_kind": "phantom"}
    rows = [row, {"rule": "make_samples"}, {"rule": "check_images"}]
    write_table(fill_rows("costs", rows), tmp_path / "costs.csv", "costs", {})
    plan_run.main(["--costs", str(tmp_path / "costs.csv")])
    assert "not measured     train_nnunet: counted as 0 s" in capsys.readouterr().out


def test_a_run_with_nothing_to_do_has_a_plan_too(capsys):
    print_plan(Counter(), {}, 0.0)
    assert "with   1 nodes   0.0 h" in capsys.readouterr().out
