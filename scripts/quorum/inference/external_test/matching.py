"""Match a folder's classes, findings and structures with a model's, by their names."""

import difflib
import json
from collections.abc import Mapping, Sequence
from itertools import filterfalse
from typing import NamedTuple

from quorum.cases import matching
from quorum.cases.data_set import StatedDataSet
from quorum.cases.matching import Matches
from quorum.cases.settings import SETTINGS_FILE, FolderSettings, StructureRule, rename_line
from quorum.core.errors import InputError, check_name
from quorum.core.facts import joined
from quorum.images.legend import UNNAMED_STRUCTURE, ObjectKind, Structure
from quorum.inference.description import ClassifierDescription, SegmenterDescription
from quorum.inference.masks import structure_legend
from quorum.names.classes import find_disease
from quorum.names.files import natural_order
from quorum.names.findings import NO_FINDING, split_findings
from quorum.names.labels import match_names, sides_of, words_of

# ASSUME: a name is offered as another's spelling from this similarity on, as `tumor` is for
# `tumour` (choice).
_MIN_SIMILARITY = 0.9
_FILL_IN = "; replace each [] with the model's name for it, or keep it to leave that one unscored"
_MERGE_INSTEAD = "; if one of its classes is several of the model's, list these in merged_classes"


class StructureMatch(NamedTuple):
    """The structures of a folder and of a model whose unions are compared."""

    references: tuple[str, ...]
    outputs: tuple[str, ...]


def match_classes(folder: StatedDataSet, model: ClassifierDescription) -> dict[str, str]:
    """Return the folder's name for each of the model's classes that it has.

    Raises:
        InputError: If a name may stand for another. The message has the line that settles it.
    """
    listed = {name for case in folder.cases for name in split_findings(case.category or "")}
    names = list(folder.legend.findings) or sorted(listed, key=natural_order)
    known = [*filter(None, [model.negative_class]), *model.classes]
    matches = match_names(known, names)
    unmatched = [name for name in names if name not in matches.values()]
    missing = [name for name in known if name not in matches]
    has_one_class_each = model.is_exclusive or bool(model.negative_class)
    if folder.legend.findings:
        missing = [name for name in missing if name != model.negative_class]
    elif not has_one_class_each:
        unmatched = [name for name in unmatched if not NO_FINDING.fullmatch(name)]
    # A further finding does no harm, but the model could never predict a further class.
    if unmatched and (missing or (has_one_class_each and listed)):
        may_be_coarser = model.is_exclusive and len(missing) > len(unmatched)
        if may_be_coarser and len(unmatched) == 1 and not _similar_name(unmatched[0], missing):
            line = _merging_line(unmatched[0], missing, folder.settings)
            raise _mismatch(names, known, line, f"; keep only the classes that form {unmatched[0]}")
        if len(unmatched) == 2 and find_disease(*unmatched) == unmatched[0]:
            unmatched.reverse()
        if listed and len(unmatched) == 2 and len(known) == 1:
            missing.insert(0, "normal")
        new_names = _guess_classes(unmatched, missing)
        line = rename_line(new_names, folder.settings)
        raise _mismatch(names, known, line, _MERGE_INSTEAD if may_be_coarser else "")
    return matches


