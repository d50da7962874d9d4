"""Read and write masks in image files: label maps, palettes, colours, and named segments."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

import numpy as np
import scipy  # Loads its parts on first use.

from quorum.cases.case import MaskSource
from quorum.cases.instance_files import read_instance_classes
from quorum.cases.mask_pixels import MaskPixels, read_mask_pixels
from quorum.cases.outlines import IGNORED, NamedLabel, has_outlines, read_outlines
from quorum.cases.segment_headers import (
    SegmentHeader,
    label_table_xml,
    read_segment_header,
    slicer_fields,
)
from quorum.cases.soft_masks import WHITE, SoftMaskThreshold, SoftValues, are_soft
from quorum.core.arrays import Array, distinct_values
from quorum.core.errors import Dropped
from quorum.images import tiff_files
from quorum.images.geometry import Geometry
from quorum.images.image_files import write_raster, write_volume
from quorum.images.legend import FIRST_COLOUR, label_name
from quorum.images.lengths import UNKNOWN_STEPS
from quorum.images.suffixes import LOSSY_SUFFIXES, NRRD_SUFFIXES, RASTER_SUFFIXES
from quorum.images.usable_files import read_usable_image

OWN_NOTE = "segmented by Quorum"
"""The description in the header of each volume of `write_labels`."""

# A header's scale factor turns the label 2 into 1.9999999.
_LABEL_ROUNDING = 1e-3
# Scaled to 8 bits, the labels 1 and 2 come back as 0.996 and 2.0. Signed, these have 127 steps.
_MIN_STORED_STEPS = 127
_MAX_SCALING_ERROR = 0.45
_MAX_LABEL = 1 << 30
# ASSUME: a file is a mask if it has few different values, or if nearly all of its voxels are black,
# white, or like their neighbour (choice).
_MAX_PLAIN_VALUES = 20
_MAX_GREY_SHARE = 0.02
_MAX_CHANGING_SHARE = 0.5
# ASSUME: JPEG moves the channels of a grey apart by at most this (choice).
_MAX_TINT = 16
_MAX_COLOURS = 64
# ASSUME: more colours than this that form no area are blends at the edges (choice).
_MAX_THIN_COLOURS = 8


@dataclass(frozen=True, eq=False)
class LabelFile:
    """The content of a mask file."""

    layers: Array
    """Integers, (layer, z, y, x). Only `segments` that overlap need more than one layer."""
    geometry: Geometry
    segments: tuple[NamedLabel, ...] = ()
    palette: dict[int, int] = field(default_factory=dict)
    """If the labels are a palette's indices: the colour of each that occurs, as a label."""
    ignored: tuple[int, ...] = ()
    """The labels that its format reserves for voxels to ignore."""
    covered: tuple[str, ...] = ()
    """See `SegmentHeader`."""
    is_segmentation: bool = False
    """See `SegmentHeader`."""


class NeedsThreshold(Dropped):
    """A file has soft values, and no `SoftMaskThreshold` was decided for it."""

    def __init__(self, path: str, values: Array) -> None:
        soft_values = SoftValues.of(values, is_lossy=_is_lossy(path))
        value_range = f"values from {soft_values.low:.4g} to {soft_values.high:.4g}"
        if len(values) > 1:
            reason = "4D mask"
            what = (
                f"{len(values)} frames with {value_range}; 4D masks aren't read, so save each "
                "frame as a separate file"
            )
        else:
            reason, what = "unclear mask", f"soft {value_range}, not labels"
        advice = (
            "if they are probabilities, say which value means a probability of 1, with a line "
            "such as `scale_of: {my_model: 100}` in quorum.yaml"
        )
        super().__init__(reason, f"{path} has {what}; {advice}")
        self.soft_values = soft_values


