"""Read a Snakemake profile: what a site has set for its cluster."""

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import TypeAlias

import yaml

from quorum.core.errors import reading
from quorum.core.paths import PROJECT
from quorum.core.yaml_files import Block, load_yaml

ResourceValues: TypeAlias = dict[str, int | str]
"""Values by the resource's name. A text may be an expression that Snakemake evaluates."""

DEFAULT_PROFILE = PROJECT / "profiles" / "default"
SLURM_PROFILE = PROJECT / "workflow" / "profiles" / "slurm"

_FILE_NAMES = ("profile.yaml", "config.yaml")


@dataclass(frozen=True)
class Profile:
    """A profile's file, and its content: Snakemake's flags without their dashes."""

    path: Path
    content: Block

    @classmethod
    def find(cls, location: Path) -> "Profile | None":
        """Return the profile in a file or a folder; None if there is none.

        Raises:
            InputError: If it isn't a mapping in YAML.
        """
        possible_files = [location, *(location / name for name in _FILE_NAMES)]
        path = next((file for file in possible_files if file.is_file()), None)
        if path is None:
            return None
        errors = (OSError, TypeError, ValueError, yaml.YAMLError)
        with reading(f"the profile {path}", "Snakemake's flags in YAML", "correct it", errors):
            return cls(path, dict(load_yaml(path) or {}))

    @property
    def uses_slurm(self) -> bool:
        """Whether it submits jobs to SLURM."""
        return self.content.get("executor") == "slurm"

    @property
    def num_retries(self) -> int:
        """How often a failed job is submitted again."""
        return int(self.content.get("retries", 0))

    def entries(self, key: str) -> list[str]:
        """Return a block as on the command line, such as `train_model:gpu=1`."""
        block = self.content.get(key) or []
        if isinstance(block, list):
            return [str(entry) for entry in block]
        entries = []
        for name, value in block.items():
            if isinstance(value, dict):
                entries += [f"{name}:{_assignment(*item)}" for item in value.items()]
            else:
                entries.append(_assignment(name, value))
        return entries

    def resources(self) -> dict[str, ResourceValues]:
        """Return the resources by rule: the profile's defaults, changed by `set-resources`.

        The key `other rules` is no rule's name: it has the defaults alone, which apply to every
        rule that the profile doesn't name.
        """
        defaults = dict(_parse_assignment(entry) for entry in self.entries("default-resources"))
        by_rule = {"other rules": defaults}
        for entry in self.entries("set-resources"):
            rule, _, assignment = entry.partition(":")
            name, value = _parse_assignment(assignment)
            by_rule.setdefault(rule, dict(defaults))[name] = value
        return by_rule

    def unset_rule_warnings(self, prefixes: Iterable[str]) -> list[str]:
        """Return a warning for each included study that lacks the resources of train_model."""
        rules = self.resources()
        return [
            f"warning: the resources of train_model don't apply to {prefix}train_model; "
            f"set them under that name too, in {self.path}."
            for prefix in prefixes
            if "train_model" in rules and f"{prefix}train_model" not in rules
        ]


def _assignment(name: str, value: object) -> str:
    # Without quotes, Snakemake would take an account such as "0123" for a number.
    if isinstance(value, str) and value.isdecimal():
        return f"{name}={value!r}"
    return f"{name}={value}"


def _parse_assignment(assignment: str) -> tuple[str, int | str]:
    """Return the name and the value of `name=value`; digits become a number."""
    name, _, value = assignment.partition("=")
    return name, int(value) if value.isdecimal() else value.strip("'\"")
