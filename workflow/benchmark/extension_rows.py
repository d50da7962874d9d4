"""The table and the chart with which an extension's README begins, from its published scores."""

from pathlib import Path

import pandas as pd
from comparison import compare_means
from matplotlib.figure import Figure

from quorum.pages.formatting import Record, python_rows

HOSPITALS = {
    "sites_apart": "federated",
    "sites_together": "all images pooled",
    "largest_site_alone": "DU alone, 34 patients",
    "second_site_alone": "HT alone, 26 patients",
    "third_site_alone": "CS alone, 12 patients",
    "smallest_site_alone": "FG alone, 11 patients",
}
"""The runs of networks.yaml that show the extension `federated`."""
CHARTED = ("architecture_search", "federated", "radiomics", "self_supervised")
"""The others have a picture by draw_extension.py."""


def read_comparisons(published: Path) -> dict[str, pd.DataFrame]:
    """Return the rows of `comparison.compare` of each extension."""
    paths = sorted(published.glob("extensions/*/scores.csv"))
    hospitals = pd.concat(
        pd.read_csv(published / f"networks/{run}/scores.csv").assign(subject=subject, training=0)
        for run, subject in HOSPITALS.items()
    )
    federated = pd.DataFrame(compare_means("Dice", hospitals))
    return {"federated": federated} | {path.parent.name: pd.read_csv(path) for path in paths}


def extension_rows(scores: pd.DataFrame) -> list[dict[str, object]]:
    """Return a README's table. Each measure is named in its first row, with its cases."""
    is_first = ~scores["measure"].duplicated()
    return [
        {
            "Measure": f"{row['measure']} ({row['num_cases']:,} cases)" if is_named else "",
            "Of": row["subject"],
            "Score (95 % interval)": f"{row['value']:.3f} ({row['low']:.3f} to {row['high']:.3f})",
            "The first row's lead": "" if is_named else _format_gain(row),
        }
        for row, is_named in zip(python_rows(scores), is_first, strict=True)
    ]


def draw_comparison(scores: pd.DataFrame) -> Figure:
    """Return a chart of the scores and their intervals, with a panel for each measure."""
    measures = scores.groupby("measure", sort=False)
    figure = Figure(figsize=(6, 0.3 * len(scores) + 0.7 * len(measures)), layout="constrained")
    panels = figure.subplots(len(measures), squeeze=False, height_ratios=measures.size())
    for axes, (measure, rows) in zip(panels.flat, measures, strict=True):
        colours = ["C0"] + ["grey"] * (len(rows) - 1)
        axes.hlines(rows["subject"], rows["low"], rows["high"], colors=colours)
        axes.scatter(rows["value"], rows["subject"], c=colours)
        axes.set(xlabel=measure, ylim=(len(rows) - 0.5, -0.5))
    return figure


def _format_gain(row: Record) -> str:
    text = f"{row['gain']:+.3f} ({row['gain_low']:+.3f} to {row['gain_high']:+.3f})"
    return text.replace("-", "\N{MINUS SIGN}")
