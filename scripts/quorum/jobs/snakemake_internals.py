"""All that Quorum needs of Snakemake, and that Snakemake doesn't promise.

If a release changes `default_resources`, `has_locks` or `is_lock_error`, the cost is a poorer
message. A change in what it reruns could cost downloads and trainings, so `check_reruns` tries
each new release on a tiny workflow before that release may touch existing results.
"""

# Snakemake evaluates the signatures of functions in rules, with types that aren't imported here.
from __future__ import annotations

import copy
import functools
import importlib.metadata
import subprocess
import sys
import tempfile
from collections.abc import Callable, Collection, Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from packaging.version import Version

from quorum.core.errors import InputError, one_line_errors
from quorum.core.paths import WORKFLOW

if TYPE_CHECKING:
    from snakemake.iocontainers import ResourceList, Wildcards

    from quorum.jobs.study import Study

_NEWEST_TESTED = Version("9.27.2")
_TRIAL = WORKFLOW / "rerun_trial.smk"


def untracked(param: Callable[[Wildcards], str]) -> Callable[[Wildcards, ResourceList], str]:
    """Return a param whose changes rerun nothing.

    Snakemake has `ancient` for inputs, but nothing for params. It just doesn't track those that
    take the job's resources.
    """
    return lambda wildcards, resources: param(wildcards)


def check_major_version() -> None:
    """Raise an `InputError` if Snakemake has a later major version than the tested ones."""
    version = Version(importlib.metadata.version("snakemake"))
    if version.major > _NEWEST_TESTED.major:
        raise InputError(
            f"Quorum wasn't tested with Snakemake {version}, which may delete or repeat results "
            "unexpectedly",
            f"Snakemake {_NEWEST_TESTED.major}",
            f"run: pip install 'snakemake<{_NEWEST_TESTED.major + 1}'",
        )


def check_reruns() -> None:
    """Check that a Snakemake newer than the tested ones `keeps_finished_jobs`; once per version.

    Raises:
        InputError: If it doesn't.
    """
    version = Version(importlib.metadata.version("snakemake"))
    passed = Path(".snakemake", f"reruns_checked_{version}")
    if version <= _NEWEST_TESTED or passed.is_file():
        return
    if not keeps_finished_jobs():
        raise InputError(
            f"in a short self-test, Snakemake {version} repeated a finished job, so it might "
            "repeat your downloads and trainings too",
            "a version of Snakemake that keeps finished jobs",
            f"install the tested version with `pip install snakemake=={_NEWEST_TESTED}`, or "
            f"accept this risk with: touch {passed.absolute()}",
        )
    passed.touch()


def keeps_finished_jobs() -> bool:
    """Return whether Snakemake keeps the output of workflow/rerun_trial.smk in a second run."""
    argv = [sys.executable, "-m", "snakemake", "--snakefile", str(_TRIAL), "--cores=1"]
    argv += ["--profile=none", "--workflow-profile=none", "--scheduler=greedy"]
    with tempfile.TemporaryDirectory(prefix="quorum-") as folder:
        for run in ("first", "second"):
            trial = subprocess.run([*argv, f"--config=run={run}"], cwd=folder, capture_output=True)
            if trial.returncode:
                return False
        return Path(folder, "made_by").read_bytes() == b"first\n"


def mend_partial_runs(workflow: Any) -> None:
    """Let `--until` and `--omit-from` make what they ask for, or else fail.

    Snakemake removes the jobs after the cut. When a checkpoint has it plan again, no job asks for
    the outputs of the last ones before the cut, so it skips them and reports success. Here, the
    whole DAG is built first, and those outputs become ordinary targets.
    """

    def build_partial_dag(build_dag: Callable[[], None]) -> None:
        dag = workflow.dag
        cut = dag.untilrules, dag.untilfiles, dag.omitrules, dag.omitfiles
        dag.untilrules, dag.untilfiles, dag.omitrules, dag.omitfiles = set(), set(), set(), set()
        build_dag()
        if not any(cut):
            return
        dag.untilrules, dag.untilfiles, dag.omitrules, dag.omitfiles = cut
        with one_line_errors():
            _cut_dag(dag, list(workflow.rules))
        workflow.async_run(dag.postprocess_after_update())

    if workflow.is_main_process:
        _around_dag(workflow, build_partial_dag)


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
    """Return the names of the rules that have a function among their params; see `before_dag`."""
    return [rule.name for rule in workflow.rules if any(each is function for each in rule.params)]


def command_line_settings(workflow: Any) -> dict[str, Any]:
    """Return the values of `--config`. For a module, they belong to the importing workflow."""
    return {} if is_module(workflow) else dict(workflow.config_settings.config)


def command_line_targets(workflow: Any) -> list[str]:
    """Return the files and rules that the user asks for; see `before_dag`. A job has none."""
    if not (workflow.is_main_process and workflow.dag_settings):
        return []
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


def before_dag(workflow: Any, action: Callable[[], None]) -> None:
    """Call a function before the DAG is built, also in a dry run.

    Snakemake only gets the targets and `--forceall` after it has read the Snakefile.
    """

    def act_and_build_dag(build_dag: Callable[[], None]) -> None:
        with one_line_errors():
            action()
        build_dag()

    if not _around_dag(workflow, act_and_build_dag):
        action()


