"""Load a stated case: its image, its masks and its target, each when it is first needed."""

import functools
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from quorum.cases.case import FolderCase
from quorum.cases.grids import CaseGrid
from quorum.cases.reading import (
    CaseImage,
    CaseMasks,
    open_scans,
    read_channels,
    read_grid,
    read_masks,
    repairs_of,
)
from quorum.cases.targets import read_target
from quorum.images.scans import Scan, ScanIndex


@dataclass(frozen=True, eq=False)
class LoadedCase:
    """A case's content. Each part is read once, and raises `Dropped` if its files are unusable."""

    case: FolderCase
    root: Path
    scans: Sequence[Scan]
    """Its DICOM series, if any."""

    @functools.cached_property
    def grid(self) -> CaseGrid:
        """The grid of its image and masks. Only headers are read."""
        return read_grid(self.case, self.scans)

    @functools.cached_property
    def image(self) -> CaseImage:
        """All of its channels, in the units of their files."""
        return read_channels(self.case, self.root, self.scans)

    @functools.cached_property
    def masks(self) -> CaseMasks:
        """Every reader's masks. The image isn't decoded for them."""
        return read_masks(self.case, self.root, self.scans)

    @functools.cached_property
    def target(self) -> CaseImage:
        """The image into which its image is to be turned, on the same grid."""
        return read_target(self.case, self.root, self.image.geometry)

    @property
    def repairs(self) -> str | None:
        """What the checks of its series repaired or noted, if anything."""
        return repairs_of(self.scans)


def load_case(case: FolderCase, root: Path, checked: ScanIndex | None = None) -> LoadedCase:
    """Open a case of a `StatedDataSet`.

    Args:
        case: What to load.
        root: The data set's.
        checked: The DICOM series that an earlier step has checked. Others are checked now.

    Raises:
        Dropped: If one of its series is unusable.
    """
    return LoadedCase(case, root, open_scans(case, root, checked))
