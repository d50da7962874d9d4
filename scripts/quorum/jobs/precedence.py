"""Where a run's settings come from, and warnings about those that have no effect.

From the lowest precedence to the highest: the declared defaults, a data set's own defaults, the
study's files, an experiment's file, `--config`, and the experiment's sweep.
"""

import json
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

from quorum.config.overrides import PINNABLE, find_conflicts
from quorum.core.errors import InputError
from quorum.core.paths import CONFIG
from quorum.core.yaml_files import Block, flatten, merge
from quorum.data.samples.source import DATASETS
from quorum.jobs.config_files import read_config_file, start_from_setting
from quorum.jobs.study import Study
from quorum.names.files import plain_name

DEFAULT_STUDY = CONFIG / "config.yaml"

_BLOCKS_OF_ANY_SOURCE = ("source", "pathvars")
_BLOCKS_OF_LIDC = ("read_annotations", "group_annotations", "label_malignancy", "select_nodules")
_MAX_NAMED = 3


def with_default_study(command_line: Block, default_study: Path) -> Block:
    """Return the settings of a run that names no file: `--config`, merged over `default_study`.

    That file, config/config.yaml, describes a study of LIDC-IDRI's nodules. Its voxel size and
    steps would override the planner on any other data, so such data get none of its values.

    Raises:
        InputError: If the file can't be read, or the data set is unknown.
    """
    if has_other_source(command_line):
        return command_line
    default = read_config_file(default_study)
    content = merge(default, command_line)
    if start_from_setting(content, "study"):
        # Fine-tuning inherits the voxel size of the earlier study.
        default.get("make_samples", {}).pop("spacing_mm", None)
    if has_other_source(content):
        default = {key: default[key] for key in _BLOCKS_OF_ANY_SOURCE if key in default}
    return merge(default, command_line)


def study_name(files: list[Path]) -> str:
    """Return the name of the study in the files of `--study` and `--configfile`; "" for none."""
    return "_".join(dict.fromkeys(plain_name(path.stem) for path in files))


def with_command_line(content: Block, files: list[Path], command_line: Block) -> Block:
    """Return the settings with what follows from the command line, beyond its values.

    These win over the experiments' files. And a folder doesn't get the results folder of another
    data set's study, so `--data my_folder --study hippocampus` leaves the latter's alone.

    Args:
        content: The merged `files` and `command_line`.
        files: Those of `--study` and `--configfile`.
        command_line: The values of `--config`.
    """
    content = _with_pinned(content, command_line)
    if not files or _source_kind(content) != "folder":
        return content
    pathvars: Block = {}
    for layer in [*map(read_config_file, files), command_line]:
        if not isinstance(layer.get("pathvars", {}), dict):
            return content  # The validation says what is wrong.
        if _source_kind(layer) in (None, "folder"):
            pathvars |= layer.get("pathvars", {})
    return content | {"pathvars": pathvars}


def check_named_files(files: list[Path], content: Block, default_study: Path) -> None:
    """Check that `--configfile` doesn't force the `default_study` onto other data.

    Raises:
        InputError: If it is among the `files`, and the merged `content` has another source.
    """
    if has_other_source(content) and default_study.resolve() in map(Path.resolve, files):
        raise InputError(
            "config/config.yaml is meant for LIDC-IDRI's nodules, and would impose their voxel "
            "size and training steps on your other data (source.kind is "
            f"{content['source']['kind']})",
            "no config file, so that Quorum chooses these settings from your images, or a config "
            "file of your own",
            "run the command again without naming config/config.yaml after --configfile or --study",
        )


def default_study_warnings(study: Study, command_line: Block) -> list[str]:
    """Return a warning if `with_default_study` has taken only a part of config/config.yaml."""
    source = study.config.source
    if source.is_lidc_nodules or has_other_source(command_line):
        return []
    return [
        "warning: config/config.yaml is for LIDC-IDRI's nodules, but you have set source.kind to "
        f"{source.kind} in it, so Quorum uses only its blocks source and pathvars and ignores the "
        "rest. To change other settings, put them into a config file of your own, and pass it "
        "with --configfile."
    ]


def command_line_warnings(study: Study, command_line: Block) -> list[str]:
    """Return a warning for each setting of `--config` that the study won't follow."""
    experiments_by_conflict = defaultdict(list)
    experiments = dict.fromkeys([*study.config.experiment_names(), *study.config.final_models])
    for name in experiments:
        for conflict in _conflicts(study, name, command_line):
            experiments_by_conflict[conflict].append(name)
    warnings = [
        f"warning: --config sets {given}, but the experiment {_some_of(names)} {outcome}"
        for (given, outcome), names in experiments_by_conflict.items()
    ]
    methods = {study.experiment(name).settings.method for name in experiments}
    if "train_model" in command_line and "network" not in methods:
        warnings.append(
            "warning: --config sets train_model, but no experiment trains a network in this run, "
            "so these training settings have no effect"
        )
    source = study.config.source
    if not source.listing_tables:
        warnings += [
            f"warning: --config sets {block}, which doesn't apply to the source {source.kind} "
            "(the data that you are training on), so it has no effect"
            for block in _BLOCKS_OF_LIDC
            if block in command_line
        ]
    return warnings


def has_other_source(content: Block) -> bool:
    """Return whether the settings name another source than LIDC-IDRI's nodules."""
    kind = _source_kind(content)
    return kind is not None and not DATASETS.get(kind).is_lidc_nodules


def _with_pinned(content: Block, command_line: Block) -> Block:
    keys = [key for key in flatten(command_line) if key.partition(".")[0] in PINNABLE]
    listed = content.get("pinned", [])
    # The validation says what is wrong with any other value.
    if not keys or not isinstance(listed, list):
        return content
    return content | {"pinned": [*listed, *(key for key in keys if key not in listed)]}


def _source_kind(content: Block) -> str | None:
    match content:
        case {"source": {"kind": str(kind)}}:
            return kind
    return None


def _conflicts(study: Study, name: str, command_line: Block) -> Iterator[tuple[str, str]]:
    """Yield each setting of the command line that an experiment doesn't follow, and why not."""
    experiment = study.experiment(name)
    settings = experiment.settings
    given = command_line.get("train_model", {})
    reason = ", because a sweep keeps its values" if experiment.is_sweep_point else ""
    for key, asked, used in find_conflicts(study.config.pinned, study.config.train_model, settings):
        outcome = "has no such setting" if used is None else f"keeps {json.dumps(used)}{reason}"
        yield f"train_model.{key} to {json.dumps(asked)}", outcome

    has_fixed_steps = "max_steps" not in settings.auto and "max_steps" not in given
    if "budget" in given and settings.method == "network" and settings.budget and has_fixed_steps:
        yield (
            f"train_model.budget to {json.dumps(study.config.train_model.budget)}",
            f"keeps max_steps at {settings.max_steps}; only `max_steps: auto` follows the budget",
        )


def _some_of(names: list[str]) -> str:
    first, *others = names
    if len(others) > _MAX_NAMED:
        return f"{first} (like {len(others)} others)"
    return f"{first} (like {', '.join(others)})" if others else first
