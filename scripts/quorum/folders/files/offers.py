"""Work out patterns to offer for a folder whose layout isn't ordinary.

Nothing here is ever used without the user. `description` tries each offer before it is printed.

1. Paths that differ only in their numbers form a group, which holds images or masks.
2. Groups of one role and shape form a family. Each place where its paths differ is a variable.
3. Variables that images and masks share tell the cases; the others are channels, readers and so on.
"""

import operator
import os
import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import product
from pathlib import Path

from quorum.cases.case import MaskSource
from quorum.cases.label_files import read_labels
from quorum.cases.settings import FolderSettings
from quorum.core.errors import Dropped
from quorum.folders.file_table import FolderQuery
from quorum.folders.files.file_tree import are_masks
from quorum.folders.files.name_patterns import split_affixes
from quorum.images.suffixes import RASTER_SUFFIXES
from quorum.names.files import NUMBER, PART_NAME, group_similar_paths, image_suffix

_MAX_GROUPS = 150
_MAX_SHOWN_GROUPS = 12
_MAX_ALTERNATIVES = 4
_MAX_LISTED_VALUES = 6
# ASSUME: readers draw nearly all cases, while the number of objects varies more (choice).
_MIN_SHARE_OF_READINGS = 0.8
_ID = "\0"
_WORD = re.compile(r"[^\W\d_]+")
# What the masks' own variables may mean, in their order. `*` numbers instances, which are merged.
_MEANINGS = (["reader", "structure"], ["structure", "reader"], ["structure", "*", "reader"])


@dataclass(frozen=True, eq=False)
class _Group:
    """Similar files. Each path is split into tokens: text, slashes, IDs, and its extension."""

    shape: tuple[str, ...]
    """`/`, `_ID`, or empty for any other token."""
    tokens: list[list[str]]
    is_mask: bool

    @property
    def is_volume(self) -> bool:
        return not self.example.lower().endswith(RASTER_SUFFIXES)

    @property
    def example(self) -> str:
        return "".join(self.tokens[0])


@dataclass(eq=False)
class _Variable:
    """A place where the paths of a family differ."""

    values: list[str]
    """That of each file."""
    is_id: bool
    is_folder: bool
    name: str = ""
    """Its wildcard, or `*`."""


_Family = list[str | _Variable]


class FolderOffers:
    """The groups of similar paths in a folder, and patterns that may describe them."""

    def __init__(self, query: FolderQuery) -> None:
        self._query = query
        self._groups = _find_groups(query)

    def group_lines(self) -> list[str]:
        """Return a line for each group of similar paths, with its count."""
        lines = [
            f"{len(group.tokens):>7}  {'masks ' if group.is_mask else 'images'}  {group.example}"
            for group in self._groups[:_MAX_SHOWN_GROUPS]
        ]
        if rest := self._groups[_MAX_SHOWN_GROUPS:]:
            lines.append(f"{_num_files(rest):>7}  in {len(rest)} more groups")
        return lines

    def candidates(self) -> Iterator[FolderSettings]:
        """Yield settings with patterns, those that use the most files first. Some won't work."""
        images = [group for group in self._groups if not group.is_mask]
        masks = [group for group in self._groups if group.is_mask]
        widest = self._widest(masks) if images and len(masks) > 1 else masks
        for chosen in _choices([group for group in masks if group not in widest])[:1]:
            chosen_images = _nearest(images, chosen)[0]
            # Unlike a large lesion, a field of view comes with every image.
            if _num_files(widest) >= _num_files(chosen_images):
                yield from _settings(chosen_images, chosen, widest)
        for chosen in _choices(masks) or [[]]:
            for chosen_images in _nearest(images, chosen):
                yield from _settings(chosen_images, chosen, [])

    def _widest(self, masks: list[_Group]) -> list[_Group]:
        """Return the groups that may be fields of view: they cover twice as much as any other."""
        shares = {group: _covered_share(self._query.root / group.example) for group in masks}
        widest = [group for group in masks if 2 * shares[group] > max(shares.values())]
        return widest if len(set(map(_without_parts, widest))) == 1 else masks


def _covered_share(path: Path) -> float:
    try:
        return float((read_labels(MaskSource(str(path))).layers != 0).mean())
    except Dropped:
        return 0.0


def _find_groups(query: FolderQuery) -> list[_Group]:
    """Return the groups, the largest first."""
    # The largest group of a form leads: beside kidney_1 and kidney_2, the 1 of tumor_1 is an ID.
    ids_by_form: dict[str, list[bool]] = {}
    paths_by_template = defaultdict(list)
    for paths in group_similar_paths(query.image_paths):
        group_ids = _find_ids(paths)
        form = _WORD.sub("a", NUMBER.sub("0", paths[0]))
        largest_ids = ids_by_form.setdefault(form, group_ids)
        are_ids = list(map(operator.or_, group_ids, largest_ids))
        for path in paths:
            tokens = _split(path, are_ids)
            template = tuple(_ID if token.startswith(_ID) else token for token in tokens)
            paths_by_template[template].append([token.removeprefix(_ID) for token in tokens])

    # Names without numbers, such as those of structures, are alike if they share their folder.
    by_folder: dict[tuple[str, ...], list[list[str]]] = defaultdict(list)
    for template, files in paths_by_template.items():
        is_named = len(files) == 1 and "/" in template
        by_folder[(*template[:-2], "", template[-1]) if is_named else template] += files
    groups = []
    for template, files in sorted(by_folder.items(), key=lambda item: -len(item[1]))[:_MAX_GROUPS]:
        shape = tuple(token if token in ("/", _ID) else "" for token in template)
        groups.append(_Group(shape, files, are_masks(query.root, list(map("".join, files)))))
    return groups


