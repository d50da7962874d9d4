"""Patterns with wildcards as in Snakemake, such as `{part}/images/{case}_*.tif`."""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import TypeAlias

from quorum.core.errors import suggest_name
from quorum.core.user_regex import UserRegex

WILDCARDS = ("case", "patient", "reader", "repeat", "structure", "channel", "class", "part", "site")

PatternEntry: TypeAlias = str | dict[str, str | bool]
"""A pattern as users write it: a text, or `{pattern: text}` with fixed values and `merge`."""

WITHHELD_REGEX = "(?:[^/]+)"
"""Stands for a regular expression that `reusable_patterns` has left out. It matches any name."""

_IDENTIFYING = frozenset({"case", "patient"})
_MAX_LENGTH = 4000
# A wildcard's regular expression may have braces of its own, as in {case,\d{3}}.
_SYNTAX = re.compile(
    r"\{\s*(?P<name>\w+)\s*(?:,\s*(?P<regex>(?:[^{}]|\{\d+(?:,\d*)?\})*))?\}"
    r"|(?P<glob>\*\*/|\.\*$|\*)"
)
_GLOBS = {"**/": "(?:[^/]+/)*", "*": "[^/]*", ".*": r"(?:\.nii\.gz|\.seg\.nrrd|\.[^./]+)"}
# Without this, the wildcard in `{case}.*` would take the `.nii` of `.nii.gz`.
_NOT_INSIDE_EXTENSION = r"(?!(?<=\.nii)\.gz$|(?<=\.seg)\.nrrd$)"
_EXTENSION = re.compile(r"(?:\.nii\.gz|\.\w+|\.\*)$")
# With more, a pattern in a stranger's model could take very long to match.
_MAX_REUSED_WILDCARDS = 6
# Characters and their classes, which may be repeated; no groups, and no alternatives.
_PLAIN_REGEX = re.compile(r"(?:(?:[\w .-]|\\.|\[[^\[\]]+\])(?:[*+]\??|\?|\{[\d,]+\})?)+")
_REPETITION = re.compile(r"[*+?{]")
_ANY_CHARACTER = re.compile(r"\\[dwS]|\[|\.[*+{]")
_NOT_LITERAL = re.compile(r"\\.|\[[^\[\]]+\]|\{[\d,]+\}")
_WORD = re.compile(r"[^\W_]{2,}")
# Modalities, sequences, cardiac phases and nnU-Net's channels. Any other word may be a name or ID.
_IMAGING_WORD = re.compile(
    r"ct|mri?|pet|us|t[12](w|c|ce|gd|n|f)?|flair|adc|dwi|lge|ed|es|img|image|000\d", re.IGNORECASE
)
_NAMES = re.compile(r"[\w |-]+")


@dataclass(frozen=True)
class Pattern:
    """A compiled pattern.

    Attributes:
        text: As the user wrote it.
        regex: Has a named group for each wildcard.
        fixed: The values that all of its files get, by wildcard.
        merges: Whether its masks of one case, reader and structure are parts of one mask.
        specificity: The number of its literal characters, and of its regular expressions.
    """

    text: str
    regex: UserRegex
    fixed: Mapping[str, str]
    merges: bool
    specificity: tuple[int, int]

    def match(self, name: str) -> dict[str, str] | None:
        """Return the values of the wildcards if the pattern matches a whole name, or else None."""
        return self.match_each([name])[0]

    def match_each(self, names: Sequence[str]) -> list[dict[str, str] | None]:
        """Return `match` for each name; raises an `InputError` if that takes too long."""
        matches = self.regex.match_each(names)
        return [None if groups is None else {**self.fixed, **groups} for groups in matches]


def names_match(rule: str, name: str) -> bool:
    """Return whether a structure's regular expression is found in a name, in any case.

    Raises:
        InputError: If that takes too long.
    """
    return UserRegex(f"(?i){rule}", rule).search(name) is not None


