"""Pictures of a finding, for reports: JPEG files in the lung window."""

import io

import numpy as np
from numpy.typing import ArrayLike
from PIL import Image, ImageDraw, ImageFont
from scipy import ndimage

from quorum.core.arrays import Array, BoolArray
from quorum.core.logs import LOG
from quorum.images.geometry import Geometry, cube_geometry
from quorum.images.resampling import resample_all
from quorum.images.scans import Scan
from quorum_ct_reader.findings import Finding
from quorum_ct_reader.measurements.calipers import PLANES, Plane, place_calipers
from quorum_ct_reader.measurements.size import MeasuredNodule
from quorum_ct_reader.outputs.scan_planes import read_plane

PANEL_PX = 256
"""The side of each square panel."""
LUNG_WINDOW_HU = (-1350, 150)
"""The values that are black and white."""

_NUM_PANELS = 3
_MAX_OVERVIEW_MM = 360.0
_MIN_CLOSE_UP_MM = 48.0
_CLOSE_UP_PER_LONG_AXIS = 2.0
_SCALE_BAR_MM = 10
_MARGIN_PX = 8
_FONT_PX = 17
_ORANGE = (255, 150, 0)
_CYAN = (0, 220, 255)
_LINE_PX = 2
_JPEG_QUALITY = 85


def key_image(scan: Scan, finding: Finding) -> bytes:
    """Return a JPEG of three panels in a row: a finding's axial slice, and two close-ups.

    The close-ups are axial, and coronal or sagittal, with the outline of the mask and a scale bar.
    One of them is the section in which the finding was measured, with the calipers. If drawing
    fails, the result is a black picture with a notice, so that the report is still written.
    """
    try:
        return _as_jpeg(_panels_in_a_row(scan, finding))
    except Exception as error:
        LOG.warning(
            "the report will show no picture of finding %s, because it can't be made; the cause is "
            "%r",
            finding.rank,
            error,
        )
        blank = Image.new("RGB", (_NUM_PANELS * PANEL_PX, PANEL_PX))
        _write(blank, "No picture could be made.", (_MARGIN_PX, _MARGIN_PX), anchor="lt")
        return _as_jpeg(blank)


def close_up_image(scan: Scan, center_lps_mm: ArrayLike, side_mm: float, caption: str) -> bytes:
    """Return a JPEG of one panel: the axial square around a point, with a scale bar."""
    panel = _close_up(scan, center_lps_mm, side_mm, "axial", nodule=None)
    _write(panel, caption, (PANEL_PX - _MARGIN_PX, _MARGIN_PX), anchor="rt")
    return _as_jpeg(panel)


def overview_image(scan: Scan, center_lps_mm: ArrayLike) -> bytes:
    """Return a JPEG of one panel: the coronal plane around a point, for a scan without findings."""
    panel = _draw_scan(scan, _plane_grid(scan, center_lps_mm, _MAX_OVERVIEW_MM, "coronal"))
    _label_sides(panel, scan)
    return _as_jpeg(panel)


def close_up_side_mm(finding: Finding) -> float:
    """Return the side of the square that a finding's close-ups show."""
    long_axis_mm = finding.segmentation.measurements.long_axis_mm if finding.segmentation else 0
    return max(_MIN_CLOSE_UP_MM, _CLOSE_UP_PER_LONG_AXIS * long_axis_mm)


def _panels_in_a_row(scan: Scan, finding: Finding) -> Image.Image:
    """Return the picture that `key_image` describes."""
    center = finding.center_lps_mm
    side_mm = close_up_side_mm(finding)
    nodule = finding.segmentation
    measured_plane = nodule.measurements.plane if nodule else None
    planes: list[Plane] = ["axial", "sagittal" if measured_plane == "sagittal" else "coronal"]
    panels = [_overview(scan, center, ring_mm=side_mm / 2)]
    for plane in planes:
        if nodule and plane == measured_plane:
            panels.append(_measured_close_up(scan, nodule, side_mm))
        else:
            panels.append(_close_up(scan, center, side_mm, plane, nodule))
    row = Image.new("RGB", (_NUM_PANELS * PANEL_PX, PANEL_PX))
    for index, panel in enumerate(panels):
        row.paste(panel, (index * PANEL_PX, 0))
    return row


def _overview(scan: Scan, point_lps_mm: ArrayLike, ring_mm: float) -> Image.Image:
    """Return the axial slice through a point, with a ring of this radius around the point."""
    geometry = scan.geometry
    slice_index = geometry.lps_to_index(point_lps_mm)[0]
    _, num_rows, num_columns = geometry.shape
    middle_lps_mm = geometry.index_to_lps((slice_index, num_rows / 2, num_columns / 2))
    side_mm = min(num_columns * geometry.spacing_mm[2], _MAX_OVERVIEW_MM)
    # A patient who lies off centre must not lose the finding at the picture's edge.
    reach_mm = np.abs(np.asarray(point_lps_mm) - middle_lps_mm).max() + ring_mm
    grid = _plane_grid(scan, middle_lps_mm, max(side_mm, 2 * reach_mm), "axial")

    panel = _draw_scan(scan, grid)
    _, row, column = grid.lps_to_index(point_lps_mm)
    ImageDraw.Draw(panel).circle(
        (column, row), ring_mm / grid.spacing_mm[2], outline=_ORANGE, width=_LINE_PX
    )
    _label_sides(panel, scan)
    return panel