def _find_ids(paths: Sequence[str]) -> list[bool]:
    """Return for each number in similar paths whether it is an ID, unlike those of t1 and 2nd."""
    columns = [set(values) for values in zip(*map(NUMBER.findall, paths), strict=True)]
    most = max(map(len, columns), default=0)
    are_ids: list[bool] = []
    for values, number in zip(columns, NUMBER.finditer(paths[0]), strict=True):
        around = paths[0][max(number.start() - 1, 0) : number.end() + 1]
        is_in_word = max(map(len, values)) == 1 and _WORD.search(around)
        is_widest = len(values) == most > 1 and (most > 2 or not any(are_ids))
        is_constant = len(values) == 1 < len(paths)
        are_ids.append(is_widest or not (is_in_word or is_constant))
    return are_ids


def _split(path: str, are_ids: Sequence[bool]) -> list[str]:
    """Return a path's tokens. IDs start with `_ID`; those that follow each other become one."""
    flags = iter(are_ids)
    extension = path[-len(image_suffix(Path(path))) :]
    marked = NUMBER.sub(
        lambda number: f"{_ID}{number[0]}{_ID}" if next(flags) else number[0],
        path.removesuffix(extension),
    )
    marked = re.sub(f"{_ID}([.-]){_ID}", r"\1", marked)
    tokens = re.split(f"(/|{_ID}[^{_ID}]*{_ID})", marked)
    return [*(token.removesuffix(_ID) for token in tokens), extension]


def _without_parts(group: _Group) -> str:
    template = (kind or token for kind, token in zip(group.shape, group.tokens[0], strict=True))
    return PART_NAME.sub("", "".join(template))


def _choices(groups: Sequence[_Group]) -> list[list[_Group]]:
    """Return the sets of groups that one pattern can cover: families, kinds, and namesakes."""
    families = defaultdict(list)
    kinds = defaultdict(list)
    namesakes = defaultdict(list)
    for group in groups:
        families[group.shape].append(group)
        kinds[_without_parts(group)].append(group)
        namesakes[group.shape, Path(group.example).name].append(group)
    choices = [*families.values(), *kinds.values()]
    choices += [chosen for chosen in namesakes.values() if len(chosen) > 1]
    distinct = [choice for index, choice in enumerate(choices) if choice not in choices[:index]]
    distinct.sort(key=_num_files, reverse=True)
    return distinct[:_MAX_ALTERNATIVES]


def _nearest(images: Sequence[_Group], masks: Sequence[_Group]) -> list[list[_Group]]:
    """Return the choices of images that share the most folders with some masks."""

    def nearness(chosen: Sequence[_Group]) -> int:
        pairs = product(chosen, masks)
        shared = (os.path.commonpath([image.example, mask.example]) for image, mask in pairs)
        return max((len(Path(path).parts) for path in shared), default=0)

    is_volume = any(group.is_volume for group in masks)
    alike = [group for group in images if group.is_volume == is_volume]
    choices = _choices(alike if masks and alike else images) or [[]]
    best = max(map(nearness, choices))
    return [chosen for chosen in choices if nearness(chosen) == best]


def _family(groups: Sequence[_Group]) -> _Family:
    """Return the literal texts and the variables of some groups' paths."""
    if not groups:
        return []
    shape = groups[0].shape
    files = [tokens for group in groups for tokens in group.tokens]
    *columns, extensions = zip(*files, strict=True)
    family: _Family = []
    for index, values in enumerate(columns):
        distinct = set(values)
        if len(distinct) == 1:
            family.append(values[0])
            continue
        is_id = shape[index] == _ID
        start, end = ("", "") if is_id else split_affixes(distinct)
        middles = [value[len(start) : len(value) - len(end)] for value in values]
        family += [start, _Variable(middles, is_id, is_folder="/" in shape[index:]), end]
    return [*family, extensions[0] if len(set(extensions)) == 1 else ".*"]


def _variables(family: _Family) -> list[_Variable]:
    return [token for token in family if isinstance(token, _Variable)]


