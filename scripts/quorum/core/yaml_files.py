"""Read YAML safely, and merge nested blocks of it."""

import copy
import functools
from collections.abc import Mapping
from pathlib import Path
from typing import Any, TypeAlias

import yaml

Block: TypeAlias = dict[str, Any]
"""A mapping from YAML or JSON that hasn't been validated yet; see `Settings.parse`."""

# The safe loader in C is ten times as fast, but not every build of PyYAML has it.
_SafeLoader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)


def load_yaml(path: str | Path) -> Any:
    """Return the content of a YAML file. No tag in it can run code.

    Raises:
        OSError: If the file can't be read.
        yaml.YAMLError: If it isn't YAML.
    """
    text = Path(path).read_text(encoding="utf-8")
    return copy.deepcopy(_parse_yaml(text))


def merge(base: Mapping[str, Any], changes: Mapping[str, Any]) -> Block:
    """Return a copy of `base` with `changes` applied. Nested mappings merge; lists are replaced."""
    merged = copy.deepcopy(dict(base))
    for key, value in changes.items():
        if isinstance(value, Mapping) and isinstance(merged.get(key), Mapping):
            merged[key] = merge(merged[key], value)
        else:
            merged[key] = copy.deepcopy(value)
    return merged


@functools.lru_cache(maxsize=512)
def _parse_yaml(text: str) -> Any:
    return yaml.load(text, Loader=_SafeLoader)
