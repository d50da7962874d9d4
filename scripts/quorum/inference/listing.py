"""List new images as `inspect` does, and decide which file is which of a model's channels."""

import contextlib
import os
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from quorum.cases.case import FolderCase
from quorum.cases.outlines import file_of
from quorum.cases.outside_files import warn_of_outside_files
from quorum.cases.patterns import WITHHELD_REGEX
from quorum.cases.reading import segmented_series
from quorum.cases.settings import SETTINGS_FILE, FolderSettings, read_settings
from quorum.core.errors import Dropped, DropReason, InputError, reading
from quorum.core.logs import LOG
from quorum.core.walking import warn_of_unreadable
from quorum.folders.described import FolderDescription
from quorum.folders.file_table import FileRow, FileTable, FolderQuery, may_be_dicom
from quorum.folders.files import new_images
from quorum.folders.files.formats.nnunet import CHANNEL_NUMBER
from quorum.folders.files.formats.unlabelled import UNNAMED_CHANNEL
from quorum.folders.files.grouping import to_cases
from quorum.folders.files.listing import list_files
from quorum.folders.files.series_channels import OTHER_CHANNELS, UNCLEAR_CHANNELS
from quorum.folders.files.unreadable import exclude_unreadable
from quorum.folders.parsers.declarations import read_declaration
from quorum.images.dicom.image_kinds import is_cross_section
from quorum.images.dicom.images_2d import frame_path
from quorum.images.dicom.search import read_file
from quorum.images.dicom.series_info import stored_uid, volume_name
from quorum.images.legend import COLOURS, Legend
from quorum.images.limits import BadFile
from quorum.images.nifti_forms import IN_DOUBT, REPAIR_ADVICE
from quorum.images.suffixes import IMAGE_SUFFIXES
from quorum.images.usable_files import read_usable_geometry
from quorum.images.volume_files import is_nifti
from quorum.inference.channel_order import with_known_order
from quorum.inference.description import ModelDescription
from quorum.names.files import image_stem, natural_order

_EXPECTED = f"an image file ({', '.join(IMAGE_SUFFIXES)}), DICOM, or a folder of them"
_FIX = "check the path that you gave for the images to predict"
# ASSUME: files that are numbered beyond this are a series of 2D images, not channels (choice).
_MAX_NUMBERED_CHANNELS = 8
_UNCHOSEN = (
    "the training images were chosen by a regular expression on their file names, which the model "
    "doesn't store because it may name patients; if this folder has other kinds of images too, "
    "choose the right ones with a file pattern, as in --pattern '{case}_t1.nii.gz'"
)


def root_of(location: Path) -> Path:
    """Return the folder that the files of a location's DICOM series are relative to."""
    return location if location.is_dir() else location.parent


def list_images(
    location: Path, model: ModelDescription, patterns: Sequence[str] = ()
) -> list[FolderCase]:
    """Return a case for each image, with its files in the order of a model's channels.

    Those that can't be used say why. A folder is read by the first of these that applies: the
    `patterns`, its own quorum.yaml or table of files, the patterns of the model's training, a
    layout with masks as for training, or the names and numbers of its files.

    Args:
        location: A file or a folder. A DICOM slice stands for its series.
        model: It says which channels make an image.
        patterns: Those of the images' paths, as in the setting `images`.

    Raises:
        InputError: If there is no image, or a pattern or a table is wrong.
    """
    if not location.exists():
        raise InputError(f"{location} doesn't exist", _EXPECTED, _FIX)
    root = root_of(location)
    settings = read_settings(root, FolderSettings.with_patterns(images=patterns or None))
    settings = with_registration_of([model], settings)
    query = FolderQuery(
        root,
        settings,
        trusts_patient_ids=True,
        model_channels=model_channels(model),
        model_volumes=model_volumes(model),
        is_for_prediction=True,
        splits_loops=model.takes_single_frames,
    )
    if location.is_dir():
        warn_of_unreadable(root, query.unreadable)
        cases = exclude_unreadable(_list_folder(query, model), query)
        _warn_of_outside_files(cases, root)
        if model.num_channels == 1:
            cases = _flag_possible_channels(cases)
    else:
        cases = _list_file(location, query, model)
    if not cases:
        raise InputError(f"there are no images in {location}", _EXPECTED, _FIX)
    legend = Legend(registers_channels=settings.register is not None)
    cases = [replace(case, legend=legend) for case in cases]
    return cases if settings.trusts_sform else list(map(_without_doubtful_header, cases))


def fit_to_model(folder: FolderDescription, model: ModelDescription) -> list[FolderCase]:
    """Return all cases of a labelled folder, with their images as `list_images` would give them."""
    names = {case.name for case in folder.cases}
    rows = [replace(row) for row in folder.files.with_role("image") if row.case in names]
    query = FolderQuery(folder.root, folder.settings)
    listed = _image_cases(FileTable(rows, folder.files.origin), query, model)
    image_of = {image.name: image for image in listed}
    cases = []
    for case in folder.cases:
        image = image_of[case.name]
        fitted = replace(
            case,
            images=image.images,
            series_files=image.series_files,
            assumptions=image.assumptions,
            dropped=image.dropped or _why_masks_are_elsewhere(case, image),
        )
        cases.append(fitted)
    return [*cases, *folder.excluded]


