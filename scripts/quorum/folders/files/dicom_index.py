"""The headers of all DICOM files in a folder."""

import functools
import os
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import pandas as pd

from quorum.core.stand_ins import hide
from quorum.core.walking import UnusedFile, is_hidden
from quorum.folders.file_table import FolderQuery
from quorum.folders.files.dicom_identifiers import list_identifiers
from quorum.images.dicom.image_kinds import is_cross_section
from quorum.images.dicom.search import OTHER_MODALITY, DicomFile
from quorum.images.local_files import DAMAGE_REASONS

# Unused files that nobody misses.
_HARMLESS_REASONS = (OTHER_MODALITY, "same instance twice")


@dataclass(frozen=True, eq=False)
class DicomIndex:
    """The DICOM files below a folder."""

    images: pd.DataFrame
    """The images' rows of the table `files`."""
    masks: pd.DataFrame
    """The rows of SEG and RTSTRUCT files."""
    files: Mapping[str, DicomFile]
    """The headers of both, by path."""
    unused: Sequence[UnusedFile]

    @functools.cached_property
    def uid_of(self) -> dict[str, str]:
        """By path, the series that an image belongs to, or that a mask names."""
        rows = (row for table in (self.images, self.masks) for row in table.itertuples())
        return {row.path: row.series_uid for row in rows}

    @functools.cached_property
    def series(self) -> dict[str, list[DicomFile]]:
        """The images' files, by their series."""
        series = defaultdict(list)
        for path in self.images["path"]:
            series[self.uid_of[path]].append(self.files[path])
        return dict(series)

    def lost_images(self, root: Path) -> list[UnusedFile]:
        """Return the DICOM files that couldn't be used, and that someone may miss.

        Files in the folder of a volume aren't among them: a damaged slice shows as a gap instead.
        """
        series_folders = {
            os.path.dirname(file.path)
            for files in self.series.values()
            for file in files
            if len(files) > 1 and file.frames and is_cross_section(file.frames[0])
        }
        return [
            file
            for file in self.unused
            if _is_lost_image(root, file) and os.path.dirname(file.path) not in series_folders
        ]


def index_folder(query: FolderQuery) -> DicomIndex:
    """Return the headers of all files below a folder, as they were when a query first asked.

    From here on, no message shows the folder's identifiers.
    """
    files, unused, dicom_files = query.read_index(query.root)
    images = files[files["kind"] == "dicom"]
    hide(list_identifiers(images, query.root))
    return DicomIndex(images, files[files["kind"] == "mask"], dicom_files, unused)


def _is_lost_image(root: Path, file: UnusedFile) -> bool:
    """Return whether an unused file is missed: one named .dcm, or a damaged one of any name."""
    if file.path.lower().endswith(".dcm"):
        return file.reason not in _HARMLESS_REASONS
    path = root / file.path
    # Folders that can't be opened, and links to nothing, are "unreadable" too.
    may_be_image = os.path.isfile(path) and path.name.upper() != "DICOMDIR"
    return file.reason in DAMAGE_REASONS and may_be_image and not is_hidden(file.path)
