"""Segment what readers outlined: a nodule around a given point, or whole images."""

import functools

import torch

from quorum.core.errors import InputError
from quorum.datasets.lidc.ratings import RATINGS, TEXTURES
from quorum.tasks.segmentation import calibrate, whole
from quorum.tasks.segmentation.losses import supervised_loss
from quorum.tasks.segmentation.targets import HALF, make_target, num_heads
from quorum.training import task
from quorum.training.batches import MARKS, NTH_READER
from quorum.training.crops import cut_batch, training_crop

SOURCE = (
    "Milletari 2016, V-Net (arXiv 1606.04797); Isensee 2021, nnU-Net (10.1038/s41592-020-01008-z)"
)
MAKES = ("outlines",)
# favours_ground_glass: in LIDC-IDRI's cubes, one nodule of each batch is this rare kind
KEYS = {"favours_ground_glass": False}


class Task(task.Task):
    """Predicts for each voxel the fraction of readers who outlined it."""

    BEST = ("dice", "max")

    def __init__(self, plan: dict):
        super().__init__(plan)
        # Nodules are a single structure without a name.
        self.structures = list(plan.get("structures", ()))
        has_staple = "staple" in (self.settings["target"], plan["consensus"])
        if self.structures and has_staple:
            raise InputError("STAPLE is only estimated for LIDC-IDRI's nodules",
                             "majority, a level in (0, 1] or one reader",
                             "correct consensus, or train_model.target")  # fmt: skip
        self.COLUMNS = ("places",) if self.structures else ()
        if self.settings["task"].get("favours_ground_glass") and not self.structures:
            if self.settings["privacy"]["epsilon"] or self.settings["batch_size"] < 2:
                raise InputError("favours_ground_glass chooses one nodule of each batch",
                                 "batches of two or more, and no differential privacy",
                                 "set it to false")  # fmt: skip
            self.COLUMNS = ("ratings",)
        self.ARRAYS = (*self.ARRAYS, "staple") if has_staple else self.ARRAYS

    def num_outputs(self) -> int:
        """Return one channel per structure, or per reader and structure."""
        return num_heads(self.settings["target"]) * max(len(self.structures), 1)

    def select(self, samples, indices: list, where: str) -> list:
        """Return the samples with outlines."""
        chosen = [k for k in indices if samples.num_readers[k]]
        if not chosen:
            raise InputError(f"the {len(indices)} samples of {where} have no outlines",
                             "masks in every fold that a run uses",
                             "add masks, use fewer folds, or choose another task")  # fmt: skip
        return chosen

    def draw(self, store, *, seed: int, number: int, ranks: tuple):
        """Return the draw of a batch; for whole images, some crops contain an outline."""
        draw = super().draw(store, seed=seed, number=number, ranks=ranks)
        if self.structures:
            seeds = [seed, number, ranks[0], MARKS]
            whole.move_to_marks(draw, store, training_crop(self.settings), seeds)
        elif "ratings" in self.COLUMNS:
            texture = store.columns["ratings"][:, RATINGS.index("texture")].nanmean(1)
            if faint := (texture < TEXTURES[0][0]).nonzero()[:, 0].tolist():
                draw.sample[0] = one = faint[(number * ranks[1] + ranks[0]) % len(faint)]
                draw.reader[0] = NTH_READER[int(store.columns["reader_bits"][one]), 0]
        return draw

    def cut(self, store, draw) -> tuple:
        """Return inputs, targets, and which voxels count: float32 (batch, .., z, y, x)."""
        crop_vox = training_crop(self.settings)
        inputs, masks, counts = cut_batch(store, draw, crop_vox, self.settings)
        present = store.columns["reader_bits"][draw.sample].to(inputs.device)
        name, drawn = self.settings["target"], draw.reader.to(inputs.device)
        pairs = [
            make_target(name, readers, masks.get("staple"), present, drawn)
            for readers in masks["readers"].unbind(1)
        ]
        target, has_reader = (torch.cat(parts, 1) for parts in zip(*pairs, strict=True))
        return inputs, target, counts[:, None].float() * has_reader

    def loss(self, run, batch):
        """Return the plan's losses of the network's output, or the network's own loss."""
        inputs, target, counts = batch
        weighted = functools.partial(supervised_loss, self.settings["losses"])
        if not hasattr(run.network, "own_loss"):
            return weighted(run.predict(inputs), target, counts)
        with run.speed.mixed():
            inputs = inputs.contiguous(memory_format=run.speed.layout())
            return run.network.own_loss(inputs, target, counts, weighted)

    def validate(self, predict, store) -> dict:
        """Return the mean Dice at probability 0.5."""
        mean_dice = whole.mean_dice if self.structures else calibrate.mean_dice
        return {"dice": mean_dice(predict, store, self.plan, HALF)}

    def calibrate(self, predict, stores: tuple) -> tuple:
        """Return temperature, flips, post-processing and threshold; of whole images, thresholds."""
        if self.structures:
            found = whole.choose_thresholds(predict, stores[1], self.plan, calibrate.THRESHOLDS)
            return found, {"answer": found}
        flips = calibrate.flip_sets(self.settings["flip_axes"])
        found = calibrate.choose_answer(predict, stores[1], self.plan, flips=flips)
        entropy = found.pop("cross_entropy_by_temperature")
        chosen = calibrate.pick_answer(found, has_flips=True)
        answer = {**chosen, "temperature": found["temperature"], "answers": found["answers"]}
        notes = {"answer": answer, "cross_entropy_by_temperature": entropy}
        return {**found, **chosen}, notes
