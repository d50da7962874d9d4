"""The report's tables: their captions, headings and cells in the data set's own words."""

import functools
from collections.abc import Sequence
from dataclasses import replace

import pandas as pd

from quorum.agreement.measures import MEASURES
from quorum.core.settings import Settings
from quorum.core.table_schemas import load_schema, schema_paths
from quorum.core.yaml_files import load_yaml
from quorum.pages.formatting import Record
from quorum.pages.scores import FULL_SCORE_NAMES
from quorum.pages.tables import Heading, Table
from quorum.results.report.folders import report_template_folders
from quorum.results.report.labels import LIDC_TERMS, Terms

_COLUMNS_OF_PATIENTS = ("patient_id", "num_patients")


class TableLabels(Settings):
    """An entry of a `tables.yaml`. Its texts can use the placeholders of `Terms.fill`."""

    caption: str
    """One line."""
    meanings_from: str | None = None
    """The schema whose meanings are the tooltips; by default that of the table's own name."""
    columns: dict[str, str | tuple[str, int] | None]
    """Each column's heading, or its heading and decimals; empty to call it by its name.

    A key of three names, such as `value low high`, is a value with its interval.
    """


def make_table(
    name: str,
    caption: str,
    rows: pd.DataFrame | Sequence[Record],
    headings: Sequence[Heading],
    *,
    terms: Terms = LIDC_TERMS,
    schema: str | None = None,
) -> Table:
    """Return `Table.of_values` with labels for codes, and the meanings in `schema` as tooltips."""
    described_columns = load_schema(schema).columns if schema else ()
    meanings = {column.name: column.meaning for column in described_columns}
    headings = [replace(heading, meaning=meanings.get(heading.key, "")) for heading in headings]
    # If each sample is its own patient, the data set has one noun for both.
    hidden = _COLUMNS_OF_PATIENTS if terms.patient == terms.sample else ()
    table = Table.of_values(name, caption, rows, headings)
    return replace(table, label_of=terms.code_label, hidden=hidden)


def labelled_table(
    name: str, rows: pd.DataFrame | Sequence[Record], terms: Terms, **placeholders: object
) -> Table:
    """Return a report's table, with the caption and headings of its entry in a `tables.yaml`.

    Args:
        name: The entry, which is described by `TableLabels`.
        rows: The values. Only the columns that the entry lists are shown.
        terms: The data set's own words, which fill the gaps in caption and headings.
        **placeholders: The values for their other gaps.
    """
    labels = _table_labels()[name]
    headings = []
    for keys, entry in labels.columns.items():
        key, *interval_keys = keys.split()
        text, digits = entry if isinstance(entry, tuple) else (entry, None)
        label = terms.fill(text, **placeholders) if text else _default_label(key, terms)
        headings.append(Heading(key, label, digits, tuple(interval_keys)))
    # If there is a schema of this name, its columns' meanings become the tooltips.
    schema = labels.meanings_from or name.replace("-", "_")
    return make_table(
        name,
        terms.fill(labels.caption, **placeholders),
        rows,
        headings,
        terms=terms,
        schema=schema if schema in schema_paths() else None,
    )


@functools.cache
def _table_labels() -> dict[str, TableLabels]:
    labels = {}
    for folder in report_template_folders():
        for path in folder.glob("tables.yaml"):
            for name, entry in load_yaml(path).items():
                labels[name] = TableLabels.parse(entry, f"the entry {name} of {path}")
    return labels


def _default_label(key: str, terms: Terms) -> str:
    is_measure = key in MEASURES or key in FULL_SCORE_NAMES
    return terms.measure_label(key) if is_measure else terms.column_label(key)