def read_labels(
    source: MaskSource, known: Collection[int] = (), shape: Sequence[int] = ()
) -> LabelFile:
    """Return the labels in a mask file.

    Args:
        source: The file, with its `coding` and `cut`.
        known: Values that are labels for sure, and not the grey levels of a soft edge.
        shape: That of its image, for outlines whose coordinates are fractions of it.

    Raises:
        Dropped: If it is damaged, or isn't a mask; `NeedsThreshold` if its values are soft.
        InputError: If the name of a segment isn't in UTF-8.
    """
    path = source.path
    if has_outlines(path):
        layers, segments = read_outlines(path, shape, is_numbered=source.is_numbered)
        geometry = Geometry.regular((1, *layers.shape[1:]), UNKNOWN_STEPS)
        return LabelFile(layers[:, None], geometry, segments, ignored=(IGNORED,))
    pixels = read_mask_pixels(path)
    pixels = pixels._replace(values=_round_if_whole(pixels.values))
    header = read_segment_header(Path(path))
    if header.segments and pixels.values.dtype.kind != "f":
        file = _with_segments(pixels, header, path)
        # A paint program keeps a PNG's names even if it changes the colours, or softens the edges.
        if file.segments == header.segments or not path.lower().endswith(RASTER_SUFFIXES):
            return file
    if header.covered and pixels.indices is not None:
        # Quorum's palette only makes the labels visible.
        return LabelFile(pixels.indices[None, None], pixels.geometry, covered=header.covered)
    return replace(_without_names(pixels, source, known), covered=header.covered)


def channel_segment(index: int, label: int) -> NamedLabel:
    """Return the segment that is one channel of a mask file."""
    return NamedLabel(f"channel {index}", index, label)


def write_labels(
    path: Path,
    labels: Array,
    geometry: Geometry,
    segments: Sequence[NamedLabel] = (),
    colors: Sequence[str] = (),
    covered: Sequence[str] = (),
) -> None:
    """Write a label map (z, y, x) in the format of the path's suffix, with its colours if any.

    NRRD, NIfTI, PNG and TIFF files keep the names of its `segments`, and those of the structures
    that it has `covered` completely. NRRD also keeps the segments' `colors` (#rrggbb; by default
    those of the pages), and may have several layers (z, y, x, layer).
    """
    is_raster = path.name.lower().endswith(RASTER_SUFFIXES)
    if is_raster and int(labels.max()) >= FIRST_COLOUR:
        red_green_blue = labels[..., None] >> np.array([16, 8, 0]) & WHITE
        is_colour = labels[..., None] >= FIRST_COLOUR
        labels = np.where(is_colour, red_green_blue, labels[..., None])
    if labels.min() >= 0:
        labels = labels.astype(np.min_scalar_type(int(labels.max())))
    table = label_table_xml(segments, covered)
    if is_raster:
        # A TIFF's description must be ASCII.
        can_name = table.isascii() or path.suffix.lower() == ".png"
        write_raster(path, labels, geometry, table if can_name else label_table_xml((), covered))
    else:
        is_nrrd = path.name.lower().endswith(NRRD_SUFFIXES)
        fields = slicer_fields(segments, colors, covered, geometry) if is_nrrd else {}
        write_volume(path, labels, geometry, OWN_NOTE, fields, table)


def looks_like_mask(path: Path) -> bool:
    """Return whether an image file has labels, or hardly any grey values."""
    try:
        image, _ = read_usable_image(path)
    except Dropped:
        return False
    values = _round_if_whole(image)
    levels = distinct_values(values)
    if len(levels) <= _MAX_PLAIN_VALUES:
        return True
    if levels[0] == 0 and levels[-1] in (1, WHITE):
        is_grey = np.abs(values / levels[-1] - 0.5) < 0.4
        if is_grey.mean() < _MAX_GREY_SHARE:
            return True
    is_marked = values[..., 1:] != 0
    changes = np.count_nonzero(is_marked & (values[..., 1:] != values[..., :-1]))
    has_areas = changes <= _MAX_CHANGING_SHARE * np.count_nonzero(is_marked)
    return bool(levels[0] == 0 and len(values) == 1 and has_areas and not are_soft(values[0]))


def _with_segments(pixels: MaskPixels, header: SegmentHeader, path: str) -> LabelFile:
    layers = pixels.values
    if pixels.indices is not None:
        layers = pixels.indices[None, None]
    elif path.lower().endswith(RASTER_SUFFIXES) and len(layers) > 1:
        layers = _colour_labels(layers)[None]
    if lost := [each.name for each in header.segments if each.layer >= len(layers)]:
        detail = f"{path} lacks the layer of its segment {lost[0]}; save the segmentation again"
        raise Dropped("unreadable", detail)
    return LabelFile(
        layers,
        pixels.geometry,
        header.segments + _unnamed_labels(layers, header.segments),
        covered=header.covered,
        is_segmentation=header.is_segmentation,
    )


