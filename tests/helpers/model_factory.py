"""A small cohort with its split, and tiny experiments to train on it.

Example:
    cohort = make_cohort(tmp_path)  # 10 patients in 5 folds, and 2 in the test set
    experiment = cohort.write_experiment("tiny", max_steps=2)
    model = load_model(cohort.train(experiment, tmp_path / "run"))
"""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import pandas as pd
import torch
import yaml
from numpy.typing import ArrayLike
from shard_factory import make_shard

from quorum.config.augmentation import PROBABILITY_KEYS
from quorum.config.evaluation import PredictionConfig
from quorum.config.experiment import Experiment
from quorum.config.training import TrainingConfig
from quorum.data.samples.grid import FOREGROUND_LOCATIONS, foreground_locations
from quorum.data.samples.sample import Sample
from quorum.data.samples.shard_writer import ShardWriter
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap
from quorum.learning.training.experiments import complete_experiment
from quorum.learning.training.model_files import load_model
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import MemoryStore
from quorum.learning.training.task import AnyTask, create_task

SHAPE = (20, 40, 40)
NUM_FOLDS = 5
SITE = "here"

# Overrides every default that the tests depend on.
TINY = {
    "network": {
        "name": "strided_unet",
        "channels": [4, 8],
        "strides": [2],
        "num_res_units": 1,
        "norm": "instance",
        "dropout": 0.1,
    },
    "crop_vox": [16, 32, 32],
    "training_crop_vox": None,
    "intensity": {"max_shift": 0.0, "max_scale": 0.0, "noise_std": 0.0},
    "max_hidden_end_slices": 0,
    "optimizer": {"name": "adamw", "learning_rate": 0.003, "weight_decay": 0.01, "momentum": 0.99},
    "accumulate_batches": 1,
    "patience_validations": None,
    "max_gradient_norm": 12.0,
    "max_shift_vox": [2, 4, 4],
    "batch_size": 2,
    "max_steps": 6,
    "validate_every_steps": 3,
    "checkpoint_every_steps": 2,
    "schedule": {"name": "cosine", "warmup_steps": 2},
    "ema_decay": 0.9,
    "elastic": {"max_displacement_vox": 0.0, "grid_vox": 16},
    "postprocess": ["component", "holes"],
    "chosen_against": "consensus",
    "speed": {"precision": "fp32", "is_channels_last": True, "is_compiled": False},
    "is_deterministic": True,
}
# Changes for a segmenter whose masks may be poor.
QUICK = {"crop_vox": [8, 16, 16], "postprocess": []}
EVERY_AUGMENTATION = {key.partition(".")[0]: {"probability": 0.5} for key in PROBABILITY_KEYS}


def tiny_settings(**changes) -> TrainingConfig:
    """Return the block train_model with tiny sizes, changed as by an experiment's file."""
    places_own_crops = changes.get("task", {}).get("name") in ("detection", "masses", "restoration")
    tiny = TINY | {"max_shift_vox": [0, 0, 0]} if places_own_crops else TINY
    return TrainingConfig.parse(tiny, "TINY").with_changes(changes, "the test's changes")


def tiny_experiment(name="tiny", consensus="majority", **changes) -> Experiment:
    """Return an experiment with `tiny_settings`, checked as by plan_experiment."""
    experiment = Experiment(name=name, consensus=consensus, settings=tiny_settings(**changes))
    return complete_experiment(experiment)


def tiny_run_spec(**changes) -> RunSpec:
    """Return a run of `tiny_experiment` on phantoms; `.replace(...)` changes its other fields."""
    return RunSpec(experiment=tiny_experiment(**changes), data_kind="phantom")


def tiny_task(**changes) -> AnyTask:
    """Return the task of `tiny_run_spec`."""
    run = tiny_run_spec(**changes)
    return create_task(run)


