"""Train the recipe for GPUs with SGD and with Muon, on images coarse enough for a CPU.

    python tests/bench/bench_optimizers.py my_sets hippocampus --steps 3000

workflow/benchmark/sets.yaml says what my_sets must hold. The hippocampi get voxels of 2 mm, and
ACDC every sixth pixel. The run ends with each model's Dice on fold 0, and resumes if repeated.
"""

import argparse
import json
import subprocess
import sys
from pathlib import Path

import nibabel
import numpy as np
import SimpleITK as sitk

NUM_HIPPOCAMPI = 160
ACDC_STRIDE = 6
STEPS_PER_NNUNET_EPOCH = 50


def write_hippocampus(source: Path, data: Path) -> dict[str, object]:
    for mask in sorted(source.glob("labelsTr/h*"))[:NUM_HIPPOCAMPI]:
        case = mask.name.removesuffix(".nii.gz")
        image = sitk.ReadImage(source / "imagesTr" / mask.name)
        labels = sitk.ReadImage(mask, sitk.sitkUInt8)
        sitk.WriteImage(image[::2, ::2, ::2], data / f"imagesTr/{case}_0000.nii.gz")
        sitk.WriteImage(labels[::2, ::2, ::2], data / f"labelsTr/{case}.nii.gz")
    names = {"background": 0, "anterior": 1, "posterior": 2}
    return {"channel_names": {"0": "T1"}, "labels": names}


def write_acdc(source: Path, data: Path) -> dict[str, object]:
    kept = np.s_[::ACDC_STRIDE, ::ACDC_STRIDE]
    for mask in sorted(source.glob("Train/*/*_seg.nii")):
        name = mask.name.removesuffix("_seg.nii")
        image = nibabel.load(mask.with_name(f"{name}.nii"))
        affine = np.diag([*np.multiply(image.header.get_zooms(), (ACDC_STRIDE, ACDC_STRIDE, 1)), 1])
        arrays = {
            f"imagesTr/patient{name}_0000": image.get_fdata(dtype=np.float32),
            f"labelsTr/patient{name}": nibabel.load(mask).get_fdata().round().astype(np.uint8),
        }
        for stem, array in arrays.items():
            nibabel.save(nibabel.Nifti1Image(array[kept], affine), data / f"{stem}.nii.gz")
    names = {"background": 0, "right_ventricle": 1, "myocardium": 2, "left_ventricle": 3}
    return {"channel_names": {"0": "MRI"}, "labels": names}


def main() -> None:
    writers = {"hippocampus": write_hippocampus, "acdc": write_acdc}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sets", type=Path)
    parser.add_argument("name", choices=writers)
    parser.add_argument("--steps", type=int, required=True)
    parser.add_argument("--experiments", nargs="*", default=["unet", "with_muon"])
    parser.add_argument("--nnunet", action="store_true", help="also nnU-Net; `make env-nnunet`")
    options = parser.parse_args()

    work = Path(f"build/optimizers/{options.name}_{options.steps}")
    data = work / options.name
    for folder in (data / "imagesTr", data / "labelsTr", work / "config/experiments"):
        folder.mkdir(parents=True, exist_ok=True)
    if not (data / "dataset.json").exists():
        description = writers[options.name](options.sets / options.name, data)
        (data / "dataset.json").write_text(json.dumps(description))
    (work / "config/experiments/with_muon.yaml").write_text("optimizer: {name: muon}\n")

    settings = [
        "run_folds=[0]",
        f"experiments={json.dumps(options.experiments)}",
        f"train_model={{max_steps: {options.steps}, batch_size: 2}}",
    ]
    if options.nnunet:
        epochs = options.steps // STEPS_PER_NNUNET_EPOCH
        settings.append(f"train_nnunet={{schedules: [small], epochs: {epochs}, batch_size: 2}}")
    flags = ["--data", options.name, "--study", "full", "--cores", "1", "--config", *settings]
    subprocess.run([sys.executable, "-m", "quorum", "train", *flags], cwd=work, check=True)


if __name__ == "__main__":
    main()