def _close_up(
    scan: Scan,
    center_lps_mm: ArrayLike,
    side_mm: float,
    plane: Plane,
    nodule: MeasuredNodule | None,
) -> Image.Image:
    """Return a square panel around a point, with a scale bar and the nodule's outline, if any."""
    grid = _plane_grid(scan, center_lps_mm, side_mm, plane)
    panel = _draw_scan(scan, grid)
    if nodule:
        panel.paste(_ORANGE, mask=Image.fromarray(_outline(nodule, grid)))
    _write(panel, plane, (_MARGIN_PX, _MARGIN_PX), anchor="lt")
    bar_end_px = _MARGIN_PX + _SCALE_BAR_MM / grid.spacing_mm[2]
    bottom_px = PANEL_PX - _MARGIN_PX
    ImageDraw.Draw(panel).line([(_MARGIN_PX, bottom_px), (bar_end_px, bottom_px)], "white", width=2)
    _write(panel, f"{_SCALE_BAR_MM} mm", (_MARGIN_PX, bottom_px - _MARGIN_PX / 2), anchor="lb")
    return panel


def _measured_close_up(scan: Scan, nodule: MeasuredNodule, side_mm: float) -> Image.Image:
    """Return the section in which a nodule was measured, with the calipers and their lengths."""
    measurements = nodule.measurements
    plane = measurements.plane
    calipers = place_calipers(nodule.mask, nodule.geometry.spacing_mm, plane)
    long_lps_mm, short_lps_mm = (
        [nodule.geometry.index_to_lps(end_mm / nodule.voxel_mm) for end_mm in caliper]
        for caliper in calipers
    )
    center_lps_mm = np.mean(long_lps_mm, axis=0)
    panel = _close_up(scan, center_lps_mm, side_mm, plane, nodule)
    grid = _plane_grid(scan, center_lps_mm, side_mm, plane)
    for ends_lps_mm in (long_lps_mm, short_lps_mm):
        ends_px = [_pixel_at(end, grid, plane) for end in ends_lps_mm]
        ImageDraw.Draw(panel).line(ends_px, _CYAN, width=_LINE_PX)
    lengths = f"{measurements.long_axis_mm:.1f} x {measurements.short_axis_mm:.1f} mm"
    _write(panel, lengths, (PANEL_PX - _MARGIN_PX, _MARGIN_PX), anchor="rt")
    return panel


def _pixel_at(point_lps_mm: ArrayLike, grid: Geometry, plane: Plane) -> tuple[float, float]:
    """Return a point's column and row in a panel, as `_as_pixels` arranges it."""
    row, column = np.delete(grid.lps_to_index(point_lps_mm), PLANES.index(plane)).tolist()
    return column, row if plane == "axial" else PANEL_PX - 1 - row


def _plane_grid(scan: Scan, center_lps_mm: ArrayLike, side_mm: float, plane: Plane) -> Geometry:
    """Return a panel's pixels as a grid that is one voxel thick."""
    shape = [1 if axis == plane else PANEL_PX for axis in PLANES]
    return cube_geometry(scan.geometry, center_lps_mm, shape=shape, spacing_mm=side_mm / PANEL_PX)


def _as_pixels(values: Array) -> Array:
    """Return values (z, y, x) on a `_plane_grid` as (rows, columns), with the head at the top."""
    return values[::-1].reshape(PANEL_PX, PANEL_PX)


def _draw_scan(scan: Scan, grid: Geometry) -> Image.Image:
    """Return the scan on a panel's grid, in the lung window; black where the scan has no data."""
    grey = np.interp(read_plane(scan, grid).values[0], LUNG_WINDOW_HU, (0, 255))
    return Image.fromarray(_as_pixels(grey).astype(np.uint8)).convert("RGB")


def _outline(nodule: MeasuredNodule, grid: Geometry) -> BoolArray:
    """Return the pixels (rows, columns) just outside a nodule's mask."""
    # Resampling repeats an array's ends, so they must be empty.
    padded = np.pad(nodule.mask, 1)
    padded_geometry = nodule.geometry.continued((-1, -1, -1), padded.shape)
    is_inside = _as_pixels(resample_all(padded, padded_geometry, grid)) >= 0.5
    outline: BoolArray = ndimage.binary_dilation(is_inside, iterations=_LINE_PX) & ~is_inside
    return outline


def _label_sides(panel: Image.Image, scan: Scan) -> None:
    if not scan.is_side_known:
        return
    _write(panel, "R", (_MARGIN_PX, _MARGIN_PX), anchor="lt")
    _write(panel, "L", (PANEL_PX - _MARGIN_PX, _MARGIN_PX), anchor="rt")


def _write(panel: Image.Image, text: str, position_px: tuple[float, float], anchor: str) -> None:
    font = ImageFont.load_default(_FONT_PX)
    draw = ImageDraw.Draw(panel)
    draw.text(position_px, text, "white", font, anchor, stroke_width=1, stroke_fill="black")


def _as_jpeg(image: Image.Image) -> bytes:
    file = io.BytesIO()
    image.save(file, "JPEG", quality=_JPEG_QUALITY, subsampling=0)
    return file.getvalue()
