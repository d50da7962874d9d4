r"""Index your own image files: by default all DICOM images and masks below a folder.

Example:
    python scripts/download/find_images.py \
        --root my_scans \
        --out-files out/files.csv \
        --out-unused out/unused.csv
"""

from collections import Counter
from pathlib import Path

from quorum.core.command_line import run_step

from quorum.core.errors import InputError
from quorum.core.logs import log_counts
from quorum.core.provenance import step
from quorum.core.tables import read_table, write_table
from quorum.data.download.volume_list import index_volumes
from quorum.images.local_files import FileIndex, read_index


@step
def find_images(
    *,
    root: Path,
    series: Path | None = None,
    volumes: str | None = None,
    out_files: Path,
    out_unused: Path,
    threads: int = 2,
) -> None:
    """Index your own image files: by default all DICOM images and masks below a folder.

    DICOM files are identified by their SeriesInstanceUID, whatever their name. Without `volumes`,
    volumes are identified by their name, `<SeriesInstanceUID>.mhd` as in LUNA16. If a series exists
    as DICOM and as a volume, the DICOM files are used. Of files with the same SOPInstanceUID, the
    first by path that isn't cut off is used. Links are followed.

    A list of volumes needs the columns file (relative to the list's folder or its `images/`) and
    series_uid. A cut-out also needs row0, col0 and slice0, the index of its first voxel in the full
    series. These are optional, and checked: num_rows, num_columns, num_slices, series_origin_x_mm,
    series_origin_y_mm, patient_id.

    Source: DICOM PS3.10 (files), PS3.3 C.7.3.1 (series); LUNA16,
    https://luna16.grand-challenge.org.

    Args:
        root: A folder in any layout (NBIA Data Retriever's, idc-index's, LUNA16's, flat). Only the
            few header elements that identify a file are read.
        series: Table `series`. If given, only the CT images of these annotated series are used,
            and no simulated ones.
        volumes: A CSV file that lists volumes, relative to the root. If given, only these are used.
        out_files: Table `files` to write.
        out_unused: Table `unused_files` to write, with the reasons.
        threads: Number of files to read at a time.

    Raises:
        InputError: If no image is found, or the list of volumes has a fault.
    """
    root = root.resolve()
    files, unused, _ = _index_files(root, series, volumes, threads)
    reasons = dict(Counter(file.reason for file in unused).most_common())
    num_files = len(files) + len(unused)
    log_counts("find_images: files", came_in=num_files, dropped=reasons, went_out=len(files))
    if files.empty:
        wanted = "image of an annotated series" if series else "image"
        content = ", ".join(f"{count} {reason}" for reason, count in reasons.items())
        raise InputError(
            f"{root} contains no {wanted} (what Quorum found instead: {content or 'no file'})",
            "DICOM files; for LIDC-IDRI, also LUNA16's .mhd volumes, or volumes that are listed in "
            "the CSV file source.volumes",
            "set source.root in your config file to the folder with the images, or download them "
            "first",
        )
    write_table(files.sort_values(["series_uid", "path"]), out_files, "files")
    write_table([file._asdict() for file in sorted(unused)], out_unused, "unused_files")


def _index_files(root: Path, series: Path | None, volumes: str | None, threads: int) -> FileIndex:
    """Return the usable and the unused files below a folder; see `find_images`' arguments."""
    if series is None:
        if volumes:
            raise InputError(
                "find_images.py was given --volumes without --series",
                "both flags, because the volumes are matched with a table of the annotated CT "
                "series",
                "add --series with the path of series.csv, from the folder list_series in your "
                "results",
            )
        return read_index(root, threads=threads)
    annotated = read_table(series, "series")
    if volumes:
        return index_volumes(root, root / volumes, annotated)
    return read_index(root, set(annotated["series_uid"]), threads)


if __name__ == "__main__":
    run_step(find_images)
