"""A sample: an image, its readers' masks, and the values that the data set knows of it."""

from dataclasses import dataclass, field
from typing import Any, NamedTuple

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
