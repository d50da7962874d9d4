"""Retries, resuming and locks on a real SLURM, and jobs that it could never run."""

import contextlib
import json
import re
import shlex
import shutil

import pytest
from script_files import script_files
from slurm_cluster import MEMORY_MB, wait_for
from slurm_runs import (
    ACCEPTED,
    ON_CPU,
    PATIENCE_S,
    TOO_LITTLE_MEMORY,
    TRAINED,
    TRAINING_LOG,
    fresh_project,
    interrupt,
    submissions,
    submit,
    submit_argv,
    submitting,
    training_flags,
    wait_for_checkpoint,
    wait_for_state,
    wait_for_success,
    wait_until_idle,
)
from substitute_steps import rules_run, substitute_steps
from workflow_copy import call, quorum

from quorum.core.errors import InputError
from quorum.jobs import locks
from quorum.jobs.profiles import SLURM_PROFILE, Profile
from quorum.jobs.readiness import Level, check_partitions

SLOW_STEPS = """
import time
from torch.optim.optimizer import register_optimizer_step_post_hook
register_optimizer_step_post_hook(lambda *_: time.sleep(0.5))
"""


@pytest.fixture
def unchecked(tiny_copy):
    """A tiny run whose cubes must be checked again: one short job."""
    for rule in ("check_samples", "accept_samples"):
        shutil.rmtree(tiny_copy / "results" / rule)
    return tiny_copy


@pytest.fixture
def untrained(tiny_copy):
    """A tiny run whose network must be trained again."""
    shutil.rmtree(tiny_copy / "results" / "train_model" / "unet")
    return tiny_copy


@pytest.mark.release
def test_a_job_over_its_memory_starts_again_with_more(cluster, unchecked):
    with submitting(unchecked, ACCEPTED, *TOO_LITTLE_MEMORY) as process:
        wait_for_success(process, unchecked)
    first, _ = submissions(unchecked)
    # The step, or the batch step that starts it: SLURM kills whichever it measures first.
    assert re.search(rf"StepId={first}\.\w+ exceeded memory limit", cluster.log_of("node1"))
    text = (unchecked / "submit.txt").read_text()
    # `TOO_LITTLE_MEMORY` asks for 100 * attempt**5 MB.
    assert "mem_mb=100," in text
    assert "mem_mb=3200," in text


@pytest.mark.release
def test_a_preempted_training_is_requeued_and_resumes_in_the_same_job(cluster, untrained):
    with submitting(untrained, TRAINED, *training_flags(120)) as process:
        job = wait_for_state(cluster, "RUNNING")
        assert "TresPerJob=gres:gpu:1" in cluster.run("scontrol", "show", "job", job).stdout
        wait_for_checkpoint(untrained)
        # A job of higher priority that needs all of the node's memory preempts the training.
        cluster.run("sbatch", "-p", "urgent", f"--mem={MEMORY_MB}", "--wrap=true", "-D", "/")
        wait_for_success(process, untrained)
    assert has_resumed(untrained)
    assert submissions(untrained) == [job]
    assert "warning: replacing a model of unet" in (untrained / "submit.txt").read_text()


def has_resumed(folder) -> bool:
    """Return whether the training's log says that it resumed; between two jobs, there is no log."""
    path = folder / TRAINING_LOG
    with contextlib.suppress(FileNotFoundError):
        return "resuming after step" in path.read_text()
    return False


@pytest.mark.release
def test_a_training_that_times_out_resumes_in_a_job_with_twice_the_time(cluster, untrained):
    """The training has too many steps to finish, and its job's limit is cut to one minute."""
    with submitting(untrained, TRAINED, *training_flags(1000000)) as process:
        job = wait_for_state(cluster, "RUNNING")
        wait_for_checkpoint(untrained)
        cluster.run("scontrol", "update", f"JobId={job}", "TimeLimit=1")
        wait_for_state(cluster, "TIMEOUT")
        wait_for(lambda: len(submissions(untrained)) == 2, PATIENCE_S, "no second job")
        wait_for(lambda: has_resumed(untrained), PATIENCE_S, "no training was resumed")
        interrupt(process)
        wait_until_idle(cluster)
    runtimes_min = re.findall(
        r"resources: (?=.*slurm_partition=gpu).* runtime=(\d+)",
        (untrained / "submit.txt").read_text(),
    )
    assert int(runtimes_min[1]) == 2 * int(runtimes_min[0])


@pytest.mark.release
def test_a_training_outlasts_its_partitions_limit_without_a_retry(cluster, untrained):
    # Each step takes at least 0.5 s, so 200 don't fit into the first allocation on any machine.
    script = script_files(untrained)["train_model"]
    script.write_text(SLOW_STEPS + script.read_text())
    cluster.run("scontrol", "update", "PartitionName=gpu", "MaxTime=2")
    try:
        with submitting(untrained, TRAINED, "--retries=0", *training_flags(200)) as process:
            wait_for_success(process, untrained)
    finally:
        cluster.run("scontrol", "update", "PartitionName=gpu", "MaxTime=INFINITE")
    assert has_resumed(untrained)
    assert len(submissions(untrained)) == 1


