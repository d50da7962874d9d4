"""An image to register, and its masks."""

import os
import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from quorum.cases.case import FolderCase, MaskSource
from quorum.cases.data_set import StatedDataSet
from quorum.cases.grids import CaseGrid
from quorum.cases.model_input import UNNAMED_CHANNEL
from quorum.cases.settings import SETTINGS_FILE, FolderSettings, read_settings
from quorum.core.errors import InputError
from quorum.folders.door import Given
from quorum.folders.file_table import FileRow, FileTable, FolderQuery, may_be_dicom
from quorum.folders.files.grouping import to_cases
from quorum.folders.files.listing import list_files
from quorum.folders.voxels.survey import MaskSurveyor
from quorum.images.dicom.image_kinds import is_cross_section
from quorum.images.dicom.search import read_file
from quorum.images.legend import UNNAMED_STRUCTURE, Legend, Structure
from quorum.images.suffixes import IMAGE_SUFFIXES
from quorum.names.files import image_stem, image_suffix

EXPECTED_IMAGE = f"an image file ({', '.join(IMAGE_SUFFIXES)}), or a folder with one DICOM series"

# A mask may be this deep in its data folder, as train/masks/ann/1.png is.
_MAX_DEPTH = 4


class ForRegistration:
    """An image's file, or the DICOM series of a folder or of one of its slices."""

    def state(self, given: Given) -> StatedDataSet:
        """Return the one case."""
        if not given.location.exists():
            raise InputError(f"{given.location} doesn't exist", EXPECTED_IMAGE, "correct the path")
        case = _find_case(given)
        return StatedDataSet(given.root, ()).with_cases([case])


@dataclass(frozen=True)
class ForWarping:
    """A mask's file, or a folder that holds nothing but masks.

    Attributes:
        grid: That of their image.
    """

    grid: CaseGrid

    def state(self, given: Given) -> StatedDataSet:
        """Return one case with the masks, which are read as `inspect` reads those of their folder.

        That is the nearest one with a quorum.yaml. A file that can't be used is `unusable`.
        """
        settings = _nearest_settings(given.root)
        scales = settings.scale_of or {}
        sources = tuple(
            MaskSource(
                str(path),
                _reader_of(path, list(scales)),
                coding="SEG" if may_be_dicom(path.name) else "labels",
                is_numbered=bool(settings.instances),
            )
            for path in _mask_paths(given.location)
        )
        background = settings.background or (0,)
        listed = (rule for rule in (settings.structures or {}).values() if isinstance(rule, tuple))
        legend = Legend(background=background, ignored=settings.ignore or ())
        known = {*background, *legend.ignored}.union(*listed)
        surveyor = MaskSurveyor(known, background[0], scales, given.threads)
        case = FolderCase("masks", "masks", masks=sources)
        (surveyed,) = surveyor.survey([case], {case.name: self.grid})
        labels = tuple(sorted(known.difference(background, legend.ignored)))
        legend = replace(legend, structures=(Structure(UNNAMED_STRUCTURE, labels),))
        case = replace(surveyed.case, legend=legend)
        return StatedDataSet(given.root, (case,), legend=legend, settings=settings)


def _nearest_settings(folder: Path) -> FolderSettings:
    start = Path(os.path.abspath(folder))
    folders = [start, *start.parents][:_MAX_DEPTH]
    described = (each for each in folders if (each / SETTINGS_FILE).is_file())
    return read_settings(next(described, start))


def _reader_of(path: Path, readers: Sequence[str]) -> str:
    """Return the one of some readers whom a mask's path names, if any."""
    text = os.path.abspath(path)
    named = (
        name for name in readers if re.search(rf"(?<![^\W_]){re.escape(name)}(?![^\W_])", text)
    )
    return max(named, key=text.rfind, default="")


def _find_case(given: Given) -> FolderCase:
    location, root = given.location, given.root
    if location.is_file() and not _is_slice(location):
        return FolderCase(
            "image", "image", images=(str(location),), spacing_mm=given.settings.spacing_mm
        )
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
            EXPECTED_IMAGE,
            "name the image's file or, for DICOM, one slice of the series that you mean",
        )
    return cases[0]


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
