"""Checks before a run's first job is submitted."""

import os
import types
import uuid
from pathlib import Path
from types import SimpleNamespace

import pytest
from snakemake.iocontainers import Namedlist
from snakemake_executor_plugin_slurm.utils import set_gres_string
from snakemake_interface_common.exceptions import WorkflowError
from snakemake_interface_executor_plugins.settings import SharedFSUsage

from quorum.core.errors import InputError
from quorum.jobs import slurm
from quorum.jobs.allocation_sizes import AllocationSize, per_node_request
from quorum.jobs.call import SnakemakeCall
from quorum.jobs.hooks import check_test_set_is_logged
from quorum.jobs.profiles import SLURM_PROFILE, ClusterSite
from quorum.jobs.study import Study

SHARED = SharedFSUsage.all()


@pytest.mark.parametrize(
    ("gres", "count"),
    [("gpu:2", 2), ("gpu:a100:4", 4), ("gpu", 1), ("", 0), ("shard:3", 0), ("gpu:1g.5gb:2", 2)],
)
def test_gpus_are_counted_from_gres_unless_the_resource_gpu_is_set(gres, count):
    assert slurm.requested_gpus({"gres": gres}) == count
    assert slurm.requested_gpus({"gres": gres, "gpu": 8}) == 8


def workflow_of(executor: str, shared=SHARED):
    """Return what the checks read from Snakemake's workflow before the first submission."""
    return types.SimpleNamespace(
        executor_plugin=types.SimpleNamespace(name=executor),
        storage_settings=types.SimpleNamespace(shared_fs_usage=shared),
    )


def test_the_test_set_is_not_opened_where_the_access_would_not_be_logged():
    opening = Study.from_config({"judge_fifth_reader": {"opens_test_set": True}})
    without_shared_disk = workflow_of("kubernetes", shared=frozenset())
    with pytest.raises(InputError, match="this use of the test set would not be logged"):
        check_test_set_is_logged(without_shared_disk, opening)
    check_test_set_is_logged(without_shared_disk, Study.from_config({}))
    check_test_set_is_logged(workflow_of("local"), opening)


def test_a_flag_changes_one_entry_of_the_profile_and_keeps_the_others():
    profile_flags = ["--workflow-profile", str(SLURM_PROFILE)]
    flags = [*profile_flags, "--default-resources", "gpu_partition=a100"]
    # The merged entries follow the first three words, which end with --default-resources.
    site = ClusterSite.parse(SnakemakeCall.build(flags).flags[3:])
    assert site.gpu_resources() == {"gpu": 1, "nodes": 1, "slurm_partition": "a100"}
    assert SnakemakeCall.build(profile_flags).flags == tuple(profile_flags)


@pytest.mark.parametrize(
    ("entries", "resources"),
    [
        ("", {"gpu": 0}),
        ("gpus_per_job=0 gpu_partition=gpu", {"gpu": 0}),
        ("gpus_per_job=1 gpu_account='012'", {"gpu": 1, "nodes": 1, "slurm_account": "012"}),
        ("gpus_per_job=1 gpu_gres=gpu:a100:1", {"gpu": 0, "nodes": 1, "gres": "gpu:a100:1"}),
    ],
)
def test_a_site_names_its_gpus_once(entries, resources):
    assert ClusterSite.parse(entries.split()).gpu_resources() == resources


@pytest.mark.parametrize("entry", ["gpu_type={}", "gpu_gres=gpu:{}:1"])
def test_the_gpu_types_that_are_refused_are_those_that_the_executor_refuses(entry):
    def job_on(gpu_type: str) -> SimpleNamespace:
        resources = ClusterSite.parse(["gpus_per_job=1", entry.format(gpu_type)]).gpu_resources()
        return SimpleNamespace(resources=Namedlist(fromdict=resources))

    slurm.check_gpu_type(job_on("a100_3g.40gb").resources)
    assert "a100_3g.40gb" in set_gres_string(job_on("a100_3g.40gb"))
    with pytest.raises(InputError, match=r"v100-32gb.*gpu_constraint"):
        slurm.check_gpu_type(job_on("v100-32gb").resources)
    with pytest.raises(WorkflowError):
        set_gres_string(job_on("v100-32gb"))


def test_a_retry_gets_more_time_up_to_the_sites_limit():
    runtime = ClusterSite.parse(["max_runtime=500"]).runtime(240)
    assert [runtime(None, attempt, "any_rule") for attempt in (1, 2, 3)] == [240, 480, 500]


