"""How well a first run finds small spheres in real MR volumes, with each checkout of Quorum.

    python tests/bench/bench_small_finding.py Task04_Hippocampus/imagesTr build/spheres . ../v1.1

Half of the volumes get a bright sphere, and independently half get a dark one. A sphere has 33
voxels, about 0.05 % of a volume. All checkouts get the same split, and no setting.
"""

import json
import sys
from pathlib import Path

import numpy as np
import pandas as pd
import SimpleITK as sitk
from sklearn.metrics import roc_auc_score

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / folder) for folder in ("scripts", "tests/helpers")]

from workflow_copy import call  # noqa: E402

NUM_VOLUMES = 80
NUM_TRAINING_VOLUMES = 48
RADIUS_VOX = 2
MARGIN_VOX = 6
# As multiples of the volume's 99th percentile, which is white matter.
INTENSITIES = {"bright": 1.3, "dark": 0.1}


def write_folder(images: Path, folder: Path):
    """Write volumes with spheres at random positions, their labels and their split."""
    generator = np.random.default_rng(0)
    folder.mkdir(parents=True, exist_ok=True)
    rows = []
    # Neighbouring files may be the two sides of one patient.
    for number, path in enumerate(sorted(images.glob("[!.]*.nii.gz"))[::3][:NUM_VOLUMES]):
        voxels = sitk.GetArrayFromImage(sitk.ReadImage(path, sitk.sitkFloat32))
        white_matter = np.percentile(voxels, 99)
        positions = np.moveaxis(np.indices(voxels.shape), 0, -1)
        labels = {"bright": number % 2, "dark": number // 2 % 2}
        for finding, intensity in INTENSITIES.items():
            center = generator.integers(MARGIN_VOX, np.subtract(voxels.shape, MARGIN_VOX))
            if labels[finding]:
                is_inside = np.linalg.norm(positions - center, axis=-1) <= RADIUS_VOX
                voxels[is_inside] = intensity * white_matter
        sitk.WriteImage(sitk.GetImageFromArray(voxels), folder / path.name)
        findings = "|".join(finding for finding in labels if labels[finding])
        rows.append({"image": path.name, "class": findings or "normal"})
    pd.DataFrame(rows).to_csv(folder / "labels.csv", index=False)
    names = [row["image"].removesuffix(".nii.gz") for row in rows]
    split = {"train": names[:NUM_TRAINING_VOLUMES], "val": names[NUM_TRAINING_VOLUMES:]}
    (folder / "splits_final.json").write_text(json.dumps([split]))


def main(images: Path, workspace: Path, *checkouts: Path):
    """Train with each checkout, and print its AUROCs on the held-out volumes."""
    write_folder(images, workspace / "spheres")
    for checkout in checkouts:
        results = workspace / checkout.name
        flags = ["--data", workspace / "spheres", "--config", f"pathvars={{results: {results}}}"]
        argv = [sys.executable, "tests/helpers/steps_in_process.py", "--cores", "1", *flags]
        run = call(checkout, *argv, PYTHONPATH=str(checkout / "scripts"))
        assert run.returncode == 0, run.stdout
        scores = pd.read_csv(results / "score_other_tasks/classes/classifier_scores.csv")
        for finding, rows in scores.groupby("class"):
            auroc = roc_auc_score(rows["is_true"], rows["probability"])
            print(f"{checkout.name}, {finding}: AUROC {auroc:.3f} on {len(rows)} volumes")


if __name__ == "__main__":
    main(*(Path(argument).resolve() for argument in sys.argv[1:]))
