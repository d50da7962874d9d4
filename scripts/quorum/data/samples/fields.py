"""Fields: the values that each sample of a shard has. A field is one HDF5 dataset."""

from collections.abc import Iterable
from typing import NamedTuple

from quorum.core.data_kinds import DATA_KINDS
from quorum.data.samples.sample import MAX_READERS

GRID = "z y x"
"""The shape of an array with one value per voxel."""
BY_READER = (MAX_READERS,)
"""The shape of one number per reader."""
TEXT = "text"
"""The dtype of a field that holds text."""


class SampleField(NamedTuple):
    """A value that every sample of a data set has.

    Attributes:
        name: The name of its dataset in the shard, and its key in `Sample.labels`.
        dtype: NumPy's name of its type, or `TEXT`; None for the type of the first sample's value.
        shape: For an array on the sample's grid, the names of its axes, ending in `GRID`.
            Otherwise the shape of one sample's value, such as () for a number or text. A first
            length of None differs between samples.
        unit: Its unit, if it has one.
        meaning: What it is, for people who open the shard.
        is_boxes: Whether it is a `box_field`.
    """

    name: str
    dtype: str | None = "float64"
    shape: str | tuple[int | None, ...] = ()
    unit: str = ""
    meaning: str = ""
    is_boxes: bool = False

    @property
    def is_array(self) -> bool:
        """Whether it is an array on the sample's grid. All other fields are small columns."""
        return isinstance(self.shape, str)


COMMON_FIELDS = (
    SampleField(
        "image", None, f"channel {GRID}", "", "uncovered voxels repeat the nearest covered one"
    ),
    SampleField("label_map", None, GRID, "", "each voxel's row of label_table; 0 is background"),
    SampleField(
        "label_table", "uint8", (None, 1), "", "by value and structure: bit k for reader k + 1"
    ),
    SampleField("coverage", "uint8", GRID, "", "1 where the image has data, unless ignored"),
    SampleField(
        "size_vox", "int32", (3,), "voxel", "z y x: the part of the arrays that is the sample"
    ),
    SampleField(
        "coverage_box", "int16", (6,), "voxel", "z0 y0 x0 z1 y1 x1, half-open, of the covered"
    ),
    SampleField("origin_lps_mm", "float64", (3,), "mm", "centre of voxel (0, 0, 0): x y z in LPS"),
    SampleField(
        "direction", "float64", (9,), "", "ITK's direction matrix, row by row: columns are axes"
    ),
    SampleField("sha256", "uint8", (32,), "", "digest of the sample's arrays"),
    SampleField("num_readers", "uint8", (), "", "number of readers who segmented it"),
    SampleField("reader_bits", "uint8", (), "", "bit k set: reader k + 1 is one of them"),
    SampleField("sample_id", TEXT, (), "", "stable name; for a nodule, its sample_id"),
    SampleField("patient_id", TEXT, (), "", "PatientID"),
    SampleField("data_kind", TEXT, (), "", ", ".join(DATA_KINDS)),
)
"""The fields of every shard. A data set adds its own, or replaces one of the same name."""

CT_IMAGE = SampleField("image", None, f"channel {GRID}", "HU", "CT")
"""Says that the images are in HU. Otherwise, new images are scaled like MR for a network."""

EXPOSURES = "target_exposures"
"""The name of the `exposure_field`."""

TARGET = "target_image"
"""The array into which the image is to be turned. Samples that have one are never resampled."""

CUBE_FIELDS = (
    SampleField("image", "int16", f"channel {GRID}", "HU", "the scan; uncovered: nearest covered"),
    SampleField("center_lps_mm", "float64", (3,), "mm", "the nodule's centre: x y z in LPS"),
    SampleField("native_spacing_mm", "float64", (3,), "mm", "voxel spacing of the series: z y x"),
    SampleField(
        "volume_native_mm3", "float64", BY_READER, "mm3", "each reader's volume on the native grid"
    ),
    SampleField(
        "consensus_native_mm3", "float64", (), "mm3", "the majority's volume on the native grid"
    ),
    SampleField("is_truncated", "bool", (), "", "a reader's mask extends beyond the cube"),
    SampleField("images_uid", TEXT, (), "", "SeriesInstanceUID of the images"),
)
"""The fields of every cube around a nodule, as `quorum.data.samples.cubes` makes it."""

LESION_FIELDS = (
    *CUBE_FIELDS,
    SampleField(
        "diameter_mm",
        unit="mm",
        meaning="mean over the readers of the diameter of a ball with the mask's volume",
    ),
)
"""The fields of a cube from `AnnotatedLesion.from_voxels`."""


def box_field(name: str, meaning: str = "") -> SampleField:
    """Return a field of any number of boxes: z0 y0 x0 z1 y1 x1, half-open, in voxels.

    They follow the image when it is reoriented or resampled.
    """
    return SampleField(name, "float64", (None, 6), "voxel", meaning, is_boxes=True)


def target_fields(num_channels: int) -> tuple[SampleField, ...]:
    """Return the fields of a sample whose `TARGET` has so many channels."""
    return (
        SampleField(TARGET, "float32", f"channel {GRID}", "", "(the file's value - offset) * gain"),
        SampleField(
            "target_scale", "float64", (num_channels, 2), "", "each channel's offset, gain"
        ),
        SampleField("target_units", TEXT, (), "", "each channel's unit, separated by |"),
        SampleField("is_same_contrast", "bool", (), "", "the target has the image's own scale"),
    )


def exposure_field(num_channels: int) -> SampleField:
    """Return the further field of a sample whose `TARGET` has another exposure than its image."""
    return SampleField(EXPOSURES, "float64", (num_channels, 2), "", "each channel's gain, offset")


def has_target(fields: Iterable[SampleField]) -> bool:
    """Return whether these are the fields of images that are to be turned into a `TARGET`."""
    return any(field.name == TARGET for field in fields)


def structure_fields(num_structures: int) -> tuple[SampleField, ...]:
    """Return the fields that describe the masks of a whole image, without its arrays."""
    return (
        SampleField("structure_vox", "int64", (num_structures,), "", "voxels that any reader drew"),
        SampleField(
            "structure_box", "int32", (num_structures, 6), "voxel", "their box; zeros if empty"
        ),
        SampleField("is_lost", "bool", (num_structures,), "", "resampling left none of its voxels"),
        SampleField("is_sparse", "bool", (), "", "its masks are scribbles, or on every few slices"),
    )
