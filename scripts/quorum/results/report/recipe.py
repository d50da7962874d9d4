"""How a network was trained, in phrases that follow from its settings."""

from collections.abc import Iterable, Sequence
from pathlib import PurePath

from quorum.config.task import DownsamplingTaskConfig
from quorum.config.training import TrainingConfig
from quorum.config.types import list_windows
from quorum.data.splits.split import MAX_VALIDATION_SAMPLES
from quorum.images.intensities import FULL_SCALE, PHYSICAL_SCALE, SCALING_PERCENTILES
from quorum.images.legend import HU, RELATIVE, Channel
from quorum.learning.networks.blocks.settings import DINOV2_PATCH_PX
from quorum.learning.networks.dinov2_probe import Dinov2ProbeConfig, has_lesion_map
from quorum.learning.tasks.classification import ClassificationConfig
from quorum.pages.formatting import format_count, format_number

_LESION_REGRESSION = (
    "Its logits were averaged with those of a second logistic regression, on the patches that a "
    "linear lesion detector weighted. That detector was learned from the images' labels alone "
    "(multiple-instance learning). "
)


def describe_training(settings: TrainingConfig) -> str:
    """Return a text on a network's training: start, steps, data, loss, optimizer, selection."""
    if settings.is_linear_probe:
        return (
            f"a logistic regression on the features{_describe_subset(settings)} from frozen "
            f"{describe_start(settings)}. It saw {describe_probe_input(settings)}. "
            f"{_LESION_REGRESSION if has_lesion_map(settings.network) else ''}"
            f"{describe_selection(settings)}"
        )
    batches = f"batches of {settings.batch_size}"
    if settings.accumulate_batches > 1:
        batches = f"{settings.accumulate_batches} {batches}"
    crops = f"crops of {describe_crops(settings)}"
    data = f"at most {settings.max_steps} steps on {batches} {crops}{_describe_subset(settings)}"
    if settings.strategy is not None and settings.strategy.describe():
        data += f", {settings.strategy.describe()}"
    clauses = [describe_start(settings), data]
    if settings.task.predicts_masks:
        clauses.append(f"target `{settings.target}`; loss {describe_losses(settings)}")
    optimizer = settings.optimizer
    clauses.append(f"{optimizer.name} with learning rate {optimizer.learning_rate:g}")
    return f"{'; '.join(clauses)}. {describe_selection(settings)}"


def describe_probe_input(settings: TrainingConfig) -> str:
    """Return what a linear probe sees, such as `each image at 224 × 224 pixels`."""
    network = settings.network
    assert isinstance(network, Dinov2ProbeConfig)
    size = f"{format_shape(DINOV2_PATCH_PX * side for side in network.num_patches)} pixels"
    depth = settings.crop_vox[0]
    if depth == 1:
        return f"each image at {size}"
    slices = f"up to {depth} resampled slices of each volume at {size}"
    thickness = network.slices_per_slab
    return slices if thickness == 1 else f"{slices}, in {depth // thickness} slabs of {thickness}"


def describe_crops(settings: TrainingConfig) -> str:
    """Return the size of the crops in training, such as `256 × 256 pixels`."""
    depth, *plane = settings.train_crop_vox
    size = f"{format_shape(settings.train_crop_vox)} voxels (z, y, x)"
    if depth == 1:
        size = f"{format_shape(plane)} pixels"
    size += _describe_resizing(settings)
    task = settings.task
    if isinstance(task, DownsamplingTaskConfig) and max(task.downsampling) > 1:
        size += f", downsampled by {format_shape(task.downsampling)} (z, y, x)"
    return size


def _describe_resizing(settings: TrainingConfig) -> str:
    """Return a clause on the sizes at which the network sees its crops; "" if at their own."""
    crop_vox = settings.train_crop_vox
    by_step = [settings.network.resized_crop(crop_vox, step, num_steps=100) for step in range(100)]
    if set(by_step) == {crop_vox}:
        return ""
    sizes = [format_shape(size_vox[1:]) for size_vox in dict.fromkeys(by_step)]
    if by_step == sorted(by_step) and by_step[-1] == crop_vox:
        return f", progressively resized from {sizes[0]}"
    return f", resized in turn to {', '.join(sizes)}"


def describe_scaling(channel: Channel) -> str:
    """Return a sentence on how a channel's values were changed in the samples; "" if not at all."""
    if channel.is_physical:
        factor = PHYSICAL_SCALE / channel.magnitude
        return f"{channel.name} ({channel.unit}) was multiplied by {factor:g}."
    if channel.unit != RELATIVE:
        return ""
    low, high = SCALING_PERCENTILES
    percentiles = f"the percentiles {low} and {high} of {channel.name}"
    if channel.has_bright_spots:
        percentiles += ", without its few very bright voxels,"
    return f"In each image, {percentiles} were mapped to 0 and {FULL_SCALE}."


