"""Say where a plan for a GPU differs from the recipe of nnU-Net 2, and why."""

from quorum.config.experiment import Choice
from quorum.config.planned import GPU_BUDGET
from quorum.learning.planning.costs import MEMORY_MARGIN
from quorum.learning.planning.draft import Draft

# By the setting whose choice they belong to. Each completes "Unlike in nnU-Net, ...".
_DIFFERENCES = {
    "network": (
        "there is no cascade and no second configuration, which would multiply the time; and only "
        "the three finest levels are supervised, as they would have nine tenths of the weight"
    ),
    "crop_vox": (
        f"the memory includes the loss, and a margin of {100 * MEMORY_MARGIN:.0f} % as no real GPU "
        "has confirmed it; and to save time, images are resampled linearly, and predicted with "
        "at most one mirrored copy, large ones in windows that overlap by a quarter"
    ),
    "max_shift_vox": (
        "more of the crops are near a structure if there are many structures, so that rare ones "
        "are seen often enough"
    ),
    "intensity_window": (
        "intensities aren't z-scores, and the window covers each structure, so that a small one "
        "isn't clipped"
    ),
    "flip_axes": "an axis is only mirrored if that can't contradict the labels",
    "rotation.probability": (
        "every crop is rotated and scaled, not one in five, as in the shorter trainings that we "
        "have measured"
    ),
    "channel_dropout.probability": "sequences replace each other, which helped at another hospital",
    "bias_field.probability": "a bias field is added, which helped with few labelled patients",
    "batch_size": "this number is never rounded up, since the memory might then run out",
    "schedule.warmup_steps": "the learning rate warms up, so that the first steps don't diverge",
    "losses": (
        "Dice has V-Net's squared denominator, which suits the shares of several readers; and "
        "after a softmax, small structures count more at first, so that they are learned early"
    ),
    "try_largest_component": "the scored fold has no say in this, so that its score is unbiased",
}


def follows_nnunet(draft: Draft) -> bool:
    """Return whether a plan trains nnU-Net's network, with a GPU's budget."""
    return draft.settings.network.name == "dynunet" and draft.budget >= GPU_BUDGET


def with_differences_from_nnunet(draft: Draft) -> tuple[Choice, ...]:
    """Return a plan's choices. If it `follows_nnunet`, their reasons say where it doesn't."""
    if not follows_nnunet(draft):
        return tuple(draft.choices)
    return tuple(map(_with_differences, draft.choices))


def _with_differences(choice: Choice) -> Choice:
    # An augmentation with a probability of 0 makes no difference.
    keys = [key for key, value in choice.values.items() if key in _DIFFERENCES and value != 0]
    sentences = [f"Unlike in nnU-Net, {_DIFFERENCES[key]}" for key in keys]
    return choice.replace(reason=". ".join([choice.reason, *sentences]))
