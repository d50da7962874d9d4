"""Sweeps: one experiment file with several values defines several experiments.

    sweep: {optimizer.learning_rate: [0.001, 0.003], target: [majority, soft]}  # all combinations
    sweep: [{batch_size: 2, max_steps: 4000}, {batch_size: 4, max_steps: 2000}]  # only these
    seeds: [0, 1, 2]  # instead of the configuration's

Each point is a separate experiment, `<name>~learning_rate=0.001~target=soft`;
`experiments: [<name>]` selects all of them.
"""

import itertools
import re

from quorum.core.errors import InputError
from quorum.core.schema import merge

OWN_KEYS = ("sweep", "seeds")
NAME = re.compile(r"[a-z0-9_]+(~[a-z0-9_]+=[A-Za-z0-9.+_-]+)*")


def sweep_points(name: str, content: dict) -> dict:
    """Return the changes of each point of a file's sweep, nested, by the experiment's name."""
    sweep = content.get("sweep")
    if sweep is None:  # one experiment, of the file's own name
        return {name: {}}
    points = read_points(name, sweep)
    keys = sorted({key for point in points for key in point})
    last = [key.split(".")[-1] for key in keys]
    short = {
        key: end if last.count(end) == 1 else key.replace(".", "_")
        for key, end in zip(keys, last, strict=True)
    }
    found = {}
    for point in points:
        parts = [f"{short[key]}={value_text(point[key])}" for key in sorted(point)]
        full = "~".join([name, *parts])
        if full in found or not NAME.fullmatch(full):
            raise InputError(
                f"the sweep of config/experiments/{name}.yaml gives {full!r} "
                f"{'twice' if full in found else ', which is not a valid name'}",
                "different points, with values of letters, digits and . + - _",
                "correct the sweep",
            )
        found[full] = nested(point)
    return found


def read_points(name: str, sweep) -> list:
    """Return a sweep's points, each a dict of dotted keys to values."""
    if isinstance(sweep, dict) and sweep and all(isinstance(v, list) and v for v in sweep.values()):
        return [
            dict(zip(sweep, values, strict=True)) for values in itertools.product(*sweep.values())
        ]
    if isinstance(sweep, list) and sweep and all(isinstance(p, dict) and p for p in sweep):
        return sweep
    raise InputError(
        f"config/experiments/{name}.yaml has the sweep {sweep!r}",
        "dotted keys of train_model, each with a list of values; or a list of points",
        "correct the sweep",
    )


def value_text(value) -> str:
    """Return a value as part of a name: lists joined by x, null as none, models by experiment."""
    if isinstance(value, list):
        return "x".join(value_text(member) for member in value)
    if value is None or isinstance(value, bool):
        return str(value).lower()
    return re.sub(r"^experiment:|.*/train_model/|/fold\d+_seed\d+/model.pt$", "", str(value))


def nested(point: dict) -> dict:
    """Return dotted keys as nested dicts."""
    found = {}
    for dotted, value in point.items():
        for key in reversed(dotted.split(".")):
            value = {key: value}
        found = merge(found, value)
    return found
