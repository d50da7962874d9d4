"""Estimates for a run: jobs from a dry run's table, and the hours and gigabytes of any source."""

import re
from collections import Counter

import numpy as np
import pandas as pd
import pytest
from annotation_factory import real_tables
from image_folders import write
from image_tables import fill_rows
from simulated_gpu import simulated_gpu

from quorum.cli.workflow import COSTS, plan
from quorum.core.tables import read_table, write_table
from quorum.download.disk_space import CUBE_MB
from quorum.jobs import estimate
from quorum.jobs.call import SnakemakeCall
from quorum.jobs.dry_run import Plan, plan_run
from quorum.jobs.estimate import (
    PREDICTION_MB,
    SIMULATED_SERIES_MB,
    Estimate,
    StepTimes,
    estimate_run,
    measure_workload,
    seconds_per_item,
    work_per_step,
)
from quorum.jobs.events import JobStarted
from quorum.samples.listing import write_listing
from quorum.samples.sample import ListedSample
from quorum.study_config import StudyConfig
from quorum.training import timing

SMALL_TRAINING = "max_steps: 1000, batch_size: 2, training_crop_vox: [16, 16, 16]"


@pytest.fixture(autouse=True)
def empty_working_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def dry_run(monkeypatch):
    """A function that sets which jobs Snakemake's dry run will list."""

    def answer(planned):
        monkeypatch.setattr(estimate, "plan_run", lambda call: Plan([planned]))

    return answer


def load(*settings, study=None, data=None):
    """Return the study that Snakemake would get; `settings` are `key=value` for `--config`."""
    flags = ["--config", *settings] if settings else []
    return SnakemakeCall.build(flags, study=study, data=data).load_study()


def jobs(rule: str, count: int, **wildcards: str) -> list[JobStarted]:
    return count * [JobStarted(time_s=0, job_id=0, rule=rule, wildcards=wildcards)]


def trainings(experiment: str, num_runs: int, prefix: str = "") -> list[JobStarted]:
    return jobs(f"{prefix}train_model", num_runs, experiment=experiment)


SAMPLE_JOBS = jobs("check_images", 3) + jobs("make_samples", 3)


@pytest.mark.slow
def test_the_runs_of_each_experiment_are_counted_in_a_real_dry_run():
    settings = ["--config", "experiments=[ball, unet, vnet]", "run_folds=[0, 1]", "seeds=[0]"]
    planned = plan_run(SnakemakeCall.build([*settings, "--quiet"]))
    assert planned.count_runs("train_model") == Counter(unet=2, vnet=2)
    assert planned.count_jobs()["train_model"] == 4


@pytest.mark.integration
def test_a_failed_dry_run_exits_with_only_its_error_line():
    with pytest.raises(SystemExit, match=r"^error: .*--no-such-flag.*$"):
        plan(snakemake_flags=["--no-such-flag"])


def test_an_item_costs_the_most_that_was_measured():
    rows = [
        ("make_samples", "nodule", "phantom", 0.1, 0.06),
        ("make_samples", "nodule", "cut_out", 0.05, 0.2),
        ("train_model", "step", "phantom", 0.3, 0.2),
        ("train_model", "job", "phantom", 5, 5),
    ]
    columns = ["rule", "item", "data_kind", "cpu_s_per_item", "wall_s_per_item"]
    costs = pd.DataFrame(rows, columns=columns)
    # The larger of CPU and wall time counts. A training's item is a step, not a job.
    assert seconds_per_item("train_model", costs) == 0.3
    assert seconds_per_item("make_samples", costs) == 0.2
    assert seconds_per_item("write_report", costs) == 0.0


def test_a_step_costs_in_proportion_to_its_multiplications():
    base = StudyConfig().train_model
    double = base.replace(batch_size=2 * base.batch_size)
    wide = base.replace(
        network=base.network.replace(channels=[2 * each for each in base.network.channels])
    )
    assert work_per_step(double) == 2 * work_per_step(base)
    # A convolution with twice the input and output channels has four times the products.
    assert work_per_step(wide) == 4 * work_per_step(base)


def estimate_of(*settings) -> Estimate:
    return estimate_run(SnakemakeCall(("--config", *settings)), COSTS, line_mbit=100)


