"""A phantom's latent surfaces: one HDF5 file next to the slices of each simulated series.

A nodule's *latent* surface is its true one, which real scans never reveal.

`<folder>/<images_uid>/latent.h5`, schema `quorum-latent`, version 1:

- attributes: schema, schema_version, data_kind (`phantom`), images_uid, series_uid, seed
- `z_mm` float64 (slices,) [mm]: z of every slice of the phantom series, ascending
- `nodules/<sample_id>/mask` uint8 (z, y, x), 1 = inside the true surface, cropped to its box, with
  the attribute `start_zyx`
"""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

import h5py
import numpy as np
from numpy.typing import ArrayLike

from quorum.core.arrays import BoolArray, FloatArray
from quorum.core.errors import InputError
from quorum.core.files import atomic_file
from quorum.core.formats import LATENT_FORMAT
from quorum.core.hdf5 import open_hdf5

FILE_NAME = "latent.h5"


@dataclass(frozen=True)
class Latent:
    """One nodule's true surface on the grid of its phantom series.

    Attributes:
        mask: (z, y, x), cropped to a box with an empty border where possible.
        start_zyx: Slice, row and column of the box's first voxel; slice 0 is the lowest.
    """

    mask: BoolArray
    start_zyx: tuple[int, ...]


def write_latent(
    path: Path, latents: Mapping[str, Latent], *, z_mm: ArrayLike, **attributes: str | int
) -> None:
    """Write a series' latent surfaces.

    Args:
        path: The file.
        latents: The surfaces by sample_id.
        z_mm: The ascending z of the series' slices.
        **attributes: The file's images_uid, series_uid and seed.
    """
    with atomic_file(path) as temporary, h5py.File(temporary, "w") as file:
        file.attrs.update(LATENT_FORMAT.header, data_kind="phantom")
        file.attrs.update(attributes)
        file["z_mm"] = np.asarray(z_mm, float)
        for sample_id, latent in sorted(latents.items()):
            dataset = file.create_dataset(
                _dataset_name(sample_id),
                data=latent.mask.astype(np.uint8),
                compression="gzip",
                compression_opts=1,
            )
            dataset.attrs["start_zyx"] = np.asarray(latent.start_zyx, np.int64)


def read_latent(path: str | Path, sample_id: str) -> tuple[Latent, FloatArray]:
    """Return one nodule's true surface, and the ascending z [mm] of its series' slices.

    Raises:
        InputError: If the file is damaged, or lacks the nodule.
    """
    with open_hdf5(path, LATENT_FORMAT, made_by="simulate_images") as file:
        dataset = file.get(_dataset_name(sample_id))
        if dataset is None:
            raise InputError(
                f"{path}, which stores the true shapes of the simulated nodules of one scan, has "
                f"no latent surface (true shape) of the nodule {sample_id}",
                f"one of the nodules {', '.join(file.get('nodules', {}))}",
                "add --forcerun simulate_images to your training command, which simulates the "
                "scans again",
            )
        latent = Latent(
            mask=dataset[()].astype(bool),
            start_zyx=tuple(dataset.attrs["start_zyx"].tolist()),
        )
        return latent, file["z_mm"][()]


def _dataset_name(sample_id: str) -> str:
    return f"nodules/{sample_id}/mask"
