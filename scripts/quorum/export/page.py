"""The page that shows a scan and corrects its findings: empty, or as read_scan's report.

A page opened from a disk can't load files beside it, so all is packed into it: the modules of
workflow/page, the networks, what runs them, and in a report the scan.
"""

import base64
import gzip
import json
import re
import tempfile
from pathlib import Path

import numpy as np
from jinja2.utils import htmlsafe_json_dumps
from markupsafe import Markup

from quorum import __version__
from quorum.core.command import LOG
from quorum.core.errors import InputError
from quorum.datasets.lidc.ratings import SCALES, TEXTURES
from quorum.evaluation.guidelines import read_guidelines
from quorum.export.onnx import for_page
from quorum.images.geometry import flip_array
from quorum.images.image_files import write_volume
from quorum.images.scans import OUTSIDE_HU
from quorum.images.whole_series import even_geometry, even_slices
from quorum.networks import crop_divisors
from quorum.prediction.caveats import KNOWN_MISSES
from quorum.prediction.find_nodules import LEAST
from quorum.prediction.lungs import header_of
from quorum.report import LOOK, PAGE
from quorum.report.svg import open_templates
from quorum.samples.series_masks import to_series
from quorum.sources.npm import fetch_packages
from quorum.tasks.segmentation.calibrate import pick_answer

IMPORT = re.compile(r'^import .* from "\./(\w+)\.js";\n', re.M)
STYLES = (LOOK / "report.css", LOOK / "charts.css", PAGE / "page.css")
MARGIN_MM = 20.0  # of the scan around the lungs, in a report
# What ties a saved DICOM SEG to its study. A report holds no name or id of the patient.
REFERENCES = ["StudyInstanceUID", "SeriesInstanceUID", "FrameOfReferenceUID", "SOPClassUID",
              "SOPInstanceUID", "ImagePositionPatient"]  # fmt: skip


def settings_of(part: str, model: dict) -> dict:
    """Return what the page has to know about a model."""
    settings = model["settings"]
    found = {name: settings[name] for name in ("crop_vox", "flip_axes")}
    if part == "whole":
        found |= {name: model[name] for name in ("spacing_mm", "structures", "thresholds")}
        return found | {"is_hu": model["image_unit"] == "HU", "window": settings["hu_window"]}
    found["spacing_mm"] = float(np.min(model["spacing_mm"]))
    if part == "rating":
        return found | {"scales": {key: len(SCALES[key]) for key in SCALES}, "textures": TEXTURES}
    if part == "detection":
        found["divisor"] = crop_divisors(settings["network"])[0]
        return found | {"stage_weights": model["stage_weights"], "least": LEAST}
    answer = pick_answer(model, has_flips=True)
    if "crf" in answer["postprocess"]:
        raise InputError(f"{model['experiment']} needs a CRF, which the page lacks",
                         "other post-processing", "choose another model")  # fmt: skip
    found |= {"threshold": answer["threshold"], "steps": answer["postprocess"].split("+")}
    return found | ({} if answer["is_flipped"] else {"flip_axes": []})


def networks_of(models: dict, *packages: str) -> tuple:
    """Return the models' settings by part, and the files that run them by name."""
    settings = {part: settings_of(part, model) for part, model in models.items()}
    files = {f"{part}.onnx": for_page(part, model) for part, model in models.items()}
    paths = [path for path in fetch_packages(PAGE / "packages.yaml") if path.stem in packages]
    return settings, files | {path.name: path.read_bytes() for path in paths}


def bundle(name: str, found: dict) -> str:
    """Return a module of the page as one script, after those that it imports."""
    text = (PAGE / f"{name}.js").read_text("utf-8")
    for other in IMPORT.findall(text):
        bundle(other, found)
    found.setdefault(name, re.sub("^export ", "", IMPORT.sub("", text), flags=re.M))
    return "\n".join(found.values())


