"""Read a described case's image and masks, on the grid and in the units of its files."""

import contextlib
import functools
import math
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain, compress, islice, zip_longest
from pathlib import Path
from types import MappingProxyType
from typing import NamedTuple, TypeAlias

import numpy as np
import pandas as pd
import scipy  # Loads its parts on first use.

from quorum.cases.case import IGNORED_SEGMENT, FolderCase, MaskSource, UnusableMask
from quorum.cases.channel_registration import ChannelRegistration
from quorum.cases.grids import (
    CaseGrid,
    channels_on_grid,
    enclosing_grid,
    labels_on_grid,
    resample_labels,
)
from quorum.cases.label_files import LabelFile, read_labels
from quorum.cases.outlines import has_outlines
from quorum.core.arrays import Array, BoolArray, distinct_values
from quorum.core.errors import Dropped
from quorum.core.logs import LOG
from quorum.images.channel_names import in_order_of
from quorum.images.dicom.files import SliceHeader, read_identity, referenced_series_uid
from quorum.images.dicom.frame_sets import FrameKey, frame_keys
from quorum.images.dicom.images_2d import read_header_2d
from quorum.images.dicom.series_info import VOLUME_MARK, stored_uid
from quorum.images.dicom_masks.reading import read_segments, read_segments_2d
from quorum.images.dicom_masks.references import read_references
from quorum.images.geometry import Geometry
from quorum.images.instances import Instance
from quorum.images.legend import COLOURS, HU, Legend, format_label
from quorum.images.lesions import split_components
from quorum.images.limits import BadFile
from quorum.images.mask import Mask
from quorum.images.padding import PADDING_BELOW_HU
from quorum.images.scans import Scan, ScanIndex
from quorum.images.skipped_slices import outside_key_slices, skipped_in_structures
from quorum.images.sparse_masks import is_sparse
from quorum.images.suffixes import SLICER_SUFFIX
from quorum.images.usable_files import read_usable_geometry, read_usable_image
from quorum.images.whole_series import (
    WholeSeries,
    even_geometry,
    read_series,
    series_slices,
    uneven_slices,
)
from quorum.names.files import image_suffix

Headers: TypeAlias = Mapping[str, Geometry]
"""The geometry of files, by their paths."""

_NO_HEADERS: Headers = MappingProxyType({})
_MAX_NAMED_LABELS = 5
_MAX_LISTED_LABEL = 1 << 16
# ASSUME: a channel that misses less than a tenth of the grid only misses its margin (choice).
_MIN_COVERED_SHARE = 0.9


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
    by_structure: dict[str, dict[str, Mask]]
    """By structure and reader. A reader who didn't draw a structure is missing."""
    ignored: BoolArray | None
    """(z, y, x): the voxels that any reader marked as unknown; None if there are none."""
    file_format: str
    """That of the first mask: `SEG`, `RTSTRUCT`, or a suffix such as `.nii.gz`."""
    scan: Scan | None
    """The DICOM series that gives their grid, if any."""
    unusable: tuple[UnusableMask, ...] = ()
    """The files that couldn't be used. What they hold counts as unlabelled."""
    instances: dict[str, list[Instance]] = field(default_factory=dict)
    """Each reader's objects, if the legend has an `object_kind`. `by_structure` has their union."""

    @functools.cached_property
    def coverage(self) -> BoolArray | None:
        """The voxels (z, y, x) that aren't `ignored`; None if that is all of them."""
        return None if self.ignored is None else ~self.ignored

    @property
    def is_sparse(self) -> bool:
        """Whether the masks are scribbles, or on every few slices."""
        if self.ignored is None:
            return False
        drawn = self.as_drawn()
        assert drawn.ignored is not None
        everything = (mask for masks in drawn.by_structure.values() for mask in masks.values())
        is_segmented = Mask.merge(drawn.geometry.shape, everything).to_array()
        return is_sparse(is_segmented & ~drawn.ignored, drawn.ignored)

    def as_drawn(self) -> CaseMasks:
        """Return the structures on the slices that readers saw, without instances or a scan.

        Whatever counts slices must use these: a slice of an uneven series fills several even ones.
        """
        slices = uneven_slices(self.scan)
        if self.scan is None or slices is None:
            return replace(self, scan=None, instances={})
        sources = slices.at_stored
        by_structure = {
            structure: {reader: mask.on_slices(sources) for reader, mask in masks.items()}
            for structure, masks in self.by_structure.items()
        }
        ignored = None if self.ignored is None else self.ignored[sources]
        return CaseMasks(
            self.scan.geometry, by_structure, ignored, self.file_format, None, self.unusable
        )

    def without(self, readers: Collection[str]) -> CaseMasks:
        """Return the masks of all but some readers or models."""
        by_structure = {
            structure: {reader: mask for reader, mask in masks.items() if reader not in readers}
            for structure, masks in self.by_structure.items()
        }
        instances = {name: each for name, each in self.instances.items() if name not in readers}
        return replace(self, by_structure=by_structure, instances=instances)

    def structures_of(self, reader: str) -> list[Mask]:
        """Return a reader's mask of each structure that they drew."""
        return [masks[reader] for masks in self.by_structure.values() if reader in masks]


