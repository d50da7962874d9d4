"""Real chest CTs, each also at a simulated quarter of its dose.

A scan is three adjacent slices of its original DICOM files: those of its largest nodule if it is
LIDC-IDRI's and has one, and else the middle ones. Of a held-out scan, the middle half of the rows
is kept, because RED-CNN takes many seconds for a slice.

Four patients have been reconstructed in several ways. These are the series that are used:

    A042359        that of 296 slices
    Lung_Dx-A0002  that of the kernel B70f
    Lung_Dx-A0126  1.3.6.1.4.1.14519.5.2.1.6655.2359.225323615702827621378472472256
    Lung_Dx-A0001  1.3.6.1.4.1.14519.5.2.1.6655.2359.257508444832901632590301540805
"""

from pathlib import Path

import numpy as np
import SimpleITK as sitk
from metastases import LidcScan

from quorum.core.extensions import find_extensions

PATIENTS = {
    "training": (
        *(f"LIDC-IDRI-{number:04}" for number in (1, 2, 4, 5, 6, 28)),
        *("A042359", "C3N-00247", "Lung_Dx-A0002"),
    ),
    "held_out": (
        *(f"LIDC-IDRI-{number:04}" for number in (7, 8, 10, 293, 580)),
        *("113_HM10395", "Lung_Dx-A0001", "Lung_Dx-A0126", "QIN-LSC-0064", "RIDER-1225316081"),
    ),
}
DOSE = 0.25
NUM_SLICES = 3
AIR_HU = -1024


def lay_out_quarter_dose(sources: Path, out: Path) -> None:
    """Write both parts. Outside a scanner's field of view, both doses are air."""
    for extension in find_extensions():
        extension.make_importable()
    from quorum_low_dose.dose import simulate_dose

    for seed, (part, patients) in enumerate(PATIENTS.items()):
        random = np.random.default_rng(seed)
        for patient in patients:
            scan = LidcScan(sources / "chest_cts" / patient)
            areas = scan.mask.sum(axis=(1, 2))
            first = (areas.argmax() if areas.any() else len(areas) // 2) - NUM_SLICES // 2
            slab = slice(int(first), int(first) + NUM_SLICES)
            full_hu = scan.hu[slab].clip(min=AIR_HU)
            low_hu = simulate_dose(full_hu, scan.image.GetSpacing()[::-1], DOSE, random)
            low_hu[scan.hu[slab] < AIR_HU] = AIR_HU

            height = full_hu.shape[1]
            rows = slice(height // 4, 3 * height // 4) if part == "held_out" else slice(None)
            arrays = {"images": low_hu, "targets": full_hu, "masks": scan.mask[slab]}
            for folder, array in arrays.items():
                image = sitk.GetImageFromArray(array[:, rows])
                image.CopyInformation(scan.image[:, rows, slab])
                (out / part / folder).mkdir(parents=True, exist_ok=True)
                sitk.WriteImage(image, out / part / folder / f"{patient}.nii.gz")
    (out / "training/quorum.yaml").write_text("targets: 'targets/{case}.nii.gz'\n")
