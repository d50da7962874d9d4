"""Read a described case's image and masks, on the grid and in the units of its files."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd

from quorum.core.arrays import Array, BoolArray
from quorum.core.errors import Dropped
from quorum.images.dicom_masks.reading import read_segments
from quorum.images.folder.cases import Case, MaskSource
from quorum.images.folder.grids import channels_on_grid, enclosing_grid, has_spacing, labels_on_grid
from quorum.images.folder.label_files import distinct_values, read_labels
from quorum.images.folder.names import image_suffix
from quorum.images.geometry import Geometry
from quorum.images.legend import COLOURS, HU, Legend, format_label
from quorum.images.limits import BadFile
from quorum.images.mask import Mask
from quorum.images.padding import PADDING_BELOW_HU
from quorum.images.scans import Scan, ScanIndex
from quorum.images.usable_files import read_usable_geometry, read_usable_image
from quorum.images.whole_series import even_geometry, read_series

_SLICER_SUFFIX = ".seg.nrrd"
_MAX_NAMED_LABELS = 5


class CaseImage(NamedTuple):
    """A case's image.

    Attributes:
        values: (channel, z, y, x).
        coverage: (z, y, x), false where a value is missing, or is a CT's padding.
        geometry: That of its `grid_file`, as stored.
    """

    values: Array
    coverage: BoolArray
    geometry: Geometry


@dataclass(frozen=True, eq=False)
class CaseMasks:
    """All masks of a case."""

    geometry: Geometry
    """That of its image as stored or, without one, of its masks."""
    drawn: dict[str, dict[str, Mask]]
    """By structure and reader. A reader who didn't draw a structure is missing."""
    ignored: BoolArray | None
    """(z, y, x): the voxels that any reader marked as unknown; None if there are none."""
    file_format: str
    """That of the first mask: `SEG`, `RTSTRUCT`, or a suffix such as `.nii.gz`."""
    scan: Scan | None
    """The DICOM series that they were drawn on, if any."""


def open_scans(case: Case, root: Path, checked: ScanIndex | None = None) -> list[Scan]:
    """Return a case's DICOM series, if any. Those that aren't among the `checked` are checked now.

    Raises:
        Dropped: If one is unusable.
    """
    scans = []
    for uid, paths in zip(case.images, case.series_files, strict=False):
        if checked is not None and uid in checked:
            scans.append(checked.scan(uid))
            continue
        files = pd.DataFrame({"path": list(paths)}).assign(
            images_uid=uid, series_uid=uid, kind="dicom", data_kind=case.data_kind
        )
        scans.append(ScanIndex(files=files, root=root).scan(uid))
    return scans


def read_grid(case: Case, scans: Sequence[Scan]) -> Geometry:
    """Return the geometry of a case's image and masks, from headers; `scans` are its `open_scans`.

    Raises:
        Dropped: If a file is unusable.
    """
    if scans:
        return even_geometry(scans[0])
    path = grid_file(case)
    if path.lower().endswith(_SLICER_SUFFIX):
        try:
            return enclosing_grid([read_usable_geometry(file) for file in case.mask_files])
        except BadFile as error:
            raise Dropped("other position", f"{path} is far from the other masks") from error
    return _with_spacing(read_usable_geometry(path), case)


def grid_file(case: Case) -> str:
    """Return the file or series that defines a case's grid: the channel that was drawn on."""
    if not case.images:
        return case.masks[0].path
    if len(case.images) > 1 and case.masks and not case.is_series:
        drawn_shape = sorted(read_usable_geometry(case.masks[0].path).shape)
        for path in case.images:
            if sorted(read_usable_geometry(path).shape) == drawn_shape:
                return path
    return case.images[0]


def read_channels(case: Case, root: Path, scans: Sequence[Scan] = ()) -> CaseImage:
    """Return a case's image. All channels are on the grid of its `grid_file`.

    Args:
        case: What to read. It must have `images`.
        root: The folder that the files of its series are relative to.
        scans: Its `open_scans`, if they are open already.

    Raises:
        Dropped: If a file is unusable, or the files don't fit together.
    """
    series = [read_series(scan) for scan in scans or open_scans(case, root)]
    if series:
        files = [(one.values[None], one.geometry) for one in series]
    else:
        files = [read_usable_image(path) for path in case.images]
    grid_path = grid_file(case)
    _, grid = files[case.images.index(grid_path)]
    channels = [
        channels_on_grid(array, geometry, path, grid, grid_path)
        for path, (array, geometry) in zip(case.images, files, strict=True)
    ]
    values = np.concatenate(channels) if len(channels) > 1 else channels[0]
    if len(values) == 1 and tuple(channel.name for channel in case.legend.channels) == COLOURS:
        values = values.repeat(len(COLOURS), axis=0)
    if series:
        return CaseImage(values, series[0].coverage, grid)

    coverage = np.asarray(np.isfinite(values).all(axis=0))
    for channel, channel_values in zip(case.legend.channels, values, strict=False):
        if channel.unit == HU:
            coverage &= channel_values >= PADDING_BELOW_HU
    return CaseImage(values, coverage, _with_spacing(grid, case))


