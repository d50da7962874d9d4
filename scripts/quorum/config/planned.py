"""Which settings of a training the planner may choose, and the budgets that guide it."""

from quorum.config.augmentation import PROBABILITY_KEYS

AUTO = "auto"
PLANNED_KEYS = (
    "network",
    "start_from.weights",
    "activation",
    "target",
    "losses",
    "crop_vox",
    "training_crop_vox",
    "lesion_crop_share",
    "intensity_window",
    "flip_axes",
    "max_shift_vox",
    "max_translation",
    "intensity.max_shift",
    "intensity.max_scale",
    "intensity.noise_std",
    "elastic.max_displacement_vox",
    "elastic.grid_vox",
    *PROBABILITY_KEYS,
    "rotation.max_angle_deg",
    "scaling.field_of_view",
    "channel_contrast.max_gain",
    "batch_size",
    "max_steps",
    "validate_every_steps",
    "checkpoint_every_steps",
    "optimizer.name",
    "optimizer.learning_rate",
    "optimizer.weight_decay",
    "schedule.name",
    "schedule.warmup_steps",
    "ema_decay",
    "largest_component",
    "try_largest_component",
)
"""The settings that are `auto` in a training with a budget, unless they are given."""
AUTO_KEYS = (*PLANNED_KEYS, "network.strides", "network.grid")
"""The settings that may be `auto`: the planner then chooses them from the samples."""
BUDGET_KEYS = ("budget", "fine_tuning_budget", "gpu_memory_gb")
"""The settings that only act through the planner's choices."""

MIN_GPU_MEMORY_GB = 2
"""The smallest GPU memory that the planner supports [GB]."""
GPU_BUDGET = 1000
"""From this budget on, a segmentation gets nnU-Net's recipe, but with Muon as its optimizer."""
FULL_BUDGET = 50_000
"""From this budget on, that recipe uses SGD. A segmenter from scratch also gets nnU-Net's steps."""
DEFAULT_NETWORK = "compact_unet"
LINEAR_PROBE = "dinov2_probe"

PLANNED_NETWORKS = (
    "class_map",
    "compact_unet",
    "dinov2_classifier",
    LINEAR_PROBE,
    "dinov2_segmenter",
    "dynunet",
)
PLANNED_LOSSES = ("batch_dice", "lesion_balanced", "presence")
