"""Nodules generated from a description, judged by a network that predicts their ratings."""

import numpy as np
import pandas as pd

from quorum.images.shareable import shareable
from quorum.pages.formatting import Record, python_rows
from quorum.pages.pixels import ShareablePixels
from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section
from quorum_generation.report.strips import Strip, draw_strips, pictures_by_caption, shown_nodules
from quorum_generation.tasks.generation import GENERATED


@SECTIONS.register
class GeneratedNodules(Section):
    """Whether generated nodules follow their descriptions, and whether they are copies."""

    title = "Nodules from a description"
    pages = {"models": 29}
    required_tables = ("generated_summary", "generated_nodules")
    optional_tables = ("generated_volumes",)

    def build(self) -> Content:
        """Return tables on how well generated nodules match their descriptions, and pictures.

        Another table shows how similar they are to training nodules, to reveal copies.
        """
        nodules = self.inputs.ordered("generated_nodules")
        groups = self.inputs.ordered("generated_summary").groupby(
            ["experiment", "word"], sort=False
        )
        # `word` is an attribute of the description, such as texture. Reorder the rows, so that each
        # attribute's rows for generated and for real nodules follow each other.
        correlations = pd.concat(group for _, group in groups).replace("diameter_mm", "diameter")
        likeness = nodules.groupby(["experiment", "subject"], sort=False)["likeness"]
        tables = [
            self.table("generated-summary", correlations),
            self.table(
                "generated-copies", likeness.agg(median="median", highest="max").reset_index()
            ),
        ]
        if "generated_volumes" in self.tables:
            files = self.inputs.ordered("generated_volumes").groupby("experiment", sort=False)[
                "file"
            ]
            # `file` is missing for nodules that were too small to keep, and "count" skips those.
            counts = files.agg(generated="size", kept="count").reset_index()
            tables.append(self.table("generated-volumes", counts))

        strips = []
        for experiment, rows in nodules.groupby("experiment", sort=False):
            strips += self._draw_strips(experiment, rows)
        # The attributes that the generator may have ignored: their interval reaches down to 0.
        unread = correlations[(correlations["subject"] == GENERATED) & (correlations["low"] <= 0)]
        unread_words = unread.groupby("experiment", sort=False)["word"].agg(", ".join).to_dict()
        return Content(tables=tables, values={"strips": strips, "unread_words": unread_words})

    def _draw_strips(self, experiment: str, nodules: pd.DataFrame) -> list[Strip]:
        """Return rows of pictures: real nodules, generated ones, and their nearest in training."""
        shown = shown_nodules(nodules)
        images = pictures_by_caption(shown)
        if self.inputs.samples:
            nearest = [self._nearest_training_slice(row) for row in python_rows(shown[GENERATED])]
            images["the training nodule most like each generated one"] = nearest
        return draw_strips(self.inputs, experiment, images)

    def _nearest_training_slice(self, nodule: Record) -> ShareablePixels:
        """Return the middle slice of the training nodule most like a generated one.

        It is cropped to the size of the generated nodule's picture, in grey values from 0 to 255.
        """
        samples = self.inputs.require_samples()
        volume = samples.image(samples.index_of[nodule["nearest_id"]])
        _, depth, height, width = volume.shape
        top = (height - nodule["num_rows"]) // 2
        left = (width - nodule["num_columns"]) // 2
        rows = slice(top, top + nodule["num_rows"])
        columns = slice(left, left + nodule["num_columns"])
        crop = shareable(volume).plane(0, depth // 2).crop([slice(None), rows, columns])
        low, high = self.inputs.study.train_model.first_window
        return crop.map(lambda values: 255 * np.clip((values - low) / (high - low), 0, 1))