def write_page(path: Path, models: dict, settings: dict, files: dict, **values):
    """Write the template of the path's name; settings and files are from `networks_of`."""
    files |= {f"{name}.js": bundle(name, {}).encode() for name in ("worker", "network", "convert")}
    shared = {"guidelines": read_guidelines(), "whole": settings.get("whole")}
    shared["is_phantom"] = any(model["data_kind"] == "phantom" for model in models.values())
    templates = open_templates(PAGE, is_html=True)
    templates.globals["known_misses"] = KNOWN_MISSES
    templates.get_template(path.name).stream(
        values | shared, version=__version__, page=Markup(bundle("page", {})),
        style=Markup("".join(style.read_text("utf-8") for style in STYLES)),
        models=htmlsafe_json_dumps(settings | shared).replace("Infinity", "1e999"),
        used=[f"{one['experiment']}, {seen_by(one)}" for one in models.values()],
        parts={name: base64.b64encode(gzip.compress(content, 1, mtime=0)).decode()
               for name, content in files.items()},
    ).dump(str(path), "utf-8")  # fmt: skip


def seen_by(model: dict) -> str:
    return "all patients" if model["fold"] == model["num_folds"] else f"fold {model['fold']}"


def write_report(path: Path, findings: list, *, scan, lungs, models: dict, about: dict):
    """Write the page with a scan and its findings; `about` is what the text says beside them."""
    try:
        for_clicks = {part: one for part, one in models.items() if part != "detection"}
        settings, files = networks_of(for_clicks, "wasm")
    except InputError as error:
        LOG.warning("a click in the report won't outline a nodule: %s", error)
        settings, files = {}, {}
    grid, rows = even_geometry(scan).canonical(), [finding.row for finding in findings]
    session = {"name": re.sub(r"\.nii(\.gz)?$", "", about["series_uid"]), "limits": about["limits"]}
    session |= {"findings": [as_saved(one, grid) for one in findings], "headers": references(scan)}
    files |= {"scan.nii": around_lungs(scan, lungs), "session.json": json.dumps(session).encode()}
    outlined = [row for row in rows if row["is_outlined"]]
    write_page(
        path, models, settings, files, **about, findings=rows, scales=SCALES,
        worst=max(outlined, key=importance, default=None), spacing_mm=grid.spacing_mm[0],
        rated=[row for row in outlined if row["texture"]], num_slices=len(scan.voxels),
    )  # fmt: skip


def importance(row: dict) -> tuple:
    """Return what makes a finding the worst: its highest possible category, then its diameter."""
    return row["lung_rads"].split(" or ")[-1], row["diameter_mm"]


def as_saved(finding, grid) -> dict:
    """Return a finding with its outlines on the scan's grid, as save.js has it."""
    found = dict(finding.row)
    for name, mask in {"outline": finding.mask, "tight": finding.tight}.items():
        if mask.any():
            own = to_series(mask, finding.geometry, grid)
            digits = (np.uint8(own.mask) + ord("0")).tobytes().decode()
            found[name] = {"start": [*map(int, own.start)], "shape": own.mask.shape, "mask": digits}
    return found


def references(scan) -> list:
    """Return the bytes of REFERENCES by tag, for each slice that is a DICOM file of its own."""
    count = len(scan.rows) if "ImagePositionPatient" in header_of(scan, REFERENCES) else 0
    headers = [header_of(scan, REFERENCES, k) for k in range(count)]
    return [{int(one.tag): list("\\".join(map(str, np.ravel(one.value))).encode()) for one in own}
            for own in headers]  # fmt: skip


def around_lungs(scan, lungs) -> bytes:
    """Return a scan as NIfTI, with padding instead of what is far from the lungs: it packs well."""
    own, (_, nearest, is_covered) = even_geometry(scan), even_slices(scan)
    image, grid = scan.voxels[nearest], own.canonical()
    image[~is_covered] = OUTSIDE_HU
    image = flip_array(image, own.canonical_flips())
    ends = np.rint([grid.lps_to_index(end) for end in lungs.box_lps_mm(MARGIN_MM)]).clip(0)
    for axis, (low, high) in enumerate(ends.astype(int).T):
        image.swapaxes(0, axis)[:low] = image.swapaxes(0, axis)[high + 1 :] = OUTSIDE_HU
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "scan.nii")
        write_volume(path, image, grid)
        return path.read_bytes()
