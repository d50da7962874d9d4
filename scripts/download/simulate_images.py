r"""Simulate one shard of phantom DICOM series from the real readers' contours.

Example:
    python scripts/download/simulate_images.py \
        --assignment results/plan_shards/shard00.parquet \
        --series results/list_series/series.csv \
        --slices results/list_series/slices.parquet \
        --cube-mm 40 80 80 \
        --out-folder out/images \
        --out-files out/files.csv
"""

from collections import defaultdict
from pathlib import Path

from quorum.core.command_line import run_step

from quorum.core.logs import log_counts, progress
from quorum.core.output_folders import atomic_folder
from quorum.core.provenance import step
from quorum.core.tables import Row, read_table, write_table
from quorum.data.datasets.lidc.nodules import Nodule
from quorum.data.datasets.phantom.dicom import SliceFile
from quorum.data.datasets.phantom.series import RealSeries, simulate_series
from quorum.data.samples.listing import read_listing


@step
def simulate_images(
    *,
    assignment: Path,
    series: Path,
    slices: Path,
    out_folder: Path,
    out_files: Path,
    cube_mm: tuple[float, float, float] | None = None,
) -> None:
    """Simulate one shard of phantom DICOM series from the real readers' contours.

    A chest with lungs, ribs and branching vessels is built on the real series' pixels and slices.
    Each nodule has one true surface, sampled from its readers, an attenuation that follows its
    ratings, and lies free, on a vessel or on the chest wall. The scanner averages over the slice
    thickness, blurs in plane and adds correlated noise. Only slices that cubes need are rendered.
    This tests the pipeline: results on phantoms say nothing about patients or readers.

    Source of contours and geometry: LIDC-IDRI (Armato 2011, doi 10.1118/1.3528204), CC BY 3.0.

    Args:
        assignment: Table `listed_samples` with the shard's nodules.
        series: Table `series`.
        slices: Table `slices`.
        out_folder: Folder to write, with a folder for each series (its UID is under 2.25). That has
            the slices, and each nodule's true surface in latent.h5.
        out_files: Table `files` to write, one row per slice.
        cube_mm: Render only what cubes of this size along z, y and x need; the rest is air,
            and the slices are cropped after the last row and column that a cube needs.

    Raises:
        InputError: If a nodule's series isn't in the tables.
    """
    listed = read_listing(assignment)
    series_table = read_table(series, "series")
    slice_table = read_table(slices, "slices")
    nodules_by_series = defaultdict(list)
    for sample in listed:
        nodule = sample.recipe_as(Nodule)
        nodules_by_series[nodule.series_uid].append(nodule)
    slice_table = slice_table[slice_table["series_uid"].isin(nodules_by_series)]

    rows = []
    with atomic_folder(out_folder) as folder:
        for uid in progress(sorted(nodules_by_series), "series simulated"):
            real = RealSeries.from_tables(uid, series_table, slice_table)
            files = simulate_series(folder, real, nodules_by_series[uid], cube_mm)
            rows += [_file_row(file, uid, out_folder) for file in files]
    write_table(rows, out_files, "files")

    simulated = {str(row["series_uid"]) for row in rows}
    num_nodules = sum(len(nodules_by_series[uid]) for uid in simulated)
    log_counts("series", came_in=len(nodules_by_series), went_out=len(simulated))
    log_counts("nodules", came_in=len(listed), went_out=num_nodules)


def _file_row(file: SliceFile, series_uid: str, folder: Path) -> Row:
    return {
        "images_uid": file.images_uid,
        "series_uid": series_uid,
        "path": str(folder / file.path),
        "kind": "dicom",
        "num_bytes": file.num_bytes,
        "sop_instance_uid": file.sop_instance_uid,
        "is_cut_out": False,
        "data_kind": "phantom",
    }


if __name__ == "__main__":
    run_step(simulate_images)
