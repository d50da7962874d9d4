"""Find the files of a run in a results folder, for scripts started by hand."""

import importlib.util
import json
from pathlib import Path

from quorum.core.errors import InputError, reading

ENSEMBLE = -1  # fold of an ensemble


def require_packages(*names: str, env="export"):
    """Raise an InputError if an optional package of an environment is not installed."""
    if missing := [name for name in names if importlib.util.find_spec(name) is None]:
        raise InputError(
            f"the package {missing[0]} is not installed",
            f"the packages of envs/requirements-{env}.txt",
            f"run: make env-{env}",
        )


def run_name(fold: int, seed: int) -> str:
    """Return a run's name below its experiment, as in the rules; fold -1 is the ensemble."""
    return "ensemble" if fold == ENSEMBLE else f"fold{fold}_seed{seed}"


def run_file(results, rule: str, experiment: str, *, name: str) -> Path:
    """Return `<results>/<rule>/<experiment>/<name>`, which must exist."""
    folder = Path(results, rule)
    if not (folder / experiment).is_dir():
        there = sorted(path.name for path in folder.glob("*/"))
        raise InputError(
            f"{folder} has no experiment {experiment!r}",
            f"one of {there}" if there else f"the results of the rule {rule}",
            "correct --experiment or --results, or run the experiment first",
        )
    path = folder / experiment / name
    if not path.exists():
        there = sorted(other.name for other in path.parent.glob("*"))
        raise InputError(
            f"{path} doesn't exist",
            f"a run of {experiment}; there are {there}",
            "open the test set: compare_with_readers.opens_test_set"
            if name.startswith(run_name(ENSEMBLE, 0))
            else "correct --fold or --seed, or run that fold first",
        )
    return path


def read_record(path) -> dict:
    """Return a run's record.json."""
    expected = "the record.json that train_model writes next to model.pt"
    errors = (OSError, ValueError, KeyError, TypeError)
    with reading(f"the record {path}", expected, "train the run again", errors):
        record = json.loads(Path(path).read_text(encoding="utf-8"))
        return record | {"plan": record["plan"]}


def some_shards(results, rule: str, suffix: str) -> list:
    """Return the files `shardNN<suffix>` of a rule, sorted; at least one."""
    paths = sorted(Path(results, rule).glob(f"shard[0-9][0-9]{suffix}"))
    if not paths:
        raise InputError(
            f"{Path(results, rule)} has no shardNN{suffix}",
            f"the results of the rule {rule}",
            "correct --results, or run the pipeline first",
        )
    return paths
