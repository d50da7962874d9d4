"""Choose every setting that is `auto`, from a fingerprint and a budget."""

import math
from collections.abc import Callable
from typing import NamedTuple, TypeAlias

from quorum.agreement.consensus import MAJORITY
from quorum.config.experiment import ExperimentPlan
from quorum.config.planned import FULL_BUDGET, GPU_BUDGET
from quorum.config.training import TrainingConfig
from quorum.config.types import Consensus
from quorum.core.errors import InputError
from quorum.learning.networks.dinov2_segmenter import Dinov2SegmenterConfig
from quorum.learning.planning.architecture import (
    MIN_BATCH_SIZE,
    choose_architecture,
    fits_gpu,
    has_only_small_lesions,
)
from quorum.learning.planning.augmentation import (
    choose_intensity_augmentation,
    choose_spatial_augmentation,
    choose_window,
    why_labels_are_scarce,
)
from quorum.learning.planning.costs import (
    GROWTH_EXPONENT,
    MIN_SMALL_CROPS,
    WANTED_STEPS,
    NetworkCost,
)
from quorum.learning.planning.draft import Draft
from quorum.learning.planning.fingerprint import Fingerprint
from quorum.learning.planning.nnunet_differences import follows_nnunet, with_differences_from_nnunet

# ASSUME: at a budget of 1, a batch has this many voxels: two crops in 3D, or eight in 2D.
_BATCH_VOXELS = 1 << 17
_CLASSIFIER_BATCH_VOXELS = 1 << 18
_MAX_BATCH_SIZE = 16
# ASSUME: a crop that is too large for the memory shrinks by this factor, down to 64 x 64 (choice).
_CROP_SHRINKAGE = 0.8
_MIN_CROP_VOXELS = 64 * 64
# ASSUME: nnU-Net's limits (Isensee 2021, doi 10.1038/s41592-020-01008-z).
_MAX_BATCH_SHARE_OF_DATA = 0.05
_MAX_STEPS = 250_000
# ASSUME: at a budget of 1, nothing is gained by seeing each voxel more often than this.
_MAX_EPOCHS = 100
_MIN_STEPS = 150
# ASSUME: at a budget of 1, augmented images are worth this many steps, however few they
# are. Three hippocampi give a Dice of 0.79 after 150 steps, and 0.84 after 800.
_STEPS_FOR_FEW_LABELS = 2000
_NUM_VALIDATIONS = 8
_NUM_CHECKPOINTS = 4
_MAX_CHECKPOINT_STEPS = 1000
_WARMUP_SHARE = 0.08
_MAX_WARMUP_STEPS = 200
# ASSUME: each optimizer's learning rate and weight decay; those of `sgd` are nnU-Net's.
_OPTIMIZERS = {"muon": (0.007, 0.05), "adamw": (0.003, 0.01), "sgd": (0.01, 3e-5)}
# ASSUME: the weight of the loss `presence` (choice; tried on a part of BUSI's training images).
_PRESENCE_WEIGHT = 0.3
# ASSUME: the share of the crops that are on a lesion (choice; tried on pasted metastases).
_LESION_CROP_SHARE = 0.33
# ASSUME: a network overfits fewer cases, so they don't show its false positives (choice).
_MIN_CASES_TO_TRY_POSTPROCESSING = 20
# ASSUME: fewer cases don't show whether a structure has a stable position (choice).
_MIN_CASES_TO_RECOGNISE_ORGANS = 3

_Rule: TypeAlias = Callable[[Draft], None]


class RefusedDraft(InputError):
    """A user's network fails with the `settings` that were planned so far."""

    def __init__(self, error: InputError, settings: TrainingConfig) -> None:
        super().__init__(error.what, error.expected, error.fix)
        self.settings = settings


def make_plan(
    settings: TrainingConfig, data: Fingerprint, consensus: Consensus = MAJORITY
) -> tuple[TrainingConfig, ExperimentPlan]:
    """Return the settings with a value for each that was `auto`, and the reasons for these.

    The memory also depends on what is chosen after the crop, such as the losses and the batch. So
    a plan that exceeds `gpu_memory_gb` is made again with smaller crops, unless the user has set
    the crop, or none fits.

    Raises:
        InputError: If the settings that the user gave contradict each other.
    """
    draft = Draft(settings, data, consensus=consensus)
    may_shrink = draft.given_crop_vox is None
    first = chosen, plan = _choose_all(draft)
    while (plan.memory_gb or 0) > settings.gpu_memory_gb:
        crop_voxels = math.prod(chosen.task.input_vox(chosen.train_crop_vox))
        max_crop_voxels = _CROP_SHRINKAGE * min(crop_voxels, draft.max_crop_voxels)
        if not may_shrink or max_crop_voxels < _MIN_CROP_VOXELS:
            return first
        draft = Draft(settings, data, max_crop_voxels, consensus)
        chosen, plan = _choose_all(draft)
    return chosen, plan


