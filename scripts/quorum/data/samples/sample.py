"""A sample as a data set lists it, and as it reads it.

Data sets import this module in dry runs, so it imports nothing slow.
"""

import functools
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, NamedTuple, TypeAlias, cast

from pydantic import TypeAdapter

from quorum.core.data_kinds import (
    DATA_KINDS,
    DataKind,
    label_of,
)
from quorum.core.errors import DropReason, InputError

if TYPE_CHECKING:
    from numpy.typing import ArrayLike

    from quorum.core.arrays import Array, BoolArray, ReaderBits
    from quorum.images.geometry import Geometry
    from quorum.images.instances import Instance
    from quorum.images.label_map import LabelMap
    from quorum.images.sparse_masks import SparseMasks

MAX_READERS = 8
"""Of a data set whose legend names no readers, such as LIDC-IDRI."""

POSITIVE_CLASSES = "positive_classes"
"""The shards' attribute that has `StatedDataSet.positive_classes` as JSON, if there are any."""
WHOLE_SCAN = "whole scan: "
"""Among lesions, this begins the reason of a scan that was dropped before any was listed."""

Covariate: TypeAlias = str | float | bool | None

_NODULE_INFIX = "_nodule"


class ImageSize(NamedTuple):
    """An image's number of voxels and their spacing, along z, y and x."""

    shape_vox: tuple[int, ...]
    spacing_mm: tuple[float, ...]


class Position(NamedTuple):
    """Where a sample is in its series. Rows and columns are those of the series' slices."""

    center_z_mm: float
    min_z_mm: float
    max_z_mm: float
    min_row: float
    max_row: float
    min_column: float
    max_column: float


@dataclass(frozen=True)
class ListedSample:
    """What is known of a sample before its image is read: a row of the table `listed_samples`."""

    sample_id: str
    patient_id: str
    """All samples of a patient are in the same shard, and in the same part of the split."""
    recipe: object = None
    """What else is needed to read it, such as a path: a dataclass of plain values.

    Another machine may make the sample, so this is stored as JSON. Read it with `recipe_as`.
    """
    category: str | None = None
    """Its class, or several separated by |. In tables, this is the column `class`."""
    strata: str | None = None
    """What the split is balanced by, separated by |; None for the class."""
    published_part: str | None = None
    """Its part of a published split. `test` and folds (`fold0`, ...) are kept."""
    series_uids: tuple[str, ...] = ()
    """The DICOM series that it needs. In tables, this is the column `images`."""
    mask_uids: tuple[str, ...] = ()
    """The series of DICOM SEG or RTSTRUCT to download with them."""
    position: Position | None = None
    """Where it is in its first series; None if it is the whole series."""
    covariates: Mapping[str, Covariate] = field(default_factory=dict)
    """Other values, to compare subgroups by or to form sites."""
    dropped: DropReason | None = None
    """Why it can't be made, if that is already known."""
    is_unsegmented: bool = False
    """Whether it is known to have no mask. If none has one, the grid suits a classifier."""
    is_sparse: bool = False
    """Whether its masks are known to be sparse, so that it can be learned from, but not scored."""
    is_private: bool = False
    """Whether its ids are a hospital's. They are then replaced by pseudonyms."""
    original_patient_id: str | None = None
    """The ID behind a pseudonym. The split follows it, and so doesn't depend on the key."""
    is_listed_later: bool = False
    """Whether only an index knows it so far. It is listed again from the downloaded files.

    A scan may then turn into several samples, which are named by `nodule_id`.
    """
    duplicate_group: int | None = None
    """A number that all duplicates of an image share. They stay in one part of the split."""
    files_digest: str | None = None
    """A digest of the content of its `editable_files`, which the rule list_samples adds."""
    image_digest: str | None = None
    """The same for its `image_files`, by which it is recognised under another name."""

    @property
    def is_fully_labelled(self) -> bool:
        """Whether it has masks that can score a model, as far as is known."""
        return not (self.is_sparse or self.is_unsegmented or self.dropped)

    def recipe_as[RecipeT](self, recipe_type: type[RecipeT]) -> RecipeT:
        """Return the recipe as the class that the data set listed it with."""
        if type(self.recipe) is recipe_type:
            return self.recipe
        # After a round trip through JSON, it is plain values, from which the class is rebuilt.
        return cast(RecipeT, _type_adapter(cast(type, recipe_type)).validate_python(self.recipe))


