r"""Compute each sample's frozen features, which all folds of a linear probe share.

Example:
    python scripts/train/extract_features.py \
        --experiment results/studies/my_folder/plan_experiment/classes.yaml \
        --shards results/studies/my_folder/make_samples/*.h5 \
        --start results/studies/my_folder/download_weights/classes.weights \
        --out-features out/features.h5
"""

from collections.abc import Iterator
from pathlib import Path

from quorum.core.command_line import run_step

import torch

from quorum.config.experiment import Experiment
from quorum.core.errors import InputError
from quorum.core.logs import log_counts, progress
from quorum.core.provenance import step
from quorum.data.samples.shards import open_shards
from quorum.learning.networks.dinov2_probe.lesion_head import local_contrast
from quorum.learning.networks.dinov2_probe.model import (
    Dinov2Probe,
    Encoding,
    LesionProbe,
    merge_windows,
)
from quorum.learning.tasks.classification.feature_files import (
    SampleFeatures,
    WindowPatches,
    write_features,
)
from quorum.learning.tasks.classification.task import ClassificationTask, large_images
from quorum.learning.training.crops import EVALUATION_BATCH_SIZE, center_crops
from quorum.learning.training.devices import choose_device
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import StreamedStore
from quorum.learning.training.task import create_task
from quorum.learning.training.transfer import load_pretrained, with_start_file


@step
def extract_features(
    *,
    experiment: Path,
    shards: list[Path],
    start: Path | None = None,
    out_features: Path,
    threads: int = 1,
) -> None:
    """Compute each sample's frozen features, which all folds of a linear probe share.

    It reads no label, and a sample's features depend on no other sample. Those of an image that is
    larger than the crop are pooled over windows that cover it.

    Source: Oquab 2024, DINOv2 (arXiv 2304.07193).

    Args:
        experiment: The file of plan_experiment.
        shards: The samples, from make_samples.
        start: The file of download_weights, unless `start_from.weights` is a file itself.
        out_features: HDF5 file to write; `quorum.learning.tasks.classification.feature_files` has
            its layout.
        threads: Number of threads.

    Raises:
        InputError: If the experiment isn't a linear probe, or the weights aren't DINOv2's.
    """
    torch.set_num_threads(threads)
    planned = with_start_file(Experiment.read(experiment), start)
    if not (planned.settings.is_linear_probe and planned.settings.start_from.weights):
        raise InputError(
            f"features can't be extracted for the experiment {planned.name}, because it isn't a "
            "linear probe (a logistic regression on the features of a pretrained network)",
            "an experiment with the network dinov2_probe and DINOv2's pretrained weights",
            "set network.name to dinov2_probe and start_from.weights to those weights, in the "
            "experiment's YAML file",
        )
    samples = open_shards(shards)
    task = create_task(RunSpec(experiment=planned, num_channels=samples.arrays["image"][0]))
    device = choose_device()
    network = task.build_network(seed=0, device=device.type)
    assert isinstance(task, ClassificationTask)
    assert isinstance(network, Dinov2Probe)
    load_pretrained(network, task.settings)
    network.to(device).eval()

    store = StreamedStore(samples, range(len(samples)), arrays=task.arrays, device=device)
    has_patches = isinstance(network, LesionProbe)
    with torch.inference_mode():
        encodings = _encode_samples(network, task, store, samples.is_whole)
        write_features((_stored(name, each, has_patches) for name, each in encodings), out_features)
    log_counts("samples", came_in=len(samples), went_out=len(store))


def _encode_samples(
    network: Dinov2Probe, task: ClassificationTask, store: StreamedStore, is_whole: bool
) -> Iterator[tuple[str, Encoding]]:
    """Yield each sample's id, and the encoding of its central crop or else of all its windows."""
    large = large_images(store, task.settings.crop_vox) if is_whole else {}
    # The slices of a volume are a batch already.
    batch_size = EVALUATION_BATCH_SIZE if task.settings.network.dimensions == 2 else 1
    for first in progress(range(0, len(store), batch_size), "batches"):
        (crops,) = center_crops(store.part(first, first + batch_size), task.settings)
        central = network.encode(task.downsample(crops.inputs))
        for index, sample_id in enumerate(crops.part.sample_id):
            row = first + index
            if row in large:
                windows = map(network.encode, task.window_inputs(store, row, large[row]))
                yield sample_id, Encoding(*map(torch.cat, zip(*windows, strict=True)))
            else:
                yield sample_id, Encoding(*(values[index, None] for values in central))


def _stored(sample_id: str, windows: Encoding, has_patches: bool) -> SampleFeatures:
    patches = None
    if has_patches:
        patches = WindowPatches(
            local_contrast(windows.features), windows.slab_weights, windows.field
        )
    return SampleFeatures(sample_id, merge_windows(windows.pooled()), patches)


if __name__ == "__main__":
    run_step(extract_features)
