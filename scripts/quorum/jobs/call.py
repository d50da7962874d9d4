"""The command line of Snakemake for a run of Quorum's workflow."""

import argparse
import contextlib
import getpass
import json
import os
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import platformdirs
import yaml

from quorum.core.advice import STARTED_BY
from quorum.core.cpus import num_allotted_cpus
from quorum.core.errors import InputError, check_name, reading
from quorum.core.extensions import extension_files
from quorum.core.paths import CONFIG, PACKAGE, PROJECT, portable_path
from quorum.core.yaml_files import Block, merge, parse_yaml
from quorum.jobs.config_files import read_config_file
from quorum.jobs.gpus import GPU_SHARE
from quorum.jobs.machine import machine_mb
from quorum.jobs.precedence import (
    DEFAULT_STUDY,
    check_named_files,
    study_name,
    with_command_line,
    with_default_study,
)
from quorum.jobs.profiles import DEFAULT_PROFILE, Profile
from quorum.jobs.snakemake_internals import is_lock_error
from quorum.jobs.study import Study

_SNAKEMAKE = (sys.executable, "-m", "snakemake", "--snakefile", str(PROJECT / "Snakefile"))
_DEFAULT_FLAGS = (
    # Snakemake would prefer a profile in the working directory, and a profile can run code.
    f"--workflow-profile={DEFAULT_PROFILE}",
    # That profile says why.
    "--scheduler=greedy",
    "--rerun-incomplete",
)
# Snakemake imports the plugins in this folder as it starts. It only fills it inside cloud jobs.
_DEPLOYED_PACKAGES = Path(".snakemake", "pip-deployments")

# The exit status of argparse.
_EXIT_WRONG_FLAG = 2
_FLAGS_THAT_LIMIT_JOBS = ("--workflow-profile", "--profile", "--executor", "-e")
_GRAPH_FLAGS = ("--dag", "--rulegraph", "--filegraph", "--d3dag")
_DEPLOYMENT_KEYS = ("sdm", "software-deployment-method", "use-conda", "use-apptainer")
# Snakemake drops a profile's whole block if the command line has the same flag.
_MERGED_PROFILE_BLOCKS = ("set-resources", "default-resources", "set-threads", "groups")
# These rules are derived from another only to get resources of their own.
_RULE_VARIANTS = {
    "train_model": ("fit_baseline", "fit_linear_probe"),
    "predict_samples": ("predict_baseline",),
    "run_paper": ("train_paper_network",),
}


