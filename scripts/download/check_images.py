r"""Check the images of one shard's series: accept, repair or exclude each, with the reason.

Example, after that of simulate_images.py:
    python scripts/download/check_images.py \
        --assignment results/plan_shards/shard00.parquet \
        --files out/files.csv \
        --series results/list_series/series.csv \
        --slices results/list_series/slices.parquet \
        --out-issues out/issues.csv \
        --out-slices out/checked_slices.parquet
"""

from pathlib import Path

from quorum.core.command_line import run_step

import numpy as np
import pandas as pd

from quorum.core.arrays import FloatArray
from quorum.core.logs import LOG, log_counts, progress
from quorum.core.provenance import step
from quorum.core.table_schemas import column_names
from quorum.core.tables import Row, read_table, table_of, write_table
from quorum.data.datasets.lidc.marks import z_by_series
from quorum.data.samples.listing import positions_by_series, read_listing
from quorum.data.samples.saved_shards import restore_without_images
from quorum.images.dicom.headers import header_table
from quorum.images.dicom.series_checks import check_dicom
from quorum.images.issues import CheckResult, excluded
from quorum.images.settings import ImageChecksConfig
from quorum.images.volume_checks import check_volumes


@step
def check_images(
    *,
    assignment: Path,
    files: Path,
    series: Path,
    slices: Path | None = None,
    folder: Path | None = None,
    root: Path | None = None,
    out_issues: Path,
    out_slices: Path,
    out_headers: Path | None = None,
    config: ImageChecksConfig,
) -> None:
    """Check the images of one shard's series: accept, repair or exclude each, with the reason.

    Only headers are read, except for slices at the same position and compressed slices near a
    nodule: their pixels are compared or decoded. Geometry comes from ImagePositionPatient and
    ImageOrientationPatient.

    - Identical slices at one position: one is kept (repaired).
    - Different slices at one position: the one whose InstanceNumber fits between the neighbours'
      is kept, otherwise the lower one, as in pylidc (repaired).
    - Uneven steps and missing slices: every slice keeps its position. A step of at most 10 mm, or
      at most 1.5 times the median, is interpolated when the series is read.
    - A longer step is a gap, and stays uncovered. The series is accepted if no nodule is near,
      otherwise repaired; nodules in a gap, or on a missing slice, are listed in
      uncovered_nodules.
    - Fewer slices than in the public index: partial, and used.
    - Slices tilted against their stack (a tilted gantry): each is shifted upright when it is read.
    - Localizers and other images that don't fit the volume are skipped (repaired).
    - Several acquisitions of one region, such as phases: one is kept (repaired).
    - Excluded: files that are missing, corrupt, truncated or from another series; not CT, a
      projection, no rescale, no decoder; indistinguishable acquisitions; not axial; a volume
      whose stated position contradicts its geometry; all nodules uncovered.

    Results for the nine series of LIDC-IDRI with such issues, by patient:

        0514  one step of 38 mm at 2 mm; no nodule       uncovered between       accepted
        0672  three single slices missing at 0.625 mm    interpolated            accepted
        0123  three steps of 0.5 to 0.75 mm at 1.25 mm   at their own positions  accepted
        0267  two steps of 0.5 mm at 2.5 mm              at their own positions  accepted
        0085  two different slices at one position       by InstanceNumber       repaired
        0146  two different slices at one position       by InstanceNumber       repaired
        0418  two different slices at five positions     by InstanceNumber       repaired
        0572  two different slices at one position       by InstanceNumber       repaired
        0979  two different slices at five positions     by InstanceNumber       repaired

    Source: DICOM PS3.3 C.7.6.2 (image plane), PS3.5 A (transfer syntaxes); pylidc 0.2.3, Scan.py
    (InstanceNumber).

    Args:
        assignment: Table `listed_samples`: the shard's samples.
        files: Table `files`.
        series: Table `series` or `dataset_series`.
        slices: Table `slices`: the z of the annotated slices, which volumes are checked against.
        folder: The shard's downloaded files. If download_images has found the shard in the store
            instead, the tables are restored.
        root: Folder that the files' paths are relative to; by default the working directory.
        out_issues: Table `issues` to write, one row per series.
        out_slices: Table `series_slices` to write, for the series that are used.
        out_headers: Table `headers` to write, for exports after the images are deleted.
        config: Limits on the geometry.
    """
    if restore_without_images(folder, list(filter(None, [out_issues, out_slices, out_headers]))):
        return

    nodules_by_series = positions_by_series(read_listing(assignment))
    image_files = read_table(files, "files")
    image_files = image_files[image_files["kind"] != "mask"]
    series_table = read_table(series, table_of(series)).set_index("series_uid")
    annotated_z_mm = z_by_series(read_table(slices, "slices")) if slices else {}

    issue_rows = []
    slice_rows = []
    for series_uid, nodules in progress(nodules_by_series.items(), "check_images"):
        series_row = series_table.loc[series_uid]
        series_files = image_files[image_files["series_uid"] == series_uid]
        z_mm = np.sort(annotated_z_mm.get(series_uid, np.empty(0)))
        checked = _check_series(series_files, nodules, series_row, z_mm, root or "", config)
        issue_rows.append(_identify(series_row, series_files) | checked.to_row())
        slice_rows += checked.slices
    _log_issues(issue_rows)

    used_slices = pd.DataFrame(slice_rows, columns=column_names("series_slices"))
    if out_headers:
        write_table(header_table(used_slices, root or ""), out_headers, "headers")
    write_table(issue_rows, out_issues, "issues")
    write_table(used_slices, out_slices, "series_slices")