def describe_windows(settings: TrainingConfig, channels: Sequence[Channel]) -> str:
    """Return a sentence on the intensities that a network sees as -1 to 1, in each channel."""
    ranges = [
        f"from {format_number(lower, 0)} to {format_number(upper, 0)}"
        for lower, upper in list_windows(settings.intensity_window)
    ]
    if len(ranges) == 1:
        unit = " HU" if all(channel.unit == HU for channel in channels) else ""
        return f"Intensities {ranges[0]}{unit} were scaled to −1 to 1."
    by_channel = [f"{channel.name} {text}" for channel, text in zip(channels, ranges, strict=True)]
    return f"Each channel was then scaled to −1 to 1 separately: {', '.join(by_channel)}."


def describe_start(settings: TrainingConfig) -> str:
    """Return which weights training started from."""
    start = settings.start_from
    if not start.weights:
        return "randomly initialised weights"
    if start.study:
        return f"weights that started from the study {PurePath(start.study).name}"
    if start.experiment:
        return f"weights that started from the experiment {start.experiment}"
    names = [name.partition("@")[0] for name in start.hub_names] or [start.weights]
    return f"weights that started from {' and '.join(PurePath(name).name for name in names)}"


def describe_losses(settings: TrainingConfig) -> str:
    """Return the weighted sum of losses, such as `1 × dice + 1 × cross entropy`."""
    terms = []
    for name, loss in settings.losses.items():
        details = [
            f"{key} {value}" for key, value in loss.non_defaults().items() if key != "weight"
        ]
        term = f"{loss.weight:g} × {name.replace('_', ' ')}"
        terms.append(f"{term} ({', '.join(details)})" if details else term)
    return " + ".join(terms)


def describe_selection(settings: TrainingConfig) -> str:
    """Return a sentence on which weights were kept, and where thresholds were chosen."""
    if settings.is_linear_probe:
        return (
            "Calibration (Platt scaling) and any thresholds (Youden's index) came from a "
            "cross-validation within each run's training patients. A finding that was too rare for "
            "that got its prevalence as the threshold."
        )
    if isinstance(settings.task, ClassificationConfig) and not settings.has_validation_fold:
        return (
            "There was no validation fold: the last weights were kept; "
            "any thresholds were fixed at the prevalence in training."
        )
    chosen = "any thresholds"
    if settings.task.predicts_masks:
        chosen = "thresholds and any post-processing"
    if settings.has_validation_fold:
        return (
            "The weights that were best on the validation fold were kept; "
            f"{chosen} were chosen there."
        )
    return (
        "There was no validation fold: the last weights were kept; "
        f"{chosen} were chosen on up to {MAX_VALIDATION_SAMPLES} training samples."
    )


def describe_regularization(settings: TrainingConfig, unit: str) -> str:
    """Return a phrase that lists the augmentations and other measures against overfitting used."""
    if settings.is_linear_probe:
        return "frozen features, an L2 penalty, no augmentation"
    kinds = settings.task.augmentation_kinds()
    phrases = settings.describe_augmentations(kinds, unit or "grey levels")
    phrases += [transform.class_path for transform in settings.transforms]
    patience = settings.patience_validations if settings.has_validation_fold else None
    # Each phrase with its amount. It applies unless that is zero or empty.
    amounts: dict[str, object] = {
        "dropout {:g}": settings.network.to_dict().get("dropout"),
        "weight decay {:g}": settings.optimizer.weight_decay,
        "weights averaged over steps (decay {:g})": settings.ema_decay,
        "early stopping after {} validations without improvement": patience,
    }
    phrases += [phrase.format(amount) for phrase, amount in amounts.items() if amount]
    return ", ".join(phrases) or "none"


def format_shape(sides: Iterable[float]) -> str:
    """Return for example `32 × 64 × 64`."""
    return " × ".join(map(str, sides))


def _describe_subset(settings: TrainingConfig) -> str:
    """Return the end of a sentence that says which training samples were used; "" for all."""
    conditions = []
    if patients := settings.training_patients:
        # Up to 1, the setting is a share of the patients; above that, their number.
        amount = f"{100 * patients:g} % of the" if patients <= 1 else f"{patients:g}"
        conditions.append(f"{amount} patients")
    for column, wanted in settings.training_samples.items():
        values = wanted if isinstance(wanted, tuple) else (wanted,)
        if column in ("sample_id", "patient_id"):
            # The cards are shared, so they name nobody.
            conditions.append(format_count(len(values), f"chosen {column.removesuffix('_id')}"))
        else:
            conditions.append(f"{column} {', '.join(map(str, values))}")
    return f" of the training folds, only {' and '.join(conditions)}" if conditions else ""
