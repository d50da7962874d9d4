"""Real chest CTs with real nodules of other patients, and the table of them that a detector needs.

None of the patients is in the test set of the study `nodules`.
"""

from pathlib import Path

import numpy as np
import pandas as pd
import SimpleITK as sitk
from metastases import POSITIONS_PER_NODULE, LidcScan

from quorum.core.paths import CONFIG

PATIENTS = (*(f"LIDC-IDRI-{n:04}" for n in (1, 2, 5, 6, 7, 8, 10, 28, 293)), "113_HM10395")
TUMOUR = ("113_HM10395.nii.gz", 58.9, 142.1, -944.1, 51.0)
"""The only lesion that LIDC-IDRI's outlines lack, as a row of the table."""
# Smaller components are specks of a larger nodule's mask.
MIN_DIAMETER_MM = 3
COLUMNS = ("file", "x_mm", "y_mm", "z_mm", "diameter_mm")


def lay_out_pasted_lungs(sources: Path, out: Path) -> None:
    """Write the scans and nodules.csv. All nodules of a donor go into the same scan."""
    locked = pd.read_csv(CONFIG / "benchmarks/lidc_v1.csv").query("part == 'test'")["patient_id"]
    donors = pd.read_csv(sources / "lidc-vois/volumes.csv")
    donors = donors[~donors["patient_id"].isin([*locked, *PATIENTS])]
    scan_numbers = donors.groupby("patient_id").ngroup() % len(PATIENTS)
    random = np.random.default_rng(0)
    out.mkdir(parents=True)
    rows: list[tuple[object, ...]] = [TUMOUR]
    for number, patient in enumerate(PATIENTS):
        scan = LidcScan(sources / "chest_cts" / patient)
        lungs = scan.lung_voxels()
        for file in donors.loc[scan_numbers == number, "file"]:
            scan.paste(sources / "lidc-vois", file, random.choice(lungs, POSITIONS_PER_NODULE))
        image, mask = map(sitk.GetImageFromArray, (scan.hu, scan.mask))
        image.CopyInformation(scan.image)
        mask.CopyInformation(scan.image)
        name = f"{patient}.nii.gz"
        sitk.WriteImage(image, out / name, compressionLevel=1)

        shapes = sitk.LabelShapeStatisticsImageFilter()
        shapes.ComputePerimeterOff()
        shapes.Execute(sitk.ConnectedComponent(mask))
        for label in shapes.GetLabels():
            diameter_mm = 2 * shapes.GetEquivalentSphericalRadius(label)
            if diameter_mm >= MIN_DIAMETER_MM:
                rows.append((name, *shapes.GetCentroid(label), diameter_mm))
    pd.DataFrame(rows, columns=COLUMNS).to_csv(out / "nodules.csv", index=False)
