"""Nodules painted from a description, judged by a network that reads the description back."""

import numpy as np
import pandas as pd

from quorum.report import pictures
from quorum.report.sections.first_layer import greys_of, mosaic
from quorum.report.tables import Section, declared, records

TITLE = "Nodules from a description"
PLACES = {"models": 29}
NEEDS = ("generated_summary", "generated_nodules")
USES = ("painted_volumes",)
NUM_SHOWN = 16
GENERATED, REAL = "generated", "real"
MARKS = {REAL: "real, in the same places", GENERATED: "generated, not a patient"}


def section(inputs) -> Section:
    """Return how well descriptions are read back, how new the nodules are, and some of them.

    `unread` has each experiment's words that can't be read back, by their intervals.
    """
    nodules, shown = inputs.ordered("generated_nodules"), []
    summary = inputs.ordered("generated_summary")
    # Generated beside real nodules.
    said = pd.concat(part for _, part in summary.groupby(["experiment", "word"], sort=False))
    said = said.replace("diameter_mm", "diameter")
    likeness = nodules.groupby(["experiment", "subject"], sort=False)["likeness"]
    copies = likeness.quantile([0.5, 1.0]).unstack().reset_index()
    copies.columns = ["experiment", "subject", "median", "highest"]
    for name, part in nodules.groupby("experiment", sort=False):
        by_subject = dict(list(part.groupby("subject")))
        chosen = by_subject[REAL]["sample_id"].iloc[:NUM_SHOWN]
        rows = {who: by_subject[who].set_index("sample_id").loc[chosen] for who in MARKS}
        greys = {MARKS[who]: greys_of(own) for who, own in rows.items()}
        if inputs.samples:
            nearest = [middle(inputs, row) for row in rows[GENERATED].itertuples()]
            greys["the training nodule most like each generated one"] = nearest
        for words, own in greys.items():
            title = f"{inputs.mark}{name}: {words}"
            shown.append({"title": title, "picture": mosaic(own, title, 2, pictures.GAP_GREY)})
    tables = [declared("generated-summary", said), declared("generated-copies", records(copies))]
    if "painted_volumes" in inputs.tables:
        files = inputs.ordered("painted_volumes").groupby("experiment", sort=False)["file"]
        made = files.agg(painted="size", kept="count").reset_index()
        tables.append(declared("generated-volumes", made))
    failed = said[(said["subject"] == GENERATED) & (said["low"] <= 0)]
    unread = failed.groupby("experiment", sort=False)["word"].agg(", ".join).to_dict()
    return Section("", {"pictures": shown, "unread": unread}, tables)


def middle(inputs, row) -> np.ndarray:
    """Return the middle slice of the training nodule most like a row's, in the same size."""
    image = inputs.samples.image(inputs.samples.index_of[row.nearest_id])[0]
    image = image[len(image) // 2]
    y, x = (image.shape[0] - row.num_rows) // 2, (image.shape[1] - row.num_columns) // 2
    part = image[y : y + row.num_rows, x : x + row.num_columns]
    low, high = inputs.settings["train_model"]["hu_window"]
    return 255 * np.clip((part - low) / (high - low), 0, 1)
