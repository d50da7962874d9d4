"""What the names of classes show: which of two is the disease, and whether they are grades."""

import re
from collections.abc import Collection, Sequence

from quorum.core.errors import InputError

_NEGATIONS = ("no", "non", "not", "without")
_HEALTHY = -2
# From health to disease: `benign` is the disease beside `normal`, but not beside `carcinoma`. A
# pattern must match all words that only one of the two names has: `triple negative` is a cancer.
_SEVERITY_OF_NAMES = {
    "no|none|absent|neg|negative|false|cn|hc|no ?(finding|tumou?r|cancer|disease)s?": _HEALTHY,
    "(normals?|healthy|controls?)( (control|subject|case|tissue)s?)?": _HEALTHY,
    "benign( .*)?|low|lgg": -1,
    "yes|present|pos|positive|true|abnormal|malignant( .*)?|cancer": 1,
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
    """Return two classes with the positive one last. Without one, any classes keep their order.

    Raises:
        InputError: If `positive_class` isn't one of exactly two classes.
    """
    if positive_class is not None and (len(classes) != 2 or positive_class not in classes):
        raise InputError(
            f"the positive class is {positive_class}, but the classes are {', '.join(classes)}",
            "exactly two classes, one of which is the positive class (the one whose detection is "
            "measured as sensitivity)",
            "set `positive_class` in the file quorum.yaml in your data folder to one of the two "
            "classes, or remove that line",
        )
    return sorted(classes, key=lambda name: name == positive_class)


def guess_positive_class(classes: Collection[str]) -> str | None:
    """Return the disease among exactly two classes; None for others, or if no name shows it."""
    return find_disease(*sorted(classes, key=class_order)) if len(classes) == 2 else None


def find_disease(first: str, second: str) -> str | None:
    """Guess which of two classes is the disease; None if their names don't show it.

    For example, that is `COVID` beside `NonCOVID`, `HER2+` beside `HER2-`, and `cancer` beside
    `healthy`. The words that both names have don't count.
    """
    severity = {}
    for name, other in ((first, second), (second, first)):
        stem = "".join(_words(name))
        if "".join(_words(other)) in _negations_of(stem):
            # As in `not normal`, the negation may be the disease.
            return other if _severity(stem) < 0 else name
        own = " ".join(word for word in _words(name) if word not in _words(other))
        is_negation = own in _NEGATIONS and len(_words(name)) == len(_words(other)) + 1
        severity[name] = _severity("no" if is_negation else own)
    if severity[first] == severity[second]:
        return None
    return max(severity, key=severity.__getitem__)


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


def severity_ranks(classes: Sequence[str], positive_class: str | None = None) -> list[int]:
    """Return a number for each of some exclusive classes, which rises from health to disease.

    Classes whose names don't show which is worse get the same number. Of two, the user's
    `positive_class` is the worse one.
    """
    if len(classes) == 2:
        disease = positive_class if positive_class in classes else find_disease(*classes)
        if disease:
            return [int(name == disease) for name in classes]
    if grades := order_grades(classes):
        return [grades.index(name) for name in classes]
    words = [_words(name) for name in classes]
    shared = set(words[0]).intersection(*words)
    return [_severity(" ".join(word for word in own if word not in shared)) for own in words]


def healthy_classes(classes: Sequence[str]) -> list[str]:
    """Return those of some exclusive classes whose names show that they have no lesion.

    These are names such as `normal`, `NonCOVID` and `grade 0`, but not `benign`.
    """
    ranks = severity_ranks(classes)
    mildest = [name for name, rank in zip(classes, ranks, strict=True) if rank == min(ranks)]
    if len(mildest) == len(classes):
        return []
    shared = set.intersection(*(set(_words(name)) for name in classes))
    stems = {"".join(_words(name)) for name in classes}
    negated = {form for stem in stems for form in _negations_of(stem)}

    def is_healthy(name: str) -> bool:
        own = " ".join(word for word in _words(name) if word not in shared) or name.casefold()
        is_negation = own in _NEGATIONS or "".join(_words(name)) in negated
        return is_negation or own == "0" or _severity(own) == _HEALTHY

    return list(filter(is_healthy, mildest))


def _negations_of(stem: str) -> set[str]:
    return {f"{stem}free", *(prefix + stem for prefix in _NEGATIONS)}


def _words(name: str) -> list[str]:
    """Return the words of a name such as `CT_NonCOVID`, in lower case. A sign is a word too."""
    spaced = re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name)
    spaced = re.sub(r"\+(ve)?(?!\w)", " positive", spaced)
    spaced = re.sub(r"(?<! )[-\N{MINUS SIGN}\N{EN DASH}](ve)?(?!\w)| -(ve)?$", " negative", spaced)
    return re.findall(r"[^\W_]+", spaced.casefold())


def _severity(name: str) -> int:
    matches = (value for names, value in _SEVERITY_OF_NAMES.items() if re.fullmatch(names, name))
    return next(matches, 0)