def _without_names(pixels: MaskPixels, source: MaskSource, known: Collection[int]) -> LabelFile:
    path = source.path
    values, geometry, indices, alpha = pixels
    if indices is not None and source.coding == "labels" and not source.cut:
        may_be_soft = _is_one_channel(values, path) and not source.is_numbered
        if not (may_be_soft and are_soft(values[0], known)):
            return LabelFile(indices[None, None], geometry, palette=_palette(indices, values))
    if alpha is not None:
        values = _apply_alpha(values, alpha)

    is_raster = path.lower().endswith(RASTER_SUFFIXES)
    if _is_one_channel(values, path):
        values = values[:1]
    elif is_raster and _has_colours(values, path):
        is_exact = source.is_numbered and not _is_lossy(path)
        labels = _colour_labels(values) if is_exact else _by_colour(values, path)
        return LabelFile(labels[None], geometry)
    if (classes := read_instance_classes(Path(path))) is not None:
        return _with_classes(LabelFile(values[:1], geometry), classes, source)
    if source.cut:
        return _apply_threshold(source.cut, values, geometry, path)
    if len(values) > 1 or (_is_lossy(path) and values.any()):
        raise NeedsThreshold(path, values)
    are_numbers = source.is_numbered and values.dtype.kind != "f"
    if not are_numbers and are_soft(values[0], known):
        raise NeedsThreshold(path, values)
    return LabelFile(values, geometry)


def _unnamed_labels(layers: Array, segments: Collection[NamedLabel]) -> tuple[NamedLabel, ...]:
    named = {(segment.layer, segment.value) for segment in segments}
    return tuple(
        NamedLabel(label_name(value), layer, value)
        for layer, labels in enumerate(layers)
        for value in map(int, distinct_values(labels)[:WHITE])
        if value and (layer, value) not in named
    )


def _with_classes(file: LabelFile, classes: dict[int, int], source: MaskSource) -> LabelFile:
    """Return objects as segments that are named after their classes' labels, or as these labels."""
    present = distinct_values(file.layers)
    if unknown := sorted(set(present.tolist()) - {0, *classes}):
        raise Dropped(
            "unknown labels",
            f"the JSON file that lists the objects of {source.path} lacks the object {unknown[0]}",
        )
    if source.is_numbered:
        numbers = filter(None, present.tolist())
        segments = (NamedLabel(label_name(classes[number] + 1), 0, number) for number in numbers)
        return replace(file, segments=tuple(segments))
    labels: Array = np.array([classes.get(label, -1) + 1 for label in present.tolist()], np.int32)
    return replace(file, layers=labels.take(np.searchsorted(present, file.layers)))


def _apply_alpha(values: Array, alpha: Array) -> Array:
    """Return a mask (channel, 1, y, x) without its transparent pixels."""
    is_opaque = alpha > alpha.max() / 2
    is_black_ink = not is_opaque.all() and not values[..., is_opaque].any()
    visible: Array = np.where(is_opaque, np.uint8(WHITE) if is_black_ink else values, 0 * values)
    return visible


def _round_if_whole(values: Array) -> Array:
    if values.dtype.kind != "f":
        return values
    finite: Array = np.nan_to_num(values.astype(np.float32), copy=False)
    if not _are_whole(finite):
        return finite
    whole: Array = np.rint(finite, out=finite).clip(-_MAX_LABEL, _MAX_LABEL, out=finite)
    return whole.astype(np.uint8 if 0 <= whole.min() <= whole.max() <= WHITE else np.int32)


