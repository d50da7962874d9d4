r"""Write an experiment's full settings, checked before any training.

Example:
    python scripts/train/plan_experiment.py \
        --experiment '{"name": "unet", "consensus": "majority", "settings": {"max_steps": 100}}' \
        --out-experiment out/experiment.yaml
"""

import functools
import json
import math
from itertools import cycle
from pathlib import Path
from typing import Annotated

from quorum.core.command_line import json_flag, run_step

import yaml

from quorum.config.experiment import Experiment
from quorum.config.training import TrainingConfig
from quorum.config.types import list_windows
from quorum.core.errors import InputError
from quorum.core.files import write_text
from quorum.core.logs import LOG
from quorum.core.provenance import step
from quorum.learning.networks.dinov2_probe import Dinov2ProbeConfig
from quorum.learning.planning.architecture import lesions_too_small_for
from quorum.learning.planning.augmentation import choose_window
from quorum.learning.planning.draft import Draft
from quorum.learning.planning.fingerprint import Fingerprint
from quorum.learning.planning.planner import RefusedDraft
from quorum.learning.training.experiments import complete_experiment

_parse_experiment = functools.partial(Experiment.parse, origin="the experiment")


@step
def plan_experiment(
    *,
    experiment: Annotated[Experiment, json_flag(_parse_experiment)],
    fingerprint: Path | None = None,
    recipe: Path | None = None,
    shards: list[Path] | None = None,
    splits: Path | None = None,
    out_experiment: Path,
) -> None:
    """Write an experiment's full settings, checked before any training.

    The planner chooses the settings that are `auto` from the fingerprint and the budget. The file
    has each choice with its reason.

    Source: settings written as data before training, as in nnU-Net (Isensee 2021,
    10.1038/s41592-020-01008-z).

    Args:
        experiment: Its name, consensus, settings and changes.
        fingerprint: That of check_samples; needed if a setting is `auto`, to try a user's
            classes on the planned batch, and to check an inherited window.
        recipe: This step's file for the experiment that `recipe_of` names, if any.
        shards: The samples, on whose crops a user's transforms are tried; otherwise, on noise.
        splits: Table `splits`, so that none of these crops is from the test set.
        out_experiment: YAML file to write, with every default filled in.

    Raises:
        InputError: If the settings contradict each other, such as a crop that the network can't
            halve often enough. Also if an inherited window hides a structure, or a user's class
            would mislead the training.
    """
    samples = Fingerprint.read(fingerprint) if fingerprint else None
    base = Experiment.read(recipe) if recipe else None
    try:
        complete = complete_experiment(experiment, samples, base)
    except RefusedDraft as refusal:
        # This error names a crop that works, and all else that has to be stated.
        _check_user_classes(refusal.settings, samples)
        raise
    _check_user_classes(complete.settings, samples)
    if samples and complete.settings.transforms:
        _check_transforms(complete.settings, samples, shards, splits)
    if samples and experiment.has_unchosen_window:
        _check_window(complete, samples)
    network = complete.settings.network
    if complete.settings.method == "network":
        _warn_of_lesser_network(complete)
    if samples and math.prod(network.voxels_per_logit) > 1:
        _warn_of_small_lesions(complete, lesions_too_small_for(network.voxels_per_logit, samples))
    if isinstance(network, Dinov2ProbeConfig):
        _warn_of_slabs(complete, network.slices_per_slab)
    elif samples and samples.mixes_planes and complete.settings.train_crop_vox[0] > 1:
        LOG.warning(
            "warning: your images' slices are in different planes (such as axial and sagittal). "
            "Quorum would normally train on single slices then, but %s can't learn from one "
            "slice at a time, because its task or network needs volumes. Consider putting the "
            "images of each plane into a folder of their own, and training on each",
            complete.name,
        )
    if complete.target_note:
        LOG.warning(
            "warning: the experiment %s has `target: %s`, so it learns from all readers' masks, "
            "but is scored against the consensus %s (one mask that combines them). To train it "
            "on that consensus too, set `target: consensus` in its YAML file",
            complete.name,
            complete.settings.target,
            complete.consensus,
        )
    for choice in complete.plan.choices if complete.plan else ():
        LOG.info("%s: %s", json.dumps(choice.values), choice.reason)
    write_text(out_experiment, yaml.safe_dump(complete.to_dict(), sort_keys=True))


