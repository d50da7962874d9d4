"""Trainings on two nodes with four GPUs each, of which another user holds one.

A dry run gives a training's resources, and the executor's own functions turn them into sbatch and
srun. In place of the training, each task prints its node and its GPUs.
"""

import re
import shlex
from types import SimpleNamespace

import pytest
import snakemake_executor_plugin_slurm_jobstep as jobstep
from slurm_cluster import wait_for
from slurm_runs import PATIENCE_S, PROFILE, TRAINED, wait_until_idle
from snakemake.iocontainers import Namedlist
from snakemake_executor_plugin_slurm.submit_string import get_submit_command
from snakemake_executor_plugin_slurm.utils import set_gres_string
from workflow_copy import ROOT, snakemake

from quorum.jobs import params, slurm
from quorum.jobs.profiles import ClusterSite

pytestmark = pytest.mark.slow

SHOW_GPUS = "sh -c 'echo $SLURMD_NODENAME $CUDA_VISIBLE_DEVICES'"
FULL_STUDY_TFLOP = 1_530_000


@pytest.fixture
def other_jobs(two_nodes):
    """The IDs of a job on each node, which holds one GPU."""
    argv = ["sbatch", "--parsable", "--gres=gpu:1", "--mem=100", "-o/dev/null", "--wrap=sleep 600"]
    ids = [two_nodes.run(*argv, "-w", node).stdout.strip() for node in two_nodes.nodes]
    wait_for(lambda: all(state_of(two_nodes, each) == "RUNNING" for each in ids), 60, "no start")
    yield ids
    two_nodes.run("scancel", "--user=root")
    wait_until_idle(two_nodes)


def state_of(cluster, job_id: str) -> str:
    return next(job.state for job in cluster.jobs() if job.id == job_id)


def wait_for_reason(cluster, job_id: str, reason: str):
    argv = ("squeue", "-h", "-j", job_id, "-o", "%r")
    wait_for(lambda: reason in cluster.run(*argv).stdout, 60, f"the job doesn't wait for {reason}")


def plan_training(folder, entries: str) -> SimpleNamespace:
    """Return the threads and resources of a training with these entries of `set-resources`."""
    flags = ["-n", "--directory", folder, "--workflow-profile", ROOT / PROFILE, TRAINED]
    # A dry run would otherwise limit the threads to one.
    flags += [
        "--cores=64",
        "--set-resources",
        *(f"train_model:{entry}" for entry in entries.split()),
    ]
    result = snakemake(ROOT, *flags)
    assert result.returncode == 0, result.stdout
    block = result.stdout.partition("rule train_model:\n")[2].partition("\n\n")[0]
    fields = dict(re.findall(r"^ +(\w+): (.*)", block, re.M))
    resources = ClusterSite.parse(fields["resources"].split(", ")).defaults
    return SimpleNamespace(
        threads=int(fields.get("threads", 1)), resources=Namedlist(fromdict=resources)
    )


def submit(cluster, job: SimpleNamespace, folder) -> str:
    """Submit a job as the executor and its job step would, and return its ID."""
    if job.resources.get("mpi"):
        launcher = params.python(None, job.resources, job.threads).removesuffix("python")
    else:
        settings = [jobstep.get_cpu_setting(job, True), jobstep.get_gpu_setting(job)]
        launcher = " ".join(["srun -n1", *settings, jobstep.get_node_setting(job)])
    names = {"run_uuid": "training", "comment_str": "test", "account": "", "partition": "-p gpu"}
    paths = {"slurm_logfile": folder / "tasks.txt", "workdir": folder}
    command = get_submit_command(job, names | paths) + set_gres_string(job)
    # The job step keeps only these of SLURM's variables.
    script = f"env -i PATH=$PATH SLURM_CONF=$SLURM_CONF SLURM_JOB_ID=$SLURM_JOB_ID {launcher} "
    return cluster.run(*shlex.split(command), f"--wrap={script}{SHOW_GPUS}").stdout.strip()


def gpus_of_tasks(cluster, job_id: str, folder) -> list[tuple[str, int]]:
    """Wait for a job's end, and return each of its tasks' node and number of GPUs."""
    waiting = ("PENDING", "RUNNING", "COMPLETING")
    wait_for(lambda: state_of(cluster, job_id) not in waiting, PATIENCE_S, "the job didn't end")
    text = (folder / "tasks.txt").read_text()
    assert state_of(cluster, job_id) == "COMPLETED", text
    return sorted((node, len(gpus.split(","))) for node, gpus in map(str.split, text.splitlines()))


def test_four_gpus_wait_for_one_node_and_get_four_times_the_cores_and_memory(
    two_nodes, other_jobs, tmp_path
):
    job = plan_training(tmp_path, "gpu=4")
    assert (job.threads, job.resources.mem_mb) == (4, 4 * 3500)
    assert "--threads 1 --devices 4" in params.hardware_flags(None, job.resources, job.threads)
    job_id = submit(two_nodes, job, tmp_path)
    # Six GPUs are free, but not on one node.
    wait_for_reason(two_nodes, job_id, "Resources")
    two_nodes.run("scancel", other_jobs[1])
    assert gpus_of_tasks(two_nodes, job_id, tmp_path) == [("node2", 4)]


@pytest.mark.parametrize(
    ("entries", "per_node"),
    [
        ("gpu=2 nodes=2", 1),
        # The executor's own way to say it.
        ("gpu=4 nodes=2 tasks=4 tasks_per_gpu=1 mpi=srun", 2),
    ],
)
def test_two_nodes_get_equally_many_gpus_and_a_process_for_each(
    two_nodes, other_jobs, tmp_path, entries, per_node
):
    job_id = submit(two_nodes, plan_training(tmp_path, entries), tmp_path)
    expected = [(node, per_node) for node in two_nodes.nodes for _ in range(per_node)]
    assert gpus_of_tasks(two_nodes, job_id, tmp_path) == expected


def test_a_full_training_asks_for_half_a_day_or_what_its_partition_allows(two_nodes):
    def minutes(partition: str) -> int:
        site = ClusterSite.parse([f"slurm_partition={partition}", "gpu=1"])
        return site.training_runtime(lambda _: FULL_STUDY_TFLOP)(None, 1, "train_model")

    def submit_for(time_min: int) -> str:
        argv = ["sbatch", "--parsable", "-p", "short", "--mem=100", "-o/dev/null", "--wrap=true"]
        return two_nodes.run(*argv, f"--time={time_min}").stdout.strip()

    assert minutes("gpu") == 12 * 60
    fitting = submit_for(minutes("short"))
    too_long = submit_for(minutes("short") + 1)
    wait_for(lambda: state_of(two_nodes, fitting) == "COMPLETED", 60, "the job didn't run")
    wait_for_reason(two_nodes, too_long, "PartitionTimeLimit")
    two_nodes.run("scancel", too_long)


def test_cores_and_memory_stay_within_a_node(two_nodes):
    site = ClusterSite.parse(["slurm_partition=gpu", "gpu=4"])
    node = slurm.read_partitions()["gpu"]
    assert site.training_threads(lambda _: 8)(None, "train_model") == node.cores_per_node == 16
    assert site.training_memory(lambda *_: 36_000)(None, 1, "train_model") == 32_000
