"""A sample's arrays from the user's own files: channels, readers' labels, units.

What can't be used raises Dropped: one bad file leaves out one image.
"""

import functools
from pathlib import Path

import numpy as np
import scipy  # loads its parts on first use

from quorum.core.errors import Dropped, InputError
from quorum.core.logs import LOG
from quorum.images.geometry import Geometry
from quorum.images.image_files import read_image
from quorum.images.limits import BadFile

# ASSUME: two grids are equal if their corners are less than a tenth of a voxel apart (rounding in
# headers is far smaller, a shift by one voxel far larger).
SAME_GRID_VOX = 0.1
# ASSUME: values without a unit, such as those of MR, are only comparable within an image. The 0.5th
# to 99.5th percentile of each image and channel is scaled to 0 to FULL_SCALE (nnU-Net,
# doi 10.1038/s41592-020-01008-z, also normalises each such image separately).
PERCENTILES, FULL_SCALE = (0.5, 99.5), 1000
ROUNDING = 1e-3  # a header's scale factor turns 2 into 1.9999999
MAX_LABELS = 20  # ASSUME: whole numbers up to 20 are labels, higher ones are grey levels (choice)
# ASSUME: a mask is grey at its edges if its values from a tenth to nine tenths of the highest form
# no area of their own, wider than two pixels (choice).
EDGES = (0.1, 0.9)


def usable(read, path):
    """Return what a function reads from a file; raise Dropped with the reason if it can't."""
    try:
        return read(path)
    except InputError as error:
        reason, detail = "unusable file", error.what
        if isinstance(cause := error.__cause__, BadFile):
            reason, detail = cause.reason, cause.detail
        raise Dropped(reason, f"{path}: {detail}") from error


def read_readers(case, geometry: Geometry) -> tuple:
    """Return all readers' structures as bits (structure, z, y, x), and the annotated region."""
    readers = np.zeros((len(case.structures), *geometry.shape), np.uint8)
    coverage = np.ones(geometry.shape, bool)
    for bit, path in enumerate(case.masks):
        if path is None:
            continue
        mask = read_mask(path, case, geometry)
        if case.ignored is not None:
            coverage &= mask != case.ignored
        for own, values in zip(readers, case.structures.values(), strict=True):
            inside = outlined(mask, path) if values is None else np.isin(mask, values, kind="sort")
            own |= inside.astype(np.uint8) << bit
    return readers, coverage


def outlined(mask: np.ndarray, path) -> np.ndarray:
    """Return where a mask without named labels is inside: everywhere but 0.

    If its edges are grey, as after JPEG compression or smoothing: from half of its highest value.
    """
    values = np.unique(mask)
    top = values[-1]
    if len(values) < 3 or (top <= MAX_LABELS and not (values % 1).any()):
        return mask != 0
    low, high = (share * top for share in EDGES)
    is_flat = scipy.ndimage.morphological_gradient(mask, (1, 3, 3)) == 0
    if (is_flat & (mask > low) & (mask < high)).any():
        greys = values[(values > low) & (values < high)][:5].tolist()
        detail = f"{path} has areas of the grey levels {greys}, not one outline"
        raise Dropped("unclear mask", detail)
    tell_edges(str(Path(path).parent))
    return mask >= top / 2


@functools.cache  # once per folder
def tell_edges(folder: str):
    """Log that masks have grey edges."""
    LOG.info(
        "masks in %s have grey edges: inside is what reaches half of the highest value", folder
    )


def read_channels(paths) -> tuple:
    """Return the channels of an image (channel, z, y, x), from one or several files."""
    image, geometry = usable(read_image, paths[0])
    channels = [image]
    for path in paths[1:]:
        channel, own = usable(read_image, path)
        refuse_other_grid(path, own, f"its image {paths[0]}", geometry)
        channels.append(channel)
    return np.concatenate(channels), geometry


def read_mask(path, case, geometry: Geometry) -> np.ndarray:
    """Return a mask's labels (z, y, x): named whole numbers on the image's grid."""
    mask, own = usable(read_image, path)
    refuse_other_grid(path, own, f"its image {case.images[0]}", geometry)
    mask = np.nan_to_num(mask)
    if mask.dtype.kind == "f" and np.allclose(mask, np.rint(mask), atol=ROUNDING):
        mask = np.rint(mask)
    if (mask[1:] != mask[0]).any():
        raise Dropped("coloured mask", f"{path}; one number per voxel expected")
    values = case.structures.values()
    known = [0, case.ignored or 0, *(value for one in values if one for value in one)]
    if None not in values and not np.isin(mask[0], known, kind="sort").all():
        unknown = np.setdiff1d(mask[0], known)[:5].tolist()
        names = f"{sorted(set(known))} ({', '.join(case.structures)})"
        raise Dropped("unknown labels", f"{path} has {unknown}; known are {names}")
    return mask[0]


def refuse_other_grid(path, own: Geometry, other, geometry: Geometry, most_vox=SAME_GRID_VOX):
    """Raise Dropped if a file's size or position differs from that of the `other` one."""
    if own.shape != geometry.shape:
        sizes = [" x ".join(map(str, one.shape[::-1])) for one in (own, geometry)]
        detail = f"{path} has {sizes[0]} voxels, but {other} {sizes[1]}"
        raise Dropped("other size", detail)
    ends = (0, 0, 0), np.subtract(geometry.shape, 1)
    apart = [geometry.lps_to_index(own.index_to_lps(end)) - end for end in ends]
    if (apart_vox := float(np.abs(apart).max())) > most_vox:
        raise Dropped("other position", f"{path} is {round(apart_vox, 3)} voxels away from {other}")


def in_units(image: np.ndarray, coverage: np.ndarray, is_ct: bool | None) -> np.ndarray:
    """Return HU and photographs' bytes unchanged, other values scaled to 0 to FULL_SCALE.

    Nothing outside the image is lower than the lowest value inside.
    """
    if image.dtype == np.uint8:
        return image
    if not coverage.any():
        raise Dropped("empty image", "it has no values")
    known = image.reshape(len(image), -1) if coverage.all() else image[:, coverage]
    if not coverage.all():
        lowest = known.min(axis=1)[:, None, None, None]
        image = np.where(np.isfinite(image), np.maximum(image, lowest), lowest)
    if not is_ct:
        low, high = np.percentile(known, PERCENTILES, axis=1)[..., None, None, None]
        image = (image - low) * (FULL_SCALE / np.maximum(high - low, 1e-9))
    limits = np.iinfo(np.int16)
    return np.clip(np.rint(image), limits.min, limits.max).astype(np.int16)
