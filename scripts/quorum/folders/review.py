"""Apply a user's review to a folder's cases: their corrections first, and then their decisions."""

import os
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from quorum.cases.case import FolderCase
from quorum.cases.corrections import Corrections, possible_names
from quorum.cases.data_set import Reviewed
from quorum.cases.review_folder import LEFT_OUT, SCENES, review_folder
from quorum.core.errors import InputError, suggest_name
from quorum.core.facts import Fact, counted, joined
from quorum.core.output_folders import find_users_files
from quorum.folders.file_table import FolderQuery
from quorum.folders.issues.checks import ReadMasks
from quorum.images.suffixes import SLICER_SUFFIX
from quorum.names.spellings import person_key
from quorum.spreadsheets.decisions import LabelDecision, read_decisions


@dataclass(frozen=True)
class Review:
    """What a review has done to a folder's labels, and the lines that tell the user so."""

    labels: tuple[Reviewed, ...] = ()
    facts: tuple[Fact, ...] = ()


def apply_review(
    cases: Sequence[FolderCase],
    excluded: Sequence[FolderCase],
    query: FolderQuery,
    read_masks: ReadMasks,
) -> tuple[list[FolderCase], Review]:
    """Return the usable cases with their corrections. Those that are left out are `dropped`.

    Raises:
        InputError: If a correction or a decision can't be used, or belongs to no case.
    """
    folder = review_folder(query.root, query.settings)
    if not os.path.isdir(folder):
        if query.settings.review:
            raise InputError(
                f"the setting `review` names the folder {folder}, which doesn't exist",
                "the folder with your corrections and decisions",
                "correct its path, which starts at your data folder, or create the folder",
            )
        return list(cases), Review()

    corrections = Corrections(folder, read_masks)
    cases = [corrections.apply(case) for case in cases]
    decisions_of, strays = _by_case(read_decisions(folder, query.encoding), [*cases, *excluded])
    labels: list[Reviewed] = []
    reviewed = []
    for case in cases:
        decisions = decisions_of[case.name]
        decided = _decided(case, decisions, corrections.digests(case)) if decisions else []
        case = _without(case, {each.reader for each in decided if each.state == "left out"})
        readers = dict.fromkeys(mask.reader for mask in case.masks if mask.is_correction)
        labels += [Reviewed(case.name, name, "corrected") for name in readers if not case.dropped]
        labels += decided
        reviewed.append(case)

    facts = list(_file_warnings(corrections, excluded))
    if strays:
        text = "some decisions name a case or reader that the folder no longer has"
        facts.append(Fact("warning", f"{text}, such as {strays[0].place}", "they don't count"))
    if states := Counter[str](each.state for each in labels):
        facts.insert(0, Fact("reviewed labels", counted(states), f"the folder {folder.name}"))
    return reviewed, Review(tuple(labels), tuple(facts))


def _by_case(
    decisions: Sequence[LabelDecision], cases: Sequence[FolderCase]
) -> tuple[dict[str, list[LabelDecision]], list[LabelDecision]]:
    """Return each case's decisions, with its own spelling of the readers; and those of no case.

    A patient's name stands for their only case, since that of a DICOM series is its UID.
    """
    exact = {case.name: [case] for case in cases}
    by_name, by_patient = defaultdict(list), defaultdict(list)
    for case in cases if decisions else ():
        by_name[person_key(case.name)].append(case)
        by_patient[person_key(case.patient)].append(case)
    decisions_of = defaultdict(list)
    strays = []
    for decision in decisions:
        key = person_key(decision.case)
        matches = exact.get(decision.case) or by_name[key] or by_patient[key]
        if len(matches) != 1:
            if not decision.verdict:
                continue
            if matches or not decision.mask:
                raise _unknown_error(decision, "case", decision.case, matches or cases)
            strays.append(decision)
            continue
        (case,) = matches
        readers = {person_key(name): name for name in case.readers}
        readers |= {name: name for name in ("", *case.readers)}
        reader = readers.get(decision.reader, readers.get(person_key(decision.reader)))
        if reader is not None:
            decisions_of[case.name].append(decision._replace(reader=reader))
        elif decision.verdict and not case.dropped:
            if not decision.mask:
                raise _unknown_error(decision, "reader", decision.reader, [case])
            strays.append(decision)
    return decisions_of, strays


