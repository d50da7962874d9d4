"""Read an image to register, and its masks."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import numpy as np

from quorum.cases.case import FolderCase, MaskSource
from quorum.cases.grids import CaseGrid, labels_on_grid
from quorum.cases.label_files import read_labels
from quorum.cases.outlines import NamedLabel
from quorum.cases.reading import open_scans, read_channels
from quorum.cases.settings import read_settings
from quorum.core.arrays import Array
from quorum.core.errors import Dropped, InputError
from quorum.core.files import safe_file_name
from quorum.folders.file_table import FileRow, FileTable, FolderQuery, may_be_dicom
from quorum.folders.files.formats.unlabelled import UNNAMED_CHANNEL
from quorum.folders.files.grouping import to_cases
from quorum.folders.files.listing import list_files
from quorum.images.alignment.volumes import Volume, mean_of_channels
from quorum.images.dicom.image_kinds import is_cross_section
from quorum.images.dicom.search import read_file
from quorum.images.dicom_masks.reading import list_segments, read_segments
from quorum.images.geometry import Geometry
from quorum.images.limits import BadFile
from quorum.images.suffixes import IMAGE_SUFFIXES, RASTER_SUFFIXES
from quorum.names.files import image_stem, image_suffix, unique_plain_names

_EXPECTED_IMAGE = f"an image file ({', '.join(IMAGE_SUFFIXES)}), or a folder with one DICOM series"


class MovingMask(NamedTuple):
    """A label map (z, y, x) on its image's grid.

    Attributes:
        name: Its file's name without the suffix. One of a file's segments has `file/segment`.
        suffix: That of its file; empty for DICOM and for outlines.
        segments: The names that its file gives the labels.
    """

    name: str
    suffix: str
    labels: Array
    segments: tuple[NamedLabel, ...] = ()

    def split(self) -> list[MovingMask]:
        """Return a mask for each of its segments, for a format that can't name labels."""
        if not self.segments:
            return [self]
        arrays = [self.labels == segment.value for segment in self.segments]
        return _named_segments(self.name, [segment.name for segment in self.segments], arrays)


@dataclass(frozen=True)
class InputImage:
    """An image of the command line.

    Attributes:
        values: (channel, z, y, x), as stored.
        grid: Its file or series, with the geometry.
    """

    values: Array
    grid: CaseGrid

    @property
    def geometry(self) -> Geometry:
        """Where its voxels are."""
        return self.grid.geometry

    @property
    def is_raster(self) -> bool:
        """Whether its file is a PNG, a TIFF or the like, which has no position."""
        return self.grid.path.lower().endswith(RASTER_SUFFIXES)

    def as_volume(self) -> Volume:
        """Return what is compared of it."""
        return mean_of_channels(self.values, self.geometry)


def read_input(location: Path) -> InputImage:
    """Return the image in a file, or the DICOM series of a folder or of one of its slices.

    Raises:
        InputError: If there isn't exactly one usable image.
    """
    if not location.exists():
        raise InputError(f"{location} doesn't exist", _EXPECTED_IMAGE, "correct the path")
    with _as_input_error(f"the image {location}", _EXPECTED_IMAGE, "export the image again"):
        case, root = _find_case(location)
        if case.dropped:
            raise Dropped(*case.dropped)
        scans = open_scans(case, root)
        values, _, geometry = read_channels(case, root, scans)
    scan = scans[0] if scans else None
    return InputImage(values, CaseGrid(str(location), geometry, geometry, scan))


def read_mask_files(locations: Sequence[Path], image: InputImage) -> list[MovingMask]:
    """Return the masks of an image, given their files, or folders that hold nothing else.

    Raises:
        InputError: If one is missing or unusable, or doesn't lie on the image.
    """
    paths = [path for location in locations for path in _mask_paths(location)]
    names = [image_stem(path) or path.stem for path in paths]
    if len(set(names)) < len(names):
        names = unique_plain_names(names)
    masks = []
    for path, name in zip(paths, names, strict=True):
        with _as_input_error(
            f"the mask {path}",
            "a mask of the moving image, which is the second of the two images",
            "check the order of the images, and the path after --masks",
        ):
            masks += _read_mask_file(path, safe_file_name(name), image.grid)
    return masks


def _find_case(location: Path) -> tuple[FolderCase, Path]:
    """Return an image as a case, and the folder that the files of its series are relative to."""
    root = location if location.is_dir() else location.parent
    if location.is_file() and not _is_slice(location):
        spacing_mm = read_settings(root).spacing_mm
        return FolderCase("image", "image", images=(str(location),), spacing_mm=spacing_mm), root
    query = FolderQuery(
        root, trusts_patient_ids=True, model_channels=(UNNAMED_CHANNEL,), is_for_prediction=True
    )
    rows = [FileRow(path, "image") for path in query.paths if may_be_dicom(path)]
    cases = to_cases(
        list_files(query, FileTable(rows, "the files' names", needs_names=True)), query
    )
    if location.is_file():
        cases = [case for case in cases if location.name in case.all_files()]
    if len(cases) != 1:
        raise InputError(
            f"{location} holds {len(cases)} DICOM images or series",
            _EXPECTED_IMAGE,
            "name the image's file or, for DICOM, one slice of the series that you mean",
        )
    return cases[0], root


def _is_slice(path: Path) -> bool:
    frames = () if image_stem(path) else read_file(path.parent, path.name).frames
    return bool(frames) and is_cross_section(frames[0])


def _mask_paths(location: Path) -> list[Path]:
    if location.is_file():
        return [location]
    names = FolderQuery(location).paths if location.is_dir() else []
    if paths := [
        location / name for name in names if image_suffix(Path(name)) or may_be_dicom(name)
    ]:
        return paths
    raise InputError(
        f"there is no mask at {location}",
        "mask files, or a folder of them",
        "correct the path after --masks",
    )


def _read_mask_file(path: Path, name: str, grid: CaseGrid) -> list[MovingMask]:
    """Return a file's label map or, if its segments are named and may overlap, a mask of each."""
    if may_be_dicom(path.name):
        if grid.scan is None:
            raise Dropped("no DICOM series", "a SEG or RTSTRUCT file needs its series as the image")
        segments = list_segments(path)
        masks = read_segments(path, grid.scan, {segment.number for segment in segments})
        arrays = [masks[segment.number].to_array() for segment in segments]
        return _named_segments(name, [segment.name for segment in segments], arrays)
    file = read_labels(MaskSource(str(path)), shape=grid.geometry.shape)
    layers, _ = labels_on_grid(file, str(path), grid)
    if len(layers) == 1:
        return [MovingMask(name, image_suffix(path), layers[0], file.segments)]
    arrays = [layers[segment.layer] == segment.value for segment in file.segments]
    return _named_segments(name, [segment.name for segment in file.segments], arrays)


def _named_segments(file: str, names: Sequence[str], masks: Sequence[Array]) -> list[MovingMask]:
    pairs = zip(unique_plain_names(names), masks, strict=True)
    return [MovingMask(f"{file}/{name}", "", mask.view(np.uint8)) for name, mask in pairs]


@contextlib.contextmanager
def _as_input_error(what: str, expected: str, fix: str) -> Iterator[None]:
    try:
        yield
    except (Dropped, BadFile) as error:
        raise InputError(f"{what} can't be used ({error})", expected, fix) from error
