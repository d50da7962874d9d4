"""Read an image to register, and its masks."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import numpy as np

from quorum.cases.case import MaskSource
from quorum.cases.given_archives import TemporaryCopies, unpacked
from quorum.cases.grids import CaseGrid, labels_on_grid
from quorum.cases.label_files import read_labels
from quorum.cases.loading import load_case
from quorum.cases.outlines import NamedLabel
from quorum.cases.reading import known_labels
from quorum.core.arrays import Array
from quorum.core.errors import Dropped, InputError
from quorum.core.files import safe_file_name
from quorum.folders.door import state
from quorum.folders.purposes.registration import EXPECTED_IMAGE, ForRegistration, ForWarping
from quorum.images.alignment.volumes import Volume, mean_of_channels
from quorum.images.dicom.files import read_identity
from quorum.images.dicom.series_info import SeriesInfo, count_patients, series_info
from quorum.images.dicom_masks.reading import list_segments, read_segments
from quorum.images.geometry import Geometry
from quorum.images.legend import Legend
from quorum.images.limits import BadFile
from quorum.images.suffixes import RASTER_SUFFIXES
from quorum.names.files import image_stem, image_suffix, unique_plain_names
from quorum.registration.itk_frames import ItkFrame, itk_frame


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
        itk_frame: Where ITK puts the same voxels.
        series: What a DICOM header says; empty for other files.
    """

    values: Array
    grid: CaseGrid
    itk_frame: ItkFrame
    series: SeriesInfo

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

    def shares_frame_with(self, other: InputImage) -> bool:
        """Return whether both are DICOM series of one patient, in one frame of reference.

        Anonymisers may give everybody the same UID, so the patient and the day must agree too.
        """
        first, second = self.series, other.series
        return (
            first.frame_of_reference_uid == second.frame_of_reference_uid != ""
            and len({first.study_date, second.study_date} - {None}) <= 1
            and count_patients([first, second]) == 1
        )


def read_input(location: Path) -> InputImage:
    """Return the image in a file, or the DICOM series of a folder or of one of its slices.

    Raises:
        InputError: If there isn't exactly one usable image.
    """
    with _as_input_error(f"the image {location}", EXPECTED_IMAGE, "export the image again"):
        location = unpacked(location)
        data_set = state(location, ForRegistration())
        (case,) = data_set.all_cases
        if case.dropped:
            raise Dropped(*case.dropped)
        loaded = load_case(case, data_set.root)
        values, _, geometry = loaded.image
        series = SeriesInfo()
        if case.is_series:
            series = series_info(read_identity(data_set.root / case.series_files[0][0]))
    scan = loaded.scans[0] if loaded.scans else None
    frame = itk_frame(location, geometry, is_series=scan is not None)
    return InputImage(values, CaseGrid(str(location), geometry, geometry, scan), frame, series)


def read_mask_files(locations: Sequence[Path], image: InputImage) -> list[MovingMask]:
    """Return the masks of an image, given their files, or folders that hold nothing else.

    Raises:
        InputError: If one is missing or unusable, or doesn't lie on the image.
    """
    copies = TemporaryCopies()
    cases = [state(copies.of(each), ForWarping(image.grid)).cases[0] for each in locations]
    for file in (file for case in cases for file in case.unusable):
        with _as_mask_error(file.path):
            raise Dropped(file.reason, file.detail)
    sources = [(source, case.legend) for case in cases for source in case.masks]
    paths = [Path(source.path) for source, _ in sources]
    names = [image_stem(path) or path.stem for path in paths]
    if len(set(names)) < len(names):
        names = unique_plain_names(names)
    masks = []
    for (source, legend), name in zip(sources, names, strict=True):
        with _as_mask_error(source.path):
            masks += _read_mask_file(source, legend, safe_file_name(name), image.grid)
    return masks


def _read_mask_file(
    source: MaskSource, legend: Legend, name: str, grid: CaseGrid
) -> list[MovingMask]:
    """Return a file's label map or, if its segments are named and may overlap, a mask of each."""
    path = Path(source.path)
    if source.is_dicom:
        if grid.scan is None:
            raise Dropped("no DICOM series", "a SEG or RTSTRUCT file needs its series as the image")
        segments = list_segments(path)
        masks = read_segments(path, grid.scan, {segment.number for segment in segments})
        arrays = [masks[segment.number].to_array() for segment in segments]
        return _named_segments(name, [segment.name for segment in segments], arrays)
    file = read_labels(source, known_labels(legend), grid.geometry.shape)
    layers, _ = labels_on_grid(file, str(path), grid)
    if len(layers) == 1:
        return [MovingMask(name, image_suffix(path), layers[0], file.segments)]
    arrays = [layers[segment.layer] == segment.value for segment in file.segments]
    return _named_segments(name, [segment.name for segment in file.segments], arrays)


def _named_segments(file: str, names: Sequence[str], masks: Sequence[Array]) -> list[MovingMask]:
    pairs = zip(unique_plain_names(names), masks, strict=True)
    return [MovingMask(f"{file}/{name}", "", mask.view(np.uint8)) for name, mask in pairs]


def _as_mask_error(path: str) -> contextlib.AbstractContextManager[None]:
    return _as_input_error(
        f"the mask {path}",
        "a mask of the moving image, which is the second of the two images",
        "check the order of the images, and the path after --masks",
    )


@contextlib.contextmanager
def _as_input_error(what: str, expected: str, fix: str) -> Iterator[None]:
    try:
        yield
    except (Dropped, BadFile) as error:
        raise InputError(f"{what} can't be used ({error})", expected, fix) from error
