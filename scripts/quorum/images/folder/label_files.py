"""Read and write masks in image files: label maps, palettes, colours, and 3D Slicer's segments."""

import re
from collections.abc import Collection
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd
import scipy  # Loads its parts on first use.
from PIL import Image, ImageOps

from quorum.core.arrays import Array
from quorum.core.errors import Dropped
from quorum.images import tiff_files
from quorum.images.folder.declarations import read_instance_classes
from quorum.images.geometry import Geometry
from quorum.images.image_files import PHOTOGRAPH_SUFFIXES, write_volume
from quorum.images.legend import FIRST_COLOUR
from quorum.images.usable_files import read_usable_image
from quorum.images.volume_files import NRRD_SUFFIXES, is_nifti, read_fields, read_nifti_extensions

WHITE = 255

# A header's scale factor turns the label 2 into 1.9999999.
_LABEL_ROUNDING = 1e-3
# ASSUME: a mask has soft edges if its values from a tenth to nine tenths of the highest form no
# area of their own, wider than two pixels, and cover less than half of the image (choice).
_GREY_RANGE = (0.1, 0.9)
_MAX_EDGE_SHARE = 0.5
_MIN_SOFT_LEVELS = 5
# ASSUME: a file is a mask if it has few different values, or hardly any between its lowest and
# highest ones, as after JPEG compression (choice).
_MAX_PLAIN_VALUES = 20
_MAX_GREY_SHARE = 0.02
_MAX_COLOURS = 64
# ASSUME: more colours than this that form no area are blends at the edges (choice).
_MAX_THIN_COLOURS = 8
_MAX_NAMED_VALUES = 5
_TABLE_ENTRY = re.compile(r'<Label Key="(\d{1,9})"[^<>]*>\s*(?:<!\[CDATA\[)?([^<\]]+)')


class NamedLabel(NamedTuple):
    """A segment that a file names."""

    name: str
    layer: int
    value: int


@dataclass(frozen=True, eq=False)
class LabelFile:
    """The content of a mask file."""

    layers: Array
    """Integers, (layer, z, y, x). Only `segments` that overlap need more than one layer."""
    geometry: Geometry
    segments: tuple[NamedLabel, ...] = ()
    palette: dict[int, int] = field(default_factory=dict)
    """If the labels are a palette's indices: the colour of each that occurs, as a label."""
    has_soft_edges: bool = False
    """Whether it was thresholded at half of its highest value."""


def read_labels(path: str, *, known: Collection[int] = (), by_colour: bool = False) -> LabelFile:
    """Return the labels in a mask file.

    Args:
        path: The file.
        known: Values that are labels for sure, and not the grey levels of a soft edge.
        by_colour: Whether a palette's colours count, instead of its indices.

    Raises:
        Dropped: If it is damaged, or isn't a mask.
    """
    values, geometry = read_usable_image(path)
    if segments := _slicer_segments(Path(path), len(values)) or _label_table(Path(path)):
        layers = _round_if_whole(values)
        return LabelFile(layers, geometry, segments + _unnamed_labels(layers, segments))

    is_photograph = path.lower().endswith(PHOTOGRAPH_SUFFIXES)
    if is_photograph and geometry.shape[0] == 1 and not tiff_files.is_array(Path(path)):
        with open(path, "rb") as stream, Image.open(stream) as stored:
            picture = ImageOps.exif_transpose(stored)
        if picture.mode == "P" and not by_colour:
            indices = np.asarray(picture)[None, None]
            used, first_pixels = np.unique(indices, return_index=True)
            colours = _colour_labels(values.reshape(3, -1)[:, first_pixels])
            palette = dict(zip(used.tolist(), colours.tolist(), strict=True))
            return LabelFile(indices, geometry, palette=palette)
        if "A" in picture.mode:
            values = _apply_alpha(values, np.asarray(picture.getchannel("A")))

    values = _round_if_whole(values)
    if (values[1:] == values[0]).all():
        labels = values[0]
    elif is_photograph and len(values) == 3:
        if colour := _only_smoothed_colour(values, path):
            labels = np.where(values.max(axis=0) > values.max() / 2, colour, 0)
            return LabelFile(labels[None], geometry, has_soft_edges=True)
        labels = _merge_colours(values, path)
    else:
        return _one_hot_layers(values, geometry, path)
    if (classes := read_instance_classes(Path(path))) is not None:
        return LabelFile(_by_class(labels, classes, path)[None], geometry)
    if _has_soft_edges(labels, path, known):
        return LabelFile(_threshold(labels)[None], geometry, has_soft_edges=True)
    if _is_noisy(labels):
        raise Dropped("unclear mask", f"{path} has the values of an image, not labels")
    return LabelFile(labels[None], geometry)


