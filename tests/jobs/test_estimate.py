"""What `quorum plan` says of a run: jobs, memory, downloads, disk space and training time."""

from collections import Counter

import numpy as np
import pytest
from annotation_factory import real_tables
from image_folders import write
from simulated_gpu import simulated_gpu

from quorum.cli.workflow import plan
from quorum.core.errors import InputError
from quorum.core.paths import PROJECT
from quorum.core.tables import read_table
from quorum.data.download.disk_space import CUBE_MB
from quorum.data.samples.listing import write_listing
from quorum.data.samples.sample import ListedSample
from quorum.jobs import estimate
from quorum.jobs.call import SnakemakeCall
from quorum.jobs.dry_run import PlannedJobs
from quorum.jobs.estimate import PREDICTION_MB, SIMULATED_SERIES_MB, measure_sizes, training_lines
from quorum.jobs.events import JobStarted
from quorum.learning.training import timing


@pytest.fixture(autouse=True)
def empty_working_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def load(*settings, study=None, data=None):
    """Return the study that Snakemake would get; `settings` are `key=value` for `--config`."""
    flags = ["--config", *settings] if settings else []
    return SnakemakeCall.build(flags, study=study, data=data).load_study()


def jobs(rule: str, count: int, **wildcards: str) -> list[JobStarted]:
    return count * [JobStarted(time_s=0, job_id=0, rule=rule, wildcards=wildcards)]


def printed_lines(capsys) -> list[str]:
    return [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()]


@pytest.mark.slow
def test_a_real_plan_counts_the_downloads(capsys, monkeypatch):
    monkeypatch.setattr(timing, "time_experiment", lambda experiment, device, threads: 1.0)
    plan(study="pretrained_detector", snakemake_flags=["--quiet"])
    lines = printed_lines(capsys)
    assert "study results/studies/pretrained_detector" in lines
    assert "rule jobs cores memory time limit" in lines
    assert "download_images 2 1 1.0 GB 4 h" in lines
    assert any(line.startswith("download at most 1.8 GB") for line in lines)


@pytest.mark.slow
def test_a_plan_for_slurm_shows_what_each_rule_requests(capsys, monkeypatch):
    monkeypatch.setattr(timing, "time_experiment", lambda experiment, device, threads: 1.0)
    flags = ["--workflow-profile", str(PROJECT / "workflow/profiles/slurm")]
    flags += ["--set-resources", "train_model:gpu=2", "train_model:cpus_per_task=12"]
    plan(study="lidc", snakemake_flags=[*flags, "--config", "seeds=[0, 1]", "run_folds=[0]"])
    rows = {name: cells for name, *cells in map(str.split, printed_lines(capsys))}
    assert rows["rule"][:4] == ["jobs", "partition", "GPUs", "cores"]
    assert rows["train_model"][:4] == ["2", "gpu", "2", "12"]
    assert rows["make_samples"][1:3] == ["cpu", "0"]
    assert rows["download_images"][1:3] == ["(here)", "0"]


@pytest.mark.integration
def test_a_failed_dry_run_exits_with_only_its_error_line():
    with pytest.raises(SystemExit, match=r"^error: .*--no-such-flag.*$"):
        plan(snakemake_flags=["--no-such-flag"])


@pytest.mark.integration
def test_the_plan_names_a_setting_that_a_sweep_overrides(capsys, monkeypatch):
    monkeypatch.setattr(timing, "time_experiment", lambda experiment, device, threads: 1.0)
    point = "unet_rates~learning_rate=0.003"
    given = "train_model={optimizer: {learning_rate: 0.17}}"
    plan(snakemake_flags=["--config", f"experiments=[{point}]", given])
    (warning,) = [line for line in printed_lines(capsys) if line.startswith("warning: ")]
    assert "to 0.17" in warning
    assert "keeps 0.003" in warning


def test_too_few_folds_are_refused_before_any_job():
    with pytest.raises(InputError, match="at least 3 folds"):
        load("split_patients={num_folds: 2}")
    study = load("split_patients={num_folds: 2}", "train_model={has_validation_fold: false}")
    assert study.all_folds == (0, 1)


def test_only_the_runs_that_are_left_are_timed(monkeypatch):
    """dynunet is finished, and a rating can't be timed without samples."""
    monkeypatch.setattr(timing, "time_experiment", lambda experiment, device, threads: 2.0)
    study = load("experiments=[dynunet, unet, rating]", "train_model={max_steps: 3600}")
    left = jobs("train_model", 3, experiment="unet") + jobs("train_model", 1, experiment="rating")
    assert training_lines(study, left + jobs("train_nnunet", 1)) == [
        "training   train_nnunet: not timed",
        "training   unet: 3 x 2 h, at 2 s per step on this machine (cpu)",
        "training   rating: not timed, because its task needs real samples",
    ]


def test_steps_are_timed_on_the_machines_gpu():
    study = load("train_model={batch_size: 2, training_crop_vox: [16, 16, 16]}")
    with simulated_gpu():
        (line,) = training_lines(study, jobs("train_model", 1, experiment="unet"))
    assert "s per step on this machine" in line
    assert "(cpu)" not in line