@pytest.mark.release
def test_an_active_run_shows_its_status_blocks_a_second_run_and_leaves_no_job_after_ctrl_c(
    cluster,
    untrained,
):
    with submitting(untrained, TRAINED, "--logger=quorum", *training_flags(1000000)) as process:
        wait_for_state(cluster, "RUNNING")
        wait_for_checkpoint(untrained)
        status = quorum(untrained, "status").stdout
        # The job of fold 0 and seed 0 is running, so none is waiting in the queue.
        assert "  train_model unet_0_0\n" in status
        assert "in SLURM's queue: 0 of 1 submitted jobs\n" in status
        assert "failed" not in status
        second = quorum(untrained, "train")
        assert second.returncode != 0
        assert f"another run writes to results (process {process.pid} " in second.stdout
        interrupt(process)
        wait_until_idle(cluster)  # fails if a job is left
    assert process.returncode != 0
    assert not (untrained / TRAINED).is_file()


@pytest.mark.release
def test_a_new_run_is_refused_while_a_killed_snakemakes_job_is_still_running(
    cluster,
    untrained,
):
    with submitting(untrained, TRAINED, *training_flags(1000000)) as process:
        job = wait_for_state(cluster, "RUNNING")
        process.kill()
        process.wait()
    # Without Snakemake's own lock, only the leftover job can be the reason for a refusal.
    result = submit(untrained, TRAINED, "--nolock")
    assert result.returncode != 0
    assert f"scancel {job}" in result.stdout
    cluster.run("scancel", job)
    wait_until_idle(cluster)


@pytest.mark.slow
def test_a_run_inside_sbatch_submits_its_jobs_and_its_lock_ends_with_it(cluster, tmp_path):
    """Many sites allow no long process on the head node. Another job of the user is no obstacle."""
    folder = fresh_project(tmp_path / "project")
    substitute_steps(folder)
    script = script_files(folder)["download_files"]
    script.write_text(script.read_text() + "os.system('cp results/.lock owner.json')\n")
    notebook = call(folder, "sbatch", "--parsable", "--hold", "--wrap=true").stdout.strip()
    argv = ["python", "-m", "quorum", "train", "results/run_paper/yang2023_breast.csv"]
    # The node has two cores, of which the run takes one.
    argv += ["--set-threads", "train_paper_network=1"]
    argv += ["--set-resources", "train_paper_network:mem_mb=2000"]
    command = shlex.join([*argv, *submit_argv()[1:], "--config", "papers=[yang2023_breast]"])
    sbatch = ["sbatch", "--wait", "--parsable", "--mem=1000", "--time=10", "--output=run.txt"]
    result = call(folder, *sbatch, "--wrap", command, **ON_CPU, PYTHONPATH=str(folder / "scripts"))
    assert result.returncode == 0, (folder / "run.txt").read_text()
    assert rules_run(folder) == ["download_files", "run_paper"]
    assert "gpu" in {job.partition for job in cluster.jobs()}

    assert json.loads((folder / "owner.json").read_text())["slurm_job"] == result.stdout.strip()

    # As if SLURM had killed the run on another node.
    records = folder / ".snakemake/runs"
    assert not any(records.glob("*.json"))
    owner = locks.Run(host="another", pid=1, folder=folder, slurm_job=notebook)
    (records / f"{owner.name}.json").write_text(owner.model_dump_json())
    with pytest.raises(InputError, match="process 1 on another"):
        locks.require_idle(folder)
    cluster.run("scancel", notebook)
    wait_until_idle(cluster)
    locks.require_idle(folder)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("flags", "reason"),
    [
        (["--default-resources", "slurm_partition=nope"], "Invalid partition"),
        (["--set-resources", "check_samples:mem_mb=9000000"], "configuration is not available"),
        (["--set-resources", "train_model:gpu=2"], "configuration is not available"),
    ],
)
def test_what_slurm_can_never_run_is_refused_before_the_first_job(
    cluster,
    tmp_path,
    flags,
    reason,
):
    folder = fresh_project(tmp_path / "project")
    # The flags of the command line, without the program's name.
    result = quorum(folder, "train", *submit_argv()[1:], *flags)
    assert result.returncode != 0
    last = result.stdout.splitlines()[-1]
    assert last.startswith("error: SLURM can't run "), result.stdout[-3000:]
    assert reason in last
    assert not (folder / "results" / "list_series").exists()


@pytest.mark.slow
def test_a_gpu_type_with_a_hyphen_is_refused_before_the_first_job(cluster, tmp_path):
    folder = fresh_project(tmp_path / "project")
    site = ["slurm_partition=cpu", "gpus_per_job=1", "gpu_type=a100-80gb"]
    result = submit(folder, "--default-resources", *site)
    assert result.returncode != 0
    assert "can't request the GPU a100-80gb" in result.stdout, result.stdout[-3000:]
    assert not (folder / "results" / "list_series").exists()


@pytest.mark.slow
def test_quorum_doctor_finds_the_profiles_partitions_on_a_real_cluster(cluster):
    (check,) = check_partitions(Profile.find(SLURM_PROFILE), is_used=True)
    assert check.level == Level.OK, check
