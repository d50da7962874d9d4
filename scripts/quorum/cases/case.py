"""A case: one image of a folder, with its masks and all that is needed to read them."""

import math
import os
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from itertools import chain
from pathlib import Path
from typing import Literal, NamedTuple, TypeAlias

from quorum.cases.instance_files import instances_file
from quorum.cases.soft_masks import SoftMaskThreshold
from quorum.core.data_kinds import DataKind
from quorum.core.errors import Dropped, DropReason
from quorum.images.legend import Channel, Legend
from quorum.images.points import Point
from quorum.images.suffixes import IMAGE_SUFFIXES
from quorum.names.findings import split_findings

CaseLabel: TypeAlias = str | int | float
Coding: TypeAlias = Literal["labels", "colours", "SEG", "RTSTRUCT", "boxes", "correction"]
BoxVox: TypeAlias = tuple[tuple[int, int], ...]
"""The start and the stop of a box along z, y and x."""

ONLY_READER = "reader"
"""The name of a reader whom the files don't name."""
IGNORED_SEGMENT = "ignored voxels"
"""The segment of a correction that is neither a structure nor background."""
NO_POINTS = "no points"
"""Why a scan is excluded that a table of points doesn't name."""


@dataclass(frozen=True)
class MaskSource:
    """Where a reader's mask of a structure is stored. Several for one mask are merged.

    Where the table of files has no `reader` or `structure`, the description fills them in.
    """

    path: str
    reader: str = ""
    structure: str = ""
    values: tuple[int, ...] | None = None
    """Its labels, or its segments' numbers; None for all but the background."""
    layer: int = 0
    coding: Coding = "labels"
    """With `colours`, a palette's colours count instead of its indices."""
    repeat: str = ""
    """Which of a reader's several drawings it is; see `Legend.repeats`."""
    segment: str = ""
    """The name that its file gives it; empty if it stands for the whole file."""
    cut: SoftMaskThreshold | None = None
    """How its soft values become labels, if it has such."""
    is_model: bool = False
    """Whether it is a model's. That may have labels of no structure, and can't ignore voxels."""
    is_numbered: bool = False
    """Whether each of its labels, outlines or segments is an object of its own.

    Among instances, each connected component is one otherwise.
    """
    boxes: tuple[BoxVox, ...] = ()
    """With the coding `boxes`: its boxes. It has no `path` if the lack of a file says "none"."""

    @property
    def reading(self) -> str:
        """Its name among `Legend.readers`: the reader's, with the repeat if there is one."""
        reader = self.reader or ONLY_READER
        return f"{reader}, repeat {self.repeat}" if self.repeat else reader

    @property
    def is_dicom(self) -> bool:
        """Whether it is in a SEG or RTSTRUCT file."""
        return self.coding in ("SEG", "RTSTRUCT")

    @property
    def is_correction(self) -> bool:
        """Whether it replaces its reader's other sources of its structure; see `corrections`."""
        return self.coding == "correction"

    @property
    def is_label_file(self) -> bool:
        """Whether it is in a label map, or in outlines that are drawn as one."""
        return self.coding in ("labels", "colours")


class UnusableMask(NamedTuple):
    """A mask file that can't be used. An empty `structure` stands for all."""

    path: str
    reader: str
    structure: str
    reason: str
    detail: str


class Exposure(NamedTuple):
    """How much brighter a target is than its image: it has `gain * value + offset`."""

    gain: float
    offset: float


@dataclass(frozen=True)
class TargetImage:
    """The image into which a case's image is to be turned. The files are as in `FolderCase`."""

    images: tuple[str, ...]
    series_files: tuple[tuple[str, ...], ...] = ()
    channel_names: tuple[str, ...] = ()
    channels: tuple[Channel, ...] = ()
    """The names and units that the channels of all targets have."""
    is_same_contrast: bool = False
    """Whether the images differ from their targets only in fine detail, such as noise."""
    exposures: tuple[Exposure, ...] = ()
    """Each channel's, if they also differ in that."""


