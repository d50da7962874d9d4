"""Find the case that a file is named after, where no pattern says so: a model's masks."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from pathlib import Path

from quorum.cases.case import FolderCase
from quorum.core.files import safe_file_name
from quorum.names.files import MASK_WORD, SEPARATORS, image_stem, plain_name, shared_folders
from quorum.names.spellings import person_key

_ROLE_WORD = re.compile(rf"(?<![a-z\d])(?:{MASK_WORD})(?![a-z\d])", re.IGNORECASE)


def find_cases(paths: Iterable[str], aliases: Mapping[str, str]) -> dict[str, tuple[str, str]]:
    """Return the case that each relative path names, and the other words of its file's name.

    The alias must be the file's name, one of its folders, or the start or end of the file's name.
    It may have another spelling, unless that makes the file a second mask of the same thing.
    """
    parts_of = {path: _name_parts(path) for path in paths}
    spelled = with_spellings(aliases, {name for parts in parts_of.values() for name, _ in parts})
    matches = {
        path: match for path, parts in parts_of.items() if (match := _first_match(parts, spelled))
    }
    counts = Counter(matches.values())
    return {
        path: match
        for path, match in matches.items()
        if counts[match] == 1 or match == _first_match(parts_of[path], aliases)
    }


def with_spellings(aliases: Mapping[str, str], names: Iterable[str]) -> dict[str, str]:
    """Return aliases with those `names` that spell one case's differently, as `P007` does `p7`."""
    cases_of: dict[str, set[str]] = defaultdict(set)
    for alias, case in aliases.items():
        cases_of[person_key(alias)].add(case)
    candidates = {name: cases_of[person_key(name)] for name in names if name not in aliases}
    spellings = {name: min(cases) for name, cases in candidates.items() if len(cases) == 1}
    return spellings | dict(aliases)


def case_aliases(cases: Iterable[FolderCase]) -> dict[str, str]:
    """Return the cases' names by what masks may be named after: a case, file, patient or folder."""
    names = {}
    for case in cases:
        files = case.mask_files if case.is_series else [*case.images, *case.mask_files]
        stems = [image_stem(Path(path)) for path in files]
        folders = shared_folders(slices[0] for slices in case.series_files)
        patients = [case.patient, plain_name(case.patient)]
        names[case.name] = [*stems, *folders, "_".join(folders), *patients]
    return unique_aliases(names)


def unique_aliases(names: Mapping[str, Iterable[str]]) -> dict[str, str]:
    """Return each case by its own name, and by those of its other `names` that no case shares."""
    pairs = {(alias, case) for case, aliases in names.items() for alias in aliases if alias}
    counts = Counter(alias for alias, _ in pairs)
    others = {alias: case for alias, case in pairs if counts[alias] == 1}
    return with_written_names(others | {case: case for case in names})


def with_written_names(aliases: Mapping[str, str]) -> dict[str, str]:
    """Return aliases, each also as Quorum spells it in the name of a file that it writes."""
    return {safe_file_name(alias): name for alias, name in aliases.items()} | dict(aliases)


def _name_parts(path: str) -> list[tuple[str, str]]:
    """Return what may name a file's case, the likeliest first, each with the rest of its name."""
    *folders, name = path.split("/")
    stem = image_stem(Path(name)) or Path(name).stem
    gaps = list(re.finditer(f"[{SEPARATORS}]+", stem))
    at_start = [(stem[: gap.start()], stem[gap.end() :]) for gap in reversed(gaps)]
    # A number before an alias is more likely a part of another case's name.
    at_end = [(last, first) for first, last in reversed(at_start) if not first.isdigit()]
    in_folders = [(folder, stem.removeprefix(folder)) for folder in reversed(folders)]
    return [(stem, ""), *at_start, *in_folders, *at_end]


def _first_match(
    parts: Iterable[tuple[str, str]], aliases: Mapping[str, str]
) -> tuple[str, str] | None:
    for alias, rest in parts:
        if alias in aliases:
            return aliases[alias], _ROLE_WORD.sub("", rest).strip(SEPARATORS)
    return None