class _MaskRules(NamedTuple):
    """The choices that depend on the kind of sample. Other tasks than masks have none."""

    before_network: tuple[_Rule, ...] = ()
    after_network: tuple[_Rule, ...] = ()
    after_schedule: tuple[_Rule, ...] = ()


def _mask_rules(draft: Draft) -> _MaskRules:
    if not draft.settings.task.predicts_masks:
        return _MaskRules()
    if draft.data.are_cubes:
        return _MaskRules(before_network=(_choose_target,))
    for_labels = (_choose_activation, _choose_target)
    return _MaskRules(
        before_network=(_choose_object_outputs,) if draft.data.object_kind else for_labels,
        after_network=(_choose_losses, _choose_lesion_sampling),
        after_schedule=(_choose_postprocessing,),
    )


def _choose_all(draft: Draft) -> tuple[TrainingConfig, ExperimentPlan]:
    settings = draft.settings
    mask_rules = _mask_rules(draft)
    for choose in mask_rules.before_network:
        choose(draft)
    choose_architecture(draft)
    choose_window(draft)
    if settings.is_linear_probe:
        draft.choose({"flip_axes": []}, "a linear probe sees each image once, without augmentation")
        return draft.settings.replace(auto=()), ExperimentPlan(choices=tuple(draft.choices))
    choose_intensity_augmentation(draft)
    for choose in mask_rules.after_network:
        choose(draft)

    cost = None
    if settings.budget and settings.method == "network" and settings.task.is_planned:
        choose_spatial_augmentation(draft)
        cost = _count_cost(draft)
    _choose_batch_size(draft, cost)
    if cost:
        _choose_steps(draft, cost)
        _choose_optimizer(draft)
    for choose in mask_rules.after_schedule:
        choose(draft)

    # Whatever is still open has no rule for this task, and keeps its default.
    chosen = draft.settings.replace(auto=())
    if cost is None:
        return chosen, ExperimentPlan(choices=tuple(draft.choices))
    num_batches = chosen.max_steps * chosen.accumulate_batches
    plan = ExperimentPlan(
        choices=with_differences_from_nnunet(draft),
        num_weights=cost.num_weights,
        work_tflop=round(num_batches * cost.work(chosen.batch_size) / 1e12, 1),
        memory_gb=round(cost.memory_gb(chosen.batch_size), 1),
    )
    return chosen, plan


def _count_cost(draft: Draft) -> NetworkCost:
    crop_vox = draft.settings.train_crop_vox
    network = draft.settings.network_for(crop_vox)
    network.check_inputs(draft.settings.inputs)
    network.check_crop(draft.settings.task.input_vox(crop_vox))
    try:
        return draft.cost_of(network, crop_vox)
    except InputError as error:
        raise RefusedDraft(error, draft.settings) from error


def _choose_batch_size(draft: Draft, cost: NetworkCost | None) -> None:
    settings = draft.settings
    crop_voxels = math.prod(settings.task.input_vox(settings.train_crop_vox))
    if cost and draft.budget >= GPU_BUDGET and settings.task.predicts_masks:
        size = MIN_BATCH_SIZE
        max_size = _MAX_BATCH_SHARE_OF_DATA * _crops_per_epoch(draft)
        while size + 1 <= max_size and fits_gpu(draft, cost, size + 1):
            size += 1
        draft.choose(
            {"batch_size": size},
            f"as many crops as fit into {settings.gpu_memory_gb:g} GB, but at most 5 % of the data",
        )
        return
    batch_voxels = _BATCH_VOXELS if settings.task.predicts_masks else _CLASSIFIER_BATCH_VOXELS
    size = min(int(batch_voxels * draft.budget**GROWTH_EXPONENT / crop_voxels), _MAX_BATCH_SIZE)
    if cost:
        size = min(size, int(draft.total_work / WANTED_STEPS / cost.work(batch_size=1)))
        while size > 1 and cost.memory_gb(size) > settings.gpu_memory_gb:
            size -= 1
    has_3d_masks = settings.task.predicts_masks and settings.train_crop_vox[0] > 1
    draft.choose(
        {"batch_size": max(size, MIN_BATCH_SIZE if has_3d_masks else MIN_SMALL_CROPS)},
        "small batches leave the budget for more steps",
    )


def _crops_per_epoch(draft: Draft) -> float:
    """Return how many crops cover all training images once."""
    crops_per_image = math.prod(draft.data.median_vox) / math.prod(draft.settings.train_crop_vox)
    return draft.data.num_cases * crops_per_image