def test_an_untimed_training_uses_the_step_time_from_the_table_of_costs(dry_run, monkeypatch):
    dry_run(trainings("unet", 5) + SAMPLE_JOBS)
    monkeypatch.setattr(estimate, "time_steps", lambda studies: StepTimes())
    step_s = seconds_per_item("train_model", read_table(COSTS, "costs"))
    run = estimate_of("experiments=[unet]", "train_model={max_steps: 700}")
    assert run.mean_job_s["train_model"] == pytest.approx(700 * step_s)


def test_a_training_takes_its_timed_steps_and_baselines_dont_count(dry_run):
    dry_run(trainings("unet", 5) + SAMPLE_JOBS)
    run = estimate_of("experiments=[ball, unet]", f"train_model={{{SMALL_TRAINING}}}")
    ((name, step_s),) = run.step_times.step_s.items()
    assert name == "unet"
    assert run.longest_chain_s["train_model"] == run.mean_job_s["train_model"] == 1000 * step_s > 0
    assert "GPU hours        not known: all times here are those of CPUs" in run.lines()


def test_only_the_runs_that_are_left_count_each_with_its_own_time(dry_run, monkeypatch):
    """dynunet is finished. The slow vnet has three runs left, and the fast unet one."""
    dry_run(trainings("vnet", 3) + trainings("unet", 1))
    step_s = {"dynunet": 100.0, "vnet": 10.0, "unet": 1.0}
    monkeypatch.setattr(estimate, "time_steps", lambda studies: StepTimes(step_s=step_s))
    run = estimate_of("experiments=[dynunet, vnet, unet]", "train_model={max_steps: 3600}")
    assert run.total_hours(num_nodes=1) == pytest.approx(3 * 10 + 1)
    assert run.total_hours(num_nodes=100) == pytest.approx(10)


@pytest.mark.parametrize(("max_steps", "num_threads"), [(400, 1), (4000, 2)])
def test_steps_are_timed_with_the_threads_of_their_job(monkeypatch, max_steps, num_threads):
    monkeypatch.setattr(timing, "time_experiment", lambda experiment, device, threads: threads)
    study = load("experiments=[unet]", f"train_model={{max_steps: {max_steps}}}")
    assert estimate.time_steps({"": study}).step_s == {"unet": num_threads}


def test_a_cohort_that_isnt_listed_yet_is_of_unknown_size():
    printed = "\n".join(Estimate(Counter(list_scans=1), {"list_scans": 5}, {}, 0).lines())
    assert "GB + unknown" in printed
    assert "unknown          downloading and reading the scans:" in printed


def test_gpu_hours_are_only_given_if_every_training_was_timed_on_a_gpu(dry_run):
    with simulated_gpu():
        dry_run(trainings("unet", 5) + SAMPLE_JOBS)
        timed = estimate_of("experiments=[unet]", f"train_model={{{SMALL_TRAINING}}}")
        dry_run(trainings("rating", 5) + SAMPLE_JOBS)
        untimed = estimate_of("experiments=[rating]")
    # The run has 5 trainings, and `SMALL_TRAINING` 1000 steps.
    hours = 5 * 1000 * timed.step_times.step_s["unet"] / 3600
    assert f"GPU hours        {hours:.1f} of training steps, on this machine's GPU" in timed.lines()
    assert "GPU hours        not known: not every training was timed" in untimed.lines()
    assert "not timed        rating: its task needs real samples" in "\n".join(untimed.lines())


def test_the_workload_and_peak_disk_of_all_of_lidc_idri():
    """897 nodules in 559 of 1018 series, which have 128.4 GB; 2 of 32 shards at once."""
    study = load(study="lidc")
    workload = measure_workload(study, Counter(predict_samples=5))
    assert workload.items_per_job["make_samples"] * 32 == pytest.approx(897)
    # Each of the 5 jobs predicts a fifth of the nodules.
    assert workload.items_per_job["predict_samples"] * 5 == pytest.approx(897)
    num_clicks = len(study.config.predict_samples.click_offsets_mm)
    samples_gb = 897 * (CUBE_MB + num_clicks * PREDICTION_MB) / 1e3
    cohort_images_gb = 128.4 * 559 / 1018
    images_at_once_gb = cohort_images_gb * 2 / 32
    assert workload.peak_disk_gb == pytest.approx(images_at_once_gb + samples_gb)


