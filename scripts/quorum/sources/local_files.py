"""Find the user's own files below a folder, and identify each of them by its header.

DICOM files can have any folder layout, because each one identifies itself: NBIA Data Retriever's
tree, idc-index's, or a flat folder. Volumes can't: their series comes from the file name (LUNA16:
`<SeriesInstanceUID>.mhd`) or from a list of volumes.
"""

import json
import os
import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import pandas as pd

from quorum.core.command import progress
from quorum.core.errors import InputError
from quorum.core.tables import column_names, read_foreign_csv
from quorum.images.dicom_files import (
    MASKS,
    STACKS,
    is_phantom,
    marked_series,
    read_identity,
    structure_names,
)
from quorum.images.limits import BadFile, is_uid
from quorum.images.volume_files import SUFFIXES, read_volume_header

VOXEL_SUFFIXES = (".raw", ".zraw")  # the voxels of a .mhd file, which names them
LUNA16_FOLDER = re.compile(r"subset\d+")
PLACES = {"row0": "row0", "col0": "column0", "slice0": "slice0"}
SIZES = ("num_slices", "num_rows", "num_columns")
# What a DICOM file says of itself, by columns of the table `files`.
SAID = {"modality": "Modality", "patient_id": "PatientID", "study_uid": "StudyInstanceUID"}
SAID |= {"study_date": "StudyDate", "description": "SeriesDescription"}
ORIGINS = ("series_origin_x_mm", "series_origin_y_mm")


class Unused(NamedTuple):
    """An unused file: its path relative to the root, a short reason, and details."""

    path: str
    reason: str
    detail: str = ""


def index_folder(root: Path, known: set | None = None, threads: int = 2) -> tuple:
    """Return the usable rows and the Unused of all files below a root, or of `known` series."""
    walked = list(walk(root))
    names = sorted(name for name in walked if isinstance(name, str))
    volumes = {name.removesuffix(".mhd") for name in names if name.endswith(".mhd")}
    voxels = {name for name in names if name.endswith(VOXEL_SUFFIXES)}
    names = [n for n in names if n not in voxels or n.rpartition(".")[0] not in volumes]
    with ThreadPoolExecutor(threads) as pool:
        identified = pool.map(lambda name: identify_file(root, name, known), names)
        found = list(progress(identified, "files read", len(names)))
    unused = [row for row in walked + found if isinstance(row, Unused)]
    rows, rest = choose_files([row for row in found if not isinstance(row, Unused)])
    return rows, unused + rest


def read_index(root: Path) -> tuple:
    """Return the table `files` of a folder's DICOM images and masks, and the Unused."""
    rows, unused = index_folder(Path(root))
    return pd.DataFrame(rows, columns=column_names("files")), unused


def walk(root: Path):
    """Yield every plain file below a folder, relative to it, and an Unused for any other.

    Links are followed; each folder is visited once, so circles end.
    """
    visited, folders, linked = set(), [Path(root)], []
    while folders or linked:
        # Linked folders come last, so that files are named after their own folders.
        folder = folders.pop() if folders else linked.pop(0)
        place = os.path.realpath(folder)
        if place in visited:
            continue
        visited.add(place)
        try:
            inside = sorted(os.scandir(folder), key=lambda entry: entry.name)
        except OSError as error:
            yield Unused(folder.relative_to(root).as_posix(), "unreadable", error.strerror)
            continue
        for entry in inside:
            path = Path(entry.path)
            name = path.relative_to(root).as_posix()
            if entry.is_dir():
                (linked if entry.is_symlink() else folders).append(path)
            elif os.path.isfile(path):
                yield name
            elif os.path.exists(path):
                yield Unused(name, "no plain file", "a pipe, socket or device")
            else:
                yield Unused(name, "unreadable", "a link to nothing, or no permission")


