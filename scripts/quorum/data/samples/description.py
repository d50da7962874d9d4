"""What all samples of a data set have in common: `description.json` of the rule list_samples."""

import json
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Annotated

from pydantic import BeforeValidator, Field, JsonValue, SerializeAsAny

from quorum.config.types import Shape, Spacing
from quorum.core.errors import reading
from quorum.core.files import write_text
from quorum.core.settings import Settings
from quorum.data.samples.fields import SampleField
from quorum.data.samples.sample import POSITIVE_CLASSES
from quorum.data.samples.source import DATASETS, SourceConfig
from quorum.images.legend import Legend


class DataSetDescription(Settings):
    """What all samples of a data set have in common."""

    source: Annotated[SerializeAsAny[SourceConfig], BeforeValidator(DATASETS.parse)]
    """The data set, with its settings."""
    spacing_mm: Spacing
    """The samples' voxel size along z, y and x [mm]."""
    spacing_reason: str
    """How the voxel size was chosen."""
    needed_spacings_mm: dict[str, float] | None = None
    """The voxel size that each structure needs for which the planner's is too coarse [mm].

    None unless the planner chose the voxel size from the masks.
    """
    shape_vox: Shape | None = None
    """The size of the cubes that are cut from a folder, along z, y and x."""
    structures: tuple[str, ...]
    """The names of what readers segmented, if the data set has any."""
    legend: Legend
    """What the values of its images and masks stand for."""
    fields: tuple[SampleField, ...]
    """The data set's own fields."""
    role_warnings: tuple[str, ...] = ()
    """The signs that some of the user's files have the wrong role."""
    positive_classes: dict[str, str | None] = Field(default_factory=dict)
    """The disease in each column of two classes; None where their order decides."""

    def shard_attributes(self) -> dict[str, JsonValue]:
        """Return the data set's own attributes of a shard, and its positive classes."""
        stated = {POSITIVE_CLASSES: json.dumps(self.positive_classes)}
        return self.source.shard_attributes() | (stated if self.positive_classes else {})


def describe_data_set(
    source: SourceConfig,
    spacing_mm: Sequence[float],
    spacing_reason: str,
    common_size_px: tuple[int, int] | None = None,
    needed_spacings_mm: dict[str, float] | None = None,
) -> DataSetDescription:
    """Ask a data set for its structures and fields. It may read some of its files for that."""
    spacing_z, spacing_y, spacing_x = spacing_mm
    legend = source.legend()
    return DataSetDescription(
        source=source,
        spacing_mm=(spacing_z, spacing_y, spacing_x),
        spacing_reason=spacing_reason,
        needed_spacings_mm=needed_spacings_mm,
        structures=source.structure_names(),
        legend=replace(legend, common_size_px=common_size_px or legend.common_size_px),
        fields=source.sample_fields(),
        role_warnings=source.role_warnings(),
        positive_classes=dict(source.positive_classes()),
    )


def write_description(description: DataSetDescription, path: Path) -> None:
    """Write a description as JSON."""
    write_text(path, json.dumps(description.to_dict(), indent=1) + "\n")


def read_description(path: Path) -> DataSetDescription:
    """Read what `write_description` wrote.

    Raises:
        InputError: If the file is missing or damaged.
    """
    with reading(
        path,
        "the JSON file in which Quorum describes your data set before it preprocesses the images",
        "delete that file, and run your training command again, whose step list_samples writes it "
        "anew",
    ):
        content = json.loads(path.read_text(encoding="utf-8"))
    return DataSetDescription.parse(content, origin=str(path))
