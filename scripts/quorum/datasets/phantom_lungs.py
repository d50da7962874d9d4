"""Whole lungs from the phantom scanner, with nodules to detect.

Rendered directly on the detector's grid of 2 mm, not as DICOM series: that takes seconds per scan
instead of minutes. Nodules are lumpy balls, not readers' outlines; sizes are those of LUNA16.
"""

from dataclasses import replace

import numpy as np
import pandas as pd
from scipy import ndimage
from scipy.special import expit

from quorum.datasets import DETECTION, MARGIN_VOX, MIN_READERS
from quorum.datasets.phantom import nodules
from quorum.datasets.phantom.chest import Chest, Raster, lung_distance, make_chest
from quorum.datasets.phantom.latent import Latent
from quorum.datasets.phantom.patient import generator
from quorum.datasets.phantom.scanner import lung_texture, render_slices, to_pixels
from quorum.datasets.phantom.vessels import grow_vessels
from quorum.images.geometry import Geometry, near_boxes
from quorum.images.lungs import find_lungs
from quorum.samples.sample import Sample

SOURCE = "simulated by Quorum's phantom scanner, no patients"
NAMES = "scan", "phantom"
KEYS = {"num_scans": 100, "num_nodules": 3, "seed": 0}
FIELDS = DETECTION
STRUCTURES = ["lungs"]  # as `find_lungs` finds them
# ASSUME: 2 mm show a nodule of 4 mm as two voxels, and a scan fits into 3 million (LUNA16's
# detectors use 1 mm and a GPU).
SPACING_MM = 2.0
NUM_PIXELS = 192
INNER_MM = 11.0  # of the chest wall, left out; the lungs begin 23 mm below the skin
# ASSUME: 8 HU of white noise are left of 25 HU per voxel after averaging to 2 mm (choice).
NOISE_HU = 8.0
# ASSUME: diameters are 3 mm plus a log-normal part (fitted to LUNA16's 1186 nodules, median 6.4).
LEAST_MM, LOG_MEAN, LOG_SPREAD, MOST_MM = 3.0, 1.36, 0.8, 32.0
# ASSUME: 8 of 10 nodules are solid, the others partly solid or ground glass (LIDC-IDRI's ratings).
TEXTURES = (5, 5, 5, 5, 5, 5, 5, 5, 3, 1)
# ASSUME: each of four simulated readers marks a nodule with a probability that grows with its
# diameter (logistic in its logarithm). One then marks 0.78 of the nodules that at least two others
# marked, as in LIDC-IDRI.
NUM_READERS, MARKED_AT_1_MM, MARKED_PER_FOLD = 4, -3.64, 2.5
NUM_WAVES, WAVINESS = 4, 0.08
FINE = 4  # points per voxel and axis


def list_samples(source: dict, tables=None) -> pd.DataFrame:
    """Return one row per phantom."""
    names = [f"lungs{k:04d}" for k in range(source["num_scans"])]
    return pd.DataFrame({"sample_id": names, "patient_id": names})


def start_chest(source: dict, row: dict) -> tuple:
    """Return a phantom's chest and raster, the part of the raster to keep, and the generator."""
    rng = generator(source["seed"], row["sample_id"])
    z_mm = np.arange(0.0, rng.uniform(250, 320), SPACING_MM)
    raster = Raster(z_mm, SPACING_MM, SPACING_MM, num_pixels=NUM_PIXELS, coarse=2)
    field_mm = rng.uniform(0.85, 1.0) * NUM_PIXELS * SPACING_MM
    chest = replace(make_chest(field_mm, (z_mm[0], z_mm[-1]), rng), has_tips=True)
    halves = (np.array([chest.half_depth_mm, chest.half_width_mm]) - INNER_MM) / SPACING_MM
    sides = [slice(int(raster.middle - n), int(raster.middle + n) + 2) for n in halves]
    return chest, raster, (slice(0, len(z_mm)), *sides), rng


def measure(source: dict, row: dict) -> tuple:
    """Return a phantom's size and spacing along z, y, x."""
    part = start_chest(source, row)[2]
    return tuple(side.stop - side.start for side in part), (SPACING_MM,) * 3