def _choose_steps(draft: Draft, cost: NetworkCost) -> None:
    settings = draft.settings
    if draft.is_full_length:
        draft.choose({"max_steps": _MAX_STEPS}, "as many as nnU-Net takes, on a GPU of any size")
    step_work = cost.work(settings.batch_size) * settings.accumulate_batches
    why_useful, num_useful_steps = _useful_steps(draft)
    limits = {
        f"what a budget of {draft.budget:g} affords": draft.total_work / step_work,
        why_useful: num_useful_steps,
        "as many as nnU-Net takes": _MAX_STEPS,
    }
    reason = min(limits, key=limits.__getitem__)
    num_steps = int(float(f"{limits[reason]:.2g}"))
    min_steps = math.ceil(_MIN_STEPS * min(draft.budget, 1))
    if num_steps < min_steps:
        num_steps = min_steps
        reason = "no training is shorter, even if it exceeds the budget"
    draft.choose({"max_steps": num_steps}, reason)

    num_steps = draft.settings.max_steps
    checkpoint_steps = min(math.ceil(num_steps / _NUM_CHECKPOINTS), _MAX_CHECKPOINT_STEPS)
    draft.choose(
        {
            "schedule.warmup_steps": min(round(_WARMUP_SHARE * num_steps), _MAX_WARMUP_STEPS),
            "validate_every_steps": math.ceil(num_steps / _NUM_VALIDATIONS),
            "checkpoint_every_steps": checkpoint_steps,
        },
        "in proportion to the number of steps",
    )


def _useful_steps(draft: Draft) -> tuple[str, float]:
    """Return a reason, and the number of steps after which the data have nothing more to teach."""
    settings = draft.settings
    num_epochs = _MAX_EPOCHS * draft.budget
    if settings.start_from.weights or not settings.task.predicts_masks:
        # A pretrained network forgets, and a classifier overfits, whatever the budget.
        num_epochs = min(num_epochs, _MAX_EPOCHS)
    crops_per_step = settings.batch_size * settings.accumulate_batches
    num_steps = num_epochs * _crops_per_epoch(draft) / crops_per_step
    num_augmented_steps = _STEPS_FOR_FEW_LABELS * draft.budget
    is_augmented = why_labels_are_scarce(draft) and not settings.start_from.weights
    if is_augmented and num_augmented_steps > num_steps:
        return "augmentation makes a few images worth many steps", num_augmented_steps
    return f"enough to see every image {num_epochs:g} times", num_steps


def _choose_optimizer(draft: Draft) -> None:
    settings = draft.settings
    if follows_nnunet(draft) and draft.budget >= FULL_BUDGET:
        draft.choose({"optimizer.name": "sgd"}, "as in nnU-Net")
    elif follows_nnunet(draft):
        draft.choose(
            {"optimizer.name": "muon"},
            "the budget is below that of a full training. Unlike in nnU-Net, Muon replaces SGD, "
            "since it learned in fewer steps in our trials on small images",
        )
    elif _has_only_new_convolutions(settings):
        draft.choose(
            {"optimizer.name": "muon"},
            "Muon trains the decoder's convolutions, and leaves the pretrained blocks to AdamW",
        )
    elif settings.start_from.weights:
        draft.choose({"optimizer.name": "adamw"}, "its small steps preserve what was pretrained")
    else:
        draft.choose(
            {"optimizer.name": "muon"}, "with Muon, convolutions learn in the fewest steps"
        )

    name = draft.settings.optimizer.name
    is_fine_tuning = name == "muon" and _has_only_new_convolutions(settings)
    learning_rate, weight_decay = _OPTIMIZERS["adamw" if is_fine_tuning else name]
    suited: str = "pretrained weights" if is_fine_tuning else name
    if learning_rate > settings.network.max_learning_rate:
        learning_rate = settings.network.max_learning_rate
        suited += " and this network"
    draft.choose(
        {
            "optimizer.learning_rate": learning_rate,
            "optimizer.weight_decay": weight_decay,
            "schedule.name": "polynomial",
            "ema_decay": 0.0,
        },
        f"these suit {suited}; as the rate falls to zero, the last weights need no averaging",
    )


def _has_only_new_convolutions(settings: TrainingConfig) -> bool:
    """Return whether it is DINOv2's segmenter, whose one pretrained convolution is frozen."""
    network = settings.network
    return isinstance(network, Dinov2SegmenterConfig) and network.num_frozen_blocks > 0


def _choose_object_outputs(draft: Draft) -> None:
    draft.choose({"activation": "softmax"}, "each voxel belongs to at most one object")
    draft.choose({"target": "consensus"}, "it learns the objects that most readers marked")