def test_phantoms_take_disk_space_and_local_files_are_already_there(tmp_path):
    phantoms = load()
    local_files = load(f"source={{kind: local, root: {tmp_path}}}")
    phantoms_gb = measure_workload(phantoms, Counter()).peak_disk_gb
    local_gb = measure_workload(local_files, Counter()).peak_disk_gb
    num_patients = phantoms.config.select_nodules.num_patients
    assert phantoms_gb - local_gb == pytest.approx(num_patients * SIMULATED_SERIES_MB / 1e3)


def test_an_unlisted_download_is_estimated_from_the_catalogue():
    """The catalogue knows the number of scans, and their size with the masks."""
    study = load(study="lung_tumours")
    workload = measure_workload(study, Counter())
    assert 100 < workload.items_per_job["check_images"] * study.config.plan_shards.num_shards < 1000
    assert workload.items_per_job["download_images"] * 8 == pytest.approx(27.5e3)
    assert 5 < workload.peak_disk_gb < 100


@pytest.mark.parametrize("min_annotations", [1, 2, 3, 4])
def test_the_cohort_grows_if_fewer_readers_suffice(min_annotations):
    nodules = read_table(real_tables()["nodules"], "nodules")
    cohort = nodules[nodules["num_annotations"].between(min_annotations, 4)]
    study = load(f"select_nodules={{min_annotations: {min_annotations}}}", study="lidc")
    items = measure_workload(study, Counter()).items_per_job
    assert items["make_samples"] * 32 == pytest.approx(len(cohort))
    assert items["check_images"] * 32 == pytest.approx(cohort["series_uid"].nunique())


def test_a_needed_studys_downloads_disk_and_training_count(dry_run, monkeypatch):
    """from_pretrained needs pretrained, which needs pretrained_lungs (2 GB)."""
    monkeypatch.setattr(estimate, "time_steps", lambda studies: StepTimes())

    def estimate_for(study: str, prefix: str, num_shards: int, experiment: str) -> Estimate:
        downloads = jobs(f"{prefix}download_images", num_shards)
        dry_run(trainings(experiment, 3, prefix) + downloads)
        return estimate_run(SnakemakeCall.build([], study=study), COSTS, line_mbit=100)

    alone = estimate_for("pretrained_lungs", "", 2, "pretrained_masses")
    for study, prefix in [("pretrained", "needed_"), ("from_pretrained", "needed_needed_")]:
        needed = estimate_for(study, prefix, 2, "pretrained_masses")
        assert needed.download_gb == pytest.approx(1.8, rel=0.03)
        assert needed.peak_disk_gb == alone.peak_disk_gb
        assert needed.total_hours(num_nodes=100) == alone.total_hours(num_nodes=100)
        assert needed.lines()[2:] == alone.lines()[2:]


def test_a_training_waits_for_the_one_that_it_starts_from(dry_run, monkeypatch):
    """The study doesn't list the encoder, which is trained all the same."""
    settings = ["--config", "experiments=[few_ratings]"]
    call = SnakemakeCall.build(settings, study="ladder")
    study = call.load_study()
    encoders = ["encoder_autoencoder", "encoder_contrastive"]
    names = [*study.config.experiment_names(), *encoders]
    dry_run([job for name in names for job in trainings(name, 1)])
    one_second_each = dict.fromkeys(names, 1.0)
    monkeypatch.setattr(estimate, "time_steps", lambda studies: StepTimes(step_s=one_second_each))
    encoder_steps = max(study.experiment(name).settings.max_steps for name in encoders)
    hours = estimate_run(call, COSTS, line_mbit=100).total_hours(num_nodes=100)
    assert hours * 3600 == pytest.approx(encoder_steps + 300)


def test_a_data_set_that_only_its_download_can_list_is_of_unknown_size(capsys, dry_run):
    dry_run(jobs("download_dataset", 1) + jobs("make_samples", 2))
    plan(study="medmnist_xray")
    printed = capsys.readouterr().out
    assert "GB + unknown" in printed
    assert "unknown          download_dataset, make_samples:" in printed