def match_structures(
    folder: StatedDataSet, model: SegmenterDescription
) -> dict[str, StructureMatch]:
    """Match a model's structures with a folder's, by their names and the setting `structures_of`.

    Returns:
        What to compare, by the name that its scores get.

    Raises:
        InputError: If a name may stand for another. The message has the line that settles it.
    """
    outputs = structure_legend(model).structures
    known = [structure.name for structure in outputs]
    names = [structure.name for structure in folder.legend.structures]
    matches = matching.match_by_names(folder.settings.structures or dict.fromkeys(names), known)
    if len(known) == len(names) == 1 and UNNAMED_STRUCTURE in (*known, *names):
        matches = {names[0]: (known[0],)}
    elif not any(output.has_own_name for output in outputs):
        matches = _match_by_labels(folder.legend.structures, outputs) or matches
    user_rules = (folder.settings.structures_of or {}).get(model.name)
    matches = matching.overridden(matches, _match_user_rules(user_rules or {}, names, outputs))
    matches = {name: keys for name, keys in matches.items() if keys and name in names}

    taken = {key for keys in matches.values() for key in keys}
    unmatched = [
        structure for structure in folder.legend.structures if structure.name not in matches
    ]
    missing = [structure for structure in outputs if structure.name not in taken]
    if unmatched and missing and (user_rules is None or not matches):
        guesses = _guess_structures(unmatched, missing)
        line = matching.structures_line(model.name, guesses, folder.settings)
        raise _mismatch(names, known, line, "" if all(guesses.values()) else _FILL_IN)
    return _name_matches(matches, known)


def match_lesions(
    folder: StatedDataSet, model: SegmenterDescription, structures: Mapping[str, StructureMatch]
) -> tuple[str, ...]:
    """Return those of the matched structures that are lesions, for the folder or for the model.

    The folder's setting `lesions` decides alone. A guess may have had too few cases to go by.
    """
    of_model = model.legend.lesions if folder.settings.lesions is None else ()
    return tuple(
        name
        for name, match in structures.items()
        if {*match.references} <= {*folder.legend.lesions} or {*match.outputs} <= {*of_model}
    )


def match_object_kind(folder: StatedDataSet, model: SegmenterDescription) -> ObjectKind | None:
    """Return as what a model's objects are scored: as boxes, if either side has only these.

    A model of plain masks gets None. It is scored against the union of a folder's instances.

    Raises:
        InputError: If only one side has separate objects, and the other can't do without.
    """
    of_folder, of_model = folder.legend.object_kind, model.legend.object_kind
    if of_model is None and of_folder == "boxes":
        raise InputError(
            f"the test folder {folder.root} has boxes, but the model predicts plain masks, which "
            "can't be scored against bounding boxes",
            "reference masks, with which the predicted masks can be compared",
            "evaluate on a folder with masks, or evaluate a model that was trained on boxes or on "
            "separate objects (instances)",
        )
    if of_model and of_folder is None:
        raise InputError(
            f"the model predicts {of_model} (separate objects), but the masks in {folder.root} "
            "are read as whole structures",
            "reference masks that keep separate objects apart",
            "if each number or file is one object, add `instances: true` to that folder's "
            f"{SETTINGS_FILE}",
        )
    return of_folder if of_model == "instances" else of_model


def _match_by_labels(structures: Sequence[Structure], outputs: Sequence[Structure]) -> Matches:
    """Return the output of each structure, if both have the very same labels."""
    output_of = {output.values: output.name for output in outputs}
    if sorted(output_of) != sorted(structure.values for structure in structures):
        return {}
    return {structure.name: (output_of[structure.values],) for structure in structures}


def _match_user_rules(
    rules: Mapping[str, StructureRule], names: Sequence[str], outputs: Sequence[Structure]
) -> Matches:
    """Return the names of the outputs that each rule selects, by their names or labels."""
    known = [output.name for output in outputs]
    selected = matching.match_by_rules(rules, known)
    fix = (
        f"correct the names or labels under `structures_of` in the file {SETTINGS_FILE} in the "
        "test folder"
    )
    matches: Matches = {}
    for name, rule in rules.items():
        check_name(name, names, "structure", fix)
        keys = set(selected.get(name, ()))
        matches[name] = tuple(
            output.name for output in outputs if keys & {output.name, output.label}
        )
        if rule and len(matches[name]) < max(len(keys), 1):
            listed = joined([f"{output.name} = {output.label}" for output in outputs])
            what = (
                f"the entry for {name} under `structures_of` asks for a structure that the model "
                "doesn't have"
            )
            raise InputError(
                what, f"some of the model's structures, by name or by label: {listed}", fix
            )
    return matches


