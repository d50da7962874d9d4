"""Detection: where in a whole scan are nodules?

The network predicts a map of nodule centres. It learns from crops of scans, and is applied to a
scan's lungs in one pass. A network with a second stage judges the map's peaks again. The baseline
is a blob detector without learning.
"""

import numpy as np
import pandas as pd
import torch

from quorum.core.errors import InputError
from quorum.datasets import MIN_READERS
from quorum.datasets.lidc.ratings import TEXTURES
from quorum.images.geometry import Geometry, tight_box
from quorum.images.lungs import MARGIN_MM
from quorum.networks import crop_divisors
from quorum.tasks.detection.froc import froc, match_marks
from quorum.tasks.detection.marks import (
    blob_map,
    boxes_in,
    find_peaks,
    heat_of,
    join_stages,
    stage_maps,
    weigh_stages,
)
from quorum.tasks.detection.measures import COORDINATES_MM, as_luna16, outcomes, summarize
from quorum.training import task
from quorum.training.batches import plain_draw
from quorum.training.crops import cut_batch, training_crop

SOURCE = "Zhou 2019, Objects as Points (arXiv 1904.07850); Li 2020 (arXiv 2006.04388) for the loss"
# ASSUME: two thirds of the crops are centred near a nodule, the others anywhere in the lungs.
NODULE_SHARE = 2 / 3
# ASSUME: a nodule that isn't solid is twice as likely to be chosen (choice; they are rare).
FAINT_WEIGHT = 2
SOLID = TEXTURES[-2][0]  # the lowest mean rating of a solid nodule
PLACES = 6  # the random stream of this task; see quorum.training.batches
# ASSUME: this many scans are enough to choose between weights, and to weigh the stages.
NUM_VALIDATED = 12
# ASSUME: the second stage learns a mark as a hit if the heat there is at least exp(-2), which is up
# to the radius of nodules of 8 to 24 mm, and 4 mm for smaller ones.
HIT = np.exp(-2)
# ASSUME: a nodule weighs as much as 50 voxels, whatever its size (choice).
NODULE_WEIGHT = 50
# ASSUME: a false mark weighs as much as three nodules, as crops are full of these (choice).
FALSE_WEIGHT = 3.0


