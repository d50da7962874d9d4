"""Every task with the settings of one of its experiments, and small made-up samples to train on.

Example:
    runs = make_runs(tmp_path)  # by task: a task and its samples
    trainer = trainer_on("cpu", *runs["rating"])  # ready to train
"""

from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd
import torch
from shard_factory import ball, make_shard

from quorum.core.yaml_files import merge
from quorum.data.samples.shards import open_shards
from quorum.learning.training.checkpoints import load_newest
from quorum.learning.training.experiments import complete_experiment
from quorum.learning.training.fit import finish_training
from quorum.learning.training.loop import Trainer
from quorum.learning.training.processes import ProcessGroup
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.step_sequence import Steps
from quorum.learning.training.store import MemoryStore, Store, Stores, StreamedStore, load_store
from quorum.learning.training.task import AnyTask, create_task
from quorum.study_config import StudyConfig

# By task: the experiment whose settings it gets.
EXPERIMENTS = {
    "segmentation": "unet",
    "classification": "suspicion",
    "prototypes": "suspicion_prototypes",
    "rating": "rating",
    "rating_features": "encoder_masked",
    "features": "images_masked",
    "generation": "synthetic_nodules",
    "adversarial": "synthetic_nodules_gan",
    "detection": "centre_map",
    "restoration": "restored",
}
# All other tasks learn from nodules.
WHOLE_SCAN_TASKS = ("detection", "restoration")
# For `train_resume_score`: one step before the interruption, and one after it.
SHORT = {"max_steps": 2, "checkpoint_every_steps": 1, "validate_every_steps": 2, "batch_size": 2}

# Tests train on small batches, without an earlier run's weights, and without waiting to compile.
_TEST_DEFAULTS = {"start_from": {"weights": None}, "batch_size": 4, "speed": {"is_compiled": False}}
# The task "features" tests its features by predicting a label; nodules lack its default one.
_FEATURES_LABEL = {"task": {"label": "median_without_3"}}

_SCAN_SIDE = 40
_NODULE_HU = 30
_LUNG_HU = -850
_NOISE_HU = 10


class TaskWithStore(NamedTuple):
    """A task, and the samples that it trains on."""

    task: AnyTask
    store: Store


def make_scans(count: int) -> MemoryStore:
    """Return `count` scans of 40³ voxels of lung, each with one ball at a random place.

    As in a detection data set, `label_map` is the mask of the lungs: here, all voxels. The columns
    are `DETECTION_FIELDS`, `FOREGROUND_LOCATIONS` and the common ones.
    A box is z0 y0 x0 z1 y1 x1 [voxels].
    """
    rng = np.random.default_rng(0)
    shape = (_SCAN_SIDE,) * 3
    images = []
    boxes = []
    for _ in range(count):
        center = rng.integers(10, 30, 3)
        radius = rng.integers(2, 5)
        hu = np.where(ball(shape, center, radius), _NODULE_HU, _LUNG_HU)
        images.append(hu + rng.normal(0, _NOISE_HU, shape))
        start = center - radius
        stop = center + radius + 1
        boxes.append([[*start, *stop]])

    lungs = torch.ones((count, 1, *shape), dtype=torch.uint8)
    arrays = {
        "image": torch.tensor(np.array(images)).to(torch.int16)[:, None],
        "label_map": lungs[:, 0],
        "coverage": lungs[:, 0],
    }
    columns = {
        "nodules": torch.tensor(np.array(boxes), dtype=torch.float64),
        "marked_by": torch.full((count, 1), torch.nan),
        "texture": torch.full((count, 1), 5.0),
        "places": torch.tensor([[[20.0, 20, 20, 21, 21, 21]]] * count),
        "coverage_box": torch.tensor([[0, 0, 0, *shape]] * count),
        "num_readers": torch.ones(count),
        "origin_lps_mm": torch.tensor([[-40.0, -30, 100]] * count, dtype=torch.float64),
        "direction": torch.eye(3, dtype=torch.float64).reshape(1, 9).repeat(count, 1),
    }
    return MemoryStore([f"scan{number}" for number in range(count)], arrays, columns)


