"""Read a chest CT: outline, measure and rate nodules, and write them down as a radiologist would.

Not a medical device: the results are for research and never for a patient's care.

Reads
    --image          a folder with one CT series' DICOM files in any layout, a zip of it, or a
                     volume in HU (.mhd, .nii, .nii.gz, .nrrd)
    --outline-model    model.pt of train_model, of a network whose only input is the image
    --rating-model     the same, for the task rating (config/rating.yaml)
    --detection-model  the same, for the task detection (config/pasted_nodules.yaml)
    --models           a folder of results, whose newest models replace the pretrained ones
    --previous         an earlier scan of the same patient, as for --image
Writes
    --out-folder  findings.csv: the table `scan_findings`, one row per finding;
                  report.html: the scan with outlines to correct, and a text made from that table;
                  finding-<rank>.seg.dcm and finding.sr.dcm: outlines and measurements for a PACS,
                  of DICOM series only;
                  regions/regions.csv: the table `predicted_regions`, one row per point or box;
                  regions/<name>.image.nii.gz (int16, HU), .probability.nii.gz (float32),
                  .mask.nii.gz and .tight.nii.gz (uint8: as LIDC-IDRI's readers outline, and only
                  up to the nodule's edge), on the model's grid, in the scan's coordinates
Method
    The series is checked and resampled like the training data. The detector marks nodules in the
    lungs; a point is a user's click. The network sees the crop around each, and its output is
    post-processed as chosen on its validation fold. Boxes larger than the crop, and whole scans,
    are covered by overlapping windows with Gaussian blending (MONAI). A network trained on crops
    around nodules has seen little else: on a whole scan it also marks vessels and walls.
    A mark is never lost: where no whole nodule can be outlined, it is listed with its place alone.
    The pretrained models (workflow/reader) are used unless others are named; a detector only if
    no region is given. With --outline-model, only the named models are used.
    In an earlier scan, registered with SimpleITK, the same network outlines each nodule again.
    predict_samples respects the split; this script doesn't know it, so use models that weren't
    trained on these patients. To score the output against your own masks, use
    scripts/score_series.py.
Source
    config/published/lung_rads.yaml, config/published/fleischner.yaml; DICOM PS3.3 C.7.6.2; sliding
    windows: monai.inferers.SlidingWindowInferer.
"""

import os
from pathlib import Path

import pandas as pd

from quorum.core.command import make_parser, provenance, run_command
from quorum.core.errors import InputError
from quorum.core.files import write_whole_folder
from quorum.core.logs import LOG, log_counts
from quorum.core.table_schemas import column_names
from quorum.core.tables import write_table


def read_models(args, data_kind: str) -> dict:
    """Return the models that are used, by part; those that weren't named become arguments."""
    from quorum.core.model_files import PARTS, read_model, refuse_other_kind
    from quorum.prediction.regions import refuse_unfit
    from quorum.prediction.trained import newest_models

    models = {}
    if not args.outline_model:
        newest = newest_models(args.models, data_kind)
        if args.point_lps_mm or args.box_lps_mm or args.whole_scan:
            newest["detection"] = None
        for part, path in newest.items():
            if path and not vars(args)[f"{part}_model"]:
                setattr(args, f"{part}_model", str(path))
    for task, part in PARTS.items():
        if path := vars(args)[f"{part}_model"]:
            models[part] = read_model(path, task)
            refuse_unfit(models[part])
            refuse_other_kind(models[part], data_kind)
    return models


def open_earlier(path, about: dict):
    """Return the earlier scan, or None; phantoms and patients aren't compared."""
    from quorum.sources.any_series import open_series

    if not path:
        return None
    scan, other = open_series(path)
    if other["data_kind"] != about["data_kind"]:
        raise InputError(
            f"{path} is a {other['data_kind']}, but --image is a {about['data_kind']}",
            "two scans of one patient", "correct --previous",
        )  # fmt: skip
    return scan


def write_results(args, scan, findings: list, folder: Path, **shown):
    """Write the table, the page, and the DICOM files."""
    from quorum.export.dicom_seg import write_findings
    from quorum.export.page import write_report

    rows = pd.DataFrame([finding.row for finding in findings])
    names = [name for name in column_names("scan_findings") if "*" not in name]
    rows = rows.reindex(columns=list(dict.fromkeys([*names, *rows.columns])))
    write_table(rows, folder / "findings.csv", "scan_findings", provenance(__file__, args))
    write_report(folder / "report.html", findings, scan=scan, **shown)
    outlined = [finding for finding in findings if finding.is_outlined]
    if outlined and scan.first_row["kind"] == "dicom":
        try:
            write_findings(outlined, scan, folder)
        except InputError as error:
            LOG.warning("no DICOM SEG and SR: %s", error)


