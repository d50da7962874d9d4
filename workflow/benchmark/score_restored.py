"""Score restored images against their targets, without Quorum's code.

A row is a case. Its `value` is the restored image's PSNR [dB], with the target's range as the peak.
The restored, the filtered and the unchanged image each have an `error` (the mean absolute
difference), a `psnr`, an `ssim` and a `lesion_error`. `clean_error` is how far the model changes
the target itself, if the run has tried that.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import Any, TypeAlias

import nibabel
import numpy as np
from numpy.typing import NDArray
from scipy import ndimage
from skimage.metrics import peak_signal_noise_ratio, structural_similarity
from skimage.restoration import denoise_tv_chambolle

Slices: TypeAlias = NDArray[Any]
"""(slice, y, x)."""

CLEAN_PREDICTIONS = "predictions_of_targets"
SIGMAS_PX = (0.3, 0.4, 0.5, 0.6, 0.7, 0.8, 1, 1.25, 1.5, 2, 3)
MEDIAN_SIDES_PX = (3, 5)
TV_WEIGHTS = (0.25, 0.5, 1)  # in standard deviations of the image's true error


def score_restored(held_out: Path, predictions: Path) -> Iterator[dict[str, object]]:
    """Yield each case's scores. Its filter is the one that proves best on that very case."""
    for path in sorted(held_out.glob("targets/*")):
        target, image = _read(path), _read(held_out / "images" / path.name)
        is_lesion = _read(held_out / "masks" / path.name) > 0
        errors = ((np.square(each - target).mean(), each) for each in _filter(image, target))
        versions = {
            "restored": _read(predictions / "restored" / path.name),
            "filtered": min(errors, key=lambda pair: pair[0])[1],
            "unchanged": image,
        }
        row: dict[str, object] = {"case": path.name.partition(".")[0]}
        for version, values in versions.items():
            measures = _compare(values, target, is_lesion)
            row |= {f"{version}_{name}": value for name, value in measures.items()}
        clean = predictions.with_name(CLEAN_PREDICTIONS) / "restored" / path.name
        if clean.exists():
            row["clean_error"] = np.abs(_read(clean) - target).mean()
        yield row | {"value": row["restored_psnr"]}


def _filter(image: Slices, target: Slices) -> Iterator[Slices]:
    for sigma_px in SIGMAS_PX:
        yield ndimage.gaussian_filter(image, sigma_px, axes=(1, 2))
    for side_px in MEDIAN_SIDES_PX:
        yield ndimage.median_filter(image, side_px, axes=(1, 2))
    for weight in np.multiply(TV_WEIGHTS, np.std(image - target)):
        yield denoise_tv_chambolle(image, weight, channel_axis=0)


def _compare(image: Slices, target: Slices, is_lesion: Slices) -> dict[str, float]:
    errors = np.abs(image - target)
    peak = float(np.ptp(target))
    return {
        "error": errors.mean(),
        "psnr": peak_signal_noise_ratio(target, image, data_range=peak),
        "ssim": structural_similarity(target, image, data_range=peak, channel_axis=0),
        "lesion_error": errors[is_lesion].mean() if is_lesion.any() else np.nan,
    }


def _read(path: Path) -> Slices:
    return np.ascontiguousarray(np.asarray(nibabel.load(path).dataobj, np.float32).T)
