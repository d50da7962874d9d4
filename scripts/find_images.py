"""Index your own image files: by default all DICOM images and masks below a folder.

Reads
    --root     a folder in any layout (NBIA Data Retriever's, idc-index's, LUNA16's, flat); only
               the few header elements that identify a file are read
    --series   if given, only files of these annotated series are used
    --volumes  if given, a CSV that lists volumes, relative to the root. Required columns: file
               (relative to the CSV's folder or its `images/`) and series_uid. A cut-out also needs
               row0, col0, slice0 (index of its first voxel in the full series), and may have
               num_rows, num_columns, num_slices, series_origin_x_mm, series_origin_y_mm,
               patient_id. With it, only the listed volumes are used.
Method
    DICOM files are identified by their SeriesInstanceUID, whatever their name. Without --volumes,
    volumes are identified by their name, `<SeriesInstanceUID>.mhd` as in LUNA16. If a series exists
    as DICOM and as a volume, the DICOM files are used. Of files with the same SOPInstanceUID, the
    first by path is used. Links are followed. Phantoms aren't used as patients of --series.
Source
    DICOM PS3.10 (files), PS3.3 C.7.3.1 (series); LUNA16, https://luna16.grand-challenge.org.
"""

from collections import Counter
from pathlib import Path

import pandas as pd

from quorum.core.command import make_parser, run_command
from quorum.core.errors import InputError
from quorum.core.logs import log_counts
from quorum.images.limits import BadFile, checked_uid
from quorum.images.volume_files import SUFFIXES
from quorum.sources import local_files
from quorum.sources.local_files import ORIGINS, PLACES, SIZES, UnusedFile


def index_volumes(root: Path, listed: Path, series: pd.DataFrame):
    """Return the usable rows and the UnusedFile of the volumes that a CSV lists."""
    listed_rows = local_files.read_volume_list(listed).to_dict("records")
    rows, unused, seen = [], [], set()
    for line, entry in enumerate(listed_rows, start=2):
        origin = f"line {line} of {listed}"
        path = find_volume(root, listed.parent, str(entry["file"]), origin)
        name = str(path.relative_to(root))
        series_uid = checked_uid(entry["series_uid"], origin)
        if name in seen:
            unused.append(UnusedFile(name, "named twice", origin))
        elif series_uid not in series.index:
            unused.append(UnusedFile(name, "other series", series_uid))
        else:
            try:
                rows.append(volume_row(root, name, entry, series.loc[series_uid], origin))
            except BadFile as error:
                unused.append(UnusedFile(name, error.reason, error.detail))
        seen.add(name)
    return rows, unused


def find_volume(root: Path, folder: Path, file: str, origin: str) -> Path:
    """Return the path of a listed volume, below the list's folder or its `images/`."""
    if not file.endswith(SUFFIXES):
        raise InputError(
            f"{origin} names {file!r}", f"a volume ({', '.join(SUFFIXES)})", "convert it first"
        )
    for path in (folder / file, folder / "images" / file):
        if path.is_file():
            if ".." in Path(file).parts:
                raise InputError(
                    f"{origin} names {file!r}, outside {root}",
                    "volumes inside source.root",
                    "move them there, or choose a root that contains both the list and the volumes",
                )
            return path
    raise InputError(
        f"{origin} names {file!r}, which is neither in {folder} nor in its images folder",
        "a file for every row",
        "add that file or remove the row",
    )


def volume_row(root: Path, name: str, entry: dict, series: pd.Series, origin: str) -> dict:
    """Return a listed volume's row of the table `files`; raises BadFile and InputError."""
    if not pd.isna(entry["patient_id"]) and entry["patient_id"] != series["patient_id"]:
        raise InputError(
            f"{origin} assigns the patient {entry['patient_id']} to a series of "
            f"{series['patient_id']}",
            "the series' own patient",
            "correct series_uid or patient_id in that row",
        )
    place = {ours: entry[theirs] for theirs, ours in PLACES.items()}
    missing = [theirs for theirs, ours in PLACES.items() if pd.isna(place[ours])]
    if 0 < len(missing) < len(PLACES):
        raise InputError(
            f"{origin} lacks {', '.join(missing)}",
            "row0, col0 and slice0 for a cut-out, none of them for a full volume",
            "complete that row",
        )
    size = local_files.volume_size(root / name)
    size = {key: size[key] if pd.isna(entry[key]) else entry[key] for key in SIZES}
    if missing:
        place = dict.fromkeys(place, 0)
    is_whole = bool(missing) or (
        not any(place.values()) and size["num_slices"] == series["num_slices"]
    )
    kind = {"is_cut_out": not is_whole, "data_kind": "scan" if is_whole else "cut_out"}
    origin_mm = {key: entry[key] for key in ORIGINS}
    return local_files.file_row(root, name, series.name, **place, **size, **origin_mm, **kind)


def main(argv=None):
    """Index the files and write both tables."""
    flags, writes = "root volumes? threads=2", "files unused=unused_files"
    args = make_parser(__doc__, flags, reads="series?", writes=writes).parse_args(argv)
    root = Path(args.root).resolve()
    series = args.read().set_index("series_uid") if args.series else None
    if args.volumes:
        rows, unused = index_volumes(root, root / args.volumes, series)
    else:
        known = None if series is None else set(series.index)
        rows, unused = local_files.index_folder(root, known, args.threads)
    reasons = dict(Counter(entry.reason for entry in unused).most_common())
    came_in = len(rows) + len(unused)
    log_counts("find_images: files", came_in=came_in, dropped=reasons, went_out=len(rows))
    if not rows:
        found = ", ".join(f"{count} {reason}" for reason, count in reasons.items()) or "no file"
        raise InputError(
            f"{root} contains no image{' of an annotated series' if args.series else ''} ({found})",
            "DICOM files; for LIDC-IDRI, also LUNA16's .mhd volumes, or source.volumes",
            "correct source.root, or download the collection first",
        )
    rows.sort(key=lambda row: (row["series_uid"], row["path"]))
    unused = [entry._asdict() for entry in sorted(unused)]
    args.write(__file__, files=rows, unused=unused)


if __name__ == "__main__":
    run_command(main)
