"""List new images: one file, or all image files and DICOM series below a folder."""

import os
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import pandas as pd

from quorum.core.errors import DropReason, InputError, reading
from quorum.core.logs import LOG
from quorum.folders.cases import Case
from quorum.folders.file_table import FolderQuery
from quorum.folders.formats.dicom import index_folder, lost_images
from quorum.folders.formats.nnunet import strip_channel_number
from quorum.folders.label_files import looks_like_mask
from quorum.folders.names import (
    UNSUPPORTED_SUFFIXES,
    image_stem,
    is_mask_name,
    unique_plain_names,
)
from quorum.folders.settings import read_settings
from quorum.images.dicom.files import STACK_MODALITIES, read_identity
from quorum.images.image_files import SUFFIXES, read_header
from quorum.images.legend import COLOURS
from quorum.images.limits import BadFile
from quorum.inference.description import ModelDescription

# How the name of the first channel's file ends, in nnU-Net's convention.
_FIRST_CHANNEL = "_0000"
_EXPECTED = f"an image file ({', '.join(SUFFIXES)}), DICOM, or a folder of them"
_FIX = "correct the path of the images"


def root_of(location: Path) -> Path:
    """Return the folder that the files of a location's DICOM series are relative to."""
    return location if location.is_dir() else location.parent


def list_images(location: Path, model: ModelDescription) -> list[Case]:
    """Return a case with a unique name for each image. Those that can't be used say why.

    Args:
        location: A file or a folder. A DICOM slice stands for its series.
        model: It says how many files make an image. Their names end in _0000, _0001 and so on, as
            in nnU-Net, or in the names of its channels, with a folder per image.

    Raises:
        InputError: If there is no image.
    """
    root = root_of(location)
    if not location.exists():
        raise InputError(f"{location} doesn't exist", _EXPECTED, _FIX)
    if location.is_dir():
        cases = _list_files(root, model) + _list_dicom(root, model)
    elif stem := image_stem(location):
        cases = [_case(stem, [location])]
    else:
        cases = _cases_of_dicom_file(location, model)
    if not cases:
        raise InputError(f"there are no images in {location}", _EXPECTED, _FIX)

    names = [case.name for case in cases]
    if len(set(names)) < len(names):
        names = unique_plain_names(names)
    spacing_mm = read_settings(root).spacing_mm
    return [
        replace(case, name=name, spacing_mm=spacing_mm)
        for case, name in zip(cases, names, strict=True)
    ]


def _case(name: str, files: Sequence[Path], dropped: DropReason | None = None) -> Case:
    return Case(name, patient=name, images=tuple(map(str, files)), dropped=dropped)


def _list_files(root: Path, model: ModelDescription) -> list[Case]:
    """Return the images in other formats than DICOM. Their names begin with their subfolders."""
    cases = []
    paths_by_folder = defaultdict(list)
    query = FolderQuery(root)
    for name in query.paths:
        if name.lower().endswith(UNSUPPORTED_SUFFIXES):
            dropped = DropReason("unsupported format", "convert it to PNG or NIfTI")
            cases.append(_case(name, [root / name], dropped))
    for path in sorted(root / name for name in query.image_paths):
        relative = path.relative_to(root)
        if any(map(is_mask_name, relative.parts)) and looks_like_mask(path):
            dropped = DropReason("mask", "its name and its values are those of a mask")
            cases.append(_case(relative.as_posix(), [path], dropped))
        else:
            paths_by_folder[relative.parent.parts].append(path)
    for folders, paths in paths_by_folder.items():
        if channels := _named_channels(paths, model):
            cases.append(_case("_".join(folders) or root.resolve().name, channels))
            dropped = DropReason("other channels", "the model doesn't use a channel of this name")
            others = (path for path in paths if path not in channels)
            cases += [_case("_".join([*folders, one.name]), [one], dropped) for one in others]
            continue
        for case in _group_files(paths, model):
            cases.append(replace(case, name="_".join([*folders, case.name])))
    return cases


def _named_channels(paths: Sequence[Path], model: ModelDescription) -> list[Path]:
    """Return a folder's one file for each of several channels, such as t1 and t2; or nothing."""
    matches = [
        [path for path in paths if image_stem(path).lower().endswith(channel.name.lower())]
        for channel in model.legend.channels
    ]
    is_one_image = len(matches) > 1 and all(len(files) == 1 for files in matches)
    return [files[0] for files in matches] if is_one_image else []


