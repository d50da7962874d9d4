"""What `register` makes of a CT and its own PET, a displaced one, or another patient's.

    python tests/bench/bench_registration_pet.py my_sets/sarcomas    # 4 CPU minutes

The folder has `<patient>/CT/image` and `<patient>/PET/image`: the soft-tissue sarcomas of IBSI.
The CTs are reduced to about their PETs' voxels.
"""

import argparse
from pathlib import Path

import numpy as np
import pandas as pd
import SimpleITK as sitk

from quorum.core.errors import InputError
from quorum.images.alignment.matrices import affine_matrix
from quorum.images.alignment.planes import moved
from quorum.images.alignment.registration import mean_distance_mm, register
from quorum.images.alignment.volumes import Volume, limited_grid
from quorum.registration.inputs import InputImage, read_input

SHIFT_MM = (15, -10, 9)
"""As if the patient had moved between the two scans."""
NUM_VOXELS = 50**3


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("patients", type=Path)
    patients = sorted(parser.parse_args().patients.iterdir())
    sitk.ProcessObject.SetGlobalDefaultNumberOfThreads(1)
    rows = []
    for number, patient in enumerate(patients):
        ct, pet = (read_input(patient / modality / "image") for modality in ("CT", "PET"))
        pairs = {"own": (pet, (0, 0, 0))}
        if number % 3 == 1:
            pairs["other patient's"] = read_input(patients[number - 1] / "PET/image"), (0, 0, 0)
        if number % 6 == 2:
            pairs["displaced"] = pet, SHIFT_MM
        for kind, pair in pairs.items():
            rows.append({"pet": kind, **judge(ct, *pair)})
            print(patient.name, *rows[-1].values(), sep=", ", flush=True)
    print(pd.DataFrame(rows).groupby(["pet", "outcome"])["error_mm"].agg(["size", "max"]))


def judge(ct: InputImage, pet: InputImage, shift_mm: tuple[float, ...]) -> dict[str, object]:
    """Return what becomes of a shifted PET, and how far it ends from the scanner's position."""
    shift = affine_matrix(np.eye(3), np.array(shift_mm, float))
    moving = pet.as_volume()._replace(geometry=moved(pet.geometry, shift))
    grid = limited_grid(ct.geometry, NUM_VOXELS)
    fixed = Volume(ct.as_volume().on_grid(grid), grid)
    shares_frame = ct.shares_frame_with(pet)
    try:
        result = register(fixed, moving, trusts_positions=False, shares_frame=shares_frame)
    except InputError:
        return {"outcome": "refused"}
    truth = result.before._replace(matrix=shift)
    return {
        "outcome": "kept" if result.after is result.before else "moved",
        "error_mm": round(mean_distance_mm(truth, result.after, ct.geometry), 1),
        "fit": round(result.fit, 2),
    }


if __name__ == "__main__":
    main()
