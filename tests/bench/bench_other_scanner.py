r"""Try what helps a model on another scanner: train on LGG's hospital DU, and score on HT.

    quorum train results/studies/lgg/plan_experiment/unet.yaml --data SETS_FOLDER/lgg \
        --config 'make_samples={spacing_mm: [4.5, 1.8, 1.8]}'
    python tests/bench/bench_other_scanner.py results/studies/lgg

bench_public_sets.py describes the folder `lgg`. Its held-out hospitals aren't read. The Dice is
measured on the samples' grid, without post-processing.
"""

import argparse
import sys
from collections.abc import Callable
from pathlib import Path

import numpy as np
import pandas as pd
import torch

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "scripts"))

from quorum.config.experiment import Experiment  # noqa: E402
from quorum.data.samples.shards import open_shards  # noqa: E402
from quorum.data.splits.split import fold_name  # noqa: E402
from quorum.images.intensities import FULL_SCALE, body_values  # noqa: E402
from quorum.learning.training.augmentation import normalize  # noqa: E402
from quorum.learning.training.fit import train  # noqa: E402
from quorum.learning.training.model_files import TrainedModel  # noqa: E402
from quorum.learning.training.runs import prepare_run  # noqa: E402
from quorum.metrics.overlap import dice  # noqa: E402

RECIPE = {
    "network": {"dimensions": 2, "channels": [24, 32, 48, 64], "strides": [[1, 2, 2]] * 4},
    "crop_vox": [1, 128, 128],
    "training_crop_vox": [1, 64, 64],
    "max_shift_vox": [18, 32, 32],
    "batch_size": 16,
    "max_steps": 1000,
    "flip_axes": ["x"],
}
NO_DROPOUT = {"channel_dropout": {"probability": 0}}
NO_CONTRAST = {"channel_contrast": {"probability": 0}}
# With these, z-scores fill about the same intensity window as Quorum's own scale.
BODY_MEAN = 450
BODY_STD = 150
FAILED_BELOW_DICE = 0.1
FLAIR = 1

Normalization = Callable[[np.ndarray], np.ndarray]
"""Rescales one channel (z, y, x) of a sample."""


def z_score(channel: np.ndarray) -> np.ndarray:
    """Standardise a channel within the body, as nnU-Net does with MR."""
    _, body = body_values(channel)
    return (channel - body.mean()) / body.std() * BODY_STD + BODY_MEAN


TRIALS: dict[str, tuple[dict, Normalization]] = {
    "both augmentations": ({}, np.asarray),
    "neither augmentation": (NO_DROPOUT | NO_CONTRAST, np.asarray),
    "only channel_contrast": (NO_DROPOUT, np.asarray),
    "both, with z-scores": ({}, z_score),
}


def with_brighter_flair(image: np.ndarray) -> np.ndarray:
    """Return an image (channel, z, y, x) as if the scanner suppressed the FLAIR's bright fat."""
    _, body = body_values(image[FLAIR])
    changed = image.copy()
    changed[FLAIR] = (image[FLAIR] / np.percentile(body, 90)).clip(max=1) * FULL_SCALE
    return changed


def with_only_flair(image: np.ndarray) -> np.ndarray:
    """Return an image as LGG stores it if both T1 sequences are missing."""
    return image[[FLAIR] * len(image)]


SHIFTS = {
    "as it is": np.asarray,
    "brighter FLAIR": with_brighter_flair,
    "only FLAIR": with_only_flair,
}


def segment(model: TrainedModel, image: np.ndarray) -> np.ndarray:
    """Return the mask (z, y, x) of an image (channel, z, y, x), slice by slice."""
    slices = torch.from_numpy(image).float().transpose(0, 1)[:, :, None]
    inputs = normalize(slices, model.run.settings.intensity_window)
    with torch.inference_mode():
        logits = model.load_network().eval()(inputs)
    return logits[:, 0, 0].numpy() > 0


def run_trial(results: Path, changes: dict, normalization: Normalization) -> pd.DataFrame:
    """Return the Dice of each patient of HT, with a column for each of the `SHIFTS`."""

    def normalized(image: np.ndarray) -> np.ndarray:
        return np.stack([normalization(channel) for channel in image]).astype(np.int16)

    samples = open_shards(sorted(results.glob("make_samples/*.h5")))
    images = [samples.image(index) for index in range(len(samples))]
    for index, image in enumerate(images):
        samples.keep_in_memory("image", index, normalized(image))

    planned = Experiment.read(results / "plan_experiment" / "unet.yaml")
    settings = planned.settings.with_changes(RECIPE | changes, "the trial")
    parts = [fold_name(int("DU" in name)) for name in samples.sample_id]
    splits = pd.DataFrame({"patient_id": samples.patient_id, "part": parts, "site": None})
    experiment = planned.replace(settings=settings)
    result = train(*prepare_run(experiment, samples, splits, fold=0, num_folds=2, seed=0))

    held_out = [index for index, name in enumerate(samples.sample_id) if "HT" in name]
    scores = pd.DataFrame()
    for index in held_out:
        reference = samples.readers(index)[0] > 0
        for name, shift in SHIFTS.items():
            predicted = segment(result.model, normalized(shift(images[index])))
            scores.loc[index, name] = dice(predicted, reference, if_empty=1)
    return scores


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("results", type=Path)
    parser.add_argument("--trials", nargs="+", choices=TRIALS, default=list(TRIALS))
    options = parser.parse_args()
    for name in options.trials:
        scores = run_trial(options.results, *TRIALS[name])
        summary = pd.DataFrame(
            {"Dice": scores.mean(), "failed": scores.lt(FAILED_BELOW_DICE).sum()}
        )
        print(f"{name}, {len(scores)} patients:\n{summary.round(3)}", flush=True)


if __name__ == "__main__":
    main()