def _settings(
    images: Sequence[_Group], masks: Sequence[_Group], fields: Sequence[_Group]
) -> Iterator[FolderSettings]:
    """Yield the patterns of some groups, once for each meaning that the masks' names may have."""
    for spare in _MEANINGS:
        image_family, mask_family, field_family = map(_family, (images, masks, fields))
        of_masks = _variables(mask_family)
        leaders = (
            _variables(image_family)
            if images
            else [variable for variable in of_masks if variable.is_id]
        )
        _name_leaders(leaders, of_masks)
        _name_followers(of_masks, leaders, spare)
        _name_followers(_variables(field_family), leaders, [])
        if _count_distinct(_named(leaders)) < _num_files(images) and masks:
            return
        if "*" in spare and "reader" not in _names(of_masks):
            return
        entry = _pattern(mask_family)
        is_told_apart = _count_distinct(_named(of_masks)) >= _num_files(masks)
        if is_told_apart or any(variable.name in ("case", "patient") for variable in of_masks):
            yield FolderSettings.with_patterns(
                images=_pattern(image_family),
                masks=entry if is_told_apart else {"pattern": str(entry), "merge": True},
                field_of_view=_pattern(field_family),
            )


def _name_leaders(variables: Sequence[_Variable], of_masks: Sequence[_Variable]) -> None:
    """Name the variables of the images."""
    shared: list[_Variable] = []
    for variable in variables:
        if _is_part(variable) and not any(other.name == "part" for other in variables):
            variable.name = "part"
        elif not of_masks or any(_overlaps(variable, other) for other in of_masks):
            shared.append(variable)
    # Only the variables that tell further cases apart get a wildcard.
    needed = [variable for variable in variables if variable.name]
    for variable in shared:
        if _count_distinct([*needed, variable]) > _count_distinct(needed):
            needed.append(variable)
    unnamed = [variable for variable in needed if not variable.name]
    for variable in unnamed:
        is_word_folder = variable.is_folder and not variable.is_id
        if variable is unnamed[-1] and not (is_word_folder and not of_masks):
            variable.name = "case"
        else:
            # Patients are many, and have few images each.
            are_many = len(set(variable.values)) ** 3 >= len(variable.values)
            free = ["class"] if is_word_folder else ["patient"] if are_many else []
            free.append("site")
            variable.name = next((name for name in free if name not in _names(variables)), "*")
    _name_followers(variables, [], ["channel"] if of_masks else [])


def _name_followers(
    variables: Sequence[_Variable], leaders: Sequence[_Variable], spare_names: Sequence[str]
) -> None:
    """Give variables the names of similar ones among the leaders, or else the spare names."""
    for leader in leaders:
        free = [
            variable for variable in variables if not variable.name and _overlaps(leader, variable)
        ]
        if free and leader.name not in ("*", "channel", *_names(variables)):
            free[0].name = leader.name
    for variable in (variable for variable in variables if not variable.name):
        named = _named(variables)
        if twin := next((other for other in named if other.values == variable.values), None):
            variable.name = twin.name
        elif _count_distinct([*named, variable]) == _count_distinct(named):
            is_class = variable.is_folder and not variable.is_id and spare_names == ["channel"]
            variable.name = "class" if is_class and "class" not in _names(variables) else "*"
        elif variable.is_id and (not named or _counts_instances(variable, named)):
            variable.name = "*"
        else:
            variable.name = next(
                (name for name in spare_names if name not in _names(variables)), "*"
            )


def _counts_instances(variable: _Variable, named: Sequence[_Variable]) -> bool:
    """Return whether many numbers are objects. Readers' numbers recur in nearly all cases."""
    num_values = len(set(variable.values))
    share_present = _count_distinct([*named, variable]) / (_count_distinct(named) * num_values)
    return num_values > _MAX_LISTED_VALUES and share_present < _MIN_SHARE_OF_READINGS


def _pattern(family: _Family) -> str | None:
    """Return a family's pattern. Wildcards that would match too much get a regular expression."""
    texts = []
    seen = set()
    for index, token in enumerate(family):
        if isinstance(token, str) or token.name == "*":
            texts.append(token if isinstance(token, str) else "*")
            continue
        values = sorted(set(token.values))
        rest_of_name = "".join(
            later if isinstance(later, str) else _ID for later in family[index + 1 :]
        )
        has_neighbour = _ID in rest_of_name.partition("/")[0]
        regex = ""
        if token.name in seen:
            pass
        elif token.is_id and has_neighbour and all(map(str.isdigit, values)):
            regex = r",\d+"
        elif token.name in ("reader", "channel") and len(values) <= _MAX_LISTED_VALUES:
            regex = "," + "|".join(map(re.escape, values))
        seen.add(token.name)
        texts.append(f"{{{token.name}{regex}}}")
    return re.sub(r"\*+", "*", "".join(texts)) or None


def _is_part(variable: _Variable) -> bool:
    return all(map(PART_NAME.search, set(variable.values)))


def _overlaps(variable: _Variable, other: _Variable) -> bool:
    values, other_values = set(variable.values), set(other.values)
    return 2 * len(values & other_values) > min(len(values), len(other_values))


def _names(variables: Sequence[_Variable]) -> list[str]:
    return [variable.name for variable in variables]


def _named(variables: Sequence[_Variable]) -> list[_Variable]:
    return [variable for variable in variables if variable.name not in ("", "*")]


def _count_distinct(variables: Sequence[_Variable]) -> int:
    return len(set(zip(*(variable.values for variable in variables), strict=True))) or 1


def _num_files(groups: Sequence[_Group]) -> int:
    return sum(len(group.tokens) for group in groups)
