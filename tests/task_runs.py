"""Every task with the settings of one of its experiments, and small made-up samples to train on.

from task_runs import make_runs, run_on
runs = make_runs(tmp_path)            # by task: a task and its samples
run = run_on("cpu", *runs["rating"])  # ready to train
"""

import sys
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pandas as pd
import torch
from model_factory import ROOT, make_cohort

sys.path.insert(0, str(ROOT / "scripts"))

from quorum.core.config import experiment_settings
from quorum.core.schema import load_yaml, merge
from quorum.samples.shards import open_shards
from quorum.tasks import make_plan, make_task
from quorum.training.batches import Steps
from quorum.training.checkpoints import load_newest
from quorum.training.fit import answer_of
from quorum.training.loop import Run
from quorum.training.store import Store, StreamedStore, load_store

EXPERIMENTS = {
    "segmentation": "unet3d",
    "classification": "suspicion",
    "prototypes": "suspicion_prototypes",
    "rating": "rating",
    "rating_features": "encoder_masked",
    "features": "images_masked",
    "generation": "painted_nodules",
    "adversarial": "painted_nodules_gan",
    "detection": "centre_map",
    "restoration": "restored",
}
# Of whole scans; all others learn from nodules.
SCANS = ("detection", "restoration")
# For `train_resume_score`: one step before the interruption, and one after it.
SHORT = {"max_steps": 2, "checkpoint_every_steps": 1, "validate_every_steps": 2, "batch_size": 2}
PLAIN = {"start_from": {"weights": None}, "batch_size": 4, "speed": {"is_compiled": False}}


def make_scans(count: int) -> Store:
    """Return small scans of lung, each with one ball in the middle of a random octant."""
    random, steps = np.random.default_rng(0), np.indices((40, 40, 40))
    images, boxes = [], []
    for _ in range(count):
        center, radius = random.integers(10, 30, 3), random.integers(2, 5)
        inside = ((steps - center[:, None, None, None]) ** 2).sum(0) <= radius**2
        images.append(np.where(inside, 30, -850) + random.normal(0, 10, inside.shape))
        boxes.append([[*(center - radius), *(center + radius + 1)]])
    arrays = {"image": torch.tensor(np.array(images)).to(torch.int16)[:, None]}
    arrays["readers"] = torch.ones((count, 1, 40, 40, 40), dtype=torch.uint8)
    arrays["coverage"] = arrays["readers"][:, 0]
    columns = {"nodules": torch.tensor(np.array(boxes), dtype=torch.float64)}
    columns["marked_by"] = torch.full((count, 1), torch.nan)
    columns["texture"] = torch.full((count, 1), 5.0)
    columns["places"] = torch.tensor([[[20.0, 20, 20, 21, 21, 21]]] * count)
    columns["coverage_box"] = torch.tensor([[0, 0, 0, 40, 40, 40]] * count)
    columns["num_readers"] = torch.ones(count)
    columns["origin_lps_mm"] = torch.tensor([[-40.0, -30, 100]] * count, dtype=torch.float64)
    columns["direction"] = torch.eye(3, dtype=torch.float64).reshape(1, 9).repeat(count, 1)
    return Store([f"scan{k}" for k in range(count)], arrays, columns)


class ScanShards:
    """Serves a store's scans to a StreamedStore, as shards would; crops must lie within them."""

    def __init__(self, store: Store) -> None:
        self.sample_id = store.sample_id
        self.shape_vox = store.shape_vox
        self.columns = {name: values.numpy() for name, values in store.columns.items()}
        self._arrays = {name: values.numpy() for name, values in store.arrays.items()}

    def array(self, name: str, index: int) -> np.ndarray:
        """Return a scan's whole array."""
        return self._arrays[name][index]

    def crop(self, name: str, index: int, start, stop, within) -> np.ndarray:
        """Return a box of a scan's array."""
        return self.array(name, index)[..., *map(slice, start, stop)]


def make_runs(folder: Path, *, is_streamed: bool = False, **changes) -> dict:
    """Return each task with its samples, in memory or streamed, and with changed settings."""
    config, runs = load_yaml(ROOT / "config" / "config.yaml"), {}
    # Each patient has a large suspicious nodule and a small one.
    folder.mkdir(exist_ok=True)
    cohort = make_cohort(folder, shape=(40, 80, 80), radii_mm=[3.0, 7.5] * 6)
    for name, experiment in EXPERIMENTS.items():
        settings = merge(merge(experiment_settings(config, experiment), PLAIN), changes)
        if name == "features":
            settings["task"]["label"] = "median_without_3"  # without a label, nothing is probed
        plan = make_plan(experiment, settings, "majority")
        plan |= {"num_channels": 1, "clinical": {}, "structures": [], "fold": 0, "seed": 0}
        task = make_task(plan)
        if name in SCANS:
            task.spacing_mm = (1.0, 1.0, 1.0)
            store = make_scans(8)
            store.arrays["low_dose"] = store.arrays["image"][:, 0].roll(1, -1)  # so there is a loss
            if is_streamed:
                names = {"arrays": task.ARRAYS, "columns": task.COLUMNS}
                store = StreamedStore(ScanShards(store), range(len(store)), **names)
        else:
            samples = open_shards(cohort.shards)
            chosen = task.select(samples, list(range(len(samples))), "all")
            open_store = StreamedStore if is_streamed else load_store
            store = open_store(samples, chosen, arrays=task.ARRAYS, columns=task.COLUMNS)
        runs[name] = task, store
    return runs


def run_on(device: str, task, store, kind=Run, **options) -> Run:
    """Return a run on a device that is named, whatever this machine has."""
    fabric = SimpleNamespace(device=torch.device(device), global_rank=0, world_size=1)
    fabric.broadcast = lambda value: value
    return kind(task, 0, stores=(store, store), fabric=fabric, **options)


def do_steps(run: Run, count: int) -> list:
    """Do the first steps, and return their losses."""
    steps = Steps(run.task, run.stores[0], run.seed)
    return [run.do_step(*steps[number])["loss"] for number in range(count)]


def train_resume_score(device: str, task, store, folder: Path) -> tuple[list[float], pd.DataFrame]:
    """Take a task through a run's whole life on a device; `folder` is for its checkpoints.

    Returns:
        The loss of each step, and the scores of two samples. Segmentation and restoration are
        scored by other jobs or models: their table has the validation's measures.
    """
    folder.mkdir(parents=True)
    run_on(device, task, store, folder=folder).train(workers=1, until=1)
    run = run_on(device, task, store, folder=folder, state=load_newest(folder))
    assert run.state.step == 1, "the run must resume from its checkpoint"
    run.train(workers=1)
    losses = [row["loss"] for row in run.state.history]

    model = task.plan | {"spacing_mm": 1.0} | answer_of(run)[0]
    predict = run.speed.predictor(run.average.module.to(device))
    scored = store.part(0, 2).to(device)
    name = task.settings["task"]["name"]
    with torch.inference_mode():
        if name in ("segmentation", "restoration"):
            return losses, pd.DataFrame([task.validate(predict, scored)])
        return losses, task.score(predict, scored, model)
