"""Match the labels and names in a model's masks to the readers' structures."""

import json
import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TypeAlias

from quorum.cases.patterns import names_match
from quorum.cases.settings import FolderSettings, OpenQuestionError, StructureRule
from quorum.cases.soft_masks import BINARY_LABELS
from quorum.core.errors import InputError
from quorum.images.legend import FIRST_COLOUR, Structure, format_label
from quorum.images.mask import Mask
from quorum.metrics.overlap import dice_of_counts
from quorum.names.files import natural_order
from quorum.names.labels import spellings_of

MaskKey: TypeAlias = int | str
"""A label in a model's label maps, or the name of one of its files or segments."""
Matches: TypeAlias = dict[str, tuple[MaskKey, ...]]
"""The keys that make up each structure. A structure that the model doesn't know is missing."""

# ASSUME: keys mean a structure if their Dice with it is at least 0.5, and twice that of the keys
# that were expected. What a model does in fewer than five cases is a mistake, not its convention
# (choice).
_MIN_DICE = 0.5
_MIN_DICE_RATIO = 2
_MIN_SYSTEMATIC_CASES = 5


def match_by_rules(rules: Mapping[str, StructureRule], names: Collection[str]) -> Matches:
    """Return the labels that each rule lists, or the names that it matches, in any word order."""
    matches: Matches = {}
    for structure, rule in rules.items():
        if isinstance(rule, tuple):
            matches[structure] = rule
            continue
        matched = [name for name in names if rule and names_match(rule, name)]
        matched = matched or spellings_of(structure, names, rules)
        if matched:
            matches[structure] = tuple(sorted(matched))
    return matches


def match_by_names(rules: Mapping[str, StructureRule], names: Collection[str]) -> Matches:
    """Return `match_by_rules` for the readers' rules, whose labels say nothing about a model's."""
    patterns = {name: rule if isinstance(rule, str) else None for name, rule in rules.items()}
    return match_by_rules(patterns, names)


def match_by_labels(structures: Sequence[Structure], labels: Collection[int]) -> Matches:
    """Return the readers' labels of each structure. A binary mask may have any label."""
    if not labels:
        return {structure.name: () for structure in structures}
    if len(structures) > 1:
        return {structure.name: structure.values for structure in structures if structure.values}
    (only,) = structures
    is_binary = len(labels) == 1 or set(labels) <= BINARY_LABELS
    values = set(only.values) if set(only.values) - BINARY_LABELS else BINARY_LABELS
    return {only.name: tuple(sorted(labels if is_binary else values.intersection(labels)))}


def overridden(matches: Matches, others: Matches) -> Matches:
    """Return the `others`, and those of the matches whose keys these leave free."""
    taken = {key for keys in others.values() for key in keys}
    return {name: keys for name, keys in matches.items() if taken.isdisjoint(keys)} | others


def format_keys(keys: Iterable[MaskKey]) -> list[str]:
    """Return keys as users write them."""
    return [key if isinstance(key, str) else format_label(key) for key in keys]


@dataclass
class Confusion:
    """How a model's keys overlap the readers' structures, summed over some cases."""

    num_cases: int = 0
    structure_vox: Counter[str] = field(default_factory=Counter)
    key_vox: dict[str, Counter[MaskKey]] = field(default_factory=lambda: defaultdict(Counter))
    """By structure, in the cases where a reader drew that; likewise the next two."""
    shared_vox: dict[str, Counter[MaskKey]] = field(default_factory=lambda: defaultdict(Counter))
    num_overlaps: dict[str, Counter[MaskKey]] = field(default_factory=lambda: defaultdict(Counter))

    def add(self, structures: Mapping[str, Mask], keys: Mapping[MaskKey, Mask]) -> None:
        """Count one case."""
        self.num_cases += 1
        key_vox = {key: mask.num_voxels for key, mask in keys.items()}
        for name, reference in structures.items():
            self.structure_vox[name] += reference.num_voxels
            self.key_vox[name].update(key_vox)
            for key, mask in keys.items():
                if num_shared := reference.num_shared(mask):
                    self.shared_vox[name][key] += num_shared
                    self.num_overlaps[name][key] += 1

    def better_matches(self, matches: Matches) -> Matches | None:
        """Return the matches that the overlaps suggest, if the model has another convention."""
        best = {name: keys for name in self.structure_vox if (keys := self._best_keys(name))}
        if not any(self._is_convention(name, best[name], matches.get(name)) for name in best):
            return None
        return overridden(matches, best)

    def _best_keys(self, name: str) -> tuple[MaskKey, ...]:
        shared = self.shared_vox[name]
        inside = [key for key in shared if 2 * shared[key] > self.key_vox[name][key]]
        choices = [*((key,) for key in shared), tuple(sorted(inside, key=str))]
        best = max(choices, key=lambda keys: self._dice(name, keys))
        return best if self._dice(name, best) >= _MIN_DICE else ()

    def _is_convention(
        self, name: str, best: Sequence[MaskKey], expected: Sequence[MaskKey] | None
    ) -> bool:
        if not expected:
            return True
        overlaps = [self.num_overlaps[name][key] for key in best if key not in expected]
        if max(overlaps, default=0) < min(self.num_cases, _MIN_SYSTEMATIC_CASES):
            return False
        # Readers of one structure have no labels that a model's could contradict.
        ratio = _MIN_DICE_RATIO if len(self.structure_vox) > 1 else 1
        return self._dice(name, best) > ratio * self._dice(name, expected)

    def _dice(self, name: str, keys: Sequence[MaskKey]) -> float:
        shared = sum(self.shared_vox[name][key] for key in keys)
        marked = sum(self.key_vox[name][key] for key in keys)
        # Keys may overlap each other.
        shared = min(shared, self.structure_vox[name])
        return float(dice_of_counts(shared, marked + self.structure_vox[name], if_empty=0))


def matching_question(
    model: str, offered: Matches, expected: Matches, settings: FolderSettings
) -> InputError:
    """Return the error that offers other matches, or to score the model's masks as they are."""
    offered = {name: offered[name] for name in sorted(offered, key=natural_order)}
    name = next(name for name, keys in offered.items() if keys != expected.get(name))
    what = (
        f"the masks of {model} have {' and '.join(format_keys(offered[name]))} where the readers "
        f"have {name}"
    )
    choices = [offered, {}] if expected else [offered]
    lines = [structures_line(model, matches, settings) for matches in choices]
    return OpenQuestionError(
        what,
        "to be told which of the model's labels or names is which structure in the readers' masks",
        *lines,
    )


def structures_line(model: str, matches: Matches, settings: FolderSettings) -> str:
    """Return the line of settings that gives a model these matches, and keeps other models'."""
    rules = {name: _to_rule(keys) for name, keys in matches.items()}
    everyone = {**(settings.structures_of or {}), model: rules}
    return f"structures_of: {json.dumps(everyone, ensure_ascii=False)}"


def _to_rule(keys: Sequence[MaskKey]) -> object:
    if names := [re.escape(key).replace("\\ ", " ") for key in keys if isinstance(key, str)]:
        return f"^({'|'.join(names)})$"
    labels = [key if int(key) < FIRST_COLOUR else format_label(int(key)) for key in keys]
    return labels[0] if len(labels) == 1 else labels