def parse_args(argv):
    """Return the parsed flags."""
    flags = "image outline-model? rating-model? detection-model? previous? series-uid="
    flags += f" models= results=results overlap=0.25 max-findings=20 threads={os.cpu_count()}"
    parser = make_parser(__doc__, flags)
    parser.add_argument("--out-folder", help="default: read_scan/<name of the image> in --results")
    parser.add_argument("--min-probability", type=float, help="of marks (default 0.2)")
    parser.add_argument(
        "--point-lps-mm", nargs=3, type=float, action="append", metavar=("X", "Y", "Z"),
        help="a click; can be repeated",
    )  # fmt: skip
    parser.add_argument(
        "--box-lps-mm", nargs=6, type=float, action="append",
        metavar=("X0", "Y0", "Z0", "X1", "Y1", "Z1"), help="a box; can be repeated",
    )  # fmt: skip
    parser.add_argument("--whole-scan", action="store_true", help="sliding windows over the scan")
    parser.add_argument("--no-flips", action="store_true", help="no test-time flips")
    args = parser.parse_args(argv)
    if not args.image:
        raise InputError(
            "no scan was named", "a folder of DICOM files, a zip of it, or a volume",
            "run: make read SCAN=my_scan",
        )  # fmt: skip
    name = Path(args.image).resolve().name.split(".")[0]
    args.out_folder = args.out_folder or Path(args.results, "read_scan", name)
    return args


def main(argv=None):
    """Read the scan, outline and describe its nodules, write the results."""
    args = parse_args(argv)
    if not 0 <= args.overlap < 1:
        raise InputError(f"--overlap is {args.overlap}", "0 to below 1", "correct --overlap")
    import torch

    from quorum.evaluation.guidelines import add_guidelines, read_guidelines
    from quorum.export.page import Reading
    from quorum.prediction.caveats import KNOWN_MISSES
    from quorum.prediction.find_nodules import LEAST, find_nodules
    from quorum.prediction.findings import by_importance, outline_regions, rate_findings
    from quorum.prediction.growth import follow_back
    from quorum.prediction.lungs import limits_of, lungs_of
    from quorum.prediction.regions import chosen_regions
    from quorum.sources.any_series import open_series

    torch.set_num_threads(args.threads)
    scan, about = open_series(args.image, args.series_uid)
    models = read_models(args, about["data_kind"])
    lungs = lungs_of(scan, is_required=not (args.point_lps_mm or args.box_lps_mm))
    outline_model, rating_model, detector = map(models.get, ("outline", "rating", "detection"))
    least = LEAST if args.min_probability is None else args.min_probability
    marks = find_nodules(detector, scan, least) if detector else None
    clicks = args.point_lps_mm or [], args.box_lps_mm or [], args.whole_scan
    regions = chosen_regions(scan, *clicks, marks=marks, model=outline_model)
    limits = limits_of(scan, about, lungs)
    for limit in limits:
        LOG.warning(limit)
    guidelines, earlier = read_guidelines(), open_earlier(args.previous, about)
    options = {"has_flips": not args.no_flips, "overlap": args.overlap}
    with write_whole_folder(args.out_folder, with_file="findings.csv") as folder:
        found = outline_regions(
            scan, regions, model=outline_model, about=about, folder=Path(folder, "regions"),
            made_by=provenance(__file__, args), lungs=lungs, **options,
        )  # fmt: skip
        found.sort(key=by_importance)
        findings = [one for k, one in enumerate(found) if k < args.max_findings or one.row["marks"]]
        for rank, finding in enumerate(findings, 1):
            side = lungs.side_of(finding.row["center_lps_mm"])
            finding.row.update(rank=rank, side=side)
        outlined = [finding for finding in findings if finding.is_outlined]
        if rating_model:
            rate_findings(rating_model, scan, outlined)
        if earlier:
            both = (scan, earlier), (lungs, lungs_of(earlier))
            follow_back(outlined, *both, model=outline_model, **options)
        add_guidelines([finding.row for finding in outlined], guidelines, len(found))
        reading = Reading(
            scan_name=about["series_uid"],
            limitations=limits,
            min_probability=least if detector else None,
            num_omitted=len(found) - len(findings),
            has_earlier_scan=earlier is not None,
        )
        write_results(args, scan, findings, folder, lungs=lungs, models=models, reading=reading)
    dropped = {"smaller": len(found) - len(findings)}
    log_counts("findings", came_in=len(found), dropped=dropped, went_out=len(findings))
    print(f"Findings listed: {len(findings)}. {KNOWN_MISSES}")
    print(f"report: {Path(args.out_folder, 'report.html').resolve()}")


if __name__ == "__main__":
    run_command(main)