def _check_user_classes(settings: TrainingConfig, samples: Fingerprint | None) -> None:
    if samples and settings.class_paths():
        # This imports torch, which most plans don't need.
        from quorum.learning.tasks.segmentation.user_classes import check_user_classes

        check_user_classes(settings, samples)


def _check_transforms(
    settings: TrainingConfig, data: Fingerprint, shards: list[Path] | None, splits: Path | None
) -> None:
    # These import MONAI and pandas, which most plans don't need.
    from quorum.core.tables import read_table
    from quorum.data.samples.shards import open_shards
    from quorum.data.splits.split import TEST_PART
    from quorum.learning.training.transform_trial import check_transforms, noise, read_crops

    crops = noise(data.num_channels, settings.train_crop_vox)
    if shards:
        samples = open_shards(shards)
        parts = read_table(splits, "splits").set_index("patient_id")["part"] if splits else {}
        indices = [i for i, name in enumerate(samples.patient_id) if parts.get(name) != TEST_PART]
        crops = read_crops(samples, indices, settings)
    check_transforms(settings.transforms, crops)


def _check_window(experiment: Experiment, data: Fingerprint) -> None:
    """Ask which window to use, if the experiment's clips most voxels of a structure."""
    window = experiment.settings.intensity_window
    windows = list_windows(window)
    where = [f" in {channel.name}" for channel in data.channels] if data.num_channels > 1 else []
    hidden = [
        f"{name} (median {median:g}{channel})"
        for name, medians in data.median_intensities.items()
        for median, (lower, upper), channel in zip(medians, cycle(windows), where or cycle([""]))
        if not lower <= median <= upper
    ]
    if not hidden:
        return
    draft = Draft(experiment.settings.replace(auto=("intensity_window",)), data)
    choose_window(draft)
    with_planned = experiment.how_to_set(intensity_window=draft.settings.intensity_window)
    ranges = " and ".join(f"from {lower:g} to {upper:g}" for lower, upper in windows)
    raise InputError(
        f"{experiment.name} would be fine-tuned with the intensity window {ranges}, which hides "
        f"{', '.join(hidden)}, because intensities outside the window are clipped",
        "a window that covers the intensities of every structure",
        f"use a window that is chosen from your images: {with_planned}. Or, to keep the earlier "
        f"model's window anyway, {experiment.how_to_set(intensity_window=window)}",
    )


def _warn_of_lesser_network(experiment: Experiment) -> None:
    """Warn of a network that is smaller than its paper's, or lacks its pretraining."""
    settings = experiment.settings
    network = settings.network
    if network.reductions() or (network.is_pretrained_in_paper and not settings.start_from.weights):
        LOG.warning(
            "warning: %s trains a %s, so its scores don't show how good the published network is. "
            "%s",
            experiment.name,
            network.display_name(),
            settings.network_departures(),
        )


def _warn_of_small_lesions(experiment: Experiment, structures: list[str]) -> None:
    """Warn of a coarse head that the planner wouldn't choose, such as an inherited one."""
    if structures:
        LOG.warning(
            "warning: the network of %s predicts one value per block of voxels instead of one "
            "per voxel, so it may miss the small lesions of %s; to prevent that, set "
            "train_model.network.has_coarse_head to false in your config file",
            experiment.name,
            ", ".join(structures),
        )


def _warn_of_slabs(experiment: Experiment, slices_per_slab: int) -> None:
    if slices_per_slab > 1:
        LOG.warning(
            "warning: to save time, the classifier %s sees each volume as %d slabs of %d slices, "
            "not slice by slice. For thinner slabs, allow a longer training by raising "
            "train_model.budget in your config file",
            experiment.name,
            experiment.settings.crop_vox[0] // slices_per_slab,
            slices_per_slab,
        )


if __name__ == "__main__":
    run_step(plan_experiment)
