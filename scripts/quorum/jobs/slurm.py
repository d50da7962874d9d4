"""What Snakemake's SLURM executor doesn't tell: jobs that can't start, and their time limits."""

import getpass
import math
import os
import re
import shlex
import shutil
import subprocess
import tempfile
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import NamedTuple

from quorum.core.errors import InputError
from quorum.core.files import atomic_file
from quorum.core.logs import LOG
from quorum.jobs.events import JobStarted

OWN_JOB_ID = os.environ.get("SLURM_JOB_ID")
"""The job that this process runs in, if any. Snakemake's executor later deletes the variable."""

# The executor deletes this variable too.
_SLURM_CONF = os.environ.get("SLURM_CONF")
_SRUN_SCRIPT = """#!/bin/sh
# Written by Quorum: Snakemake's job step removes SLURM_CONF, without which srun finds no cluster.
if [ -z "$SLURM_CONF" ] && [ -r {conf} ]; then
    export SLURM_CONF={conf}
fi
exec "$(PATH={search_path}; command -v srun)" "$@"
"""

# Snakemake's executor names all its jobs after the run's UUID.
_SNAKEMAKE_JOB_NAME = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$")
# Such as `gpu:2` or `gpu:a100:2`.
_GPUS_IN_GRES = re.compile(r"\bgpu(?::[^:(,]*[^:(,\d][^:(,]*)?:(\d+)")
_SBATCH_FLAG_BY_RESOURCE = {
    "slurm_partition": "partition",
    "slurm_account": "account",
    "qos": "qos",
    "mem_mb": "mem",
    "runtime": "time",
    "gpu": "gpus",
    "gres": "gres",
    "constraint": "constraint",
    "nodes": "nodes",
    "tasks": "ntasks",
    "tasks_per_node": "ntasks-per-node",
}
# Such as `30:00`, `4:00:00` or `2-00:00:00`.
_TIME_LIMIT = re.compile(
    r"(?:(?P<days>\d+)-)?(?:(?P<hours>\d+):)?(?P<minutes>\d+):(?P<seconds>\d+)"
)
_TIMEOUT_S = 60
_QUERY_TIMEOUT_S = 15
# Name|state|time limit|GPUs|cores|memory.
_PARTITION_FORMAT = "%R|%a|%l|%G|%c|%m"


class QueuedJob(NamedTuple):
    """A job in SLURM's queue."""

    state: str
    """SLURM's name of its state, such as `PENDING`."""
    folder: Path


class Partition(NamedTuple):
    """One of SLURM's partitions."""

    name: str
    is_up: bool
    max_runtime_min: float
    """Infinite if there is no limit."""
    gpus_per_node: int
    """The most that one of its nodes has."""
    cores_per_node: int
    """Those of such a node."""
    memory_mb_per_node: int

    def describe(self) -> str:
        """Return its name, with its GPUs if it has any."""
        if self.gpus_per_node:
            return f"{self.name} (GPUs per node: {self.gpus_per_node})"
        return self.name


def check_slurm() -> None:
    """Check that a run can submit its jobs to SLURM.

    Raises:
        InputError: If SLURM is missing.
    """
    if shutil.which("sbatch") is None:
        raise InputError(
            "the SLURM command sbatch was not found",
            "a machine from which jobs can be submitted",
            "log in to the cluster's head node and start the run there or, to run on this "
            "machine, leave out the flag that selects the SLURM profile",
        )


def refuse_queued_jobs(folder: Path) -> None:
    """Check that SLURM has no job that Snakemake submitted from a working directory.

    Raises:
        InputError: If it has.
    """
    folder = folder.resolve()
    active_ids = [slurm_id for slurm_id, job in read_queue().items() if job.folder == folder]
    if active_ids:
        raise InputError(
            f"{len(active_ids)} SLURM jobs of an earlier run are still active in {folder}",
            "no other jobs that write there",
            f"wait until they have ended, or cancel them with: scancel {' '.join(active_ids)}",
        )


def keep_slurm_conf() -> None:
    """Let jobs find a cluster whose configuration is named by SLURM_CONF, as a module may do.

    Snakemake's job step removes that variable before it calls srun. It keeps PATH, so a script
    named srun, which restores the variable, is put first there. Its folder is always a new one,
    because a `.snakemake` that came with a download could hold other programs.

    Raises:
        InputError: If the working directory can't be written as one entry of PATH.
    """
    if not _SLURM_CONF:
        return
    os.environ["SLURM_CONF"] = _SLURM_CONF
    parent = Path(".snakemake").absolute()
    if os.pathsep in str(parent):
        raise InputError(
            f"the path {parent.parent} has a colon, so Quorum can't pass your cluster's "
            "configuration (the environment variable SLURM_CONF) on to the jobs",
            "a working directory without a colon in its path",
            "rename the folder whose name has the colon, or start the run in another directory",
        )
    parent.mkdir(exist_ok=True)
    folder = Path(tempfile.mkdtemp(prefix="slurm_bin_", dir=parent))
    others = os.get_exec_path()
    script = _SRUN_SCRIPT.format(
        conf=shlex.quote(_SLURM_CONF), search_path=shlex.quote(os.pathsep.join(others))
    )
    with atomic_file(folder / "srun") as temporary:
        temporary.write_text(script, encoding="utf-8")
        temporary.chmod(0o755)
    os.environ["PATH"] = os.pathsep.join([str(folder), *others])


