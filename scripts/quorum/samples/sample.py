"""A sample: an image, its readers' masks, and the values that the data set knows of it."""

from dataclasses import dataclass, field
from typing import Any, NamedTuple

from quorum.core.errors import InputError

# phantom: simulated; scan: a full real image; cut_out: cut out around the readers' annotations;
# pasted: real nodules in lungs where they didn't grow.
DATA_KINDS = ("phantom", "pasted", "cut_out", "scan")
GRID = "z y x"  # the shape of an array with one value per voxel
BOXES = (None, 6)  # any number of boxes: z0 y0 x0 z1 y1 x1, half-open, in voxels
TEXT = "text"


class Field(NamedTuple):
    """A value that every sample has, stored as a dataset of the shard.

    `shape` is GRID for an array, BOXES for boxes, otherwise that of one sample's value: () for a
    number or text. `dtype` is numpy's name or TEXT.
    """

    name: str
    dtype: str | None = "float64"
    shape: Any = ()
    unit: str = ""
    meaning: str = ""

    @property
    def is_array(self) -> bool:
        """Whether it is an array on the sample's grid; all other fields are columns."""
        return isinstance(self.shape, str)


# Fields of every shard; data sets add their own.
FIELDS = (
    Field("image", None, f"channel {GRID}", "", "uncovered voxels repeat the nearest covered one"),
    Field("readers", "uint8", f"structure {GRID}", "", "bit k set: inside reader k + 1's outline"),
    Field("coverage", "uint8", GRID, "", "1 where the image has data"),
    Field("size_vox", "int32", (3,), "voxel", "z y x: the part of the arrays that is the sample"),
    Field("coverage_box", "int16", (6,), "voxel", "z0 y0 x0 z1 y1 x1, half-open, of the covered"),
    Field("origin_lps_mm", "float64", (3,), "mm", "centre of voxel (0, 0, 0): x y z in LPS"),
    Field("direction", "float64", (9,), "", "ITK's direction matrix, row by row: columns are axes"),
    Field("sha256", "uint8", (32,), "", "digest of the sample's arrays"),
    Field("num_readers", "uint8", (), "", "number of readers who outlined it"),
    Field("reader_bits", "uint8", (), "", "bit k set: reader k + 1 is one of them"),
    Field("sample_id", TEXT, (), "", "stable name; for a nodule, its sample_id"),
    Field("patient_id", TEXT, (), "", "PatientID"),
    Field("data_kind", TEXT, (), "", "phantom, scan, cut_out or pasted"),
)


@dataclass
class Sample:
    """An image with its annotations; arrays are (channel, z, y, x), with z = 1 in 2D."""

    sample_id: str
    patient_id: str
    image: Any  # integer or float (channel, z, y, x)
    # uint8 (structure, z, y, x), bit k is reader k + 1; default: one structure, not annotated
    readers: Any = None
    num_readers: int = 0
    coverage: Any = None  # bool or uint8 (z, y, x): where the image has data; default: everywhere
    geometry: Any = None  # as from `read_image`; default: a photograph with a pixel spacing of 1
    data_kind: str = "scan"  # one of DATA_KINDS
    # The data set's own fields by name: a class, boxes, an age, further arrays.
    labels: dict = field(default_factory=dict)
    reader_bits: int = 0  # bit k: reader k + 1 outlined it; by default, the first num_readers did
    repairs: str | None = None  # of its series, such as gaps or copies of slices

    def __post_init__(self):
        """Number the readers, unless the data set did."""
        self.reader_bits = self.reader_bits or (1 << self.num_readers) - 1

    @property
    def shape_vox(self) -> tuple:
        """The image's size, (z, y, x)."""
        return tuple(self.image.shape[1:])

    @property
    def spacing_mm(self) -> tuple:
        """Voxel spacing along z, y, x; 1 if pixels have no physical size."""
        return (1.0, 1.0, 1.0) if self.geometry is None else tuple(self.geometry.spacing_mm)


def common_kind(kinds, paths) -> str:
    """Return the data_kind for tables made from these samples; `empty` without any."""
    found = set(kinds)
    if "phantom" in found and len(found) > 1:
        raise InputError(
            f"the shards {', '.join(map(str, paths))} mix phantoms with real images",
            "only one of the two",
            "keep the results of each source in a separate folder",
        )
    return next(kind for kind in DATA_KINDS if kind in found) if found else "empty"