def write_labels(path: Path, labels: Array, geometry: Geometry) -> None:
    """Write a label map (z, y, x) in the format of the path's suffix, with its colours if any."""
    is_photograph = path.name.lower().endswith(PHOTOGRAPH_SUFFIXES)
    if is_photograph and int(labels.max()) >= FIRST_COLOUR:
        red_green_blue = labels[..., None] >> np.array([16, 8, 0]) & WHITE
        is_colour = labels[..., None] >= FIRST_COLOUR
        labels = np.where(is_colour, red_green_blue, labels[..., None])
    if labels.min() >= 0:
        labels = labels.astype(np.min_scalar_type(int(labels.max())))
    if not is_photograph:
        write_volume(path, labels, geometry, "segmented by Quorum")
        return
    first_page, *other_pages = map(Image.fromarray, labels)
    first_page.save(path, save_all=bool(other_pages), append_images=other_pages)


def distinct_values(array: Array) -> Array:
    """Return an array's values, sorted. For masks, this is much faster than `np.unique`."""
    flat = array.ravel()
    after_a_change = flat[1:][flat[1:] != flat[:-1]]
    return np.sort(pd.unique(np.append(after_a_change, flat[0])))


def looks_like_mask(path: Path) -> bool:
    """Return whether an image file has few different values, or hardly any grey ones."""
    try:
        image, _ = read_usable_image(path)
    except Dropped:
        return False
    values = np.nan_to_num(image)
    levels = distinct_values(values)
    if len(levels) <= _MAX_PLAIN_VALUES:
        return True
    is_black_to_white = levels[0] == 0 and levels[-1] in (1, WHITE)
    return bool(is_black_to_white and _is_grey(values).mean() < _MAX_GREY_SHARE)


def _slicer_segments(path: Path, num_layers: int) -> tuple[NamedLabel, ...]:
    if not path.name.lower().endswith(NRRD_SUFFIXES):
        return ()
    fields = read_fields(path)
    segments = []
    for index in count():
        name = fields.get(f"Segment{index}_Name")
        if name is None:
            break
        # Before 3D Slicer 4.11, each segment had a layer of its own.
        layer = fields.get(f"Segment{index}_Layer", str(index))
        value = fields.get(f"Segment{index}_LabelValue", "1")
        if not (layer.isdecimal() and value.isdecimal() and int(layer) < num_layers):
            raise Dropped("unreadable", f"{path}: its segment {name} has no layer or label")
        segments.append(NamedLabel(name, int(layer), int(value)))
    return tuple(segments)


def _label_table(path: Path) -> tuple[NamedLabel, ...]:
    """Return the names in a NIfTI file's extension, as TotalSegmentator and Workbench write it."""
    entries = _TABLE_ENTRY.findall(read_nifti_extensions(path)) if is_nifti(path) else []
    return tuple(NamedLabel(name, 0, int(key)) for key, name in entries if int(key))


def _unnamed_labels(layers: Array, segments: Collection[NamedLabel]) -> tuple[NamedLabel, ...]:
    named = {(segment.layer, segment.value) for segment in segments}
    return tuple(
        NamedLabel(f"label {value}", layer, value)
        for layer, labels in enumerate(layers)
        for value in map(int, distinct_values(labels)[:WHITE])
        if value and (layer, value) not in named
    )


def _by_class(objects: Array, classes: dict[int, int], path: str) -> Array:
    """Return a map of objects as one of their classes, counted from 1."""
    present = distinct_values(objects)
    if unknown := sorted(set(present.tolist()) - {0, *classes}):
        raise Dropped("unknown labels", f"the side file of {path} lacks the object {unknown[0]}")
    labels: Array = np.array([classes.get(label, -1) + 1 for label in present.tolist()], np.int32)
    return labels.take(np.searchsorted(present, objects))


def _apply_alpha(values: Array, alpha: Array) -> Array:
    """Return a mask (channel, 1, y, x) without its transparent pixels."""
    is_opaque = alpha > alpha.max() / 2
    is_black_ink = not is_opaque.all() and not values[..., is_opaque].any()
    visible: Array = np.where(is_opaque, np.uint8(WHITE) if is_black_ink else values, 0 * values)
    return visible


def _round_if_whole(values: Array) -> Array:
    if values.dtype.kind != "f":
        return values
    finite: Array = np.nan_to_num(values)
    levels = distinct_values(finite)
    are_whole = np.abs(levels - np.rint(levels)).max() <= _LABEL_ROUNDING
    return np.rint(finite).astype(np.int32) if are_whole else finite


