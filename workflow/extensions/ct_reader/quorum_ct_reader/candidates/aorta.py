"""Trace the thoracic aorta, so that it isn't listed as a mass.

A wide or winding aorta bulges into the lung, and there it looks like a mass. Unlike a mass, it is a
long, smooth tube of even density. A beam search follows many such tubes from the middle of the
chest, and keeps the best (multiple hypothesis tracking: Friman 2010, 10.1016/j.media.2009.12.003).
Densities count relative to the blood in the tube, so contrast agent isn't needed.
"""

import itertools
from typing import NamedTuple, Self

import numpy as np

from quorum.core.arrays import Array, BoolArray, FloatArray


class AortaSearch(NamedTuple):
    """The constants of the search."""

    min_radius_mm: float = 9.0
    max_radius_mm: float = 25.0
    min_blood_hu: float = 10.0
    contrast_hu: float = 50.0
    """A difference from the blood counts fully if it has this much, plus `relative_contrast`."""
    relative_contrast: float = 0.25
    """As a fraction of the blood's HU."""
    blood_update: float = 0.2
    """The weight of a new section in the running mean of the blood's HU."""
    wall_mm: float = 2.0
    """How far inside and outside the wall the image is sampled."""
    num_rays: int = 12
    seed_heights: tuple[float, ...] = (0.3, 0.4, 0.5, 0.6)
    """Where the search starts, as fractions of the image around the lungs: along z."""
    seed_rows: tuple[float, float] = (0.4, 0.9)
    """The range along y."""
    seed_columns: tuple[float, float] = (0.3, 0.7)
    """The range along x."""
    seed_radii_mm: tuple[float, ...] = (10.0, 13.0, 16.0, 20.0)
    cell_mm: float = 4.0
    """The distance between seeds. Of the tubes that end in one such cell, only the best goes on."""
    num_tubes: int = 40
    step_mm: float = 6.0
    max_steps: int = 60
    max_return_mm: float = 50.0
    """How far a tube may turn back along z. Beyond the arch, it would stray through the heart."""
    turn: float = 0.25
    """The tangent of the angle by which a tube may turn in a step, about each of two axes."""
    widening_mm: float = 1.0
    """By how much the radius may change in a step."""
    step_cost: float = 0.2
    """A tube ends where its sections score less than this, of at most 1."""
    change_cost: float = 0.03
    """For each turn, and each change of the radius."""
    min_height_mm: float = 100.0
    """A tube that spans less along z may be a tumour."""
    margin_mm: float = 4.0
    """Added to the radius: the wall, and the coarse voxels of the network for masses."""


# ASSUME: these are choices, made on 12 public chest CTs and then checked on 20 more series.
SEARCH = AortaSearch()

_UP = 1
_DOWN = -1


