"""Predict all nine ratings of a nodule, from the image and an outline."""

import numpy as np
import pandas as pd
import torch

from quorum.tasks.rating import rows
from quorum.tasks.rating.measures import summarize
from quorum.tasks.rating.steps import STEPS, moments, shares_over, step_entropy
from quorum.tasks.segmentation.calibrate import flip_sets
from quorum.tasks.segmentation.targets import majority_outline, make_target
from quorum.training import task
from quorum.training.crops import cut_batch, middle_crops, training_crop

SOURCE = "Frank and Hall 2001 (doi 10.1007/3-540-44795-4_13), ordinal classification"
MAKES = ("answers",)
KEYS = {"min_readers": 4, "outlines": None}


class Task(task.Task):
    """One output per step of each scale; see quorum.tasks.rating.steps.

    The outline is an additional channel. In training, it is a random reader's, drawn at each visit;
    for scoring, it is the majority's, and that of the experiment `outlines`, if set. Networks that
    only use the coverage get no outline.
    """

    COLUMNS = rows.COLUMNS

    def num_inputs(self) -> int:
        """Return the number of image channels plus one for the outline."""
        return super().num_inputs() + (self.settings["inputs"] != "coverage")

    def num_outputs(self) -> int:
        """Return the total number of steps in all scales."""
        return len(STEPS)

    def cut(self, store, draw) -> tuple:
        """Return inputs and targets: float32 (batch, channel, z, y, x) and (batch, steps)."""
        inputs, masks, _ = cut_batch(store, draw, training_crop(self.settings), self.settings)
        reader = draw.reader.to(inputs.device)
        outline = make_target("random_reader", masks["readers"][:, 0], None, None, reader)[0]
        shares = shares_over(store.columns["ratings"][draw.sample])
        return self.seen(inputs, outline), shares.to(inputs.device)

    def seen(self, inputs, outline):
        """Return the network's input: the image, and the outline as -1 and 1."""
        if self.settings["inputs"] == "coverage":
            return inputs
        return torch.cat([inputs, outline.float() * 2 - 1], 1)

    def loss(self, run, batch):
        """Return the cross-entropy with the fractions of readers."""
        return step_entropy(run.predict(batch[0]), batch[1])

    def validate(self, predict, store) -> dict:
        """Return the loss, and the correlation of suspicion with the readers' mean."""
        shares = self.answer(predict, store, flips=flip_sets(()))
        target = shares_over(store.columns["ratings"])
        pair = [moments(one)[0][:, rows.SUSPICION] for one in (shares, target)]
        loss = step_entropy(torch.logit(shares, 1e-6), target)
        return {"loss": float(loss), "correlation": float(np.corrcoef(pair)[0, 1])}

    def calibrate(self, predict, stores: tuple) -> tuple:
        """Return a linear model of suspicion from the other ratings and size, and known nodules."""
        columns = as_arrays(stores[0].columns)
        known = rows.remember(columns, stores[0].sample_id)
        return {"concept_weights": rows.fit_concepts(columns), "known": known}, {}

    def score(self, predict, store, model: dict) -> pd.DataFrame:
        """Return one row per nodule, outline and rating."""
        columns = as_arrays(store.columns) | {"sample_id": store.sample_id}
        readers = store.arrays["readers"][:, 0].cpu().numpy()
        columns["drawn_mm"] = rows.drawn_diameters(readers, model["spacing_mm"])
        sources = {"readers": columns["consensus_native_mm3"]}
        if "outline" in store.arrays:
            num_vox = store.arrays["outline"].flatten(1).sum(1, dtype=torch.float64)
            sources["model"] = num_vox.cpu().numpy() * model["spacing_mm"] ** 3
        flips, parts = flip_sets(self.settings["flip_axes"]), []
        for source, volume_mm3 in sources.items():
            shares = self.answer(predict, store, flips=flips, source=source).numpy()
            seen = {"outline": source, "volume_mm3": volume_mm3}
            parts.append(rows.rows_of(columns, shares, seen=seen, weights=model["concept_weights"]))
        return pd.concat(parts, ignore_index=True)

    def answer(self, predict, store, *, flips, source="readers"):
        """Return the predicted fraction of readers over each step: (n, steps)."""
        found = []
        for flip in flips.tolist():
            parts = []
            for part, inputs, masks, _ in middle_crops(store, self.settings, flip=flip):
                outline = masks["outline"] if source == "model" else majority_outline(part, masks)
                parts.append(torch.sigmoid(predict(self.seen(inputs, outline))).cpu())
            found.append(torch.cat(parts))
        return torch.stack(found).mean(0)

    def explained(self, scores: pd.DataFrame) -> dict:
        """Return the nodules that most readers are expected to suspect of malignancy."""
        is_suspected = (scores["share_suspecting"] > 0.5) & (scores["outline"] == "readers")
        return dict.fromkeys(scores["sample_id"][is_suspected], rows.SUSPECTING)

    def summarize(self, scores: pd.DataFrame, *, resamples: int, seed: int) -> dict:
        """Return the scores, comparisons with size and radiologists, and calibration."""
        min_readers = self.settings["task"]["min_readers"]
        tables = summarize(scores, min_readers=min_readers, resamples=resamples, seed=seed)
        return {"rating_scores": scores, **tables}


def as_arrays(columns: dict) -> dict:
    """Return a store's columns as NumPy arrays."""
    return {name: values.numpy() for name, values in columns.items()}
