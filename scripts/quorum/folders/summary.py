"""A folder's description for people: in a few lines, and as a file that they can correct."""

import json
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import PurePath

import numpy as np

from quorum.cases.case import FolderCase
from quorum.cases.outlines import has_outlines
from quorum.cases.settings import PATTERN_KEYS, SETTINGS_FILE, FolderSettings, pattern_lines
from quorum.cases.shortcut_baseline import SHORTCUT_ADVICE
from quorum.core.facts import WITHHELD, Fact, counted, joined, without_example
from quorum.core.many_structures import MAX_LISTED
from quorum.core.stand_ins import conceal
from quorum.core.terminal import printable
from quorum.core.walking import ACCESS_ADVICE, unreadable_warning
from quorum.folders.described import FolderDescription
from quorum.folders.file_table import FileRow
from quorum.folders.files.grouping import FOR_PREDICTION, NO_MASK
from quorum.folders.files.listing import NOT_AN_IMAGE
from quorum.folders.masks.mask_facts import preprocessing_facts
from quorum.folders.masks.readers import UNMATCHED
from quorum.folders.masks.structures import yaml_label
from quorum.folders.voxels.survey import mask_values
from quorum.images.legend import UNNAMED_STRUCTURE, Structure, format_label
from quorum.images.lesions import is_lesion_by_name
from quorum.images.orientation import plane_name, slice_axis
from quorum.names.classes import class_order, guess_positive_class, positive_last
from quorum.names.findings import split_findings
from quorum.pages.formatting import format_count

# quorum.yaml gets these from the description, and all other settings as the user gave them.
_DESCRIBED_KEYS = {*PATTERN_KEYS, "channels", "lesions"}
# The labels of objects only number them, so these are only described for other masks.
_LABEL_KEYS = {"structures", "background", "ignore"}
_CHECK_OUTSIDE = "`quorum inspect` lists them; check that they are meant to be read"


def list_facts(
    description: FolderDescription, *, checks_labels: bool = True, is_shared: bool = True
) -> list[Fact]:
    """Return what is known of a folder.

    Args:
        description: The folder.
        checks_labels: Whether to include the checks that only matter to a classifier.
        is_shared: Whether others may see the facts. Then they name no DICOM file or patient.
    """

    def discreet(fact: Fact) -> Fact:
        if is_shared and description.is_private:
            return Fact(fact.topic, without_example(fact.value), "`quorum inspect` has the details")
        return fact

    cases = description.cases
    origins = description.origins
    facts = [
        *_pattern_facts(description),
        Fact("cases", str(len(cases)), origins["cases"]),
        Fact("patients", str(len({case.patient for case in cases})), origins["patients"]),
        *map(discreet, description.files.table_facts),
    ]
    if parts := Counter(case.published_part for case in cases if case.published_part):
        facts.append(Fact("parts", counted(parts), origins["cases"]))
    if sites := Counter(str(case.labels["site"]) for case in cases if case.labels.get("site")):
        facts.append(Fact("sites", counted(sites), origins["cases"]))
    facts += _label_facts(description)
    if channels := description.channels:
        units = joined(f"{channel.name} [{channel.unit}]" for channel in channels)
        evidence = dict.fromkeys(origins[f"channel {channel.name}"] for channel in channels)
        facts.append(Fact("channels", units, "; ".join(evidence)))
    if cases and (target := cases[0].target_image):
        units = joined(f"{channel.name} [{channel.unit}]" for channel in target.channels)
        relation = "in fine detail, such as noise" if target.is_same_contrast else "in contrast"
        if target.exposures:
            relation += f", and in exposure, by a factor of {target.exposures[0].gain:.3g}"
        facts.append(Fact("target channels", units, f"they differ from the images {relation}"))
    if cases:
        facts.append(Fact("spacing", _spacing(description), origins["spacing"]))
    if description.legend.planes:
        facts.append(Fact("slices", _slices(description), "the files' headers"))
    if description.structures:
        facts += _mask_facts(description)
    if duplicates := description.duplicates:
        named = joined(" = ".join(group) for group in duplicates)
        value = f"{len(duplicates)} groups" if description.is_private else named
        facts.append(Fact("duplicates", value, "their texture"))
    if reasons := Counter(case.dropped.reason for case in description.excluded if case.dropped):
        facts.append(Fact("excluded", counted(reasons), "`quorum inspect` lists them"))
    facts += _left_out_facts(description)
    facts += map(discreet, description.review.facts)
    facts += _unused_facts(description)
    if description.files.unused_boxes and description.settings.boxes is None:
        text = (
            f"the boxes in {description.files.unused_boxes} aren't used, because the images have "
            "other labels"
        )
        facts.append(
            Fact(
                "warning",
                text,
                f"to learn the boxes instead, add `boxes: true` to the file {SETTINGS_FILE} in "
                "your data folder",
            )
        )
    facts += map(discreet, channel_offers(description))
    for channel_name, names in description.blank_channels().items():
        text = f"the channel {channel_name} is blank in {len(names)} of {len(cases)} cases"
        facts.append(
            discreet(Fact("warning", f"{text}, such as {joined(names)}", "check their files"))
        )
    if description.unreadable:
        warning = Fact("warning", unreadable_warning(description.unreadable), ACCESS_ADVICE)
        facts.append(discreet(warning))
    facts += [
        Fact(
            "warning",
            text,
            "check how each file is used, in the files.csv that quorum inspect writes",
        )
        for text in description.warnings
    ]
    facts += [Fact("warning", text, _CHECK_OUTSIDE) for text in description.outside_warnings]
    if checks_labels:
        facts += [*_shortcut_facts(description), *label_warnings(description)]
    return facts + [fact for model in description.models.values() for fact in model]


