"""What the Snakefile does as it is read, before the first job, and after the last.

Like all that the Snakefile imports, it needs only Snakemake's own dependencies and pandas.
"""

import atexit
import contextlib
import functools
import gc
import os
import shutil
import signal
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path
from types import FrameType
from typing import TYPE_CHECKING

import psutil
from snakemake.io import local
from snakemake.shell import shell

from quorum.core.advice import DEPLOYED_BY
from quorum.core.code_digest import save_code_summaries
from quorum.core.errors import InputError, one_line_errors
from quorum.core.saved_listings import IN_JOB
from quorum.core.terminal import say
from quorum.core.user_code import allow_classes
from quorum.core.yaml_files import Block
from quorum.data.samples.project_key import require_key_of
from quorum.data.samples.saved_shards import reset_shared_times
from quorum.jobs.allocation_sizes import per_node_request
from quorum.jobs.console import other_study_lines, outcome_lines
from quorum.jobs.deployment import adopt_deployment
from quorum.jobs.edited_files import keep_edits, report_edits
from quorum.jobs.environment import (
    CONDA_SHELL_PREFIX,
    check_extension_packages,
    check_job_packages,
    explaining_missing_packages,
    link_installed_package,
    set_job_environment,
)
from quorum.jobs.locks import register_run, wait_for_leftover_jobs
from quorum.jobs.params import hardware_flags
from quorum.jobs.precedence import (
    check_named_files,
    command_line_warnings,
    default_study_warnings,
    study_name,
    with_command_line,
    with_default_study,
)
from quorum.jobs.profiles import ClusterSite
from quorum.jobs.results_folder import claim_results, records_mark, refuse_other_results
from quorum.jobs.slurm import check_gpu_type, check_slurm, keep_slurm_conf
from quorum.jobs.snakemake_internals import (
    before_replacing,
    change_resources,
    check_major_version,
    command_line_files,
    command_line_settings,
    command_line_targets,
    default_resources,
    due_outputs,
    forced_outputs,
    has_own_config,
    ignores_params,
    in_module_folders,
    is_dry_run,
    is_module,
    keeps_temporary_files,
    only_touches,
    rule_resources,
    rules_with_param,
    use_folders,
)
from quorum.jobs.status import StartedJob
from quorum.jobs.stored_results import prepare_store, store_outputs
from quorum.jobs.study import Study
from quorum.learning.training.saved_models import REPLACING

if TYPE_CHECKING:
    from snakemake_interface_executor_plugins.workflow import WorkflowExecutorInterface

# Snakemake imports this module as it begins to read the Snakefile.
_STARTED_S = time.time()
_READ_LOGS_EVERY_S = 5.0


def load_study(workflow: WorkflowExecutorInterface, config: Block) -> Study:
    """Validate Snakemake's `config`. If no study was given, config/config.yaml is added to it."""
    # Garbage collections then skip the packages that Snakemake has imported.
    gc.freeze()
    if not workflow.is_main_process:
        IN_JOB.set()
    with one_line_errors(), explaining_missing_packages():
        check_major_version()
        default_study = adopt_deployment(workflow, config)
        if not has_own_config(workflow):
            config.update(with_default_study(config, default_study))
        files = command_line_files(workflow)
        check_named_files(files, config, default_study)
        content = with_command_line(config, files, command_line_settings(workflow))
        study = Study.from_config(content, name=study_name(files))
        if is_module(workflow):
            study = in_module_folders(workflow, study)
        refuse_other_results(study.config.results, study.config.source)
        if workflow.is_main_process:
            require_key_of(study.config.results)
            reset_shared_times(study.config.results)
        # Not in `start_run`, which `--delete-all-output` and `--no-hooks` skip.
        if workflow.is_main_process and not is_dry_run(workflow):
            store_outputs(study.config)
            _protect_edits(workflow, study.config.results)
    use_folders(workflow, study)
    return study


def load_site(workflow: WorkflowExecutorInterface) -> ClusterSite:
    """Return the cluster that the profile and the command line describe."""
    of_rule = functools.partial(rule_resources, workflow)
    return ClusterSite.parse(default_resources(workflow), of_rule)


def records_input(workflow: WorkflowExecutorInterface, study: Study) -> Callable[[object], object]:
    """Return the input function for a study's `records_mark`. It warns if records are ignored."""

    @functools.cache
    def mark() -> object:
        if workflow.is_main_process and ignores_params(workflow) and not is_imported:
            say(
                "warning: without `params` in --rerun-triggers, this run doesn't notice changed "
                "settings, or images and masks that were added or corrected, so it may keep "
                "outdated results. Add `params` to that Snakemake flag, or leave the flag out",
                file=sys.stderr,
            )
        # Jobs that exchange their files through a bucket have no store to fall back on.
        if workflow.storage_settings.default_storage_provider:
            return []
        with one_line_errors():
            return local(str(records_mark(study.config.results)))

    is_imported = is_module(workflow)
    return lambda wildcards: mark()


def study_warnings(workflow: WorkflowExecutorInterface, study: Study) -> list[str]:
    """Return what to know before the first job, such as settings without effect."""
    if not workflow.is_main_process:
        return []
    command_line = command_line_settings(workflow)
    with one_line_errors():
        warnings = command_line_warnings(study, command_line)
        if not has_own_config(workflow):
            warnings += default_study_warnings(study, command_line)
    return warnings


