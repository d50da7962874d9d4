"""Put a case's files on one grid: masks by their world coordinates, channels by interpolation."""

import itertools
from collections.abc import Mapping
from typing import Literal, NamedTuple, TypeAlias

import numpy as np

from quorum.cases.label_files import LabelFile
from quorum.cases.outlines import has_outlines
from quorum.cases.slicer_files import grid_in_slicer
from quorum.core.arrays import Array, FloatArray, IntArray, paste
from quorum.core.errors import Dropped
from quorum.images.geometry import Geometry, flip_array
from quorum.images.image_files import as_itk
from quorum.images.itk import import_itk
from quorum.images.limits import MAX_VALUES
from quorum.images.nifti_forms import are_alike
from quorum.images.resampling import average_to_voxel_size
from quorum.images.scans import Scan
from quorum.images.suffixes import NRRD_SUFFIXES, RASTER_SUFFIXES, SLICER_SUFFIX
from quorum.images.usable_files import require_same_grid
from quorum.images.whole_series import acquired_geometry, axial_array, axial_geometry, series_slices

Placement: TypeAlias = Literal["as stored", "rounded header", "cropped", "resampled"]
"""How a mask came onto its case's grid. Only `resampled` changes its shape."""

# ASSUME: images of one examination belong together if they share at least half of the first one's
# volume; those of another part of the body share nothing.
_MIN_SHARED_VOLUME = 0.5
# ASSUME: rounding moves a header's origin by at most half a voxel, and changes its steps by at most
# 2 %, as from 0.333 to 0.33. Less than a hundredth of a voxel isn't worth a word (choice).
_MAX_ROUNDING_VOX = 0.501
_MAX_STEP_ERROR = 0.02
_NEGLIGIBLE_VOX = 0.01
# ASSUME: a crop's voxels are within a tenth of a voxel of its image's. A mask that lacks only
# a slice or two wasn't cropped on purpose (choice).
_MAX_LATTICE_ERROR_VOX = 0.1
_MAX_LOST_SLICES = 2
# ASSUME: a resampled grid covers its image to within one and a half of the coarser voxels, and at
# most a twentieth of what a mask marks is outside its image (choice).
_MAX_BORDER_ERROR_VOX = 1.5
_MAX_SHARE_OUTSIDE = 0.05


class CaseGrid(NamedTuple):
    """The grid on which a case's masks are compared.

    Attributes:
        path: The file or series that defines it.
        stored: The geometry of that file.
        geometry: The same or, if the file is a cropped mask, continued to hold the other masks.
        scan: The series, if it is one. Both geometries are then those of its `series_slices`.
        in_file: If the user has stated a spacing for the file, its geometry without that.
    """

    path: str
    stored: Geometry
    geometry: Geometry
    scan: Scan | None = None
    in_file: Geometry | None = None

    @property
    def as_acquired(self) -> Geometry:
        """The geometry to plan by. Unlike `geometry`, it never divides a series' steps."""
        return acquired_geometry(self.scan) if self.scan else self.geometry


def to_canonical(array: Array, geometry: Geometry) -> Array:
    """Return a view of an array (.., z, y, x) whose axes run towards +z, +y and +x of LPS."""
    return flip_array(axial_array(array, geometry), axial_geometry(geometry).canonical_flips())


def from_canonical(array: Array, geometry: Geometry) -> Array:
    """Undo `to_canonical`."""
    axial = flip_array(array, axial_geometry(geometry).canonical_flips())
    return np.moveaxis(axial, [-3, -2, -1], [axis - 3 for axis in geometry.axial_order()])


