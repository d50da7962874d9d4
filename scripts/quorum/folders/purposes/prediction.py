"""New images for a model."""

import contextlib
import os
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from quorum.cases.case import FolderCase
from quorum.cases.data_set import StatedDataSet
from quorum.cases.model_input import ModelInput
from quorum.cases.outlines import file_of
from quorum.cases.outside_files import warn_of_outside_files
from quorum.cases.settings import SETTINGS_FILE
from quorum.core.errors import Dropped, DropReason, InputError, reading
from quorum.core.walking import warn_of_unreadable
from quorum.folders.door import Given
from quorum.folders.file_table import FileRow, FileTable, FolderQuery, may_be_dicom
from quorum.folders.files import new_images
from quorum.folders.files.formats.dicom import MASK
from quorum.folders.files.formats.nnunet import CHANNEL_NUMBER
from quorum.folders.files.listing import NO_ROLE, UNSUPPORTED, list_files
from quorum.folders.files.model_cases import image_cases
from quorum.folders.files.model_channels import with_known_order
from quorum.folders.files.unreadable import exclude_unreadable
from quorum.folders.tables.clinical import with_clinical_data
from quorum.folders.tables.points import with_points
from quorum.images.dicom.image_kinds import is_cross_section
from quorum.images.dicom.images_2d import frame_path
from quorum.images.dicom.search import read_file
from quorum.images.legend import Legend
from quorum.images.limits import BadFile
from quorum.images.nifti_forms import IN_DOUBT, REPAIR_ADVICE
from quorum.images.points import Point
from quorum.images.suffixes import IMAGE_SUFFIXES
from quorum.images.usable_files import read_usable_geometry
from quorum.images.volume_files import is_nifti
from quorum.names.files import image_stem
from quorum.names.spellings import lower_case

_EXPECTED = f"an image file ({', '.join(IMAGE_SUFFIXES)}), DICOM, or a folder of them"
_FIX = "check the path that you gave for the images to predict"
# ASSUME: files that are numbered beyond this are a series of 2D images, not channels (choice).
_MAX_NUMBERED_CHANNELS = 8


@dataclass(frozen=True)
class ForPrediction:
    """A file or a folder. A DICOM slice stands for its series.

    A folder is read by the first of these that applies: its patterns or table of files, the
    patterns of the model's training, a layout with masks as for training, or the names and numbers
    of its files.

    Attributes:
        model: It says which channels make an image.
        clinical: The columns that a table in the folder must have for each image.
        points: A table of the points at which to segment.
        clicks_lps_mm: Instead of such a table, the points of a single scan.
    """

    model: ModelInput
    clinical: Sequence[str] = ()
    points: Path | None = None
    clicks_lps_mm: Sequence[Point] = ()

    def state(self, given: Given) -> StatedDataSet:
        """Return a case for each image, with its files in the order of the model's channels."""
        query = FolderQuery(
            given.root,
            given.settings,
            trusts_patient_ids=True,
            model_channels=self.model.channels,
            model_volumes=self.model.volumes,
            is_for_prediction=True,
            splits_loops=self.model.takes_single_frames,
        )
        legend = Legend(registers_channels=given.settings.register is not None)
        cases = _list_location(given.location, query, self.model)
        if given.table:
            # The user has chosen some images, so the folder's other files aren't worth a word.
            cases = [case for case in cases if not _is_skipped(case)]
        cases = [replace(case, legend=legend) for case in cases]
        if not given.settings.trusts_sform:
            cases = list(map(_without_doubtful_header, cases))
        cases = with_clinical_data(cases, query, self.clinical)
        cases = with_points(cases, query, self.points, self.clicks_lps_mm)
        stated = StatedDataSet(given.root, (), legend=legend, settings=given.settings)
        return stated.with_cases(cases)


def _is_skipped(case: FolderCase) -> bool:
    return case.dropped is not None and case.dropped.reason in (NO_ROLE, MASK, UNSUPPORTED)


def _list_location(location: Path, query: FolderQuery, model: ModelInput) -> list[FolderCase]:
    if not location.exists():
        raise InputError(f"{location} doesn't exist", _EXPECTED, _FIX)
    if location.is_dir():
        warn_of_unreadable(query.root, query.unreadable)
        cases = exclude_unreadable(_list_folder(query, model), query)
        _warn_of_outside_files(cases, query.root)
        if model.num_channels == 1:
            cases = _flag_possible_channels(cases)
    else:
        cases = _list_file(location, query, model)
    if not cases:
        raise InputError(f"there are no images in {location}", _EXPECTED, _FIX)
    return cases