def _colour_labels(colours: Array) -> Array:
    """Return the label of each colour (3, ...). That of a grey is its level."""
    red, green, blue = colours.astype(np.int32)
    is_grey = (red == green) & (green == blue)
    labels: Array = np.where(is_grey, red, FIRST_COLOUR + (red << 16 | green << 8 | blue))
    return labels


def _only_smoothed_colour(colours: Array, path: str) -> int | None:
    """Return a mask's (3, z, y, x) colour as a label, if all others blend it with black."""
    brightness = colours.max(axis=0)
    if _is_lossy(path) or not _has_soft_edges(brightness, path, known=()):
        return None
    pixels = colours.reshape(3, -1)
    full = pixels[:, brightness.argmax()]
    blends = np.outer(full / full.max(), brightness)
    return int(_colour_labels(full)) if np.abs(pixels - blends).max() <= 2 else None


def _merge_colours(colours: Array, path: str) -> Array:
    labels = _colour_labels(colours)
    num_colours = len(distinct_values(labels))
    has_blends = (
        num_colours > _MAX_THIN_COLOURS
        and num_colours - len(pd.unique(labels[_is_flat(labels)])) > _MAX_THIN_COLOURS
    )
    if _is_lossy(path) or num_colours > _MAX_COLOURS or has_blends:
        raise Dropped("coloured mask", f"{path} has blended colours; save it as PNG, unsmoothed")
    return labels


def _one_hot_layers(layers: Array, geometry: Geometry, path: str) -> LabelFile:
    """Return a mask with a channel per structure, of which the first may be the background."""
    levels = distinct_values(layers).tolist()
    if levels not in ([0, 1], [0, WHITE]):
        raise Dropped("unclear mask", f"{path} has {len(layers)} channels that aren't all binary")
    first = 1 if ((layers[0] > 0) != layers[1:].any(axis=0)).all() else 0
    segments = (NamedLabel(f"channel {k}", k, levels[1]) for k in range(first, len(layers)))
    return LabelFile(layers, geometry, tuple(segments))


def _has_soft_edges(values: Array, path: str, known: Collection[int]) -> bool:
    """Return whether values (z, y, x) are one smoothed mask, rather than labels.

    Raises:
        Dropped: If they are neither.
    """
    levels = distinct_values(values)
    can_be_labels = values.dtype.kind != "f" and not _is_lossy(path)
    if can_be_labels:
        has_shades = len(levels) >= _MIN_SOFT_LEVELS and WHITE / 2 < levels[-1] <= WHITE
        if set(levels.tolist()) <= set(known) or not has_shades:
            return False
        if not _is_grey(values).any():
            # Compression leaves levels just below white, unlike a 255 beside small labels.
            return bool(np.count_nonzero(levels > WHITE / 2) > 2)
    elif levels[-1] <= 1 and values.dtype.kind == "f" and len(levels) > _MAX_PLAIN_VALUES:
        return True  # probabilities

    is_grey = _is_grey(values)
    has_grey_areas = (_is_flat(values) & is_grey).any()
    if has_grey_areas and can_be_labels:
        return False
    if has_grey_areas or is_grey.mean() > _MAX_EDGE_SHARE:
        greys = np.unique(values[is_grey])[:_MAX_NAMED_VALUES].tolist()
        raise Dropped("unclear mask", f"{path} has areas of the grey levels {greys}, not one mask")
    return True


def _is_flat(values: Array) -> Array:
    """Return which pixels equal their eight neighbours in the slice: they are in an area."""
    is_flat: Array = scipy.ndimage.morphological_gradient(values, (1, 3, 3)) == 0
    return is_flat


def _is_noisy(labels: Array) -> bool:
    """Return whether there are many values, and most differ from both of two neighbours."""
    if len(distinct_values(labels)) <= _MAX_PLAIN_VALUES:
        return False
    inner = labels[:, 1:, 1:]
    differs = (inner != 0) & (inner != labels[:, :-1, 1:]) & (inner != labels[:, 1:, :-1])
    return bool(2 * np.count_nonzero(differs) > np.count_nonzero(inner))


def _threshold(values: Array) -> Array:
    """Return a soft mask as 0 and 255, or probabilities as 0 and 1."""
    highest = max(float(values.max()), 1)
    labels: Array = (values >= highest / 2) * np.uint8(WHITE if highest > WHITE / 2 else 1)
    return labels


def _is_grey(values: Array) -> Array:
    low, high = np.multiply(_GREY_RANGE, values.max())
    is_grey: Array = (values > low) & (values < high)
    return is_grey


def _is_lossy(path: str) -> bool:
    return path.lower().endswith((".jpg", ".jpeg"))