def _check_series(
    files: pd.DataFrame,
    nodules: pd.DataFrame | None,
    series: pd.Series,
    z_mm: FloatArray,
    root: str | Path,
    config: ImageChecksConfig,
) -> CheckResult:
    """Return whether a series is accepted, repaired or excluded, with its usable slices.

    Args:
        files: Its rows of the table `files`.
        nodules: Where its nodules are; None if the data set has no positions.
        series: Its row of the table of series.
        z_mm: The positions of its annotated slices, ascending.
        root: The folder that the files' paths are relative to.
        config: Limits on the geometry.
    """
    if files.empty:
        return excluded("no file found: add its files to source.root")
    if files["images_uid"].nunique() > 1 or files["kind"].nunique() > 1:
        return excluded("its files belong to several series or formats")
    if (files["kind"] == "dicom").all():
        return check_dicom(files, nodules, root, config, series["num_instances"], z_mm)
    return check_volumes(
        files, nodules, root, pixel_spacing_mm=series["pixel_spacing_mm"], series_z_mm=z_mm
    )


def _identify(series: pd.Series, files: pd.DataFrame) -> Row:
    """Return the columns of the table `issues` that say which series and files it is about."""
    has_files = not files.empty
    return {
        "series_uid": series.name,
        "images_uid": files["images_uid"].iloc[0] if has_files else series.name,
        "patient_id": series["patient_id"],
        "data_kind": files["data_kind"].iloc[0] if has_files else None,
        "num_files": len(files),
    }


def _log_issues(issues: list[Row]) -> None:
    """Log every series that wasn't simply accepted, and the counts."""
    exclusion_reasons = []
    for result in issues:
        if result["decision"] != "accepted":
            LOG.warning(
                "the series %(series_uid)s of %(patient_id)s has a problem, and is marked as "
                "%(decision)s: %(reason)s",
                result,
            )
        if result["decision"] == "excluded":
            reason_without_detail = str(result["reason"]).partition(":")[0]
            exclusion_reasons.append(reason_without_detail)
    num_used = len(issues) - len(exclusion_reasons)
    log_counts("check_images", came_in=len(issues), dropped=exclusion_reasons, went_out=num_used)
    if issues and not num_used:
        LOG.warning(
            "check_images: all series of this shard (one batch of the scans) were excluded, so "
            "none of them is used for training; the lines above give the reason for each"
        )


if __name__ == "__main__":
    run_step(check_images)
