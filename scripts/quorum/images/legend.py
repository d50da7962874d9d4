"""What the numbers in images and masks stand for. Samples and trained models carry this along."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Literal, TypeAlias

_Vector: TypeAlias = tuple[float, float, float]
Plane: TypeAlias = tuple[_Vector, _Vector, _Vector]
"""Where the axes z, y and x of some slices point, each as an LPS vector; z runs across them."""

ObjectKind: TypeAlias = Literal["instances", "boxes"]
"""How readers marked objects one by one: each with a mask of its own, or with a box."""
BoxUnits: TypeAlias = Literal["pixels", "voxels", "fractions", "percent", "lps_mm", "ras_mm"]
"""What the coordinates of boxes count. Fractions and percent refer to the image's size."""

LABELS_PER_CLASS = 2
"""A segmenter learns a class of objects as its borders and its cores; see `quorum.images.cores`."""

UNNAMED_STRUCTURE = "roi"
"""The name of the only structure of a data set that doesn't name it."""

# ASSUME: 2D images show the same field of view if nearly all sides are within this factor of the
# median's.
MAX_RESIZE_RATIO = 3

# ASSUME: this many structures make an atlas, in which no single one counts for much (choice).
MIN_ATLAS_STRUCTURES = 20

HU = "HU"
EIGHT_BIT = "8-bit"
"""The unit of photographs: 0 is black, and 255 white."""
RELATIVE = "relative"
"""The unit of values that are only comparable within an image, as in MR."""
ABSOLUTE = "absolute"
"""A physical unit without a name. Like SUV, it means the same in all images."""
SUV = "SUV"
"""PET's standardised uptake value, by body weight [g/ml]."""
SUV_MAGNITUDE = 10.0
"""The `Channel.magnitude` of PET that is converted to SUV."""
_MAX_SUV_MAGNITUDE = 100

COLOURS = ("red", "green", "blue")
"""The names of a colour photograph's channels."""

FIRST_COLOUR = 1 << 24
"""In a coloured mask, the colour 0xRRGGBB has the label `FIRST_COLOUR + 0xRRGGBB`."""


@dataclass(frozen=True)
class Channel:
    """One channel of a data set's images."""

    name: str
    unit: str
    """`HU`, `EIGHT_BIT`, `RELATIVE`, or any physical unit, such as SUV."""
    magnitude: float = 1.0
    """For a physical unit: the power of ten next to an image's highest value."""
    has_air: bool | None = None
    """Whether the images have the negative values of air in CT; None if only some do."""
    has_fat: bool = True
    """For HU: whether all images have values as low as fat's. A CT of only the brain doesn't."""
    name_in_file: str = ""
    """What the files call it, if they hold several channels, and that isn't its `name`.

    For a DICOM series of several volumes, it is the name of the volume, such as `b1000`.
    """
    has_bright_spots: bool = False
    """For one of several relative channels: whether a few voxels far outshine the others.

    These then don't count for an image's scale, and the samples are stored without rounding.
    """

    @property
    def is_physical(self) -> bool:
        """Whether it has a physical unit other than HU."""
        return self.unit not in (HU, EIGHT_BIT, RELATIVE)

    @property
    def is_suv(self) -> bool:
        """Whether it is in SUV, so that a PET series must be converted for it.

        Values in the thousands were only called SUV. A model of those needs the files' own values.
        """
        return self.unit.upper() == SUV and self.magnitude <= _MAX_SUV_MAGNITUDE


@dataclass(frozen=True)
class Structure:
    """Something that readers segmented."""

    name: str
    values: tuple[int, ...] = ()
    """Its labels in the masks; empty if it is known by its name, or by being the only one."""
    label: int = 1
    """The value that it gets in a new label map."""
    is_invented: bool = False
    """Whether only a model uses its label. Where it does, the readers' masks are empty."""
    is_lesion: bool | None = None
    """Whether each of its connected components is an object of its own; None if nobody decided."""

    @property
    def has_own_name(self) -> bool:
        """Whether the user named it. Other names change when a label is added, or named."""
        return self.name not in (UNNAMED_STRUCTURE, label_name(self.label))


