"""Ablation of inputs: a network without its image, and without each clinical column."""

from quorum.report.tables import Section, declared

TITLE = "Images with clinical data"
PLACES = {"models": 27}
NEEDS = ("left_out",)


def section(inputs) -> Section:
    """Return each measure, averaged over the runs, with each input left out in turn."""
    frame = inputs.tables["left_out"]
    by = ["experiment", "measure", "left_out"]
    rows = frame.groupby(by, sort=False)["value"].agg(["mean", "min", "max", "size"]).reset_index()
    return Section(tables=[declared("left-out", rows)])