def _group_files(paths: Sequence[Path], model: ModelDescription) -> list[Case]:
    """Return the images that the files of one folder make."""
    first_channels = [path for path in paths if image_stem(path).endswith(_FIRST_CHANNEL)]
    is_colour = tuple(channel.name for channel in model.legend.channels) == COLOURS
    may_be_split = first_channels and model.num_channels > 1 and not is_colour
    if may_be_split and read_header(first_channels[0]).num_channels < model.num_channels:
        return _numbered_channels(paths, model.num_channels)
    # Unless all files end in _0000, it may be a serial number, as is common for photographs.
    suffix = _FIRST_CHANNEL if len(first_channels) == len(paths) else ""
    return [_case(image_stem(path).removesuffix(suffix), [path]) for path in paths]


def _numbered_channels(paths: Sequence[Path], num_channels: int) -> list[Case]:
    files_by_name = defaultdict(list)
    for path in paths:
        files_by_name[strip_channel_number(image_stem(path))].append(path)
    cases = []
    for name, files in files_by_name.items():
        stems = [f"{name}_{channel:04d}" for channel in range(num_channels)]
        dropped = None
        if list(map(image_stem, files)) != stems:
            found = ", ".join(path.name for path in files)
            dropped = DropReason("other channels", f"it has {found}, not {stems[0]} to {stems[-1]}")
        cases.append(_case(name, files, dropped))
    return cases


def _list_dicom(root: Path, model: ModelDescription) -> list[Case]:
    """Return the series, or examinations with one per channel, and pictures such as X-rays."""
    index = index_folder(root)
    is_slice = index.images["modality"].isin(STACK_MODALITIES)
    names = tuple(channel.name for channel in model.legend.channels)
    if len(names) > 1 and names != COLOURS:
        examinations = index.images[is_slice].groupby(["patient_id", "study_uid"], dropna=False)
        cases = [_join_series(root, files, names) for _, files in examinations]
    else:
        series = index.images[is_slice].groupby("series_uid")
        cases = [_series_case(root, [files]) for _, files in series]
    for path in index.images.loc[~is_slice, "path"]:
        cases.append(_case("_".join(Path(path).parts).removesuffix(".dcm"), [root / path]))
    for file in lost_images(root, index):
        # An unused file's name mustn't stop a run, even if it isn't UTF-8.
        name = os.fsencode(file.path).decode(errors="replace")
        if not image_stem(Path(name)):
            cases.append(Case(name, name, dropped=DropReason(file.reason, file.detail)))
    return cases


def _series_case(root: Path, series: Sequence[pd.DataFrame]) -> Case:
    """Return the case of some series' rows of the table `files`, named after their folder."""
    first_files = [files.iloc[0] for files in series]
    folder = os.path.commonpath([Path(file["path"]).parent for file in first_files])
    name = "_".join(Path(folder).parts) or root.resolve().name
    return Case(
        name,
        patient=name,
        images=tuple(str(file["series_uid"]) for file in first_files),
        series_files=tuple(tuple(files["path"]) for files in series),
        channel_names=tuple(file["modality"] for file in first_files),
    )


def _join_series(root: Path, examination: pd.DataFrame, channels: Sequence[str]) -> Case:
    """Return a case with the one series whose folder, description or modality is each channel.

    Only whole names count: `T1 post` and `T2 FLAIR` are neither T1 nor T2.
    """
    series = [files for _, files in examination.groupby("series_uid")]
    chosen: list[pd.DataFrame] = []
    for channel in channels:
        matches = [files for files in series if channel.lower() in _series_names(files.iloc[0])]
        if len(matches) != 1 or any(matches[0] is files for files in chosen):
            remedy = f"put one series each into folders named {', '.join(channels)}"
            dropped = DropReason("unclear channels", f"no single series is {channel}; {remedy}")
            return replace(_series_case(root, series), dropped=dropped)
        chosen.append(matches[0])
    case = _series_case(root, chosen)
    if num_unused := len(series) - len(chosen):
        LOG.warning("skipped: %d series of %s that the model doesn't use", num_unused, case.name)
    return case


def _series_names(file: pd.Series) -> set[str]:
    modality = "PET" if file["modality"] == "PT" else file["modality"]
    names = (Path(file["path"]).parent.name, file["description"], modality)
    return {str(name).strip().lower() for name in names}


def _cases_of_dicom_file(path: Path, model: ModelDescription) -> list[Case]:
    with reading(path, _EXPECTED, _FIX, BadFile):
        header = read_identity(path)
    if header.get("Modality") in STACK_MODALITIES:
        return [case for case in _list_dicom(path.parent, model) if path.name in case.all_files()]
    return [_case(path.name.removesuffix(".dcm"), [path])]