def _list_folder(query: FolderQuery, model: ModelInput) -> list[FolderCase]:
    if table := new_images.as_described(query):
        return _list_cases(table, query, model)
    by_patterns = partial(new_images.by_training_patterns, patterns=model.legend.image_patterns)
    # What fits training's layout only in part, as two files for one image do, is read by its names.
    for find_table in (by_patterns, new_images.as_for_training):
        # So is a folder with an image that is too large to look into. Predicting it then says so.
        with contextlib.suppress(InputError, MemoryError):
            table = find_table(query)
            cases = _list_cases(table, query, model) if table else []
            if any(not case.dropped for case in cases):
                return cases
    return _list_cases(new_images.all_but_masks(query), query, model)


def _list_file(path: Path, query: FolderQuery, model: ModelInput) -> list[FolderCase]:
    """Return the cases of one file. Only for a DICOM slice are the others in its folder read."""
    with reading(path, _EXPECTED, _FIX, BadFile):
        frames = () if image_stem(path) else read_file(query.root, path.name).frames
    if frames and is_cross_section(frames[0]):
        warn_of_unreadable(query.root, query.unreadable)
        rows = [FileRow(name, "image") for name in filter(may_be_dicom, query.paths)]
        table = list_files(query, FileTable(rows, "the files' names", needs_names=True))
        names = {row.case for row in table.with_role("image") if row.path == path.name}
        return [case for case in image_cases(table, query, model) if case.name in names]

    name = image_stem(path) or path.name.removesuffix(".dcm")
    images = {name: str(path)}
    if len(frames) > 1 and query.splits_loops:
        images = {f"{name}_frame_{k + 1}": frame_path(str(path), k) for k in range(len(frames))}
    declared = list(query.settings.channels or ())
    order = declared if lower_case(declared) == lower_case(query.model_channels) else ()
    cases = (
        FolderCase(name, name, (image,), spacing_mm=query.settings.spacing_mm)
        for name, image in images.items()
    )
    return [with_known_order(case, model.legend, order) for case in cases]


def _list_cases(table: FileTable, query: FolderQuery, model: ModelInput) -> list[FolderCase]:
    """Return the cases of a table's images, and an excluded one for each other image file."""
    table = list_files(query, table)
    return [*image_cases(table, query, model), *new_images.skipped_images(table, query)]


def _without_doubtful_header(case: FolderCase) -> FolderCase:
    """Return a case as dropped if a NIfTI header leaves its voxel size or its sides in doubt."""
    paths = () if case.dropped else filter(is_nifti, map(Path, case.images))
    # A header that can't be read fails again with its image, which gives the reason.
    with contextlib.suppress(Dropped):
        if any(read_usable_geometry(path).is_in_doubt for path in paths):
            detail = (
                f"{IN_DOUBT}; {REPAIR_ADVICE}; if the sform is, add `trusts_sform: true` to the "
                f"file {SETTINGS_FILE} in the images' folder"
            )
            return replace(case, dropped=DropReason("unclear geometry", detail))
    return case


def _warn_of_outside_files(cases: Sequence[FolderCase], root: Path) -> None:
    # A case's files start with the root, but those of its series don't.
    files = (file_of(path) for case in cases if not case.is_series for path in case.images)
    paths = [os.path.relpath(path, root) for path in files]
    paths += [path for case in cases for slices in case.series_files for path in slices]
    warn_of_outside_files(root, paths)


def _flag_possible_channels(cases: Sequence[FolderCase]) -> list[FolderCase]:
    """Note in each case if it may be only one channel of an image, as x_0000 and x_0001 are."""
    numbered: dict[tuple[Path, str], dict[int, FolderCase]] = defaultdict(dict)
    for case in cases:
        if case.dropped or case.is_series:
            continue
        path = Path(case.images[0])
        if number := CHANNEL_NUMBER.search(image_stem(path) or ""):
            numbered[path.parent, number.string[: number.start()]][int(number[1])] = case
    flagged: dict[str, FolderCase] = {}
    for (_, stem), by_number in numbered.items():
        if {0, 1} <= by_number.keys() and max(by_number) < _MAX_NUMBERED_CHANNELS:
            warning = (
                f"{stem}_0000 and {stem}_0001 may be channels of one image, but the model takes "
                "only one, so each is predicted by itself; to predict only one channel, choose "
                "its files with --pattern"
            )
            flagged |= {
                member.name: replace(member, assumptions=(*member.assumptions, warning))
                for member in by_number.values()
            }
    return [flagged.get(case.name, case) for case in cases]
