"""Render whole phantom lungs with random nodules, and simulate the readers who mark them."""

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from scipy.special import expit

from quorum.chest.lungs import find_lungs
from quorum.core.arrays import FloatArray
from quorum.core.seeding import seeded_rng
from quorum.data.datasets._nodule_boxes import SPACING_MM, VOXEL_MM, NoduleBoxes
from quorum.data.datasets.lidc.latent import Latent
from quorum.data.datasets.lidc.ratings import NUM_READERS
from quorum.data.datasets.phantom.chest import Chest, NoduleSite, lung_distance, make_chest
from quorum.data.datasets.phantom.nodules import Body, Tissue, attenuation, place_site
from quorum.data.datasets.phantom.scanner import lung_texture, render_slices, to_pixels
from quorum.data.datasets.phantom.slab import Slab
from quorum.data.datasets.phantom.vessels import grow_vessels
from quorum.data.samples.sample import ImageSize, ListedSample, Sample
from quorum.images.geometry import Geometry, equivalent_ball_box
from quorum.images.label_map import LabelMap

# ASSUME: 8 HU of white noise are left of 25 HU per voxel after averaging to 2 mm (choice).
NOISE_HU = 8.0
_NUM_PIXELS = 192
_HEIGHT_RANGE_MM = (250, 320)
# This much of the chest wall is left out. The lungs begin 23 mm below the skin.
_CROPPED_WALL_MM = 11.0

# ASSUME: diameters are 3 mm plus a log-normal part (fitted to LUNA16's 1186 nodules, median 6.4).
_MIN_DIAMETER_MM = 3.0
_MAX_DIAMETER_MM = 32.0
_LOG_DIAMETER_MEAN = 1.36
_LOG_DIAMETER_SIGMA = 0.8
# ASSUME: 8 of 10 nodules are solid, the others partly solid or ground glass (LIDC-IDRI's ratings).
_TEXTURES = (5, 5, 5, 5, 5, 5, 5, 5, 3, 1)
_MIN_GAP_MM = 8
_MIN_DEPTH_MM = 2
_NUM_LUMPS = 4
_LUMP_AMPLITUDE = 0.08
# Points per voxel and axis at which a nodule is sampled.
_OVERSAMPLING = 4

# ASSUME: each of four simulated readers marks a nodule with a probability that grows with its
# diameter (logistic in its logarithm). One then marks 0.78 of the nodules that at least two others
# marked, as in LIDC-IDRI.
_MARKING_LOGIT_AT_1_MM = -3.64
_MARKING_LOGIT_SLOPE = 2.5


class _RandomNodule(NamedTuple):
    site: NoduleSite
    body: Body
    texture: float


def measure_lungs(listed: ListedSample, seed: int) -> ImageSize:
    """Return the size of the image that `simulate_lungs` makes."""
    chest, slab = _random_chest(seeded_rng(seed, listed.sample_id))
    return ImageSize(tuple(side.stop - side.start for side in _crop(chest, slab)), VOXEL_MM)


def simulate_lungs(listed: ListedSample, mean_num_nodules: float, seed: int) -> Sample:
    """Simulate a CT of whole lungs with random nodules, and return it as a sample.

    Its mask is that of the lungs, and its labels are the nodules' boxes. Its random numbers depend
    only on the seed and on the sample's id.
    """
    rng = seeded_rng(seed, listed.sample_id)
    chest, slab = _random_chest(rng)
    nodules = []
    for _ in range(rng.poisson(mean_num_nodules)):
        nodules.append(_random_nodule(chest, slab, rng))
        chest = chest.with_site(nodules[-1].site)
    crop = _crop(chest, slab)
    first_slice, first_row, first_column = (side.start for side in crop)
    labels = _simulate_readers(nodules, (first_slice, first_row, first_column), rng)

    tubes = grow_vessels(chest, slab, rng)
    bodies = [nodule.body for nodule in nodules]
    clean_hu = render_slices(chest, slab, tubes, bodies, lung_texture(slab, rng))[crop]
    image = to_pixels(clean_hu + NOISE_HU * rng.standard_normal(clean_hu.shape, np.float32))
    origin_mm = np.array([slab.x_of(first_column), slab.y_of(first_row), slab.z_mm[first_slice]])
    return Sample(
        sample_id=listed.sample_id,
        patient_id=listed.patient_id,
        image=image[None],
        masks=LabelMap.from_readers(find_lungs(image, VOXEL_MM)[None]),
        num_readers=1,
        coverage=~labels.doubtful_voxels(image.shape),
        geometry=Geometry.regular(image.shape, VOXEL_MM, origin_mm),
        data_kind="phantom",
        labels=labels._asdict(),
    )


def _random_chest(rng: np.random.Generator) -> tuple[Chest, Slab]:
    """Return a chest without nodules, and the slab of 2 mm voxels that shows all of it."""
    z_mm = np.arange(0.0, rng.uniform(*_HEIGHT_RANGE_MM), SPACING_MM)
    slab = Slab(z_mm, SPACING_MM, SPACING_MM, num_pixels=_NUM_PIXELS, node_step_px=2)
    field_of_view_mm = rng.uniform(0.85, 1.0) * _NUM_PIXELS * SPACING_MM
    chest = make_chest(field_of_view_mm, (z_mm[0], z_mm[-1]), rng)
    return replace(chest, has_apices=True), slab


def _crop(chest: Chest, slab: Slab) -> tuple[slice, slice, slice]:
    """Return the slices, rows and columns to keep: the lungs, and a little of the chest wall."""

    def around_center(half_size_mm: float) -> slice:
        reach_px = (half_size_mm - _CROPPED_WALL_MM) / SPACING_MM
        # Both ends are rounded outwards. The stop gets 1 for that, and 1 because it is exclusive.
        return slice(int(slab.center_px - reach_px), int(slab.center_px + reach_px) + 2)

    all_slices = slice(0, len(slab.z_mm))
    return all_slices, around_center(chest.half_depth_mm), around_center(chest.half_width_mm)


