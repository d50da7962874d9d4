"""Choose the common grid of a data set's samples from its images, as in nnU-Net."""

from dataclasses import replace

import numpy as np

from quorum.images.geometry import Geometry
from quorum.images.resampling import resample_all
from quorum.samples.consensus import reader_indices
from quorum.samples.sample import BOXES, Field, Sample

# ASSUME: an axis with three times the spacing of the others and a third of their voxels has thick
# slices, and keeps them (Isensee 2021, nnU-Net, doi 10.1038/s41592-020-01008-z).
THICK = 3
THICK_PERCENTILE = 10
# ASSUME: a spacing within 1 % of the grid's needs no resampling (choice).
SAME_SPACING = 0.01
HALF = 0.5
# ASSUME: a classifier on a CPU sees images of 64 x 64 x 32 voxels or 224 x 224 pixels (choice).
WHOLE_VOXELS, WHOLE_PIXELS = 1 << 17, 224 * 224
# ASSUME: however many images there are, each keeps 128 x 128 x 64 voxels for outlines (choice).
LEAST_VOXELS = 1 << 20
# ASSUME: this many outlined voxels per structure are enough to centre crops on (choice).
NUM_PLACES = 32
PLACES = Field(
    "places", "float64", BOXES, "voxel", "some outlined voxels, equally many per structure"
)
# ASSUME: intensities inside the outlines matter (nnU-Net clips CT to these percentiles of them).
PERCENTILES = (0.5, 99.5)


def choose_spacing(sizes: list, max_megavoxels=None, *, is_seen_whole=False) -> tuple:
    """Return a voxel size (z, y, x) for all images, and how it was chosen.

    `sizes` are the images' (shape, spacing). Without outlines, a classifier sees whole images
    (`is_seen_whole`), which have to be small.
    """
    shapes, spacings = map(np.array, zip(*sizes, strict=True))
    found, shape = np.median(spacings, axis=0), np.median(shapes, axis=0)
    worst = int(np.argmax(found))
    others = np.delete(found, worst).max()
    is_thick = found[worst] > THICK * others
    if is_thick and shape[worst] * THICK < np.delete(shape, worst).min():
        found[worst] = max(np.percentile(spacings[:, worst], THICK_PERCENTILE), others)
    chosen, why = tuple(round(float(step), 4) for step in found), "chosen as in nnU-Net"
    if is_seen_whole:
        chosen, why = coarser(sizes, chosen), "small enough for a classifier"
    elif max_megavoxels:
        quick = coarser(sizes, chosen, max(LEAST_VOXELS, 1e6 * max_megavoxels / len(sizes)))
        chosen, why = quick, why if quick == chosen else "coarse, for a quick first run"
    ends = [" x ".join(f"{step:.3g}" for step in end) for end in (spacings.min(0), spacings.max(0))]
    return chosen, f"{why}; the images have {' to '.join(dict.fromkeys(ends))}"


def describe_grid(samples, about: dict) -> list:
    """Return the rows of the table grid, from the table samples and the list's about.json."""
    rows = [("spacing_mm", about["spacing_mm"], about["why"])]
    if len(samples):
        shapes = np.array(samples["size_vox"].tolist())
        window = np.median(samples["window"].tolist(), axis=0)
        rows += [
            ("shape_vox", shapes.max(0).tolist(), "size of the largest image"),
            ("median_vox", np.median(shapes, axis=0).tolist(), "median size of the images"),
            ("window", window.tolist(), "intensities inside the outlines, median over the images"),
        ]
    return [dict(zip(("property", "values", "why"), row, strict=True)) for row in rows]


def coarser(sizes: list, spacing_mm: tuple, most: float | None = None) -> tuple:
    """Return a spacing that gives the median image at most so many voxels, or a classifier's."""
    sides = np.median([shape_on_grid(*size, spacing_mm) for size in sizes], axis=0)
    most = most or (WHOLE_VOXELS if sides[0] > 1 else WHOLE_PIXELS)
    scale = max((np.prod(sides) / most) ** (1 / max(np.count_nonzero(sides > 1), 1)), 1.0)
    pairs = zip(spacing_mm, sides, strict=True)
    return tuple(round(float(step * (scale if side > 1 else 1)), 4) for step, side in pairs)


def shape_on_grid(shape_vox, own_mm, spacing_mm) -> tuple:
    """Return an image's size at a new spacing; unchanged if the spacing is the same."""
    own, wanted = np.array(own_mm, float), np.array(spacing_mm, float)
    scale = np.where(np.abs(own / wanted - 1) <= SAME_SPACING, 1.0, own / wanted)
    return tuple(max(1, int(n)) for n in np.rint(np.array(shape_vox) * scale))


def to_grid(sample: Sample, spacing_mm, fields=()) -> Sample:
    """Return a sample resampled to a spacing: image linear, outlines where at least half remains.

    `fields` are those of its labels; boxes are converted. nnU-Net also resamples masks by
    structure.
    """
    before = np.array(sample.shape_vox)
    own = sample.geometry or Geometry.regular(before, (1, 1, 1))
    apart = np.abs(np.array(own.spacing_mm) / spacing_mm - 1)[before > 1]
    shape = shape_on_grid(before, own.spacing_mm, spacing_mm)
    # Both grids fill the same box, so the corners of their first voxels coincide.
    origin = own.index_to_lps((np.array(spacing_mm) / own.spacing_mm - 1) / 2)
    grid = Geometry.regular(shape, spacing_mm, origin, own.direction)
    if (apart <= SAME_SPACING).all():
        return replace(sample, geometry=grid)
    image, readers, coverage = resample_all(sample.image, own, grid), None, None
    if np.issubdtype(sample.image.dtype, np.integer):
        image = np.rint(image)
    if sample.readers is not None:
        readers = np.zeros((len(sample.readers), *shape), np.uint8)
        for bit in reader_indices(np.bitwise_or.reduce(sample.readers, axis=None)):
            share = resample_all(sample.readers >> bit & 1, own, grid)
            readers |= (share >= HALF).astype(np.uint8) << bit
    if sample.coverage is not None:
        coverage = resample_all(sample.coverage, own, grid) >= HALF
    scale = np.tile(np.array(shape) / before, 2)
    own = [field.name for field in fields if field.shape == BOXES]
    boxes = {name: sample.labels[name] * scale for name in own if name in sample.labels}
    found = {"readers": readers, "coverage": coverage, "labels": {**sample.labels, **boxes}}
    return replace(sample, image=image.astype(sample.image.dtype), geometry=grid, **found)


def marked_places(readers) -> np.ndarray:
    """Return some outlined voxels as boxes, float64 (n, 6), equally many per structure."""
    found = []
    for mask in readers if readers is not None else ():
        index = np.flatnonzero(mask)
        if len(index):
            chosen = index[np.linspace(0, len(index) - 1, NUM_PLACES).astype(int)]
            found.append(np.stack(np.unravel_index(chosen, mask.shape), 1))
    low = np.concatenate([np.zeros((0, 3), int), *found])
    return np.hstack([low, low + 1]).astype(float)


def intensity_window(sample: Sample) -> tuple:
    """Return the range of intensities inside the outlines, or else of the whole image."""
    if sample.image.dtype == np.uint8:
        return 0.0, 255.0
    marked = None if sample.readers is None else (sample.readers > 0).any(0)
    parts = [sample.image]
    if marked is not None and marked.any():
        parts.insert(0, sample.image[:, marked])
    for values in parts:
        low, high = (float(value) for value in np.percentile(values, PERCENTILES))
        if high > low:
            return low, high
    return low, low + 1.0  # an image of one value
