"""The block `train_model`: all settings of a training. An experiment changes some of them."""

import copy
from collections.abc import Mapping
from pathlib import Path
from typing import Annotated, Literal, Self, TypeAlias

from pydantic import (
    AfterValidator,
    BeforeValidator,
    Field,
    NonNegativeFloat,
    PositiveFloat,
    PositiveInt,
    SerializeAsAny,
    model_validator,
)

from quorum.config.augmentation import AugmentationSettings, UserTransform
from quorum.config.losses import LOSSES, Loss, parse_losses, require_known_inputs
from quorum.config.network import NETWORKS, NetworkConfig
from quorum.config.optimization import OptimizerConfig, ScheduleConfig, SpeedConfig
from quorum.config.planned import (
    AUTO,
    AUTO_KEYS,
    BUDGET_KEYS,
    DEFAULT_NETWORK,
    GPU_BUDGET,
    LINEAR_PROBE,
    MIN_GPU_MEMORY_GB,
    PLANNED_KEYS,
    PLANNED_LOSSES,
    PLANNED_NETWORKS,
)
from quorum.config.start_from import PretrainedConfig
from quorum.config.strategy import STRATEGIES, StrategyConfig
from quorum.config.sweeps import nest_dotted_keys
from quorum.config.task import TASKS, TaskConfig
from quorum.config.types import Shape, Window, Windows, list_windows
from quorum.config.user_class import CUSTOM, UserClass
from quorum.core.code_digest import code_digest
from quorum.core.content_digests import content_digest
from quorum.core.errors import InputError, errors_of, raise_together
from quorum.core.settings import Settings, unique
from quorum.core.user_code import UserCode, read_user_code
from quorum.core.yaml_files import Block, flatten, merge

Method: TypeAlias = Literal[
    "network", "threshold", "ball", "ball_oracle", "coverage_ellipsoid", "coverage_threshold"
]
Inputs: TypeAlias = Literal["image", "coverage", "position"]
Target: TypeAlias = Literal["consensus", "soft", "random_reader", "per_reader"]
Postprocessing: TypeAlias = Literal["crf", "component", "holes"]
ColumnValue: TypeAlias = str | int | float
MIN_FOLDS_WITH_VALIDATION = 3
"""One each to train on, to validate on and to be scored on."""

NAMED_FILES = "a file of init_args"
"""The name of these files among the `watched_digests`, and in messages."""

_DEFAULT_LOSSES = {"cross_entropy": 1.0, "dice": 1.0}


def selects_other_plugin(block: object, plugin: Settings) -> bool:
    """Return whether a block of changes names another plugin or class than the current one."""
    return isinstance(block, Mapping) and any(
        block[key] != getattr(plugin, key, None) for key in ("name", "class_path") if key in block
    )


def _parse_network(block: object) -> NetworkConfig:
    if isinstance(block, Mapping):
        block = {"name": CUSTOM if "class_path" in block else DEFAULT_NETWORK, **block}
    return NETWORKS.parse(block)


def _parse_strategy(block: object) -> StrategyConfig | None:
    return None if block is None else STRATEGIES.parse(block)


