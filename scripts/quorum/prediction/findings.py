"""Measure what a model outlined in a scan, and rate it: the rows of the table scan_findings."""

from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch
from scipy import ndimage

from quorum.core.logs import log_counts, progress
from quorum.core.tables import write_table
from quorum.datasets.lidc.ratings import RATINGS, texture_name
from quorum.images.geometry import Geometry
from quorum.images.image_files import write_volume
from quorum.images.scans import read_grid
from quorum.prediction.predict import ready_network
from quorum.prediction.regions import flipped_axes, point_region, predict_region
from quorum.samples.reader_masks import paste
from quorum.samples.series_masks import to_series
from quorum.tasks.rating.rows import SUSPECTING, similar
from quorum.tasks.rating.steps import moments
from quorum.tasks.segmentation.postprocessing import fill_holes, nearest_component
from quorum.training.augmentation import normalise

# Columns that need an outline.
MEASURED = (
    *("diameter_mm", "long_axis_mm", "short_axis_mm", "volume_mm3", "mean_hu"),
    *("solid_diameter_mm", "tight_long_axis_mm", "tight_volume_mm3"),
)
# Columns that depend on a rating model, or on an earlier scan.
LATER = (
    *("texture", "share_suspecting", "similar_nodules", "similar_suspicion"),
    *("in_earlier", "previous_volume_mm3", "growth", "doubling_time_days"),
)
# ASSUME: nodules have at least 3 mm, as in LIDC-IDRI (Armato 2011, doi 10.1118/1.3528204)
MIN_DIAMETER_MM = 3.0
# ASSUME: the solid part of a nodule is above -300 HU (Scholten 2015, 10.1007/s00330-014-3427-z)
SOLID_HU = -300
# ASSUME: in these steps, a crop of 24 mm grows to hold masses of 12 cm (choice).
SCALES = (1.5, 2.25, 3.5, 5)
# Voxels that touch within an axial slice, at a corner too, are one part.
IN_SLICE = np.zeros((3, 3, 3), bool)
IN_SLICE[1] = True


class Finding(NamedTuple):
    """A row of `scan_findings`, and the mask that it describes: bool (z, y, x), with its grid.

    `mask` is what LIDC-IDRI's readers would outline, `tight` only the nodule up to its edge.
    """

    row: dict
    mask: np.ndarray
    tight: np.ndarray
    geometry: Geometry

    @property
    def is_outlined(self) -> bool:
        """Whether it is more than a detector's mark."""
        return bool(self.mask.any())


def outline_regions(scan, regions, *, model, about, folder: Path, made_by: dict, **options) -> list:
    """Write the regions' volumes and their table; return what was found in them.

    No mark of a detector is lost: one inside an earlier finding is named there, and where no whole
    nodule of at least 3 mm can be outlined, the finding is the mark alone. `about` is from
    `open_series`, `made_by` is the provenance; the options are for `predict_region`.
    """
    shared = {key: model[key] for key in ("experiment", "fold", "seed")}
    shared |= {"series_uid": about["series_uid"], "data_kind": about["data_kind"]}
    note, table, findings = "PHANTOM, " if about["data_kind"] == "phantom" else "", [], []
    folder.mkdir()
    for region in progress(regions, "regions"):
        is_mark, point = region.probability is not None, region.click_lps_mm
        if is_mark and (known := finding_at(findings, point)):
            known.row["marks"].append(region.name)
            continue
        own, found, new = outline(model, scan, region, **options)
        if is_mark:
            new = [one for one in new if is_whole(one.row)] or [mark_alone(region)]
        for what in ("image", "probability", "mask", "tight"):
            path = folder / f"{region.name}.{what}.nii.gz"
            write_volume(path, found[what], own.geometry, f"{note}{region.name}")
        row = {"region": region.name, "point_lps_mm": point}
        table.append({**shared, **row, "num_parts": sum(one.is_outlined for one in new)})
        for one in new:
            one.row.update(shared, marks=[region.name] * is_mark, is_outlined=one.is_outlined)
        findings += new
    write_table(table, folder / "regions.csv", "predicted_regions", made_by)
    num_empty = sum(not row["num_parts"] for row in table)
    dropped = {"inside another finding": len(regions) - len(table), "not outlined": num_empty}
    log_counts("regions", came_in=len(regions), dropped=dropped, went_out=len(table) - num_empty)
    return findings


def by_importance(finding) -> tuple:
    """Return the key to sort findings: the user's own first, then by probability and volume."""
    probability = finding.row["probability"]
    return probability is not None, -(probability or 0), -(finding.row["volume_mm3"] or 0)


def is_whole(row: dict) -> bool:
    """Return whether a row of `scan_findings` describes a whole nodule of at least 3 mm."""
    return not row["is_truncated"] and row["diameter_mm"] >= MIN_DIAMETER_MM


def mark_alone(region) -> Finding:
    """Return a detector's mark as a finding without an outline."""
    row = dict.fromkeys((*MEASURED, *LATER, "outline_probability"))
    row |= {"center_lps_mm": region.click_lps_mm, "region": region.name, "is_truncated": False}
    row["probability"] = region.probability
    nothing = np.zeros((1, 1, 1), bool)
    return Finding(row, nothing, nothing, region.geometry)


def outline(model: dict, scan, region, **options) -> tuple:
    """Return a region, what was predicted in it, and its findings.

    If a nodule reaches beyond the crop around a click, the voxels grow until it fits: a mass then
    looks like the nodules that the network learned from. The crop also moves to the nodule's
    centre. If it never fits, the first outline is kept.
    """
    own, first = region, None
    for scale in (*SCALES, None):
        found = predict_region(model, scan, own, **options)
        findings = findings_of(own, found)
        if not region.is_click or (findings and not findings[0].row["is_truncated"]):
            return own, found, findings
        first = first or (own, found, findings)
        # Deep in a mass, there is no edge to outline.
        if not scale or not (findings or found["image"].mean() > SOLID_HU):
            return first
        point = findings[0].row["center_lps_mm"] if findings else own.click_lps_mm
        same = {"name": region.name, "chance": region.probability}
        own = point_region(scan, point, model=model, scale=scale, **same)


