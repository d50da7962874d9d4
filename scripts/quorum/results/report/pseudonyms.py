"""Give the report and the cards a study's results under pseudonyms."""

import json
from collections.abc import Callable
from dataclasses import replace

import pandas as pd

from quorum.data.samples.fields import COMMON_FIELDS, LESION_FIELDS
from quorum.data.samples.shards import SampleSet
from quorum.pages.private_names import PrivateNames
from quorum.results.report.inputs import ReportInputs
from quorum.spreadsheets.personal_columns import identifying_columns

# These have one name in each cell.
_ID_COLUMNS = r"(.*_)?(sample|patient|nearest)_id|(other_)?case|series_?uid"
# By table, the column whose sentences may name cases.
_SENTENCES = {"checks": "detail", "samples": "repairs"}


def with_pseudonyms(inputs: ReportInputs, names: PrivateNames) -> ReportInputs:
    """Return results that name no patient. Their samples and runs are renamed in place."""
    if not names.pseudonyms:
        return inputs
    if inputs.samples is not None:
        _remove_identifying_labels(inputs.samples)
        inputs.samples.rename(names.of)
    for predictions in inputs.predictions:
        predictions.rename(names.of)
    if inputs.suspect_masks:
        inputs.suspect_masks.rename(names.of)
    for explanations in inputs.explanations:
        explanations.rename(names.of)
    tables = {name: _renamed(name, table, names) for name, table in inputs.tables.items()}
    return replace(inputs, tables=tables, names=names)


def _renamed(name: str, table: pd.DataFrame, names: PrivateNames) -> pd.DataFrame:
    table = table.copy()
    for column in table.filter(regex=f"^({_ID_COLUMNS})$"):
        table[column] = _replaced(table[column], names.of)
    if column := _SENTENCES.get(name):
        table[column] = _replaced(table[column], names.in_text)
    if name == "runs":
        table["diff"] = _replaced(
            table["diff"], lambda diff: json.dumps(names.in_settings(json.loads(diff)))
        )
    if name == "differing_settings":
        is_selection = table["setting"].str.contains("training_samples")
        table["value"] = table["value"].mask(is_selection, _replaced(table["value"], names.in_text))
    if name == "dropped_samples":
        # These may name files, folders, and people whom the study doesn't list.
        table["detail"] = [
            detail if pd.isna(detail) else names.withhold(detail, f"detail of {sample_id}")
            for sample_id, detail in zip(table["sample_id"], table["detail"], strict=True)
        ]
    return table


def _replaced(column: pd.Series, substitute: Callable[[str], str]) -> pd.Series:
    substitutes = {text: substitute(text) for text in column.dropna().unique()}
    return column.map(substitutes).astype(column.dtype)


def _remove_identifying_labels(samples: SampleSet) -> None:
    """Remove those columns of the user's table that have names, IDs or dates."""
    table = samples.table()
    own_fields = [field.name for field in (*COMMON_FIELDS, *LESION_FIELDS)]
    labels = table.drop(columns=["shard", "reader_names", *own_fields], errors="ignore")
    for name in identifying_columns(labels, table["patient_id"]):
        del samples.columns[name]