def _decided(
    case: FolderCase, decisions: Sequence[LabelDecision], digests: dict[str, str]
) -> list[Reviewed]:
    """Return what holds for a case's labels as they are now, given their `Corrections.digests`."""
    holding: dict[str, LabelDecision] = {}
    undecided: dict[str, Reviewed] = {}
    for decision in decisions:
        readers = _readers_meant(decision, digests)
        if decision.verdict is None:
            for reader in readers if decision.issue and decision.mask else ():
                undecided[reader] = Reviewed(case.name, reader, "open")
            continue
        if not readers:
            undecided.setdefault(decision.reader, Reviewed(case.name, decision.reader, "outdated"))
        for reader in readers:
            other = holding.setdefault(reader, decision)
            if (other.verdict == "right") != (decision.verdict == "right"):
                raise InputError(
                    f"{other.place} says `{other.verdict}`, but {decision.place} says "
                    f"`{decision.verdict}` of the same labels",
                    "one decision for each mask",
                    "empty one of the two cells",
                )
    if any(_leaves_out_case(decision) for decision in holding.values()):
        return [Reviewed(case.name, "", "left out")]
    left_out = {reader for reader, decision in holding.items() if decision.verdict != "right"}
    has_other_labels = case.category or case.legend.findings or case.target_image
    if left_out and left_out >= set(case.readers) and not has_other_labels:
        return [Reviewed(case.name, "", "left out")]
    decided = [
        Reviewed(case.name, reader, "left out" if reader in left_out else "right", bool(each.mask))
        for reader, each in holding.items()
    ]
    is_settled = bool(holding) and ("" in holding or len(case.readers) < 2)
    return decided + [
        each for reader, each in undecided.items() if not (is_settled or reader in holding)
    ]


def _readers_meant(decision: LabelDecision, digests: dict[str, str]) -> list[str]:
    """Return whose labels a row is about, where "" is the whole case; none if they have changed."""
    if not decision.mask:
        return [decision.reader]
    readers = [decision.reader] if decision.reader else digests
    return [reader for reader in readers if digests[reader] == decision.mask]


def _leaves_out_case(decision: LabelDecision) -> bool:
    is_for_all = decision.verdict == "leave out" and not decision.reader
    return is_for_all or decision.verdict == "leave out case"


def _without(case: FolderCase, readers: set[str]) -> FolderCase:
    if "" in readers:
        return replace(case, dropped=LEFT_OUT)
    return replace(case, masks=tuple(mask for mask in case.masks if mask.reader not in readers))


def _file_warnings(corrections: Corrections, excluded: Sequence[FolderCase]) -> Iterator[Fact]:
    """Yield what the user must know of the files that may not count as they expect.

    Raises:
        InputError: If a file has the name of no mask.
    """
    folder = corrections.folder
    if changed := corrections.of_changed_originals:
        text = "some original masks have changed since they were exported, but their corrections "
        text += f"count instead, such as {joined(changed)}"
        yield Fact("warning", text, "delete a correction to use its original")

    of_excluded = {
        name for case in excluded for each in case.readers for name in possible_names(case, each)
    }
    others = corrections.others()
    for name in others:
        if name not in corrections.copies and name not in of_excluded:
            raise InputError(
                f"{folder / name} doesn't have the name of a case's mask, so it wouldn't count",
                f"<case>{SLICER_SUFFIX} or, with several readers, <reader>/<case>{SLICER_SUFFIX}",
                "save the correction under the name of the exported mask, or move this file away",
            )
    if others:
        text = f"some corrections belong to no mask that is used, such as {joined(others)}"
        yield Fact("warning", text, "they don't count")
    edited = (path for path in find_users_files(folder) if path.parent.name == SCENES)
    if names := [path.name for path in edited if path.name.endswith(SLICER_SUFFIX)]:
        text = f"masks were saved in {SCENES}, where they don't count, such as {joined(names)}"
        yield Fact("warning", text, "move one over the case's exported mask to use it")


def _unknown_error(
    decision: LabelDecision, noun: str, name: str, cases: Sequence[FolderCase]
) -> InputError:
    valid = [case.name for case in cases] if noun == "case" else cases[0].readers
    return InputError(
        f"{decision.place} names the {noun} {name!r}, which is unknown or ambiguous",
        suggest_name(name, valid),
        "correct the name or delete the row; `quorum export suspects --cases` adds rows for you",
    )