@dataclass(frozen=True)
class Legend:
    """The channels, structures and readers of a data set. Each is empty if it isn't known."""

    channels: tuple[Channel, ...] = ()
    structures: tuple[Structure, ...] = ()
    readers: tuple[str, ...] = ()
    """One name per reading. A reader who drew the cases twice has two, such as `ann, repeat 2`."""
    background: tuple[int, ...] = (0,)
    """The masks' values outside of all structures."""
    ignored: tuple[int, ...] = ()
    """The masks' values where nothing is known."""
    has_skipped_slices: bool = False
    """Whether the empty slices between labelled ones are unlabelled, rather than background."""
    has_spacing: bool | None = None
    """Whether the size of the images' pixels is known."""
    planes: tuple[Plane, ...] = ()
    """The typical planes of the images' slices; none if they are nearly isotropic volumes."""
    common_size_px: tuple[int, int] | None = None
    """For 2D images that are resized alike: the height and width that each is taken to have."""
    repeats: dict[str, tuple[str, str]] = field(default_factory=dict)
    """The reader and the repeat behind each name in `readers` that is a repeated reading."""
    image_patterns: dict[str, str] = field(default_factory=dict)
    """The user's patterns of the images' paths, each with its fixed channel or else empty.

    New images are looked for with them. See `cases.patterns.reusable_patterns`.
    """
    positive_class: str | None = None
    """The positive one of two classes, if the user has named it."""
    grid_channel: str = ""
    """The channel on whose grid most masks were drawn; empty for the first."""
    registers_channels: bool = False
    """Whether the other channels are rigidly aligned with the one that gives the grid."""
    has_numbered_channels: bool = False
    """Whether each channel is a file that has only a number for it, such as `_0001`."""
    identical_channels: tuple[tuple[int, ...], ...] | None = None
    """The groups of channels that are the same in some image, counted from 0; None if unknown."""
    findings: tuple[str, ...] = ()
    """The labels that take the place of a class: 1 with a finding, 0 without, nan if unknown."""
    object_kind: ObjectKind | None = None
    """If readers marked objects one by one. The structures are then their classes, and lesions."""
    is_stated_organ: bool = False
    """Whether there is only one structure, and the user stated that it is no lesion."""

    @property
    def has_disjoint_labels(self) -> bool:
        """Whether each structure has labels of its own in a label map, so that none overlap."""
        values = [value for structure in self.structures for value in structure.values]
        have_values = all(structure.values for structure in self.structures)
        return bool(values) and have_values and len(set(values)) == len(values)

    @property
    def lesions(self) -> tuple[str, ...]:
        """The names of the structures that are lesions, and not organs or vessels."""
        return tuple(structure.name for structure in self.structures if structure.is_lesion)

    def channels_or_numbered(self, num_channels: int, unit: str) -> tuple[Channel, ...]:
        """Return the channels. If they aren't known, so many are numbered, and get this unit."""
        numbered = (Channel(f"channel {number}", unit) for number in range(num_channels))
        return self.channels or tuple(numbered)

    def reader_name(self, index: int) -> str:
        """Return the name of a reader, counted from 0; `reader 1` and so on without one."""
        return self.readers[index] if index < len(self.readers) else f"reader {index + 1}"

    def reader_number(self, name: str) -> int:
        """Return the number of a `reader_name`, counted from 1."""
        if name in self.readers:
            return self.readers.index(name) + 1
        return int(name.removeprefix("reader "))

    def reader_of(self, name: str) -> str:
        """Return whose reading a `reader_name` is."""
        return self.repeats[name][0] if name in self.repeats else name

    def first_readings(self, indices: Iterable[int]) -> list[int]:
        """Return those of some readings, counted from 0, that are the first of their reader.

        A reader's later readings aren't further opinions, so they don't count as other readers.
        """
        first_by_reader: dict[str, int] = {}
        for index in indices:
            first_by_reader.setdefault(self.reader_of(self.reader_name(index)), index)
        return list(first_by_reader.values())


def are_colours(channels: Sequence[Channel]) -> bool:
    """Return whether some channels are those of a colour image, which share one scale."""
    return tuple(channel.name for channel in channels) == COLOURS


def labels_per_structure(kind: ObjectKind | None) -> int:
    """Return how many labels a segmenter learns for each structure of a data set."""
    return LABELS_PER_CLASS if kind else 1


def format_label(label: int) -> str:
    """Return a label as users write it: `2`, or `#ff0000` for a colour."""
    return f"#{label - FIRST_COLOUR:06x}" if label >= FIRST_COLOUR else str(label)


def label_name(label: int) -> str:
    """Return the name of a structure that is only known by its label."""
    return f"colour {format_label(label)[1:]}" if label >= FIRST_COLOUR else f"label {label}"


def colour_label(red: int, green: int, blue: int) -> int:
    """Return the label of a colour. That of a grey is its level."""
    return red if red == green == blue else FIRST_COLOUR + (red << 16 | green << 8 | blue)
