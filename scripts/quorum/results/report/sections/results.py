"""Results that no other section shows, such as those of a task without a section of its own."""

from quorum.core.table_schemas import load_schema
from quorum.pages.tables import Heading, Table
from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section
from quorum.results.report.tables import make_table

_NUM_SHOWN_ROWS = 100


@SECTIONS.register
class OtherResults(Section):
    """Every table about experiments that no section names."""

    title = "Results"
    pages = {"index": 15}

    def build(self) -> Content | None:
        """Return the first rows of each table about experiments that no section declares to use."""
        claimed: set[str] = set()
        for section in SECTIONS.all().values():
            claimed.update(section.required_tables, section.optional_tables)
        tables = [
            self._plain_table(name)
            for name, table in self.tables.items()
            if name not in claimed and "experiment" in table and not table.empty
        ]
        return Content(tables=tables) if tables else None

    def _plain_table(self, schema: str) -> Table:
        """Return the first rows of the table `schema`, with an interval in one column."""
        rows = self.inputs.ordered(schema).head(_NUM_SHOWN_ROWS)
        headings = {column: Heading(column, self.terms.column_label(column)) for column in rows}
        headings.pop("data_kind", None)
        if {"value", "low", "high"} <= set(headings):
            del headings["low"], headings["high"]
            headings["value"] = Heading("value", "value (low to high)", interval=("low", "high"))
        caption = load_schema(schema).meaning
        columns = list(headings.values())
        return make_table(schema, caption, rows, columns, terms=self.terms, schema=schema)
