"""All that Quorum reads of Snakemake's `workflow`, and its one patch, `before_replacing`.

If a release of Snakemake repeats more jobs than the tested ones, these find their results in the
store (`quorum.core.store`), so no download or training depends on this module.
"""

import copy
import importlib.metadata
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from packaging.version import Version

from quorum.core.errors import InputError, one_line_errors

if TYPE_CHECKING:
    from quorum.jobs.study import Study

_TESTED_MAJOR = 9


def check_major_version() -> None:
    """Raise an `InputError` if Snakemake has a later major version than the tested ones."""
    version = Version(importlib.metadata.version("snakemake"))
    if version.major > _TESTED_MAJOR:
        raise InputError(
            f"Quorum wasn't tested with Snakemake {version}, which may delete or repeat results "
            "unexpectedly",
            f"Snakemake {_TESTED_MAJOR}",
            f"run: pip install 'snakemake<{_TESTED_MAJOR + 1}'",
        )


def before_replacing(workflow: Any, action: Callable[[dict[Path, float | None]], None]) -> None:
    """Call a function before a job deletes or touches its outputs, or `--delete-all-output` does.

    It gets the outputs, each with the time that Snakemake has recorded for it, if any.

    This wraps two methods of the class `DAG`, because Snakemake has no hook for it. `onstart`
    misses a draft that is edited while the networks train, and a job's script starts too late.
    """
    from snakemake.dag import DAG

    register_running, clean = DAG.register_running, DAG.clean

    def act(outputs: Iterable[Any]) -> None:
        records = {Path(path): workflow.persistence.metadata(path) for path in outputs}
        with one_line_errors():
            action({path: record and record.endtime for path, record in records.items()})

    def act_and_register(dag: DAG, jobs: Any) -> None:
        # A group of jobs hides the files that its members pass to each other.
        members = (each for job in jobs for each in (job.jobs if job.is_group() else [job]))
        act(path for job in members for path in job.output)
        register_running(dag, jobs)

    def act_and_clean(dag: DAG, only_temp: bool, dryrun: bool) -> object:
        act(path for job in dag.jobs for path in job.output if path.is_temp or not only_temp)
        return clean(dag, only_temp=only_temp, dryrun=dryrun)

    DAG.register_running, DAG.clean = act_and_register, act_and_clean


def default_resources(workflow: Any) -> list[str]:
    """Return the entries of `--default-resources` or of a profile, such as `gpu_partition=a100`."""
    defaults = workflow.resource_settings.default_resources
    return [] if defaults is None else list(defaults.args)


def rule_resources(workflow: Any, rule: str) -> list[str]:
    """Return a rule's resources in the same form, with `--set-resources` but without functions."""
    return list(workflow.get_rule(rule).resources.args)


def change_resources(workflow: Any, rule: str, changes: Mapping[str, int | str | None]) -> None:
    """Set some of a rule's resources, even against `--set-resources`. None removes one."""
    for name, value in changes.items():
        workflow.get_rule(rule).resources[name] = value


def rules_with_param(workflow: Any, function: Callable[..., object]) -> list[str]:
    """Return the names of the rules that have a function among their params."""
    return [rule.name for rule in workflow.rules if any(each is function for each in rule.params)]


def command_line_settings(workflow: Any) -> dict[str, Any]:
    """Return the values of `--config`. For a module, they belong to the importing workflow."""
    return {} if is_module(workflow) else dict(workflow.config_settings.config)


def command_line_targets(workflow: Any) -> list[str]:
    """Return the files and rules that the user asks for, once the Snakefile has been read."""
    return list(map(str, workflow.dag_settings.targets))


def command_line_files(workflow: Any) -> list[Path]:
    """Return the files of `--configfile`; likewise none for a module."""
    files = [] if is_module(workflow) else workflow.config_settings.configfiles
    return [Path(file) for file in files or []]


def has_own_config(workflow: Any) -> bool:
    """Return whether `--configfile`, or a module's directive `config`, has given the study."""
    if is_module(workflow):
        return bool(workflow.modifier.skip_configfile)
    return bool(command_line_files(workflow))


def is_dry_run(workflow: Any) -> bool:
    """Return whether `--dry-run` was given."""
    return bool(workflow.output_settings.dryrun)