def labels_on_grid(
    file: LabelFile, path: str, grid: CaseGrid, background: int = 0
) -> tuple[Array, Placement]:
    """Return a mask's layers (layer, z, y, x) on its case's grid, and how they came there.

    Its axes may be stored in any order and direction. Another spacing is resampled to the nearest
    voxel. Where it doesn't reach, the result is `background`.

    Raises:
        Dropped: If its header is implausible, or it marks much outside the grid.
    """
    layers, geometry = file.layers, by_same_form(file.geometry, grid.stored)
    placement: Placement = "as stored"
    background = 0 if file.is_segmentation else background
    if path.lower().endswith(SLICER_SUFFIX) and geometry.shape == (1, 1, 1) and not layers.any():
        # This is how 3D Slicer saves segments that are all empty. The header means nothing.
        return np.zeros((len(layers), *grid.geometry.shape), layers.dtype), placement
    if grid.scan and _is_on_stored_slices(geometry, grid.scan, grid.geometry):
        stored = from_canonical(to_canonical(layers, geometry), grid.geometry)
        return _from_stored_slices(stored, grid.scan, background), placement
    if (start := _start_on_raster(path, geometry, grid)) is not None:
        return _pasted(layers, start, grid.geometry.shape, background, path, grid), "cropped"
    if _is_stored_alike(path, geometry, grid):
        if geometry.shape == grid.geometry.shape:
            return layers, placement
        geometry = grid.stored
    else:
        placement = _find_placement(path, geometry, grid)
    layers, source = to_canonical(layers, geometry), _canonical(geometry)
    if placement in ("as stored", "rounded header"):
        source = _canonical(grid.stored)

    target = _canonical(grid.geometry)
    if placement == "resampled":
        layers = resample_labels(layers, source, target, background, path, grid)
    elif placement == "cropped" or source.shape != target.shape:
        start = np.rint(_corners(source, target)[0]).astype(int)
        layers = _pasted(layers, start, target.shape, background, path, grid)
    return from_canonical(layers, grid.geometry), placement


def resample_labels(
    layers: Array, source: Geometry, target: Geometry, background: int, path: str, grid: CaseGrid
) -> Array:
    """Return the layers (layer, z, y, x) of the mask `path` at the nearest voxels of `target`.

    `target` is the geometry of `grid`, with its axes in any order.

    Raises:
        Dropped: If they mark much outside the grid.
    """
    is_covered = _resample(np.ones(target.shape, np.uint8), target, source, 0)
    _require_inside(layers, layers[:, is_covered > 0], background, path, grid)
    return np.stack([_resample(layer, source, target, background) for layer in layers])


def enclosing_grid(path: str, headers: Mapping[str, Geometry]) -> CaseGrid:
    """Return the grid of the mask `path`, continued until it holds the crops among all masks."""
    first = headers[path]
    grid = CaseGrid(path, first, first)
    crops = [geometry for other, geometry in headers.items() if _is_crop(other, geometry, grid)]
    if not crops:
        return grid
    indices = np.rint(np.vstack([_corners(mask, first) for mask in (first, *crops)])).astype(int)
    shape = np.ptp(indices, axis=0) + 1
    if np.prod(shape, dtype=float) > MAX_VALUES:
        return grid
    return grid._replace(geometry=first.continued(indices.min(axis=0), shape))


def channels_on_grid(
    values: Array,
    geometry: Geometry,
    path: str,
    grid: Geometry,
    grid_path: str,
    *,
    is_aligned: bool,
) -> tuple[Array, float]:
    """Return a file's channels (channel, z, y, x) on another's grid, and the share that they cover.

    If the grids differ, as with PET and CT, they are averaged over larger voxels, and interpolated
    linearly onto smaller ones. Where they don't reach, they have their lowest value. If a frame of
    reference shows that the file `is_aligned` with the grid, it may be far smaller: a CT's field of
    view is often less than half of its PET's.

    Raises:
        Dropped: If they show another region, or are 2D images of another size.
    """
    geometry = by_same_form(geometry, grid)
    if geometry is grid:
        return values, 1.0
    try:
        require_same_grid(path, geometry, f"its image {grid_path}", grid)
    except Dropped:
        if not geometry.has_spacing:
            raise
        channels, shares = zip(
            *(_interpolate(channel, geometry, grid) for channel in values), strict=True
        )
        share = min(shares)
        max_share = min(1, _volume_mm3(geometry) / _volume_mm3(grid)) if is_aligned else 1
        if share < _MIN_SHARED_VOLUME * max_share:
            detail = (
                f"the image's channels share only {share:.0%} of the first one's volume, so they "
                "don't seem to show the same region; if they do, set `register: rigid`"
            )
            raise Dropped("channels apart", detail) from None
        return np.stack(channels), share
    return values, 1.0


