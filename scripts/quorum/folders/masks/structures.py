"""Decide the structures of label maps, whose values have no names of their own."""

import json
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import count
from pathlib import Path

from quorum.cases.case import ONLY_READER, FolderCase, MaskSource
from quorum.cases.reading import require_known_labels
from quorum.cases.settings import OpenQuestionError, StructureRule
from quorum.cases.soft_masks import BINARY_LABELS, FULL_VALUES, WHITE
from quorum.core.errors import Dropped, check_name
from quorum.folders.voxels.survey import MaskValues
from quorum.images.legend import (
    FIRST_COLOUR,
    UNNAMED_STRUCTURE,
    Legend,
    Structure,
    format_label,
    label_name,
)

MAX_STRUCTURES = 255
# ASSUME: so many labels in one mask are more often objects than structures (choice).
MANY_OBJECTS = 16
# ASSUME: what a reader does on five cases, and never otherwise, is no disagreement (choice).
_MIN_SYSTEMATIC_CASES = 5
# ASSUME: labels that at most a tenth of the masks have, next to 255, may be slips (choice).
_MAX_RARE_SHARE = 0.1
# ASSUME: labels from 20 to 255 were spread to be seen as greys, so white is one of them (choice).
_MIN_GREY = 20
_MAX_NAMED = 6


def require_zero_background(files: Mapping[str, MaskValues], ignored: Collection[int]) -> None:
    """Check that 0 surrounds the structures, given the mask files by path.

    Raises:
        InputError: If most masks have another label in all their corners, one seems inverted, or
            a label seems to mark unlabelled slices.
    """
    files = {path: file for path, file in files.items() if file.corner_label not in ignored}
    # A mask with one label may be a crop inside a structure. Skip these, unless there is no other.
    varied = [file for file in files.values() if len(file.labels) > 1] or files.values()
    corners = Counter(file.corner_label for file in varied)
    for label, num_masks in corners.items():
        if label and 2 * num_masks > corners.total():
            raise OpenQuestionError(
                f"{num_masks} of {len(files)} masks have {format_label(label)} in all their "
                "corners, so this label may be their background",
                "0 as the background, or to be told which label is the background (and which "
                "label, if any, marks unlabelled voxels to ignore)",
                *_ignore_line_if_scribbled(label, varied),
                f"background: {yaml_label(label)}",
                "background: 0",
            )
    # If any mask's corners differ (None), structures reach the edges, so corners prove nothing.
    if None not in corners:
        for path, file in files.items():
            if file.corner_label and len(file.labels) > 1:
                raise OpenQuestionError(
                    f"the mask {Path(path).name} has {format_label(file.corner_label)} in all its "
                    "corners, as if it were inverted",
                    "the same background label in all masks, so either correct this file or "
                    "confirm which label is the background",
                    *_ignore_line_if_scribbled(file.corner_label, [file]),
                    "background: 0",
                )
    for label in {label for file in files.values() for label in file.filling_labels} - set(ignored):
        with_label = [file for file in files.values() if label in file.labels]
        always_fills = all(label in file.filling_labels for file in with_label)
        if always_fills and (ignore_line := _ignore_line_if_scribbled(label, with_label)):
            raise OpenQuestionError(
                f"the label {format_label(label)} fills whole slices in {len(with_label)} masks",
                "to be told whether this label marks unlabelled slices (the line with ignore), or "
                "is a real structure (background: 0)",
                *ignore_line,
                "background: 0",
            )


def _ignore_line_if_scribbled(label: int, files: Iterable[MaskValues]) -> list[str]:
    """Return the line that marks a label as unlabelled, if 0 and a structure are drawn in it."""
    may_be_scribbles = any({0, label} < set(file.labels) for file in files)
    return [f"ignore: {yaml_label(label)}"] if may_be_scribbles else []