def channel_offers(description: FolderDescription) -> list[Fact]:
    """Return a warning, with a line to paste, if the folder's DICOM series could be channels."""
    if not (line := description.files.offered_channels):
        return []
    text = (
        "most patients have the same series or volumes, which could be channels of one image (like "
        "CT and PET), but they are now read separately"
    )
    advice = f"to learn from them together, add `{line}` to {SETTINGS_FILE} in the folder"
    return [Fact("warning", text, advice)]


def label_warnings(description: FolderDescription) -> list[Fact]:
    """Return a warning if duplicates of an image leak into the test set, or conflict."""
    warnings = []
    use = "none of these is learned or scored" if description.duplicate_groups else "all are used"
    test = {case.name for case in description.cases if case.published_part == "test"}
    mixed = [group for group in description.duplicates if not test.issuperset(group)]
    leaked = [name for group in mixed for name in group if name in test]
    if leaked and description.settings.joins_copies is False:
        text = f"the test set leaks: {len(leaked)} of its images are duplicates of training images"
        text += ", which inflates the scores"
        text += "" if description.is_private else f", such as {joined(leaked)}"
        warnings.append(Fact("warning", text, "to leave these out, remove `joins_copies: false`"))
    if label_conflicts := description.label_conflicts:
        counted_groups = format_count(len(label_conflicts), "group")
        text = f"duplicates have conflicting labels in {counted_groups}"
        examples = [
            " = ".join(
                label if description.is_private else f"{name} ({label})"
                for name, label in zip(group, labels, strict=True)
            )
            for group, labels in label_conflicts.items()
        ]
        text += f", such as {joined(dict.fromkeys(examples))}"
        warnings.append(Fact("warning", text, f"{use}; correct the labels"))
    if groups := description.mask_conflicts:
        text = f"duplicates have conflicting masks in {format_count(len(groups), 'group')}"
        text += "" if description.is_private else f", such as {' = '.join(groups[0])}"
        warnings.append(
            Fact("warning", text, f"{use}; give each image one mask with all of its objects")
        )
    return warnings


def shared_warnings(description: FolderDescription, facts: Iterable[Fact]) -> list[str]:
    """Return the warnings among a folder's facts, without their examples and the folder's paths."""
    model_of = {fact: name for name, its_facts in description.models.items() for fact in its_facts}
    paths = _named_paths(description)
    warnings = []
    for fact in facts:
        if fact.topic != "warning":
            continue
        text = without_example(fact.value)
        for path in paths:
            text = text.replace(path, WITHHELD)
        warnings.append(f"for the model {model_of[fact]}, {text}" if fact in model_of else text)
    return warnings