def is_module(workflow: Any) -> bool:
    """Return whether another workflow imports the Snakefile that is being read."""
    return workflow.modifier.base_snakefile is not None


def has_importers_config(workflow: Any) -> bool:
    """Return whether the main Snakefile imports Quorum as a module, with `config: config`."""
    return is_module(workflow) and workflow.config is workflow.modifier_stack[0].globals["config"]


def all_config_files(workflow: Any) -> list[Path]:
    """Return the absolute paths of `--configfile`, then those of `configfile:` as written."""
    return [Path(file) for file in workflow.configfiles]


def is_imported_unchanged(workflow: Any, config_file: Path) -> bool:
    """Return whether a module's importer adds no settings or folders, except from this file."""
    from snakemake.common.configfile import load_configfile
    from snakemake.utils import update_config

    # Each `use rule` reads the module again, after the first one has changed `config`.
    if hasattr(workflow, "quorum_is_main"):
        return True
    expected = load_configfile(config_file) if config_file in all_config_files(workflow) else {}
    update_config(expected, workflow.config_settings.overwrite_config)
    module = workflow.modifier
    return bool(
        workflow.config == expected
        and module.pathvars.items == module.parent_modifier.pathvars.items
        and not module.path_modifier.prefix
    )


def become_main_snakefile(workflow: Any) -> None:
    """Treat a module as the main Snakefile: its hooks run, and `config` is the command line's."""
    workflow.quorum_is_main = True
    workflow.modifier.base_snakefile = None
    workflow.config.clear()
    workflow.config.update(copy.deepcopy(workflow.config_settings.overwrite_config))


def in_module_folders(workflow: Any, study: Study) -> Study:
    """Return a module's study, with the folders that its `pathvars` and its `prefix` give.

    Snakemake would add the prefix to inputs and outputs, but not to the paths in params, such as
    those of checkpoints. So the prefix moves into the folders, and Snakemake adds none itself.
    """
    from snakemake.path_modifier import PathModifier

    folders = study.config.pathvars
    workflow.register_pathvars(**folders.to_dict())
    folders = folders.replace(**{name: workflow.pathvars.apply(f"<{name}>") for name, _ in folders})
    study = study.with_folders(folders, workflow.modifier.path_modifier.replace_prefix)
    workflow.modifier.path_modifier = PathModifier(None, None, workflow)
    return study


def use_folders(workflow: Any, study: Study) -> None:
    """Give the rules a study's folders. The directive `pathvars` would yield to a config file's."""
    from snakemake.pathvars import Pathvars

    workflow.pathvars.update(Pathvars.from_module(study.config.pathvars.to_dict()))


def ignores_params(workflow: Any) -> bool:
    """Return whether `--rerun-triggers` leaves out params, once the Snakefile has been read."""
    settings = workflow.dag_settings
    return bool(settings) and "PARAMS" not in {each.name for each in settings.rerun_triggers}


def keeps_temporary_files(workflow: Any) -> bool:
    """Return whether `--notemp` was given."""
    return bool(workflow.storage_settings.notemp)


def only_touches(workflow: Any) -> bool:
    """Return whether `--touch` was given."""
    return bool(workflow.touch)


def due_outputs(workflow: Any) -> set[Path]:
    """Return the absolute paths of all outputs that the run is about to make."""
    return {Path(path).absolute() for job in workflow.dag.needrun_jobs() for path in job.output}


def forced_outputs(workflow: Any) -> set[Path]:
    """Return the outputs of the jobs that `--forceall`, `--forcerun` or `--force` names.

    Only the main process can tell, since every job on a cluster gets `--force`. Snakemake's own
    list of forced files also has those of `--rerun-incomplete`.
    """
    settings = workflow.dag_settings
    named = [*settings.forcerun, *(settings.targets if settings.forcetargets else ())]
    files = {Path(name).absolute() for name in named}
    forced = set()
    for job in workflow.dag.jobs:
        outputs = {Path(path).absolute() for path in job.output}
        if job.rule in workflow.dag.forcerules or outputs & files:
            forced |= outputs
    return forced


def has_locks(folder: Path) -> bool:
    """Return whether a run, living or killed, has locked files in a working directory."""
    return any(folder.glob(".snakemake/locks/*"))


def is_lock_error(output: str) -> bool:
    """Return whether Snakemake's output says that its files are locked."""
    return "Directory cannot be locked" in output
