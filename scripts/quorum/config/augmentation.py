"""The settings of all augmentations.

To add a random transform, give it a class and a field of `AugmentationSettings`
here, and a function in `quorum.learning.training.augmentation`. Tasks, the planner and the report
then know it.

Rotation, scaling, blur, low resolution and gamma have nnU-Net's ranges (Isensee 2021,
doi 10.1038/s41592-020-01008-z, Supplementary Note 4), and the experiment `augmented` has its
probabilities.
"""

from collections.abc import Collection
from typing import Annotated, ClassVar, Literal, TypeAlias, cast, get_args

from pydantic import AfterValidator, Field, NonNegativeFloat, NonNegativeInt, PositiveFloat

from quorum.config.types import Axis, Shift
from quorum.config.user_class import UserClass
from quorum.core.settings import Settings, unique

AugmentationKind: TypeAlias = Literal[
    "flip", "shift", "hiding", "intensity", "rotation", "resizing", "degradation"
]
"""What an augmentation does to a crop. Each task names the kinds that it can use."""
ALL_KINDS: frozenset[AugmentationKind] = frozenset(get_args(AugmentationKind))


def _require_ascending(bounds: tuple[float, float]) -> tuple[float, float]:
    if bounds[0] > bounds[1]:
        raise ValueError("the lower bound of a range must come first, as in [0.9, 1.1]")
    return bounds


_Angle: TypeAlias = Annotated[float, Field(ge=0, le=180)]
_Share: TypeAlias = Annotated[float, Field(gt=0, le=1)]
_ContrastChange: TypeAlias = Annotated[float, Field(ge=0, lt=1)]
_Range: TypeAlias = Annotated[
    tuple[PositiveFloat, PositiveFloat], AfterValidator(_require_ascending)
]


class AugmentationConfig(Settings):
    """An augmentation with a block of settings."""

    kind: ClassVar[AugmentationKind]

    def describe(self, unit: str) -> list[str]:
        """Return a phrase for each change that it makes, given the images' unit; none if off."""
        raise NotImplementedError


class IntensityConfig(AugmentationConfig):
    """Augmentation by random changes of intensity.

    A single number changes all channels alike. With a list, each channel has its own amount, and
    changes independently of the others.
    """

    kind = "intensity"

    max_shift: NonNegativeFloat | tuple[NonNegativeFloat, ...] = 50.0
    """Largest shift [the samples' unit, such as HU], one per channel, or `auto`."""
    max_scale: _ContrastChange | tuple[_ContrastChange, ...] = 0.1
    """Largest relative change of contrast, or one per channel."""
    noise_std: NonNegativeFloat | tuple[NonNegativeFloat, ...] = 20.0
    """Standard deviation of Gaussian noise [the samples' unit], one per channel, or `auto`."""

    def describe(self, unit: str) -> list[str]:
        """Return a phrase for each of the three changes that is on."""
        amounts = {
            "intensity shifts of up to": _describe_amount(self.max_shift, unit),
            "intensity scaling of up to": _describe_amount(self.max_scale),
            "noise of": _describe_amount(self.noise_std, unit),
        }
        return [f"{phrase} {amount}" for phrase, amount in amounts.items() if amount]


def _describe_amount(amount: float | tuple[float, ...], unit: str = "") -> str:
    """Return an amount as text; empty if it is 0. Several channels may differ in their unit."""
    if isinstance(amount, tuple):
        return " / ".join(f"{each:g}" for each in amount) + " by channel" if any(amount) else ""
    return f"{amount:g} {unit}".strip() if amount else ""


class ElasticConfig(AugmentationConfig):
    """Augmentation by elastic deformation (Simard 2003, doi 10.1109/ICDAR.2003.1227801)."""

    kind = "resizing"

    max_displacement_vox: NonNegativeFloat = 0.0
    """Largest displacement of a control point along each axis [voxels]; 0 for none."""
    grid_vox: int = Field(default=16, ge=4)
    """Distance between control points [voxels]."""

    def describe(self, unit: str) -> list[str]:
        """Return a phrase with the largest displacement, if there is any."""
        limit_vox = self.max_displacement_vox
        return [f"elastic deformation of up to {limit_vox:g} voxels"] if limit_vox else []