class ScanShards:
    """Serves a store's scans to a StreamedStore, as shards would; crops must be within them."""

    def __init__(self, store: Store) -> None:
        self.sample_id = store.sample_id
        self.shape_vox = store.shape_vox
        self.size_vox = store.columns["size_vox"].numpy()
        self.columns = {name: values.numpy() for name, values in store.columns.items()}
        self._arrays = {name: values.numpy() for name, values in store.arrays.items()}

    def is_in_memory(self, names: Sequence[str], indices: Sequence[int]) -> bool:
        """Return False, as for files."""
        return False

    def array(self, name: str, index: int) -> np.ndarray:
        """Return a scan's whole array."""
        return self._arrays[name][index]

    def crop(
        self, name: str, index: int, start: Sequence[int], stop: Sequence[int], within: object
    ) -> np.ndarray:
        """Return a scan's array from `start` to before `stop`, both (z, y, x); ignore `within`."""
        return self.array(name, index)[..., *map(slice, start, stop)]


def make_runs(
    folder: Path, *, is_streamed: bool = False, shard_size: int = 12, **changes
) -> dict[str, TaskWithStore]:
    """Return each task with its samples, by the task's name.

    Args:
        folder: For the shards.
        is_streamed: Whether crops are read from the shards in every step, not kept in memory.
        shard_size: The number of nodules in each of the two shards; an even one.
        **changes: Settings of `train_model`, for all tasks.
    """
    folder.mkdir(exist_ok=True)
    # Each patient has a large suspicious nodule and a small one.
    options = {"seed": 1, "radii_mm": [3.0, 7.5] * (shard_size // 2)}
    shards = [
        make_shard(folder / f"shard0{number}.h5", shard_size, first=shard_size * number, **options)
        for number in (0, 1)
    ]
    runs = {}
    for name in EXPERIMENTS:
        task = _create_task(name, changes)
        if name in WHOLE_SCAN_TASKS:
            store = _scans_for(task, is_streamed)
        else:
            samples = open_shards(shards)
            indices = task.select(samples, list(range(len(samples))), "all")
            open_store = StreamedStore if is_streamed else load_store
            store = open_store(samples, indices, arrays=task.arrays, columns=task.columns)
        runs[name] = TaskWithStore(task, store)
    return runs


def trainer_on(device: str, task: AnyTask, store: Store, **options) -> Trainer:
    """Return a trainer on this very device, which trains and validates on the same store."""
    return Trainer(task, Stores(store, store), ProcessGroup(torch.device(device)), **options)


def do_steps(trainer: Trainer, count: int) -> list[float]:
    """Do the first steps, and return their losses."""
    steps = Steps(trainer.task, trainer.stores.train, trainer.seed)
    return [trainer.training_step(*steps[number])["loss"] for number in range(count)]


def train_resume_score(
    device: str, task: AnyTask, store: Store, folder: Path
) -> tuple[list[float], pd.DataFrame]:
    """Train one step, resume from its checkpoint in `folder`, train to the end, and score.

    Returns:
        The loss of each step, and the scores of two samples. Segmentation and restoration are
        scored by other jobs or models: their table has the validation's measures.
    """
    folder.mkdir(parents=True)
    trainer_on(device, task, store, checkpoint_folder=folder).fit(workers=1, until_step=1)
    checkpoint = load_newest(folder)
    trainer = trainer_on(device, task, store, checkpoint_folder=folder, checkpoint=checkpoint)
    assert trainer.state.step == 1, "the run must resume from its checkpoint"
    trainer.fit(workers=1)
    losses = [row["loss"] for row in trainer.state.history]

    model = finish_training(trainer).model
    predict = trainer.speed.predictor(trainer.average.module.to(device))
    scored = store.part(0, 2).to(device)
    with torch.inference_mode():
        if task.settings.task.name in ("segmentation", "restoration"):
            return losses, pd.DataFrame([task.validate(predict, scored)])
        return losses, task.score(predict, scored, model.calibration)


def _create_task(name: str, changes: dict[str, object]) -> AnyTask:
    """Return a task with its experiment's settings, overridden by test defaults, then `changes`."""
    defaults = merge(_TEST_DEFAULTS, _FEATURES_LABEL) if name == "features" else _TEST_DEFAULTS
    experiment = StudyConfig().experiment(EXPERIMENTS[name])
    settings = experiment.settings.with_changes(merge(defaults, changes), "the test's changes")
    run = RunSpec(experiment=complete_experiment(experiment.replace(settings=settings)))
    return create_task(run)


def _scans_for(task: AnyTask, is_streamed: bool) -> Store:
    """Return eight scans for a task on whole scans, in memory or as if streamed from shards."""
    store = make_scans(8)
    # The low-dose image is shifted by one voxel, so that restoration has something to correct.
    store.arrays["low_dose"] = store.arrays["image"][:, 0].roll(1, -1)
    if not is_streamed:
        return store
    shards = ScanShards(store)
    return StreamedStore(shards, range(len(store)), arrays=task.arrays, columns=task.columns)
