"""Write the page that shows a scan and corrects its findings: empty, or as the report of a scan.

A page that is opened from a disk can't load files beside it, so everything is packed into it: the
modules of screening/page, the networks, what runs them, and in a report the scan.
"""

import base64
import functools
import json
import math
import re
import struct
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeAlias

import jinja2
import numpy as np
from isal import igzip
from markupsafe import Markup
from pydantic.alias_generators import to_camel
from pydicom.datadict import keyword_dict

from quorum import __version__
from quorum.chest.rating_scales import CATEGORIES, SCALE_ENDS
from quorum.core.data_kinds import label_of
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.npm import fetch_packages
from quorum.core.paths import PAGE, THEME
from quorum.images.geometry import Geometry, flip_array
from quorum.images.image_files import write_volume
from quorum.images.padding import OUTSIDE_HU
from quorum.images.scans import Scan
from quorum.images.series_masks import to_series
from quorum.images.whole_series import even_geometry, even_slices
from quorum.pages.formatting import format_number
from quorum.pages.templating import open_templates
from quorum.screening.caveats import KNOWN_MISSES
from quorum.screening.findings import Finding
from quorum.screening.guidelines.recommendations import read_guidelines
from quorum.screening.lungs.extent import Lungs
from quorum.screening.models.metadata import Metadata, WholeImageMetadata
from quorum.screening.models.network import Network
from quorum.screening.outputs.key_images import key_image, overview_image
from quorum.screening.outputs.page_bundle import bundle_script
from quorum.screening.outputs.page_constants import shared_constants
from quorum.screening.outputs.page_follow_up import close_ups, earlier_scan_files
from quorum.screening.outputs.timeline import timeline_rows
from quorum.screening.reading import ScanReading

_Row: TypeAlias = Mapping[str, Any]
"""A row of the table scan_findings."""

_SIDE_LABELS = {"left": "Left lung", "right": "Right lung", "unknown": "Unknown side"}
_STYLE_SHEETS = (
    THEME / "report.css",
    THEME / "charts.css",
    PAGE / "page.css",
)
_WORKERS = ("analysis_worker", "network_worker", "dicom_worker")
_LUNG_MARGIN_MM = 20.0
"""A report holds the scan up to this far around the lungs."""
_PRINTED_ROWS_PER_COLUMN = 1.5
"""In a grid of this shape, the pictures of dozens of findings fit on one page."""
_NIFTI_DIM_OFFSET = 40
_MAX_8_BIT_VALUE = 255
_MIN_WHOLE_PERCENT_RISK = 0.1
"""Lower risks are shown with one decimal."""


@dataclass(frozen=True)
class _DisplayWindow:
    """A range of values that the viewer shows from black to white."""

    label: str
    black: float
    white: float
    is_default: bool = False


def write_page(path: Path, networks: Sequence[Network[Metadata]]) -> None:
    """Write the page on which users open their own scans.

    Args:
        path: The HTML file to write.
        networks: Those for chest CTs, or one for whole images.

    Raises:
        InputError: If the page's libraries can't be downloaded.
    """
    libraries = _library_files("wasm", "webgpu", "dicom", "dcmjs", "fflate")
    context = _page_context(networks, networks, libraries)
    _render("index.html", context, path)


def write_report(path: Path, reading: ScanReading) -> None:
    """Write the page with a scan and its findings inside, and the findings in pictures and words.

    The page embeds the voxels around the lungs, of this scan and of the latest earlier one, if any.
    If what runs the networks in a browser can't be downloaded, the report says how to get it.
    """
    scan = reading.scan
    findings = reading.findings
    try:
        libraries = _library_files("wasm")
    except InputError as error:
        LOG.warning("a click in the report won't segment a nodule: %s", error)
        libraries = {}
    embedded_networks = reading.models.for_clicks().networks if libraries else []

    grid = even_geometry(scan).canonical()
    # `SavedSession` in screening/page/session.js
    session = {
        "name": re.sub(r"\.nii(\.gz)?$", "", scan.images_uid),
        "limits": list(reading.limitations),
        "findings": [_saved_finding(finding, grid) for finding in findings],
        "headers": _reference_headers(scan),
    }
    scan_files = {
        "scan.nii": _nifti_around_lungs(scan, reading.lungs),
        "session.json": json.dumps(session).encode(),
        **(earlier_scan_files(reading.follow_up) if reading.follow_up else {}),
    }

    rows = [finding.row for finding in findings]
    nodules = [row for row in rows if row["is_segmented"]]
    categorized = [row for row in nodules if row["lung_rads"]]
    context = {
        **_page_context(reading.models.networks, embedded_networks, libraries | scan_files),
        "can_segment": bool(libraries),
        "title": "1 finding listed" if len(rows) == 1 else f"{len(rows) or 'No'} findings listed",
        "reading": reading,
        "has_earlier_scan": reading.follow_up is not None,
        "num_earlier": len(reading.follow_up.scans.records) - 1 if reading.follow_up else 0,
        "num_printed_columns": max(1, math.ceil(math.sqrt(len(rows) / _PRINTED_ROWS_PER_COLUMN))),
        "findings": rows,
        "nodules": nodules,
        "categorized": categorized,
        "most_severe": max(categorized, key=_severity, default=None),
        "rated_nodules": [row for row in nodules if row["texture"]],
        "scale_ends": SCALE_ENDS,
        "category_names": list(CATEGORIES),
        "key_images": {finding.rank: key_image(scan, finding) for finding in findings},
        "overview_image": overview_image(scan, reading.lungs.center_lps_mm),
        "close_ups": close_ups(findings, reading.follow_up) if reading.follow_up else {},
        "side_labels": _SIDE_LABELS,
        "guidelines": read_guidelines(),
        "num_slices": scan.geometry.shape[0],
        "slice_spacing_mm": grid.spacing_mm[0],
    }
    _render("report.html", context, path)


