"""A workflow that `snakedeploy` has set up, and that runs like a clone.

Its Snakefile reads config/config.yaml, and imports Quorum as a module with that `config`. Snakemake
would merge the default study into every other one, and skip Quorum's `onstart` and `onsuccess`.
"""

from pathlib import Path
from typing import TYPE_CHECKING

from quorum.core.errors import InputError
from quorum.core.paths import CONFIG
from quorum.core.yaml_files import Block
from quorum.jobs.config_files import read_config_file
from quorum.jobs.precedence import DEFAULT_STUDY, has_other_source
from quorum.jobs.snakemake_internals import (
    all_config_files,
    become_main_snakefile,
    has_importers_config,
    is_imported_unchanged,
)

if TYPE_CHECKING:
    from snakemake_interface_executor_plugins.workflow import WorkflowExecutorInterface

_DEPLOYED_STUDY = Path("config", "config.yaml")
# `snakedeploy` copies all of `config`, but these are read from the package.
_PACKAGED_FILES = ("folder.yaml", "datasets.yaml", "papers/*.yaml", "published/*.yaml")


def adopt_deployment(workflow: WorkflowExecutorInterface, config: Block) -> Path:
    """Let a deployed workflow run like a clone, and return the file of the default study.

    If it is deployed, `config` only keeps what `--configfile` and `--config` give.

    Raises:
        InputError: If a deployed study would get other settings than in a clone.
    """
    if not has_importers_config(workflow):
        return DEFAULT_STUDY
    if not is_imported_unchanged(workflow, _DEPLOYED_STUDY):
        _refuse_mixed_studies(all_config_files(workflow), config)
        return DEFAULT_STUDY
    _refuse_ignored_edits()
    become_main_snakefile(workflow)
    return _DEPLOYED_STUDY if _DEPLOYED_STUDY.is_file() else DEFAULT_STUDY


def _refuse_ignored_edits() -> None:
    folder = _DEPLOYED_STUDY.parent
    for copy in (path for pattern in _PACKAGED_FILES for path in sorted(folder.glob(pattern))):
        original = CONFIG / copy.relative_to(folder)
        if not original.is_file() or read_config_file(copy) != read_config_file(original):
            raise InputError(
                f"{copy} differs from the installed Quorum's files, so your changes would be "
                "ignored: a workflow that was set up with snakedeploy only reads the installed "
                "files",
                "an unchanged copy of that file, or none",
                "delete your copy, and put your settings into the config file that you run with. "
                "To edit Quorum's own files, work in a git clone of Quorum instead",
            )


def _refuse_mixed_studies(files: list[Path], config: Block) -> None:
    """Stop if a Snakefile with settings of its own has also merged in the default study."""
    if _DEPLOYED_STUDY in files and (len(files) > 1 or has_other_source(config)):
        raise InputError(
            f"your Snakefile merges the default study, {_DEPLOYED_STUDY}, into another study (the "
            "config that you chose), so the settings of the two would be mixed",
            "only the settings of the config that you chose",
            f'delete the line `configfile: "{_DEPLOYED_STUDY}"` from your Snakefile',
        )
