"""The phantom's chest, as signed distances to lung, skin, muscle, bone and airways.

Distances are analytic, in mm, and negative inside. x runs to the patient's left, y to the back, z
to the head (LPS); x and y are 0 at the chest's centre. The functions take x, y and z as numbers, or
as arrays that broadcast. Their bare numbers are lengths in mm or proportions, chosen by eye to
resemble an adult's chest.
"""

from dataclasses import dataclass, replace
from typing import Any, Literal, NamedTuple, TypeAlias

import numpy as np
from numpy.typing import ArrayLike

from quorum.core.arrays import FloatArray
from quorum.data.datasets.phantom.slab import Slab

# ASSUME: the chest's width is 0.88 of the field of view, its depth 0.70 of its width (field of view
# as set by radiographers; proportions of an adult thorax)
_WIDTH_PER_FIELD_OF_VIEW = 0.88
_DEPTH_PER_WIDTH = 0.70
_MAX_HALF_WIDTH_MM = 190.0
# Between lung and skin.
_WALL_MM = 23.0
# Where the wall bends at a nodule, the bend is a Gaussian with at least this sigma.
_MIN_BEND_SIGMA_MM = 15.0
_RIB_PITCH_MM = 28.0
_RIB_HEIGHT_MM = 12.0
_RIB_DEPTH_MM = 8.0
_NUM_WAVES = 6

# The sizes of the chest, and the positions of the image's centre in it, that `fit_chest` tries.
_SCALES = (1.0, 0.94, 1.06, 0.88, 1.12)
_SHIFTS_X_MM = (0.0, 8.0, -8.0, 16.0, -16.0, 24.0, -24.0)
_SHIFTS_Y_MM = (0.0, 10.0, -10.0, 20.0, -20.0, 30.0, -30.0)
_CLEARANCE_MM = 2.0
# What these cost, compared with 1 mm by which a nodule sticks out of the lung.
_COST_PER_SHIFT_MM = 0.15
_COST_PER_SCALE = 60

Attachment: TypeAlias = Literal["none", "vessel", "wall"]
"""What a nodule touches."""
Millimetres: TypeAlias = Any
"""A number, or an array of any shape. NumPy's types can't follow such mixed arithmetic."""


@dataclass(frozen=True)
class NoduleSite:
    """The position of a nodule, and what it touches. Points are x, y, z.

    Attributes:
        center_mm: Its centre.
        radius_mm: That of the smallest sphere around the centre that contains the nodule.
        attachment: What it touches.
        wall_mm: Its point closest to the wall.
        shift_mm: How far the wall is shifted into the lung there; negative for out of it.
    """

    center_mm: FloatArray
    radius_mm: float
    attachment: Attachment
    wall_mm: FloatArray
    shift_mm: float


@dataclass(frozen=True)
class Chest:
    """The dimensions of one chest.

    Attributes:
        half_width_mm: From the centre to the skin, along x.
        half_depth_mm: The same along y.
        bottom_mm: z of the series' lowest slice.
        top_mm: z of its highest slice.
        waves: Ripples of the lungs' surface, (waves, 5): wave vector x, y, z [1/mm], phase, and
            amplitude [mm].
        sites: Its nodules.
        has_apices: Whether the lungs end below the highest slice. Otherwise they go on.
    """

    half_width_mm: float
    half_depth_mm: float
    bottom_mm: float
    top_mm: float
    waves: FloatArray
    sites: tuple[NoduleSite, ...] = ()
    has_apices: bool = False

    @property
    def height_mm(self) -> float:
        """The distance from the lowest to the highest slice."""
        return self.top_mm - self.bottom_mm

    def with_site(self, site: NoduleSite) -> Chest:
        """Return this chest with one more nodule."""
        return replace(self, sites=(*self.sites, site))


class Surfaces(NamedTuple):
    """The signed distance to each tissue, in widths of its edge. All arrays have one shape."""

    skin: FloatArray
    lean_tissue: FloatArray
    bone: FloatArray
    airway: FloatArray
    lung: FloatArray


def make_chest(
    field_of_view_mm: float, z_range_mm: tuple[float, float], rng: np.random.Generator
) -> Chest:
    """Return a random chest that nearly fills the field of view, and spans the z range."""
    half_width_mm = min(_WIDTH_PER_FIELD_OF_VIEW * field_of_view_mm / 2, _MAX_HALF_WIDTH_MM)
    half_width_mm *= rng.uniform(0.96, 1.03)
    waves = _random_waves(rng)
    return Chest(
        half_width_mm=half_width_mm,
        half_depth_mm=half_width_mm * _DEPTH_PER_WIDTH * rng.uniform(0.95, 1.05),
        bottom_mm=float(z_range_mm[0]),
        top_mm=float(z_range_mm[1]),
        waves=waves,
    )