@pytest.mark.parametrize(
    ("entries", "work_tflop", "minutes"),
    [
        ("", None, 240),
        # Two hours of steps, with the margin and an hour more.
        ("", 324_000, 240),
        ("", 3_240_000, 720),
        ("training_gflop_per_s=20000", 360_000, 510),
        ("max_runtime=480", 3_240_000, 480),
        ("slurm_partition=short", 360_000, 120),
    ],
)
def test_a_trainings_time_follows_its_plan(monkeypatch, entries, work_tflop, minutes):
    partitions = {"short": slurm.Partition("short", True, 120, 1, 8, 64_000)}
    monkeypatch.setattr("quorum.jobs.profiles.read_partitions", lambda: partitions)
    site = ClusterSite.parse(["gpu=1", *entries.split()])
    assert site.training_runtime(lambda wildcards: work_tflop)(None, 1, "train") == minutes


SACCTMGR = """#!/bin/sh
case $4 in
  qos) printf 'normal|\\nshort|04:00:00\\nlong|7-00:00:00\\nof_partition|06:00:00\\n' ;;
  user) echo lab ;;
  association) printf 'lab||short|short,long|\\ncourse|||normal|01:00:00\\n' ;;
esac
"""


@pytest.mark.parametrize(
    ("entries", "partition_qos", "minutes"),
    [
        ("", "N/A", 240),
        ("qos=long", "N/A", 720),
        ("qos=long", "of_partition", 360),
        ("slurm_account=course", "N/A", 60),
    ],
)
def test_a_job_stays_within_its_qos(tmp_path, monkeypatch, entries, partition_qos, minutes):
    programs = {
        "sacctmgr": SACCTMGR,
        "scontrol": f"#!/bin/sh\necho AllowQos=ALL QoS={partition_qos}",
        "sinfo": "#!/bin/sh\necho 'gpu|up|infinite|gpu:4|64|512000'",
    }
    for name, script in programs.items():
        (tmp_path / name).write_text(script)
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.defpath}")
    site = ClusterSite.parse(["slurm_partition=gpu"], lambda rule: entries.split())
    assert site.runtime(720)(None, 1, "any_rule") == minutes


@pytest.mark.parametrize(
    ("entries", "gres"),
    [
        ("gpu=4 nodes=1", None),
        ("gpu=8 nodes=2 gpu_model=a100", "gpu:a100:4"),
        ("gpu=4 nodes=1 gres=gpu:a100:1", "gpu:a100:4"),
        ("gpu=0 nodes=2 gres=gpu:2", "gpu:2"),
        ("gpu=0 nodes=2 mpi=srun tasks=4", None),
    ],
)
def test_gpus_are_requested_per_node_and_keep_their_type(entries, gres):
    resources = ClusterSite.parse(entries.split()).defaults
    changed = resources | per_node_request(resources)
    assert changed.get("gres") == gres
    assert AllocationSize.of(changed) == AllocationSize.of(resources)
    assert changed | per_node_request(changed) == changed


def test_gpus_that_the_nodes_cannot_share_equally_are_refused():
    with pytest.raises(InputError, match="3 GPUs on 2 nodes"):
        per_node_request({"gpu": 3, "nodes": 2})


@pytest.fixture
def squeue(tmp_path, monkeypatch):
    """A squeue with a run's two jobs in this folder, the run itself, and a job elsewhere."""
    name = uuid.uuid4()
    rows = [f"12|RUNNING|{name}", f"13_4|PENDING|{name}", "11|RUNNING|run.sh"]
    lines = "".join(f"{row}|{Path.cwd()}\\n" for row in rows) + f"99|RUNNING|{name}|/elsewhere"
    (tmp_path / "squeue").write_text(f"#!/bin/sh\nprintf '{lines}\\n'\n")
    (tmp_path / "squeue").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")


def test_jobs_of_an_earlier_run_are_refused_by_their_ids(squeue, tmp_path):
    with pytest.raises(InputError, match=r"2 SLURM jobs .* scancel 12 13_4"):
        slurm.refuse_queued_jobs(Path())
    # A run in another folder is not refused.
    slurm.refuse_queued_jobs(tmp_path)


def test_programs_that_came_with_the_folder_are_not_put_on_the_path(tmp_path, monkeypatch):
    foreign = tmp_path / ".snakemake/slurm_bin/squeue"
    foreign.parent.mkdir(parents=True)
    foreign.touch(0o755)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("quorum.jobs.slurm._SLURM_CONF", "slurm.conf")
    monkeypatch.setenv("SLURM_CONF", "slurm.conf")
    monkeypatch.setenv("PATH", "/usr/bin")
    slurm.keep_slurm_conf()
    added, *others = os.get_exec_path()
    assert [path.name for path in Path(added).iterdir()] == ["srun"]
    assert others == ["/usr/bin"]
