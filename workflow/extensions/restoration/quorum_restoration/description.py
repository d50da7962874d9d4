"""What a restoring ensemble expects of an image, and what its outputs stand for."""

from typing import Annotated, ClassVar, Self

from pydantic import Field, FiniteFloat, model_validator

from quorum.inference.description import ModelDescription

_MAX_CHANNELS = 64

_Gain = Annotated[FiniteFloat, Field(gt=0)]


class RestorerDescription(ModelDescription):
    """An ensemble that turns images into their targets, on each image's own grid."""

    resamples: ClassVar[bool] = False

    target_units: tuple[str, ...] = Field(min_length=1, max_length=_MAX_CHANNELS)
    """The unit of each output."""
    target_scales: tuple[tuple[FiniteFloat, _Gain], ...] | None
    """Each output's offset and gain: it is `(value - offset) * gain`.

    None if the targets had the contrast of their images. Then each image's own scale applies.
    """
    target_exposures: tuple[tuple[_Gain, FiniteFloat], ...] = ()
    """Then also each channel's `Exposure`, if the targets were brighter or darker."""

    @property
    def keeps_values(self) -> bool:
        """Whether a restored image differs from its original only in fine detail."""
        return self.target_scales is None and not self.target_exposures

    @property
    def output_shape(self) -> tuple[int, ...]:
        """(channel, z, y, x)."""
        return (len(self.target_units), *self.crop_vox)

    def describe_scale(self) -> str:
        """Return nothing: no image is ever resized."""
        return ""

    @model_validator(mode="after")
    def _require_a_scale_per_output(self) -> Self:
        num_scales = self.num_channels if self.target_scales is None else len(self.target_scales)
        if num_scales != len(self.target_units) or len(self.target_exposures) not in (
            0,
            num_scales,
        ):
            raise ValueError("the model file is inconsistent: each output needs one scale")
        return self