def open_scans(case: FolderCase, root: Path, checked: ScanIndex | None = None) -> list[Scan]:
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


def repairs_of(scans: Sequence[Scan]) -> str | None:
    """Return what the checks of a case's series repaired or noted, if anything."""
    return "; ".join(dict.fromkeys(scan.repairs for scan in scans if scan.repairs)) or None


def read_grid(case: FolderCase, scans: Sequence[Scan], known: Headers = _NO_HEADERS) -> CaseGrid:
    """Return the grid of a case's image and masks, from headers; `scans` are its `open_scans`.

    Without an image, it is that of the first mask whose header can be read. Headers that are
    `known` aren't read again.

    Raises:
        Dropped: If the image, or every mask, is unusable.
    """
    if case.images:
        path = grid_file(case, scans, known)
        if scans:
            scan = scans[case.images.index(path)]
            geometry = even_geometry(scan, series_slices(scan))
            return CaseGrid(path, geometry, geometry, scan)
        geometry = known.get(path) or read_usable_geometry(path)
    else:
        headers = dict(read_mask_headers(case, known))
        path = next(iter(headers), case.masks[0].path)
        geometry = headers.get(path) or _read_mask_header(path)
        if geometry.has_spacing:
            return enclosing_grid(path, headers)
    stated = geometry.with_stated_spacing(case.spacing_mm)
    return CaseGrid(path, stated, stated, in_file=None if stated is geometry else geometry)


def read_mask_headers(
    case: FolderCase, known: Headers = _NO_HEADERS
) -> Iterator[tuple[str, Geometry]]:
    """Yield the path and the geometry of each mask file whose header is `known` or readable."""
    for path in case.mask_files:
        with contextlib.suppress(Dropped):
            yield path, known.get(path) or _read_mask_header(path)


def grid_file(case: FolderCase, scans: Sequence[Scan], known: Headers = _NO_HEADERS) -> str:
    """Return the image file or series that defines a case's grid: the channel that was drawn on.

    If masks are on several channels, the readers' first file counts. Without masks, it is the
    channel that the legend's masks were drawn on. `scans` are the case's `open_scans`. Headers that
    are `known` aren't read again.
    """
    if len(case.images) == 1:
        return case.images[0]
    pairs = zip(case.images, case.legend.channels, strict=False)
    learned = next((path for path, each in pairs if each.name == case.legend.grid_channel), "")
    if learned and not case.masks:
        return learned
    by_readers = [mask for mask in case.masks if not mask.is_model] or case.masks
    if dicom_paths := [mask.path for mask in by_readers if mask.is_dicom]:
        return segmented_series(case, min(dicom_paths), scans)
    # A model knows which channel stayed in its training.
    if case.legend.registers_channels and learned in possible_grid_files(case, scans, known):
        return learned
    return next(possible_grid_files(case, scans, known))


def possible_grid_files(
    case: FolderCase, scans: Sequence[Scan], known: Headers = _NO_HEADERS
) -> Iterator[str]:
    """Yield those of a case's `images` that its first mask file may have been drawn on.

    These are the ones of its size and position or, failing that, of its size; or else all.
    """
    if case.mask_image in case.images:
        yield case.mask_image
        return
    has_match = False
    of_its_size = []
    for _, mask_geometry in islice(read_mask_headers(case, known), 1):
        for path, scan in zip_longest(case.images, scans):
            geometry = scan.geometry if scan else known.get(path) or read_usable_geometry(path)
            if sorted(geometry.shape) == sorted(mask_geometry.shape):
                # Channels that are yet to be registered may have one size, but lie apart.
                distance_mm = math.dist(geometry.center_lps_mm, mask_geometry.center_lps_mm)
                if distance_mm < min(geometry.spacing_mm):
                    has_match = True
                    yield path
                of_its_size.append(path)
    if not has_match:
        yield from of_its_size or case.images


