"""Training steps and their batches, as pure functions of (seed, step, rank).

Batches are drawn on the CPU from a generator seeded by (seed, step, rank), so a resumed run has the
same batches as an uninterrupted one.
"""

from dataclasses import dataclass, field

import numpy as np
import torch

from quorum.samples.consensus import numbers_of
from quorum.training.augmentation import draw_displacement
from quorum.training.store import Store, StreamedStore, read_each

# Names of independent random streams: additional draws in one don't change the others.
ORDER, CROPS, NOISE, DROPOUT, ELASTIC, MARKS = range(6)
AXES = ("z", "y", "x")
# By `reader_bits` and a number from 0: which reader that is, of those who outlined a sample.
NTH_READER = np.array([(numbers_of(bits) + [0] * 8)[:8] for bits in range(256)])
# ASSUME: number of steps that each worker process reads ahead.
READ_AHEAD = 4


class Steps:
    """The remaining steps of a run, from `first`, each with its number and (store, draw) pairs."""

    def __init__(self, task, store, seed, ranks=(0, 1), first=0):
        self.task, self.store, self.seed = task, store, seed
        self.ranks, self.first = ranks, first
        self.pins_memory = False
        if isinstance(store, StreamedStore):
            # Worker processes can't use CUDA: they read to the CPU, and the run moves each batch.
            self.store = store.to("cpu")
            self.pins_memory = torch.device(store.device).type == "cuda"

    def __len__(self):
        """Return the number of remaining steps."""
        return self.task.settings["max_steps"] - self.first

    def __getitem__(self, row: int):
        """Return a step's number and batches."""
        step, count = self.first + row, self.task.settings["accumulate_batches"]
        return step, [self.batch(step * count + part) for part in range(count)]

    def batch(self, number: int):
        """Return batch `number`: a store with its samples, and the draw."""
        draw = self.task.draw(self.store, seed=self.seed, number=number, ranks=self.ranks)
        return self.task.read(self.store, draw)

    def loaded(self, workers: int):
        """Yield the steps; if samples are streamed, worker processes read them ahead."""
        num_workers, options = 0, {}
        if isinstance(self.store, StreamedStore):
            num_workers = max(1, workers)
            options = {"prefetch_factor": READ_AHEAD, "pin_memory": self.pins_memory}
        return read_each(self.__getitem__, range(len(self)), num_workers, **options)


@dataclass
class Draw:
    """The samples of a batch, and how each is cropped and augmented."""

    sample: torch.Tensor  # int64 (batch,)
    start: torch.Tensor  # int64 (batch, 3): first voxel of the crop, (z, y, x)
    is_flipped: torch.Tensor  # bool (batch, 3)
    hidden: torch.Tensor  # int64 (batch, 2): slices hidden at the coverage's lower and upper end
    reader: torch.Tensor  # int64 (batch,), for the target `random_reader`
    scale: torch.Tensor  # float32 (batch,)
    shift_hu: torch.Tensor  # float32 (batch,)
    noise_hu: float = 0.0
    noise_seed: int = 0
    # float32 (batch, 3, gz, gy, gx): of control points, in voxels; empty without deformation
    displacement: torch.Tensor = field(default_factory=lambda: torch.empty(0))


def plain_draw(sample, start, is_flipped=None) -> Draw:
    """Return a draw without randomness: the given samples, cropped at `start`."""
    sample = torch.as_tensor(sample, dtype=torch.int64)
    zeros = torch.zeros(len(sample))
    flips = torch.zeros((len(sample), 3), dtype=torch.bool) if is_flipped is None else is_flipped
    hidden = torch.zeros((len(sample), 2), dtype=torch.int64)
    start = torch.as_tensor(start, dtype=torch.int64).reshape(len(sample), 3)
    return Draw(sample, start, flips, hidden, torch.zeros_like(sample), zeros, zeros)


def draw_batch(store: Store, settings: dict, crop_vox, *, seed: int, number: int, ranks=(0, 1)):
    """Return the draw of batch `number` on rank `ranks[0]` of `ranks[1]`: a pure function."""
    size = settings["batch_size"]
    sample = visit_order(len(store), size, seed=seed, number=number, ranks=ranks)
    if settings["privacy"]["epsilon"]:
        sample = by_chance(store.columns["patient"].numpy(), size, [seed, number, ranks[0], ORDER])
        size = len(sample)
    generator = np.random.default_rng([seed, number, ranks[0], CROPS])
    spare, most = np.array(store.shape_vox) - crop_vox, np.array(settings["max_shift_vox"])
    shift = generator.integers(-most, most + 1, (size, 3))
    # Crops of a sample that is smaller than the others move less, to stay in it.
    own = np.clip(store.columns["size_vox"].numpy()[sample] - crop_vox, 0, spare)
    shift = np.rint(shift * (own / np.maximum(spare, 1))).astype(int)
    start = np.clip(spare // 2 + shift, 0, spare)
    may_flip = np.array([axis in settings["flip_axes"] for axis in AXES])
    is_flipped = (generator.random((size, 3)) < 0.5) & may_flip
    hidden = generator.integers(0, settings["max_hidden_end_slices"] + 1, (size, 2))
    counts, bits = (store.columns[n].numpy()[sample] for n in ("num_readers", "reader_bits"))
    reader = NTH_READER[bits, (generator.random(size) * counts).astype(np.int64)]
    intensity = settings["intensity"]
    highest = np.float32([[intensity["max_scale"]], [intensity["max_shift_hu"]]])
    scale, shift_hu = generator.uniform(-1, 1, (2, size)).astype(np.float32) * highest
    noise_seed = int(np.random.SeedSequence([seed, number, ranks[0], NOISE]).generate_state(1)[0])
    seeds = [seed, number, ranks[0], ELASTIC]
    displacement = draw_displacement(settings["elastic"], (size, *crop_vox), seeds)
    drawn = (sample, start, is_flipped, hidden, reader, scale, shift_hu)
    return Draw(*map(torch.from_numpy, drawn), intensity["noise_hu"], noise_seed, displacement)


def by_chance(patients, size: int, seeds: list) -> np.ndarray:
    """Return a batch that each patient is in by chance, independently, `size` of them on average.

    Each is there with one sample. Privacy accounting requires this. `patients` has each sample's.
    """
    generator, chosen = np.random.default_rng(seeds), np.zeros(0, int)
    order = generator.permutation(len(patients))
    one_each = order[np.unique(patients[order], return_index=True)[1]]
    # ASSUME: an empty batch is drawn again; with 16 patients on average, it is one in 9 million.
    while not len(chosen):
        chosen = one_each[generator.random(len(one_each)) < size / len(one_each)]
    return chosen


def visit_order(num_samples: int, size: int, *, seed: int, number: int, ranks) -> np.ndarray:
    """Return which samples batch `number` visits: int64 (size,)."""
    visits = (number * ranks[1] + ranks[0]) * size + np.arange(size)
    epochs, places = np.divmod(visits, num_samples)
    orders = {
        epoch: np.random.default_rng([seed, epoch, ORDER]).permutation(num_samples)
        for epoch in set(epochs.tolist())
    }
    return np.array([orders[e][p] for e, p in zip(epochs.tolist(), places.tolist(), strict=True)])