def _name_matches(matches: Matches, known: Sequence[str]) -> dict[str, StructureMatch]:
    """Join the references that share their outputs. Only a union of outputs gets a new name."""
    references_of: dict[tuple[str, ...], list[str]] = {}
    for name, keys in matches.items():
        references_of.setdefault(tuple(sorted(map(str, keys))), []).append(name)
    named = {}
    for outputs in sorted(references_of, key=lambda outputs: known.index(outputs[0])):
        references = references_of[outputs]
        name = " + ".join(references)
        if len(outputs) == 1 or name in known:
            name = " + ".join(outputs)
        named[name] = StructureMatch(tuple(references), outputs)
    return named


def _guess_structures(unmatched: Sequence[Structure], missing: Sequence[Structure]) -> Matches:
    """Return the outputs to offer for each structure. Labels count only for unnamed ones."""
    names = [output.name for output in missing]
    guesses: Matches = {}
    for structure in unmatched:
        same_label = [
            output.name
            for output in missing
            if output.label in structure.values
            if not (output.has_own_name and structure.has_own_name)
        ]
        guess = same_label or _related_names(structure.name, names)
        if len(unmatched) == len(names) == 1 and sides_of(structure.name) == sides_of(names[0]):
            guess = names
        guesses[structure.name] = tuple(guess)
    return guesses


def _merging_line(name: str, members: Sequence[str], settings: FolderSettings) -> str:
    """Return the line of settings that merges some of a model's classes, besides those it does."""
    groups = {**(settings.merged_classes or {}), name: members}
    return f"merged_classes: {json.dumps(groups, ensure_ascii=False)}"


def _guess_classes(unmatched: Sequence[str], missing: Sequence[str]) -> dict[str, str | None]:
    """Return the class to offer for each name: a similar one, or else the next of the same side."""
    guesses: dict[str, str | None] = {name: _similar_name(name, missing) for name in unmatched}
    for name in unmatched:
        free = (other for other in missing if other not in guesses.values())
        same_side = (other for other in free if sides_of(other) == sides_of(name))
        guesses[name] = guesses[name] or next(same_side, None)
    return guesses


def _related_names(name: str, others: Sequence[str]) -> list[str]:
    """Return a similar name, or else both sides of an organ, or else the organ of one side."""
    if similar := _similar_name(name, others):
        return [similar]
    return [
        other
        for other in others
        if bool(sides_of(other)) != bool(sides_of(name))
        and _similarity(name, other) >= _MIN_SIMILARITY
    ]


def _similar_name(name: str, others: Sequence[str]) -> str | None:
    """Return the closest name that has the same side, numbers and signs, if one is close."""
    similarities = {
        other: _similarity(name, other) for other in others if sides_of(other) == sides_of(name)
    }
    closest = max(similarities, key=similarities.__getitem__, default=None)
    return closest if closest and similarities[closest] >= _MIN_SIMILARITY else None


def _similarity(first: str, second: str) -> float:
    """Return how alike two names are apart from their sides, from 0 to 1."""
    texts = ["".join(sorted(set(words_of(name)) - sides_of(name))) for name in (first, second)]
    numbers_and_signs = {"".join(filterfalse(str.isalpha, text)) for text in texts}
    return (
        difflib.SequenceMatcher(a=texts[0], b=texts[1]).ratio()
        if len(numbers_and_signs) == 1
        else 0
    )


def _mismatch(names: Sequence[str], known: Sequence[str], line: str, hint: str = "") -> InputError:
    return InputError(
        f"the test folder has the labels {joined(names)}, which don't match the model's",
        f"the model's labels: {joined(known)}",
        f"check that the line `{line}` pairs your labels with the model's correctly, and add it "
        f"to the file {SETTINGS_FILE} in the test folder{hint}",
    )
