"""Predicted ratings, compared with size and with each radiologist, and their calibration."""

from quorum.report import charts
from quorum.report.tables import Section, declared, records
from quorum.report.words import say
from quorum.tasks.rating.measures import SUSPICION, by_diagnosis

TITLE = "Predicted ratings"
PLACES = {"models": 24}
NEEDS = ("rating_summary", "rating_calibration", "rating_scores")
USES = ("diagnoses", "radiomics_stability")
HEADLINE = "auroc_like_volume"


def section(inputs) -> Section:
    """Return suspicion compared with size and readers, other ratings, calibration, diagnoses."""
    summary, scores = inputs.ordered("rating_summary"), inputs.tables["rating_scores"]
    is_area = summary["measure"].str.startswith("auroc")
    tables = [
        declared("rating-suspicion", summary[is_area]),
        declared("rating-characteristics", by_rating(summary[~is_area])),
    ]
    if len(inputs.tables.get("diagnoses", ())):
        rows = by_diagnosis(scores, inputs.tables["diagnoses"])
        tables.append(declared("rating-diagnoses", rows))
    if "radiomics_stability" in inputs.tables:
        tables.append(declared("radiomics-stability", inputs.tables["radiomics_stability"]))
    headline = records(summary[summary["measure"] == HEADLINE])
    areas = [row for row in headline if " - " not in row["subject"]]
    drawn = figures(areas, inputs.tables["rating_calibration"])
    return Section("all nine, by volume, calibration, diagnoses", {}, tables, drawn)


def figures(areas: list, calibration) -> list:
    """Return the main result as intervals, and the calibration of the expected fractions."""
    tones = list(dict.fromkeys(row["subject"] for row in areas))
    marks = [
        charts.mark(f"{say('subject', row['subject'])}, {name_of(row)}",
                    tones.index(row["subject"]), row["value"], row["low"], row["high"])
        for row in areas
    ]  # fmt: skip
    parts = calibration.groupby(["experiment", "outline"], sort=False)
    curves = [(name_of(part.iloc[0]), part) for _, part in parts]
    return [
        charts.intervals("rating-like-volume", "Suspicion at similar volume", marks,
                         x_label="AUROC over pairs of similar volume", at={"chance": 0.5}),
        charts.calibration("rating-calibration", "Fraction of radiologists who suspect malignancy",
                           curves, "share_suspecting", "share_readers",
                           x_label="fraction expected by the network",
                           y_label="fraction of readers"),
    ]  # fmt: skip


def name_of(row) -> str:
    """Return experiment and outline as text."""
    return f"{row['experiment']}, outline of {say('outline', row['outline'])}"


def by_rating(summary) -> list:
    """Return one row per experiment, outline and rating, with its measures as columns."""
    rows = []
    for _, part in summary.groupby(["experiment", "outline", "rating"], sort=False):
        found = {one["measure"]: one for one in records(part)}
        # The interval is that of the correlation.
        rows.append(found["correlation"] | {name: one["value"] for name, one in found.items()})
    return sorted(rows, key=lambda row: row["rating"] != SUSPICION)
