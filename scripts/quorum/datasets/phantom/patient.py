"""One phantom patient on a real series' grid, and its slices as the scanner produces them."""

import hashlib
from dataclasses import replace
from typing import NamedTuple

import numpy as np
import pandas as pd

from quorum.datasets.lidc.cubes import outlines_of
from quorum.datasets.phantom import scanner
from quorum.datasets.phantom.chest import AXIAL_PIXELS, COARSE, Chest, Raster, fit_chest, make_chest
from quorum.datasets.phantom.nodules import draw_latent, make_body, place_site
from quorum.datasets.phantom.vessels import grow_vessels

CUBE_HALF_MM = 20.0  # a cube is 40 mm high
WINDOW_MARGIN_MM = 8.0  # for the blur, and for interpolation between pixels
CHUNK_SLICES = 16  # rendered at a time, about 150 MB


def generator(seed: int, *words) -> np.random.Generator:
    """Return a generator that depends only on the seed and these words."""
    digest = hashlib.sha256("\n".join(map(str, (seed, *words))).encode()).digest()
    return np.random.default_rng(int.from_bytes(digest, "big"))


def slab_of(nodules: pd.DataFrame, z_mm: np.ndarray) -> np.ndarray:
    """Return z of the slices that any nodule's cube needs, and of one more at each end."""
    low = np.minimum(nodules["center_z_mm"] - CUBE_HALF_MM, nodules["min_z_mm"]).min()
    high = np.maximum(nodules["center_z_mm"] + CUBE_HALF_MM, nodules["max_z_mm"]).max()
    first = max(int(np.searchsorted(z_mm, low, "left")) - 1, 0)
    stop = min(int(np.searchsorted(z_mm, high, "right")) + 1, len(z_mm))
    return z_mm[first:stop]


def window_of(nodules: pd.DataFrame, pixel_mm: float, width_mm: float | None) -> tuple:
    """Return the rows and columns that cubes of this width need; without a width, all."""
    if width_mm is None:
        return slice(None), slice(None)
    reach_px = (width_mm / 2 + WINDOW_MARGIN_MM) / pixel_mm
    places = nodules[["center_row_px", "center_column_px"]].to_numpy(float)
    starts = np.floor((places.min(0) - reach_px) / COARSE).astype(int) * COARSE
    stops = np.ceil((places.max(0) + reach_px) / COARSE).astype(int) * COARSE
    return tuple(map(slice, np.maximum(starts, 0), np.minimum(stops, AXIAL_PIXELS)))


class Patient(NamedTuple):
    """Everything in front of the scanner."""

    raster: Raster  # the slab's, placed in the patient
    chest: Chest
    tubes: np.ndarray  # vessels, see `grow_vessels`
    latents: dict  # true surfaces by sample_id
    bodies: list


def make_patient(nodules, raster: Raster, z_range_mm: tuple, seed: int) -> Patient:
    """Return one phantom patient, with a chest built around the readers' nodules of one series.

    `nodules` are rows of the list of samples. `raster` is the slab's, centred in the image;
    `z_range_mm` is that of the full series.
    """
    uid = nodules["series_uid"].iloc[0]
    chest = make_chest(AXIAL_PIXELS * raster.pixel_mm, z_range_mm, generator(seed, uid, "chest"))
    names = ["center_column_px", "center_row_px", "center_z_mm"]
    columns, rows, z_mm = nodules[names].to_numpy(float).T
    centers = np.column_stack([raster.x_of(columns), raster.y_of(rows), z_mm])
    chest, middle_mm = fit_chest(chest, centers, nodules["diameter_mm"].to_numpy(float) / 2)
    raster = replace(raster, middle_mm=middle_mm)
    latents, bodies = {}, []
    for row in nodules.sort_values("sample_id").itertuples():
        rng = generator(seed, row.sample_id)
        latent = draw_latent(outlines_of(row._asdict()), raster, rng)
        site = place_site(latent, raster, chest, rng)
        chest = replace(chest, sites=(*chest.sites, site))
        usual = {"texture": 5.0, "calcification": 6.0}  # solid tissue, no calcification
        medians = {name: getattr(row, f"{name}_median") for name in usual}
        ratings = {k: usual[k] if pd.isna(value) else float(value) for k, value in medians.items()}
        body = make_body(latent, raster, ratings, rng)
        bodies.append(body)
        start = latent.start_zyx[0] - body.start_zyx[0]
        inside_hu = body.hu[start : start + len(latent.mask)][latent.mask]
        latent.notes.update(attachment=site.attachment, body_hu=float(inside_hu.mean()))
        latents[row.sample_id] = latent
    tubes = grow_vessels(chest, raster, generator(seed, uid, "vessels"))
    return Patient(raster, chest, tubes, latents, bodies)


def render_planes(patient: Patient, noise_hu: float, rng):
    """Yield each slice, int16 (rows, columns) [HU]; a few are rendered at a time.

    Outside the raster's window is air.
    """
    raster, chest, tubes, _, bodies = patient
    spacing = np.median(np.diff(raster.z_mm)) if len(raster.z_mm) > 1 else raster.thickness_mm
    carry = float(np.clip(1 - spacing / raster.thickness_mm, 0, 0.9))
    previous, shared = None, {"sigma_hu": noise_hu, "rng": rng}
    for start in range(0, len(raster.z_mm), CHUNK_SLICES):
        part = replace(raster, z_mm=raster.z_mm[start : start + CHUNK_SLICES])
        count = len(part.z_mm)
        texture = scanner.lung_texture(count, rng)
        seen = scanner.render_slices(chest, part, tubes, bodies, texture, start)
        noise = scanner.noise_slices(count, raster.window, carry=carry, previous=previous, **shared)
        previous = noise[-1]
        image = np.full((count, AXIAL_PIXELS, AXIAL_PIXELS), scanner.AIR_HU, np.int16)
        image[:, *raster.window] = scanner.to_pixels(seen + noise)
        yield from image
