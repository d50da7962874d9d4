"""Export readers' and model's masks as NIfTI, or as DICOM SEG with measurements (SR).

Reads
    --results  the results folder: its shards, predict_samples/<experiment>/fold<fold>_seed
               <seed>.h5 or ensemble.h5, and check_images' tables of slices and headers
Writes
    --out-folder  masks.csv: the table `exported_masks`, one row per mask; and
                  --format nifti: <patient>/<nodule>.<what>.nii.gz; what: consensus and prediction
                  (uint8, on the grid of the source series or volume); with --grid cube also image
                  (int16, HU) and probability (float32), all on the cube's grid;
                  --format dicom: <patient>/<nodule>.seg.dcm: DICOM Segmentation, one segment per
                  reader or model, on the slices of the source series; <patient>/<series>.sr.dcm:
                  measurements (TID 1500): volume [mm3] and long axis within a slice [mm]
Method
    Masks are resampled from the cube's grid to the series' as in the shards, preserving volume.
    The images may be gone: DICOM files take geometry and patient data from the headers that
    check_images kept. DICOM has no empty segments: they are left out and counted in masks.csv.
    NIfTI needs constant slice spacing, so series with uneven slices are refused.
Source
    NIfTI-1; DICOM PS3.3 A.51 (Segmentation), PS3.16 TID 1500; highdicom
    (10.1007/s10278-022-00683-y)
"""

from pathlib import Path

import numpy as np

from quorum.core.command import make_parser, provenance, run_command
from quorum.core.errors import InputError
from quorum.core.files import write_whole_folder
from quorum.core.logs import log_counts, progress
from quorum.core.run_files import ENSEMBLE, require_packages, some_shards
from quorum.core.tables import read_tables, write_table
from quorum.export.masks import RunMasks, mask_rows, place_masks
from quorum.images.image_files import write_volume
from quorum.samples.reader_masks import paste
from quorum.samples.series_masks import grid_of

WHAT = ("consensus", "prediction")
# ASSUME: steps between slices may differ by 0.01 mm, the precision of their positions.
MAX_UNEVEN_MM = 0.01


def write_nifti(source, sample_id: str, placed, *, grid: str, folder: Path):
    """Write one nodule's volumes."""
    masks, start, scan = placed
    if grid == "cube":
        cubes, k = source.cubes, source.row_of[sample_id]
        geometry, volumes = grid_of(cubes, k), list(source.masks(sample_id))
        share = source.run.probability(sample_id, source.run.central[0])
        extra = {"probability": share, "image": cubes.image(k)[0]}
    else:
        geometry, extra = scan.raster.geometry, {}
        steps_mm = np.diff(geometry.axes[0].centers_mm)
        if len(steps_mm) and np.ptp(steps_mm) > MAX_UNEVEN_MM:
            raise InputError(
                f"the slices of the nodule {sample_id} lie {steps_mm.min():.3f} to "
                f"{steps_mm.max():.3f} mm apart",
                "evenly spaced slices, which NIfTI needs",
                "pass --grid cube or --format dicom",
            )
        volumes = [paste(mask.astype(np.uint8), start, geometry.shape) for mask in masks]
    for what, array in {**dict(zip(WHAT, volumes, strict=True)), **extra}.items():
        path = folder / f"{sample_id}.{what}.nii.gz"
        write_volume(path, array, geometry, f"{source.mark}{what} {sample_id}")


def export_series(source, names: list, tables, *, grid: str, folder: Path) -> list:
    """Write the files of one series' nodules; return their rows of `exported_masks`."""
    slices, headers = tables  # no headers for NIfTI
    placed = {name: place_masks(source, name, slices) for name in names}
    rows = {name: mask_rows(source, name, placed[name]) for name in names}
    own = folder / source.patient_of[names[0]]
    own.mkdir(parents=True, exist_ok=True)
    if headers is None:
        for name in names:
            write_nifti(source, name, placed[name], grid=grid, folder=own)
            for row, what in zip(rows[name], WHAT, strict=True):
                row["file"] = f"{own.name}/{name}.{what}.nii.gz"
    else:
        from quorum.export.dicom_seg import headers_of, write_dicom

        series = headers_of(headers, source.series_of[names[0]])
        write_dicom(series, source.subjects, placed, rows, own)
        for row in (row for name in names for row in rows[name] if row["num_voxels"]):
            row["file"] = f"{own.name}/{row['sample_id']}.seg.dcm"
    return [row for name in names for row in rows[name]]


def main(argv=None):
    """Read the run, resample its masks, write the files."""
    flags = "results=results experiment fold=0 seed=0 consensus=majority"
    parser = make_parser(__doc__, flags, outputs="folder")
    parser.add_argument(
        "--ensemble", dest="fold", action="store_const", const=ENSEMBLE,
        help="export the ensemble's predictions on the locked test set instead",
    )  # fmt: skip
    parser.add_argument("--nodules", nargs="*", help="nodule or patient ids (default: all)")
    parser.add_argument("--format", choices=("nifti", "dicom"), default="nifti")
    parser.add_argument("--grid", choices=("series", "cube"), default="series", help="of NIfTI")
    args, headers = parser.parse_args(argv), None
    if args.format == "dicom":
        require_packages("highdicom")
        paths = some_shards(args.results, "check_images", ".headers.parquet")
        headers = read_tables(paths, "headers")
    run = {"fold": args.fold, "seed": args.seed, "consensus": args.consensus}
    source = RunMasks(args.results, args.experiment, **run)
    slices = read_tables(some_shards(args.results, "check_images", ".parquet"), "series_slices")
    by_series = {}
    for name in source.chosen(args.nodules):
        by_series.setdefault(source.series_of[name], []).append(name)
    rows = []
    with write_whole_folder(args.out_folder) as folder:
        for names in progress(by_series.values(), "series"):
            rows += export_series(source, names, (slices, headers), grid=args.grid, folder=folder)
        write_table(rows, folder / "masks.csv", "exported_masks", provenance(__file__, args))
    num_files = sum("file" in row for row in rows)
    dropped = {"empty, so no segment": len(rows) - num_files}
    log_counts("masks", came_in=len(rows), dropped=dropped, went_out=num_files)


if __name__ == "__main__":
    run_command(main)