def check_gpu_type(resources: Mapping[str, int | float | str | None]) -> None:
    """Check that Snakemake's executor accepts the type of GPU in `gpu_model` or `gres`.

    Raises:
        InputError: If it would refuse the job, perhaps hours into the run.
    """
    for resource in ("gpu_model", "gres"):
        value = str(resources.get(resource) or "")
        if "-" in value:
            raise InputError(
                f"Snakemake's SLURM executor can't request the GPU {value}, because of its hyphen",
                "a GPU name without a hyphen in your SLURM profile's gpu_type or gpu_gres",
                "remove the GPU's type from the profile. Select these GPUs there with "
                "gpu_partition instead, or set gpu_constraint to one of the node features that "
                "`sinfo -o '%P %G %f'` lists",
            )


def check_requests(jobs: Iterable[JobStarted]) -> None:
    """Check that SLURM, if it is installed, has a node for a job of each rule.

    Raises:
        InputError: If no node can run one of them, which SLURM would queue forever, or if
            `check_gpu_type` fails.
    """
    if shutil.which("sbatch"):
        for job in {job.rule: job for job in jobs}.values():
            check_gpu_type(job.resources)
            _refuse_endless_wait(job)


def read_queue() -> dict[str, QueuedJob]:
    """Return the jobs that Snakemake has submitted for this user, by their ID.

    The user's other jobs don't count, such as the one in which Snakemake itself runs. If SLURM
    doesn't respond, the result is empty.
    """
    # A line per job, without a header: ID|state|name|working folder.
    listing = _run(["squeue", "-h", "-r", "--me", "-o", "%i|%T|%j|%Z"])
    rows = (line.split("|", 3) for line in listing.stdout.splitlines())
    return {
        slurm_id: QueuedJob(state, Path(folder))
        for slurm_id, state, name, folder in rows
        if _SNAKEMAKE_JOB_NAME.search(name)
    }


def has_job_ended(job_id: str) -> bool:
    """Return whether SLURM confirms that a job is over, or has requeued it as this very job."""
    if job_id == OWN_JOB_ID:
        return True
    listing = _run(["squeue", "-h", "--all", "-o", "%A"])
    return listing.returncode == 0 and job_id not in listing.stdout.split()


def time_left_s() -> float | None:
    """Return the time until this job's limit; None without one, or if it isn't Snakemake's job."""
    if not OWN_JOB_ID:
        return None
    # Inside Snakemake's job step, SLURM_JOB_NAME no longer holds the job's name.
    listing = _run(["squeue", "-h", "-j", OWN_JOB_ID, "-o", "%L|%j"])
    time_left, _, name = listing.stdout.strip().partition("|")
    left_s = _seconds(time_left)
    return left_s if _SNAKEMAKE_JOB_NAME.search(name) and math.isfinite(left_s) else None


def requeue() -> None:
    """Ask SLURM to end this job, and to put it back into the queue."""
    answer = _run(["scontrol", "requeue", str(OWN_JOB_ID)])
    if answer.returncode > 0:
        LOG.warning(
            "warning: SLURM didn't requeue this job: %s. If the training stops, run your command "
            "again to resume it from its last checkpoint",
            answer.stderr.strip(),
        )


def read_partitions() -> dict[str, Partition]:
    """Return SLURM's partitions by their name; none if SLURM doesn't respond."""
    listing = _run(["sinfo", "--all", "--exact", "-h", "-o", _PARTITION_FORMAT], _QUERY_TIMEOUT_S)
    partitions: dict[str, Partition] = {}
    # A partition has one line per kind of node. That with the most GPUs, then cores, is kept.
    for line in listing.stdout.splitlines():
        name, state, time_limit, gres, cores, memory_mb = line.split("|")
        node = (requested_gpus({"gres": gres}), int(cores), int(memory_mb))
        partition = Partition(name, state == "up", _seconds(time_limit) / 60, *node)
        partitions[name] = max(partitions.get(name, partition), partition)
    return partitions


