"""Sweeps: one experiment file that defines several experiments.

    sweep: {optimizer.learning_rate: [0.001, 0.003], target: [consensus, soft]}  # all combinations
    sweep: [{batch_size: 2, max_steps: 4000}, {batch_size: 4, max_steps: 2000}]  # only these

Each point is an experiment of its own, named like `<name>~learning_rate=0.001~target=soft`.
`experiments: [<name>]` selects all of them.
"""

import itertools
import re
from collections import Counter

from quorum.core.errors import InputError
from quorum.core.yaml_files import Block, merge

SWEEP_SEPARATOR = "~"
EXPERIMENT_NAME = r"[a-z0-9_]+(~[a-z0-9_]+=[A-Za-z0-9.+_-]+)*"
"""Regular expression for an experiment's name, optionally followed by a sweep's values."""

# All that a reference to another experiment's model holds besides that experiment's name.
_AROUND_EXPERIMENT_NAME = re.compile(r"^experiment:|.*/train_model/|/fold\d+_seed\d+/model.pt$")


def expand_sweep(name: str, sweep: object) -> dict[str, Block]:
    """Return the changes that each point of a sweep makes, by the point's name.

    Args:
        name: The name of the experiment's file.
        sweep: The file's key `sweep`. Without one, the only point has the file's name.

    Raises:
        InputError: If the sweep has neither form, or its points have no distinct, valid names.
    """
    if sweep is None:
        return {name: {}}
    points = _list_points(name, sweep)
    labels = _label_keys({key for point in points for key in point})
    changes_by_name: dict[str, Block] = {}
    for point in points:
        values = [f"{labels[key].lower()}={_format_value(point[key])}" for key in sorted(point)]
        point_name = SWEEP_SEPARATOR.join([name, *values])
        if point_name in changes_by_name:
            raise _naming_error(name, f"{point_name!r} twice")
        if not re.fullmatch(EXPERIMENT_NAME, point_name):
            raise _naming_error(name, f"{point_name!r}, which is not a valid name")
        changes_by_name[point_name] = nest_dotted_keys(point)
    return changes_by_name


def nest_dotted_keys(values: Block) -> Block:
    """Turn `{"a.b": 1}` into `{"a": {"b": 1}}`."""
    nested: Block = {}
    for dotted_key, value in values.items():
        wrapped = value
        for key in reversed(dotted_key.split(".")):
            wrapped = {key: wrapped}
        nested = merge(nested, wrapped)
    return nested


def _list_points(name: str, sweep: object) -> list[Block]:
    """Return each point as a mapping from dotted keys to values.

    A sweep is either a list of values for each key, of which every combination is a point, or a
    list of the points themselves.
    """
    if isinstance(sweep, dict) and _are_all_filled(list(sweep.values()), list):
        combinations = itertools.product(*sweep.values())
        return [dict(zip(sweep, values, strict=True)) for values in combinations]
    if isinstance(sweep, list) and _are_all_filled(sweep, dict):
        return sweep
    raise InputError(
        f"the sweep in {name}.yaml, which lists the hyperparameter values to try, isn't written "
        f"correctly: {sweep!r}",
        "a list of values for each training setting, or a list of combinations of settings",
        "write it as in `sweep: {optimizer.learning_rate: [0.001, 0.01]}`",
    )


def _are_all_filled(containers: list[object], kind: type) -> bool:
    """Return whether there is at least one container, and each is a non-empty `kind`."""
    return bool(containers) and all(isinstance(item, kind) and item for item in containers)


def _label_keys(dotted_keys: set[str]) -> dict[str, str]:
    """Return the short label that stands for each dotted key in the names of a sweep's points.

    It is the key's last part. If several keys share that, it is the whole key, with `_` for `.`.
    """
    last_parts = {key: key.rpartition(".")[2] for key in dotted_keys}
    counts = Counter(last_parts.values())
    return {
        key: last_part if counts[last_part] == 1 else key.replace(".", "_")
        for key, last_part in last_parts.items()
    }


def _format_value(value: object) -> str:
    """Return a setting's value as text for the name of a sweep's point.

    A list becomes `32x64x64`, and None and booleans are in lower case. A reference to another
    experiment's model is shortened to that experiment's name.
    """
    if isinstance(value, list):
        return "x".join(_format_value(item) for item in value)
    if value is None or isinstance(value, bool):
        return str(value).lower()
    return _AROUND_EXPERIMENT_NAME.sub("", str(value))


def _naming_error(name: str, problem: str) -> InputError:
    return InputError(
        f"the sweep of {name}.yaml trains one model per combination of values and names it after "
        f"those values, which gives {problem}",
        "combinations that all differ, with values that consist of letters, digits and . + - _",
        "remove repeated values from `sweep` in that file, and move values with other characters "
        "into experiment files of their own",
    )
