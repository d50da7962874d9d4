"""Simulated readers and models for tests of the fifth-reader test.

panel = Panel(seed=0)
cases = [(panel.readers(3), panel.blob(noise=0.5)) for _ in range(30)]
"""

import functools
from collections.abc import Sequence
from pathlib import Path

import numpy as np
import pandas as pd
import SimpleITK as sitk

from quorum.agreement.fifth_reader.endpoints import CaseVotes
from quorum.agreement.votes import Votes
from quorum.images.geometry import tight_box

NAMES = ("ann", "bob", "cat", "dan", "eve")
SIDE = 96
EMPTY = np.zeros((1, SIDE, SIDE), bool)
SMALL_LESIONS = ((84, 12), (84, 44), (12, 84))
ELSEWHERE = ((88, 88), (50, 88), (74, 72))

Case = tuple[Sequence[np.ndarray | None], np.ndarray | None]
"""The masks of the readers in `NAMES`, and the model's. None is a mask without a file."""

# Panels of one seed draw the same masks in many tests.
_VOTES_BY_MASKS: dict[tuple, Votes] = {}


class Panel:
    """Draws wobbly discs (1, y, x). `noise` is the scatter of their edge [pixels]."""

    def __init__(self, seed: int = 0):
        self.random = np.random.default_rng(seed)

    def blob(self, noise=1.2, radius=22.0, center=(36, 36)) -> np.ndarray:
        distances, waves = _polar_grid(center)
        amplitudes = self.random.normal(size=3) * np.exp(7j * self.random.random(3))
        weights = [0.6 * self.random.normal(), *amplitudes.real, *amplitudes.imag]
        return (distances < radius + noise * (waves @ weights))[None]

    def dots(self, centers, radius=2.6) -> np.ndarray:
        return np.any([EMPTY, *(self.blob(0.1, radius, center) for center in centers)], axis=0)

    def readers(self, number: int, **options) -> list[np.ndarray]:
        return [self.blob(**options) for _ in range(number)]


def as_volume(mask: np.ndarray) -> np.ndarray:
    """Return a mask (1, y, x) as the middle one of three slices."""
    return np.pad(mask, ((1, 1), (0, 0), (0, 0)))


def as_votes(cases: Sequence[Case]) -> list[CaseVotes]:
    """Return the cases' votes. Each case is a patient."""
    return [
        CaseVotes(f"p{number:03}", f"p{number:03}", "roi", _count_votes(case))
        for number, case in enumerate(cases)
    ]


def votes_table(cases: Sequence[Case], **run) -> pd.DataFrame:
    """Return the cases as the pipeline's table `votes`, with the columns of a run."""
    rows = [
        {"sample_id": case.name, "patient_id": case.patient, **case.votes.as_row()}
        for case in as_votes(cases)
    ]
    return pd.DataFrame(rows).assign(structure="roi", is_truncated=False, is_located=False, **run)


def write_folders(
    folder: Path, cases: Sequence[Case], spacing_xyz_mm=(1, 1, 1)
) -> tuple[Path, dict[str, Path]]:
    """Write the cases as volumes; return the readers' folder, and the model's by its name."""
    for number, case in enumerate(cases):
        readers, models = _named(case)
        for name, mask in (readers | models).items():
            path = folder / ("readers" if name in readers else "") / name / f"p{number:03}.nii.gz"
            path.parent.mkdir(parents=True, exist_ok=True)
            volume = as_volume(mask).astype(np.uint8)
            image = sitk.GetImageFromArray(volume)
            image.SetSpacing(spacing_xyz_mm)
            sitk.WriteImage(image, path)
    return folder / "readers", {"model": folder / "model"}


@functools.cache
def _polar_grid(center: tuple[int, int]) -> tuple[np.ndarray, np.ndarray]:
    """Return each pixel's distance from a centre, and the harmonics of its angle: (y, x, 7)."""
    y, x = np.indices((SIDE, SIDE)) - np.reshape(center, (2, 1, 1))
    angles = np.arctan2(y, x)[..., None] * (1, 2, 3)
    return np.hypot(y, x), np.dstack([np.ones_like(y), np.cos(angles), np.sin(angles)])


def _count_votes(case: Case) -> Votes:
    """Count them in the masks' box, as the pipeline does. All slices stay, so 3D stays 3D."""
    readers, models = _named(case)
    _, rows, columns = tight_box(*readers.values(), *models.values())

    def cropped(masks):
        return {name: mask[:, rows, columns] for name, mask in masks.items()}

    readers, models = cropped(readers), cropped(models)
    masks = np.array([*readers.values(), *models.values()])
    key = (*readers, *models, masks.shape, np.packbits(masks).tobytes())
    if key not in _VOTES_BY_MASKS:
        _VOTES_BY_MASKS[key] = Votes.count(readers, models, np.ones(3))
    return _VOTES_BY_MASKS[key]


def _named(case: Case) -> tuple[dict[str, np.ndarray], dict[str, np.ndarray]]:
    readers, model = case
    drawn = {name: mask for name, mask in zip(NAMES, readers, strict=False) if mask is not None}
    return drawn, {} if model is None else {"model": model}