@dataclass(frozen=True, eq=False)
class Sample:
    """An image with its readers' masks and its labels. In 2D, z has the length 1."""

    sample_id: str
    patient_id: str
    image: Array
    """Integers or floats, (channel, z, y, x)."""
    masks: LabelMap | None = None
    """Every reader's mask of every structure; None if nobody segmented it."""
    num_readers: int = 0
    coverage: Array | None = None
    """Where the image has data: bool or uint8, (z, y, x); None for everywhere."""
    geometry: Geometry | None = None
    """None for a photograph, whose pixels have no physical size."""
    data_kind: DataKind = "scan"
    labels: Mapping[str, ArrayLike] = field(default_factory=dict)
    """A value for each of the data set's fields: a class, boxes, an age, further arrays."""
    reader_bits: int = 0
    """Bit k is set if reader k + 1 segmented it. By default, the first `num_readers` did."""
    drawn_by: tuple[int, ...] = ()
    """Like `reader_bits`, for each structure: 0 if it is unlabelled. By default, `reader_bits`."""
    ignored: BoolArray | None = None
    """Voxels (z, y, x) that a network may see, but that count in neither loss nor scores."""
    is_sparse: bool = False
    """Whether its masks are scribbles, or on every few slices. The other voxels are `ignored`."""
    lost_channels: tuple[str, ...] = ()
    """The channels that lost the values of their files, by rounding or clipping."""
    repairs: str | None = None
    """What was repaired in its series, such as gaps or duplicate slices."""
    instances: Mapping[int, Sequence[Instance]] = field(default_factory=dict)
    """If the legend has an `object_kind`: the objects of each reader, counted from 0."""

    def __post_init__(self) -> None:
        if not self.reader_bits:
            object.__setattr__(self, "reader_bits", (1 << self.num_readers) - 1)

    def readers_of(self, structure: int) -> int:
        """Return the bits of the readers who drew a structure, counted from 0."""
        return self.drawn_by[structure] if self.drawn_by else self.reader_bits

    @property
    def readers(self) -> ReaderBits | None:
        """The `masks` as one array (structure, z, y, x). That suits few structures."""
        return None if self.masks is None else self.masks.to_readers()

    @property
    def sparse_masks(self) -> SparseMasks | None:
        """The `masks` with their unlabelled voxels; None unless they are sparse."""
        from quorum.images.sparse_masks import SparseMasks

        if not self.is_sparse or self.masks is None or self.ignored is None:
            return None
        return SparseMasks(self.masks, self.ignored)

    @property
    def shape_vox(self) -> tuple[int, ...]:
        """The image's size along z, y, x."""
        return tuple(self.image.shape[1:])

    @property
    def grid(self) -> Geometry:
        """Its `geometry` or, for a photograph, that of pixels of size 1."""
        from quorum.images.geometry import Geometry

        return self.geometry or Geometry.regular(self.shape_vox, (1, 1, 1))

    @property
    def spacing_mm(self) -> tuple[float, ...]:
        """The voxels' spacing along z, y, x; 1 if pixels have no physical size."""
        return self.grid.spacing_mm


def nodule_id(scan_id: str, number: int) -> str:
    """Return the id of a nodule that is only found once its scan has been downloaded."""
    return f"{scan_id}{_NODULE_INFIX}{number}"


def listed_id(sample_id: str, listed_ids: Container[str]) -> str:
    """Return the id under which a sample was listed: its own, or its scan's if it is a nodule."""
    scan_id = sample_id.rpartition(_NODULE_INFIX)[0]
    is_nodule_of_listed_scan = sample_id not in listed_ids and scan_id in listed_ids
    return scan_id if is_nodule_of_listed_scan else sample_id


def common_kind(kinds: Iterable[str], paths: Iterable[str | Path]) -> DataKind | Literal["empty"]:
    """Return the one kind of data that labels a set of samples, and all that is made from them.

    It is the least real of their kinds: the first in `DATA_KINDS`. Without samples, it is "empty".

    Args:
        kinds: Each sample's `data_kind`.
        paths: Their shards, for the error message.

    Raises:
        InputError: If simulated and real images are mixed.
    """
    distinct_kinds = set(kinds)
    if not distinct_kinds:
        return "empty"
    if len({label_of(kind).is_simulated for kind in distinct_kinds}) > 1:
        raise InputError(
            f"the files of preprocessed images {', '.join(map(str, paths))} mix simulated and real "
            "images",
            "either only simulated or only real images in one results folder",
            "give each data set a results folder of its own, for example with --config "
            "'pathvars={results: other}'",
        )
    return next(kind for kind in DATA_KINDS if kind in distinct_kinds)


@functools.cache
def _type_adapter(recipe_type: type) -> TypeAdapter[Any]:
    return TypeAdapter(recipe_type)
