"""Sources and licences of the images, and what was left out."""

import re

from quorum.core.plugs import DATA_SETS
from quorum.report.tables import Section, declared
from quorum.report.words import WORDS

TITLE = "Sources, licences and exclusions"
PLACES = {"data": 10}
NEEDS = ("dropped_samples",)
USES = ("series", "findings", "samples")
DATASET = "lidc_idri"


def section(inputs) -> Section:
    """Return what to cite, dropped samples, and for LIDC-IDRI all series that weren't perfect."""
    kind, tables = inputs.settings.get("source", {}).get("kind"), inputs.tables
    dropped = tables["dropped_samples"]
    shown, decisions = [declared("dropped", dropped)], {}
    if "samples" in tables and len(repaired := tables["samples"].dropna(subset="repairs")):
        shown.append(declared("repaired", repaired))
    citations = [DATA_SETS.load(kind).SOURCE] if kind in DATA_SETS.files() else []
    if {"series", "findings"} <= set(tables):
        findings, entry = tables["findings"], inputs.datasets.get(DATASET, {})
        decisions = findings["decision"].value_counts().to_dict()
        changed = findings[findings["decision"] != "accepted"]
        used = tables["series"][tables["series"]["series_uid"].isin(findings["series_uid"])]
        licences = used.groupby("license", as_index=False).agg(
            num_series=("series_uid", "size"), num_patients=("patient_id", "nunique"),
            size_gb=("num_bytes", lambda sizes: sizes.sum() / 1e9),
        )  # fmt: skip
        shown = [declared("licences", licences), declared("findings", changed), *shown]
        if entry:
            citations = [f"{entry['citation']} https://doi.org/{entry['doi']}", entry["paper"]]
    values = {
        "origin": WORDS["origin"].get(kind),
        "decisions": decisions,
        "num_dropped": len(dropped),
        "citations": [re.sub(r"\s+", " ", text).strip() for text in citations],
    }
    return Section(f"{len(dropped)} {inputs.noun}s left out", values, shown)
