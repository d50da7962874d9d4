"""What all rules share: how a job's command is built, its resources, and how a run starts.

A rule names its inputs, outputs and params like its script's flags; everything else follows.
"""

import inspect
import os
import shlex
import sys
from pathlib import Path

from snakemake.io import apply_wildcards, get_wildcard_names, strip_wildcard_constraints

from quorum.core.annotation_settings import annotation_settings
from quorum.core.code_digest import code_digest
from quorum.core.config import (
    FOLDER_DEFAULTS,
    claim_results,
    experiment_names,
    fill_in_path,
    refuse_other_results,
    source_settings,
    type_config,
    validate_config,
)
from quorum.core.errors import InputError
from quorum.core.schema import merge
from quorum.jobs.run_lock import end_on_sigterm, lock_results
from quorum.jobs.run_log import record_run
from quorum.jobs.slurm import gpus_of, refuse_bad_start


def open_config(config: dict) -> tuple:
    """Check the configuration; return its source and where the readers' annotations come from.

    Sweeps are expanded to their experiments. Errors end in one line: Snakemake would show an
    exception with the place in the Snakefile that raised it.
    """
    try:
        type_config(config)
        validate_config(config)
        refuse_other_results(config)
        config["experiments"] = experiment_names(config)
        return source_settings(config), annotation_settings(config)
    except InputError as error:
        sys.exit(f"error: {error}")


def folder_defaults(config: dict):
    """Set the defaults that depend on a folder of images, in place; return their file."""
    # Imported here, because loading the image readers takes seconds.
    from quorum.datasets.folder import default_settings

    try:
        settings = default_settings(config["source"])
    except InputError as error:
        sys.exit(f"error: {error}")
    config.update(merge(config, settings))
    return FOLDER_DEFAULTS


def complete_rules(workflow, results: str):
    """Add what all rules that run their script share, so that no rule has to repeat it.

    The log and benchmark are named after the first output. With the digest of the code, changed
    code triggers a rerun but an edited comment doesn't.
    """
    for step in workflow.rules:
        if "{params.command}" not in (step.shellcmd or ""):
            continue
        output = Path(strip_wildcard_constraints(step.output[0]))
        stem, last, _ = str(output.relative_to(results)).rpartition("}")
        job = Path(step.name, *Path(stem + last).parts[1:]) if last else Path(step.name, step.name)
        step.log_modifier = step.benchmark_modifier = workflow.modifier.path_modifier
        step.set_log(f"<logs>/{job}.log")
        step.benchmark = f"<benchmarks>/{job}.tsv"
        step.conda_env = "../../envs/quorum.yaml"
        for name, value in [*step.params.items()]:
            # A setting with braces, such as a folder's name, isn't filled in like a wildcard.
            if isinstance(value, str) and not get_wildcard_names(value) <= step.wildcard_names:
                setattr(step.params, name, kept(value))
        step.set_params(command=command_of(step), code=code_digest(step.name))


def kept(value):
    """Return a function for `params`, whose result Snakemake doesn't change."""
    return lambda wildcards: value


def command_of(step):
    """Return the function that builds a job's command: a flag per named input, output and param.

    Unnamed items are no flags: files that only have to exist, digests that only trigger reruns.
    Empty values leave the script's default.
    """
    own, has_threads = dict(step.params.items()), step.ruleinfo.threads is not None

    def command(wildcards, input, output, threads, resources):
        given = {"wildcards": wildcards, "threads": threads, "resources": resources}
        flags = dict(input.items())
        for name, value in own.items():
            if callable(value):
                value = value(**{key: given[key] for key in inspect.signature(value).parameters})
            elif isinstance(value, str):
                value = apply_wildcards(value, wildcards)
            flags[name] = value
        if has_threads:
            flags["threads"] = threads
        flags |= {f"out_{name}": files for name, files in output.items()}
        words = [*device_request(resources), *launcher(resources, threads)]
        words += ["python", f"scripts/{step.name}.py"]
        for name, value in flags.items():
            values = value if isinstance(value, list) else [value]
            if value not in ("", None) and values:
                words += [f"--{name.replace('_', '-')}", *(shlex.quote(str(v)) for v in values)]
        return " ".join(words)

    return command


def device_request(resources) -> list[str]:
    """Return the variable that makes a GPU job refuse the CPU, unless the user chose a device."""
    if not gpus_of(resources):
        return []
    device = os.environ.get("QUORUM_DEVICE") or "cuda"
    return [f"QUORUM_DEVICE={shlex.quote(device)}"]


def launcher(resources, threads):
    """Return the launcher of a job: srun for several nodes, otherwise nothing."""
    if not resources.get("mpi"):
        return []
    tasks = f"--ntasks-per-node={resources.tasks // resources.nodes}"
    return [resources.mpi, f"--nodes={resources.nodes}", tasks, f"--cpus-per-task={threads}"]


def num_devices(wildcards, resources):
    """Return the number of GPUs per node for a training; with `mpi`, one per task."""
    if resources.get("mpi"):
        return resources.tasks // resources.nodes
    return max(gpus_of(resources), 1)


def num_nodes(wildcards, resources):
    """Return the number of nodes for a training."""
    return resources.get("nodes", 1)


def grows(amount):
    """Return the memory or time for a job, which grows by `amount` with each attempt."""
    return lambda wildcards, attempt: amount * attempt


def not_recorded(value):
    """Return a param that never triggers a rerun: another server delivers the same files.

    Snakemake doesn't record params that seem to depend on the job's resources.
    """
    return lambda wildcards, resources: value


def joined(*inputs):
    """Return several inputs under one name; some may be functions."""

    def paths(wildcards):
        found = [one(wildcards) if callable(one) else one for one in inputs]
        return [path for one in found for path in ([one] if isinstance(one, str) else one)]

    return paths


def start_run(workflow, config: dict):
    """Log the start of this run, or stop if it would disturb another one."""
    try:
        refuse_bad_start(workflow)
        lock_results(Path(fill_in_path(config, "<results>")))
    except InputError as error:
        sys.exit(f"error: {error}")
    end_on_sigterm()
    record_run(workflow)
    claim_results(config)