class Task(task.Task):
    """One output, the heat map of nodule centres as logits; a second stage adds a channel.

    Samples are scans; their outlined structure is the lungs, and `nodules` has a box per nodule.
    Nodules that too few readers marked are neither learned nor counted.
    """

    COLUMNS = ("nodules", "marked_by", "texture", "places", "origin_lps_mm", "direction")
    BEST = ("cpm", "max")

    def select(self, samples, indices: list, where: str) -> list:
        """Return all scans; InputError if none of them has the box of a nodule."""
        if "nodules" not in samples.columns or np.isnan(samples.nodules[indices]).all():
            raise InputError(f"{where} has no nodule to detect", "scans with the boxes of nodules",
                             "choose another source, or fewer folds")  # fmt: skip
        self.spacing_mm = samples.spacing_zyx_mm
        return indices

    def draw(self, store, *, seed: int, number: int, ranks: tuple):
        """Return a batch's draw, with crops near nodules or anywhere in the lungs."""
        drawn = super().draw(store, seed=seed, number=number, ranks=ranks)
        generator = np.random.default_rng([seed, number, ranks[0], PLACES])
        crop = np.array(training_crop(self.settings))
        for row, sample in enumerate(drawn.sample.tolist()):
            boxes = certain(store, sample).numpy()
            is_known = np.isfinite(boxes[:, 0])
            if generator.random() < NODULE_SHARE and is_known.any():
                is_faint = store.columns["texture"][sample].numpy() < SOLID
                weights = np.where(is_faint, FAINT_WEIGHT, 1) * is_known
            else:
                boxes = store.columns["places"][sample].numpy()
                weights = np.isfinite(boxes[:, 0])
            chosen = generator.choice(len(boxes), p=weights / weights.sum())
            low, high = boxes[chosen].reshape(2, 3)
            middle = (low + high) / 2 + generator.uniform(-0.4, 0.4, 3) * crop
            start = np.clip(np.rint(middle - crop / 2), 0, store.shape_vox - crop)
            drawn.start[row] = torch.from_numpy(start.astype(int))
        return drawn

    def cut(self, store, draw) -> tuple:
        """Return inputs, heat maps, which voxels count, and the nodules' boxes in the crops."""
        crop_vox = training_crop(self.settings)
        inputs, _, counts = cut_batch(store, draw, crop_vox, self.settings)
        boxes = boxes_in(certain(store, draw.sample), draw.start, draw.is_flipped, crop_vox)
        return inputs, heat_of(boxes, crop_vox).to(inputs.device), counts[:, None], boxes

    def loss(self, run, batch):
        """Return the focal loss and the second stage's cross-entropy, or the network's own loss."""
        inputs, heat, counts, boxes = batch
        if hasattr(run.network, "own_loss"):
            with run.speed.mixed():
                inputs = inputs.contiguous(memory_format=run.speed.layout())
                return run.network.own_loss(inputs, boxes, counts)
        logits, second = run.predict(inputs).tensor_split([1], 1)
        heat, share = heat.chunk(2, 1)
        entropy = torch.nn.functional.binary_cross_entropy_with_logits
        loss = entropy(logits, heat, reduction="none") * (heat - logits.sigmoid()) ** 2
        loss = loss * (1 - heat + NODULE_WEIGHT * share)
        loss = (loss * counts).sum() / len(heat)
        is_mark = second.isfinite() & counts[:, : second.shape[1]]
        if is_mark.any():
            is_hit = heat[is_mark] >= HIT
            weights = torch.where(is_hit, 1.0, FALSE_WEIGHT)
            loss = loss + entropy(second[is_mark], is_hit.float(), weights)
        return loss

    def validate(self, predict, store) -> dict:
        """Return the mean sensitivity at LUNA16's rates on some scans (CPM)."""
        rows = self.marks(predict, some_of(store))
        matches = match_marks(*as_luna16(rows, "network"))
        mean = froc(matches, resamples=0, seed=0)["sensitivity"].mean()
        return {"cpm": float(np.nan_to_num(mean))}  # some scans may have no nodule

    def calibrate(self, predict, stores: tuple) -> tuple:
        """Return the stages' weights; not from training scans, whose marks promise too much."""
        if not self.settings["has_validation_fold"]:
            return {"stage_weights": None}, {}
        rows = self.marks(predict, some_of(stores[1]), is_final=True)
        marks, nodules, doubtful, _ = as_luna16(rows, "network")
        is_hit, on_doubtful = (outcomes(marks, one, 0.0)[0] for one in (nodules, doubtful))
        heights = marks[[name for name in rows if name.startswith("stage")]].to_numpy(float)
        found = {"stage_weights": weigh_stages(heights[~on_doubtful], is_hit[~on_doubtful])}
        return found, found

    def score(self, predict, store, model: dict) -> pd.DataFrame:
        """Return one row per nodule, and per mark of each stage and of the baseline."""
        rows = self.marks(predict, store, is_final=True)
        marks = rows[rows["subject"] == "network"]
        stages = marks[[name for name in rows if name.startswith("stage")]]
        rows.loc[marks.index, "probability"] = join_stages(
            stages.to_numpy(float), model["stage_weights"]
        )
        if len(stages.columns) > 1:
            first = marks.assign(subject="first_stage", probability=stages["stage0"])
            rows = pd.concat([rows, first], ignore_index=True)
        return rows.drop(columns=stages.columns)

    def marks(self, predict, store, *, is_final: bool = False) -> pd.DataFrame:
        """Return one row per nodule and mark; finally, of all mirror images and the baseline."""
        (divisor, *_), rows = crop_divisors(self.settings["network"]), []
        flip_axes = self.settings["flip_axes"] if is_final else ()
        for k in range(len(store)):
            one = store.part(k, k + 1)
            draw = plain_draw([0], [[0, 0, 0]])
            inputs, masks, _ = cut_batch(one, draw, one.shape_vox, self.settings)
            lungs = masks["readers"][0, 0].cpu().numpy() > 0
            found = {"nodule": nodules_of(one.columns, self.spacing_mm)}
            part = tight_box(lungs, margin=int(np.ceil(MARGIN_MM / min(self.spacing_mm))))
            maps = stage_maps(predict, inputs[..., *part], divisor, flip_axes)
            lungs, corner = lungs[part], [side.start for side in part]
            places, heights = find_peaks(maps, lungs)
            stages = {f"stage{number}": one for number, one in enumerate(heights.T)}
            found["network"] = places + corner, {"probability": heights[:, -1], **stages}
            if is_final:
                image = one.arrays["image"][0, 0][part].cpu().numpy()
                places, heights = find_peaks(blob_map(image, self.spacing_mm)[None], lungs)
                found["blobs"] = places + corner, {"probability": heights[:, 0]}
            grid = Geometry.regular(
                one.shape_vox, self.spacing_mm, one.columns["origin_lps_mm"][0].numpy(),
                one.columns["direction"][0].numpy().reshape(3, 3),
            )  # fmt: skip
            for subject, (places, values) in found.items():
                points = np.array([grid.index_to_lps(place) for place in places]).reshape(-1, 3)
                frame = pd.DataFrame(points, columns=COORDINATES_MM).assign(**values)
                rows.append(frame.assign(sample_id=store.sample_id[k], subject=subject))
        return pd.concat(rows, ignore_index=True)

    summarize = staticmethod(summarize)


def some_of(store):
    """Return the first scans of a store."""
    return store.part(0, min(len(store), NUM_VALIDATED))


def nodules_of(columns: dict, spacing_mm) -> tuple:
    """Return the centres of a scan's nodules in voxels, and what is known of them by column."""
    boxes, marked_by, texture = (
        columns[name][0].numpy() for name in ("nodules", "marked_by", "texture")
    )
    is_box = np.isfinite(boxes[:, 0])
    low, high = boxes[is_box].reshape(-1, 2, 3).swapaxes(0, 1)
    return (low + high - 1) / 2, {
        "diameter_mm": ((high - low) * spacing_mm).mean(1),
        "num_readers": marked_by[is_box],
        "texture": texture[is_box],
    }


def certain(store, rows) -> torch.Tensor:
    """Return the boxes of the nodules that count; nan in place of the others."""
    is_doubtful = store.columns["marked_by"][rows] < MIN_READERS
    return store.columns["nodules"][rows].masked_fill(is_doubtful[..., None], torch.nan)
