"""Apply a trained network to any region of a scan: one crop, or sliding windows.

A region is a grid with the model's spacing, parallel to the series, with axes towards +z, +y, +x.
"""

from dataclasses import dataclass

import numpy as np
import torch

from quorum.core.errors import InputError
from quorum.images.geometry import Geometry, cube_geometry, whole_geometry
from quorum.images.scans import read_grid
from quorum.prediction.predict import ready_network
from quorum.tasks.segmentation.calibrate import flip_sets, pick_answer, probability
from quorum.tasks.segmentation.postprocessing import finish_share
from quorum.training.augmentation import normalise

BATCH = 4
# ASSUME: of networks for CT (choice); a smaller voxel would show them a single value.
LIKELY_SPACING_MM = (0.1, 10.0)
# ASSUME: readers draw around a nodule; what more than 70 % of them would include is the nodule
# itself (compared with nine outlines of a tumour by three algorithms, and the volumes of two more).
TIGHT_SHARE = 0.7


@dataclass(frozen=True)
class Region:
    """A region to apply a model to."""

    name: str  # of the output files
    geometry: Geometry
    point_zyx_vox: np.ndarray | None = None  # the click, float (3,); None for a whole scan
    inside: tuple | None = None  # slices of the requested part of the grid; None: all
    probability: float | None = None  # of a detector's mark

    @property
    def is_click(self) -> bool:
        """Whether it is the crop around a click."""
        return self.point_zyx_vox is not None and self.inside is None

    @property
    def click_lps_mm(self) -> list | None:
        """The click, x, y, z; None for boxes and whole scans."""
        if not self.is_click:
            return None
        point = self.geometry.index_to_lps(self.point_zyx_vox)
        return [round(float(value), 3) for value in point]


def why_unfit(model: dict, is_whole: bool = False) -> str | None:
    """Return why a model can't read a scan: it must be a network whose only image is the CT.

    Detectors learn from whole scans, all others from nodules, unless `is_whole`.
    """
    settings = model["settings"]
    is_whole |= settings["task"]["name"] == "detection"
    low, high = LIKELY_SPACING_MM
    is_likely = low <= np.min(model["spacing_mm"]) and np.max(model["spacing_mm"]) <= high
    reasons = {
        f"is the baseline {settings['method']}": settings["method"] != "network",
        f"uses {settings['inputs']}, not only the image": settings["inputs"] != "image",
        "uses images with several channels": model["num_channels"] > 1,
        f"has voxels of {model['spacing_mm']} mm": not is_likely,
        "uses clinical data": model["clinical"],
        "uses 2D images": settings["network"].get("dimensions") == 2,
        "has learned other structures than nodules": model["structures"] and not is_whole,
    }
    return next((reason for reason, is_true in reasons.items() if is_true), None)


def refuse_unfit(model: dict):
    """Raise an InputError if a model can't read a scan."""
    if reason := why_unfit(model):
        raise InputError(
            f"the model of {model['experiment']} {reason}",
            "a network trained on nodules on CT",
            "choose another model",
        )


def chosen_regions(scan, points_lps_mm, boxes_lps_mm, is_whole, *, marks, model: dict) -> list:
    """Return the regions of a detector's marks, and of a user's points, boxes and whole scan.

    A box is two opposite corners. The marks are from `find_nodules`, or None. InputError if there
    is no region, or one lies outside the scan.
    """
    regions = [
        point_region(scan, point, model=model, name=f"point{k}")
        for k, point in enumerate(points_lps_mm, 1)
    ]
    regions += [
        box_region(scan, box[:3], box[3:], model=model, name=f"box{k}")
        for k, box in enumerate(boxes_lps_mm, 1)
    ]
    if is_whole:
        least = model["settings"]["crop_vox"]
        grid = whole_geometry(scan.raster.geometry, model["spacing_mm"], least)
        regions.append(Region("scan", grid))
    if marks is not None:
        for k, (*point, chance) in enumerate(marks.itertuples(index=False), 1):
            regions.append(point_region(scan, point, model=model, name=f"mark{k}", chance=chance))
    elif not regions:
        raise InputError(
            "no region was given",
            "a model that detects nodules, or at least one point, one box or the whole scan",
            "add --detection-model, --point-lps-mm, --box-lps-mm or --whole-scan",
        )
    return regions