def made_store(
    readers: np.ndarray, image: np.ndarray, num_readers: ArrayLike = 1, coverage: ArrayLike = 1
) -> MemoryStore:
    """Return a store of nodules with one channel and one structure.

    Args:
        readers: Their masks as bits, one per reader: (nodule, z, y, x).
        image: HU of the same shape; or booleans, for 400 HU where true and air elsewhere.
        num_readers: One number for all nodules, or (nodule,).
        coverage: 1 where the image has data; it is broadcast to the masks' shape.
    """
    if image.dtype == bool:
        image = np.where(image, 400, -1000)
    count, *shape = readers.shape
    arrays = {
        "image": image.astype(np.int16)[:, None],
        "label_map": readers.astype(np.uint8),
        "coverage": np.broadcast_to(coverage, readers.shape).astype(np.uint8),
    }
    columns = {
        "num_readers": np.broadcast_to(num_readers, count).copy(),
        "coverage_box": np.array([[0, 0, 0, *shape]] * count),
    }
    return MemoryStore(
        sample_id=[f"nodule{number}" for number in range(count)],
        arrays={name: torch.from_numpy(array) for name, array in arrays.items()},
        columns={name: torch.from_numpy(column) for name, column in columns.items()},
    )


@dataclass
class Cohort:
    """The files of a small cohort in one folder."""

    folder: Path
    shards: list[Path]
    splits: Path

    def write_experiment(self, name="tiny", consensus="majority", **changes) -> Path:
        """Write a `tiny_experiment` as plan_experiment would, and return its path."""
        path = self.folder / f"{name}.yaml"
        path.write_text(yaml.safe_dump(tiny_experiment(name, consensus, **changes).to_dict()))
        return path

    def train_arguments(self, experiment: Path, out: Path, *, fold=0, seed=0) -> dict[str, object]:
        """Return the arguments of the step train_model for one run that writes into `out`."""
        return {
            "experiment": experiment,
            "splits": self.splits,
            "shards": self.shards,
            "fold": fold,
            "num_folds": NUM_FOLDS,
            "seed": seed,
            "checkpoints": out / "checkpoints",
            "out_model": out / "model.pt",
            "out_history": out / "history.csv",
            "out_record": out / "record.json",
        }

    def train_flags(self, experiment: Path, out: Path) -> list[str]:
        """Return `train_arguments` as a command line for scripts/train/train_model.py."""
        flags = []
        for name, value in self.train_arguments(experiment, out).items():
            values = value if isinstance(value, list) else [value]
            flags += ["--" + name.replace("_", "-"), *map(str, values)]
        return flags

    def train(self, experiment: Path, out: Path, **arguments) -> Path:
        """Run the step train_model, with some arguments replaced; return the model's path."""
        from scripts.train.train_model import train_model

        train_model(**self.train_arguments(experiment, out) | arguments)
        return out / "model.pt"

    def predict(
        self,
        experiment: Path,
        out: Path,
        *,
        offsets: Sequence[float] = (0, 4),
        flips: bool = True,
        **arguments,
    ) -> Path:
        """Run the step predict_samples with the model in `out`; return the predictions' path.

        `offsets` [mm] and `flips` are its settings, and `arguments` replace any of its arguments.
        """
        from scripts.evaluate.predict_samples import predict_samples

        defaults = {
            "experiment": experiment,
            "models": [out / "model.pt"],
            "splits": self.splits,
            "shards": self.shards,
            "out_predictions": out / "predictions.h5",
            "config": PredictionConfig(click_offsets_mm=offsets, flips=flips),
        }
        arguments = defaults | arguments
        predict_samples(**arguments)
        return arguments["out_predictions"]


def make_cohort(folder: Path, **shard_options) -> Cohort:
    """Write two shards with 12 patients of two nodules each; `shard_options` go to `make_shard`.

    Each of the five folds has two patients, and the last two are the test set.
    """
    options = {"shape": SHAPE, "seed": 1, **shard_options}
    shards = [
        Path(
            make_shard(folder / f"shard0{number}.h5", num_samples=12, first=12 * number, **options)
        )
        for number in (0, 1)
    ]
    patients = [f"TEST-{number:04d}" for number in range(12)]
    parts = [f"fold{number % NUM_FOLDS}" for number in range(10)] + ["test", "test"]
    return Cohort(folder, shards, _write_splits(folder, patients, parts, num_samples=2))