def _render(template_name: str, context: Mapping[str, object], path: Path) -> None:
    _templates().get_template(template_name).stream(context).dump(str(path), "utf-8")


# Cached, because a worklist has a report per scan. Jinja reloads a template that has changed.
@functools.cache
def _templates() -> jinja2.Environment:
    templates = open_templates(PAGE, is_html=True)
    templates.filters["percent"] = lambda fraction: f"{format_number(100 * fraction, 0)} %"
    templates.filters["rating"] = _format_rating
    templates.filters["risk"] = _format_risk
    templates.filters["jpeg_url"] = _jpeg_url
    templates.filters["timeline_rows"] = lambda nodule: timeline_rows([nodule])
    return templates


def _format_rating(row: _Row, name: str) -> str:
    mean = row[f"rating_{name}"]
    spread = row[f"rating_{name}_spread"]
    return f"{format_number(mean, 1)} ± {format_number(spread, 1)}"


def _format_risk(row: _Row) -> str:
    """Return a finding's risk in percent: one number, or a range."""
    risks = (row["brock_risk_low"], row["brock_risk_high"])
    percents = [
        format_number(100 * risk, 1 if risk < _MIN_WHOLE_PERCENT_RISK else 0) for risk in risks
    ]
    distinct_percents = dict.fromkeys(percents)
    return " to ".join(distinct_percents) + " %"


def _jpeg_url(jpeg: bytes) -> str:
    return "data:image/jpeg;base64," + base64.b64encode(jpeg).decode()


def _library_files(*names: str) -> dict[str, bytes]:
    """Return the files of some libraries in page/packages.yaml, which are downloaded once."""
    paths = fetch_packages(PAGE / "packages.yaml", names)
    return {path.name: path.read_bytes() for path in paths}


def _in_camel_case(metadata: Metadata) -> dict[str, object]:
    """Return a model's entry of `MODELS` in page/constants.d.ts."""
    fields = metadata.model_dump(exclude={"known_nodules"})
    return {to_camel(name): value for name, value in fields.items()}


def _page_context(
    credited: Sequence[Network[Metadata]],
    embedded: Sequence[Network[Metadata]],
    other_files: Mapping[str, bytes],
) -> dict[str, object]:
    """Return the variables of page/index.html, which names some networks and runs the embedded."""
    models = [network.metadata for network in credited]
    whole_image_model = models[0] if isinstance(models[0], WholeImageMetadata) else None
    labels = [label_of(model.data_kind) for model in models]
    simulated_tag = next((label.tag for label in labels if label.is_simulated), "")
    networks = {to_camel(network.metadata.role): network for network in embedded}
    graphs = {f"{name}.onnx": network.path.read_bytes() for name, network in networks.items()}
    constants = shared_constants()
    constants["MODELS"] = {
        name: _in_camel_case(network.metadata) for name, network in networks.items()
    }
    constants["IS_TRAINED_ON_SIMULATIONS"] = bool(simulated_tag)
    workers = {f"{name}.js": bundle_script(name, constants).encode() for name in _WORKERS}
    files = {**graphs, **other_files, **workers}
    style = "".join(sheet.read_text(encoding="utf-8") for sheet in _STYLE_SHEETS)
    return {
        "version": __version__,
        "simulated_tag": simulated_tag,
        "has_earlier_scan": False,
        "is_for_nodules": whole_image_model is None,
        "known_misses": KNOWN_MISSES,
        "model_labels": [model.label for model in models],
        "display_windows": _display_windows(whole_image_model),
        "style": Markup(style),
        "script": Markup(bundle_script("main", constants)),
        "embedded_files": {name: _gzip_base64(content) for name, content in files.items()},
    }


def _gzip_base64(content: bytes) -> Markup:
    # ISA-L is several times faster than Python's gzip, and Base64 needs no escaping.
    return Markup(base64.b64encode(igzip.compress(content, compresslevel=1, mtime=0)).decode())