@dataclass(frozen=True)
class SnakemakeCall:
    """The flags of one call of Snakemake, and what they select."""

    flags: tuple[str, ...]

    @classmethod
    def build(
        cls, flags: Sequence[str], *, study: str | None = None, data: Path | None = None
    ) -> SnakemakeCall:
        """Return the call with the user's flags, plus those for a bundled study and for images.

        `study` names the bundled study, and `data` is a folder of images; the user's flags override
        both. If a flag such as `--set-resources` is given, the profile's entries for it are put
        before the user's, because Snakemake would otherwise drop them all.

        Raises:
            InputError: If there is no such study, the profile can't be read, or the working
                directory holds packages that Snakemake would import.
        """
        flags = _with_joined(flags, "--config", alias="-C")
        flags = _with_joined(flags, "--configfile", alias="--configfiles")
        flags = _with_rule_variants(flags)
        for folder in (Path(), cls(tuple(flags)).folder):
            _refuse_deployed_packages(folder)
        if data:
            root = portable_path(data, cls(tuple(flags)).folder)
            source = f"source={{kind: folder, root: {json.dumps(root)}}}"
            flags = _with_first_values(flags, "--config", source)
        if study:
            flags = _with_first_values(flags, "--configfile", str(find_study(study)))
        if profile := cls(tuple(flags)).load_profile():
            for key in _MERGED_PROFILE_BLOCKS:
                if f"--{key}" in flags:
                    flags = _with_first_values(flags, f"--{key}", *profile.entries(key))
        return cls(tuple(flags))

    def with_source(self, settings: Block) -> SnakemakeCall:
        """Return the call with settings of `source` added to `--config`, except those of None.

        Where the flags already set the same setting, their value wins.
        """
        given = {key: value for key, value in settings.items() if value is not None}
        source = f"source={json.dumps(given, ensure_ascii=False)}"
        return SnakemakeCall(tuple(_with_first_values(list(self.flags), "--config", source)))

    @property
    def folder(self) -> Path:
        """The working directory of the run."""
        return Path(self._known_flags().directory)

    @property
    def profile_location(self) -> Path | None:
        """The profile that the flags name, if any. As in Snakemake, the workflow's comes first."""
        known = self._known_flags()
        location = known.workflow_profile or known.profile
        return None if location in (None, "none") else Path(location)

    @property
    def executor(self) -> str:
        """The name of the executor, from the flags or the profile."""
        return str(self._known_flags().executor or self._in_profile("executor") or "local")

    @property
    def uses_software_deployment(self) -> bool:
        """Whether jobs run in a conda environment or a container, and not with this Python."""
        names = {flag.partition("=")[0] for flag in self.flags}
        return any(f"--{key}" in names or self._in_profile(key) for key in _DEPLOYMENT_KEYS)

    @property
    def is_dry_run(self) -> bool:
        """Whether the flags ask for a dry run."""
        return not {"-n", "-np", "--dry-run", "--dryrun"}.isdisjoint(self.flags)

    @property
    def prints_graph(self) -> bool:
        """Whether the flags ask for a graph of the jobs or rules, in place of a run."""
        return any(flag.partition("=")[0] in _GRAPH_FLAGS for flag in self.flags)

    def argv(self, *last_flags: str) -> list[str]:
        """Return the whole command line. `last_flags` win over the user's."""
        flags = _with_first_values(list(self.flags), "--resources", *self._limits())
        if triggers := self._missing_triggers():
            flags = _with_first_values(flags, "--rerun-triggers", *triggers)
        flags = _with_first_values(flags, "--logger", "quorum")
        end = flags.index("--") if "--" in flags else len(flags)
        flags[end:end] = last_flags
        return [*_SNAKEMAKE, *self.cores_flags(), *_DEFAULT_FLAGS, *flags]

    def load_profile(self) -> Profile | None:
        """Return the profile, if the flags name one by its path.

        Raises:
            InputError: If it can't be read.
        """
        location = self.profile_location
        return Profile.find(location) if location else None

    def load_study(self) -> Study:
        """Return the study as the Snakefile will see it.

        Raises:
            InputError: If a setting is wrong.
        """
        known = self._known_flags()
        files = [Path(path) for path in known.configfile]
        content: Block = {}
        for path in files:
            content = merge(content, read_config_file(path))
        command_line: Block = {}
        for assignment in known.config:
            key, _, value = assignment.partition("=")
            with reading(
                f"--config {assignment}",
                "key=value, where the value is valid YAML",
                "check its brackets and quotes; a nested setting is written as --config "
                "'train_model={max_steps: 100}'",
                yaml.YAMLError,
            ):
                setting = {key: parse_yaml(value)}
            content = merge(content, setting)
            command_line = merge(command_line, setting)
        if not files:
            content = with_default_study(content, DEFAULT_STUDY)
        check_named_files(files, content, DEFAULT_STUDY)
        content = with_command_line(content, files, command_line)
        with contextlib.chdir(self.folder):
            return Study.from_config(content, name=study_name(files))

    def cores_flags(self) -> list[str]:
        """Return a flag for all allotted cores, unless a profile or an executor limits the jobs."""
        names = {flag.partition("=")[0] for flag in self.flags}
        if names.intersection(_FLAGS_THAT_LIMIT_JOBS):
            return []
        return ["--cores", str(num_allotted_cpus())]

    def _limits(self) -> list[str]:
        """Return the profiles' `resources`. Snakemake would take them from one place only."""
        default = Profile.find(DEFAULT_PROFILE)
        limits = default.entries("resources") if default else []
        if self.executor == "local":
            # Only as many jobs run at once as fit into the memory.
            limits.append(f"mem_mb={machine_mb()}")
        else:
            limits = [limit for limit in limits if not limit.startswith(GPU_SHARE)]
        profile = self.load_profile()
        return limits + (profile.entries("resources") if profile else [])

    def _missing_triggers(self) -> list[str]:
        """Return the default profile's `rerun-triggers`, unless the user chose others."""
        is_given = any(flag.startswith("--rerun-triggers") for flag in self.flags)
        default = Profile.find(DEFAULT_PROFILE)
        if is_given or self._in_profile("rerun-triggers") or not default:
            return []
        return default.entries("rerun-triggers")

    def _in_profile(self, key: str) -> object:
        profile = self.load_profile()
        return profile.content.get(key) if profile else None

    def _known_flags(self) -> argparse.Namespace:
        """Return the values of the few Snakemake flags that Quorum needs to know itself."""
        parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False, exit_on_error=False)
        parser.add_argument("--configfile", "--configfiles", nargs="+", default=[])
        parser.add_argument("--config", "-C", nargs="+", default=[])
        parser.add_argument("--directory", "-d", default=".")
        parser.add_argument("--workflow-profile")
        parser.add_argument("--profile")
        parser.add_argument("--executor", "-e")
        try:
            return parser.parse_known_args(self.flags)[0]
        except argparse.ArgumentError as error:
            raise _wrong_flag_error(str(error)) from error


def failure_message(exit_status: int, output: str) -> str:
    """Return why Snakemake failed if no job did: Quorum's own error line, or else all `output`."""
    lines = output.splitlines()
    if quorum_errors := [line for line in lines if line.startswith("error: ")]:
        return quorum_errors[-1]
    if is_lock_error(output):
        return (
            "error: another run has locked this study's files; expected only one run at a time on "
            "the same results; to fix it, wait until the other runs in this folder have ended, "
            "and run your command again. A lock that a crashed run left behind is then removed "
            "automatically."
        )
    if exit_status == _EXIT_WRONG_FLAG and lines:
        complaint = lines[-1].rpartition("error: ")[2]
        return f"error: {_wrong_flag_error(complaint)}"
    return output.rstrip()