def make_images(folder: Path, *, num_channels: int = 2) -> Cohort:
    """Write five whole volumes of five patients, one per fold, with `_liver_and_tumour`."""
    return _write_images(folder, (num_channels, 12, 32, 36), (3.0, 1.5, 1.5), np.int16)


def make_photographs(folder: Path, *, num_channels: int = 3) -> Cohort:
    """Write the same as `make_images`, but in 2D and with 8 bits."""
    return _write_images(folder, (num_channels, 1, 64, 48), (1, 2, 2), np.uint8)


def weights_of(out: Path) -> dict[str, torch.Tensor]:
    """Return the weights of the run in a folder."""
    return load_model(out / "model.pt").weights


def history_of(out: Path) -> pd.DataFrame:
    """Return the history of the run in a folder, without its timings."""
    return pd.read_csv(out / "history.csv").drop(columns="duration_s")


def assert_same_run(first: Path, second: Path) -> None:
    """Fail unless the runs in two folders have exactly the same history and weights."""
    pd.testing.assert_frame_equal(history_of(first), history_of(second), check_exact=True)
    torch.testing.assert_close(weights_of(first), weights_of(second), rtol=0, atol=0)


def _write_images(
    folder: Path, image_shape: Sequence[int], spacing_mm: Sequence[float], dtype: type
) -> Cohort:
    """Write one noisy image (channel, z, y, x) per fold, brighter for each structure in a voxel."""
    shape = tuple(image_shape[1:])
    path = folder / "images.h5"
    patients = [f"p{number}" for number in range(NUM_FOLDS)]
    structures = ["liver", "tumour"]
    with ShardWriter(
        path,
        spacing_mm=spacing_mm,
        shape_vox=shape,
        structures=structures,
        fields=(FOREGROUND_LOCATIONS,),
    ) as writer:
        for number, patient in enumerate(patients):
            readers = _liver_and_tumour(shape, number)
            num_structures = (readers > 0).sum(axis=0)
            noise = np.random.default_rng(number).normal(0, 5, image_shape)
            image = 100 + 60 * num_structures + noise
            sample = Sample(
                sample_id=f"case{number}",
                patient_id=patient,
                image=image.astype(dtype),
                masks=LabelMap.from_readers(readers),
                num_readers=2,
                geometry=Geometry.regular(shape, spacing_mm),
                labels={"places": foreground_locations(LabelMap.from_readers(readers))},
            )
            writer.add(sample)
    parts = [f"fold{number}" for number in range(NUM_FOLDS)]
    return Cohort(folder, [path], _write_splits(folder, patients, parts, num_samples=1))


def _liver_and_tumour(shape: Sequence[int], number: int) -> np.ndarray:
    """Return two readers' masks of the image `number`, as bits: (2 structures, z, y, x).

    The liver is the middle half of each axis; the second reader leaves out its first four rows.
    They agree on the tumour in it, which grows with `number`. The last image has no tumour.
    """
    first_reader = 0b01
    second_reader = 0b10
    readers = np.zeros((2, *shape), np.uint8)
    middle = [slice(side // 4, side - side // 4) for side in shape]
    # These are views, so writing to them fills `readers`.
    liver, tumour = readers[:, *middle]
    liver |= first_reader
    liver[:, 4:] |= second_reader
    if number < NUM_FOLDS - 1:
        tumour[:, 6:12, 6 : 12 + number] |= first_reader | second_reader
    return readers


def _write_splits(folder: Path, patients: list[str], parts: list[str], num_samples: int) -> Path:
    """Write a table `splits`, given each patient's part; return its path."""
    path = folder / "splits.csv"
    columns = {"patient_id": patients, "part": parts, "site": SITE, "num_samples": num_samples}
    pd.DataFrame(columns).to_csv(path, index=False)
    return path