def read_sample(source: dict, row: dict, images=None) -> Sample:
    """Return a phantom's lungs, with little of the chest wall."""
    chest, raster, part, rng = start_chest(source, row)
    bodies, balls, textures = [], [], []
    for _ in range(rng.poisson(source["num_nodules"])):
        radius_mm = min(LEAST_MM + rng.lognormal(LOG_MEAN, LOG_SPREAD), MOST_MM) / 2
        center_mm = free_place(chest, radius_mm, rng)
        latent, share = lumpy_ball(center_mm, radius_mm, raster, rng)
        site = nodules.place_site(latent, raster, chest, rng)
        chest = replace(chest, sites=(*chest.sites, site))
        textures.append(rng.choice(TEXTURES))
        ratings = {"texture": textures[-1], "calcification": nodules.ABSENT_CALCIFICATION}
        hu = nodules.attenuation(latent.mask, (SPACING_MM,) * 3, ratings, rng)
        bodies.append(nodules.Body(share, hu, latent.start_zyx))
        middle = latent.start_zyx + np.array(ndimage.center_of_mass(share)) + 0.5
        half = (3 * share.sum() / (4 * np.pi)) ** (1 / 3)
        balls.append([*(middle - half), *(middle + half)])
    balls = np.reshape(balls, (-1, 6))
    sizes_mm = (balls[:, 3] - balls[:, 0]) * SPACING_MM
    shares = expit(MARKED_AT_1_MM + MARKED_PER_FOLD * np.log(sizes_mm))
    marked_by = rng.binomial(NUM_READERS, shares)
    tubes = grow_vessels(chest, raster, rng)
    texture = lung_texture(len(raster.z_mm), rng, len(raster.nodes[0]))
    image = render_slices(chest, raster, tubes, bodies, texture)[part]
    image = to_pixels(image + NOISE_HU * rng.standard_normal(image.shape, np.float32))
    start = [side.start for side in part]
    origin = raster.x_of(start[2]), raster.y_of(start[1]), raster.z_mm[0]
    lungs = find_lungs(image, (SPACING_MM,) * 3).astype(np.uint8)
    boxes = balls - np.tile(start, 2)
    doubtful = near_boxes(boxes[marked_by < MIN_READERS], image.shape, MARGIN_VOX)
    return Sample(
        row["sample_id"], row["patient_id"], image[None], lungs[None], 1, ~doubtful,
        data_kind="phantom",
        geometry=Geometry.regular(image.shape, (SPACING_MM,) * 3, origin),
        labels={"nodules": boxes, "marked_by": marked_by.astype(float),
                "texture": np.array(textures, float)},
    )  # fmt: skip


def free_place(chest: Chest, radius_mm: float, rng) -> np.ndarray:
    """Return a random point in the lungs, away from the other nodules: x, y, z [mm]."""
    half = np.array([chest.half_width_mm, chest.half_depth_mm])
    while True:
        place = rng.uniform((*-half, chest.bottom_mm), (*half, chest.top_mm))
        gaps = [np.linalg.norm(place - s.center_mm) - s.radius_mm - radius_mm for s in chest.sites]
        if lung_distance(chest, *place) < -2 - radius_mm / 2 and min(gaps, default=9) > 8:
            return place


def lumpy_ball(center_mm, radius_mm: float, raster: Raster, rng) -> tuple:
    """Return a nodule's surface on the raster, and the fraction of each voxel that it fills."""
    row, column = raster.row_of(center_mm[1]), raster.column_of(center_mm[0])
    middle = np.array([center_mm[2] / SPACING_MM, float(row), float(column)])
    reach = radius_mm * (1 + NUM_WAVES * WAVINESS) / SPACING_MM + 1
    start = np.maximum(np.floor(middle - reach), 0).astype(int)
    count = np.ceil(middle + reach).astype(int) + 1 - start
    count[0] = min(count[0], len(raster.z_mm) - start[0])
    steps = [(np.arange(n * FINE) + 0.5) / FINE - 0.5 for n in count]
    axes = [first + step for first, step in zip(start, steps, strict=True)]
    offset = np.stack(np.meshgrid(*axes, indexing="ij")) - middle[:, None, None, None]
    distance = np.linalg.norm(offset, axis=0) * SPACING_MM
    toward = offset * SPACING_MM / np.maximum(distance, 1e-6)
    lumps = sum(
        np.cos(np.tensordot(rng.normal(0, 2, 3), toward, 1) + rng.uniform(0, 2 * np.pi))
        for _ in range(NUM_WAVES)
    )
    inside = distance < radius_mm * (1 + WAVINESS * lumps)
    z, y, x = count
    share = inside.reshape(z, FINE, y, FINE, x, FINE).mean((1, 3, 5)).astype(np.float32)
    mask = share >= min(0.5, share.max())
    return Latent(mask, tuple(start.tolist())), share
