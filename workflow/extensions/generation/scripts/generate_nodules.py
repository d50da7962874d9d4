r"""Generate volumes of nodules that no patient had, to train a detector with them.

Example:
    PYTHONPATH=workflow/extensions/generation \
    python workflow/extensions/generation/scripts/generate_nodules.py \
        --model results/train_model/synthetic_few/fold0_seed0/model.pt \
        --shards results/make_samples/*.h5 \
        --out-volumes out/volumes
"""

import itertools
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from quorum.core.command_line import run_step

import numpy as np
import torch
from scipy import ndimage

from quorum.core.arrays import BoolArray, FloatArray
from quorum.core.errors import InputError
from quorum.core.logs import log_counts
from quorum.core.output_folders import atomic_folder
from quorum.core.provenance import step
from quorum.core.tables import Row, write_table
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.images.geometry import Geometry
from quorum.images.image_files import write_volume
from quorum.learning.training.crops import center_crops
from quorum.learning.training.model_files import TrainedModel, load_model
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import load_store
from quorum.results.prediction.loading import load_predictor_for
from quorum_generation.tasks.generation.descriptions import (
    ATTRIBUTES,
    ball_masks,
    describe,
    nodule_masks,
)
from quorum_generation.tasks.generation.task import GenerationCalibration, GenerationTask

# LIDC-IDRI's readers segmented nodules from this size.
_MIN_DIAMETER_MM = 3.0
_NOTE = "GENERATED, not a patient's nodule"


class _Nodule(NamedTuple):
    """A generated nodule."""

    sample_id: str
    """The real nodule that it replaces."""
    description: FloatArray
    image: FloatArray
    """(z, y, x), from -1 to 1."""
    mask: BoolArray


@step
def generate_nodules(
    *,
    model: Path,
    shards: list[Path],
    out_volumes: Path,
    count: int = 350,
    seed: int = 0,
    threads: int = 1,
) -> None:
    """Generate volumes of nodules that no patient had, to train a detector with them.

    Only nodules that the generator learned from are used, so that held-out patients stay unseen.
    They are replaced in turn, with their own diameter and the ratings of another one. The mask
    is what is denser than lung; if that is smaller than 3 mm, no volume is written.

    Args:
        model: A `model.pt` of the task `generation` or `adversarial`.
        shards: The samples that it was trained on, from make_samples.
        out_volumes: Folder to write: images/*.nii.gz (int16, HU) and masks/*.nii.gz (uint8), each
            with a note that it is generated, and volumes.csv, the table `generated_volumes`.
        count: Number of nodules to generate.
        seed: Seed of the noise, and of the choice of ratings.
        threads: Number of threads.

    Raises:
        InputError: If the model is no generator, or was trained on another kind of images.
    """
    torch.set_num_threads(threads)
    samples = open_shards(shards)
    trained = load_model(model)
    trained.check_data_kind(samples.data_kind)
    patient_of = dict(zip(samples.sample_id, samples.patient_id, strict=True))

    rows = []
    with atomic_folder(out_volumes) as folder, torch.inference_mode():
        nodules = itertools.islice(_generate_nodules(trained, samples, seed), count)
        for number, nodule in enumerate(nodules):
            diameter_mm = _equivalent_diameter_mm(nodule.mask, samples.spacing_mm)
            file = None
            if diameter_mm >= _MIN_DIAMETER_MM:
                file = _write_nodule(folder, f"generated_{number:05d}.nii.gz", nodule, trained.run)
            row: Row = {
                "file": file,
                "sample_id": nodule.sample_id,
                "patient_id": patient_of[nodule.sample_id],
                "experiment": trained.run.experiment.name,
                "data_kind": samples.data_kind,
                **dict(zip(ATTRIBUTES, nodule.description.round(3).tolist(), strict=True)),
                "diameter_mm": diameter_mm,
            }
            rows.append(row)
        write_table(rows, folder / "volumes.csv", "generated_volumes")

    num_small = sum(row["file"] is None for row in rows)
    log_counts(
        "generated nodules",
        came_in=len(rows),
        dropped={f"smaller than {_MIN_DIAMETER_MM:g} mm": num_small},
        went_out=len(rows) - num_small,
    )


def _generate_nodules(model: TrainedModel, samples: SampleSet, seed: int) -> Iterator[_Nodule]:
    """Yield new nodules without end, each in place of one of the model's training nodules."""
    task = model.create_task()
    if not isinstance(task, GenerationTask):
        raise InputError(
            f"the model is for {model.settings.task.name}, so it can't generate synthetic nodules",
            "a model that was trained with task.name set to generation or adversarial",
            "pass the model.pt of such a model",
        )
    training_ids = set(model.calibration_as(GenerationCalibration).sample_id)
    indices = [index for index, name in enumerate(samples.sample_id) if str(name) in training_ids]
    predict, device = load_predictor_for(model, samples)
    store = load_store(samples, indices, device=device, arrays=task.arrays, columns=task.columns)

    all_descriptions = describe(store)
    generator = torch.Generator().manual_seed(seed)
    while True:
        for part, surroundings, _, _ in center_crops(store, model.settings):
            descriptions = describe(part)
            # Column 0, the diameter, stays. The ratings come from random other nodules.
            donors = torch.randint(len(store), (len(part),), generator=generator)
            descriptions[:, 1:] = all_descriptions[donors, 1:]
            images = task.inpaint(predict, surroundings, descriptions, generator).cpu()
            masks = nodule_masks(images, ball_masks(descriptions, images.shape[2:]))
            for row, sample_id in enumerate(part.sample_id):
                mask = _largest_component(masks[row, 0].numpy())
                yield _Nodule(sample_id, descriptions[row].numpy(), images[row, 0].numpy(), mask)


def _largest_component(mask: BoolArray) -> BoolArray:
    """Return the largest connected component of a mask (z, y, x); an empty mask as it is."""
    labels, num_components = ndimage.label(mask)
    if not num_components:
        return mask
    sizes = np.bincount(labels.ravel())[1:]  # label 0 is the background
    component: BoolArray = labels == 1 + np.argmax(sizes)
    return component


def _equivalent_diameter_mm(mask: BoolArray, spacing_mm: float) -> float:
    """Return the diameter of a ball of the same volume."""
    return float(2 * (3 * mask.sum() * spacing_mm**3 / (4 * np.pi)) ** (1 / 3))


def _write_nodule(folder: Path, name: str, nodule: _Nodule, run: RunSpec) -> str:
    """Write a nodule's image and mask, and return the image's path within the folder."""
    low_hu, high_hu = run.settings.first_window
    # The image runs from -1 to 1 across the window.
    image_hu = (low_hu + (nodule.image + 1) / 2 * (high_hu - low_hu)).round().astype(np.int16)
    geometry = Geometry.regular(nodule.mask.shape, run.spacing_zyx_mm)
    for subfolder, array in (("images", image_hu), ("masks", nodule.mask)):
        (folder / subfolder).mkdir(exist_ok=True)
        write_volume(folder / subfolder / name, array, geometry, _NOTE)
    return f"images/{name}"


if __name__ == "__main__":
    run_step(generate_nodules)