def grid_scan(case: FolderCase, scans: Sequence[Scan]) -> Scan | None:
    """Return the one of a case's `open_scans` that is its `grid_file`; None if it has none."""
    return scans[case.images.index(grid_file(case, scans))] if scans else None


def image_frames(case: FolderCase, root: Path) -> Iterator[tuple[str, set[FrameKey] | None]]:
    """Yield the series of each of a case's DICOM images, with its frames unless it has all."""
    with contextlib.suppress(Dropped):
        if case.dicom_2d:
            for frame in map(_frame_2d, case.images):
                yield frame.info.series_uid, frame_keys([frame])
        elif any(VOLUME_MARK in uid for uid in case.images) and case.is_series:
            for uid, scan in zip(case.images, open_scans(case, root), strict=True):
                yield stored_uid(uid), scan.frame_keys if VOLUME_MARK in uid else None
        elif case.is_series:
            yield from ((uid, None) for uid in case.images)


def segmented_series(case: FolderCase, path: str, scans: Sequence[Scan] = ()) -> str:
    """Return the one of a case's `images` that a SEG or RTSTRUCT file belongs to.

    That is the first one, unless the file refers to another. An anonymised file may refer to none.
    Only with the case's `open_scans` are the volumes of one series told apart.
    """
    if len(case.images) == 1:
        return case.images[0]
    if not case.is_series:
        frames_of = {image: frame_keys([_frame_2d(image)]) for image in case.images}
    elif any(VOLUME_MARK in uid for uid in case.images):
        frames_of = {uid: scan.frame_keys for uid, scan in zip(case.images, scans, strict=False)}
    else:
        frames_of = {}
    planes = chain.from_iterable(read_references(Path(path)).values()) if frames_of else ()
    drawn = set().union(*planes)
    if own := [image for image, frames in frames_of.items() if frames & drawn]:
        return own[0]
    # A file that has become unreadable fails again with its masks, which gives the reason.
    with contextlib.suppress(BadFile):
        referenced = referenced_series_uid(read_identity(path))
        for uid in case.images:
            if stored_uid(uid) == referenced:
                return uid
    return case.images[0]


def read_channels(case: FolderCase, root: Path, scans: Sequence[Scan] = ()) -> CaseImage:
    """Return a case's image. All channels are on the grid of its `grid_file`.

    A PET series is converted if its channel is in SUV. It logs a warning for a channel that leaves
    much of that grid empty.

    Args:
        case: What to read. It must have `images`.
        root: The folder that the files of its series are relative to.
        scans: Its `open_scans`, if they are open already.

    Raises:
        Dropped: If a file is unusable, the files don't fit together, or a PET has no SUV.
    """
    scans = _in_units_of(case.legend, scans or open_scans(case, root))
    series = {uid: read_series(scan) for uid, scan in zip(case.images, scans, strict=False)}
    if series:
        grid_path = grid_file(case, scans)
        # The image's coverage is that of the grid's series, so it can't hide the others' padding.
        files = [
            ((volume.values if uid == grid_path else _filled(volume))[None], volume.geometry)
            for uid, volume in series.items()
        ]
    else:
        files = [read_usable_image(path) for path in case.images]
        headers = {path: geometry for path, (_, geometry) in zip(case.images, files, strict=True)}
        grid_path = grid_file(case, scans, headers)
    fixed = files[case.images.index(grid_path)]
    _, grid = fixed
    registration = ChannelRegistration(case, root, grid_path)
    names = [channel.name for channel in case.legend.channels]
    channels = []
    for number, (path, (array, geometry)) in enumerate(zip(case.images, files, strict=True)):
        if registration.moves(path):
            on_grid, share = registration.on_grid(path, (array, geometry), fixed)
        else:
            on_grid, share = channels_on_grid(
                array, geometry, path, grid, grid_path, is_aligned=case.is_series
            )
        channels.append(on_grid)
        if share < _MIN_COVERED_SHARE:
            LOG.warning(
                "warning: the channel %s covers only %.0f %% of %s, because its field of view "
                "differs from that of another channel; the rest is filled with its lowest value",
                names[number] if len(names) == len(files) else number,
                100 * share,
                case.name,
            )
    values = np.concatenate(channels) if len(channels) > 1 else channels[0]
    if series:
        coverage = series[grid_path].coverage
        return CaseImage(_in_colour_if_expected(values, case.legend), coverage, grid)
    if len(files) == 1:
        values = in_order_of(case.legend.channels, values, Path(grid_path))
    return to_case_image(values, grid.with_stated_spacing(case.spacing_mm), case.legend)