def before_replacing(workflow: Any, action: Callable[[dict[Path, float | None]], None]) -> None:
    """Call a function before a job deletes or touches its outputs, or `--delete-all-output` does.

    It gets the outputs, each with the time that Snakemake has recorded for it, if any. Unlike
    `onstart`, this sees what happens during a run, and `--no-hooks` doesn't skip it.
    """

    def act(outputs: Iterable[Any]) -> None:
        records = {Path(path): workflow.persistence.metadata(path) for path in outputs}
        with one_line_errors():
            action({path: record and record.endtime for path, record in records.items()})

    def register_running(original: Callable[[Any], None], jobs: Any) -> None:
        if not is_dry_run(workflow):
            # A group of jobs hides the files that its members pass to each other.
            members = (each for job in jobs for each in (job.jobs if job.is_group() else [job]))
            for job in members:
                act(job.output)
        original(jobs)

    def clean(original: Callable[..., object], only_temp: bool, dryrun: bool) -> object:
        if not dryrun:
            outputs = (path for job in workflow.dag.jobs for path in job.output)
            act(path for path in outputs if path.is_temp or not only_temp)
        return original(only_temp=only_temp, dryrun=dryrun)

    def wrap_methods(build_dag: Callable[[], None]) -> None:
        dag = workflow.dag
        dag.register_running = functools.partial(register_running, dag.register_running)
        dag.clean = functools.partial(clean, dag.clean)
        build_dag()

    _around_dag(workflow, wrap_methods)


def ignore_rule_edits(workflow: Any, folders: Collection[Path]) -> None:
    """Keep the outputs in some folders if their rule's command, inputs or environment are edited.

    Their jobs still rerun for other params, a newer input or a missing output.
    """

    def has_changed(original: Callable[..., bool], job: Any, file: Any) -> bool:
        return Path(file).parent not in folders and original(job, file=file)

    def wrap_methods(build_dag: Callable[[], None]) -> None:
        for name in ("_code_changed", "_input_changed", "_software_stack_changed"):
            original = getattr(workflow.persistence, name)
            setattr(workflow.persistence, name, functools.partial(has_changed, original))
        build_dag()

    _around_dag(workflow, wrap_methods)


def ignores_params(workflow: Any) -> bool:
    """Return whether `--rerun-triggers` leaves out the rules' params; see `before_dag`."""
    settings = workflow.dag_settings
    return bool(settings) and "PARAMS" not in {each.name for each in settings.rerun_triggers}


def keeps_temporary_files(workflow: Any) -> bool:
    """Return whether `--notemp` was given."""
    return bool(workflow.storage_settings.notemp)


def is_whole_study_forced(workflow: Any) -> bool:
    """Return whether `--forceall` was given for the target `all`; see `before_dag`."""
    settings = workflow.dag_settings
    if not settings or settings.until or settings.omit_from:
        return False
    return bool(settings.forceall and (not settings.targets or "all" in settings.targets))


def due_outputs(workflow: Any) -> set[Path]:
    """Return the absolute paths of all outputs that the run is about to make."""
    return {Path(path).absolute() for job in workflow.dag.needrun_jobs() for path in job.output}


def forced_outputs(workflow: Any) -> set[Path]:
    """Return the outputs of the jobs that `--forceall`, `--forcerun` or `--force` names.

    Only the main process can tell, since every job on a cluster gets `--force`. Snakemake's own
    list of forced files also has those of `--rerun-incomplete`.
    """
    if workflow.touch:
        return set()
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


def _around_dag(workflow: Any, wrapper: Callable[[Callable[[], None]], None]) -> bool:
    """Let `wrapper` get the method that builds the DAG, in its place; return whether that worked.

    A release without this private method must still run whole studies.
    """
    if not hasattr(workflow, "_build_dag"):
        return False
    workflow._build_dag = functools.partial(wrapper, workflow._build_dag)
    return True


def _cut_dag(dag: Any, rules: list[Any]) -> None:
    """Make the last jobs before the cut the targets of a whole DAG.

    Raises:
        InputError: If a rule of `--until` has no job.
    """
    planned = {job.rule.name for job in dag.jobs}
    for name in sorted(dag.untilrules):
        if planned.isdisjoint(_with_variants({name}, rules)):
            raise InputError(
                f"--until names the rule {name}, but this run has no job of that rule",
                "a Snakemake rule that is part of this run",
                "run your command with --dry-run instead of --until, and choose one of the rules "
                "that it lists",
            )
    dag.untilrules = _with_variants(dag.untilrules, rules)
    dag.omitrules = _with_variants(dag.omitrules, rules)

    requested = {
        path
        for job in dag.jobs
        for consumer, paths in dag.depending[job].items()
        if dag.in_until(job) or dag.needrun(consumer)
        for path in paths
    }
    dag.set_until_jobs()
    dag.delete_omitfrom_jobs()
    # As a target, a temporary folder of images would be downloaded again.
    outputs = {path for job in dag.targetjobs for path in job.output if not path.is_temp}
    dag.targetfiles |= outputs & requested
    # Snakemake would never start a job of `--until` that waits for another one.
    dag.untilrules, dag.untilfiles = set(), set()


def _with_variants(names: set[str], rules: list[Any]) -> set[str]:
    """Return the names of rules, and of those derived from them, such as `fit_baseline`."""
    from snakemake.io import strip_wildcard_constraints

    first_by_outputs: dict[tuple[str, ...], str] = {}
    variants = set()
    for rule in rules:
        outputs = tuple(strip_wildcard_constraints(str(path)) for path in rule.output)
        if outputs and first_by_outputs.setdefault(outputs, rule.name) in names:
            variants.add(rule.name)
    return names | variants
