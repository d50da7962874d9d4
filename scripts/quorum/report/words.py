"""The words for codes in tables and settings, shared by report, cards and summary."""

import functools
import re

from quorum.cohort.split import MAX_VALIDATION_SAMPLES
from quorum.core.schema import read_yaml
from quorum.evaluation.comparison import split_measure
from quorum.evaluation.measures import MEASURES as declared
from quorum.report import LOOK, TEMPLATES
from quorum.report.svg import open_templates

WORDS = read_yaml(LOOK / "words.yaml")  # by column and code
KINDS, ENDPOINTS, VERDICTS = (WORDS[name] for name in ("data_kind", "endpoint", "verdict"))
MEASURES = {m.name: f"{m.label}, {m.unit}" if m.unit else m.label for m in declared.values()}
MEASURES |= WORDS["measure"]
# By the sign of a difference, from quorum.core.bootstrap.clear_signs.
BETTER = {1: "yes", 0: "no", -1: "no", None: "too few patients"}
UNITS = {"_mm3": "mm³", "_mm": "mm", "_years": "years", "_s": "s", "_median": "median"}


def say(column: str, value) -> str:
    """Return a table's cell as text, depending on its column."""
    if isinstance(value, bool):
        return "yes" if value else "no"
    if isinstance(value, list):
        return ", ".join(map(str, value))
    by_column = {
        "measure": measure_words,
        "part": part_words,
        **dict.fromkeys(("characteristic", "group", "stratum", "statistic"), code_words),
        **dict.fromkeys(("decision", "reason"), lambda code: code.replace("_", " ")),
    }
    return str(by_column.get(column, WORDS.get(column, {}).get)(value) or value)


def measure_words(measure: str) -> str:
    """Return a measure as text."""
    whose, what = split_measure(measure)
    if measure in MEASURES or whose == "model":
        if measure.startswith("alpha_"):
            return f"Krippendorff’s α of {measure[6:].replace('_', ' ')}"
        if measure.startswith("share_marked_by_"):
            return f"fraction of nodules marked by {measure[16:]} of 4 readers"
        return MEASURES.get(measure, code_words(measure))
    words = MEASURES.get(what, code_words(what))
    return f"reader’s {words}" if whose == "reader" else f"{words}, model − reader"


def part_words(part: str) -> str:
    """Return a part of the split as text, for example `fold 0`."""
    return WORDS["part"].get(part, part.replace("fold", "fold "))


def plural(noun: str) -> str:
    """Return a noun's plural."""
    return {"child": "children"}.get(noun, f"{noun}s")


def count_words(number, noun: str) -> str:
    """Return a number of things, for example `1,797 digits`."""
    return f"{number:,.0f} {noun if number == 1 else plural(noun)}"


def slug(text: str) -> str:
    """Return a name without characters that a search would split."""
    return re.sub(r"\W+", "_", text.lower())


def code_words(code: str) -> str:
    """Return the name of a column or rule as text, with its unit after a comma."""
    code = re.sub("^(num|is|has)_|_id$", "", code)
    for ending, unit in UNITS.items():
        if code.endswith(ending):
            return f"{code.removesuffix(ending)}, {unit}".replace("_", " ")
    return code.replace("_", " ")


def told(macro: str, settings: dict) -> str:
    """Return what a macro of workflow/handover/recipe.j2 says of an experiment's settings."""
    words = " ".join(getattr(recipe(), macro)(settings).split())
    return re.sub(r" (?=[,;.)])", "", words).strip(" ,") or "none"


@functools.cache
def recipe():
    """Return the macros that describe how a network was trained."""
    templates = open_templates(TEMPLATES, is_html=False)
    templates.globals["most_validated"] = MAX_VALIDATION_SAMPLES
    return templates.get_template("recipe.j2").module