def to_case_image(values: Array, geometry: Geometry, legend: Legend) -> CaseImage:
    """Return values (channel, z, y, x) as an image of a data set, with their coverage."""
    values = _in_colour_if_expected(values, legend)
    coverage = np.asarray(np.isfinite(values).all(axis=0))
    for channel, channel_values in zip(legend.channels, values, strict=False):
        if channel.unit == HU:
            coverage &= channel_values >= PADDING_BELOW_HU
    return CaseImage(values, coverage, geometry)


def read_masks(
    case: FolderCase, root: Path, scans: Sequence[Scan] = (), known: Headers = _NO_HEADERS
) -> CaseMasks:
    """Return all of a case's masks, without decoding its image.

    A file that is damaged, doesn't fit the image or has unknown labels counts as unlabelled.

    Args:
        case: What to read.
        root: The folder that the files of its series are relative to.
        scans: Its `open_scans`, if they are open already.
        known: The headers that were read already.

    Raises:
        Dropped: If no mask is usable.
    """
    scans = scans or open_scans(case, root)
    grid = read_grid(case, scans, known)
    shape = grid.geometry.shape
    parts: dict[tuple[str, str], list[Mask]] = defaultdict(list)
    ignored_parts = []
    in_use = _sources_in_use(case)
    for path in dict.fromkeys(source.path for source in in_use):
        sources = [source for source in in_use if source.path == path]
        try:
            if sources[0].is_dicom:
                image = segmented_series(case, path, scans)
                _require_unmoved(path, image, ChannelRegistration(case, root, grid.path))
                if scans:
                    masks = _read_dicom_file(sources, scans[case.images.index(image)], grid)
                else:
                    masks = _read_dicom_file_2d(sources, image)
            elif sources[0].coding == "boxes":
                masks = [_box_masks(source, shape) for source in sources]
            elif sources[0].is_correction:
                masks, ignored_part = _read_correction(sources, grid)
                ignored_parts.append(ignored_part)
            else:
                masks, ignored_part = _read_label_file(sources, case.legend, grid)
                ignored_parts.append(ignored_part)
        except Dropped as fault:
            case = case.without_file(path, fault)
            continue
        for source, source_parts in zip(sources, masks, strict=True):
            if case.legend.object_kind == "instances" and not source.is_numbered:
                source_parts = split_components(Mask.merge(shape, source_parts))
            parts[source.structure, source.reader] += source_parts

    # One part of a mask isn't the mask.
    by_structure = {
        structure.name: {
            reader: Mask.merge(shape, parts[structure.name, reader])
            for reader in case.legend.readers
            if (structure.name, reader) in parts and not case.is_unusable(reader, structure.name)
        }
        for structure in case.legend.structures
    }
    if not any(by_structure.values()):
        replace(case, masks=()).require_a_usable_mask()
    if case.field_of_view:
        ignored_parts.append(_outside(case.field_of_view, grid))
    ignored = Mask.merge(shape, ignored_parts)
    case_masks = CaseMasks(
        geometry=grid.geometry,
        by_structure=by_structure,
        ignored=ignored.to_array() if ignored.num_voxels else None,
        file_format=_file_format(case.masks[0]) if case.masks else "",
        scan=grid.scan,
        unusable=case.unusable,
        instances=_instances(parts, by_structure) if case.legend.object_kind else {},
    )
    if case.skips_slices or case.legend.has_skipped_slices:
        return _with_skipped_slices_ignored(case_masks, case)
    return case_masks


def known_labels(legend: Legend) -> set[int]:
    """Return all values that a legend gives a meaning."""
    values = {value for structure in legend.structures for value in structure.values}
    return values | {*legend.background, *legend.ignored}