def fit_chest(
    chest: Chest, centers_mm: FloatArray, radii_mm: FloatArray
) -> tuple[Chest, tuple[float, float]]:
    """Resize and move a chest a little, so that all nodules lie well inside its lungs.

    All pairs of a scale and a shift are tried, and the cheapest wins. The cost is how far the
    nodules stick out of the lungs, plus penalties for the shift and the scale.

    Args:
        chest: The chest.
        centers_mm: The nodules, (nodules, 3): x and y from the image's centre, and z.
        radii_mm: Their radii, (nodules,).

    Returns:
        The resized chest, and x and y of the image's centre in it.
    """
    shifts_mm = np.array([(x, y, 0.0) for x in _SHIFTS_X_MM for y in _SHIFTS_Y_MM])
    # (x y z, shifts, nodules)
    shifted_mm = np.moveaxis(centers_mm + shifts_mm[:, None], -1, 0)
    shift_costs = _COST_PER_SHIFT_MM * np.hypot(shifts_mm[:, 0], shifts_mm[:, 1])
    chests = [_resize(chest, scale) for scale in _SCALES]
    costs = np.empty((len(chests), len(shifts_mm)))
    for index, scale in enumerate(_SCALES):
        outside_mm = lung_distance(chests[index], *shifted_mm) + radii_mm + _CLEARANCE_MM
        scale_cost = _COST_PER_SCALE * abs(scale - 1)
        costs[index] = np.maximum(outside_mm, 0).sum(axis=1) + shift_costs + scale_cost
    best_chest, best_shift = np.unravel_index(costs.argmin(), costs.shape)
    x_mm, y_mm, _ = shifts_mm[best_shift].tolist()
    return chests[best_chest], (x_mm, y_mm)


def lung_distance(chest: Chest, x: Millimetres, y: Millimetres, z: Millimetres) -> Millimetres:
    """Return the signed distance to the lungs, ignoring nodules."""
    width = chest.half_width_mm
    depth = chest.half_depth_mm
    lung = _rib_cage_distance(chest, x, y, z)

    # The mediastinum is narrow in front and behind, and wide at the great vessels and the heart.
    mediastinum_half_width = 13 + 17 * np.exp(-(((y + 5) / (0.45 * depth)) ** 2))
    lung = _carve(lung, np.abs(x - 4) - mediastinum_half_width)
    spine_y = depth - _WALL_MM - 14
    lung = _carve(lung, np.hypot(x, y - spine_y) - 27)
    aorta = np.hypot(x - 24, y - spine_y + 22) - 13
    lung = _carve(lung, aorta, blend_mm=5.0)
    heart_center = (0.14 * width, -0.22 * depth, chest.bottom_mm + 0.30 * chest.height_mm)
    heart_radii = (0.36 * width, 0.42 * depth, 70)
    lung = _carve(lung, _ellipsoid_distance(x, y, z, heart_center, heart_radii))
    # The diaphragm's right dome is the higher one.
    for side, dome_height in ((-1, 55.0), (1, 40.0)):
        dome_center = (side * 0.45 * width, 0.05 * depth, chest.bottom_mm)
        dome_radii = (0.42 * width, 0.75 * depth, dome_height)
        lung = _carve(lung, _ellipsoid_distance(x, y, z, dome_center, dome_radii))
    if chest.has_apices:
        # ASSUME: the apices are domes 60 mm high, 10 mm below the highest slice (adult chest CT)
        off_axis = ((np.abs(x) / width - 0.35) / 0.45) ** 2 + (y / (0.8 * depth)) ** 2
        above_apex = (z - chest.top_mm + 10 + 60 * off_axis) / 2
        lung = _carve(lung, -above_apex)

    for kx, ky, kz, phase, amplitude in chest.waves.astype(np.float32):
        lung = lung + amplitude * np.cos(kx * x + ky * y + (kz * z + phase))
    return lung


