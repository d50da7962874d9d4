"""What the names of classes show: which of two is the disease, and whether they are grades."""

import re
from collections.abc import Collection

from quorum.core.errors import InputError

_NEGATIONS = ("no", "non", "not", "un", "without")
# From the surest sign of health to the surest sign of disease: `benign` is the disease beside
# `normal`, but not beside `carcinoma`.
_SEVERITY_OF_WORDS = {
    "no|non|not|none|without|absent|neg|negative|false|normals?|healthy|controls?|cn|hc|nc": -2,
    "benign|low|lgg": -1,
    "yes|present|pos|positive|true|abnormal|diseased?|sick|malignant|cancer|tumou?r|high": 1,
}
_NUMBERED_GRADE = re.compile(
    r"(?:grade|stage|score|level|gleason|isup|kl|g|[a-z]+[ _-]?rads)?[ _-]?(\d+(?:\.\d+)?)([a-c]?)"
)
_GRADE_PREFIX = re.compile(r"^(grade|stage)[ _-]?")
_SCALES = (
    ("none", "normal", "minimal", "mild", "moderate", "severe", "proliferative"),
    ("none", "normal", "low", "intermediate", "medium", "moderate", "high"),
    ("0", "i", "ii", "iii", "iv", "v"),
)


def class_order(name: str) -> tuple[int, str]:
    """Return a sort key: words alphabetically, then whole numbers by their value."""
    return (len(name) if name.isdigit() else 0, name)


def positive_last(classes: list[str], positive_class: str | None) -> list[str]:
    """Return two classes with the positive one last: the named one, or else the disease.

    Other numbers of classes keep their order, as do two whose names show nothing.

    Raises:
        InputError: If `positive_class` isn't one of exactly two classes.
    """
    if positive_class is None:
        positive_class = find_disease(*classes) if len(classes) == 2 else None
    elif len(classes) != 2 or positive_class not in classes:
        raise InputError(
            f"the positive class is {positive_class}, but the classes are {', '.join(classes)}",
            "one of exactly two classes",
            "correct or remove positive_class",
        )
    return sorted(classes, key=lambda name: name == positive_class)


def find_disease(first: str, second: str) -> str | None:
    """Return the one of two classes that is the disease, or None if their names don't show it.

    For example, that is `COVID` beside `NonCOVID`, and `cancer` beside `healthy`.
    """
    for name, other in ((first, second), (second, first)):
        stem = "".join(_words(name))
        if "".join(_words(other)) in {f"{stem}free", *(prefix + stem for prefix in _NEGATIONS)}:
            # As in `unhealthy`, the negation may be the disease.
            return other if _severity(name) < 0 else name
    if _severity(first) == _severity(second):
        return None
    return max(first, second, key=_severity)


def order_grades(classes: Collection[str]) -> list[str] | None:
    """Return classes from the lowest grade to the highest, or None if they aren't grades.

    Grades are numbers, also as in `grade 2` or `BI-RADS 4a`, Roman numerals, or the words of a
    scale such as `mild`, `moderate` and `severe`.
    """
    numbers = {
        name: (float(match[1]), match[2])
        for name in classes
        if (match := _NUMBERED_GRADE.fullmatch(name.casefold()))
    }
    if len(numbers) == len(classes):
        return sorted(classes, key=numbers.__getitem__)
    words = {name: _GRADE_PREFIX.sub("", name.casefold()) for name in classes}
    for scale in _SCALES:
        if set(words.values()) <= set(scale):
            return sorted(classes, key=lambda name: scale.index(words[name]))
    return None


def _words(name: str) -> list[str]:
    """Return the words of a name such as `CT_NonCOVID`, in lower case."""
    spaced = re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name)
    return re.findall(r"[^\W_]+", spaced.casefold())


def _severity(name: str) -> int:
    for pattern, severity in _SEVERITY_OF_WORDS.items():
        if any(re.fullmatch(pattern, word) for word in _words(name)):
            return severity
    return 0