def require_known_labels(path: str, labels: Sequence[int], legend: Legend) -> None:
    """Raise `Dropped` if a legend doesn't explain all labels of a file."""
    known = known_labels(legend)
    if unknown := [format_label(label) for label in labels if label not in known]:
        names = ", ".join(structure.name for structure in legend.structures)
        listed = ", ".join(unknown[:_MAX_NAMED_LABELS])
        expected = ", ".join(map(format_label, sorted(known)))
        raise Dropped(
            "unknown labels",
            f"the mask {path} has the labels [{listed}], but the known labels are [{expected}] "
            f"({names})",
        )


def _sources_in_use(case: FolderCase) -> list[MaskSource]:
    corrected = {(mask.reader, mask.structure) for mask in case.masks if mask.is_correction}
    return [
        mask
        for mask in case.masks
        if mask.is_correction or (mask.reader, mask.structure) not in corrected
    ]


def _read_correction(
    sources: Sequence[MaskSource], grid: CaseGrid
) -> tuple[list[list[Mask]], Mask]:
    """Do `_read_label_file` for a file whose labels have nothing to do with the legend's."""
    layers, _ = labels_on_grid(read_labels(sources[0]), sources[0].path, grid)
    segments = {
        (layer, label): mask
        for layer, labels in enumerate(layers)
        for label, mask in split_labels(labels, {0}).items()
    }
    keys = ([(source.layer, label) for label in source.values or ()] for source in sources)
    masks = [[segments[key] for key in each if key in segments] for each in keys]
    ignored = compress(masks, (source.structure == IGNORED_SEGMENT for source in sources))
    return masks, Mask.merge(grid.geometry.shape, chain.from_iterable(ignored))


def _instances(
    parts: Mapping[tuple[str, str], Sequence[Mask]], by_structure: Mapping[str, Collection[str]]
) -> dict[str, list[Instance]]:
    """Return each reader's objects, which are the parts of their masks."""
    instances: dict[str, list[Instance]] = {}
    for structure, readers in by_structure.items():
        for reader in readers:
            masks = (mask for mask in parts[structure, reader] if mask.num_voxels)
            instances.setdefault(reader, []).extend(Instance(mask, structure) for mask in masks)
    return instances


def _with_skipped_slices_ignored(masks: CaseMasks, case: FolderCase) -> CaseMasks:
    ignored = masks.ignored
    drawn = masks.as_drawn()
    slices = uneven_slices(masks.scan)
    for reader in {source.reader for source in case.masks if not source.is_model}:
        structures = drawn.structures_of(reader)
        skipped = skipped_in_structures(structures)
        if skipped := skipped or outside_key_slices(structures, drawn.geometry.spacing_mm):
            skipped = skipped.on_slices(slices.nearest) if slices else skipped
            ignored = skipped.to_array() if ignored is None else ignored | skipped.to_array()
    return replace(masks, ignored=ignored)


def _in_units_of(legend: Legend, scans: Sequence[Scan]) -> list[Scan]:
    in_suv = {number for number, channel in enumerate(legend.channels) if channel.is_suv}
    return [
        scan.in_suv() if scan.is_pet and number in in_suv else scan
        for number, scan in enumerate(scans)
    ]


def _in_colour_if_expected(values: Array, legend: Legend) -> Array:
    if len(values) == 1 and tuple(channel.name for channel in legend.channels) == COLOURS:
        return values.repeat(len(COLOURS), axis=0)
    return values


def _read_mask_header(path: str) -> Geometry:
    return (
        read_labels(MaskSource(path)).geometry if has_outlines(path) else read_usable_geometry(path)
    )


def _filled(series: WholeSeries) -> Array:
    """Return a series' values (z, y, x), with the lowest of them in its gaps and its padding."""
    if series.coverage.all() or not series.coverage.any():
        return series.values
    return np.where(series.coverage, series.values, series.values[series.coverage].min())


def _require_unmoved(path: str, image: str, registration: ChannelRegistration) -> None:
    if registration.moves(image):
        detail = (
            f"{path} was drawn in another frame of reference than the case's first mask; move it "
            "to that mask's series with quorum register --method rigid"
        )
        raise Dropped("other position", detail)


def _read_dicom_file(sources: Sequence[MaskSource], scan: Scan, grid: CaseGrid) -> list[list[Mask]]:
    """Return for each source in one file its segments, read on their own series `scan`."""
    path = sources[0].path
    numbers = {number for source in sources for number in source.values or ()}
    segments = read_segments(Path(path), scan, numbers)
    if scan is not grid.scan:
        geometry = even_geometry(scan, series_slices(scan))
        for number, mask in segments.items():
            layers = mask.to_array().astype(np.uint8)[None]
            resampled = resample_labels(layers, geometry, grid.geometry, 0, path, grid)
            segments[number] = Mask.of(resampled[0] > 0)
    return [[segments[number] for number in source.values or ()] for source in sources]


