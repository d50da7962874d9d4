"""Read YAML safely, and merge nested blocks of it."""

import copy
import functools
import math
import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeAlias

import yaml

from quorum.core.files import read_text

Block: TypeAlias = dict[str, Any]
"""A mapping from YAML or JSON that hasn't been validated yet; see `Settings.parse`."""

# The safe loader in C is ten times as fast, but not every build of PyYAML has it.
_SafeLoader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)

_MAX_MB = 1
_MAX_DEPTH = 50
# The number of values and characters, with each alias counted as what it stands for.
_MAX_SIZE = 2_000_000
# Python takes quadratic time to read such a number, and refuses to print it.
_HUGE_NUMBER = re.compile(r"[-+]*\d\S{1000,}")
_TAB_INDENT = re.compile(r" *\t")


class _Loader(_SafeLoader):  # type: ignore[misc, valid-type]
    """A safe loader that says where a malformed value is."""

    def construct_object(self, node: yaml.Node, deep: bool = False) -> Any:
        try:
            return super().construct_object(node, deep)
        except (AttributeError, LookupError, OverflowError, TypeError, ValueError) as error:
            # PyYAML raises these for values such as the date 2020-13-01, or `!!bool maybe`.
            problem = f"a value is malformed: {error}"
            raise yaml.MarkedYAMLError(problem=problem, problem_mark=node.start_mark) from error


@dataclass
class _Extent:
    """How large and how deeply nested a value is, once its aliases are expanded."""

    anchor: str | None = None
    size: int = 1
    depth: int = 0


def load_yaml(path: str | Path) -> Any:
    """Return the content of a YAML file; see `parse_yaml`.

    Raises:
        OSError: If the file can't be read.
        yaml.YAMLError: If it isn't YAML, or is too large.
    """
    try:
        text = read_text(path, _MAX_MB)
    except ValueError as error:
        raise yaml.YAMLError(str(error)) from error
    return parse_yaml(text)


def parse_yaml(text: str) -> Any:
    """Return the content of untrusted YAML. No tag in it can run code.

    Raises:
        yaml.YAMLError: If it isn't YAML, or is too large or too deeply nested.
    """
    return copy.deepcopy(_parse_once(text))


def yaml_line(key: str, value: object) -> str:
    """Return a setting as one line that can be pasted into a YAML file."""
    mapping = yaml.safe_dump({key: value}, default_flow_style=True, sort_keys=False, width=math.inf)
    return mapping.strip()[1:-1]


def flatten(block: Mapping[str, Any]) -> Block:
    """Turn `{"a": {"b": 1}}` into `{"a.b": 1}`."""
    flat: Block = {}
    for key, value in block.items():
        if isinstance(value, Mapping) and value:
            flat |= {f"{key}.{name}": inner for name, inner in flatten(value).items()}
        else:
            flat[key] = value
    return flat


def differing_keys(first: Block, second: Block) -> list[str]:
    """Return the keys that only one of two blocks has, or whose values differ."""
    same = {key for key in first if key in second and first[key] == second[key]}
    return sorted({*first, *second} - same)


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
def _parse_once(text: str) -> Any:
    try:
        _check_extent(text)
        return yaml.load(text, Loader=_Loader)
    except yaml.MarkedYAMLError as error:
        raise yaml.YAMLError(_describe(error, text)) from error
    except yaml.reader.ReaderError as error:
        line = text.count("\n", 0, text.index(chr(error.character))) + 1
        raise yaml.YAMLError(f"line {line} has an invisible control character") from error


def _describe(error: yaml.MarkedYAMLError, text: str) -> str:
    """Return in one line where PyYAML has failed, and why. Its own message has several."""
    assert error.problem_mark is not None
    line = error.problem_mark.line
    start_of_line = error.problem_mark.index - error.problem_mark.column
    if _TAB_INDENT.match(text, start_of_line):
        return f"line {line + 1} is indented with a tab, where YAML allows only spaces"
    problem = f"line {line + 1}: {error.problem}"
    if error.context_mark is None:
        return problem
    return f"{problem}, {error.context} that starts in line {error.context_mark.line + 1}"


def _check_extent(text: str) -> None:
    """Refuse YAML that would overflow the loader's stack, or whose aliases multiply its size."""
    anchored: dict[str | None, _Extent] = {}
    unfinished = [_Extent()]
    for event in yaml.parse(text, Loader=_SafeLoader):
        if isinstance(event, yaml.CollectionStartEvent):
            unfinished.append(_Extent(event.anchor))
            _check_depth(len(unfinished))
            continue
        if isinstance(event, yaml.CollectionEndEvent):
            value = unfinished.pop()
        elif isinstance(event, yaml.ScalarEvent):
            if _HUGE_NUMBER.match(event.value.strip()):
                raise _error_at(event, "a number has too many digits")
            value = _Extent(event.anchor, size=1 + len(event.value))
        elif isinstance(event, yaml.AliasEvent):
            if event.anchor not in anchored:
                raise _error_at(event, f"the alias *{event.anchor} is unknown, or contains itself")
            value = anchored[event.anchor]
        else:
            continue
        anchored[value.anchor] = value
        parent = unfinished[-1]
        parent.size += value.size
        parent.depth = max(parent.depth, value.depth + 1)
        _check_depth(parent.depth)
        if parent.size > _MAX_SIZE:
            raise yaml.YAMLError(
                f"its YAML aliases (*name) expand to more than {_MAX_SIZE:,} characters"
            )


def _error_at(event: yaml.Event, problem: str) -> yaml.YAMLError:
    assert event.start_mark is not None
    return yaml.YAMLError(f"line {event.start_mark.line + 1}: {problem}")


def _check_depth(depth: int) -> None:
    if depth > _MAX_DEPTH:
        raise yaml.YAMLError(f"it is nested more than {_MAX_DEPTH} levels deep")