def identify_file(root: Path, name: str, known: set | None):
    """Return a file's row of the table `files`, or an Unused if its series isn't known."""
    try:
        if name.endswith(SUFFIXES) and known is not None:
            return identify_volume(root, name, known)
        header = read_identity(root / name)
    except BadFile as error:
        return Unused(name, error.reason, error.detail)
    series_uid, instance_uid = str(header.get("SeriesInstanceUID")), str(header.SOPInstanceUID)
    modality = str(header.get("Modality", "none"))
    if known is not None and is_phantom(header):
        return Unused(name, "phantom", "phantoms are never used as patient data")
    if known is None and modality in (*STACKS, "none") and not header.get("Rows"):
        return Unused(name, "unreadable", "no image: it may have been cut off in its header")
    if modality != "CT" if known is not None else not (modality in MASKS or header.get("Rows")):
        return Unused(name, "other modality", modality)
    if known is not None and series_uid not in known:
        return Unused(name, "other series", series_uid)
    if not is_uid(instance_uid):
        return Unused(name, "unreadable", f"its SOPInstanceUID is {instance_uid!r}")
    about = {column: str(header.get(keyword) or "") or None for column, keyword in SAID.items()}
    about["data_kind"] = "phantom" if is_phantom(header) else "scan"
    if modality in MASKS:
        about |= {"kind": "mask", "images_uid": series_uid}
        about["structures"] = json.dumps(structure_names(header))
        series_uid = marked_series(header)
    return file_row(root, name, series_uid, sop_instance_uid=instance_uid, **about)


def identify_volume(root: Path, name: str, known: set):
    """Return the row of a volume named after its series, as in LUNA16, or an Unused."""
    stem = next(Path(name).name.removesuffix(end) for end in SUFFIXES if name.endswith(end))
    if stem not in known:
        return Unused(name, "other series", "not named after an annotated series")
    return file_row(root, name, stem, row0=0, column0=0, slice0=0, **volume_size(root / name))


def volume_size(path: Path) -> dict:
    """Return a volume's size by the columns SIZES; raises BadFile."""
    return dict(zip(SIZES, read_volume_header(path).shape, strict=True))


def file_row(root: Path, name: str, series_uid: str, **values) -> dict:
    """Return a row of the table `files`; a DICOM slice if `sop_instance_uid` is given."""
    return {
        **dict.fromkeys(column_names("files")),
        "images_uid": series_uid,
        "series_uid": series_uid,
        "path": name,
        "kind": "dicom" if "sop_instance_uid" in values else "volume",
        "num_bytes": (root / name).stat().st_size,
        "is_cut_out": False,
        "data_kind": "scan",
        **values,
    }


def choose_files(rows: list):
    """Return the rows to use, one file per instance and one format per series, and the Unused."""
    used, unused, first = [], [], {}
    as_dicom = {row["series_uid"] for row in rows if row["kind"] == "dicom"}
    volumes = {}
    for row in rows:
        if row["kind"] == "volume":
            volumes.setdefault(row["series_uid"], []).append(row)
        elif row["sop_instance_uid"] in first:
            other = first[row["sop_instance_uid"]]
            unused.append(Unused(row["path"], "same instance twice", f"as in {other}"))
        else:
            first[row["sop_instance_uid"]] = row["path"]
            used.append(row)
    for series_uid, group in volumes.items():
        if series_uid in as_dicom:
            unused += [Unused(row["path"], "series exists as DICOM") for row in group]
            continue
        # LUNA16 ships lung masks with the same names in another folder.
        luna16 = [row for row in group if LUNA16_FOLDER.fullmatch(Path(row["path"]).parent.name)]
        chosen = group if len(group) == 1 else luna16 if len(luna16) == 1 else []
        used += chosen
        paths = ", ".join(row["path"] for row in group)
        unused += [
            Unused(row["path"], "several volumes for one series", paths)
            for row in group
            if row not in chosen
        ]
    return used, unused


def read_volume_list(path: Path) -> pd.DataFrame:
    """Read a list of volumes: columns file and series_uid; for cut-outs also their position."""
    names = (*PLACES, *SIZES, *ORIGINS)
    table = read_foreign_csv(path, ("file", "series_uid"))
    table = table.reindex(columns=["file", "series_uid", "patient_id", *names])
    for name in names:
        numbers = pd.to_numeric(table[name], errors="coerce")
        is_valid = numbers.notna() if name in ORIGINS else numbers % 1 == 0
        bad = table.index[table[name].notna() & ~is_valid]
        if len(bad):
            raise InputError(
                f"line {bad[0] + 2} of {path} has {table[name][bad[0]]!r} as {name}",
                "a number" if name in ORIGINS else "a whole number",
                "correct that row",
            )
        table[name] = numbers.astype("Float64" if name in ORIGINS else "Int64")
    return table
