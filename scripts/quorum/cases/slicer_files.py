"""Write a case's masks as one `.seg.nrrd` file, which 3D Slicer edits and saves in place.

Source: "Segmentation labelmap file format", in the developer guide of 3D Slicer.
"""

import contextlib
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np

from quorum.cases.label_files import write_labels
from quorum.cases.outlines import NamedLabel
from quorum.core.arrays import Array
from quorum.images.geometry import Geometry
from quorum.images.itk import import_itk
from quorum.images.legend import FIRST_COLOUR, Legend, Structure, format_label
from quorum.images.mask import Mask
from quorum.images.suffixes import RASTER_SUFFIXES
from quorum.images.volume_files import describe_itk
from quorum.pages.pictures import structure_color

_MAX_LABEL = np.iinfo(np.uint16).max


class SlicerSegment(NamedTuple):
    """A structure or an object. Its `color` is #rrggbb, and its `label` is at least 1."""

    name: str
    mask: Mask
    label: int
    color: str

    @staticmethod
    def of(structure: Structure, mask: Mask, legend: Legend) -> SlicerSegment:
        """Return a structure with its label, and with the colour of its masks or of the pages."""
        number = [each.name for each in legend.structures].index(structure.name)
        is_colour = structure.label >= FIRST_COLOUR
        color = format_label(structure.label) if is_colour else structure_color(number)
        label = structure.label if 1 <= structure.label <= _MAX_LABEL else number + 1
        return SlicerSegment(structure.name, mask, label, color)


def write_segmentation(
    path: Path, segments: Iterable[SlicerSegment], geometry: Geometry, covered: Sequence[str] = ()
) -> None:
    """Write segments on a grid. Those that overlap or share a label get different layers.

    An empty segment is listed too, so that it counts as absent, and can be drawn. The file says
    that it is complete for the `covered` structures; by default, those that the segments name.
    """
    layers = [_Layer(geometry)]
    named = []
    colors = []
    for segment in segments:
        layer = next((layer for layer in layers if layer.has_room_for(segment)), None)
        if layer is None:
            layer = _Layer(geometry)
            layers.append(layer)
        layer.add(segment)
        named.append(NamedLabel(segment.name, layers.index(layer), segment.label))
        colors.append(segment.color)
    stacked = np.stack([layer.values for layer in layers], axis=-1)
    covered = covered or list(dict.fromkeys(segment.name for segment in named))
    write_labels(path, stacked if layers[1:] else stacked[..., 0], geometry, named, colors, covered)


def grid_in_slicer(image_path: str, geometry: Geometry) -> Geometry:
    """Return the grid on which 3D Slicer shows an image that Quorum has read with a geometry.

    They differ for PNG, JPEG and TIFF. Slicer reads these with ITK, which takes a screen's
    resolution for the pixel size, and doesn't know the one in quorum.yaml. Quorum pairs such an
    image with its mask pixel by pixel, so the mask may have Slicer's grid.
    """
    if not image_path.lower().endswith(RASTER_SUFFIXES):
        return geometry
    reader = import_itk().ImageFileReader()
    reader.SetFileName(image_path)
    # ITK lacks some formats, such as GIF.
    with contextlib.suppress(RuntimeError):
        reader.ReadImageInformation()
        in_itk = describe_itk(reader, reader.GetNumberOfComponents()).geometry
        if in_itk.shape == geometry.shape:
            return in_itk
    return geometry


class _Layer:
    """A label map of segments that don't overlap."""

    def __init__(self, geometry: Geometry) -> None:
        self.values: Array = np.zeros(geometry.shape, np.uint8)
        self._labels: set[int] = set()

    def has_room_for(self, segment: SlicerSegment) -> bool:
        covered = self.values[segment.mask.box][segment.mask.inside]
        return segment.label not in self._labels and not covered.any()

    def add(self, segment: SlicerSegment) -> None:
        dtype = np.promote_types(self.values.dtype, np.min_scalar_type(segment.label))
        self.values = self.values.astype(dtype, copy=False)
        self.values[segment.mask.box][segment.mask.inside] = segment.label
        self._labels.add(segment.label)
