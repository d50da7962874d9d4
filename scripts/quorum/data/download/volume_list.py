"""Index the volumes that a user's CSV file lists; the step find_images describes its columns."""

from dataclasses import replace
from pathlib import Path

import pandas as pd

from quorum.core.errors import InputError
from quorum.core.walking import UnusedFile
from quorum.images.limits import BadFile, checked_uid
from quorum.images.local_files import FileIndex, ImageFile, volume_file
from quorum.images.suffixes import VOLUME_SUFFIXES
from quorum.spreadsheets.reading import read_user_table

# A cut-out's first voxel in the full series: the list's columns, and those of the table `files`.
_OFFSET_COLUMNS = {"row0": "row0", "col0": "column0", "slice0": "slice0"}
_SHAPE_COLUMNS = ("num_slices", "num_rows", "num_columns")
_ORIGIN_COLUMNS = ("series_origin_x_mm", "series_origin_y_mm")
_NUMBER_COLUMNS = (*_OFFSET_COLUMNS, *_SHAPE_COLUMNS, *_ORIGIN_COLUMNS)
# Line 1 is the header.


def index_volumes(root: Path, volume_list: Path, series: pd.DataFrame) -> FileIndex:
    """Return the listed volumes of annotated series.

    Args:
        root: The folder that holds the list and the volumes.
        volume_list: The CSV file.
        series: Table `series`.

    Raises:
        InputError: If a row is incomplete, or names a missing file or another patient.
    """
    series = series.set_index("series_uid")
    files = []
    unused = []
    seen_names = set()
    for line, entry in _read_list(volume_list).iterrows():
        origin = f"line {line} of {volume_list}"
        path = _find_volume(root, volume_list.parent, str(entry["file"]), origin)
        name = str(path.relative_to(root))
        series_uid = checked_uid(entry["series_uid"], origin)
        if name in seen_names:
            unused.append(UnusedFile(name, "named twice", origin))
        elif series_uid not in series.index:
            unused.append(UnusedFile(name, "other series", series_uid))
        else:
            _check_entry(entry, series.loc[series_uid, "patient_id"], origin)
            try:
                file = volume_file(root, name, series_uid)
                files.append(_as_stated(file, entry, series.loc[series_uid, "num_slices"]))
            except BadFile as error:
                unused.append(UnusedFile(name, error.reason, error.detail))
        seen_names.add(name)
    return FileIndex.of(files, unused)


def _read_list(path: Path) -> pd.DataFrame:
    """Read a user's list of volumes; optional columns are added, and numbers are checked."""
    table = read_user_table(path, ("file", "series_uid"), ("patient_id", *_NUMBER_COLUMNS))
    table = table.reindex(columns=["file", "series_uid", "patient_id", *_NUMBER_COLUMNS])
    for column in _NUMBER_COLUMNS:
        numbers = pd.to_numeric(table[column], errors="coerce")
        must_be_whole = column not in _ORIGIN_COLUMNS
        is_valid = numbers % 1 == 0 if must_be_whole else numbers.notna()
        # An empty cell is allowed.
        invalid = table[column][table[column].notna() & ~is_valid]
        if len(invalid):
            line = invalid.index[0]
            raise InputError(
                f"line {line} of {path} has {invalid.iloc[0]!r} in the column {column}",
                "a whole number" if must_be_whole else "a number",
                "correct that cell, or leave it empty",
            )
        table[column] = numbers.astype("Int64" if must_be_whole else "Float64")
    return table


def _find_volume(root: Path, folder: Path, file: str, origin: str) -> Path:
    """Return the path of a listed volume, in the list's `folder` or in its `images/`.

    `origin` names the list's line for messages.

    Raises:
        InputError: If it isn't a volume, is missing, or lies outside `root`.
    """
    if not file.endswith(VOLUME_SUFFIXES):
        raise InputError(
            f"{origin} names {file!r}, which isn't in a format that this list of volumes supports",
            f"a volume file ({', '.join(VOLUME_SUFFIXES)})",
            "convert the image to one of these formats, and put the new file's name into that line",
        )
    paths = [path for path in (folder / file, folder / "images" / file) if path.is_file()]
    if not paths:
        raise InputError(
            f"{origin} names {file!r}, which is neither in {folder} nor in its subfolder `images`",
            "an existing volume file in every line of that list",
            "add the file, or correct or remove that line",
        )
    if ".." in Path(file).parts or not paths[0].is_relative_to(root):
        raise InputError(
            f"{origin} names {file!r}, which is outside {root}",
            "all listed volumes to be inside the folder that the setting source.root names",
            "move the volumes there, or set source.root to a folder that contains both the list "
            "and the volumes",
        )
    return paths[0]


def _check_entry(entry: pd.Series, patient_id: str, origin: str) -> None:
    """Raise an InputError if a row names another patient, or has only part of a cut-out's start."""
    if pd.notna(entry["patient_id"]) and entry["patient_id"] != patient_id:
        raise InputError(
            f"{origin} gives the patient {entry['patient_id']} for a series that belongs to the "
            f"patient {patient_id}",
            "a series and a patient that belong together",
            "correct the column series_uid or patient_id in that line",
        )
    missing = [column for column in _OFFSET_COLUMNS if pd.isna(entry[column])]
    if 0 < len(missing) < len(_OFFSET_COLUMNS):
        raise InputError(
            f"{origin} lacks {', '.join(missing)}",
            "either all of row0, col0 and slice0, which say where a cropped volume starts in its "
            "original scan, or none of them for a whole scan",
            "fill in the missing cells of that line, or empty all three",
        )


def _as_stated(file: ImageFile, entry: pd.Series, num_series_slices: int) -> ImageFile:
    """Return a volume's record with the start, size and origin that its row in the list states.

    check_images verifies these numbers later. If the row states a start, the volume is marked as a
    cut-out, unless it starts at the series' first voxel and has all of its slices.
    """
    # The row's numbers, named like the record's fields: `col0` becomes `column0`.
    stated = entry[list(_NUMBER_COLUMNS)].dropna().rename(_OFFSET_COLUMNS)
    file = replace(file, **stated.to_dict())
    if pd.isna(entry["slice0"]):
        return file
    starts_with_series = (file.slice0, file.row0, file.column0) == (0, 0, 0)
    if starts_with_series and file.num_slices == num_series_slices:
        return file
    return replace(file, is_cut_out=True, data_kind="cut_out")