class RandomTransformConfig(AugmentationConfig):
    """An augmentation that is applied to each crop with some probability; by default, never."""

    phrase: ClassVar[str]
    """Its description, which "20% of the crops" completes."""
    stream: ClassVar[int]
    """The number of its own stream of random numbers; see `batches.Stream` for the others."""

    probability: float = Field(default=0.0, ge=0, le=1)
    """Share of the crops that it changes; 0 for none."""

    def describe(self, unit: str) -> list[str]:
        """Return a phrase with the share of the crops that it changes, if there are any."""
        return [f"{self.phrase} {self.probability:.0%} of the crops"] if self.probability else []


class RotationConfig(RandomTransformConfig):
    """Rotation of image and masks about the crop's centre."""

    kind = "rotation"
    phrase = "rotation of"
    stream = 7

    max_angle_deg: tuple[_Angle, _Angle, _Angle] = (30.0, 30.0, 30.0)
    """Largest angle about z, y and x [degrees]. 2D images and thick slices stay in their plane."""


class ScalingConfig(RandomTransformConfig):
    """Scaling of image and masks about the crop's centre, by one factor for all axes."""

    kind = "resizing"
    phrase = "scaling of"
    stream = 8

    field_of_view: _Range = (0.7, 1.4)
    """Range of the crop's relative field of view. Above 1, structures look smaller."""


class BlurConfig(RandomTransformConfig):
    """Gaussian blur of the image."""

    kind = "degradation"
    phrase = "blur in"
    stream = 9

    sigma_vox: _Range = (0.5, 1.0)
    """Range of the standard deviation, sampled for each axis [voxels]."""


class LowResolutionConfig(RandomTransformConfig):
    """Simulation of a lower resolution: the image is downsampled, and upsampled again."""

    kind = "degradation"
    phrase = "a lower resolution in"
    stream = 10

    resolution: Annotated[tuple[_Share, _Share], AfterValidator(_require_ascending)] = (0.5, 1.0)
    """Range of the share of voxels that is kept along each axis."""


class GammaConfig(RandomTransformConfig):
    """Gamma correction of the image, which keeps its mean and standard deviation."""

    kind = "degradation"
    phrase = "gamma correction in"
    stream = 11

    exponent: _Range = (0.7, 1.5)
    """Range of the exponent."""
    inverted_share: float = Field(default=0.25, ge=0, le=1)
    """Share of the changed crops whose inverted image is corrected instead."""


class BiasFieldConfig(RandomTransformConfig):
    """MR's bias field: the image is multiplied by a smooth random field.

    Source: Billot 2023, SynthSeg (doi 10.1016/j.media.2023.102789).
    """

    kind = "degradation"
    phrase = "a bias field in"
    stream = 13

    log_std: PositiveFloat = 0.2
    """Standard deviation of the field's logarithm, at four points along each axis of the crop."""


class ChannelContrastConfig(RandomTransformConfig):
    """Another scanner's contrasts: each channel gets a gain and an offset of its own."""

    kind = "degradation"
    phrase = "a contrast for each channel in"
    stream = 14

    max_gain: float = Field(default=1.5, ge=1)
    """Largest factor by which a channel gets brighter or darker."""
    max_offset: NonNegativeFloat = 0.05
    """Largest shift, as a share of the intensity window."""


class ChannelDropoutConfig(RandomTransformConfig):
    """Missing sequences: one channel takes the place of others, as hospitals fill such gaps.

    Source: after Neverova 2016, ModDrop (arXiv 1501.00102), which fills them with zeros.
    """

    kind = "degradation"
    phrase = "missing channels in"
    stream = 15

    missing_share: _Share = 0.75
    """The probability that each of the other channels is replaced."""


class UserTransform(UserClass):
    """A dictionary transform of MONAI's, or your own subclass of its `MapTransform`."""

    is_intended: bool = False
    """Whether it may always change the intensities' range, or reverse their order."""

    def base_class(self) -> type:
        """Return what the class must inherit from."""
        from monai.transforms import MapTransform

        return cast(type, MapTransform)