def point_region(scan, point_lps_mm, *, model: dict, name: str, scale=1, chance=None) -> Region:
    """Return the crop around a point, in voxels `scale` times as long as in training.

    `chance` is the probability of a detector's mark. InputError if the point is outside the scan.
    """
    point, geometry = np.asarray(point_lps_mm, float), scan.raster.geometry
    refuse_outside(geometry, point)
    shape, spacing = tuple(model["settings"]["crop_vox"]), scale * model["spacing_mm"]
    # As in training, the click is on the voxel half a crop from the first one.
    shift = (np.array(shape) // 2 - (np.array(shape) - 1) / 2) * spacing
    center = point - geometry.canonical().direction @ shift[::-1]
    grid = cube_geometry(geometry, center, shape=shape, spacing_mm=spacing)
    return Region(name, grid, np.array(shape) // 2, probability=chance)


def box_region(scan, low_lps_mm, high_lps_mm, *, model: dict, name: str) -> Region:
    """Return the region around a box, at least one crop; InputError if it is empty or outside."""
    low, high = np.asarray(low_lps_mm, float), np.asarray(high_lps_mm, float)
    if not (high > low).all():
        raise InputError(
            f"the box from {low.tolist()} to {high.tolist()} mm is empty",
            "x0 y0 z0 x1 y1 z1, where the second corner is above the first",
            "correct --box-lps-mm",
        )
    middle, spacing = (low + high) / 2, model["spacing_mm"]
    refuse_outside(scan.raster.geometry, middle)
    wanted = np.ceil((high - low)[::-1] / spacing).astype(int)
    shape = np.maximum(wanted, model["settings"]["crop_vox"])
    grid = cube_geometry(scan.raster.geometry, middle, shape=tuple(shape), spacing_mm=spacing)
    start = (shape - wanted) // 2
    inside = tuple(slice(int(a), int(a + n)) for a, n in zip(start, wanted, strict=True))
    return Region(name, grid, (shape - 1) / 2, inside)


def refuse_outside(geometry: Geometry, point):
    """Raise an InputError if a point is invalid or outside the scan."""
    pairs = zip(geometry.axes, geometry.along_axes_mm(point), strict=True)
    if not all(axis.lower_mm[0] <= place <= axis.upper_mm[-1] for axis, place in pairs):
        corners = [[axis.lower_mm[0] for axis in geometry.axes],
                   [axis.upper_mm[-1] for axis in geometry.axes]]  # fmt: skip
        ends = [np.round(geometry.to_lps_mm(corner), 1).tolist() for corner in corners]
        raise InputError(
            f"the point {np.round(point, 2).tolist()} lies outside the scan",
            f"x, y, z in LPS mm between {ends[0]} and {ends[1]}",
            "correct the point (other programs use RAS: change the signs of x and y)",
        )


def flipped_axes(names) -> list:
    """Return the axes of a batch to flip, for each combination of the named ones; none first."""
    return [[axis + 2 for axis in range(3) if flip[axis]] for flip in flip_sets(names).tolist()]


def region_probability(model: dict, inputs, *, is_flipped: bool, overlap: float) -> np.ndarray:
    """Return a network's probability for a region, one crop or sliding windows: float32 (z, y, x).

    Parameters
    ----------
    inputs : float32 (z, y, x)
        The normalised image, at least as large as a crop.
    is_flipped : bool
        Average over flips along the axes that were flipped in training.
    overlap : float
        Of neighbouring windows, from 0 to below 1; they are blended with a Gaussian.
    """
    from monai.inferers import SlidingWindowInferer

    settings = model["settings"]
    network, device = ready_network(model)
    axes = flipped_axes(settings["flip_axes"] if is_flipped else [])

    def predict(windows):
        windows = windows.to(device)
        parts = [probability(network(windows.flip(f)), model["temperature"])[:, None].flip(f)
                 for f in axes]  # fmt: skip
        return torch.stack(parts).mean(0).cpu()

    slide = SlidingWindowInferer(
        roi_size=tuple(settings["crop_vox"]), sw_batch_size=BATCH, overlap=overlap, mode="gaussian"
    )
    with torch.inference_mode():
        return slide(inputs[None, None], predict)[0, 0].numpy()


def predict_region(
    model: dict, scan, region: Region, *, has_flips: bool, overlap: float, lungs=None
) -> dict:
    """Return a region's image (int16), coverage (uint8), probability (float32) and masks (bool).

    `mask` is what LIDC-IDRI's readers would outline, `tight` only the nodule up to its edge.
    Nothing is outlined far from the `lungs` (from `lungs_of`). With a click, the mask is
    post-processed as chosen on the validation fold. A whole scan has none, so every voxel that
    reaches the threshold counts.
    """
    image, coverage = read_grid(scan, region.geometry)
    answer = pick_answer(model, has_flips)
    shown = normalise(torch.from_numpy(image).float(), model["settings"]["hu_window"])
    share = region_probability(model, shown, is_flipped=answer["is_flipped"], overlap=overlap)
    if lungs:
        share = np.where(lungs.reach_on(region.geometry), share, np.float32(0))
    if region.point_zyx_vox is not None:
        steps = {"choice": answer["postprocess"], "threshold": answer["threshold"]}
        share = finish_share(share, shown.numpy(), point=region.point_zyx_vox, **steps)
    share = np.where(coverage > 0, share, np.float32(0))
    if region.inside is not None:
        kept = np.zeros_like(share)
        kept[region.inside] = share[region.inside]
        share = kept
    mask = share >= answer["threshold"]
    found = {"image": image, "coverage": coverage, "probability": share, "mask": mask}
    return found | {"tight": mask & (share >= TIGHT_SHARE)}
