"""A study's `pinned` settings, such as those of `--config`, win over an experiment's file."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from quorum.config.experiment import ExperimentFile
from quorum.config.sweeps import nest_dotted_keys
from quorum.config.training import TrainingConfig
from quorum.core.yaml_files import Block, merge

PINNABLE = ("seeds", "train_model")
"""The settings of a study that an experiment's file can change."""

# A block's other settings only suit the plugin or class that one of these names.
_SELECTING_KEYS = ("name", "class_path")


class Conflict(NamedTuple):
    """A setting of `train_model` that an experiment has otherwise than its study."""

    key: str
    """Such as `optimizer.learning_rate`."""
    asked: object
    used: object
    """None if the experiment's network, task or strategy has no such setting."""


def find_conflicts(
    pinned: Sequence[str], study: TrainingConfig, own: TrainingConfig
) -> list[Conflict]:
    """Return where an experiment's settings differ from the pinned ones.

    Args:
        pinned: Keys such as `train_model.max_steps`.
        study: The study's block `train_model`, which has their values.
        own: The experiment's settings. A baseline, which trains no network, has no conflict.
    """
    given = nest_dotted_keys(dict.fromkeys(pinned)).get("train_model")
    if not given or own.method != "network":
        return []
    return list(_conflicts_in((), given, _values(study), _values(own)))


def overruled(
    file: ExperimentFile, pinned: Sequence[str], study: TrainingConfig, own: TrainingConfig
) -> ExperimentFile:
    """Return an experiment's file with the pinned values; see `find_conflicts`."""
    changes = file.changes
    for key, asked, _ in find_conflicts(pinned, study, own):
        if file.sweeps(key):
            continue
        block, _, name = key.partition(".")
        if block == "losses" or name in _SELECTING_KEYS:
            changes = changes | {block: study.as_written()[block]}
        elif not name or _has_setting(own, block, name):
            changes = merge(changes, nest_dotted_keys({key: asked}))
    return file.replace(changes=changes)


def _values(settings: TrainingConfig) -> Block:
    return merge(settings.to_dict(), settings.as_written())


def _has_setting(settings: TrainingConfig, block: str, name: str) -> bool:
    return name.partition(".")[0] in (settings.to_dict()[block] or {})


def _conflicts_in(
    path: tuple[str, ...], given: object, asked: object, used: object
) -> Iterator[Conflict]:
    """Yield where two nested values differ, following only the keys that were `given`."""
    match given, asked, used:
        # The terms of the loss are replaced together.
        case dict(given), dict(asked), dict(used) if path != ("losses",):
            for name, value in given.items():
                yield from _conflicts_in((*path, name), value, asked.get(name), used.get(name))
        case _ if asked != used:
            yield Conflict(".".join(path), asked, used)