def summarize(description: FolderDescription) -> list[str]:
    """Return a line for each fact, for the console."""
    return [str(fact) for fact in list_facts(description, is_shared=False)]


def to_yaml(description: FolderDescription) -> str:
    """Return a description as the text of a quorum.yaml, with its facts as comments.

    The comments have no DICOM identifiers. The settings keep those that the user wrote into them.
    """
    settings = description.settings
    legend = description.legend
    # A study measures its shortcut baseline later, once it has set its test set aside.
    facts = list_facts(description, checks_labels=False) + label_warnings(description)
    lines = [conceal(f"# {' '.join(str(fact).split())}") for fact in facts]
    lines += [
        "",
        f"# To correct any of this, save this file in your folder as {SETTINGS_FILE}, and edit it.",
    ]
    lines += pattern_lines(description.files.patterns or settings)
    described = _DESCRIBED_KEYS if legend.object_kind else _DESCRIBED_KEYS | _LABEL_KEYS
    user_settings = settings.model_dump(exclude=described, exclude_none=True)
    lines += [f"{key}: {_quoted(value)}" for key, value in user_settings.items()]
    if legend.channels:
        lines.append("channels:")
        lines += [
            f"  {_quoted(channel.name)}: {_quoted(channel.unit)}" for channel in legend.channels
        ]
    if legend.structures and not legend.object_kind:
        lines.append("structures:")
        for structure in legend.structures:
            rule = (settings.structures or {}).get(structure.name)
            text = _quoted(rule) if isinstance(rule, str) else _labels(structure.values)
            lines.append(f"  {_quoted(structure.name)}: {text}")
        if legend.lesions or len(legend.structures) > 1 or legend.is_stated_organ:
            lines.append(f"lesions: {_quoted(legend.lesions)}")
        lines.append(f"background: {_labels(legend.background)}")
        lines.append(f"ignore: {_labels(legend.ignored)}")
    return "\n".join(lines) + "\n"


def final_rows(description: FolderDescription) -> list[FileRow]:
    """Return the table of files, sorted, with what reading them has shown.

    A label file that names its segments gets a row for each. Files of excluded cases and unusable
    masks keep their role, and get a reason.
    """
    reasons = {case.name: case.dropped.reason for case in description.excluded if case.dropped}
    reasons |= {name: dropped.reason for name, dropped in description.left_out.items()}
    faults = {file.path: file.reason for case in description.cases for file in case.unusable}
    files = mask_values(description.surveys.values())
    in_use = {(mask.path, mask.segment) for case in description.cases for mask in case.masks}
    rows = []
    for row in description.files.rows:
        path = str(description.root / row.path)
        reason = row.reason or faults.get(path) or reasons.get(row.case, "")
        names = [row.segment]
        if path in files and not row.segment and (path, "") not in in_use:
            names = [segment.name for segment in files[path].segments] or names
        for name in dict.fromkeys(names):
            rows.append(replace(row, segment=name, reason=reason))
            if row.role == "mask" and not reason and (path, name) not in in_use:
                rows[-1].set_unused("not among the structures")
    listed = {row.path for row in rows}
    rows += [
        FileRow(entry.path, "unused", reason=entry.reason)
        for entry in description.unreadable
        if entry.path not in listed
    ]
    return sorted(rows, key=lambda row: row.path)


def _label_facts(description: FolderDescription) -> Iterator[Fact]:
    table = description.files
    classes_of_cases = [split_findings(case.category or "") for case in description.cases]
    if classes := Counter(name for names in classes_of_cases for name in names):
        text = counted(classes)
        if num_several := sum(len(names) > 1 for names in classes_of_cases):
            text += f"; each is learned by itself, since {num_several} cases have several"
        yield Fact("classes", text, table.class_origin or table.origin)
        positive = description.legend.positive_class or guess_positive_class(classes)
        ordered = positive_last(sorted(classes, key=class_order), positive)
        if len(ordered) == 2 and not num_several:
            yield _positive_class_fact(ordered, description.settings)
    for name, origin in table.findings.items():
        answers = [case.labels[name] for case in description.cases]
        num_positive, num_negative = answers.count(1), answers.count(0)
        num_unknown = len(answers) - num_positive - num_negative
        text = f"{num_positive} positive, {num_negative} negative, {num_unknown} unknown"
        yield Fact(f"finding {name}", text, origin)
    yield from table.label_facts


