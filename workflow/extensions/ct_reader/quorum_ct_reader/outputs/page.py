"""Write the report of a scan.

A page that is opened from a disk can't load files beside it, so everything is packed into it: the
pictures, the viewer's modules from quorum_ct_reader/page, and the scan.
"""

import base64
import functools
import math
from collections.abc import Mapping
from pathlib import Path
from typing import Any, TypeAlias

import jinja2
from isal import igzip
from markupsafe import Markup

from quorum import __version__
from quorum.chest.rating_scales import CATEGORIES, SCALE_ENDS
from quorum.core.data_kinds import label_of
from quorum.core.files import write_text
from quorum.pages.formatting import format_number
from quorum.pages.shared_folder import SHARED_FOLDER
from quorum.pages.templating import open_templates, read_style
from quorum_ct_reader.caveats import KNOWN_MISSES
from quorum_ct_reader.guidelines.recommendations import read_guidelines
from quorum_ct_reader.outputs.key_images import key_image, overview_image
from quorum_ct_reader.outputs.page_bundle import bundle_script
from quorum_ct_reader.outputs.page_follow_up import close_ups
from quorum_ct_reader.outputs.timeline import timeline_rows
from quorum_ct_reader.outputs.viewer_files import viewer_files
from quorum_ct_reader.paths import PAGE
from quorum_ct_reader.reading import ScanReading

_Row: TypeAlias = Mapping[str, Any]
"""A row of the table scan_findings."""

_SIDE_LABELS = {"left": "Left lung", "right": "Right lung", "unknown": "Unknown side"}
_PRINTED_ROWS_PER_COLUMN = 1.5
"""In a grid of this shape, the pictures of dozens of findings fit on one page."""
_MIN_WHOLE_PERCENT_RISK = 0.1
"""Lower risks are shown with one decimal."""


def write_report(path: Path, reading: ScanReading) -> None:
    """Write a scan's findings in pictures and words, with a viewer, as one HTML file.

    The page embeds the voxels around the lungs, of this scan and of the latest earlier one, if any.
    Its copy in the shared folder beside it has no voxels, and no dates.
    """
    scan = reading.scan
    findings = reading.findings
    rows = [finding.row for finding in findings]
    nodules = [row for row in rows if row["is_segmented"]]
    categorized = [row for row in nodules if row["lung_rads"]]
    context = {
        **_page_context(reading),
        "title": "1 finding listed" if len(rows) == 1 else f"{len(rows) or 'No'} findings listed",
        "reading": reading,
        "has_earlier_scan": reading.follow_up is not None,
        "num_earlier": len(reading.follow_up.records) - 1 if reading.follow_up else 0,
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
        "slice_spacing_mm": scan.geometry.spacing_mm[0],
    }
    template = _templates().get_template("report.html")
    template.stream(context).dump(str(path), "utf-8")
    shared = path.parent / SHARED_FOLDER / path.name
    write_text(shared, template.render(context, is_shared=True))


@functools.cache
def _templates() -> jinja2.Environment:
    templates = open_templates(PAGE, is_html=True)
    templates.filters["percent"] = lambda fraction: f"{format_number(100 * fraction, 0)} %"
    templates.filters["rating"] = _format_rating
    templates.filters["risk"] = _format_risk
    templates.filters["jpeg_url"] = _jpeg_url
    templates.filters["timeline_rows"] = timeline_rows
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


def _page_context(reading: ScanReading) -> dict[str, object]:
    """Return the template's variables for the models, the style and the viewer."""
    models = [network.metadata for network in reading.models.networks]
    labels = [label_of(model.data_kind) for model in models]
    own_style = Markup((PAGE / "page.css").read_text(encoding="utf-8"))
    files = viewer_files(reading)
    return {
        "version": __version__,
        "simulated_tag": next((label.tag for label in labels if label.is_simulated), ""),
        "known_misses": KNOWN_MISSES,
        "model_labels": [model.label for model in models],
        "style": read_style("report.css", "charts.css") + own_style,
        "script": Markup(bundle_script("main")),
        "embedded_files": {name: _gzip_base64(content) for name, content in files.items()},
    }


def _gzip_base64(content: bytes) -> Markup:
    # ISA-L is several times faster than Python's gzip, and Base64 needs no escaping.
    return Markup(base64.b64encode(igzip.compress(content, compresslevel=1, mtime=0)).decode())


def _severity(row: _Row) -> tuple[str, float]:
    """Return the key that sorts findings by their highest possible category, then by diameter."""
    # An uncertain category reads like "3 or 4A", lowest first. Categories sort like their names.
    possible_categories = row["lung_rads"].split(" or ")
    return possible_categories[-1], row["diameter_mm"]