def _choose_activation(draft: Draft) -> None:
    data = draft.data
    settings = draft.settings
    if data.num_structures == 1:
        draft.choose({"activation": "sigmoid"}, "there is one structure")
    elif data.has_exclusive_labels and not settings.network.num_sampled_masks:
        draft.choose({"activation": "softmax"}, "the structures never overlap, so they compete")
    else:
        draft.choose({"activation": "sigmoid"}, "structures may overlap, so each is decided alone")


def _choose_target(draft: Draft) -> None:
    # Where two readers disagree, a share of a half would teach their union.
    is_vote = draft.consensus == MAJORITY and not draft.data.has_reader_pairs
    if is_vote and not draft.settings.has_label_map_loss:
        reason = "it learns the share of the readers who labelled each voxel"
        draft.choose({"target": "soft"}, reason)
    else:
        reason = f"it learns the consensus that it is scored against, {draft.consensus}"
        draft.choose({"target": "consensus"}, reason)


def _choose_losses(draft: Draft) -> None:
    data = draft.data
    sees_whole_images = _crops_per_epoch(draft) <= data.num_cases
    # At a GPU's budget, two crops of a volume already fill the memory.
    affords_presence = data.is_2d or draft.budget < GPU_BUDGET
    # nnU-Net's recipe keeps its loss, since this one was only tried in short trainings of volumes.
    is_short_3d = draft.settings.train_crop_vox[0] > 1 and draft.budget < GPU_BUDGET
    if is_short_3d and not sees_whole_images and has_only_small_lesions(draft):
        draft.choose(
            {"losses": {"lesion_balanced": 1.0}},
            "by its volume, a small lesion would hardly count beside a large one",
        )
    elif sees_whole_images and data.has_absent_structures and affords_presence:
        draft.choose(
            {"losses": {"cross_entropy": 1.0, "dice": 1.0, "presence": _PRESENCE_WEIGHT}},
            "some images lack a structure, and Dice per image alone learns little from them",
        )
    elif sees_whole_images and not data.has_sparse_masks:
        draft.choose(
            {"losses": {"cross_entropy": 1.0, "dice": 1.0}},
            "each image counts alike, as it does in the scores",
        )
    else:
        draft.choose(
            {"losses": {"cross_entropy": 1.0, "batch_dice": 1.0}},
            "a crop may lack a structure, so Dice is taken over the whole batch",
        )


def _choose_lesion_sampling(draft: Draft) -> None:
    data = draft.data
    if data.has_several_lesions and _crops_per_epoch(draft) > data.num_cases:
        draft.choose(
            {"lesion_crop_share": _LESION_CROP_SHARE},
            "a case has several lesions, and a small one should be seen as often as a large one",
        )
    else:
        draft.choose({"lesion_crop_share": 0.0}, "no crop has to choose between several lesions")


def _choose_postprocessing(draft: Draft) -> None:
    """Choose the structures that keep only their largest component, or that a run tries it for."""
    if not draft.is_open("largest_component"):
        draft.choose({"try_largest_component": []}, "largest_component was given")
        return
    if draft.data.may_be_lesion:
        draft.choose(
            {"largest_component": [], "try_largest_component": []},
            "the only structure keeps all its components, unless it is stated to be an organ",
        )
        return
    structures = draft.data.structures
    if draft.data.has_sparse_masks:
        names = [structure.name for structure in structures if not structure.lesions]
        draft.choose(
            {"largest_component": [], "try_largest_component": names},
            "sparse masks don't show how many components a structure has; each run keeps only the "
            "largest predicted component if the others usually hold no labelled voxel",
        )
        return
    num_cases = max((structure.num_cases for structure in structures), default=0)
    if num_cases >= _MIN_CASES_TO_TRY_POSTPROCESSING:
        candidates = [structure.name for structure in structures if structure.is_connected]
        reason = "every structure is a lesion or has several components, so all are kept"
        if candidates:
            reason = (
                "these are labelled as one connected component; each run keeps only the largest "
                "predicted one if that raises the Dice on its training or validation cases"
            )
        draft.choose({"largest_component": [], "try_largest_component": candidates}, reason)
        return

    organs = [
        structure.name
        for structure in structures
        if structure.looks_like_organ and structure.num_cases >= _MIN_CASES_TO_RECOGNISE_ORGANS
    ]
    conclusion = "no structure is known to be a single organ, so all predicted components are kept"
    if organs:
        conclusion = "these are compact, have a stable position, and are one connected component"
    draft.choose(
        {"largest_component": organs, "try_largest_component": []},
        f"too few fully labelled cases to measure a gain, so the fingerprint decides: {conclusion}",
    )