@pytest.mark.parametrize(
    ("shape", "suffix", "cubes"), [((60, 160, 160), ".nii.gz", 1.2), ((64, 64), ".png", 0.1)]
)
def test_a_users_images_count_by_their_size(tmp_path, shape, suffix, cubes):
    """An image's work is counted in cubes, and a whole image takes a fifth of the time per voxel.

    So the volume, with six cubes' voxels, counts as 1.2. The photograph counts as the minimum, 0.1.
    """
    for name in ("ill", "well"):
        for number in range(3):
            path = tmp_path / "images" / name / f"{name}{number}{suffix}"
            write(path, np.full(shape, number, np.uint8), (1.0, 1.0, 1.0))
    study = load(data=tmp_path / "images")
    items = measure_workload(study, Counter()).items_per_job
    # There are six images: three of each class.
    assert items["make_samples"] * study.config.plan_shards.num_shards == pytest.approx(6 * cubes)


def test_an_existing_list_of_samples_determines_the_workload():
    """Ten samples of one series are spread over the study's 32 shards."""
    study = load(study="lidc")
    samples = [ListedSample(f"s{number}", "p", series_uids=("1.2",)) for number in range(10)]
    write_listing(samples, study.config.results / "list_samples" / "samples.parquet")
    items = measure_workload(study, Counter()).items_per_job
    assert items["make_samples"] * 32 == pytest.approx(10)
    assert items["check_images"] * 32 == pytest.approx(1)


def test_the_printed_estimate():
    """Six trainings of half an hour and a report of 6 minutes.

    One node needs 3 + 0.1 hours. With ten, the trainings run side by side: 0.5 + 0.1.
    """
    num_jobs = Counter(train_model=6, write_report=1)
    mean_job_s = {"train_model": 1800.0, "write_report": 360.0}
    printed = Estimate(num_jobs, mean_job_s, {"train_model": 1800}, peak_disk_gb=8).lines()
    lines = [" ".join(line.split()) for line in printed]
    assert "train_model 6 jobs 1800 s per job" in lines
    assert "CPU hours 0.10, and 3.0 of training and prediction" in lines
    assert "GPU hours not known: all times here are those of CPUs" in lines
    assert "peak disk 8.0 GB" in lines
    assert "with 1 nodes 3.1 h (one job per node, no queueing)" in lines
    assert "with 10 nodes 0.6 h (one job per node, no queueing)" in lines


def test_no_number_of_nodes_shortens_the_longest_training():
    num_jobs = Counter(train_model=3)
    run = Estimate(num_jobs, {"train_model": 3600.0}, {"train_model": 3 * 3600}, peak_disk_gb=0)
    assert run.total_hours(num_nodes=100) == 3


def test_the_plan_for_whole_scans_adds_the_download_time_to_the_scoring_time(capsys, dry_run):
    """128.4 GB take 28.5 hours at 10 Mbit/s, on any number of nodes."""
    dry_run(jobs("download_images", 32) + jobs("score_experiment", 1))
    plan(study="lidc_scans", line_mbit=10)
    printed = " ".join(capsys.readouterr().out.split())
    scoring, total = re.search(r"CPU hours ([\d.]+).*with 100 nodes ([\d.]+) h", printed).groups()
    assert 4 < float(scoring) < 80, "about a minute for each of 1018 scans, at 1 mm"
    assert float(total) - float(scoring) == pytest.approx(28.5, abs=0.1)
    assert "download 128.4 GB" in printed
    assert "unknown" not in printed


def test_rules_without_a_measurement_are_named(tmp_path, capsys, dry_run):
    # The run gets a job of train_nnunet, for which the costs below have no row.
    dry_run(trainings("rating", 5) + SAMPLE_JOBS + jobs("train_nnunet", 1))
    rows = [
        {"rule": "train_model", "item": "step", "data_kind": "phantom"},
        {"rule": "make_samples"},
        {"rule": "check_images"},
    ]
    write_table(fill_rows("costs", rows), tmp_path / "costs.csv", "costs")
    plan(costs=tmp_path / "costs.csv", snakemake_flags=["--config", "experiments=[rating]"])
    printed = capsys.readouterr().out
    assert "unknown          train_nnunet: their time comes on top" in printed
    assert printed.count("h + unknown (one job per node") == 3


def test_gpu_hours_are_unknown_if_a_papers_network_is_trained():
    num_jobs = Counter(train_paper_network=1)
    run = Estimate(num_jobs, {"train_paper_network": 0}, {}, 0, step_times=StepTimes("cuda"))
    assert "GPU hours        not known: not every training was timed" in run.lines()


def test_a_run_with_nothing_to_do_takes_no_time():
    assert Estimate(Counter(), {}, {}, peak_disk_gb=0).total_hours(num_nodes=1) == 0
