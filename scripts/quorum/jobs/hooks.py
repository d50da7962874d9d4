"""What the Snakefile does as it is read, before the first job, and after the last.

Of Snakemake's `workflow`, this module only reads what the stable interface for plugins declares.
The rest is in `snakemake_internals`.
"""

import gc
import os
import shutil
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from quorum.core.advice import STARTED_BY
from quorum.core.code_digest import save_code_summaries
from quorum.core.errors import InputError, one_line_errors
from quorum.core.extensions import find_extensions
from quorum.core.files import check_rule_folders
from quorum.core.paths import PACKAGE, PROJECT
from quorum.core.yaml_files import Block
from quorum.jobs.console import other_study_lines, outcome_lines
from quorum.jobs.locks import end_on_sigterm, lock_results, mark_run
from quorum.jobs.profiles import Site
from quorum.jobs.results_folder import claim_results, refuse_other_results
from quorum.jobs.slurm import check_gpu_type, check_slurm, keep_slurm_conf
from quorum.jobs.snakemake_internals import check_snakemake_version, default_resources
from quorum.jobs.study import Study

if TYPE_CHECKING:
    from snakemake_interface_executor_plugins.workflow import WorkflowExecutorInterface


JOB_VARIABLES = {
    STARTED_BY: "snakemake",
    # Some shared file systems refuse HDF5's locks, or wait for them forever. We don't need them:
    # a shard is written under a temporary name, and renamed once it is complete.
    "HDF5_USE_FILE_LOCKING": "FALSE",
    # By default, a thread that waits for the others keeps its core busy. If another program needs
    # that core, training takes three times as long.
    "OMP_WAIT_POLICY": "PASSIVE",
    # By default, glibc hands each large array back to the system, which clears it for the next.
    "MALLOC_MMAP_THRESHOLD_": str(32 << 20),
    "MALLOC_TRIM_THRESHOLD_": str(256 << 20),
    # By default, pydantic searches all installed packages for plugins as each job starts.
    "PYDANTIC_DISABLE_PLUGINS": "__all__",
}


def load_study(config: Block, overrides: Block | None = None) -> Study:
    """Validate Snakemake's `config`, and set the environment variables that jobs inherit.

    `overrides` is the part of it that the user gave for this run; by default all of it.
    """
    # Garbage collections then skip the packages that Snakemake has imported.
    gc.freeze()
    with one_line_errors():
        check_snakemake_version()
        study = Study.from_config(config, overrides)
        refuse_other_results(study.config.results, study.config.source)
        _set_job_environment()
    return study


def start_run(workflow: "WorkflowExecutorInterface", study: Study) -> None:
    """Lock the results folders before the first job, or stop if the run wouldn't be safe."""
    with one_line_errors():
        check_test_set_is_logged(workflow, study)
        if workflow.executor_plugin.name == "slurm":
            keep_slurm_conf()
            check_slurm()
            check_gpu_type(Site.parse(default_resources(workflow)).gpu_resources())
        for each in [study, *study.paper_studies.ready.values()]:
            lock_results(each.config.results)
            claim_results(each.config.results, each.config.source)
            check_rule_folders(each.config.results)
        mark_run()
    save_code_summaries()
    end_on_sigterm()


def finish_run(study: Study) -> list[str]:
    """Remove leftover images, and return the lines that tell the user the outcome."""
    for each in [study, *study.paper_studies.ready.values()]:
        _remove_leftover_images(each)
    return other_study_lines(study, Path()) + outcome_lines(study.config.results)


def _set_job_environment() -> None:
    """Set the environment variables that jobs inherit: `JOB_VARIABLES`, PATH and PYTHONPATH."""
    for name, value in JOB_VARIABLES.items():
        os.environ.setdefault(name, value)
    # Jobs use the Python that runs Snakemake, even if its environment isn't activated. The
    # environment of `--sdm conda` still comes first.
    _prepend_to("PATH", Path(sys.executable).parent)
    # An extension's scripts are apart from the packages that they import.
    for extension in find_extensions():
        extension.make_importable()
        _prepend_to("PYTHONPATH", extension.folder)
    is_clone = PACKAGE.is_relative_to(PROJECT)
    if is_clone:
        _prepend_to("PYTHONPATH", PACKAGE.parent)


def _prepend_to(variable: str, folder: Path) -> None:
    entries = os.environ.get(variable, "").split(os.pathsep)
    others = [entry for entry in entries if entry and entry != str(folder)]
    os.environ[variable] = os.pathsep.join([str(folder), *others])


def check_test_set_is_logged(workflow: "WorkflowExecutorInterface", study: Study) -> None:
    """Check that an access to the test set would be logged.

    Raises:
        InputError: If the study opens the test set, and its jobs share no disk.
    """
    shared = {usage.name for usage in workflow.storage_settings.shared_fs_usage}
    if study.config.judge_fifth_reader.opens_test_set and "INPUT_OUTPUT" not in shared:
        raise InputError(
            "judge_fifth_reader.opens_test_set is true but the jobs share no disk, so this "
            "access to the test set would not be logged in results/freeze_plan/test_set_accesses",
            "a shared disk for runs that use the test set",
            "train the models here, then open the test set in a run without the profile",
        )


def _remove_leftover_images(study: Study) -> None:
    """Remove the images of a run that was killed after making their samples."""
    source = study.config.source
    if source.keep_dicom or source.series_rule not in ("simulate_images", "download_images"):
        return
    results = study.config.results
    for shard in results.glob("make_samples/shard*.h5"):
        images = results / source.series_rule / shard.stem
        if images.is_dir():
            shutil.rmtree(images)
