"""Take a scan at low dose to full dose, and judge it by what it does to the reading.

A detector that was trained at full dose reads each held-out scan three times: at full dose, at low
dose and restored.
"""

import numpy as np
import pandas as pd
import torch
from scipy import ndimage

from quorum.core.bootstrap import ends_of, weights_of
from quorum.tasks.detection.froc import COORDINATES, hits, match_marks
from quorum.tasks.detection.measures import RATE, as_luna16, reader_indices, outcomes, threshold_at
from quorum.training import task
from quorum.training.augmentation import normalise
from quorum.training.batches import MARKS
from quorum.training.crops import cut_batch, training_crop

SOURCE = "Chen 2017, Low-dose CT with a residual encoder-decoder network (arXiv 1702.00288)"
# `rater` is the model.pt of another study's rating network, for the nodules' suspicion.
KEYS = {"judge": None, "rater": None}
FULL, LOW, RESTORED = VERSIONS = ("full dose", "low dose", "restored")
# ASSUME: a nodule's voxels are above -500 HU, half-way between lung and soft tissue (choice).
SOLID_HU = -500
FIELD_MM = 48  # around a nodule; the largest has 32 mm
NUM_VALIDATED = 4  # scans


class Task(task.Task):
    """One output: what to add to the image at low dose; the detector `task.judge` reads it."""

    ARRAYS = ("image", "low_dose", "readers", "coverage")
    COLUMNS = ("nodules", "marked_by", "texture", "places", "origin_lps_mm", "direction")
    JUDGE = "detection"
    # Set by score_experiment: from a store to the rows of detection's `score`, and from nodules and
    # their outlines to suspicion.
    judge = rater = None

    def draw(self, store, *, seed: int, number: int, ranks: tuple):
        """Return a batch's draw, with crops centred anywhere in the lungs."""
        drawn = super().draw(store, seed=seed, number=number, ranks=ranks)
        generator = np.random.default_rng([seed, number, ranks[0], MARKS])
        crop = np.array(training_crop(self.settings))
        for row, sample in enumerate(drawn.sample.tolist()):
            places = store.columns["places"][sample].numpy()
            middle = generator.choice(places[np.isfinite(places[:, 0]), :3])
            start = np.clip(middle.astype(int) - crop // 2, 0, store.shape_vox - crop)
            drawn.start[row] = torch.from_numpy(start)
        return drawn

    def cut(self, store, draw) -> tuple:
        """Return the crops at low and at full dose, and which voxels count."""
        inputs, masks, counts = cut_batch(store, draw, training_crop(self.settings), self.settings)
        low = normalise(masks["low_dose"].float()[:, None], self.settings["hu_window"])
        return low, inputs, counts[:, None].float()

    def loss(self, run, batch):
        """Return the mean absolute error, which keeps edges sharper than the squared one."""
        low, full, counts = batch
        return ((low + run.predict(low) - full).abs() * counts).sum() / counts.sum().clamp(min=1)

    def restore(self, predict, hu) -> np.ndarray:
        """Return a whole scan (z, y, x) restored: int16 [HU]."""
        low, high = self.settings["hu_window"]
        seen = normalise(hu.float()[None, None], (low, high))
        change = predict(seen)[0, 0] * (high - low) / 2
        return (hu + change).round().clamp(-1024, 3071).to(hu.dtype)

    def validate(self, predict, store) -> dict:
        """Return the mean absolute error in the lungs of some scans [HU]."""
        errors = []
        for k in range(min(len(store), NUM_VALIDATED)):
            one = store.part(k, k + 1)
            gap = self.restore(predict, one.arrays["low_dose"][0]) - one.arrays["image"][0, 0]
            errors.append(gap[one.arrays["readers"][0, 0] > 0].float().abs().mean())
        return {"loss": float(torch.stack(errors).mean())}

    def score(self, predict, store, model: dict) -> pd.DataFrame:
        """Return the detector's marks on each version of each scan, and the nodules."""
        rows = []
        for k in range(len(store)):
            one = store.part(k, k + 1)
            full, low = one.arrays["image"][0, 0], one.arrays["low_dose"][0]
            images = (full, low, self.restore(predict, low))
            inside = one.arrays["readers"][0, 0] > 0
            for version, image in zip(VERSIONS, images, strict=True):
                one.arrays["image"] = image[None, None]
                found = self.judge(one)
                error_hu = float((image - full)[inside].float().abs().mean())
                boxes, is_nodule = one.columns["nodules"][0].numpy(), found["subject"] == "nodule"
                hu, outline = cut_nodules(image.cpu().numpy(), boxes, model["spacing_mm"])
                found.loc[is_nodule, "volume_mm3"] = outline.sum((1, 2, 3)).astype(float)
                found["suspicion"] = np.nan
                if self.rater and is_nodule.any():
                    found.loc[is_nodule, "suspicion"] = self.rater(hu, outline)
                rows.append(found.assign(version=version, error_hu=error_hu))
        return pd.concat(rows, ignore_index=True)

    def summarize(self, scores: pd.DataFrame, *, resamples: int, seed: int) -> dict:
        """Return what was found, erased and invented, at one false positive per scan."""
        shared = scores[["experiment", "data_kind"]].iloc[0]
        parts = {name: scores[scores["version"] == name] for name in VERSIONS}
        tables = {name: as_luna16(part, "network") for name, part in parts.items()}
        limits = {name: threshold_at(match_marks(*one), RATE) for name, one in tables.items()}
        seen, found, rows = called(tables[FULL][0], limits[FULL]), {}, []
        # Seeds, and on the test set folds, read the same scans: counts are means over these runs.
        counts = {"num_scans": scores["sample_id"].nunique()}
        counts["num_nodules"] = reader_indices(tables[FULL][1]).nunique()
        num_runs = len(tables[FULL][-1]) / counts["num_scans"]
        volume, suspicion = tables[FULL][1][["volume_mm3", "suspicion"]].to_numpy(float).T
        weights = weights_of(tables[FULL][1]["patient_id"], resamples=resamples, seed=seed)
        for name, (marks, nodules, doubtful, scans) in tables.items():
            threshold = limits[name]
            is_hit, found[name] = outcomes(marks, nodules, threshold)
            wrong = called(marks[~is_hit & ~outcomes(marks, doubtful, 0.0)[0]], threshold)
            share = weights @ found[name] / weights.sum(1)
            change = nodules["volume_mm3"].to_numpy()[volume > 0] / volume[volume > 0] - 1
            apart = np.abs(nodules["suspicion"].to_numpy(float) - suspicion)
            rows.append({
                "version": name, "measure": "nodules found", **ends_of(share),
                **counts,
                "num_erased": round((found[FULL] & ~found[name]).sum() / num_runs),
                "num_invented": round(num_new(wrong, seen) / num_runs),
                "false_positives_per_scan": len(wrong) / len(scans),
                "volume_error": float(np.median(np.abs(change))),
                "suspicion": float(nodules["suspicion"].mean()), "suspicion_error": apart.mean(),
                "error_hu": float(parts[name].groupby("sample_id")["error_hu"].first().mean()),
            })  # fmt: skip
        lost, back = (
            weights @ (found[one].astype(float) - found[LOW]) / weights.sum(1)
            for one in (FULL, RESTORED)
        )
        given = np.divide(back, lost, out=np.full(len(lost), np.nan), where=lost > 0)
        num_lost = round((int(found[FULL].sum()) - int(found[LOW].sum())) / num_runs)
        rows.append({"version": RESTORED, "measure": "share given back", **ends_of(given),
                     "num_nodules": num_lost})  # fmt: skip
        return {"dose_summary": pd.DataFrame(rows).assign(**shared)}


def called(marks: pd.DataFrame, threshold: float) -> pd.DataFrame:
    """Return the marks that count."""
    return marks[marks["probability"] >= threshold]


def num_new(marks: pd.DataFrame, seen: pd.DataFrame) -> int:
    """Return how many marks have none within 5 mm among those `seen` at full dose."""
    seen, count = seen.assign(diameter_mm=-1.0), 0
    for scan, own in marks.groupby("seriesuid"):
        near = hits(own[COORDINATES].to_numpy(float), seen[seen["seriesuid"] == scan])
        count += int((~near.any(1)).sum())
    return count


def cut_nodules(image, boxes, spacing_mm) -> tuple:
    """Return each nodule's surroundings at 1 mm [HU], and which voxels are the nodule."""
    boxes, steps = boxes[np.isfinite(boxes[:, 0])], np.arange(FIELD_MM) - (FIELD_MM - 1) / 2
    offset_mm = np.stack(np.meshgrid(steps, steps, steps, indexing="ij"))
    hu, distance_mm = image.astype(np.float32), np.linalg.norm(offset_mm, axis=0)
    found = np.zeros((len(boxes), *distance_mm.shape), np.float32)
    outline = np.zeros(found.shape, bool)
    for k, box in enumerate(boxes):
        middle, size_mm = (box[:3] + box[3:] - 1) / 2, (box[3:] - box[:3]) * spacing_mm
        places = [m + mm / one for m, mm, one in zip(middle, offset_mm, spacing_mm, strict=True)]
        ndimage.map_coordinates(hu, places, found[k], order=1, mode="nearest")
        outline[k] = (distance_mm <= 0.65 * size_mm.mean() + 1) & (found[k] > SOLID_HU)
    return found, outline
