"""A case: one image of a folder, with its masks and all that is needed to read them."""

from dataclasses import dataclass, field
from itertools import chain
from pathlib import Path
from typing import Literal, TypeAlias

from quorum.core.data_kinds import DataKind
from quorum.core.errors import DropReason
from quorum.images.folder.declarations import instances_file
from quorum.images.folder.settings import FolderSettings
from quorum.images.legend import Legend
from quorum.images.tiff_files import side_files
from quorum.images.volume_files import detached_data_files

Boxes: TypeAlias = list[list[float]]
"""(n, 6): z0 y0 x0 z1 y1 x1, half-open, in voxels."""
CaseLabel: TypeAlias = str | int | float | Boxes

ONLY_READER = "reader"
"""The name of a reader whom the files don't name."""


@dataclass(frozen=True)
class FolderQuery:
    """A folder, and how to interpret it."""

    root: Path
    settings: FolderSettings = field(default_factory=FolderSettings)
    needs_images: bool = True
    """Whether masks without an image are excluded."""
    trusts_patient_ids: bool = False
    """Whether all DICOM files may be one patient's, as in a shard of a public collection."""


@dataclass(frozen=True)
class MaskSource:
    """Where a reader's mask of a structure is stored. Several for one mask are merged.

    A layout leaves `reader` and `structure` empty where names don't tell. The description fills
    them in.
    """

    path: str
    reader: str = ""
    structure: str = ""
    values: tuple[int, ...] | None = None
    """Its labels, or its segments' numbers; None for all but the background."""
    layer: int = 0
    coding: Literal["labels", "colours", "SEG", "RTSTRUCT"] = "labels"
    """With `colours`, a palette's colours count instead of its indices."""
    repeat: str = ""
    """Which of a reader's several drawings it is; see `Legend.repeats`."""

    @property
    def is_dicom(self) -> bool:
        """Whether it is in a SEG or RTSTRUCT file."""
        return self.coding in ("SEG", "RTSTRUCT")


@dataclass(frozen=True)
class Case:
    """One image of a folder, in plain values, so that it can be sent to another job as JSON."""

    name: str
    patient: str
    images: tuple[str, ...] = ()
    """One file with all channels, or one per channel. If `is_series`, one series' UID each."""
    series_files: tuple[tuple[str, ...], ...] = ()
    """If the images are DICOM series: the files of each, relative to the root."""
    masks: tuple[MaskSource, ...] = ()
    """A reader who has none for a structure didn't draw it. That differs from an empty mask."""
    legend: Legend = field(default_factory=Legend)
    channel_names: tuple[str, ...] = ()
    """What its own files call its channels, such as `t1`, or DICOM's modality."""
    spacing_mm: tuple[float, float, float] | None = None
    """The spacing (z, y, x) to use if its files have none."""
    category: str | None = None
    """The image's class."""
    published_part: str | None = None
    labels: dict[str, CaseLabel] = field(default_factory=dict)
    """Other values that are known, by name."""
    data_kind: DataKind = "scan"
    dropped: DropReason | None = None

    @property
    def is_series(self) -> bool:
        """Whether the images are DICOM series."""
        return bool(self.series_files)

    @property
    def mask_files(self) -> list[str]:
        """The files of its masks, each once."""
        return list(dict.fromkeys(mask.path for mask in self.masks))

    def all_files(self) -> list[str]:
        """Return the files, and the series' UIDs, of its images and masks."""
        return [*chain.from_iterable(self.series_files), *self.images, *self.mask_files]

    def files_on_disk(self, root: Path) -> list[Path]:
        """Return the files that it is read from. `series_files` are relative to `root`."""
        slices = [root / path for path in chain.from_iterable(self.series_files)]
        images = () if self.is_series else self.images
        paths = [Path(path) for path in (*images, *self.mask_files)]
        others = [file for path in paths for file in detached_data_files(path) + side_files(path)]
        others += filter(Path.is_file, (instances_file(Path(path)) for path in self.mask_files))
        return slices + paths + others