def lung_with_sites(chest: Chest, x: Millimetres, y: Millimetres, z: Millimetres) -> Millimetres:
    """Return the signed distance to the lungs, whose walls bend around or towards nodules."""
    lung = lung_distance(chest, x, y, z)
    for site in chest.sites:
        if not site.shift_mm:
            continue
        # The wall moves by `shift_mm` at the nodule, and less around it, in a Gaussian bump.
        sigma_mm = np.float32(max(_MIN_BEND_SIGMA_MM, site.radius_mm + 6, abs(site.shift_mm)))
        wall_x, wall_y, wall_z = site.wall_mm.astype(np.float32)
        squared_distance = (x - wall_x) ** 2 + (y - wall_y) ** 2 + (z - wall_z) ** 2
        lung = lung + np.float32(site.shift_mm) * np.exp(squared_distance / (-2 * sigma_mm**2))
    return lung


def wall_normal(chest: Chest, point_mm: FloatArray) -> FloatArray:
    """Return the unit vector from a point towards the lungs' nearest wall. Both are (x, y, z)."""
    steps_mm = np.eye(3) * 2.0
    neighbours_mm = np.concatenate([point_mm + steps_mm, point_mm - steps_mm])
    distances = lung_with_sites(chest, *neighbours_mm.T)
    ahead, behind = np.split(distances, 2)
    gradient: FloatArray = ahead - behind
    length = np.linalg.norm(gradient)
    return gradient / length if length > 1e-6 else np.array([0.0, 1.0, 0.0])


def surfaces_at_nodes(chest: Chest, slab: Slab) -> Surfaces:
    """Return the signed distances to all tissues at a slab's nodes, in widths of their edges.

    Each array is float32 (slices, nodes, nodes). An edge is one pixel wide. The lung's edge is
    wider where its surface is slanted, by how far that surface moves within the slice's thickness.
    """
    x = slab.x_of(slab.node_columns).astype(np.float32)[None, None, :]
    y = slab.y_of(slab.node_rows).astype(np.float32)[None, :, None]
    z = slab.z_mm.astype(np.float32)[:, None, None]
    quarter_mm = np.float32(slab.thickness_mm / 4)
    lung_below = lung_with_sites(chest, x, y, z - quarter_mm)
    lung_above = lung_with_sites(chest, x, y, z + quarter_mm)
    skin = _oval_distance(x, y, chest.half_width_mm, chest.half_depth_mm)
    skin = np.broadcast_to(skin, lung_below.shape)
    edge_mm = np.float32(slab.pixel_mm)
    lung_mm = (lung_below + lung_above) / 2
    # The two planes are half a slice apart, so the surface moves twice as far within the slice.
    lung_edge_mm = edge_mm + 2 * np.abs(lung_above - lung_below)
    return Surfaces(
        skin=skin / edge_mm,
        lean_tissue=_lean_tissue_distance(chest, x, y, z, skin) / edge_mm,
        bone=_bone_distance(chest, x, y, z) / edge_mm,
        airway=_airway_distance(chest, x, y, z) / edge_mm,
        lung=lung_mm / lung_edge_mm,
    )


def _random_waves(rng: np.random.Generator) -> FloatArray:
    """Return ripples of the lungs' surface, as `Chest.waves`. Longer ones are higher."""
    wavelengths_mm = rng.uniform(25, 90, _NUM_WAVES)
    directions = rng.normal(size=(_NUM_WAVES, 3))
    directions /= np.linalg.norm(directions, axis=1, keepdims=True)
    wave_vectors = directions * (2 * np.pi / wavelengths_mm[:, None])
    phases = rng.uniform(0, 2 * np.pi, _NUM_WAVES)
    amplitudes_mm = wavelengths_mm / 60.0
    return np.column_stack([wave_vectors, phases, amplitudes_mm])


def _resize(chest: Chest, scale: float) -> Chest:
    return replace(
        chest, half_width_mm=chest.half_width_mm * scale, half_depth_mm=chest.half_depth_mm * scale
    )


def _carve(shape: Millimetres, removed: Millimetres, blend_mm: float = 8.0) -> Millimetres:
    """Return the signed distance to a shape from which another is cut out, with a rounded rim.

    `shape` and `removed` are the signed distances to both at the same points. This is a smooth
    maximum of `shape` and `-removed`, which blends them where they are within `blend_mm`.
    """
    outside_removed = -removed
    closeness = np.maximum(blend_mm - np.abs(shape - outside_removed), 0) / blend_mm
    return np.maximum(shape, outside_removed) + closeness * closeness * (blend_mm / 4)