def by_same_form(geometry: Geometry, image: Geometry) -> Geometry:
    """Return a file's geometry by the NIfTI form that counts for its image.

    If an image's qform and sform disagree, the program that made a mask for it may have kept only
    the other one. By its own header, that mask would lie elsewhere, or be mirrored.
    """
    if geometry.shape == image.shape and _share_an_sform(geometry, image):
        return image
    rival = image.nifti.rival if image.nifti else None
    if rival is None or (start := _start_in(geometry, rival)) is None:
        return geometry
    if geometry.shape == image.shape and not start.any():
        return image
    fits_as_it_is = _start_in(geometry, image.affine) is not None
    return geometry if fits_as_it_is else image.continued(start, geometry.shape)


def _is_on_stored_slices(geometry: Geometry, scan: Scan, grid: Geometry) -> bool:
    """Return whether a mask has a plane for each file of a series that is uneven or tilted.

    Its header can't express such slices, so only its size and one corner are compared.
    """
    first = scan.first_row
    shape = (len(scan.rows), first["num_rows"], first["num_columns"])
    stored = Geometry.regular(shape, grid.spacing_mm, direction=grid.direction)
    is_regular = scan.geometry.axes[0].is_even and shape == grid.shape
    if is_regular or _canonical(geometry).shape != _canonical(stored).shape:
        return False
    ends = [geometry.lps_to_index(each) for each in scan.rows["position_lps_mm"].iloc[[0, -1]]]
    errors_vox = np.abs(_corners(geometry, geometry)[:, None] - ends).max(axis=-1)
    return bool(errors_vox.min() <= _MAX_ROUNDING_VOX)


def _from_stored_slices(layers: Array, scan: Scan, background: int) -> Array:
    """Return labels (layer, z, y, x) of a series' files upright, on its `series_slices`."""
    slices = series_slices(scan)
    raster = scan.raster
    shifts_px = np.rint(raster.shifts_px(slices.stored.centers_mm)).astype(int)
    shape = (len(layers), *scan.geometry.shape[1:])
    upright = [
        paste(layers[:, index], (0, down - raster.row0, right - raster.column0), shape, background)
        for index, (down, right) in enumerate(shifts_px)
    ]
    even = np.stack([upright[index] for index in slices.nearest], axis=1)
    even[:, ~slices.is_covered] = background
    return even


def _start_on_raster(path: str, geometry: Geometry, grid: CaseGrid) -> IntArray | None:
    """Return where a segmentation that 3D Slicer has cropped starts on an image such as a PNG."""
    is_on_raster = path.lower().endswith(SLICER_SUFFIX) and _has_no_position(grid.path)
    if not is_on_raster or geometry.shape == grid.stored.shape:
        return None
    shown = grid_in_slicer(grid.path, grid.in_file or grid.stored)
    start: IntArray = np.rint(_corners(geometry, shown)[0]).astype(int)
    return start if _is_on_lattice(geometry, shown) else None


def _pasted(
    layers: Array,
    start: IntArray,
    shape: tuple[int, ...],
    background: int,
    path: str,
    grid: CaseGrid,
) -> Array:
    pasted = np.stack([paste(layer, start, shape, background) for layer in layers])
    _require_inside(layers, pasted, background, path, grid)
    return pasted


def _is_stored_alike(path: str, geometry: Geometry, grid: CaseGrid) -> bool:
    """Return whether a mask matches its grid voxel for voxel."""
    if geometry.shape != grid.stored.shape:
        return False
    if _has_no_position(path) or _has_no_position(grid.path):
        return True
    # A NIfTI header rounds its numbers to 32 bits.
    if grid.in_file and np.allclose(geometry.affine, grid.in_file.affine, rtol=1e-6, atol=1e-12):
        return True
    return _are_identical(geometry, grid.stored) or _differ_in_unit(path, geometry, grid)


