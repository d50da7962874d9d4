"""Data sets: what there is to learn from, as a list of samples.

Each module or package here that registers a `samples.source.SourceConfig` is a data set. Its
name is `source.kind` in the configuration. Dry runs import it, so it imports what is slow inside
its methods.

This file has what the data sets for detecting nodules in whole scans share.
"""

from quorum.data.samples.fields import SampleField, box_field
from quorum.data.samples.source import SourceConfig

MIN_READERS = 3
"""As in LUNA16, a nodule that fewer readers marked is neither a target nor a false positive."""

# ASSUME: up to 3 voxels (6 mm) around such a nodule belong to it.
MARGIN_VOX = 3

# ASSUME: a pasted nodule replaces some of the air in each voxel by soft tissue, of 40 HU (choice).
TISSUE_HU = 40.0

DETECTION_FIELDS = (
    box_field("nodules", "boxes around the nodules"),
    SampleField("marked_by", "float64", (None,), "", "readers who marked each nodule; nan: pasted"),
    SampleField(
        "texture", "float64", (None,), "", "each nodule's, 1: ground glass, 3: part-solid, 5: solid"
    ),
)

IS_CUBE = SampleField("is_cube", "uint8", (), "", "1: only the surroundings of one nodule")
"""Cubes measure sensitivity. False positives are counted in the whole scans beside them."""

ONLY_TRAINED = SampleField("only_trained", "uint8", (), "", "1: never scored")


class LungScansConfig(SourceConfig):
    """A data set of the lungs of whole scans, with boxes around their nodules."""

    sample_noun = "scan"

    def structure_names(self) -> tuple[str, ...]:
        """Return the name of the only mask: the lungs."""
        return ("lungs",)

    def sample_fields(self) -> tuple[SampleField, ...]:
        """Return the fields of the nodules."""
        return DETECTION_FIELDS