def _display_windows(whole_image_model: WholeImageMetadata | None) -> list[_DisplayWindow]:
    """Return the windows that the user can choose; without a default, the first is shown."""
    ct_windows = [
        _DisplayWindow("lung", -1350, 150),
        _DisplayWindow("soft tissue", -160, 240, is_default=whole_image_model is not None),
        _DisplayWindow("bone", -450, 1050),
    ]
    if whole_image_model is None:
        return ct_windows

    black, white = whole_image_model.window
    training_window = _DisplayWindow("the network’s", black, white)
    if whole_image_model.unit == "HU":
        return [*ct_windows, training_window]
    # Without a unit, 8-bit images keep their values, and all others were scaled to `full_scale`.
    # The upper end of the network's window tells which of the two it was trained on.
    highest = _MAX_8_BIT_VALUE if white == _MAX_8_BIT_VALUE else whole_image_model.full_scale
    return [_DisplayWindow("all values", 0, highest), training_window]


def _severity(row: _Row) -> tuple[str, float]:
    """Return the key that sorts findings by their highest possible category, then by diameter."""
    # An uncertain category reads like "3 or 4A", lowest first. Categories sort like their names.
    possible_categories = row["lung_rads"].split(" or ")
    return possible_categories[-1], row["diameter_mm"]


def _saved_finding(finding: Finding, grid: Geometry) -> dict[str, object]:
    """Return a finding with its masks on a grid: `SavedFinding` in screening/page/session.js."""
    saved: dict[str, object] = dict(finding.row)
    segmentation = finding.segmentation
    if segmentation is None:
        return saved
    for name, mask in {"mask": segmentation.mask, "tight": segmentation.tight}.items():
        if not mask.any():
            continue
        on_grid = to_series(mask, segmentation.geometry, grid)
        # For JSON, the mask becomes a string with one character per voxel, "0" or "1".
        digits = on_grid.mask.astype(np.uint8) + ord("0")
        saved[name] = {
            "start": [int(position) for position in on_grid.start],
            "shape": on_grid.mask.shape,
            "mask": digits.tobytes().decode(),
        }
    return saved


def _reference_headers(scan: Scan) -> list[dict[int, list[int]]]:
    """Return for each slice the attributes that a SEG refers to, as lists of bytes by tag.

    The list is empty unless the scan is DICOM with one file per slice.
    """
    if not scan.is_dicom or scan.rows["frame_index"].notna().any():
        return []
    series_uid = scan.images_uid
    headers = []
    for row in scan.rows.itertuples():
        # A report holds no name or ID of the patient.
        texts = {
            "StudyInstanceUID": scan.info.study_uid,
            "SeriesInstanceUID": series_uid,
            "FrameOfReferenceUID": scan.info.frame_of_reference_uid,
            "SOPClassUID": row.sop_class_uid,
            "SOPInstanceUID": row.sop_instance_uid,
            "ImagePositionPatient": "\\".join(f"{mm:.10g}" for mm in row.position_lps_mm),
        }
        headers.append({keyword_dict[name]: list(text.encode()) for name, text in texts.items()})
    return headers


def _nifti_around_lungs(scan: Scan, lungs: Lungs) -> bytes:
    """Return a scan as NIfTI, with padding in place of all that is far from the lungs."""
    geometry = even_geometry(scan)
    _, nearest_slices, is_covered = even_slices(scan)
    assert scan.voxels is not None, "the scan must be in memory"
    image = scan.voxels[nearest_slices]
    image[~is_covered] = OUTSIDE_HU
    image = flip_array(image, geometry.canonical_flips())
    grid = geometry.canonical()

    corners = [grid.lps_to_index(corner) for corner in lungs.box_lps_mm(_LUNG_MARGIN_MM)]
    first_voxel, last_voxel = np.rint(corners).clip(min=0).astype(int)
    # `swapaxes` returns a view, so this overwrites `image` on both sides of the lungs' box.
    for axis in range(3):
        slices_along_axis = image.swapaxes(0, axis)
        slices_along_axis[: first_voxel[axis]] = OUTSIDE_HU
        slices_along_axis[last_voxel[axis] + 1 :] = OUTSIDE_HU

    return b"".join([_nifti_header(grid), np.ascontiguousarray(image, np.int16).data])


def _nifti_header(grid: Geometry) -> bytes:
    """Return the header of an int16 volume. SimpleITK writes only to disk, so it gets one voxel."""
    voxel = np.zeros((1, 1, 1), np.int16)
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "voxel.nii")
        write_volume(path, voxel, grid)
        header = bytearray(path.read_bytes()[: -voxel.nbytes])
    struct.pack_into("4h", header, _NIFTI_DIM_OFFSET, voxel.ndim, *reversed(grid.shape))
    return bytes(header)