@dataclass(frozen=True)
class FolderCase:
    """One image of a folder, in plain values, so that it can be sent to another job as JSON."""

    name: str
    patient: str
    images: tuple[str, ...] = ()
    """One file with all channels, or one per channel; a frame of a loop has a `frame_path`.

    If `is_series`, one series' UID each, with a `volume_name` if it holds several volumes.
    """
    series_files: tuple[tuple[str, ...], ...] = ()
    """If the images are DICOM series: the files of each, relative to the root."""
    instance_uid: str = ""
    """If its image is a single DICOM file, such as an X-ray: that file's SOPInstanceUID."""
    masks: tuple[MaskSource, ...] = ()
    """A reader who has none for a structure didn't draw it. That differs from an empty mask."""
    target_image: TargetImage | None = None
    field_of_view: str | None = None
    """A mask file outside of which all voxels are ignored."""
    skips_slices: bool = False
    """Whether a reader was found to have left slices out. These count as unlabelled."""
    unusable: tuple[UnusableMask, ...] = ()
    """The mask files that were taken out of `masks`, and why."""
    legend: Legend = field(default_factory=Legend)
    channel_names: tuple[str, ...] = ()
    """What its own files call its channels, such as `t1`, or DICOM's modality."""
    mask_image: str = ""
    """The one of its `images` that mask files were drawn on, if the user has said so."""
    spacing_mm: tuple[float, float, float] | None = None
    """The spacing (z, y, x) to use along the axes for which its files have none."""
    category: str | None = None
    """The image's class."""
    published_part: str | None = None
    labels: dict[str, CaseLabel] = field(default_factory=dict)
    """Other values that are known, by name."""
    acquisition: dict[str, list[float | str]] = field(default_factory=dict)
    """Its size, spacing, format, site and scanner, for the shortcut baseline."""
    data_kind: DataKind = "scan"
    dropped: DropReason | None = None
    assumptions: tuple[str, ...] = ()
    """For a new image: what had to be assumed about its files, as warnings."""
    points_lps_mm: tuple[Point, ...] = ()
    """For a new image: where to segment, if the model doesn't detect."""

    @property
    def is_series(self) -> bool:
        """Whether the images are DICOM series."""
        return bool(self.series_files)

    @property
    def dicom_2d(self) -> str:
        """The path of its image if that is a 2D DICOM image or a loop; otherwise empty."""
        is_file = self.images and not self.is_series
        return (
            self.images[0]
            if is_file and not self.images[0].lower().endswith(IMAGE_SUFFIXES)
            else ""
        )

    @property
    def mask_files(self) -> list[str]:
        """The files of its masks, each once."""
        return list(dict.fromkeys(mask.path for mask in self.masks if mask.path))

    @property
    def readers(self) -> list[str]:
        """Those who have a mask of it."""
        return list(dict.fromkeys(mask.reader for mask in self.masks))

    @property
    def target_case(self) -> FolderCase:
        """Its `target_image` as a case of its own, which can be read like any image."""
        assert self.target_image
        return FolderCase(
            self.name,
            self.patient,
            self.target_image.images,
            self.target_image.series_files,
            legend=Legend(self.target_image.channels),
            channel_names=self.target_image.channel_names,
            spacing_mm=self.spacing_mm,
            data_kind=self.data_kind,
        )

    def target(self, names: Sequence[str]) -> list[float]:
        """Return for each class or finding 1 if the case has it, 0 if not, and nan if unknown."""
        if self.category:
            return [float(name in split_findings(self.category)) for name in names]
        answers = (self.labels.get(name) for name in names)
        return [answer if isinstance(answer, float) else math.nan for answer in answers]

    def without_labels(self, findings: Sequence[str]) -> FolderCase:
        """Return the case with an unknown class, and unknown findings."""
        unknown: dict[str, CaseLabel] = dict.fromkeys(findings, math.nan)
        if self.category:
            unknown["class"] = ""
        return replace(self, category=None, labels=self.labels | unknown)

    def without_file(self, path: str, fault: Dropped) -> FolderCase:
        """Return the case with a mask file moved from `masks` to `unusable`."""
        unusable = dict.fromkeys(
            UnusableMask(path, mask.reading, mask.structure, fault.reason, fault.detail)
            for mask in self.masks
            if mask.path == path
        )
        masks = tuple(mask for mask in self.masks if mask.path != path)
        return replace(self, masks=masks, unusable=(*self.unusable, *unusable))

    def is_unusable(self, reader: str, structure: str) -> bool:
        """Return whether a reader's mask of a structure is in an unusable file, wholly or in part.

        A reader's objects only count together, whatever their classes.
        """
        return any(
            file.structure in ("", structure) or self.legend.object_kind
            for file in self.unusable
            if file.reader == reader
        )

    def require_a_usable_mask(self) -> None:
        """Raise `Dropped` if the case had masks, but nothing is left to learn or compare."""
        if self.unusable and not (self.masks or self.category or self.target_image):
            raise Dropped(self.unusable[0].reason, self.unusable[0].detail)

    def all_files(self) -> list[str]:
        """Return the files, and the series' UIDs, of its images, masks and target."""
        slices = chain.from_iterable(self.series_files)
        files = [*slices, *self.images, *self.mask_files, *filter(None, [self.field_of_view])]
        return files + (self.target_case.all_files() if self.target_image else [])

    def files_on_disk(self, root: Path) -> list[Path]:
        """Return the files that it is read from. `series_files` are relative to `root`."""
        # These import the readers of all formats, which the steps after make_samples don't need.
        from quorum.cases.outlines import file_of
        from quorum.images.tiff_files import side_files
        from quorum.images.volume_files import detached_data_files

        slices = [root / path for path in chain.from_iterable(self.series_files)]
        images = () if self.is_series else self.images
        files = filter(None, (*images, *self.mask_files, self.field_of_view))
        paths = [Path(path) for path in dict.fromkeys(map(file_of, files))]
        others = [file for path in paths for file in detached_data_files(path) + side_files(path)]
        others += filter(os.path.isfile, (instances_file(Path(path)) for path in self.mask_files))
        others += self.target_case.files_on_disk(root) if self.target_image else []
        return slices + paths + others
