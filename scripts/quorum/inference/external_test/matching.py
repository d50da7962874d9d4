"""Match a folder's classes, findings and structures with a model's, by their names."""

import json
import re
from collections.abc import Mapping, Sequence
from itertools import zip_longest

from quorum.core.errors import InputError
from quorum.folders.cells import spelling_key
from quorum.folders.class_names import find_disease
from quorum.folders.description import FolderDescription
from quorum.folders.facts import joined
from quorum.folders.findings import NO_FINDING, split_findings
from quorum.folders.labels import rename_line
from quorum.folders.names import natural_order
from quorum.folders.settings import SETTINGS_FILE
from quorum.folders.structures import yaml_label
from quorum.images.legend import UNNAMED_STRUCTURE, Structure
from quorum.inference.description import ClassifierDescription, SegmenterDescription
from quorum.inference.masks import structure_legend


def match_classes(folder: FolderDescription, model: ClassifierDescription) -> dict[str, str]:
    """Return the folder's name for each of the model's classes that it has.

    Raises:
        InputError: If a name may stand for another. The message has the line that settles it.
    """
    listed = {name for case in folder.cases for name in split_findings(case.category or "")}
    names = list(folder.legend.findings) or sorted(listed, key=natural_order)
    known = [*filter(None, [model.negative_class]), *model.classes]
    matches = _match_names(known, names)
    unmatched = [name for name in names if name not in matches.values()]
    missing = [name for name in known if name not in matches]
    has_one_class_each = model.is_exclusive or bool(model.negative_class)
    if folder.legend.findings:
        missing = [name for name in missing if name != model.negative_class]
    elif not has_one_class_each:
        unmatched = [name for name in unmatched if not NO_FINDING.fullmatch(name)]
    # A further finding does no harm, but the model could never predict a further class.
    if unmatched and (missing or (has_one_class_each and listed)):
        if len(unmatched) == 2 and find_disease(*unmatched) == unmatched[0]:
            unmatched.reverse()
        if listed and len(unmatched) == 2 and len(known) == 1:
            missing.insert(0, "normal")
        new_names = dict(zip_longest(unmatched, missing[: len(unmatched)]))
        raise _mismatch(names, known, rename_line(new_names, folder.settings))
    return matches


def match_structures(folder: FolderDescription, model: SegmenterDescription) -> dict[str, str]:
    """Return the folder's name for each of the model's structures that it has.

    Raises:
        InputError: If a name may stand for another. The message has the line that settles it.
    """
    outputs = structure_legend(model).structures
    known = [structure.name for structure in outputs]
    names = [structure.name for structure in folder.structures]
    if len(known) == len(names) == 1 and UNNAMED_STRUCTURE in (*known, *names):
        return {known[0]: names[0]}
    matches = _match_names(known, names)
    unmatched = [
        structure for structure in folder.structures if structure.name not in matches.values()
    ]
    missing = [structure for structure in outputs if structure.name not in matches]
    if unmatched and missing:
        raise _mismatch(names, known, _structures_line(folder, _guess_names(unmatched, missing)))
    return matches


def _match_names(known: Sequence[str], names: Sequence[str]) -> dict[str, str]:
    by_key = {spelling_key(name): name for name in names}
    return {name: by_key[spelling_key(name)] for name in known if spelling_key(name) in by_key}


def _guess_names(unmatched: Sequence[Structure], missing: Sequence[Structure]) -> dict[str, str]:
    """Return the model's name for the folder's structures: by equal labels, or else in order."""
    name_of = {structure.values: structure.name for structure in missing if structure.values}
    guesses = {
        structure.name: name_of[structure.values]
        for structure in unmatched
        if structure.values in name_of
    }
    other_unmatched = [structure.name for structure in unmatched if structure.name not in guesses]
    other_missing = [
        structure.name for structure in missing if structure.name not in guesses.values()
    ]
    return guesses | dict(zip(other_unmatched, other_missing, strict=False))


def _structures_line(folder: FolderDescription, new_names: Mapping[str, str]) -> str:
    entries = []
    for structure in folder.structures:
        rule = (folder.settings.structures or {}).get(structure.name)
        text = json.dumps(rule if isinstance(rule, str) else re.escape(structure.name))
        if structure.values:
            text = f"[{', '.join(map(yaml_label, structure.values))}]"
        name = new_names.get(structure.name, structure.name)
        entries.append(f"{json.dumps(name, ensure_ascii=False)}: {text}")
    return f"structures: {{{', '.join(entries)}}}"


def _mismatch(names: Sequence[str], known: Sequence[str], line: str) -> InputError:
    return InputError(
        f"the folder has the labels {joined(names)}",
        f"those of the model: {joined(known)}",
        f"check the pairs in the line `{line}`, and add it to {SETTINGS_FILE} in the folder",
    )