def _differ_in_unit(path: str, geometry: Geometry, grid: CaseGrid) -> bool:
    """Return whether two headers have the same numbers. ITK copies these without an NRRD's unit."""
    if not any(each.lower().endswith(NRRD_SUFFIXES) for each in (path, grid.path)):
        return False
    factors = 10 ** np.rint(np.log10(np.divide(geometry.spacing_mm, grid.stored.spacing_mm)))
    rescaled = grid.stored.affine * np.append(factors[::-1], factors[-1])
    return bool(np.abs(np.log10(factors)).max() >= 3) and are_alike(geometry.affine, rescaled)


def _are_identical(geometry: Geometry, other: Geometry) -> bool:
    """Return whether two headers are the very same, as most are. That is quick to tell."""
    pairs = zip(geometry.axes, other.axes, strict=True)
    return (
        all(np.array_equal(axis.centers_mm, other_axis.centers_mm) for axis, other_axis in pairs)
        and np.array_equal(geometry.origin_lps_mm, other.origin_lps_mm)
        and np.array_equal(geometry.direction, other.direction)
    )


def _find_placement(path: str, geometry: Geometry, grid: CaseGrid) -> Placement:
    """Return how a mask's header relates to its grid's; raises `Dropped` if it is implausible."""
    if _are_identical(geometry, grid.stored):
        return "as stored"
    source, target = _canonical(geometry), _canonical(grid.stored)
    is_segmentation = path.lower().endswith(SLICER_SUFFIX)
    if _has_no_position(path) or _has_no_position(grid.path):
        is_plausible = source.shape == target.shape
        placement: Placement = "as stored"
    elif source.shape == target.shape and _is_rounded(geometry, target):
        shifts = _corners(source, target) - _corners(target, target)
        return "rounded header" if np.abs(shifts).max() > _NEGLIGIBLE_VOX else "as stored"
    elif _is_on_lattice(source, target):
        # A mask that was resized or transposed, or lost a slice at either end, often gets a copy of
        # its image's header. One of its image's size that is elsewhere has lost its header.
        excess = np.abs(np.subtract(source.shape, target.shape))
        is_shortened = np.count_nonzero(excess) == 1 and excess.max() > _MAX_LOST_SLICES
        is_copied = _has_same_origin(geometry, grid.stored) and not is_shortened
        is_plausible = is_segmentation or (source.shape != target.shape and not is_copied)
        placement = "cropped"
    else:
        is_copied = _has_same_origin(geometry, grid.stored)
        is_lost = set(source.spacing_mm) == {1.0} and not geometry.index_to_lps((0, 0, 0)).any()
        is_plausible = source.shape != target.shape and (
            _covers(source, target) or not (is_copied or is_lost)
        )
        placement = "resampled"
    if not is_plausible:
        require_same_grid(path, source, f"its image {grid.path}", target, tolerance_vox=0)
    return placement


def _is_crop(path: str, geometry: Geometry, grid: CaseGrid) -> bool:
    try:
        return _find_placement(path, geometry, grid) == "cropped"
    except Dropped:
        return False


def _is_rounded(geometry: Geometry, target: Geometry) -> bool:
    """Return whether a header of the same size as a canonical grid differs only by rounding."""
    source = _canonical(geometry)
    shift = target.lps_to_index(geometry.index_to_lps((0, 0, 0))) - _corners(target, target)
    step_errors = np.abs(_steps(source, target) - np.eye(3))[np.array(source.shape) > 1]
    is_near = np.abs(shift).max(axis=1).min() <= _MAX_ROUNDING_VOX
    return bool(is_near and (step_errors <= _MAX_STEP_ERROR).all())


def _is_on_lattice(source: Geometry, target: Geometry) -> bool:
    corners = _corners(source, target)
    expected = np.rint(corners[0]) + _corners(source, source)
    return bool(np.abs(corners - expected).max() <= _MAX_LATTICE_ERROR_VOX)


