"""What a network sees besides the image: the crop's position in the chest, and clinical data.

The position has three channels:

z   -1 at the lowest slice of the full series, 1 at its highest
y   LPS y / 200 mm, positive towards the back
x   LPS x / 200 mm, positive towards the left

Clinical data are channels with constant values. The first is 1 and represents the image. A number
has two channels (whether it is known, and its z-score over the training samples), a text has one
for each value in the training samples. Zeros mean unknown or left out.
"""

import numpy as np
import pandas as pd
import torch

from quorum.core.errors import InputError, check_name
from quorum.core.tables import read_table

# ASSUME: the patient is centred in the scanner, so LPS x and y are measured from the centre of the
# chest, about 200 mm from the skin (choice; the cubes come without lung outlines). A chest CT
# covers the lung from top to bottom, so z is a fraction of the series.
HALF_WIDTH_MM = 200.0


def sample_positions(centers_lps_mm, series_uids, *, slices, spacing_mm: float) -> np.ndarray:
    """Return each sample's position (z, y, x) and its change per voxel: float32 (n, 2, 3)."""
    ends = slices.groupby("series_uid")["z_mm"].agg(["min", "max"])
    if lacking := sorted(set(series_uids) - set(ends.index)):
        raise InputError(
            f"the series {lacking[0]} ({len(lacking)} in all) has no slices in the table",
            "slices.parquet of the same cohort",
            "recreate it with list_series",
        )
    bottom, top = ends.loc[list(series_uids)].to_numpy().T
    half_height_mm = np.maximum((top - bottom) / 2, spacing_mm)
    x, y, z = np.asarray(centers_lps_mm, float).reshape(-1, 3).T
    place = [(z - (top + bottom) / 2) / half_height_mm, y / HALF_WIDTH_MM, x / HALF_WIDTH_MM]
    width = np.full_like(half_height_mm, HALF_WIDTH_MM)
    step = [spacing_mm / half_height_mm, spacing_mm / width, spacing_mm / width]
    return np.stack([np.stack(place, 1), np.stack(step, 1)], 1).astype(np.float32)


def add_positions(samples, settings: dict, slices_paths):
    """Add the column `position`, which becomes input channels, if the plan's inputs need it."""
    if settings["inputs"] != "position":
        return
    if not slices_paths:
        raise InputError(
            "the experiment needs the position as an input, but there is no table of slices",
            "slices.parquet of list_series",
            "add --slices",
        )
    samples.columns["position"] = sample_positions(
        samples.center_lps_mm,
        [str(uid) for uid in samples.series_uid],
        slices=read_table(slices_paths[0], "slices"),
        spacing_mm=samples.spacing_mm,
    )


def crop_positions(position, shape_vox, draw, crop_vox) -> torch.Tensor:
    """Return each crop's position, mirrored if it is flipped: float32 (batch, 3)."""
    sides = torch.tensor([crop_vox, shape_vox], dtype=torch.float32)
    moved = draw.start + (sides[0] - sides[1]) / 2
    center, step = position.unbind(1)
    found = center + moved * step
    return torch.where(draw.is_flipped, -found, found)


def with_columns(image, store, draw, crop_vox):
    """Return images with positions and clinical data as channels, if the store has them."""
    more = []
    if "position" in store.columns:
        position = store.columns["position"][draw.sample]
        more.append(crop_positions(position, store.shape_vox, draw, crop_vox))
    if "clinical" in store.columns:
        more.append(store.columns["clinical"][draw.sample])
    if not more:
        return image
    spread = torch.cat(more, 1).to(image.device)[..., None, None, None]
    return torch.cat([image, spread.expand(-1, -1, *image.shape[2:])], 1)


def describe_columns(samples, names: list, indices: list) -> dict:
    """Return how columns are converted to channels, by name, based on the training samples."""
    found, single = {}, sorted(key for key, one in samples.columns.items() if one.ndim == 1)
    for name in names:
        check_name(name, single, "column of single values", "correct train_model.clinical")
        chosen = samples.columns[name][indices]
        if chosen.dtype.kind in "biuf":
            spread = np.nan_to_num(np.nanstd(chosen.astype(float))) or 1.0
            mean = np.nan_to_num(np.nanmean(chosen.astype(float)))
            found[name] = {"mean": float(mean), "spread": float(spread)}
        else:
            found[name] = {"values": sorted({str(value) for value in chosen} - {""})}
    return found


def widths_of(described: dict) -> dict:
    """Return the number of channels of each input, in order: the image, then the columns."""
    return {"image": 1, **{name: len(one.get("values", "12")) for name, one in described.items()}}


def add_clinical(samples, described: dict | None):
    """Add the column `clinical` to a SampleSet if the plan uses it, and so to every store of it."""
    if not described:
        return
    parts = [np.ones((len(samples), 1))]
    for name, one in described.items():
        values = samples.columns[name]
        if "values" in one:
            parts.append(values.astype(str)[:, None] == np.array(one["values"], str))
        else:
            scaled = (values.astype(float) - one["mean"]) / one["spread"]
            parts.append(np.nan_to_num(np.stack([np.isfinite(scaled), scaled], 1)))
    samples.columns["clinical"] = np.concatenate(parts, 1).astype(np.float32)


def without_each(task, predict, store) -> pd.DataFrame:
    """Return a network's measures with each input left out in turn, and with none left out."""
    rows, start = [], task.num_image_channels()
    for name, width in {"nothing": 0, **widths_of(task.plan["clinical"])}.items():
        part = slice(start, start + width)

        def predict_without(inputs, *more, part=part):
            inputs = inputs.clone()
            inputs[:, part] = 0
            return predict(inputs, *more)

        measures = task.validate(predict_without, store)
        rows += [{"left_out": name, "measure": key, "value": v} for key, v in measures.items()]
        start += width
    return pd.DataFrame(rows)
