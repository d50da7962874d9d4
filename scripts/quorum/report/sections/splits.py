"""The split into parts, by patient."""

from quorum.report.tables import Section, declared

TITLE = "Split by patient"
PLACES = {"cohort": 20}
NEEDS = ("splits",)
USES = ("table_one",)


def section(inputs) -> Section:
    """Return patients and samples per part, and their characteristics if the headers state them."""
    splits = inputs.tables["splits"]
    counts = splits.groupby("part", as_index=False).agg(
        num_patients=("patient_id", "nunique"), num_samples=("num_nodules", "sum")
    )
    tables = [declared("splits", counts)]
    if "table_one" in inputs.tables:
        tables.append(declared("table-1", inputs.tables["table_one"]))
    return Section(f"{len(splits)} patients in {len(counts)} parts", {}, tables)
