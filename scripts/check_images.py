"""Check the images of one shard's series: accept, repair or exclude each, with the reason.

Method
    Only headers are read, except for slices at the same position and compressed slices near a
    nodule: their pixels are compared or decoded. Geometry comes from ImagePositionPatient and
    ImageOrientationPatient.
    - Identical slices at one position: one is kept (repaired).
    - Different slices at one position: the one whose InstanceNumber fits between the neighbours'
      is kept, otherwise the lower one, as in pylidc (repaired).
    - Missing slices, and any step over 1.1 times the median: the gap stays uncovered, without
      interpolation. The series is accepted if no nodule is near, otherwise repaired; nodules with
      outlines in a gap are listed in uncovered_nodules.
    - Fewer slices than in the public index: partial, and used.
    - Short steps: every slice keeps its position.
    - Slices tilted against their stack (a tilted gantry): each is shifted upright when it is read.
    - Localizers and other images that aren't slices are set aside.
    - Excluded: files that are missing, corrupt, truncated or from another series; not CT, no
      rescale, no decoder; mixed sizes or spacings; not axial or irregularly spaced; a volume whose
      stated position contradicts its geometry; all nodules uncovered.
    Results for the nine series of LIDC-IDRI with such faults, by patient:
    0514  one step of 38 mm at 2 mm; no nodule           uncovered between       accepted
    0672  three single slices missing at 0.625 mm        uncovered, near one     repaired
    0123  three steps of 0.5 to 0.75 mm at 1.25 mm       at their own positions  accepted
    0267  two steps of 0.5 mm at 2.5 mm                  at their own positions  accepted
    0085  two different slices at one position           by InstanceNumber       repaired
    0146  two different slices at one position           by InstanceNumber       repaired
    0418  two different slices at five positions         by InstanceNumber       repaired
    0572  two different slices at one position           by InstanceNumber       repaired
    0979  two different slices at five positions         by InstanceNumber       repaired
Source
    DICOM PS3.3 C.7.6.2 (image plane), PS3.5 A (transfer syntaxes);
    pylidc 0.2.3, Scan.py (InstanceNumber).
"""

import numpy as np
import pandas as pd

from quorum.core.command import make_parser, run_command
from quorum.core.logs import LOG, log_counts, progress
from quorum.core.tables import read_table, table_of
from quorum.images.dicom_headers import header_rows
from quorum.images.series_checks import check_dicom, excluded
from quorum.images.volume_checks import check_volumes
from quorum.samples.listing import places_by_series, read_rows


def check_one(files: pd.DataFrame, nodules: pd.DataFrame | None, series, z_mm, args):
    """Return the finding and the rows of one series, in any file format.

    `files`, `nodules` and `series` are its rows of these tables (there may be no files); `nodules`
    is None if samples are whole series. `z_mm`: positions of its annotated slices, ascending.
    """
    finding = {
        "images_uid": series.name,
        "series_uid": series.name,
        "patient_id": series.patient_id,
        "uncovered_nodules": [],
        "num_files": len(files),
    }
    if files.empty:
        return excluded(finding, "no file found: add its files to source.root"), []
    finding |= {"images_uid": files.images_uid.iloc[0], "data_kind": files.data_kind.iloc[0]}
    if files.images_uid.nunique() > 1 or files.kind.nunique() > 1:
        return excluded(finding, "its files belong to several series or formats"), []
    if (files.kind == "dicom").all():
        limits = {
            "max_spacing_deviation": args.max_spacing_deviation,
            "max_tilt_deg": args.max_tilt_deg,
            "num_expected": series.num_instances,
        }
        found, rows = check_dicom(files, nodules, args.root, limits)
    else:
        found, rows = check_volumes(files, nodules, args.root, series, z_mm)
    return finding | found, rows


def log_findings(findings: list):
    """Log every series that wasn't simply accepted, and the counts."""
    names = ("decision", "series_uid", "patient_id", "reason")
    for finding in findings:
        if finding["decision"] != "accepted":
            LOG.warning("%s %s of %s: %s", *(finding[name] for name in names))
    reasons = [f["reason"].partition(":")[0] for f in findings if f["decision"] == "excluded"]
    num_used = len(findings) - len(reasons)
    log_counts("check_images", came_in=len(findings), dropped=reasons, went_out=num_used)
    if findings and not num_used:
        LOG.warning("check_images: all series of this shard were excluded; see the reasons above")


def main(argv=None):
    """Check the series one by one and write the tables."""
    reads = "plan=listed_samples files series slices?"
    writes = "findings slices=series_slices headers?"
    flags = "root= max-spacing-deviation=0.02 max-tilt-deg=0.5"
    args = make_parser(__doc__, flags, reads=reads, writes=writes).parse_args(argv)
    plan, (files, slices) = places_by_series(read_rows(args.plan)), args.read("files", "slices")
    series = read_table(args.series, table_of(args.series)).set_index("series_uid")
    findings, rows = [], []
    for uid, nodules in progress(plan.items(), "check_images", len(plan)):
        own = files[(files.series_uid == uid) & (files.kind != "mask")]
        z_mm = [] if slices is None else slices.loc[slices.series_uid == uid, "z_mm"]
        finding, found = check_one(own, nodules, series.loc[uid], np.sort(z_mm), args)
        findings.append(finding)
        rows += found
    log_findings(findings)
    headers = header_rows(rows, args.root) if args.out_headers else []
    args.write(__file__, findings=findings, slices=rows, headers=headers)


if __name__ == "__main__":
    run_command(main)