def finding_at(findings: list, point_lps_mm) -> Finding | None:
    """Return the finding whose outline holds a point, if any."""
    for finding in findings:
        place = np.rint(finding.geometry.lps_to_index(point_lps_mm)).astype(int)
        is_near = (place >= 0).all() and (place < finding.mask.shape).all()
        if is_near and finding.mask[tuple(place)]:
            return finding
    return None


def findings_of(region, found: dict) -> list:
    """Return a Finding for each connected component in a region's mask, largest first.

    At a click, it is only the one nearest to it. `found` is from `predict_region`.
    """
    mask = found["mask"]
    if region.is_click:
        mask = nearest_component(mask, region.point_zyx_vox)
    labels, count = ndimage.label(mask)
    sizes = np.bincount(labels.ravel(), minlength=count + 1)[1:]
    windows, findings = ndimage.find_objects(labels), []
    for place in np.argsort(-sizes, kind="stable"):
        window, ends = windows[place], zip(windows[place], labels.shape, strict=True)
        mask = labels[window] == place + 1
        corner = region.geometry.index_to_lps([w.start for w in window])
        geometry = Geometry.regular(
            mask.shape, region.geometry.spacing_mm, corner, region.geometry.direction
        )
        tight = fill_holes(mask & found["tight"][window])
        row = measure(mask, found["image"][window], geometry)
        row["tight_long_axis_mm"] = plane_axes_mm(tight, geometry.spacing_mm[0])[0]
        row["tight_volume_mm3"] = float(tight.sum() * np.prod(geometry.spacing_mm))
        row |= {
            "region": region.name,
            "probability": region.probability,
            "outline_probability": float(found["probability"][window][mask].mean()),
            "is_truncated": any(w.start == 0 or w.stop == side for w, side in ends),
        }
        findings.append(Finding(row, mask, tight, geometry))
    return findings


def measure(mask, image, geometry: Geometry) -> dict:
    """Return centre, volume, axes, density and solid part of a nodule; unrated.

    The image is int16 [HU]; the geometry has the same spacing along all axes.
    """
    spacing_mm, is_solid = geometry.spacing_mm[0], mask & (image > SOLID_HU)
    long_mm, short_mm = plane_axes_mm(mask, spacing_mm)
    center = geometry.index_to_lps(np.argwhere(mask).mean(0))
    return {
        "center_lps_mm": [round(float(v), 3) for v in center],
        "diameter_mm": (long_mm + short_mm) / 2,
        "long_axis_mm": long_mm,
        "short_axis_mm": short_mm,
        "volume_mm3": float(mask.sum() * spacing_mm**3),
        "mean_hu": float(image[mask].mean()),
        "solid_diameter_mm": float(np.mean(plane_axes_mm(is_solid, spacing_mm))),
        **dict.fromkeys(LATER),
    }


def plane_axes_mm(mask, spacing_mm: float) -> tuple:
    """Return the long and short axis of a mask's largest part in one axial slice; 0 if it is empty.

    Separate parts are never measured as one. The axes are those of the ellipse with the same second
    moments, so single voxels at the edge hardly matter.
    """
    if not mask.any():
        return 0.0, 0.0
    labels, _ = ndimage.label(mask, IN_SLICE)
    largest = np.bincount(labels[mask]).argmax()
    places = np.argwhere(labels == largest)[:, 1:] * spacing_mm
    # Each pixel is a square, not a point.
    spread = np.cov(places.T, bias=True) + np.eye(2) * spacing_mm**2 / 12
    short_mm, long_mm = 4 * np.sqrt(np.linalg.eigvalsh(spread))
    return float(long_mm), float(short_mm)


def rate_findings(model: dict, scan, findings: list):
    """Add the predicted ratings, and the most similar known nodules, to the findings' rows.

    For each of the nine: `rating_<name>`, the expected mean of the readers, and
    `rating_<name>_spread`, their expected standard deviation.
    """
    settings, shape = model["settings"], tuple(model["settings"]["crop_vox"])
    network, device = ready_network(model)
    flips = flipped_axes(settings["flip_axes"])
    for finding in findings:
        # On the outline's own voxels: between them, its edge would be ragged.
        center = finding.geometry.index_to_lps(np.array(finding.mask.shape) // 2)
        grid = point_region(scan, center, model=model, name="rated").geometry
        image, _ = read_grid(scan, grid)
        placed = to_series(finding.mask, finding.geometry, grid)
        outline = torch.from_numpy(paste(placed.mask, placed.start, shape)).float()
        shown = normalise(torch.from_numpy(image).float(), settings["hu_window"])
        inputs = torch.stack([shown, outline * 2 - 1])[None].to(device)
        with torch.inference_mode():
            parts = [torch.sigmoid(network(inputs.flip(axes))) for axes in flips]
        shares = torch.stack(parts).mean(0).cpu().numpy()
        (means,), (spreads,) = moments(shares)
        row = finding.row
        for name, mean, spread in zip(RATINGS, means.tolist(), spreads.tolist(), strict=True):
            row |= {f"rating_{name}": mean, f"rating_{name}_spread": spread}
        row["share_suspecting"] = float(shares[0, SUSPECTING])
        row["texture"] = texture_name(row["rating_texture"])
        row |= similar(model["known"], means.tolist(), row["volume_mm3"])