def parse_pattern(entry: PatternEntry) -> Pattern:
    """Compile a pattern.

    `{name}` matches one or more characters within a name, as many as possible, and `{name,regex}`
    what the regular expression matches. A wildcard that appears twice has the same value. `*` is
    anything within a name, `**/` any folders, and `.*` at the end any extension.

    Raises:
        ValueError: If it is malformed, or leads out of the folder.
    """
    options = dict(entry) if isinstance(entry, dict) else {"pattern": entry}
    text = str(options.pop("pattern", "")).removeprefix("./")
    merges = str(options.pop("merge", False)).lower() == "true"
    if not text:
        raise ValueError(
            "the pattern is missing; in YAML, put a file pattern in quotes if it starts with a "
            "brace, as in images: '{case}.png'"
        )
    if len(text) > _MAX_LENGTH:
        raise ValueError(
            f"a file pattern, such as 'images/{{case}}.png', may have at most {_MAX_LENGTH} "
            "characters"
        )
    if text.startswith(("/", "~")) or ".." in text.split("/"):
        raise ValueError(
            "a file pattern must be a path inside the folder of your data, such as "
            "'images/{case}.png', so it can't start with / or ~, or contain .."
        )
    for name in options:
        _require_wildcard(name)

    tokens = list(_SYNTAX.finditer(text))
    literal = _SYNTAX.sub("", _EXTENSION.sub("", text))
    if "{" in literal or "}" in literal:
        raise ValueError(
            "a brace is not closed in the file pattern; write each wildcard with both braces, as "
            "in 'images/{case}.png'"
        )
    return Pattern(
        text=text,
        regex=_compile(text, tokens),
        fixed={name: str(value) for name, value in options.items()},
        merges=merges,
        specificity=(len(literal), sum(bool(token["regex"]) for token in tokens)),
    )


def reusable_patterns(entries: Iterable[PatternEntry]) -> dict[str, str]:
    """Return patterns for finding other patients' files, each with its fixed channel or else empty.

    A model carries them, so what may name a patient is left out: other fixed values, patterns
    of one case or patient, and regular expressions that may hold names. Those that only give the
    form of a name, such as `.*_T2`, stay. So does the text outside the wildcards.
    """
    reusable = {}
    for pattern in map(parse_pattern, entries):
        text = _SYNTAX.sub(_without_names, pattern.text)
        tokens = list(_SYNTAX.finditer(text))
        names_cases = any(token["name"] in _IDENTIFYING for token in tokens)
        is_for_anyone = names_cases and _IDENTIFYING.isdisjoint(pattern.fixed)
        if is_for_anyone and sum(map(_count_choices, tokens)) <= _MAX_REUSED_WILDCARDS:
            reusable[text] = pattern.fixed.get("channel", "")
    return reusable


def _without_names(token: re.Match[str]) -> str:
    name, regex = token["name"], token["regex"]
    if not regex:
        return token["glob"] or f"{{{name}}}"
    lists_channels = name == "channel" and _NAMES.fullmatch(regex)
    return f"{{{name},{regex if _is_form(regex) or lists_channels else WITHHELD_REGEX}}}"


def _is_form(regex: str) -> bool:
    """Return whether a regular expression only says what names look like, and spells none."""
    if not (_PLAIN_REGEX.fullmatch(regex) and _ANY_CHARACTER.search(regex)):
        return False
    words = _WORD.findall(_NOT_LITERAL.sub(" ", regex))
    return all(map(_IMAGING_WORD.fullmatch, words))


def _count_choices(token: re.Match[str]) -> int:
    """Return at how many places a wildcard can match texts of several lengths."""
    regex = (token["regex"] or "").replace(WITHHELD_REGEX, "")
    return max(1, len(_REPETITION.findall(regex)))


def _compile(text: str, tokens: list[re.Match[str]]) -> UserRegex:
    regex = ""
    position = 0
    seen = set()
    for token in tokens:
        regex += re.escape(text[position : token.start()])
        position = token.end()
        name = token["name"]
        if token["glob"]:
            regex += _NOT_INSIDE_EXTENSION * (token["glob"] == ".*") + _GLOBS[token["glob"]]
        elif name in seen:
            regex += f"(?P={name})"
        else:
            _require_wildcard(name)
            seen.add(name)
            regex += f"(?P<{name}>{token['regex'] or '[^/]+'})"
    compiled = UserRegex(regex + re.escape(text[position:]), text)
    for name in compiled.group_names:
        _require_wildcard(name)
    return compiled


def _require_wildcard(name: str) -> None:
    if name not in WILDCARDS:
        raise ValueError(
            f"{name} isn't a wildcard that file patterns can use; try "
            f"{suggest_name(name, list(WILDCARDS))}"
        )