def _positive_class_fact(classes: Sequence[str], settings: FolderSettings) -> Fact:
    negative, positive = classes
    if settings.positive_class:
        return Fact("positive class", positive, "your settings")
    basis = "names" if guess_positive_class(classes) else "alphabetical order"
    advice = f"to change it, write `positive_class: {_quoted(negative)}` in {SETTINGS_FILE}"
    return Fact("positive class", positive, f"a guess from the classes' {basis}; {advice}")


def _shortcut_facts(description: FolderDescription) -> Iterator[Fact]:
    if baseline := description.shortcuts:
        text = f"an AUROC of {baseline.auroc:.2f} from {baseline.name}"
        method = "mean over the classes, cross-validated by patient; chance is 0.50"
        yield Fact("shortcut baseline", text, method)
        if baseline.warning:
            yield Fact("warning", baseline.warning, SHORTCUT_ADVICE)


def _pattern_facts(description: FolderDescription) -> Iterator[Fact]:
    table = description.files
    patterns = table.patterns or description.settings
    for line in pattern_lines(patterns):
        key, _, text = line.partition(": ")
        yield Fact(key, text, "yours" if patterns == description.settings else "proposed")
    num_files = Counter((row.case, row.reader) for row in table.with_role("mask") if row.merge)
    merged = {case for (case, _), number in num_files.items() if number > 1}
    if merged and not description.legend.object_kind:
        yield Fact("merged", f"the mask files of {len(merged)} cases", "merge: true")


def _left_out_facts(description: FolderDescription) -> Iterator[Fact]:
    for dropped, count in Counter(description.left_out.values()).items():
        yield Fact("left out of a study", f"{count} cases", f"for each, {dropped.detail}")


def _unused_facts(description: FolderDescription) -> Iterator[Fact]:
    unreadable = {entry.path for entry in description.unreadable}
    unused = [row for row in description.files.with_role("unused") if row.path not in unreadable]
    if images := {(row.case, row.patient) for row in unused if row.reason == FOR_PREDICTION}:
        yield Fact("for prediction", f"{len(images)} cases", "test images without masks")
    missed = (row.reason for row in unused if not row.segment)
    if reasons := Counter(
        reason for reason in missed if reason not in (FOR_PREDICTION, NOT_AN_IMAGE)
    ):
        yield Fact("unused files", counted(reasons), "`quorum inspect` lists them in files.csv")


def _mask_facts(description: FolderDescription) -> list[Fact]:
    origins = description.origins
    readers = [name for name in description.readers if name not in description.models]
    repeats = description.legend.repeats
    people = dict.fromkeys(repeats[name][0] if name in repeats else name for name in readers)
    structures = [structure for structure in description.structures if not structure.is_invented]
    facts = [
        Fact("readers", joined(people) if len(people) > 1 else "one", origins["readers"]),
    ]
    kind = description.legend.object_kind
    if kind:
        classes = counted(description.object_counts) or joined(description.legend.lesions)
        classes = classes.removesuffix(f" {UNNAMED_STRUCTURE}")
        origin = description.files.origin if kind == "boxes" else origins["structures"]
        facts.append(
            Fact(kind, classes, f"{origin}; of all readers" if len(people) > 1 else origin)
        )
    else:
        facts.append(Fact("structures", joined(map(_structure, structures)), origins["structures"]))
        facts.append(
            Fact("lesions", joined(description.legend.lesions) or "none", origins["lesions"])
        )
        organs = [structure.name for structure in structures if not structure.is_lesion]
        if organs and len(structures) > 1:
            doubtful = [name for name in organs if is_lesion_by_name(name) is None] or organs
            line = f"lesions: {_quoted([*description.legend.lesions, doubtful[0]])}"
            remedy = f"if {doubtful[0]} is a lesion, set `{line}` in {SETTINGS_FILE}"
            effect = "for organs, a model may keep only the largest connected component"
            facts.append(Fact("organs", joined(organs, MAX_LISTED), f"{effect}; {remedy}"))
    if repeats:
        names = sorted({repeat for _, repeat in repeats.values()})
        facts.insert(1, Fact("repeats", joined(names), origins["readers"]))
    if ignored := description.legend.ignored:
        facts.append(Fact("ignored", joined(map(format_label, ignored)), origins["ignore"]))
    if description.legend.has_skipped_slices:
        facts.append(Fact("skipped slices", "unlabelled", "see `empty_slices`"))
    elif num_skipping := sum(case.skips_slices for case in description.cases):
        value = f"unlabelled in {num_skipping} of the cases"
        remedy = f"if they really are empty, set `empty_slices: background` in {SETTINGS_FILE}"
        facts.append(Fact("skipped slices", value, remedy))
    if not kind:
        unlabelled = "unlabelled, neither learned nor scored"
        meaning = "absent" if description.is_missing_absent else unlabelled
        facts.append(Fact("missing structures", meaning, origins["missing"]))
    facts.append(_negatives(description))
    files = mask_values(description.surveys.values())
    everyone = {file.reader for case in description.cases for file in case.unusable}.union(readers)
    facts += preprocessing_facts(description.cases, files, everyone - description.models.keys())
    if unmatched := {row.segment for row in description.files.rows if row.reason == UNMATCHED}:
        facts.append(Fact("unused segments", joined(sorted(unmatched)), "see `segments`"))
    if unused := description.unused_segments:
        facts.append(Fact("unused segments", joined(unused), "to use them, list `structures`"))
    return facts


