r"""Compute each sample's frozen features, which all folds of a linear probe share.

Example:
    python scripts/train/extract_features.py \
        --experiment results/studies/my_folder/plan_experiment/classes.yaml \
        --shards results/studies/my_folder/make_samples/*.h5 \
        --start results/studies/my_folder/download_weights/classes.weights \
        --out-features out/features.safetensors
"""

from pathlib import Path

import torch

from quorum.config.experiment import Experiment
from quorum.core.command_line import run_step
from quorum.core.errors import InputError
from quorum.core.logs import log_counts, progress
from quorum.core.provenance import step
from quorum.data.samples.shards import open_shards
from quorum.learning.networks.dinov2_probe.model import Dinov2Probe, merge_windows
from quorum.learning.tasks.classification.feature_files import write_features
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
        out_features: safetensors file to write, with one array per sample.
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
    # The slices of a volume are a batch already.
    batch_size = EVALUATION_BATCH_SIZE if task.settings.network.dimensions == 2 else 1
    features = {}
    for first in progress(range(0, len(store), batch_size), "batches"):
        (crops,) = center_crops(store.part(first, first + batch_size), task.settings)
        with torch.inference_mode():
            pooled = network.pooled_features(task.downsample(crops.inputs))
        for sample_id, values in zip(crops.part.sample_id, pooled, strict=True):
            features[sample_id] = values.numpy(force=True).copy()
    large = large_images(store, task.settings.crop_vox) if samples.is_whole else {}
    for row, starts in large.items():
        with torch.inference_mode():
            windows = map(network.pooled_features, task.window_inputs(store, row, starts))
            merged = merge_windows(torch.cat(list(windows)))
        features[store.sample_id[row]] = merged.numpy(force=True)
    write_features(features, out_features)
    log_counts("samples", came_in=len(samples), went_out=len(features))


if __name__ == "__main__":
    run_step(extract_features)
