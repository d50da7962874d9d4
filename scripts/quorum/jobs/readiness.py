"""The checks of `quorum doctor`. None needs the extra `train`, and none changes anything."""

import importlib.util
import math
import os
import platform
import shutil
import threading
from collections import defaultdict
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path

from quorum.core import advice
from quorum.core.errors import InputError
from quorum.core.http import HttpClient, TransferError
from quorum.data.download.buckets import MAIN_BUCKET, url_of_bucket
from quorum.data.samples.source import SourceConfig
from quorum.jobs.call import SnakemakeCall
from quorum.jobs.dry_run import DryRunError, plan_run
from quorum.jobs.events import JobStarted
from quorum.jobs.profiles import Profile, ResourceValues
from quorum.jobs.slurm import Partition, check_gpu_type, gpus_per_node, read_partitions
from quorum.jobs.study import Study

BUCKET_TIMEOUT_S = 5.0

# ASSUME: a disk with less counts as full. The default study keeps 0.1 GB, and peaks higher.
_MIN_FREE_GB = 1.0
# Not all of the extra `train`, but no run starts without these.
_TRAINING_MODULES = ("snakemake", "pylidc", "idc_index_data", "lightning_fabric")
_START_BYTES = 1000


class Level(StrEnum):
    """How much a check's outcome matters."""

    OK = "ok"
    WARNING = "warning"
    """The run works, but slowly, or another study wouldn't."""
    ERROR = "error"
    """The run would stop."""


@dataclass(frozen=True)
class MachineCheck:
    """What was found out about one part of the machine. Every fault has a remedy."""

    subject: str
    outcome: str
    level: Level = Level.OK
    remedy: str | None = None

    def __str__(self) -> str:
        line = f"{self.level:<9}{self.subject:<8}{self.outcome}"
        return f"{line}; to fix it, {self.remedy}" if self.remedy else line


def check_python(*, must_train: bool) -> MachineCheck:
    """Check that this Python has the packages that run a study, and report its version.

    Missing packages are an error if `must_train`, and otherwise a warning.
    """
    python = f"{platform.python_version()} on {platform.system()} {platform.machine()}"
    missing = [name for name in _TRAINING_MODULES if importlib.util.find_spec(name) is None]
    if not missing:
        return MachineCheck("Python", python)
    return MachineCheck(
        "Python",
        f"{python} can't run studies without {', '.join(missing)}",
        _level(stops_run=must_train),
        "go to your clone of Quorum's repository, on Linux or macOS, and run: pip install "
        '".[train]"',
    )


def check_torch(profile: Profile | None) -> list[MachineCheck]:
    """Check torch's build against the driver and the GPUs, of this machine or of a cluster."""
    try:
        from quorum.learning.training import devices
    except (ImportError, OSError) as error:
        remedy = "install it again: pip install --force-reinstall torch"
        return [MachineCheck("torch", f"can't be imported ({error})", Level.ERROR, remedy)]

    machine = devices.inspect_machine()
    software = MachineCheck("torch", devices.describe_software(machine))
    requested = os.environ.get("QUORUM_DEVICE") or "auto"
    if requested not in devices.DEVICE_CHOICES:
        remedy = f"set it to one of {', '.join(devices.DEVICE_CHOICES)}"
        return [
            software,
            MachineCheck("GPUs", f"QUORUM_DEVICE is {requested!r}", Level.ERROR, remedy),
        ]
    if requested == "cpu":
        return [software, MachineCheck("GPUs", "not used, because QUORUM_DEVICE is cpu")]
    if devices.wants_apple_gpu(machine, requested):
        return [software, _check_apple_gpu(devices.find_apple_gpu_problem(machine), requested)]

    problem = devices.find_gpu_problem(machine)
    has_hardware = bool(machine.driver or machine.gpus)
    submits_gpu_jobs = profile is not None and _submits_gpu_jobs(profile)
    must_use_gpu = requested == "cuda" or submits_gpu_jobs
    if problem is None:
        gpus = MachineCheck("GPUs", ", ".join(gpu.name for gpu in machine.gpus))
    elif submits_gpu_jobs and machine.toolkit and not has_hardware:
        # Probably a cluster's head node: torch is built for GPUs, but only other nodes have any.
        trial = "srun --partition PARTITION --gpus 1 quorum doctor"
        gpus = MachineCheck("GPUs", f"none on this node; check a node's driver with: {trial}")
    elif must_use_gpu or has_hardware:
        effect = "jobs that ask for one will stop" if must_use_gpu else "jobs will use the CPU"
        level = _level(stops_run=must_use_gpu)
        gpus = MachineCheck("GPUs", f"{problem}, so {effect}", level, devices.GPU_REMEDY)
    else:
        gpus = MachineCheck("GPUs", "none that Quorum can use; jobs will use the CPU")
    return [software, gpus]