def _random_nodule(chest: Chest, slab: Slab, rng: np.random.Generator) -> _RandomNodule:
    """Return a nodule of random size, shape and texture, at a free position in the lungs."""
    diameter_mm = _MIN_DIAMETER_MM + rng.lognormal(_LOG_DIAMETER_MEAN, _LOG_DIAMETER_SIGMA)
    radius_mm = min(diameter_mm, _MAX_DIAMETER_MM) / 2
    center_mm = _free_position(chest, radius_mm, rng)
    share, start_zyx = _lumpy_ball(center_mm, radius_mm, slab, rng)
    # A nodule that fills no voxel by half still has its fullest one.
    latent = Latent(share >= min(0.5, float(share.max())), start_zyx)
    site = place_site(latent, slab, chest, rng)
    texture = float(rng.choice(_TEXTURES))
    hu = attenuation(latent.mask, VOXEL_MM, Tissue(texture=texture), rng)
    return _RandomNodule(site, Body(share, hu, start_zyx), texture)


def _simulate_readers(
    nodules: Sequence[_RandomNodule], crop_start: tuple[int, int, int], rng: np.random.Generator
) -> NoduleBoxes:
    """Return the nodules' boxes in the crop, and how many simulated readers marked each.

    `crop_start` is the crop's first slice, row and column in the slab.
    """
    bodies = [nodule.body for nodule in nodules]
    # A box is z0 y0 x0 z1 y1 x1 [voxels], a cube around a ball. Without nodules, this is (0, 6).
    boxes = np.reshape(
        [equivalent_ball_box(body.share, body.start_zyx) for body in bodies], (-1, 6)
    )
    diameters_mm = (boxes[:, 3] - boxes[:, 0]) * SPACING_MM
    probabilities = expit(_MARKING_LOGIT_AT_1_MM + _MARKING_LOGIT_SLOPE * np.log(diameters_mm))
    return NoduleBoxes(
        nodules=boxes - np.tile(crop_start, 2),
        marked_by=np.asarray(rng.binomial(NUM_READERS, probabilities), float),
        texture=np.array([nodule.texture for nodule in nodules], float),
    )


def _free_position(chest: Chest, radius_mm: float, rng: np.random.Generator) -> FloatArray:
    """Return a random point in the lungs, away from the other nodules: x, y, z [mm]."""
    low_corner = (-chest.half_width_mm, -chest.half_depth_mm, chest.bottom_mm)
    high_corner = (chest.half_width_mm, chest.half_depth_mm, chest.top_mm)
    while True:
        point_mm = rng.uniform(low_corner, high_corner, 3)
        depth_in_lung_mm = -lung_distance(chest, *point_mm)
        is_in_lung = depth_in_lung_mm > _MIN_DEPTH_MM + radius_mm / 2
        gaps_mm = [
            np.linalg.norm(point_mm - site.center_mm) - site.radius_mm - radius_mm
            for site in chest.sites
        ]
        if is_in_lung and all(gap_mm > _MIN_GAP_MM for gap_mm in gaps_mm):
            return point_mm


def _lumpy_ball(
    center_mm: FloatArray, radius_mm: float, slab: Slab, rng: np.random.Generator
) -> tuple[FloatArray, tuple[int, ...]]:
    """Return the share of each voxel that a random lumpy ball around (x, y, z) fills.

    Returns:
        The shares in a box around the ball, (z, y, x), and the box's first voxel in the slab.
    """
    x_mm, y_mm, z_mm = center_mm
    center_vox = np.array([z_mm / SPACING_MM, slab.row_of(y_mm), slab.column_of(x_mm)])
    # The box holds the ball even where all lumps add up, and ends at the slab's last slice.
    reach_vox = radius_mm * (1 + _NUM_LUMPS * _LUMP_AMPLITUDE) / SPACING_MM + 1
    start = np.maximum(np.floor(center_vox - reach_vox), 0).astype(int)
    shape = np.ceil(center_vox + reach_vox).astype(int) + 1 - start
    shape[0] = min(shape[0], len(slab.z_mm) - start[0])

    # Along each axis, a voxel (its index ± 0.5) is divided into `_OVERSAMPLING` equal parts. Their
    # centres are tested for being inside.
    fine_axes = [
        first + ((np.arange(length * _OVERSAMPLING) + 0.5) / _OVERSAMPLING - 0.5)
        for first, length in zip(start, shape, strict=True)
    ]
    offsets_vox = np.stack(np.meshgrid(*fine_axes, indexing="ij")) - center_vox[:, None, None, None]
    distance_mm = np.linalg.norm(offsets_vox, axis=0) * SPACING_MM
    directions = offsets_vox * SPACING_MM / np.maximum(distance_mm, 1e-6)
    # The radius varies with the direction, by a sum of random waves.
    lumps = np.zeros(distance_mm.shape)
    for _ in range(_NUM_LUMPS):
        wave_vector = rng.normal(0, 2, 3)
        phase = rng.uniform(0, 2 * np.pi)
        lumps += np.cos(np.tensordot(wave_vector, directions, 1) + phase)
    is_inside = distance_mm < radius_mm * (1 + _LUMP_AMPLITUDE * lumps)

    z, y, x = shape
    by_voxel = is_inside.reshape(z, _OVERSAMPLING, y, _OVERSAMPLING, x, _OVERSAMPLING)
    return by_voxel.mean(axis=(1, 3, 5)).astype(np.float32), tuple(start.tolist())