class AugmentationSettings(Settings):
    """The part of the block `train_model` that says how crops are augmented, in this order."""

    max_shift_vox: Shift = (4, 8, 8)
    """Largest random shift of the crop from the cube's centre [voxels], or `auto`."""
    max_translation: float = Field(default=0.0, ge=0, le=0.5)
    """Largest further shift, as a share of the crop's side. It may pass the image's border."""
    flip_axes: Annotated[tuple[Axis, ...], AfterValidator(unique)] = ("y", "x")
    """Axes along which image and mask are flipped at random; z runs across thick slices."""
    max_hidden_end_slices: NonNegativeInt = 0
    """Most end slices to hide at random, so that a cut-out volume's end gives nothing away."""
    rotation: RotationConfig = RotationConfig()
    """Augmentation by rotation."""
    scaling: ScalingConfig = ScalingConfig()
    """Augmentation by scaling."""
    elastic: ElasticConfig = ElasticConfig()
    """Augmentation by elastic deformation."""
    intensity: IntensityConfig = IntensityConfig()
    """Augmentation by random changes of intensity."""
    blur: BlurConfig = BlurConfig()
    """Augmentation by blur."""
    low_resolution: LowResolutionConfig = LowResolutionConfig()
    """Augmentation by a lower resolution."""
    gamma: GammaConfig = GammaConfig()
    """Augmentation by gamma correction."""
    bias_field: BiasFieldConfig = BiasFieldConfig()
    """Augmentation by a bias field."""
    channel_dropout: ChannelDropoutConfig = ChannelDropoutConfig()
    """Augmentation by missing channels."""
    channel_contrast: ChannelContrastConfig = ChannelContrastConfig()
    """Augmentation by another contrast in each channel."""

    def random_transforms(self) -> list[RandomTransformConfig]:
        """Return the augmentations that have a probability above 0."""
        blocks = (value for _, value in self if isinstance(value, RandomTransformConfig))
        return [block for block in blocks if block.probability]

    def unsuited_keys(self, kinds: Collection[AugmentationKind]) -> list[str]:
        """Return the keys of the augmentations that are of none of these kinds."""
        return [key for key in AugmentationSettings.model_fields if self._kind(key) not in kinds]

    def describe_augmentations(self, kinds: Collection[AugmentationKind], unit: str) -> list[str]:
        """Return phrases for the augmentations of some kinds that are on, in the images' unit."""
        keys = (key for key in AugmentationSettings.model_fields if self._kind(key) in kinds)
        return [phrase for key in keys for phrase in self.describe_augmentation(key, unit)]

    def describe_augmentation(self, key: str, unit: str = "") -> list[str]:
        """Return a phrase for each change that one augmentation makes; none if it is off."""
        value = getattr(self, key)
        if isinstance(value, AugmentationConfig):
            return value.describe(unit)
        _, phrase = _PLAIN_SETTINGS[key]
        if isinstance(value, tuple):
            return [phrase.format(", ".join(map(str, value)))] if any(value) else []
        return [phrase.format(value)] if value else []

    def _kind(self, key: str) -> AugmentationKind:
        value = getattr(self, key)
        return value.kind if isinstance(value, AugmentationConfig) else _PLAIN_SETTINGS[key][0]


# The kind and the phrase of each augmentation that is a single value, and not a block.
_PLAIN_SETTINGS: dict[str, tuple[AugmentationKind, str]] = {
    "max_shift_vox": ("shift", "random shifts of up to ({}) voxels along z, y and x"),
    "max_translation": ("shift", "translations of up to {:.0%} of the crop"),
    "flip_axes": ("flip", "random flips along {}"),
    "max_hidden_end_slices": ("hiding", "up to {} end slices hidden"),
}

PROBABILITY_KEYS = tuple(
    f"{key}.probability"
    for key, field in AugmentationSettings.model_fields.items()
    if isinstance(field.default, RandomTransformConfig)
)
"""The settings that turn on the random transforms."""
