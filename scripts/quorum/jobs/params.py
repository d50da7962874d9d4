"""Small functions for the `params` and `resources` of rules."""

# Snakemake evaluates the signatures of functions in rules, with types that aren't imported here.
from __future__ import annotations

import hashlib
import json
import os
import shlex
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from quorum.core.code_digest import Module, code_digest
from quorum.core.errors import one_line_errors
from quorum.core.extensions import find_script
from quorum.core.paths import PROJECT, portable_path
from quorum.core.registry import Registry
from quorum.core.settings import Settings
from quorum.jobs.allocation_sizes import AllocationSize
from quorum.jobs.slurm import requested_gpus

if TYPE_CHECKING:
    from snakemake.iocontainers import InputFiles, OutputFiles, ResourceList, Wildcards


# Starts each param that stands for code. It shows in Snakemake's reason for a rerun.
_CODE_LABEL = "code_digest="
# As in profiles/default/config.yaml.
_WHOLE_RESOURCE = 1000


def file_flags(wildcards: Wildcards, input: InputFiles, output: OutputFiles) -> str:
    """Return a flag for each named input and output of a job, quoted for the shell.

    The input `samples` becomes `--samples a.csv`, and the output `splits` `--out-splits b.csv`.
    An input without a name only orders the jobs, and an empty one is left out.
    """
    files = dict(input.items()) | {f"out_{name}": paths for name, paths in output.items()}
    return format_flags(**{name: paths for name, paths in files.items() if paths})


def scripts_beside(snakefile: str | Path) -> Callable[[Wildcards, ResourceList], str]:
    """Return a param with the folder `scripts` beside the Snakefile or an extension's rules.smk.

    Like `untracked_flags`, it reruns nothing if Quorum is installed in another place.
    """
    folder = portable_path(Path(snakefile).with_name("scripts"))
    return untracked(lambda wildcards: folder)


def project_file(path: str | Path) -> str:
    """Return the path of one of Quorum's own files, as seen from the working directory.

    Inside a clone it is relative, so that moving the clone reruns nothing.
    """
    return portable_path(PROJECT / path)


def step_code(rule: str, *plugins: str) -> Callable[[Wildcards], str]:
    """Return a param with the digest of a step's code. It reruns the rule when the code changes.

    The digest is only computed if the rule has a job.

    Args:
        rule: The name of the rule, and so of its script.
        plugins: Modules that the step loads by name.
    """
    with one_line_errors():
        script = find_script(rule)
    return lambda wildcards: module_code(script, *plugins)


def module_code(*modules: Module) -> str:
    """Return the digest of `step_code` for any modules, such as an experiment's plugins."""
    with one_line_errors():
        return _CODE_LABEL + code_digest(*modules)


def plugin_modules[PluginT](registry: Registry[PluginT]) -> list[str]:
    """Return the modules of all plugins of one kind, for `step_code`."""
    return list(registry.modules().values())


def files_digest(*folders: Path) -> str:
    """Return a digest of the files in some folders, such as templates.

    As a rule's param, it reruns the rule when one of the files changes.
    """
    digest = hashlib.sha256()
    for folder in folders:
        for path in sorted(folder.rglob("*")):
            if path.is_file():
                digest.update(path.relative_to(folder).as_posix().encode())
                digest.update(path.read_bytes())
    return _CODE_LABEL + digest.hexdigest()[:16]


def as_flags(settings: Settings | None = None, /, **values: object) -> Callable[[Wildcards], str]:
    """Return a param with one flag per setting and value, quoted for the shell.

    `num_folds=5` becomes `--num-folds 5`. Nested settings become JSON. The param is a function,
    because Snakemake would take the braces in a plain text for wildcards.
    """
    flags = format_flags(settings, **values)
    return lambda wildcards: flags


def format_flags(settings: Settings | None = None, /, **values: object) -> str:
    """Return a flag per setting and value, quoted for the shell, such as `--num-folds 5`."""
    fields = settings.to_dict() if settings else {}
    argv = []
    for name, value in (fields | values).items():
        argv += [f"--{name.replace('_', '-')}", *_format_value(value)]
    return shlex.join(argv)


def untracked(param: Callable[[Wildcards], str]) -> Callable[[Wildcards, ResourceList], str]:
    """Return a param whose changes rerun nothing. Snakemake ignores those that take resources."""
    return lambda wildcards, resources: param(wildcards)


def untracked_flags(**values: object) -> Callable[[Wildcards, ResourceList], str]:
    """Return flags whose change reruns nothing, such as another server with the same files."""
    return untracked(as_flags(**values))


def python(wildcards: Wildcards, resources: ResourceList, threads: int) -> str:
    """Return the shell command that starts Python in a job that can use GPUs.

    If the job requests a GPU, the command sets QUORUM_DEVICE to cuda, unless the user has set it,
    so that the job can't fall back to the CPU. On several nodes, the resource `mpi` names a
    launcher such as srun, which starts one process per GPU.
    """
    argv = []
    if requested_gpus(resources):
        device = os.environ.get("QUORUM_DEVICE") or "cuda"
        argv.append(f"QUORUM_DEVICE={shlex.quote(device)}")
    if resources.get("mpi"):
        size = AllocationSize.of(dict(resources.items()))
        argv += [
            resources.mpi,
            f"--nodes={size.num_nodes}",
            f"--ntasks-per-node={size.processes_per_node}",
            f"--cpus-per-task={threads}",
        ]
    return " ".join([*argv, "python"])


def hardware_flags(wildcards: Wildcards, resources: ResourceList, threads: int) -> str:
    """Return the flags that tell a training its threads per process, devices, nodes and memory."""
    size = AllocationSize.of(dict(resources.items()))
    return format_flags(
        threads=max(threads // size.processes_per_task, 1),
        devices=size.processes_per_node,
        nodes=size.num_nodes,
        memory_mb=resources.mem_mb,
    )


def per_attempt(amount: int) -> Callable[[Wildcards, int], int]:
    """Return a job's memory, which grows by `amount` each time that it is retried."""
    return lambda wildcards, attempt: amount * attempt


def share_among(num_jobs: int) -> int:
    """Return a job's share of a resource that so many jobs may use at once; 0 sets no limit."""
    return _WHOLE_RESOURCE // num_jobs if num_jobs else 0


def _format_value(value: object) -> list[str]:
    """Return a flag's value as arguments: a mapping as JSON, and a list as one per item."""
    if isinstance(value, Settings):
        value = value.to_dict()
    if isinstance(value, dict):
        return [json.dumps(value, sort_keys=True)]
    if isinstance(value, list | tuple):
        return [str(item) for item in value]
    return [str(value)]