def find_structures(files: Mapping[str, MaskValues], legend: Legend) -> tuple[Structure, ...]:
    """Return a structure for each label in mask files, but for a legend's background and ignored.

    Raises:
        InputError: If a label may mean "unknown", or there are too many.
    """
    labels_of = {path: foreground(file, legend) for path, file in files.items()}
    labels = sorted(set().union(*labels_of.values()))
    are_binary = all(len(in_file) <= 1 for in_file in labels_of.values())
    if len(labels) <= 1 or (are_binary and set(labels) <= BINARY_LABELS):
        return (Structure(UNNAMED_STRUCTURE, tuple(labels), max(labels, default=1)),)

    merged, separate = _settling_lines(labels)
    if len(labels) > MAX_STRUCTURES:
        what = f"the masks have {len(labels)} different labels"
        raise OpenQuestionError(
            what,
            f"at most {MAX_STRUCTURES} structures, or to be told to treat all labels as one "
            "structure",
            merged,
        )
    for label in labels:
        if (label < 0 or label in FULL_VALUES) and labels[-1] < FIRST_COLOUR:
            example = next(
                Path(path).name for path, in_file in labels_of.items() if label in in_file
            )
            others = ", ".join(str(other) for other in labels[:_MAX_NAMED] if other != label)
            num_with_others = sum(bool(in_file - {label}) for in_file in labels_of.values())
            are_others_rare = num_with_others <= _MAX_RARE_SHARE * len(labels_of)
            answers = [f"ignore: {label}", separate]
            if are_others_rare:
                answers[0] = f"structures: {{{UNNAMED_STRUCTURE}: {label}}}"
            elif _are_greys(labels):
                answers.reverse()
            raise OpenQuestionError(
                f"the masks have the label {label} beside {others}, for example {example}",
                f"to be told whether {label} is a structure to segment, or marks voxels that "
                "training and scoring should ignore",
                *answers,
            )
    return tuple(Structure(label_name(label), (label,), label) for label in labels)


def refuse_void_label(files: Collection[MaskValues], legend: Legend) -> None:
    """Check that all numbers in some masks are objects.

    Raises:
        InputError: If one is far from all others, as 255 is where it marks voxels to ignore.
    """
    numbered = [in_file for file in files if len(in_file := foreground(file, legend)) > 1]
    labels = sorted(set().union(*numbered))
    if labels and (labels[0] < 0 or (labels[-1] in FULL_VALUES and 2 * labels[-2] < labels[-1])):
        void = labels[0] if labels[0] < 0 else labels[-1]
        raise OpenQuestionError(
            f"the masks have the label {void}, which is far from the numbers of their other "
            "objects",
            f"to be told whether {void} marks voxels that training and scoring should ignore, or "
            "is an ordinary object (ignore: [])",
            f"ignore: {void}",
            "ignore: []",
        )


def require_shared_labels(
    sources: Sequence[MaskSource], files: Mapping[str, MaskValues], legend: Legend
) -> None:
    """Check that the labels in readers' label maps tell structures apart, and not readers.

    Raises:
        InputError: If no two readers use the same label.
    """
    labels_of: dict[str, set[int]] = defaultdict(set)
    for source in sources:
        labels_of[source.reader] |= foreground(files[source.path], legend)
    labels = sorted(set().union(*labels_of.values()))
    used = list(filter(None, labels_of.values()))
    if len(used) > 1 and (
        sum(map(len, used)) == len(labels) or all(len(group) == 1 for group in used)
    ):
        named = ", ".join(map(format_label, labels[:_MAX_NAMED]))
        raise OpenQuestionError(
            f"the readers use different labels among {named} in their masks",
            "all readers to use the same label for the same structure, or to be told whether "
            "these labels are one structure (the line with null) or different structures",
            *_settling_lines(labels),
        )


def require_complete_readers(
    cases: Sequence[FolderCase], files: Mapping[str, MaskValues], legend: Legend
) -> None:
    """Check that a label which a reader's label maps lack may be taken as absent.

    Raises:
        InputError: If a reader never uses a label that others use on many of the same cases.
    """
    used = defaultdict(set)
    num_chances: Counter[tuple[str, int]] = Counter()
    for case in cases:
        for source in case.masks:
            used[source.reader].update(foreground(files[source.path], legend))
        labels = {label for mask in case.masks for label in foreground(files[mask.path], legend)}
        num_chances.update({(source.reader, label) for source in case.masks for label in labels})
    for (reader, label), num_cases in sorted(num_chances.items()):
        if label not in used[reader] and num_cases >= _MIN_SYSTEMATIC_CASES:
            raise OpenQuestionError(
                f"the reader {reader} never uses {label_name(label)}, although other readers use "
                f"it in {num_cases} of the same cases",
                "to be told whether this reader wasn't labelling that structure (not_drawn), or "
                "looked for it and found it absent (absent)",
                "missing: not_drawn",
                "missing: absent",
            )