def _ellipsoid_distance(
    x: Millimetres, y: Millimetres, z: Millimetres, center: ArrayLike, radii: ArrayLike
) -> Millimetres:
    """Return the approximate signed distance to an ellipsoid."""
    cx, cy, cz = np.asarray(center, np.float32)
    rx, ry, rz = np.asarray(radii, np.float32)
    relative_radius = np.sqrt(((x - cx) / rx) ** 2 + ((y - cy) / ry) ** 2 + ((z - cz) / rz) ** 2)
    return (relative_radius - 1) * min(rx, ry, rz)


def _oval_distance(
    x: Millimetres, y: Millimetres, half_width: Millimetres, half_depth: Millimetres
) -> Millimetres:
    """Return the approximate signed distance to an axial superellipse with the exponent 2.5."""
    relative_radius = (np.abs(x / half_width) ** 2.5 + np.abs(y / half_depth) ** 2.5) ** 0.4
    return (relative_radius - 1) * half_depth


def _rib_cage_distance(chest: Chest, x: Millimetres, y: Millimetres, z: Millimetres) -> Millimetres:
    """Return the signed distance to the inner side of the ribs, which narrow towards the neck."""
    relative_height = (z - chest.bottom_mm) / max(chest.height_mm, 1.0)
    narrowing = 1 - 0.32 * np.clip((relative_height - 0.6) / 0.4, 0, 1) ** 2
    half_width = (chest.half_width_mm - _WALL_MM) * narrowing
    half_depth = (chest.half_depth_mm - _WALL_MM) * (1 + narrowing) / 2
    return _oval_distance(x, y - 2.0, half_width, half_depth)


def _lean_tissue_distance(
    chest: Chest, x: Millimetres, y: Millimetres, z: Millimetres, skin: Millimetres
) -> Millimetres:
    """Return the signed distance to what lies below the subcutaneous fat, minus lumps of fat.

    `skin` is the signed distance to the skin at the same points.
    """
    waves = chest.waves.astype(np.float32)
    _, _, first_kz, first_phase, _ = waves[0]
    fat_layer = 9 + 5 * np.cos(first_phase + 3 * np.arctan2(y, x) + first_kz * z)
    lumps = sum(
        np.cos(2 * (kx * x + ky * y + kz * z) + phase) for kx, ky, kz, phase, _ in waves[:4]
    )
    below_fat_layer = skin + fat_layer
    # Where the four waves add up to more than 1.6, there is a lump of fat.
    outside_lumps = (lumps - 1.6) * 6
    # The maximum of two signed distances describes where both shapes are.
    return np.maximum(below_fat_layer, outside_lumps)


def _bone_distance(chest: Chest, x: Millimetres, y: Millimetres, z: Millimetres) -> Millimetres:
    """Return the signed distance to ribs, spine and sternum.

    The maximum of signed distances intersects their shapes, and the minimum unites them.
    """
    depth = chest.half_depth_mm
    # Ribs are where sloping bands cut a shell around the lungs, except near the midline.
    shell = np.abs(_rib_cage_distance(chest, x, y, z) - 7.0) - _RIB_DEPTH_MM / 2
    rib_number = (z - 0.45 * y - chest.bottom_mm) / _RIB_PITCH_MM
    bands = np.abs(rib_number - np.round(rib_number)) * _RIB_PITCH_MM - _RIB_HEIGHT_MM / 2
    ribs = np.maximum(np.maximum(shell, bands * 0.8), 24 - np.abs(x))

    spine_y = depth - _WALL_MM - 12
    vertebra = np.hypot(x, (y - spine_y) * 1.2) - 17
    arch = np.maximum(np.abs(x) * 0.5 - 9, np.abs(y - spine_y - 27) - 4)
    sternum = np.maximum(np.abs(x) - 17, np.abs(y + depth - _WALL_MM + 6) - 5)
    return np.minimum(np.minimum(ribs, np.minimum(vertebra, arch)), sternum)


def _airway_distance(chest: Chest, x: Millimetres, y: Millimetres, z: Millimetres) -> Millimetres:
    """Return the signed distance to the trachea, and to the main bronchi below the carina."""
    carina_z = chest.bottom_mm + 0.62 * chest.height_mm
    below_carina = np.maximum(carina_z - z, 0)
    spread = 0.35 * np.minimum(below_carina, 90.0)
    sideways = np.minimum(np.abs(x - 2 - spread), np.abs(x - 2 + spread))
    # A negative radius ends the bronchi.
    radius = np.where(below_carina > 70, -5.0, 8.5 - 0.04 * below_carina)
    return np.hypot(sideways, y - 2) - radius