def read_accounting_limit_min(partition: str, qos: str, account: str) -> float:
    """Return the time limit [min] of a job's QOS, of its partition's QOS, or else of its account.

    An empty QOS or account is the user's default. Without accounting, the limit is infinite.
    """
    limits = dict(_ask_accounting("qos", "format=Name,MaxWall"))
    if not limits:
        return math.inf
    user = getpass.getuser()
    accounts = [[account]] if account else _ask_accounting("user", user, "format=DefaultAccount")
    fields = "format=Account,Partition,DefaultQOS,QOS,MaxWall"
    associations = [
        (of_partition, default_qos, allowed, max_wall)
        for name, of_partition, default_qos, allowed, max_wall in _ask_accounting(
            "association", f"user={user}", fields
        )
        if [name] in accounts and of_partition in ("", partition)
    ]
    # One for this partition goes before one for all.
    _, default_qos, allowed, max_wall = max(associations, default=("", "", "", ""))
    # As in slurmctld, a job without a QOS gets the default, else the only one, else `normal`.
    qos = qos or default_qos or (allowed if allowed in limits else "normal")
    settings = _run(["scontrol", "show", "partition", partition], _QUERY_TIMEOUT_S).stdout
    names = [qos, *re.findall(r"\bQoS=(\S+)", settings)]
    durations = [limits[name] for name in names if limits.get(name)] or [max_wall]
    return min(map(_seconds, durations)) / 60


def requested_gpus(resources: Mapping[str, int | float | str | None]) -> int:
    """Return the number of GPUs that a job requests, by the resource `gpu` or `gres`."""
    gres = str(resources.get("gres", ""))
    by_gres = 1 if gres == "gpu" else sum(int(count) for count in _GPUS_IN_GRES.findall(gres))
    return max(int(resources.get("gpu") or 0), by_gres)


def requested_cores(job: JobStarted) -> int:
    """Return the cores of a job's task, as Snakemake's executor requests them."""
    numbers = {name: value for name, value in job.resources.items() if isinstance(value, int)}
    for_gpus = numbers.get("cpus_per_gpu", 0) * requested_gpus(job.resources)
    requests = (numbers.get("cpus_per_task", 0), for_gpus, job.threads)
    return next(cores for cores in (*requests, 1) if cores > 0)


def gpus_per_node(resources: Mapping[str, int | float | str | None]) -> int:
    """Return how many GPUs per node a job requests, by `gpu` or `gres`.

    Expressions aren't evaluated: they count as no GPU, and as one node.
    """
    numbers = {name: value for name, value in resources.items() if isinstance(value, int)}
    # `gpu` counts the GPUs of all nodes together, and `gres` those of one node.
    by_gpu = math.ceil(numbers.get("gpu", 0) / (numbers.get("nodes") or 1))
    return requested_gpus({"gpu": by_gpu, "gres": resources.get("gres", "")})


def _ask_accounting(*query: str) -> list[list[str]]:
    """Return the rows of `sacctmgr show`; none if the cluster has no accounting."""
    listing = _run(["sacctmgr", "--noheader", "--parsable2", "show", *query], _QUERY_TIMEOUT_S)
    return [] if listing.returncode else [line.split("|") for line in listing.stdout.splitlines()]


def _refuse_endless_wait(job: JobStarted) -> None:
    """Raise an InputError if `sbatch --test-only` says that no node can ever run a job."""
    resources = dict(job.resources)
    if model := resources.get("gpu_model"):
        resources["gpu"] = f"{model}:{resources.get('gpu', 1)}"
    flags = [
        f"--{flag}={resources[resource]}"
        for resource, flag in _SBATCH_FLAG_BY_RESOURCE.items()
        if resources.get(resource)
    ]
    trial = _run(["sbatch", "--test-only", f"--cpus-per-task={job.threads}", *flags, "--wrap=true"])
    if trial.returncode:
        reason = trial.stderr.strip().splitlines()[-1]
        raise InputError(
            f"SLURM can't run {job.rule} with {' '.join(flags)} ({reason})",
            "a partition with suitable nodes and limits",
            "open config.yaml in the folder that you pass as --workflow-profile. Under "
            "`default-resources`, choose another partition, or set `max_runtime` to the "
            "partition's time limit in minutes",
        )


def _seconds(duration: str) -> float:
    """Return one of SLURM's durations, such as 1-00:00:00, in seconds; infinity for any other."""
    match = _TIME_LIMIT.fullmatch(duration)
    if match is None:
        return math.inf
    days, hours, minutes, seconds = (int(part) for part in match.groups(default="0"))
    return ((24 * days + hours) * 60 + minutes) * 60 + seconds


def _run(argv: list[str], timeout_s: float = _TIMEOUT_S) -> subprocess.CompletedProcess[str]:
    """Run one of SLURM's commands. If it is missing or doesn't answer, it counts as failed."""
    try:
        return subprocess.run(argv, capture_output=True, text=True, timeout=timeout_s, check=False)
    except (OSError, subprocess.TimeoutExpired) as error:
        return subprocess.CompletedProcess(argv, returncode=1, stdout="", stderr=str(error))