def check_disk(results: Path, budget_gb: float | None) -> MachineCheck:
    """Check that a results folder, which needn't exist yet, can be written and has space."""
    results = results.absolute()
    folder = next(path for path in (results, *results.parents) if path.exists())
    move = "choose another folder with the setting pathvars.results"
    if not (folder.is_dir() and os.access(folder, os.W_OK)):
        remedy = f"change its permissions, or {move}"
        return MachineCheck("disk", f"{folder} isn't a writable folder", Level.ERROR, remedy)

    free_gb = shutil.disk_usage(folder).free / 1e9
    outcome = f"{free_gb:.1f} GB free in {folder}"
    remedy = f"free some space, or {move}; `{advice.command('plan')}` estimates the need"
    if free_gb < _MIN_FREE_GB:
        return MachineCheck("disk", outcome, Level.ERROR, remedy)
    if budget_gb is not None and free_gb < budget_gb:
        outcome += f", less than source.disk_budget_gb ({budget_gb:g})"
        return MachineCheck("disk", outcome, Level.WARNING, remedy)
    return MachineCheck("disk", outcome)


def check_servers(study: Study) -> list[MachineCheck]:
    """Check the servers that a study and its papers download from; if none, the bucket."""
    checks = []
    for related in study.with_paper_studies():
        source = related.config.source
        if source.download_url and not source.root:
            checks.append(_check_file(source.download_url))
        elif source.series_rule == "download_images":
            checks.append(check_bucket(source))
    return list(dict.fromkeys(checks)) or [check_bucket(study.config.source)]


def check_bucket(source: SourceConfig) -> MachineCheck:
    """Check that the Imaging Data Commons' bucket, or the study's mirror of it, can be listed."""
    if source.kind == "tcia":
        return MachineCheck("bucket", "not checked: this study downloads from TCIA")
    url = url_of_bucket(MAIN_BUCKET, source.endpoint)
    problem = _find_server_problem(f"{url}?list-type=2&max-keys=1", is_listing=True)
    if problem is None:
        return MachineCheck("bucket", f"{url} answers")
    is_needed = source.series_rule == "download_images"
    outcome = f"{url} can't be listed ({problem})"
    if not is_needed:
        outcome += "; only studies that download need it"
    remedy = "check the network and HTTPS_PROXY, or set source.endpoint to a mirror"
    return MachineCheck("bucket", outcome, _level(stops_run=is_needed), remedy)


def check_partitions(profile: Profile, *, is_used: bool) -> list[MachineCheck]:
    """Check that SLURM has the partitions that a profile names, with their GPUs and time.

    Args:
        profile: A profile for SLURM.
        is_used: Whether the run uses it. If not, no fault is an error.
    """
    level = _level(stops_run=is_used)
    if shutil.which("sinfo") is None:
        if not is_used:
            return [MachineCheck("SLURM", "not installed; jobs will run on this machine")]
        remedy = "log in to the cluster's head node, or run without the profile for SLURM"
        return [MachineCheck("SLURM", "the command sinfo was not found", level, remedy)]
    partitions = read_partitions()
    if not partitions:
        remedy = "try `sinfo` yourself, and ask the cluster's administrator"
        return [MachineCheck("SLURM", "sinfo doesn't answer, or lists no partition", level, remedy)]

    try:
        for resources in profile.resources().values():
            check_gpu_type(resources)
    except InputError as error:
        return [MachineCheck("SLURM", str(error), level)]

    rules_by_problem = defaultdict(list)
    for rule, resources in profile.resources().items():
        if problem := _find_partition_problem(resources, partitions):
            rules_by_problem[problem].append(rule)
    if not rules_by_problem:
        return [MachineCheck("SLURM", f"the partitions fit {profile.path}")]
    choices = ", ".join(partition.describe() for partition in partitions.values())
    return [
        MachineCheck(
            "SLURM",
            problem,
            level,
            f"correct the resources of {', '.join(rules)} in {profile.path}; "
            f"the partitions are {choices}",
        )
        for problem, rules in rules_by_problem.items()
    ]


def check_time_limits(call: SnakemakeCall, profile: Profile) -> list[MachineCheck]:
    """Return a check for each time limit that is too short for a run's jobs, or for their retries.

    SLURM queues such a job forever. The rules have times of their own, so dry runs are asked.
    """
    partitions = read_partitions()
    if all(math.isinf(partition.max_runtime_min) for partition in partitions.values()):
        return []
    for attempt in sorted({1, 1 + profile.num_retries}):
        try:
            groups = plan_run(call, attempt).submitted_groups()
        except DryRunError:
            remedy = f"run `{advice.command('plan')}` with the same flags, and correct its error"
            outcome = "the jobs' times are not checked, because a dry run fails"
            return [MachineCheck("SLURM", outcome, Level.WARNING, remedy)]
        checks = [_check_time(group, attempt, partitions, profile) for group in groups]
        if faults := [check for check in checks if check is not None]:
            return list(dict.fromkeys(faults))
    return []