def prepare_jobs(workflow: WorkflowExecutorInterface, study: Study) -> None:
    """Let the jobs find Python, Quorum and the user's classes."""
    with one_line_errors():
        set_job_environment()
        allow_classes(study.named_classes())
    methods = _deployment_methods(workflow)
    os.environ[DEPLOYED_BY] = " ".join(sorted(methods)).lower().replace("_", "-")
    if "CONDA" in methods:
        link_installed_package()
        shell.prefix(CONDA_SHELL_PREFIX)


def request_gpus_per_node(workflow: WorkflowExecutorInterface) -> None:
    """Give each node of a training the same GPUs and tasks. Call it after the last rule."""
    with one_line_errors():
        site = load_site(workflow)
        for rule in rules_with_param(workflow, hardware_flags):
            change_resources(workflow, rule, per_node_request(site.resources_of(rule)))


def start_run(workflow: WorkflowExecutorInterface, study: Study) -> None:
    """Claim the results folders before the first job, or stop if the run wouldn't be safe."""
    configs = [included.config for included in study.with_paper_studies()]
    executor = workflow.executor_plugin.name
    with one_line_errors():
        check_test_set_is_logged(workflow, study)
        if executor in ("local", "slurm") and not _deployment_methods(workflow):
            check_job_packages()
            check_extension_packages(study.extension_packages())
        if executor == "slurm":
            keep_slurm_conf()
            check_slurm()
            check_gpu_type(load_site(workflow).gpu_resources())
        allow_classes(study.named_classes(command_line_targets(workflow)))
        wait_for_leftover_jobs(Path(), wait_s=0)
        register_run(config.results for config in configs)
        for config in configs:
            claim_results(config.results, config.source)
            if not only_touches(workflow):
                prepare_store(config.results, due_outputs(workflow), forced_outputs(workflow))
    if executor != "local":
        logs = [Path(config.pathvars.resolve("<logs>")) for config in configs]
        threading.Thread(target=_show_replacements, args=(logs,), daemon=True).start()
    save_code_summaries()
    end_on_sigterm()


def finish_run(workflow: WorkflowExecutorInterface, study: Study) -> list[str]:
    """Remove leftover images, unless `--notemp` keeps them; return the lines on the outcome."""
    if not keeps_temporary_files(workflow):
        for included in study.with_paper_studies():
            _remove_leftover_images(included)
    return other_study_lines(study, Path()) + outcome_lines(study.config.results, _STARTED_S)


def check_test_set_is_logged(workflow: WorkflowExecutorInterface, study: Study) -> None:
    """Check that an access to the test set would be logged.

    Raises:
        InputError: If the study opens the test set, and its jobs share no disk.
    """
    shared = {usage.name for usage in workflow.storage_settings.shared_fs_usage}
    if study.config.judge_fifth_reader.opens_test_set and "INPUT_OUTPUT" not in shared:
        raise InputError(
            "you asked for an evaluation on the test set (judge_fifth_reader.opens_test_set is "
            "true), but with this Snakemake profile the jobs share no disk, so this use of the "
            "test set would not be logged in results/freeze_plan/test_set_accesses",
            "a shared disk, because Quorum keeps a log of every use of the test set",
            "set opens_test_set to false while you train with this profile. Afterwards, set it to "
            "true and run again without the profile",
        )


def end_on_sigterm() -> None:
    """Let SIGTERM end a run with its jobs, as Ctrl-C does. A training first writes a checkpoint.

    Snakemake's own handler waits for a lock, and never gets it if the signal comes while the same
    thread holds it. It would also wait hours for a cluster's jobs.
    """
    signal.signal(signal.SIGTERM, _terminate_jobs)


def _protect_edits(workflow: WorkflowExecutorInterface, results: Path) -> None:
    copies: dict[Path, Path] = {}
    before_replacing(workflow, lambda outputs: copies.update(keep_edits(results, outputs)))
    atexit.register(lambda: report_edits(copies, were_remade=not only_touches(workflow)))


def _show_replacements(log_folders: list[Path]) -> None:
    """Keep printing which models a cluster's jobs replace, as their output only reaches logs."""
    jobs: dict[Path, StartedJob] = {}
    while True:
        for log in (log for folder in log_folders for log in folder.glob("*/*/fold*.log")):
            job = jobs.setdefault(log, StartedJob(log.parents[1].name, log.stem, log, _STARTED_S))
            for line in job.new_warnings():
                if line.startswith(REPLACING):
                    say(line, file=sys.stderr)
        time.sleep(_READ_LOGS_EVERY_S)


def _terminate_jobs(signal_number: int, frame: FrameType | None) -> None:
    """Handle SIGTERM: terminate all child processes, then stop Snakemake as Ctrl-C would."""
    # The program `timeout` sends the signal twice.
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    for job in psutil.Process().children(recursive=True):
        with contextlib.suppress(psutil.NoSuchProcess):
            job.terminate()
    raise KeyboardInterrupt


def _deployment_methods(workflow: WorkflowExecutorInterface) -> set[str]:
    return {method.name for method in workflow.deployment_settings.deployment_method}


def _remove_leftover_images(study: Study) -> None:
    """Remove the images of a run that was killed after making their samples."""
    source = study.config.source
    if source.keep_dicom or source.series_rule not in ("simulate_images", "download_images"):
        return
    results = study.config.results
    for shard in results.glob("make_samples/shard*.h5"):
        images = results / source.series_rule / shard.stem
        if images.is_dir():
            report_edits(keep_edits(results, {images: None}), were_remade=False)
            shutil.rmtree(images)