def _are_whole(values: Array) -> bool:
    """Return whether floats (channel, z, y, x) are whole numbers, but for a header's scale factor.

    Scaling moves all voxels of a label alike. Probabilities have several values near 0 and 1.
    """
    tolerance = min(float(np.ptp(values)) / _MIN_STORED_STEPS, _MAX_SCALING_ERROR)
    slices = values.reshape(-1, *values.shape[2:])
    is_exact = True
    for plane in slices:
        error = np.abs(plane - np.rint(plane)).max()
        if error > max(tolerance, _LABEL_ROUNDING):
            return False
        is_exact &= bool(error <= _LABEL_ROUNDING)
    if is_exact:
        return True
    levels = np.unique(np.concatenate([np.unique(plane) for plane in slices]))
    return len(np.unique(np.rint(levels))) == len(levels)


def _is_one_channel(values: Array, path: str) -> bool:
    if _is_lossy(path):
        return bool(np.ptp(values, axis=0).max() <= _MAX_TINT)
    return all(np.array_equal(channel, values[0]) for channel in values[1:])


def _has_colours(values: Array, path: str) -> bool:
    may_be_rgb = len(values) == 3 and values.dtype.kind != "f"
    return may_be_rgb and not tiff_files.has_grey_channels(Path(path))


def _palette(indices: Array, colours: Array) -> dict[int, int]:
    used, first_pixels = np.unique(indices, return_index=True)
    labels = _colour_labels(colours.reshape(3, -1)[:, first_pixels])
    return dict(zip(used.tolist(), labels.tolist(), strict=True))


def _apply_threshold(
    threshold: SoftMaskThreshold, values: Array, geometry: Geometry, path: str
) -> LabelFile:
    """Return a file's labels. Channels that are thresholded one by one become segments."""
    if not threshold.fits(values):
        raise Dropped(
            "unclear mask",
            f"the values of {path} reach {values.max():.4g}, unlike those of the other masks "
            f"({threshold}); save all probability masks on the same scale",
        )
    layers = threshold.apply(values)
    channels = range(len(layers)) if len(layers) > 1 else ()
    segments = tuple(channel_segment(index, threshold.label) for index in channels)
    return LabelFile(layers, geometry, segments)


def _colour_labels(colours: Array) -> Array:
    """Return the label of each colour (3, ...). That of a grey is its level."""
    red, green, blue = colours.astype(np.int32)
    is_grey = (red == green) & (green == blue)
    labels: Array = np.where(is_grey, red, FIRST_COLOUR + (red << 16 | green << 8 | blue))
    return labels


def _only_smoothed_colour(colours: Array, path: str) -> int | None:
    """Return a mask's (3, z, y, x) colour as a label, if all others blend it with black."""
    brightness = colours.max(axis=0)
    if _is_lossy(path) or not are_soft(brightness):
        return None
    pixels = colours.reshape(3, -1)
    full = pixels[:, brightness.argmax()]
    blends = np.outer(full / full.max(), brightness)
    return int(_colour_labels(full)) if np.abs(pixels - blends).max() <= 2 else None


def _by_colour(colours: Array, path: str) -> Array:
    """Return the labels (z, y, x) of a coloured mask (3, z, y, x)."""
    if colour := _only_smoothed_colour(colours, path):
        labels: Array = np.where(colours.max(axis=0) > colours.max() / 2, colour, 0)
        return labels
    labels = _colour_labels(colours)
    num_colours = len(distinct_values(labels))
    has_blends = (
        num_colours > _MAX_THIN_COLOURS
        and num_colours - len(np.unique(labels[_is_flat(labels)])) > _MAX_THIN_COLOURS
    )
    if _is_lossy(path) or num_colours > _MAX_COLOURS or has_blends:
        advice = (
            "save it as PNG without smoothing or, if each object has its own colour, add "
            "`instances: true` to the file quorum.yaml in your data folder"
        )
        raise Dropped(
            "coloured mask",
            f"the mask {path} has blended colours, so its labels can't be told apart; {advice}",
        )
    return labels


def _is_flat(values: Array) -> Array:
    """Return which pixels equal their eight neighbours in the slice: they are in an area."""
    is_flat: Array = scipy.ndimage.morphological_gradient(values, (1, 3, 3)) == 0
    return is_flat


def _is_lossy(path: str) -> bool:
    return path.lower().endswith(LOSSY_SUFFIXES) or tiff_files.has_jpeg(Path(path))