def with_registration_of(
    models: Sequence[ModelDescription], settings: FolderSettings
) -> FolderSettings:
    """Return a folder's settings with `register`, if a model's training images were registered."""
    is_needed = any(model.legend.registers_channels for model in models)
    return settings.replace(register="rigid") if is_needed else settings


def model_channels(model: ModelDescription) -> tuple[str, ...]:
    """Return the channels that may each be a file or a series. A 2D image's colours never are."""
    names = tuple(channel.name for channel in model.legend.channels)
    if names == COLOURS or (not names and model.num_channels == 1):
        return (UNNAMED_CHANNEL,)
    return names or tuple(f"channel {number}" for number in range(model.num_channels))


def model_volumes(model: ModelDescription) -> tuple[str, ...]:
    """Return for each of `model_channels` the volume of a series that it was learned from."""
    volumes = tuple(channel.name_in_file for channel in model.legend.channels)
    return volumes if len(volumes) == len(model_channels(model)) else ()


def channel_sources(case: FolderCase, root: Path, model: ModelDescription) -> str:
    """Return which file became which channel, such as `T1 = p1/t1.nii.gz, T2 = p1/t2.nii.gz`.

    It is empty for a model of grey or colour images, and for an excluded case.
    """
    names = model_channels(model)
    if len(names) < 2 or case.dropped:
        return ""
    files = [os.path.relpath(path, root) for path in case.images]
    if case.is_series:
        files = [
            f"{volume_name(uid) or 'the series'} of {slices[0]}"
            for uid, slices in zip(case.images, case.series_files, strict=True)
        ]
    if len(files) != len(names):
        return (
            f"{', '.join(names)} = the channels of {files[0]}, by their names or else their order"
        )
    return ", ".join(f"{name} = {file}" for name, file in zip(names, files, strict=True))


def require_same_channels(first: ModelDescription, second: ModelDescription) -> None:
    """Raise an `InputError` unless the images that are listed for one model suit another too."""
    if not (first.legend.channels and second.legend.channels):
        return
    names, others = model_channels(first), model_channels(second)
    is_unnamed = len(names) == len(others) == 1 and UNNAMED_CHANNEL in (*names, *others)
    if not is_unnamed and _folded(names) != _folded(others):
        difference = f"takes {', '.join(names)}, but {second.name} takes {', '.join(others)}"
    elif first.legend.grid_channel.casefold() != second.legend.grid_channel.casefold():
        difference = (
            f"resamples all channels to the grid of another channel than {second.name} does"
        )
    elif first.legend.registers_channels != second.legend.registers_channels:
        difference = f"differs from {second.name} in whether the channels are registered"
    else:
        return
    raise InputError(
        f"the model {first.name} {difference}",
        "models that take the same image channels, in the same order and on the same grid, if "
        "they are applied together",
        "run the command once for each model, with only that model after --models",
    )


def _why_masks_are_elsewhere(labelled: FolderCase, image: FolderCase) -> DropReason | None:
    paths = {mask.path for mask in labelled.masks if mask.is_dicom}
    if all(segmented_series(labelled, path) in image.images for path in paths):
        return None
    return DropReason(
        OTHER_CHANNELS,
        "this case's masks belong to a series that the model doesn't use, so its prediction can't "
        "be scored",
    )


def _folded(names: Sequence[str]) -> list[str]:
    return [name.casefold() for name in names]


def _list_folder(query: FolderQuery, model: ModelDescription) -> list[FolderCase]:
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


def _list_file(path: Path, query: FolderQuery, model: ModelDescription) -> list[FolderCase]:
    """Return the cases of one file. Only for a DICOM slice are the others in its folder read."""
    with reading(path, _EXPECTED, _FIX, BadFile):
        frames = () if image_stem(path) else read_file(query.root, path.name).frames
    if frames and is_cross_section(frames[0]):
        warn_of_unreadable(query.root, query.unreadable)
        rows = [FileRow(name, "image") for name in filter(may_be_dicom, query.paths)]
        table = list_files(query, FileTable(rows, "the files' names", needs_names=True))
        names = {row.case for row in table.with_role("image") if row.path == path.name}
        return [case for case in _image_cases(table, query, model) if case.name in names]

    name = image_stem(path) or path.name.removesuffix(".dcm")
    images = {name: str(path)}
    if len(frames) > 1 and query.splits_loops:
        images = {f"{name}_frame_{k + 1}": frame_path(str(path), k) for k in range(len(frames))}
    declared = list(query.settings.channels or ())
    order = declared if _folded(declared) == _folded(query.model_channels) else ()
    cases = (
        FolderCase(name, name, (image,), spacing_mm=query.settings.spacing_mm)
        for name, image in images.items()
    )
    return [with_known_order(case, model.legend, order) for case in cases]