def _has_same_origin(geometry: Geometry, other: Geometry) -> bool:
    return bool(np.abs(_corners(geometry, other)[0]).max() <= _NEGLIGIBLE_VOX)


def _covers(source: Geometry, target: Geometry) -> bool:
    """Return whether two canonical grids have the same field of view."""
    errors_vox = np.abs(_corners(source, target) - _corners(target, target))
    coarser_vox = np.maximum(np.divide(source.spacing_mm, target.spacing_mm), 1)
    return bool((errors_vox <= _MAX_BORDER_ERROR_VOX * coarser_vox).all())


def _require_inside(layers: Array, kept: Array, background: int, path: str, grid: CaseGrid) -> None:
    num_marked = np.count_nonzero(layers != background)
    num_outside = num_marked - np.count_nonzero(kept != background)
    if num_outside > _MAX_SHARE_OUTSIDE * num_marked:
        detail = f"{num_outside / num_marked:.0%} of {path} is outside its image {grid.path}"
        raise Dropped("other position", detail)


def _canonical(geometry: Geometry) -> Geometry:
    return axial_geometry(geometry).canonical()


def _corners(geometry: Geometry, grid: Geometry) -> FloatArray:
    """Return the indices (8, 3) in a grid of a geometry's corner voxels, the first one first."""
    corners = itertools.product(*((0, length - 1) for length in geometry.shape))
    return np.array([grid.lps_to_index(geometry.index_to_lps(corner)) for corner in corners])


def _steps(geometry: Geometry, grid: Geometry) -> FloatArray:
    """Return a step along each of a geometry's axes, in voxels of a grid: (3, 3)."""
    indices = [grid.lps_to_index(geometry.index_to_lps(index)) for index in np.eye(3)]
    steps: FloatArray = np.array(indices) - _corners(geometry, grid)[0]
    return steps


def _resample(labels: Array, geometry: Geometry, grid: Geometry, outside: int) -> Array:
    reference = as_itk(np.zeros(grid.shape, np.uint8), grid)
    moving = as_itk(labels, geometry)
    sitk = import_itk()
    moved = sitk.Resample(moving, reference, sitk.Transform(), sitk.sitkNearestNeighbor, outside)
    resampled: Array = sitk.GetArrayFromImage(moved)
    return resampled


def _interpolate(channel: Array, geometry: Geometry, grid: Geometry) -> tuple[Array, float]:
    reference = as_itk(np.zeros(grid.shape, np.uint8), grid)
    moving = as_itk(*average_to_voxel_size(channel, geometry, grid))
    sitk = import_itk()
    resampled = sitk.Resample(moving, reference, sitk.Transform(), sitk.sitkLinear, np.nan)
    values: Array = sitk.GetArrayFromImage(resampled)
    shared_volume = float(np.isfinite(values).mean())
    return np.nan_to_num(values, nan=np.nanmin(channel)), shared_volume


def _volume_mm3(geometry: Geometry) -> float:
    return float(np.prod(np.multiply(geometry.shape, geometry.spacing_mm)))


def _has_no_position(path: str) -> bool:
    return path.lower().endswith(RASTER_SUFFIXES) or has_outlines(path)


def _share_an_sform(geometry: Geometry, other: Geometry) -> bool:
    """Return whether two files have the same sform, and it counts for at least one of them."""
    first, second = geometry.nifti, other.nifti
    if not (first and second) or first.sform is None or second.sform is None:
        return False
    return "sform" in (first.used, second.used) and np.allclose(first.sform, second.sform)


def _start_in(geometry: Geometry, affine: FloatArray) -> IntArray | None:
    """Return the index (z, y, x) at which a grid starts in an affine's, if it is a box of that."""
    steps_mm, origin_mm = affine[:, :3], affine[:, 3]
    start_xyz: IntArray = (
        np.linalg.solve(steps_mm, geometry.affine[:, 3] - origin_mm).round().astype(int)
    )
    box = np.column_stack([steps_mm, origin_mm + steps_mm @ start_xyz])
    return start_xyz[::-1] if are_alike(geometry.affine, box) else None
