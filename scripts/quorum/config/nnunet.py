"""Settings of nnU-Net as a baseline (Isensee 2021, doi 10.1038/s41592-020-01008-z)."""

from typing import Annotated, Literal, TypeAlias

from pydantic import AfterValidator, Field, PositiveInt

from quorum.core.settings import Settings, unique

NnUNetSchedule: TypeAlias = Literal["small", "own"]
NnUNetInputs: TypeAlias = Literal["cubes", "native"]

NNUNET_VARIANTS: dict[str, tuple[NnUNetInputs, NnUNetSchedule]] = {
    "nnunet_small": ("cubes", "small"),
    "nnunet": ("cubes", "own"),
    "nnunet_native_small": ("native", "small"),
    "nnunet_native": ("native", "own"),
}
"""The inputs and schedule of each variant, by its name in the tables."""


class NnUNetConfig(Settings):
    """nnU-Net as a baseline. It runs in an environment of its own: `make env-nnunet`."""

    schedules: Annotated[tuple[NnUNetSchedule, ...], AfterValidator(unique)] = ()
    """The schedules to run: `small` has the budget below; nnU-Net's `own` needs a GPU."""
    inputs: Annotated[tuple[NnUNetInputs, ...], AfterValidator(unique)] = Field(
        default=("cubes",), min_length=1
    )
    """What to train on: our `cubes`, or the same field of view at its `native` resolution.

    `native` needs the images, so set `source.keep_dicom` unless the files are your own.
    """
    epochs: PositiveInt = 5
    """Epochs of the schedule `small`."""
    iterations_per_epoch: PositiveInt = 50
    """Batches per epoch of the schedule `small`."""
    batch_size: int = Field(default=2, ge=2)
    """Crops per batch of the schedule `small`. nnU-Net would plan about 20, too many for a CPU."""

    def variants(self) -> list[str]:
        """Return the names of the variants to run."""
        return [
            name
            for name, (inputs, schedule) in NNUNET_VARIANTS.items()
            if inputs in self.inputs and schedule in self.schedules
        ]