@pytest.mark.parametrize(("max_steps", "num_threads"), [(500, 1), (4000, 2)])
def test_steps_are_timed_with_the_threads_of_their_job(monkeypatch, max_steps, num_threads):
    monkeypatch.setattr(timing, "time_experiment", lambda experiment, device, threads: threads)
    study = load(f"train_model={{max_steps: {max_steps}}}")
    (line,) = training_lines(study, jobs("train_model", 1, experiment="unet"))
    assert f"at {num_threads} s per step" in line


def test_the_downloads_and_peak_disk_of_all_of_lidc_idri():
    """897 nodules in 559 of 1018 series, which have 128.4 GB; 2 of 32 shards at once."""
    study = load(study="lidc")
    # Each of the 5 jobs predicts a fifth of the nodules. Half of the shards are still to come.
    sizes = measure_sizes(study, Counter(predict_samples=5, download_images=16))
    num_clicks = len(study.config.predict_samples.click_offsets_mm)
    samples_gb = 897 * (CUBE_MB + num_clicks * PREDICTION_MB) / 1e3
    images_gb = 128.4 * 559 / 1018
    assert sizes == pytest.approx((images_gb / 2, images_gb * 2 / 32 + samples_gb))


def test_phantoms_take_disk_space_and_local_files_are_already_there(tmp_path):
    phantoms = load()
    local_files = load(f"source={{kind: local, root: {tmp_path}}}")
    phantoms_gb = measure_sizes(phantoms, Counter()).peak_disk_gb
    local_gb = measure_sizes(local_files, Counter()).peak_disk_gb
    num_patients = phantoms.config.select_nodules.num_patients
    assert phantoms_gb - local_gb == pytest.approx(num_patients * SIMULATED_SERIES_MB / 1e3)


def test_an_unlisted_download_is_estimated_from_the_catalogue():
    sizes = measure_sizes(load(study="lung_tumours"), Counter(download_images=8))
    assert sizes.download_gb == pytest.approx(27.5)
    assert 5 < sizes.peak_disk_gb < 100


@pytest.mark.parametrize("min_annotations", [1, 2, 3, 4])
def test_the_download_grows_if_fewer_readers_suffice(min_annotations):
    nodules = read_table(real_tables()["nodules"], "nodules")
    cohort = nodules[nodules["num_annotations"].between(min_annotations, 4)]
    study = load(f"select_nodules={{min_annotations: {min_annotations}}}", study="lidc")
    download_gb = measure_sizes(study, Counter(download_images=32)).download_gb
    assert download_gb == pytest.approx(128.4 * cohort["series_uid"].nunique() / 1018)


def test_an_existing_list_of_samples_determines_the_download():
    study = load(study="lidc")
    samples = [ListedSample(f"s{number}", "p", series_uids=("1.2",)) for number in range(10)]
    write_listing(samples, study.config.results / "list_samples" / "samples.parquet")
    download_gb = measure_sizes(study, Counter(download_images=32)).download_gb
    assert download_gb == pytest.approx(128.4 / 1018)
    outdated = measure_sizes(study, Counter(download_images=32, list_samples=1))
    assert outdated.download_gb == pytest.approx(128.4 * 559 / 1018)


def test_a_users_images_count_by_their_size(tmp_path):
    shape = (30, 80, 80)
    for name in ("ill", "well"):
        for number in range(3):
            path = tmp_path / "images" / name / f"{name}{number}.nii.gz"
            write(path, np.full(shape, number, np.uint8), (1.0, 1.0, 1.0))
    study = load("make_samples={spacing_mm: [1, 1, 1]}", data=tmp_path / "images")
    expected_mb = estimate.stored_mb(study.config.source, 6 * np.prod(shape))
    assert measure_sizes(study, Counter()).peak_disk_gb == pytest.approx(expected_mb / 1e3)


@pytest.mark.parametrize("rule", ["download_files", "download_weights"])
def test_a_download_of_unknown_size_is_named(capsys, monkeypatch, rule):
    monkeypatch.setattr(estimate, "plan_run", lambda call: PlannedJobs([jobs(rule, 1)]))
    plan(study="medmnist_xray")
    assert f"download 0.0 GB, plus an unknown amount for {rule}" in printed_lines(capsys)


def test_a_papers_study_is_estimated_from_its_own_settings(capsys, monkeypatch):
    planned = jobs("recipe2021_download_images", 32) + jobs("run_paper", 2)
    monkeypatch.setattr(estimate, "plan_run", lambda call: PlannedJobs([planned]))
    plan(snakemake_flags=["--config", "papers=[recipe2021]"])
    lines = printed_lines(capsys)
    assert lines[0] == "study results/studies/recipe2021"
    assert lines[2] == "download_images 32 1"
    assert [line for line in lines if line.startswith("jobs ")] == ["jobs 32", "jobs 2"]