def _read_dicom_file_2d(sources: Sequence[MaskSource], image: str) -> list[list[Mask]]:
    numbers = {number for source in sources for number in source.values or ()}
    segments = read_segments_2d(Path(sources[0].path), _frame_2d(image), numbers)
    return [[segments[number] for number in source.values or ()] for source in sources]


def _frame_2d(image: str) -> SliceHeader:
    try:
        frames, _ = read_header_2d(Path(image))
    except BadFile as error:
        raise Dropped(error.reason, f"{image}: {error.detail}") from error
    return frames[0]


def _box_masks(source: MaskSource, shape: tuple[int, ...]) -> list[Mask]:
    return [Mask.filled(shape, [slice(*ends) for ends in box]) for box in source.boxes]


def _outside(field_of_view: str, grid: CaseGrid) -> Mask:
    """Return the voxels where a field of view has less than half of its highest value."""
    values, geometry = read_usable_image(field_of_view)
    inside = LabelFile((values[:1] > values.max() / 2).astype(np.uint8), geometry)
    layers, _ = labels_on_grid(inside, field_of_view, grid, 0)
    return Mask.of(layers[0] == 0)


def _read_label_file(
    sources: Sequence[MaskSource], legend: Legend, grid: CaseGrid
) -> tuple[list[list[Mask]], Mask]:
    """Return for each source in one file a mask per label or object; and the ignored voxels."""
    first = sources[0]
    used_labels = {label for source in sources for label in source.values or ()}
    file = read_labels(first, known_labels(legend) | used_labels, grid.geometry.shape)
    layers, _ = labels_on_grid(file, first.path, grid, legend.background[0])
    # A further background label of the readers may be the foreground of a model's binary mask.
    background = legend.background[:1] if first.is_model else legend.background
    by_label = [split_labels(layer, set(background) - used_labels) for layer in layers]
    ignored = set() if first.is_model else {*legend.ignored, *file.ignored}
    if first.segment:
        # A segment's name counts, whatever its number. Quorum's own segmentations leave no gaps.
        ignored -= used_labels | ({0} if file.covered and file.is_segmentation else set())
    has_listed_labels = all(source.values is not None for source in sources)
    if has_listed_labels and not (file.segments or first.segment or first.is_model):
        require_known_labels(first.path, sorted(by_label[0].keys() - used_labels), legend)

    def select(layer: int, labels: Collection[int]) -> list[Mask]:
        mask_of = by_label[layer] if layer < len(by_label) else {}
        return [mask_of[label] for label in sorted(labels) if label in mask_of]

    masks = []
    for source in sources:
        labels = by_label[0].keys() - ignored if source.values is None else source.values
        masks.append(select(source.layer, labels))
    unknown = select(0, ignored)
    for name, layer, label in file.segments:
        unknown += select(layer, [label]) if name == IGNORED_SEGMENT and not first.is_model else []
    return masks, Mask.merge(grid.geometry.shape, unknown)


def split_labels(labels: Array, background: Collection[int]) -> dict[int, Mask]:
    """Return the mask of each label in a map (z, y, x), without an array of its size for each."""
    present = distinct_values(labels)
    values = [value for value in present.tolist() if value not in background]
    if len(values) <= 1:
        return {value: Mask.of(labels == value) for value in values}
    if values[0] > 0 and values[-1] < _MAX_LISTED_LABEL:
        boxes = dict(enumerate(scipy.ndimage.find_objects(labels, values[-1]), start=1))
    else:
        ranks = np.searchsorted(present, labels) + 1
        boxes = dict(zip(present.tolist(), scipy.ndimage.find_objects(ranks), strict=True))
    return {
        value: Mask(labels.shape, boxes[value], labels[boxes[value]] == value) for value in values
    }


def _file_format(source: MaskSource) -> str:
    if source.is_dicom:
        return source.coding
    if has_outlines(source.path):
        return ".png"
    is_slicers = source.path.lower().endswith(SLICER_SUFFIX)
    return SLICER_SUFFIX if is_slicers else image_suffix(Path(source.path))