class TrainingConfig(AugmentationSettings):
    """All settings of a training. A file in config/experiments lists only those that it changes."""

    budget: PositiveFloat | None = None
    """How much work a training may take; empty to train with the defaults of this block.

    With a budget, the planner chooses resolution, network, crops, augmentation, optimizer and steps
    from the data, except for what you set yourself. A budget of 1 takes a few minutes on one core
    of a laptop. From 1000 on, a segmentation gets nnU-Net's recipe with Muon, and needs a GPU. From
    50000 on, it gets nnU-Net's SGD, and from scratch its 250,000 steps, however much work they are.
    """
    fine_tuning_budget: NonNegativeFloat | None = 0
    """The budget from which a classifier's whole network is trained; empty for never.

    Below it, the classifier is a linear probe on frozen DINOv2 features, unless you set its
    network, crop or steps. For a folder of your own, it is empty; set it to 0 to fine-tune.
    """
    gpu_memory_gb: float = Field(default=8.0, ge=MIN_GPU_MEMORY_GB)
    """The GPU memory that the planner fills when the budget is 1000 or more [GB].

    Source: nnU-Net plans for 8 GB too.
    """
    task: Annotated[SerializeAsAny[TaskConfig], BeforeValidator(TASKS.parse)] = Field(
        default_factory=lambda: TASKS.parse({"name": "segmentation"})
    )
    """The task to learn, with its own settings."""
    method: Method = "network"
    """A `network`, or one of the baselines that fit only a few numbers."""
    inputs: Inputs = "image"
    """The network's input.

    The `image`; only the `coverage`, to test what a cut-out volume gives away; or the image and
    the crop's `position` in the chest.
    """
    clinical: Annotated[tuple[str, ...], AfterValidator(unique)] = ()
    """Columns of the data set that join a classifier's last layer, such as `[age, sex]`.

    They hold numbers or text, and values may be missing. The network is also scored without each.

    Source: Neverova 2016, arXiv 1501.00102, for missing inputs.
    """
    network: Annotated[SerializeAsAny[NetworkConfig], BeforeValidator(_parse_network)] = Field(
        default_factory=lambda: _parse_network({})
    )
    """The network, with its own settings; or your own, by its `class_path`.

    To segment, `compact_unet` has a recipe, which replaces the defaults of this block for target,
    crop, augmentation, steps and optimizer. What a study or an experiment sets always wins.
    """
    start_from: PretrainedConfig = PretrainedConfig()
    """Pretrained weights to start from."""
    target: Target = "consensus"
    """The label to learn.

    The study's `consensus`, the share of the readers who labelled each voxel (`soft`), a
    `random_reader` at each visit, or one output `per_reader`. Where the planner or a network's
    recipe chooses, it takes `soft` only if the consensus is the majority.
    """
    activation: Literal["sigmoid", "softmax"] = "sigmoid"
    """Whether structures are predicted independently, or compete for each voxel (`softmax`)."""
    losses: Annotated[
        dict[Annotated[str, Field(pattern=r"^[\w-]+$")], SerializeAsAny[Loss]],
        BeforeValidator(parse_losses, json_schema_input_type=dict[str, NonNegativeFloat | Block]),
    ] = Field(default_factory=lambda: parse_losses(_DEFAULT_LOSSES))
    """The terms of a segmentation's loss by name, each with its weight or a block of settings.

    They replace the default terms, and an experiment's replace the study's.
    """

    crop_vox: Shape = (32, 64, 64)
    """Size of the crop at prediction, along z, y and x [voxels], or `auto`."""
    training_crop_vox: Shape | None = (24, 48, 48)
    """Size of the random crop in training [voxels]; empty for `crop_vox`. Smaller is faster."""
    lesion_crop_share: float = Field(default=0.0, ge=0, le=0.5)
    """Share of a whole image's crops that show one of its lesions, each with the same chance.

    They replace crops that follow the masks' volume. As many show where another case has a lesion.
    """
    intensity_window: Windows = (-1000.0, 400.0)
    """Range to which the image is clipped and scaled to -1 .. 1 [the samples' unit], or `auto`.

    A list of ranges gives each channel its own, as in `[[-160, 240], [0, 150]]`.

    Source: LUNA16's usual lung window.
    """
    transforms: tuple[UserTransform, ...] = ()
    """MONAI's dictionary transforms for a segmentation's training crops, by their `class_path`.

    They follow all other augmentations, get the image from -1 to 1, and must keep its shape.
    Prediction doesn't apply them, so they must not normalise the image.
    """

    batch_size: PositiveInt = 4
    """Crops per batch, or `auto`."""
    accumulate_batches: PositiveInt = 1
    """Batches per optimizer step (gradient accumulation)."""
    max_steps: PositiveInt = 400
    """Largest number of optimizer steps."""
    validate_every_steps: PositiveInt = 300
    """Steps between validations.

    If it is more than 1000, step 1000 is validated too, only to show early how the run learns.
    """
    has_validation_fold: bool = True
    """Whether to hold out a fold for choosing the best weights.

    If not, the run also trains on that fold, and keeps its last weights. A segmenter then chooses
    its thresholds on up to 100 training samples. A small data set needs every sample.
    """
    training_patients: PositiveInt | PositiveFloat | None = None
    """Train on only this many patients, or this share of them (up to 1); empty for all.

    They are sampled with the run's seed. Use it to measure a learning curve.
    """
    training_samples: dict[
        str, ColumnValue | Annotated[tuple[ColumnValue, ...], Field(min_length=1)]
    ] = Field(default_factory=dict)
    """Train only on samples with these values in a column, such as `{site: [Siemens, Philips]}`.

    The held-out fold is still scored as a whole.
    """
    strategy: Annotated[SerializeAsAny[StrategyConfig] | None, BeforeValidator(_parse_strategy)] = (
        None
    )
    """An extension's way to train, with its own settings; empty for ordinary training."""
    checkpoint_every_steps: PositiveInt = 100
    """Steps between checkpoints. A killed run resumes from the last one.

    A long training skips some, if writing them would take more than 1 % of its time.
    """
    patience_validations: PositiveInt | None = None
    """Stop early after this many validations without improvement; empty for never."""
    optimizer: OptimizerConfig = OptimizerConfig()
    """The optimizer."""
    schedule: ScheduleConfig = ScheduleConfig()
    """The schedule of the learning rate."""
    max_gradient_norm: PositiveFloat | None = 12.0
    """Norm to which gradients are clipped; empty for no limit.

    Source: nnU-Net v2 uses 12.
    """
    ema_decay: float = Field(default=0.99, ge=0, lt=1)
    """Decay of the weights' exponential moving average, which is validated and kept; 0 for none."""

    postprocess: Annotated[tuple[Postprocessing, ...], AfterValidator(unique)] = (
        "component",
        "holes",
    )
    """Post-processing of nodules to try on the validation fold.

    A fully connected `crf`, keeping the `component` at the click, and filling `holes`. Among
    choices within two standard errors of the best, one with `component` is preferred, and then the
    one with the fewest steps.

    Source: the CRF is from Kraehenbuehl 2011, arXiv 1210.5644.
    """
    largest_component: tuple[str, ...] = ()
    """Structures of whole images of which only the largest connected component is kept."""
    try_largest_component: tuple[str, ...] = ()
    """Structures that join `largest_component` if that raises their Dice after training.

    It is measured on up to 20 fully labelled validation and training cases, never on scored ones.
    """
    chosen_against: Literal["others", "consensus"] = "others"
    """The reference by which threshold, flips and post-processing are chosen.

    The majority of the `others`, with each reader left out in turn as in the fifth-reader test, or
    the `consensus`.
    """
    speed: SpeedConfig = SpeedConfig()
    """Settings for speed."""
    is_deterministic: bool = False
    """Whether to use only deterministic algorithms, which are slower.

    On a GPU, PyTorch has none for a few operations, such as deformable attention's `grid_sample`.
    A network that uses one is refused in its first step.
    """

    auto: tuple[str, ...] = ()
    """Which of `AUTO_KEYS` were given as `auto`. They hold defaults until they are chosen."""

    @property
    def train_crop_vox(self) -> tuple[int, int, int]:
        """The size of the crops in training, whether or not `training_crop_vox` is set."""
        return self.training_crop_vox or self.crop_vox

    @property
    def has_label_map_loss(self) -> bool:
        """Whether a term of the loss takes one class for each voxel, and so no soft target."""
        return any(loss.takes_label_map for loss in self.losses.values())

    @property
    def first_window(self) -> Window:
        """The `intensity_window` of the first channel."""
        return list_windows(self.intensity_window)[0]

    @property
    def has_laptop_budget(self) -> bool:
        """Whether the training is planned, and for less than a GPU's budget."""
        return self.budget is not None and self.budget < GPU_BUDGET

    @property
    def is_private(self) -> bool:
        """Whether its strategy `is_private`."""
        return self.strategy is not None and self.strategy.is_private

    @property
    def is_linear_probe(self) -> bool:
        """Whether only a last layer is fitted, to frozen features. It is known before planning."""
        if self.method != "network" or self.strategy or not self.task.allows_linear_probe:
            return False
        if "network" not in self.auto:
            return self.network.name == LINEAR_PROBE
        limit = self.fine_tuning_budget
        has_small_budget = limit is None or (self.budget or 1) < limit
        is_open = {"crop_vox", "training_crop_vox", "max_steps"} <= set(self.auto)
        return has_small_budget and is_open and self.inputs == "image" and self.may_have_dinov2

    @property
    def may_have_dinov2(self) -> bool:
        """Whether the planner chooses the starting weights, or they may be a copy of DINOv2's."""
        start = self.start_from
        # A user without access to the hub gives the same weights as a file.
        is_given = start.weights not in (None, "pretrained") and not start.experiment
        return is_given or "start_from.weights" in self.auto

    def network_departures(self) -> str:
        """Return sentences on how the network differs from its paper's; "" if it doesn't."""
        return " ".join(self.network.departures(is_pretrained=bool(self.start_from.weights)))

    def check(self) -> None:
        """Check that the settings suit each other, as far as none of them is still `auto`.

        Raises:
            InputError: With all conflicts.
        """
        raise_together(
            errors_of(
                lambda: self.task.check_training(
                    self.network, self.start_from.weights, self.batch_size
                ),
                self._check_training_crop,
                self._check_network,
                self._check_transforms,
                lambda: require_known_inputs(self.losses),
            )
        )

    def check_channels(self, num_channels: int) -> None:
        """Check that each setting with a value per channel has as many as the images need.

        Raises:
            InputError: If one hasn't.
        """
        windows = list_windows(self.intensity_window)
        counts = {"intensity_window": len(windows)} if len(windows) > 1 else {}
        for key, amount in self.intensity:
            if isinstance(amount, tuple):
                counts[f"intensity.{key}"] = len(amount)
        for key, count in counts.items():
            if count != num_channels:
                raise InputError(
                    f"the training setting {key} has values for {count} channels, but the images "
                    f"have {num_channels}",
                    "one value for all channels, or one for each",
                    f"give train_model.{key} one value per channel in your config file, or set it "
                    "to auto",
                )

    def effective_values(self) -> Block:
        """Return the settings that can change a model once it is planned, by their dotted keys."""
        values = self.model_dump(mode="json", exclude={*BUDGET_KEYS, "checkpoint_every_steps"})
        # The starting weights count by their content, wherever their file is.
        start = values["start_from"]
        del start["weights"], start["sha256"]
        start["study"] = bool(start["study"])
        return flatten(values)

    def plugin_modules(self) -> list[str]:
        """Return the modules of the plugins that these settings name, for a digest of the code."""
        plugins: list[type] = [type(loss) for loss in self.losses.values()]
        if self.strategy is not None:
            plugins.append(type(self.strategy))
        networks = [type(self.network)]
        if "network" in self.auto:
            networks = [NETWORKS.get(name) for name in PLANNED_NETWORKS]
        if "losses" in self.auto:
            plugins += [LOSSES.get(name) for name in PLANNED_LOSSES]
        return [
            self.task.code_module(),
            *(module for network in networks for module in network.code_modules()),
            *(plugin.__module__ for plugin in plugins),
        ]

    def user_classes(self) -> list[UserClass]:
        """Return the user's classes: the network's, the losses' and the transforms'."""
        if self.method != "network":
            return []
        plugins = [self.network, *self.losses.values(), *self.transforms]
        return [plugin for plugin in plugins if isinstance(plugin, UserClass)]

    def class_paths(self) -> list[str]:
        """Return the dotted names of the `user_classes`."""
        return [user_class.class_path for user_class in self.user_classes()]

    def named_files_digest(self) -> str:
        """Return a digest of the files that their `init_args` name; empty if there are none."""
        return content_digest([path for each in self.user_classes() for path in each.named_files()])

    def user_code(self) -> UserCode:
        """Return the modules of the user's classes and plugins, with their local imports."""
        return read_user_code((*self.class_paths(), *self.plugin_modules()), Path.cwd())

    def watched_digests(self, script: Path) -> dict[str, str]:
        """Return the digests of the code and files that a step runs these settings with."""
        code = {name: code_digest(name) for name in self.plugin_modules()}
        code[script.name] = code_digest(script)
        return self.user_code().digests | code | {NAMED_FILES: self.named_files_digest()}

    def with_changes(self, changes: Mapping[str, object], origin: str) -> TrainingConfig:
        """Return these settings with some of them changed, as by an experiment's file.

        Nested blocks merge, but `losses` is replaced. Naming another network, task or strategy
        starts from its own defaults. The network's `paper_settings` fill in what is still unset,
        and so does its `segmentation_recipe` if there is no budget.

        Raises:
            InputError: If a changed setting is wrong. It names the `origin` of the changes.
        """
        content = self.as_written()
        if "losses" in changes:
            content.pop("losses", None)
        plugins = {"network": self.network, "task": self.task, "strategy": self.strategy}
        for key, plugin in plugins.items():
            if plugin is None:
                continue
            if content.get(key) == AUTO:
                # Any block for it ends the planner's choice, and replaces the word.
                continue
            if not selects_other_plugin(changes.get(key), plugin):
                # The plugin stays. Its name is added, as the written settings may leave it out.
                content[key] = {"name": plugin.name, **content.get(key, {})}
            else:
                # Another plugin is named, so the old one's settings are discarded.
                content[key] = {}
        try:
            changed = TrainingConfig.parse(merge(content, changes), origin)
            return changed._with_paper_settings(origin)._with_recipe(origin)
        except InputError as error:
            if origin in error.what:
                raise
            # A plugin checks its own block, and doesn't know which file that is from.
            raise InputError(f"in {origin}, {error.what}", error.expected, error.fix) from error

    def network_for(self, crop_vox: Shape) -> NetworkConfig:
        """Return the network's settings for a crop (z, y, x), which the task may downsample."""
        return self.network.for_crop(self.task.input_vox(crop_vox))

    def as_written(self) -> Block:
        """Return only the settings that were given, with `auto` where it was given."""
        content = self.model_dump(mode="json", exclude_unset=True, exclude={"auto"})
        for key in self.auto:
            block_name, _, name = key.rpartition(".")
            block = content.setdefault(block_name, {}) if block_name else content
            block[name] = AUTO
        return content

    def _check_training_crop(self) -> None:
        if {"crop_vox", "training_crop_vox"} & set(self.auto):
            return
        sides = zip(self.train_crop_vox, self.crop_vox, strict=True)
        if any(training_side > side for training_side, side in sides):
            raise InputError(
                "the crop that the network trains on (training_crop_vox is "
                f"{list(self.train_crop_vox)}) is larger than the crop that it predicts on "
                f"(crop_vox is {list(self.crop_vox)})",
                "a training crop that is no larger along any axis",
                "reduce train_model.training_crop_vox, or set it to null to use crop_vox for both",
            )

    def _check_transforms(self) -> None:
        if self.transforms and not self.task.predicts_masks:
            raise InputError(
                f"the task {self.task.name} can't use transforms from MONAI, which Quorum only "
                "applies to an image together with its masks",
                "the setting `transforms` only in a segmentation task (the built-in augmentations "
                "work in every task)",
                "set `transforms: []` in the experiment's YAML file",
            )

    def _check_network(self) -> None:
        if any(key.startswith("network") for key in self.auto):
            return
        self.network.check_inputs(self.inputs)
        if "crop_vox" in self.auto:
            return
        network = self.network_for(self.crop_vox)
        network.check_crop(self.task.input_vox(self.crop_vox))
        if "training_crop_vox" not in self.auto:
            network.check_crop(self.task.input_vox(self.train_crop_vox))

    def _with_paper_settings(self, origin: str) -> TrainingConfig:
        """Return the settings with the network's own for those that are unset or `auto`."""
        written = self.as_written()
        given_keys = {*written, *flatten(written)} - set(self.auto)
        added = {
            key: value
            for key, value in self.network.paper_settings.items()
            if key not in given_keys
        }
        if not added:
            return self
        return TrainingConfig.parse(merge(written, nest_dotted_keys(added)), origin)

    def _with_recipe(self, origin: str) -> TrainingConfig:
        """Return the settings with the network's recipe for whatever they leave unset."""
        recipe = dict(self.network.segmentation_recipe)
        is_segmenter = self.method == "network" and self.task.predicts_masks
        if self.budget or not (recipe and is_segmenter):
            return self
        written = self.as_written()
        tuned_for = recipe.get("optimizer", {}).get("name")
        chosen = written.get("optimizer", {}).get("name", tuned_for)
        if chosen != tuned_for:
            # One optimizer's learning rate and weight decay don't suit another.
            recipe.pop("optimizer", None)
        return TrainingConfig.parse(merge(recipe, written), origin)

    @model_validator(mode="before")
    @classmethod
    def _extract_auto_keys(cls, content: object) -> object:
        """Remove the settings whose value is `auto`, and list their keys in the field `auto`.

        The removed settings get their defaults, so their types needn't allow the word `auto`.
        """
        if not isinstance(content, Mapping):
            return content
        content = copy.deepcopy(dict(content))
        # Settings that have been validated before list their `auto` already.
        plans_the_rest = content.get("budget") not in (None, "null") and "auto" not in content
        if plans_the_rest:
            content["auto"] = []
        for key in AUTO_KEYS:
            block, name = _find_block(content, key)
            is_left_to_planner = plans_the_rest and key in PLANNED_KEYS and name not in block
            if block.get(name) == AUTO or is_left_to_planner:
                block.pop(name, None)
                content["auto"] = [*content.get("auto", ()), key]
        return content

    @model_validator(mode="after")
    def _refuse_unsuited_augmentations(self) -> Self:
        for key in self.unsuited_keys(self.task.augmentation_kinds()):
            # A default is the same for all tasks, so it doesn't ask for anything.
            is_default = getattr(self, key) == TrainingConfig.model_fields[key].default
            if self.describe_augmentation(key) and not is_default:
                raise ValueError(
                    f"the augmentation {key} must be off, because the task {self.task.name} can't "
                    "use it"
                )
        return self


def _find_block(content: Block, dotted_key: str) -> tuple[Block, str]:
    """Return the block that holds a key such as `intensity.noise_std`, and the key's last part.

    If the block is a dict, changing it changes `content`. A block that is already `Settings` is
    returned as a copy, and a missing block as an empty dict.
    """
    block_name, _, name = dotted_key.rpartition(".")
    block = content.get(block_name) if block_name else content
    if isinstance(block, Settings):
        return block.model_dump(exclude_unset=True), name
    return (block if isinstance(block, dict) else {}), name