def _check_time(
    group: list[JobStarted], attempt: int, partitions: dict[str, Partition], profile: Profile
) -> MachineCheck | None:
    """Return the fault if a job asks for more time than its partitions allow. Retries only warn."""
    requested = str(group[0].resources.get("slurm_partition"))
    # The rules of a group run one after the other.
    runtimes = [job.resources.get("runtime") for job in group]
    runtime_min = sum(minutes for minutes in runtimes if isinstance(minutes, int))
    named = [partitions[name] for name in requested.split(",") if name in partitions]
    limit_min = max((partition.max_runtime_min for partition in named), default=math.inf)
    if runtime_min <= limit_min:
        return None
    rules = " with ".join(job.rule for job in group)
    job = rules if attempt == 1 else f"the last retry of {rules}"
    return MachineCheck(
        "SLURM",
        f"{job} asks for {runtime_min} minutes, but the partition {requested} allows {limit_min:g}",
        _level(stops_run=attempt == 1),
        f"set `max_runtime: {limit_min // len(group):g}` or another partition in {profile.path}",
    )


def _check_file(url: str) -> MachineCheck:
    """Check that the download of a data set's one file starts."""
    problem = _find_server_problem(url, is_listing=False)
    if problem is None:
        return MachineCheck("server", f"{url} answers")
    remedy = "check the network and HTTPS_PROXY, or name a copy in source.root"
    return MachineCheck("server", f"{url} can't be downloaded ({problem})", Level.ERROR, remedy)


def _check_apple_gpu(problem: str | None, requested: str) -> MachineCheck:
    """Return the check of Apple's GPU. A problem is an error only if `mps` was requested."""
    if problem is None:
        return MachineCheck("GPUs", "Apple's GPU")
    level = _level(stops_run=requested == "mps")
    return MachineCheck("GPUs", problem, level, "update macOS, or set QUORUM_DEVICE=cpu")


def _level(*, stops_run: bool) -> Level:
    return Level.ERROR if stops_run else Level.WARNING


def _submits_gpu_jobs(profile: Profile) -> bool:
    return profile.uses_slurm and any(map(gpus_per_node, profile.resources().values()))


def _find_partition_problem(
    resources: ResourceValues, partitions: dict[str, Partition]
) -> str | None:
    """Return why none of the partitions that a rule names can run it; None if one can."""
    if "slurm_partition" not in resources:
        return None
    num_gpus = gpus_per_node(resources)
    runtime = resources.get("runtime")
    runtime_min = runtime if isinstance(runtime, int) else 0
    problems = []
    for name in str(resources["slurm_partition"]).split(","):
        partition = partitions.get(name)
        if partition is None:
            problems.append(f"there is no partition {name}")
        elif not partition.is_up:
            problems.append(f"the partition {name} is not up")
        elif num_gpus > partition.gpus_per_node:
            problems.append(f"no node of the partition {name} has the GPUs asked for ({num_gpus})")
        elif runtime_min > partition.max_runtime_min:
            limit = f"{partition.max_runtime_min:g} minutes"
            problems.append(f"the partition {name} allows {limit}, not {runtime_min}")
        else:
            return None
    return ", and ".join(problems)


def _find_server_problem(url: str, *, is_listing: bool) -> str | None:
    """Read the start of a file or of a bucket's listing; return why that fails, or None.

    The request runs in a thread that we stop waiting for after `BUCKET_TIMEOUT_S`, because a
    socket's own timeout doesn't cover the DNS lookup.
    """
    client = HttpClient(stall_s=2 * BUCKET_TIMEOUT_S, attempts=1)
    # The thread appends one outcome: the problem, or None after a success.
    outcomes: list[str | None] = []

    def ask() -> None:
        try:
            start = client.read_start(url, _START_BYTES)
            is_wrong = is_listing and b"ListBucketResult" not in start
            outcomes.append("the response isn't a bucket listing" if is_wrong else None)
        except (TransferError, OSError) as error:
            outcomes.append(str(error).removeprefix(f"{url} "))

    thread = threading.Thread(target=ask, daemon=True)
    thread.start()
    thread.join(BUCKET_TIMEOUT_S)
    return outcomes[0] if outcomes else f"no answer in {BUCKET_TIMEOUT_S:g} s"
