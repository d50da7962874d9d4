"""Simulate one shard of phantom DICOM series from the real readers' outlines.

Writes
    --out-folder  <images_uid>/<number>.dcm, one CT series (UID under 2.25) per annotated series,
                  and <images_uid>/latent.h5, each nodule's true surface
Method
    A chest with lungs, ribs and branching vessels is built on the real series' pixels and slices.
    Each nodule has one true surface, sampled from its readers, an attenuation that follows its
    ratings, and lies free, on a vessel or on the chest wall. The scanner averages over the slice
    thickness, blurs in plane and adds correlated noise. Only slices that cubes need are rendered,
    and with --width-mm only the part of them that cubes of this width need; the rest is air.
    This tests the pipeline: results on phantoms say nothing about patients or readers.
Source
    Outlines and geometry: LIDC-IDRI (Armato et al. 2011, doi 10.1118/1.3528204), CC BY 3.0.
"""

from pathlib import Path

import numpy as np
import pandas as pd

from quorum.core.command import make_parser, run_command
from quorum.core.errors import InputError
from quorum.core.files import write_whole_folder
from quorum.core.logs import log_counts, progress
from quorum.core.table_schemas import column_names
from quorum.datasets.phantom.chest import Raster
from quorum.datasets.phantom.dicom import series_header, write_slices
from quorum.datasets.phantom.latent import FILE_NAME, write_latent
from quorum.datasets.phantom.patient import (
    generator,
    make_patient,
    render_planes,
    slab_of,
    window_of,
)
from quorum.samples.listing import read_rows

# ASSUME: these patients' rows and columns run against y and x, ImageOrientationPatient
# -1 0 0 0 -1 0 (measured on the DICOM headers; lidc2dicom issue 9)
TURNED = tuple(
    f"LIDC-IDRI-{number:04d}"
    for number in (262, 291, 311, 313, 415, 423, 671, 697, 785, 796, 850, 938)
)


def simulate(folder: Path, nodules, source: dict, *, noise_hu, seed: int, width_mm) -> list:
    """Write one phantom series, simulated after `source`, and return the rows of its files."""
    z_all, pixel_mm = source["z_mm"], float(source["pixel_spacing_mm"])
    raster = Raster(
        slab_of(nodules, z_all),
        pixel_mm,
        float(source["slice_thickness_mm"]),
        -1 if source["patient_id"] in TURNED else 1,
        window=window_of(nodules, pixel_mm, width_mm),
    )
    patient = make_patient(nodules, raster, (z_all[0], z_all[-1]), seed)
    raster = patient.raster
    header = series_header(source, raster, seed)
    uid = str(header.SeriesInstanceUID)
    uids = {"images_uid": uid, "series_uid": source["series_uid"]}
    place = folder / uid
    place.mkdir()
    write_latent(place / FILE_NAME, patient.latents, z_mm=raster.z_mm, seed=seed, **uids)
    rng = generator(seed, source["series_uid"], "noise")
    planes = render_planes(patient, noise_hu, rng)
    return [{**uids, **row} for row in write_slices(place, header, raster, planes)]


def source_of(series: pd.DataFrame, slices: pd.DataFrame, uid: str) -> dict:
    """Return a series' row and its slices' z; raise an InputError if either is missing."""
    row = series[series["series_uid"] == uid]
    z_mm = np.unique(slices.loc[slices["series_uid"] == uid, "z_mm"].to_numpy(float))
    if len(row) != 1 or not len(z_mm):
        raise InputError(
            f"the planned series {uid} has {len(row)} rows and {len(z_mm)} slices in the tables",
            "one row and at least one slice",
            "recreate the tables and the plan with the rules list_series and plan_shards",
        )
    return {**row.iloc[0].to_dict(), "z_mm": z_mm}


def main(argv=None):
    """Simulate the series of one shard."""
    files = {"reads": "plan=listed_samples series slices", "writes": "files", "outputs": "folder"}
    args = make_parser(__doc__, "noise-hu seed width-mm?", **files).parse_args(argv)
    plan, (series, slices) = read_rows(args.plan), args.read("series", "slices")
    options = {"noise_hu": args.noise_hu, "seed": args.seed, "width_mm": args.width_mm}
    plan = pd.DataFrame(plan, columns=None if plan else ["series_uid"])
    groups = list(plan.groupby("series_uid", sort=True))
    rows = []
    with write_whole_folder(args.out_folder) as folder:
        for uid, nodules in progress(groups, "series simulated"):
            source = source_of(series, slices, uid)
            rows += simulate(folder, nodules, source, **options)
    files = pd.DataFrame(rows, columns=column_names("files"))
    files["path"] = [str(args.out_folder / path) for path in files["path"]]
    args.write(__file__, files=files.assign(kind="dicom", is_cut_out=False, data_kind="phantom"))
    log_counts("series", came_in=plan["series_uid"].nunique(), went_out=len(groups))
    log_counts("nodules", came_in=len(plan), went_out=sum(len(g) for _, g in groups))


if __name__ == "__main__":
    run_command(main)
