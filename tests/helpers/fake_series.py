"""Fake series in place of real ones: the same UIDs and keys, on a local S3 server.

They only exist in the temporary folders of tests.
"""

import shutil
from pathlib import Path

import numpy as np
import pandas as pd
import pyarrow.parquet as pq
from dicom_factory import edit, write_series
from s3_server import put_series

from quorum.core.tables import read_table
from quorum.data.download.idc_index import index_path

ROOT_UID = "1.2.826.0.1.3680043.8.498"
SLICE_SIDE = 512
MARGIN_MM = 10.0


def write_slabs(folder: Path, series: pd.DataFrame, tables: dict[str, Path]) -> dict[str, Path]:
    """Write DICOM slices with a ramp of values, at their real positions around the contours.

    Args:
        folder: Gets a folder for each series.
        series: Some rows of the table `series`.
        tables: The paths of the tables `slices` and `annotations`, by name.

    Returns:
        Each series' folder by its SeriesInstanceUID.
    """
    slices = read_table(tables["slices"], "slices")
    annotations = read_table(tables["annotations"], "annotations")
    ramp = np.add.outer(np.arange(SLICE_SIDE), np.arange(SLICE_SIDE)).astype(np.int16)
    folders = {}
    for row in series.itertuples(index=False):
        annotated = annotations[annotations["series_uid"] == row.series_uid]
        lowest_mm = annotated["min_z_mm"].min() - MARGIN_MM
        highest_mm = annotated["max_z_mm"].max() + MARGIN_MM
        all_z_mm = slices.loc[slices["series_uid"] == row.series_uid, "z_mm"].astype(float)
        z_mm = sorted(all_z_mm[all_z_mm.between(lowest_mm, highest_mm)])

        series_folder = folder / row.series_uid
        write_series(
            series_folder,
            z_mm,
            [ramp + 11 * number for number in range(len(z_mm))],
            SeriesInstanceUID=row.series_uid,
            PatientID=row.patient_id,
            PixelSpacing=[row.pixel_spacing_mm] * 2,
        )
        # Each slice's UID ends in the number in its file's name, such as 7 for 1-007.dcm.
        for path in series_folder.glob("*.dcm"):
            number = int(path.stem.rpartition("-")[2])
            edit(path, SOPInstanceUID=f"{ROOT_UID}.{row.pylidc_scan_id}.{number}")
        folders[row.series_uid] = series_folder
    return folders


def write_index(path: Path, folders: dict[str, Path]) -> None:
    """Write IDC's index with the counts and sizes of the substitutes, otherwise unchanged."""
    lidc_ct = [("collection_id", "=", "lidc_idri"), ("Modality", "=", "CT")]
    index = pq.read_table(index_path(), filters=lidc_ct).to_pandas()
    for uid, folder in folders.items():
        files = list(folder.glob("*.dcm"))
        is_series = index["SeriesInstanceUID"] == uid
        index.loc[is_series, "instanceCount"] = len(files)
        index.loc[is_series, "series_size_MB"] = sum(file.stat().st_size for file in files) / 1e6
    index.to_parquet(path)


def move_to_server(endpoint: str, folders: dict[str, Path]) -> None:
    """Move every series to the server, under its key in the index."""
    index = pd.read_parquet(index_path(), columns=["SeriesInstanceUID", "crdc_series_uuid"])
    keys = index.set_index("SeriesInstanceUID")["crdc_series_uuid"]
    for uid, folder in folders.items():
        put_series(endpoint, folder, keys[uid])
        shutil.rmtree(folder)
