"""The inputs of bench_commands.py. Each function fills a folder, in proportion to `scale`."""

import math
import sys
from pathlib import Path

import numpy as np
import pandas as pd
import SimpleITK as sitk
from chest_factory import write_chest
from dicom_factory import write_series
from PIL import Image
from scipy import ndimage

READERS = ("ann", "bob", "eve")


def discs(folder: Path, scale: int) -> None:
    """60 images with a mask each."""
    _write_cases(folder, "case", 60 * scale, side_px=64)


def other_discs(folder: Path, scale: int) -> None:
    """30 more such cases, of other patients."""
    _write_cases(folder, "other", 30 * scale, side_px=64)


def large_pngs(folder: Path, scale: int) -> None:
    """Three cases of 6.4 megapixels."""
    _write_cases(folder, "case", 3, side_px=round(math.sqrt(6.4e6 * scale)))


def classes(folder: Path, scale: int) -> None:
    """20 images with a disc or without."""
    rng = np.random.default_rng(1)
    for number in range(20 * scale):
        is_ill = number % 2
        name = f"{'malignant' if is_ill else 'benign'}/case{number:04}.png"
        _save(_image_of(is_ill * _disc(64, rng), rng), folder / name)


def new_images(folder: Path, scale: int) -> None:
    """Five images with a disc."""
    rng = np.random.default_rng(2)
    for number in range(5 * scale):
        _save(_image_of(_disc(64, rng), rng), folder / f"new{number:04}.png")


def many_cases(folder: Path, scale: int) -> None:
    """Three readers' masks of 20 cases, with two labels."""
    _write_readings(folder, num_cases=20 * scale, num_labels=2)


def many_labels(folder: Path, scale: int) -> None:
    """Three readers' masks of 8 cases, with ten labels."""
    _write_readings(folder, num_cases=8, num_labels=10 * scale)
    (folder / "quorum.yaml").write_text("instances: false\n")


def dicom_slices(folder: Path, scale: int) -> None:
    """A CT of 40 slices."""
    write_series(folder, [float(z_mm) for z_mm in range(40 * scale)])


def chests(folder: Path, scale: int) -> None:
    """One simulated chest CT."""
    for number in range(scale):
        write_chest(folder / f"chest{number}.nii.gz", shift_mm=number)


def volume_pair(folder: Path, scale: int) -> None:
    """A volume of 48 x 48 x 48 voxels, and a shifted copy."""
    side_vox = round(48 * scale ** (1 / 3))
    noise = np.random.default_rng(3).normal(size=(side_vox,) * 3)
    radii = np.linalg.norm(np.indices(noise.shape) / side_vox - 0.5, axis=0)
    texture = ndimage.gaussian_filter(noise, side_vox / 24)
    fixed = (radii < 0.4) * (500 + 100 * texture / texture.std())
    moving = ndimage.shift(fixed, side_vox / 24, order=1)
    for name, volume in {"fixed": fixed, "moving": moving}.items():
        image = sitk.GetImageFromArray(volume.astype(np.int16))
        image.SetSpacing([192 / side_vox] * 3)
        sitk.WriteImage(image, folder / f"{name}.nii.gz")


def detections(folder: Path, scale: int) -> None:
    """50 candidates in each of 80 scans, of which one is a nodule, and one is excluded."""
    rng = np.random.default_rng(4)
    scans = pd.Series([f"1.2.3.{number}" for number in range(80 * scale)])
    candidates = pd.DataFrame({"seriesuid": scans.repeat(50).to_numpy()})
    candidates[["coordX", "coordY", "coordZ"]] = rng.uniform(-150, 150, (len(candidates), 3))
    scans.to_csv(folder / "series.csv", index=False, header=False)
    candidates[::50].assign(diameter_mm=8).to_csv(folder / "nodules.csv", index=False)
    candidates[1::50].assign(diameter_mm=8).to_csv(folder / "excluded.csv", index=False)
    candidates["probability"] = rng.random(len(candidates))
    candidates.to_csv(folder / "submission.csv", index=False)


def _write_cases(folder: Path, prefix: str, num_cases: int, side_px: int) -> None:
    rng = np.random.default_rng(list(prefix.encode()))
    for number in range(num_cases):
        mask = _disc(side_px, rng)
        _save(_image_of(mask, rng), folder / f"images/{prefix}{number:04}.png")
        _save(255 * mask, folder / f"masks/{prefix}{number:04}.png")


def _write_readings(folder: Path, num_cases: int, num_labels: int) -> None:
    """Write label maps with a square for each label, whose sides differ between readers."""
    rng = np.random.default_rng(5)
    per_row = math.ceil(math.sqrt(num_labels))
    cell_px = 192 // per_row
    for number in range(num_cases):
        for reader in READERS:
            labels = np.zeros((192, 192), np.uint8)
            for label in range(num_labels):
                corner = cell_px * np.array(divmod(label, per_row))
                lower = corner + rng.integers(2, 6, 2)
                upper = corner + cell_px - rng.integers(2, 6, 2)
                labels[*map(slice, lower, upper)] = label + 1
            _save(labels, folder / f"masks_{reader}/case{number:04}.png")


def _disc(side_px: int, rng: np.random.Generator) -> np.ndarray:
    y, x = np.ogrid[:side_px, :side_px]
    center_y, center_x = rng.uniform(0.3, 0.7, 2) * side_px
    return np.hypot(y - center_y, x - center_x) < rng.uniform(0.1, 0.22) * side_px


def _image_of(mask: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    return (rng.normal(80, 20, mask.shape) + 80 * mask).clip(0, 255)


def _save(pixels: np.ndarray, path: Path) -> None:
    path.parent.mkdir(exist_ok=True)
    Image.fromarray(pixels.astype(np.uint8)).save(path, compress_level=1)


if __name__ == "__main__":
    function, folder, scale = sys.argv[1:]
    Path(folder).mkdir(parents=True)
    globals()[function](Path(folder), int(scale))
