"""Results that no other section shows, for example of a task without its own section."""

from quorum.core.table_schemas import load_schema
from quorum.report import SECTIONS
from quorum.report.tables import Section, make_table
from quorum.report.words import code_words

TITLE = "Results"
PLACES = {"index": 15, "models": 15}
NEEDS = ()
NUM_SHOWN = 100  # rows on the page; the CSV file has all


def section(inputs) -> Section | None:
    """Return all tables of experiments that no section needs, with column names as headings."""
    others = [SECTIONS.load(name) for name in SECTIONS.files()]
    known = {table for one in others for table in (*one.NEEDS, *getattr(one, "USES", ()))}
    tables = []
    for name, frame in inputs.tables.items():
        if name in known or "experiment" not in frame or frame.empty:
            continue
        headings = {column: code_words(column) for column in frame if column != "data_kind"}
        if {"value", "low", "high"} <= set(headings):
            ends = headings.pop("low"), headings.pop("high")
            headings["value low high"] = f"{headings.pop('value')} ({' to '.join(ends)})"
        rows, caption = inputs.ordered(name).head(NUM_SHOWN), load_schema(name)["meaning"]
        tables.append(make_table(name, caption, rows, headings, name))
    return Section("", {}, tables) if tables else None
