"""Recognise a class that lists several findings, such as `mass|effusion`."""

import re
from collections.abc import Collection

SEPARATOR = "|"
"""What is between the findings of one image, in all of Quorum's tables."""
NO_FINDING = re.compile(r"normal|healthy|negative|none|no[_ -]?findings?", re.IGNORECASE)
"""The words for an image that has none of the findings."""

# These are also part of names, as in `Gleason 3+4` and `carcinoma, NOS`.
_DOUBTFUL_SEPARATORS = ";,+"
_ANY_SEPARATOR = re.compile(rf"[{_DOUBTFUL_SEPARATORS}/&]|\band\b")


def standard_classes(classes: Collection[str]) -> dict[str, str]:
    """Return each of a folder's classes with its findings sorted, and joined by `SEPARATOR`.

    Another separator counts if it splits any class into parts that are all classes themselves.
    """
    separators = [sign for sign in _DOUBTFUL_SEPARATORS if _joins_classes(sign, classes)]
    standard = {}
    for name in classes:
        joined = name
        for separator in separators:
            joined = joined.replace(separator, SEPARATOR)
        standard[name] = SEPARATOR.join(split_findings(joined)) if SEPARATOR in joined else name
    return standard


def split_findings(name: str) -> list[str]:
    """Return the findings in a class, sorted; none for an empty name."""
    return sorted({finding.strip() for finding in name.split(SEPARATOR)} - {""})


def possible_findings(name: str) -> frozenset[str]:
    """Return the parts of a class between all signs that might separate findings, such as `/`."""
    return frozenset(part.strip() for part in _ANY_SEPARATOR.split(name)) - {""}


def class_warnings(classes: Collection[str]) -> list[str]:
    """Return a sentence if some of the `standard_classes` may still list several findings.

    The sign is a part that is a finding itself.
    """
    findings = {finding for name in classes for finding in split_findings(name)}
    parts_of = {name: possible_findings(name) for name in sorted(findings)}
    doubtful = [
        name
        for name, parts in parts_of.items()
        if len(parts) > 1 and not findings.isdisjoint(parts)
    ]
    if not doubtful:
        return []
    return [
        f"`{doubtful[0]}` is taken as a class of its own; if such names list several findings, "
        f"separate these with {SEPARATOR}"
    ]


def _joins_classes(separator: str, classes: Collection[str]) -> bool:
    names = {name.casefold() for name in classes}
    return any(
        separator in name and all(part.strip() in names for part in name.split(separator))
        for name in names
    )