def _negatives(description: FolderDescription) -> Fact:
    """Return how many images count as healthy, why, and how to change that."""

    def reason(case: FolderCase) -> str:
        if not case.mask_files:
            return "without a file or row"
        is_annotation = case.masks[0].coding == "boxes" or has_outlines(case.mask_files[0])
        return "listed without an annotation" if is_annotation else "with an empty mask"

    reasons = Counter(
        reason(case) for case in description.cases if case.name in description.negatives
    )
    advice = "unmarked images count as healthy; to leave them out, set `missing: not_drawn`"
    if description.settings.missing == "not_drawn":
        advice = "unmarked images are unlabelled, by your setting `missing`"
    elif description.files.has_boxes and any(
        row.reason == NO_MASK for row in description.files.rows
    ):
        advice += "; to count those without a file or row as healthy, set `missing: absent`"
    return Fact("negatives", counted(reasons) or "none", advice)


def _structure(structure: Structure) -> str:
    labels = " + ".join(map(format_label, structure.values))
    is_in_name = not labels or structure.name.endswith(f" {labels.removeprefix('#')}")
    return structure.name if is_in_name else f"{structure.name} = {labels}"


def _spacing(description: FolderDescription) -> str:
    if not description.has_spacing:
        return "unknown, so lengths are in pixels"
    surveys = description.surveys.values()
    num_axes = 3 if any(survey.has_slice_distance for survey in surveys) else 2
    spacings_mm = np.array([survey.spacing_mm[-num_axes:] for survey in surveys])
    ends = (spacings_mm.min(axis=0), spacings_mm.max(axis=0))
    texts = dict.fromkeys(" x ".join(f"{step:.3g}" for step in end) for end in ends)
    return f"{' to '.join(texts)} mm"


def _slices(description: FolderDescription) -> str:
    geometries = [survey.geometry for survey in description.surveys.values()]
    planes = Counter(
        "nearly isotropic" if slice_axis(geometry) is None else plane_name(geometry.vector(0))
        for geometry in geometries
    )
    text = counted(planes) if len(planes) > 1 else joined(planes)
    if len(description.legend.planes) > 1:
        return f"{text}; the planes differ, so masks are learned slice by slice"
    return text


def _labels(values: Sequence[int]) -> str:
    return f"[{', '.join(map(yaml_label, values))}]" if values else "null"


def _quoted(value: object) -> str:
    text = json.dumps(value, ensure_ascii=False)
    # YAML has the same escapes as Python.
    return printable(text)


def _named_paths(description: FolderDescription) -> list[str]:
    """Return what a warning may call a table or an annotation file, the longest first."""
    # A DICOM file without a suffix may be called `1`, which is no name in a sentence.
    paths = [PurePath(row.path) for row in description.files.rows]
    names = {name for path in paths for name in (path.as_posix(), path.name) if "." in name}
    return sorted(names, key=len, reverse=True)
