"""Try each line on the folder before it is offered to the user."""

import re
from collections.abc import Callable, Iterable, Sequence
from itertools import islice
from typing import NamedTuple, TypeAlias

from quorum.cases.settings import (
    PATTERN_KEYS,
    FolderSettings,
    OpenQuestionError,
    UnclearJoinError,
    UnclearRolesError,
    pattern_lines,
)
from quorum.core.errors import InputError
from quorum.core.facts import joined
from quorum.core.yaml_files import parse_yaml
from quorum.folders.file_table import FileRow, FolderQuery
from quorum.folders.files.formats.annotations import find_foreign_format
from quorum.folders.files.offers import FolderOffers


class Outcome(NamedTuple):
    """What a folder's description is like with some settings."""

    rows: Sequence[FileRow]
    has_cases: bool
    warnings: Sequence[str]


Trial: TypeAlias = Callable[[FolderSettings], Outcome]
"""Describes the folder with further settings. It lists all files, but reads only a few cases."""

_MAX_OFFERS = 4
_MAX_TRIALS = 12
_MAX_QUESTIONS = 5
_SITE_WORD = re.compile(
    r"(?<![a-z])(lab|site|cent(re|er)|hospital|clinic|institut)(?!el)", re.IGNORECASE
)
_CSV_ADVICE = (
    "If a spreadsheet has the images' classes, put it directly into the folder, "
    "and call its columns image (or patient) and class."
)


class _Offer(NamedTuple):
    lines: list[str]
    paths: set[str]
    """The files that it uses."""
    has_warnings: bool
    has_question: bool


def with_tried_answers(question: OpenQuestionError, trial: Trial) -> InputError:
    """Return a question with only the answers that leave usable cases, or lead to another one."""

    def works(answer: str) -> bool:
        try:
            return trial(_parse([answer])).has_cases
        except OpenQuestionError as further:
            return further.what != question.what
        except InputError:
            return False

    answers = list(filter(works, question.answers))
    if isinstance(question, UnclearJoinError) and not answers:
        if question.answers[1:]:
            # The join isn't the only fault. This raises the other one.
            trial(_parse(question.answers[:1]))
        fix = (
            "correct the table so that each row names one image in a column `image`, or move it "
            "out of the data folder"
        )
        return InputError(question.what, question.expected, fix)
    return type(question)(question.what, question.expected, *answers)


def with_offers(error: UnclearRolesError, query: FolderQuery, trial: Trial) -> UnclearRolesError:
    """Return an error with the folder's groups of similar paths, and the patterns that work."""
    folder = FolderOffers(query)
    candidates: Iterable[FolderSettings] = folder.candidates()
    if error.guess and error.guess.segments:
        candidates = [FolderSettings.with_patterns(segments="{structure}")]
    offers = _best_offers(candidates, trial)
    if error.guess and (confirmation := _try_patterns(error.guess, trial)):
        sound = [offer for offer in offers if not offer.has_warnings]
        if confirmation.has_warnings:
            offers = [*sound, confirmation]
        else:
            # The guess only left files unread, so an offer is of use if it reads some of these.
            offers = [confirmation, *(offer for offer in sound if offer.paths - confirmation.paths)]
    offers = [each for offer in offers for each in _with_sites(offer, trial)]

    advice = []
    if foreign := find_foreign_format(query.root, query.paths):
        known, path = foreign
        advice += ["", f"{path} is in {known.name}, which isn't read. To use it, {known.fix}."]
    if groups := folder.group_lines():
        advice += ["", "The folder has these groups of similar files:", *groups]
    if offers:
        advice += [
            "",
            "Each of these blocks was tried on the folder. Paste the one that is right into "
            "quorum.yaml:",
        ]
        advice += [line for offer in offers for line in ("", *offer.lines)]
    elif groups:
        advice += ["", _CSV_ADVICE]
    return UnclearRolesError(error.what, error.guess, advice)


def _best_offers(candidates: Iterable[FolderSettings], trial: Trial) -> list[_Offer]:
    """Return the offers that work. One with a warning only counts if its files have no better."""
    distinct = {tuple(pattern_lines(patterns)): patterns for patterns in candidates}
    tried = (_try_patterns(patterns, trial) for patterns in islice(distinct.values(), _MAX_TRIALS))
    offers = list(islice(filter(None, tried), _MAX_OFFERS + 1))
    sound = [offer for offer in offers if not offer.has_warnings]
    settled = [offer for offer in sound if not offer.has_question]
    doubtful = [
        offer
        for offer in offers
        if offer.has_warnings and not any(offer.paths <= other.paths for other in settled)
    ]
    return (sound + doubtful[:1])[:_MAX_OFFERS]


def _with_sites(offer: _Offer, trial: Trial) -> list[_Offer]:
    """Return an offer and, if it takes folders for classes, one that takes them for sites.

    Only folders beside masks or targets can be sites, because images alone need their classes.
    """
    lines = [line for line in offer.lines if line.startswith(PATTERN_KEYS)]
    text = "\n".join(lines)
    if "{class}" not in text or "{site}" in text or len(lines) < 2:
        return [offer]
    twin = _try_patterns(_parse([text.replace("{class}", "{site}")]), trial)
    if twin is None:
        return [offer]
    names = [*re.findall(r"[^/' ]*\{class\}[^/]*", text), offer.lines[0].partition("classes:")[2]]
    return [twin, offer] if any(map(_SITE_WORD.search, names)) else [offer, twin]


def _try_patterns(patterns: FolderSettings, trial: Trial) -> _Offer | None:
    """Return the lines to paste, with what they give as a comment; None if they don't work."""
    lines = pattern_lines(patterns)
    for _ in range(_MAX_QUESTIONS):
        try:
            outcome = trial(_parse(lines))
            break
        except OpenQuestionError as question:
            is_further = lines != pattern_lines(patterns) and "join_by:" not in lines[-1]
            if is_further or not question.answers:
                return None
            answer, *others = question.answers
            # A file that is named after a structure and has several labels isn't that structure.
            explains_labels = answer.startswith(("scale_of:", "instances:", "join_by:"))
            is_misnamed = "{structure" in str(patterns.masks) and not explains_labels
            if is_misnamed or answer.startswith("masks:"):
                return None
            lines += [f"# in the cases that were tried, {question.what}, so choose:"]
            lines += [answer, *(f"# or instead: {other}" for other in others)]
        except InputError:
            return None
    else:
        return None
    rows = [row for row in outcome.rows if row.role != "unused" and not row.reason]
    if not rows:
        return None
    has_question = lines != pattern_lines(patterns)
    comments = [_summarize(rows), *(f"but {warning}" for warning in outcome.warnings)]
    lines = [*(f"# {comment}" for comment in comments), *lines]
    return _Offer(lines, {row.path for row in rows}, bool(outcome.warnings), has_question)


def _parse(lines: Iterable[str]) -> FolderSettings:
    return FolderSettings.parse(parse_yaml("\n".join(lines)), "an offered line")


def _summarize(rows: Sequence[FileRow]) -> str:
    parts = [f"cases: {len({row.case for row in rows})}"]
    columns = {"channels": "channel", "classes": "category", "sites": "site", "readers": "reader"}
    for topic, column in (columns | {"structures": "structure"}).items():
        names = sorted({getattr(row, column) for row in rows} - {""})
        if len(names) > 1:
            parts.append(f"{topic}: {joined(names)}")
    return "; ".join(parts)