def read_masks(case: Case, root: Path, scans: Sequence[Scan] = ()) -> CaseMasks:
    """Return all of a case's masks, without decoding its image; the arguments are `read_channels`'.

    Raises:
        Dropped: If a file is unusable, doesn't fit the image, or has labels that aren't described.
    """
    scans = scans or open_scans(case, root)
    grid = read_grid(case, scans)
    parts: dict[tuple[str, str], list[Mask]] = defaultdict(list)
    ignored_parts = []
    for path in case.mask_files:
        sources = [source for source in case.masks if source.path == path]
        if sources[0].is_dicom:
            masks = _read_dicom_file(sources, scans[0], grid)
        else:
            masks, ignored_part = _read_label_file(sources, case, grid)
            ignored_parts.append(ignored_part)
        for source, mask in zip(sources, masks, strict=True):
            parts[source.structure, source.reader].append(mask)

    drawn = {
        structure.name: {
            reader: Mask.merge(grid.shape, parts[structure.name, reader])
            for reader in case.legend.readers
            if (structure.name, reader) in parts
        }
        for structure in case.legend.structures
    }
    ignored = Mask.merge(grid.shape, ignored_parts)
    return CaseMasks(
        geometry=grid,
        drawn=drawn,
        ignored=ignored.to_array() if ignored.num_voxels else None,
        file_format=_file_format(case.masks[0]) if case.masks else "",
        scan=scans[0] if scans else None,
    )


def known_labels(legend: Legend) -> set[int]:
    """Return all values that a legend gives a meaning."""
    values = {value for structure in legend.structures for value in structure.values}
    return values | {*legend.background, *legend.ignored}


def require_known_labels(path: str, labels: Sequence[int], legend: Legend) -> None:
    """Raise `Dropped` if a legend doesn't explain all labels of a file."""
    known = known_labels(legend)
    if unknown := [format_label(label) for label in labels if label not in known]:
        names = ", ".join(structure.name for structure in legend.structures)
        found = ", ".join(unknown[:_MAX_NAMED_LABELS])
        expected = ", ".join(map(format_label, sorted(known)))
        raise Dropped("unknown labels", f"{path} has [{found}]; known are [{expected}] ({names})")


def _read_dicom_file(sources: Sequence[MaskSource], scan: Scan, grid: Geometry) -> list[Mask]:
    numbers = {number for source in sources for number in source.values or ()}
    segments = read_segments(Path(sources[0].path), scan, numbers)
    return [
        Mask.merge(grid.shape, [segments[number] for number in source.values or ()])
        for source in sources
    ]


def _read_label_file(
    sources: Sequence[MaskSource], case: Case, grid: Geometry
) -> tuple[list[Mask], Mask]:
    """Return the mask of each source in one file, and the file's ignored voxels."""
    path = sources[0].path
    legend = case.legend
    file = read_labels(path, known=known_labels(legend), by_colour=sources[0].coding == "colours")
    layers = labels_on_grid(file, path, grid, grid_file(case))
    if not file.segments and all(source.values is not None for source in sources):
        require_known_labels(path, distinct_values(layers).tolist(), legend)
    masks = []
    for source in sources:
        labels = layers[source.layer]
        if source.values is None:
            masks.append(Mask.of(~_is_any(labels, legend.background + legend.ignored)))
        else:
            masks.append(Mask.of(_is_any(labels, source.values)))
    return masks, Mask.of(_is_any(layers[0], legend.ignored))


def _is_any(labels: Array, values: Sequence[int]) -> BoolArray:
    # NumPy's default, a lookup table, is slower for a few values.
    return np.isin(labels, values, kind="sort")


def _with_spacing(geometry: Geometry, case: Case) -> Geometry:
    if case.spacing_mm is None or has_spacing(grid_file(case), geometry):
        return geometry
    return Geometry.regular(geometry.shape, case.spacing_mm)


def _file_format(source: MaskSource) -> str:
    if source.is_dicom:
        return source.coding
    is_slicers = source.path.lower().endswith(_SLICER_SUFFIX)
    return _SLICER_SUFFIX if is_slicers else image_suffix(Path(source.path))