def require_binary_files(
    named: Sequence[MaskSource], files: Mapping[str, MaskValues], legend: Legend
) -> None:
    """Check that each file that is named after a structure has only one label.

    Raises:
        InputError: If one has several, which would be merged.
    """
    for source in named:
        labels = sorted(foreground(files[source.path], legend)) if source.values is None else []
        if len(labels) > 1:
            merged = ", ".join(dict.fromkeys(f"{mask.structure}: null" for mask in named))
            answers = [f"structures: {{{merged}}}", f"ignore: {yaml_label(labels[-1])}"]
            answers.insert(0 if len(labels) >= MANY_OBJECTS else len(answers), "instances: true")
            if _are_greys(labels):
                # Such as the share of readers who marked each pixel.
                scales = {mask.reader or ONLY_READER: WHITE for mask in named}
                answers.insert(0, f"scale_of: {json.dumps(scales)}")
            raise OpenQuestionError(
                f"{Path(source.path).name} should be a mask of {source.structure} alone, but has "
                f"the labels {', '.join(map(format_label, labels[:_MAX_NAMED]))}",
                "a separate file for each structure, or to be told what these labels mean: one "
                "structure (the line with structures), voxels to leave out (ignore), separate "
                "objects (instances) or, if offered, probabilities (scale_of)",
                *answers,
            )


def declared_structures(
    rules: Mapping[str, StructureRule], class_order: Sequence[int] = ()
) -> tuple[Structure, ...]:
    """Return the structures that are declared with their labels.

    In a new label map, a region gets its entry of nnU-Net's `regions_class_order`, or else a label
    that no smaller region has.
    """
    regions = {name: rule if isinstance(rule, tuple) else () for name, rule in rules.items()}
    taken = set().union(*regions.values())
    free = (label for label in count(1) if label not in taken)
    structures = []
    for index, (name, values) in enumerate(regions.items()):
        inner = {value for other in regions.values() if len(other) < len(values) for value in other}
        exclusive = [value for value in values if value not in inner] or values or [next(free)]
        structures.append(
            Structure(name, values, class_order[index] if class_order else exclusive[0])
        )
    return tuple(structures)


def with_reader_labels(legend: Legend, rules: Mapping[str, StructureRule]) -> Legend:
    """Return a legend with the labels that one reader uses for its structures.

    Raises:
        InputError: If a rule is for an unknown structure.
    """
    if not rules:
        return legend
    by_name = {structure.name: structure for structure in legend.structures}
    for name, rule in rules.items():
        check_name(
            name,
            by_name,
            "structure",
            "correct that name under `structures_of` in the file quorum.yaml in your data folder",
        )
        if isinstance(rule, tuple):
            by_name[name] = replace(by_name[name], values=rule)
    return replace(legend, structures=tuple(by_name.values()))


def require_declared_labels(path: str, file: MaskValues, legend: Legend) -> None:
    """Raise `Dropped` for a reader's unknown label, unless the folder's masks are binary.

    Where the tumour is 2, a file with only 1 shows something else, such as a healthy organ.
    """
    labels = [set(structure.values) for structure in legend.structures]
    if all(labels) and set().union(*labels).isdisjoint(BINARY_LABELS):
        require_known_labels(path, file.labels, legend)


def split_label_map(
    source: MaskSource, file: MaskValues, legend: Legend, *, is_missing_absent: bool = True
) -> list[MaskSource]:
    """Return a source for each structure in a label map. It says nothing of one without labels.

    Raises:
        Dropped: If the legend doesn't say what its labels mean.
    """
    labels = foreground(file, legend)
    first, *others = legend.structures
    is_binary = len(labels) == 1 and labels <= BINARY_LABELS
    if not others and (is_binary or not first.values):
        return [replace(source, structure=first.name)]
    numbered = [structure for structure in legend.structures if structure.values]
    if labels and not numbered:
        detail = (
            f"{source.path} doesn't name its labels; say which label is which structure, with a "
            "line such as `structures: {liver: 1, tumour: 2}` in the file quorum.yaml in your "
            "data folder"
        )
        raise Dropped("unknown labels", detail)
    require_known_labels(source.path, file.labels, legend)
    return [
        replace(source, structure=structure.name, values=structure.values)
        for structure in numbered or legend.structures
        if is_missing_absent or not labels or labels.intersection(structure.values)
    ]


def foreground(file: MaskValues, legend: Legend) -> set[int]:
    """Return a file's labels, except the background and those to ignore."""
    return set(file.labels) - {*legend.background, *legend.ignored}


def yaml_label(label: int) -> str:
    """Return a label as it is written in YAML, where a colour needs quotes."""
    return f"'{format_label(label)}'" if label >= FIRST_COLOUR else str(label)


def _settling_lines(labels: Sequence[int]) -> tuple[str, str]:
    """Return the line of settings that merges all labels, and the one that keeps them apart."""
    merged = f"structures: {{{UNNAMED_STRUCTURE}: null}}"
    entries = ", ".join(f"{label_name(label)}: {yaml_label(label)}" for label in labels)
    separate = f"structures: {{{entries}}}"
    return merged, separate


def _are_greys(labels: Sequence[int]) -> bool:
    return labels[0] >= _MIN_GREY and labels[-1] == WHITE