def segment_aorta(image_hu: Array, spacing_mm: float) -> BoolArray:
    """Return a mask of the thoracic aorta, with a margin; empty if none is found.

    Args:
        image_hu: The box around the lungs, (z, y, x), with axes towards the head, back and left.
        spacing_mm: The edge length of a voxel, about 2 mm.
    """
    image = _Image(np.ascontiguousarray(image_hu), spacing_mm)
    upwards = _follow(image, _seeds(image), _UP)
    # The first sections may be off centre, so the way down starts further along.
    upwards = upwards[len(upwards) // 4 :]
    downwards = _follow(image, _start_of_descent(upwards), _DOWN)
    centers_mm = np.concatenate([section.center_mm for section in upwards + downwards])
    radii_mm = np.concatenate([section.radius_mm for section in upwards + downwards])

    mask = np.zeros(image_hu.shape, bool)
    if np.ptp(centers_mm[:, 0]) >= SEARCH.min_height_mm:
        for center_mm, radius_mm in zip(centers_mm, radii_mm, strict=True):
            _draw_ball(mask, center_mm / spacing_mm, (radius_mm + SEARCH.margin_mm) / spacing_mm)
    return mask


class _Image(NamedTuple):
    hu: Array
    spacing_mm: float

    def at(self, points_mm: FloatArray) -> FloatArray:
        """Return the HU of the voxels nearest to points (..., 3)."""
        voxels = (points_mm / self.spacing_mm + 0.5).astype(int)
        z, y, x = np.moveaxis(voxels, -1, 0)
        offsets = np.ravel_multi_index((z, y, x), self.hu.shape, mode="clip")
        return np.asarray(self.hu.take(offsets), float)

    def contains(self, points_mm: FloatArray) -> BoolArray:
        size_mm = np.multiply(self.hu.shape, self.spacing_mm)
        return np.asarray(((points_mm >= 0) & (points_mm < size_mm)).all(axis=-1))


class _Sections(NamedTuple):
    """The last cross-sections of n tubes. Vectors are (n, 3), along z, y and x."""

    center_mm: FloatArray
    direction: FloatArray
    sideways: FloatArray
    """A unit vector in the section."""
    radius_mm: FloatArray
    blood_hu: FloatArray
    score: FloatArray
    """Of the whole tube."""
    return_mm: FloatArray
    """How far the tube has gone back along z, against its first direction."""
    parent: Array
    """The index of the section before, among those of the previous step."""

    def take(self, indices: Array) -> Self:
        return type(self)(*(values[indices] for values in self))


def _seeds(image: _Image) -> _Sections:
    """Return the best axial sections around the spine, heading up."""
    depth_mm, height_mm, width_mm = np.multiply(image.hu.shape, image.spacing_mm)
    front_mm, back_mm = np.multiply(SEARCH.seed_rows, height_mm)
    right_mm, left_mm = np.multiply(SEARCH.seed_columns, width_mm)
    positions = itertools.product(
        np.multiply(SEARCH.seed_heights, depth_mm),
        np.arange(front_mm, back_mm, SEARCH.cell_mm),
        np.arange(right_mm, left_mm, SEARCH.cell_mm),
        SEARCH.seed_radii_mm,
    )
    seeds = np.array(list(positions))
    num_seeds = len(seeds)
    sections = _Sections(
        center_mm=seeds[:, :3],
        direction=np.tile([1.0, 0.0, 0.0], (num_seeds, 1)),
        sideways=np.tile([0.0, 1.0, 0.0], (num_seeds, 1)),
        radius_mm=seeds[:, 3],
        blood_hu=image.at(seeds[:, :3]).clip(min=SEARCH.min_blood_hu),
        score=np.zeros(num_seeds),
        return_mm=np.zeros(num_seeds),
        parent=np.zeros(num_seeds, int),
    )
    return _best(_scored(image, sections))


def _start_of_descent(tube: list[_Sections]) -> _Sections:
    """Return the end of a tube that is in the descending aorta, heading down."""
    first = tube[0]
    last = tube[-1]
    has_crossed_arch = last.direction[0, 0] < 0
    if has_crossed_arch and last.center_mm[0, 1] > first.center_mm[0, 1]:
        # It began in the ascending aorta, which is further to the front.
        return last._replace(return_mm=np.zeros(1))
    return first._replace(direction=-first.direction)


def _follow(image: _Image, start: _Sections, heading: int) -> list[_Sections]:
    """Return the sections, one by one, of the best tube that begins at one of `start`."""
    steps = [start]
    for _ in range(SEARCH.max_steps):
        sections = _best(_scored(image, _continued(steps[-1], heading)))
        steps.append(sections)
        has_returned = sections.return_mm[0] > SEARCH.max_return_mm
        if has_returned or not image.contains(sections.center_mm[0]):
            break
    last_step = int(np.argmax([sections.score[0] for sections in steps]))
    tube = [steps[last_step].take(np.array([0]))]
    for sections in reversed(steps[:last_step]):
        tube.append(sections.take(tube[-1].parent))
    return tube[::-1]


def _continued(sections: _Sections, heading: int) -> _Sections:
    """Return every way to go one step further: straight or turning; narrower, equal or wider."""
    choices = np.array(list(itertools.product((-1, 0, 1), repeat=3)))
    parent = np.repeat(np.arange(len(sections.score)), len(choices))
    changes = np.tile(choices, (len(sections.score), 1))
    last = sections.take(parent)

    across = np.cross(last.direction, last.sideways)
    turn = changes[:, [0]] * last.sideways + changes[:, [1]] * across
    direction = _normalized(last.direction + SEARCH.turn * turn)
    radius_mm = last.radius_mm + SEARCH.widening_mm * changes[:, 2]
    return last._replace(
        center_mm=last.center_mm + SEARCH.step_mm * direction,
        direction=direction,
        sideways=_normalized(np.cross(across, direction)),
        radius_mm=radius_mm.clip(SEARCH.min_radius_mm, SEARCH.max_radius_mm),
        score=last.score - SEARCH.step_cost - SEARCH.change_cost * np.abs(changes).sum(axis=1),
        return_mm=last.return_mm + SEARCH.step_mm * (-heading * direction[:, 0]).clip(min=0),
        parent=parent,
    )


def _scored(image: _Image, sections: _Sections) -> _Sections:
    """Add to each tube's score how much its section is even inside, and darker just outside."""
    # No ray runs along an axis, where rounding errors would decide between two voxels.
    angles = 2 * np.pi * (np.arange(SEARCH.num_rays)[:, None, None] + 0.5) / SEARCH.num_rays
    across = np.cross(sections.direction, sections.sideways)
    rays = np.cos(angles) * sections.sideways + np.sin(angles) * across

    def ring_hu(radius_mm: FloatArray) -> FloatArray:
        """Return the differences from the blood around each section: (rays, n)."""
        return image.at(sections.center_mm + radius_mm[:, None] * rays) - sections.blood_hu

    contrast_hu = SEARCH.contrast_hu + SEARCH.relative_contrast * sections.blood_hu
    core = (ring_hu(sections.radius_mm / 2) / contrast_hu).clip(-1, 1)
    inside = (ring_hu(sections.radius_mm - SEARCH.wall_mm) / contrast_hu).clip(-1, 1)
    outside = (ring_hu(sections.radius_mm + SEARCH.wall_mm) / contrast_hu).clip(-1, 0)
    score = (-outside - inside**2 - core**2).mean(axis=0)
    blood_hu = sections.blood_hu + SEARCH.blood_update * core.mean(axis=0) * contrast_hu
    return sections._replace(
        score=sections.score + score * image.contains(sections.center_mm),
        blood_hu=blood_hu.clip(min=SEARCH.min_blood_hu),
    )


def _best(sections: _Sections) -> _Sections:
    """Return the best tubes that end in different cells, the very best first."""
    order = np.argsort(-sections.score, kind="stable")
    cells = np.floor(sections.center_mm[order].T / SEARCH.cell_mm).astype(int)
    cells -= cells.min()
    cell_numbers = np.ravel_multi_index(tuple(cells), (cells.max() + 1,) * 3)
    _, best_of_cells = np.unique(cell_numbers, return_index=True)
    return sections.take(order[np.sort(best_of_cells)[: SEARCH.num_tubes]])


def _normalized(vectors: FloatArray) -> FloatArray:
    return np.asarray(vectors / np.linalg.norm(vectors, axis=-1, keepdims=True))


def _draw_ball(mask: BoolArray, center_vox: FloatArray, radius_vox: float) -> None:
    lower = np.ceil(center_vox - radius_vox).astype(int).clip(0, mask.shape)
    upper = np.ceil(center_vox + radius_vox).astype(int).clip(0, mask.shape)
    box = tuple(map(slice, lower, upper))
    offsets_vox = np.moveaxis(np.mgrid[box], 0, -1) - center_vox
    mask[box] |= np.linalg.norm(offsets_vox, axis=-1) < radius_vox