def snakemake_environment() -> dict[str, str]:
    """Return the environment variables for Snakemake, with which it finds Quorum's logger.

    Raises:
        InputError: If Snakemake couldn't write its cache.
    """
    _require_cache_folder()
    variables = {STARTED_BY: "quorum", **os.environ}
    try:
        getpass.getuser()
    except KeyError, OSError:
        # Snakemake asks for the user's name, and with `docker run --user`, there is none.
        variables["USER"] = str(os.getuid())
    is_clone = PACKAGE.is_relative_to(PROJECT)
    if is_clone:
        folders = [str(PACKAGE.parent), variables.get("PYTHONPATH")]
        variables["PYTHONPATH"] = os.pathsep.join(filter(None, folders))
    return variables


def study_paths() -> dict[str, Path]:
    """Return the configuration file of every bundled study, by its name."""
    paths = [
        DEFAULT_STUDY,
        *CONFIG.glob("studies/*.yaml"),
        *extension_files("config/studies/*.yaml"),
    ]
    return {path.stem: path for path in sorted(paths)}


def find_study(name: str) -> Path:
    """Return the configuration file of a bundled study.

    Raises:
        InputError: If there is none of this name.
    """
    paths = study_paths()
    check_name(
        name,
        paths,
        "study",
        "pass the name of one of Quorum's ready-made config files (in config/studies) as --study, "
        "or pass your own file with --configfile",
    )
    return paths[name]


def _require_cache_folder() -> None:
    with contextlib.suppress(OSError, RuntimeError):
        cache = platformdirs.user_cache_path("snakemake")
        # Without a home, the path starts with a literal `~`.
        if cache.is_absolute():
            cache.mkdir(parents=True, exist_ok=True)
            if os.access(cache, os.W_OK):
                return
    variable = "XDG_CACHE_HOME" if os.environ.get("XDG_CACHE_HOME") else "HOME"
    raise InputError(
        f"Snakemake can't write its cache, since the environment variable {variable} is "
        f"{os.environ.get(variable, 'unset')}",
        "a folder that you may write to",
        f'set that variable to such a folder, for example: export {variable}="$PWD"',
    )


def _refuse_deployed_packages(folder: Path) -> None:
    packages = folder / _DEPLOYED_PACKAGES
    if packages.exists():
        raise InputError(
            f"Snakemake would run the Python packages in {packages.absolute()}, which is a "
            "security risk",
            "a working directory without that folder",
            "remove that folder, or start the run in another folder",
        )


def _split_before_flags(words: Sequence[str]) -> list[list[str]]:
    """Return a command line in parts, each with a flag and the words up to the next one."""
    parts: list[list[str]] = []
    for word in words:
        if word.startswith("-") or not parts:
            parts.append([])
        parts[-1].append(word)
    return parts


def _wrong_flag_error(complaint: str) -> InputError:
    return InputError(
        f"the flags are wrong ({complaint})",
        "this command's flags, or Snakemake's, such as --cores, --config and --dry-run",
        "correct the flag that is named in the brackets; add --help to your command to list its "
        "flags",
    )


def _with_joined(flags: Sequence[str], flag: str, alias: str) -> list[str]:
    """Return the flags with all values of `flag` together, as Snakemake would keep the last."""
    kept: list[str] = []
    values: list[str] = []
    for first, *rest in _split_before_flags(flags):
        if first in (flag, alias) and rest:
            values += rest
            continue
        name, _, value = first.partition("=")
        if name in (flag, alias) and value:
            # This spelling has one value. It stays in place, since targets may follow it.
            values.append(value)
        kept += [first, *rest]
    return _with_first_values(kept, flag, *values) if values else kept


def _with_rule_variants(flags: Sequence[str]) -> list[str]:
    """Return the flags with the `_RULE_VARIANTS` of the rules after `--until` and `--omit-from`."""
    completed = []
    for first, *values in _split_before_flags(flags):
        completed += [first, *values]
        if first in ("--until", "-U", "--omit-from", "-O"):
            completed += [variant for rule in values for variant in _RULE_VARIANTS.get(rule, ())]
    return completed


def _with_first_values(flags: list[str], flag: str, *values: str) -> list[str]:
    """Return the flags with `values` before `flag`'s other values; the flag is added if missing.

    It can't be given twice, as Snakemake keeps only a flag's last occurrence.
    """
    if flag in flags:
        position = flags.index(flag) + 1
        return [*flags[:position], *values, *flags[position:]]
    end = flags.index("--") if "--" in flags else len(flags)
    return [*flags[:end], flag, *values, *flags[end:]]