def _list_cases(table: FileTable, query: FolderQuery, model: ModelDescription) -> list[FolderCase]:
    """Return the cases of a table's images, and an excluded one for each other image file."""
    table = list_files(query, table)
    return [*_image_cases(table, query, model), *new_images.skipped_images(table, query)]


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


def _image_cases(table: FileTable, query: FolderQuery, model: ModelDescription) -> list[FolderCase]:
    names = model_channels(model)
    declared = list(query.settings.channels or read_declaration(query.root).channel_names)
    rows_by_case = defaultdict(list)
    for row in table.with_role("image"):
        rows_by_case[row.case].append(row)
    by_position = [rows for rows in rows_by_case.values() if _match_channels(rows, names, declared)]
    numbered = {rows[0].case for rows in by_position}
    used = {stored_uid(row.series) for row in table.with_role("image")}
    others = (row for row in table.with_role("unused") if row.reason == OTHER_CHANNELS)
    if unused := {stored_uid(row.series) for row in others if row.series} - used:
        LOG.warning("skipped: %d DICOM series of channels that the model doesn't use", len(unused))

    in_order = query.settings.replace(channels=dict.fromkeys(names, ""))
    is_unchosen = table.origin == new_images.TRAINING_PATTERNS and any(
        WITHHELD_REGEX in pattern for pattern in model.legend.image_patterns
    )
    assumptions = (_UNCHOSEN,) if is_unchosen else ()
    return [
        with_known_order(
            replace(case, patient=case.name, category=None, labels={}, assumptions=assumptions),
            model.legend,
            declared,
            is_numbered=case.name in numbered,
        )
        for case in to_cases(table, replace(query, settings=in_order))
    ]


def _match_channels(rows: Sequence[FileRow], names: Sequence[str], declared: Sequence[str]) -> bool:
    """Give the rows of one image a model's channels, or a reason. Return whether order decided.

    Args:
        rows: They are changed in place.
        names: The model's channels.
        declared: What the folder calls its channels, in their order; empty if it doesn't.
    """
    if any(row.reason for row in rows):
        return False
    channels = sorted({row.channel for row in rows}, key=natural_order)
    if channels == [""] or (len(channels) == 1 and list(names) == [UNNAMED_CHANNEL]):
        stored, needed = _folded(declared), _folded(names)
        if stored != needed and sorted(stored) == sorted(needed):
            _exclude(
                rows,
                f"the image's file has the channels in the order {', '.join(declared)}, unlike in "
                f"training; store them in the order {', '.join(names)}",
            )
        return False

    name_of = _pair_by_name(channels, channels, names)
    has_known_name = not set(_folded(channels)).isdisjoint(_folded([*names, *declared]))
    if not has_known_name and len(declared) == len(channels):
        name_of = _pair_by_name(channels, declared, names)
    # A model that learned from one series calls its channel by the modality, such as PT.
    modality_of = {row.channel: row.modality for row in rows if row.series}
    name_of = name_of or _pair_by_name(list(modality_of), list(modality_of.values()), names)
    is_by_position = not name_of and _are_numbers(channels, len(names))
    if is_by_position:
        name_of = dict(zip(channels, names, strict=True))

    for name in names:
        files = {row.series or row.path for row in rows if name_of.get(row.channel) == name}
        if len(files) != 1:
            _exclude(rows, _why_unclear(name, len(files), channels, names))
            return False
    for row in rows:
        if row.channel in name_of:
            row.channel = name_of[row.channel]
        else:
            row.set_unused(OTHER_CHANNELS)
    return is_by_position


def _pair_by_name(
    channels: Sequence[str], aliases: Sequence[str], names: Sequence[str]
) -> dict[str, str]:
    """Return the model's name for each channel whose alias matches it, ignoring case."""
    by_folded = {name.casefold(): name for name in names}
    pairs = zip(channels, _folded(aliases), strict=True)
    return {channel: by_folded[folded] for channel, folded in pairs if folded in by_folded}


def _are_numbers(channels: Sequence[str], num_channels: int) -> bool:
    """Return whether channels count from 0000 as in nnU-Net, or plainly from 0 or 1."""
    numbers = range(num_channels)
    countings = ([f"{k:04d}" for k in numbers], [f"{k}" for k in numbers])
    return list(channels) in (*countings, [f"{k + 1}" for k in numbers])


def _why_unclear(name: str, num_files: int, channels: Sequence[str], names: Sequence[str]) -> str:
    if num_files:
        return (
            f"{num_files} files or series could be the channel {name}; keep one, or choose it with "
            "--pattern"
        )
    return (
        f"the image has {', '.join(channels)}, but the model needs {', '.join(names)}; name its "
        "files or folders after these channels, or describe them with --pattern"
    )


def _exclude(rows: Sequence[FileRow], detail: str) -> None:
    for row in rows:
        row.reason, row.detail = UNCLEAR_CHANNELS, detail
