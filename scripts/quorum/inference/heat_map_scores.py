"""Score a classifier's heat maps against masks, beside a fixed point that needs no model.

The fixed point is where the other patients' lesions lie most often, relative to the images' size.

Source: the pointing game (Zhang 2018, doi 10.1007/s11263-017-1059-x).
"""

import base64
import zlib
from collections.abc import Collection, Sequence

import numpy as np
import pandas as pd
import scipy  # loads its parts on first use

from quorum.core.arrays import BoolArray, FloatArray
from quorum.core.tables import Row
from quorum.images.legend import Structure
from quorum.images.mask import Mask
from quorum.inference.description import ClassifierDescription
from quorum.inference.heat_maps import hot_region
from quorum.metrics.bootstrap import Bootstrap
from quorum.metrics.intervals import proportion
from quorum.names.labels import match_names
from quorum.pages.formatting import python_rows
from quorum.pages.scores import format_score

ANY_LESION = "lesion"
"""The name of the one map of classes that exclude each other."""

HOW_MAPS_ARE_SCORED = (
    "The classifier has learned from no mask. Its maps are scored in the images that have a "
    "lesion’s mask. The fixed point is where the other patients’ lesions lie most often: a map "
    "that does no better says nothing about where a lesion is."
)

HEAT_MAP_MEASURES = {
    "pointing": "the map’s peak is in the mask",
    "fixed_point_pointing": "a fixed point is in the mask",
    "heat_map_dice": "Dice above half of the peak",
}
"""The measures, with their headings."""

_GRID = (16, 32, 32)
_SMOOTHING_POINTS = 3


def reference_structures(
    model: ClassifierDescription, structures: Sequence[Structure]
) -> dict[str, list[str]]:
    """Return the structures that each map is scored against, by its finding or as `ANY_LESION`.

    A finding has the structure of its own name. If none has, each is scored against all lesions.
    A map that the model doesn't give has no entry.
    """
    names = [structure.name for structure in structures]
    lesions = [structure.name for structure in structures if structure.is_lesion] or names
    if not (names and model.has_heat_maps):
        return {}
    if not model.has_findings:
        return {} if model.withheld_maps else {ANY_LESION: lesions}
    own = {finding: [name] for finding, name in match_names(model.classes, names).items()}
    references = own or dict.fromkeys(model.classes, lesions)
    return {name: each for name, each in references.items() if name not in model.withheld_maps}


def scored_maps(
    model: ClassifierDescription,
    names: Collection[str],
    true_classes: Collection[str],
    explained: int,
) -> dict[str, int]:
    """Return the output of each of some `reference_structures` that an image is scored on."""
    if not model.has_findings:
        return dict.fromkeys(names, explained)
    return {name: model.classes.index(name) for name in names if name in true_classes}


def score_heat_map(heat: FloatArray, mask: BoolArray) -> Row:
    """Return `pointing`, `heat_map_dice`, and the `places` that `with_fixed_point` needs.

    Both arrays are (z, y, x), in the orientation of the training. The mask isn't empty.
    """
    sides = zip(_GRID, mask.shape, strict=True)
    points = [(2 * np.arange(count) + 1) * side // (2 * count) for count, side in sides]
    places = zlib.compress(np.packbits(mask[np.ix_(*points)]).tobytes())
    peak = np.unravel_index(heat.argmax(), heat.shape)
    return {
        "pointing": bool(heat[peak] > 0 and mask[peak]),
        "heat_map_dice": round(hot_region(heat).dice(Mask.of(mask)), 4),
        "places": base64.b64encode(places).decode(),
    }


def with_fixed_point(scores: pd.DataFrame) -> pd.DataFrame:
    """Return rows of `score_heat_map` with `fixed_point_pointing` instead of their `places`.

    They also need the columns `map` and `patient_id`.
    """
    scores = scores.reset_index(drop=True)
    is_hit = np.zeros(len(scores), bool)
    for _, of_map in scores.groupby("map"):
        counts = sum(_unpack(places).astype(np.float32) for places in of_map["places"])
        for _, own in of_map.groupby("patient_id"):
            masks = np.stack(list(map(_unpack, own["places"])))
            of_others = scipy.ndimage.uniform_filter(counts - masks.sum(0), _SMOOTHING_POINTS)
            is_hit[own.index] = masks.reshape(len(own), -1)[:, of_others.argmax()]
    return scores.drop(columns="places").assign(fixed_point_pointing=is_hit)


def summarize_heat_maps(scores: pd.DataFrame) -> list[Row]:
    """Return each map's three measures with their intervals, given `with_fixed_point`."""
    rows = []
    for name, of_map in scores.groupby("map", sort=False):
        for measure in HEAT_MAP_MEASURES:
            estimate = Bootstrap().mean if measure == "heat_map_dice" else proportion
            mean = estimate(of_map[measure].astype(float), of_map["patient_id"])
            rows.append({"of": str(name), "measure": measure, **mean.as_row()})
    return rows


def format_heat_map_scores(scores: pd.DataFrame) -> pd.DataFrame:
    """Return `summarize_heat_maps` as text, with a row for each map."""
    lines: dict[str, dict[str, str]] = {}
    for row in python_rows(pd.DataFrame(summarize_heat_maps(scores))):
        first_cells = {"map": row["of"], "patients": str(row["num_patients"])}
        cells = lines.setdefault(row["of"], first_cells)
        cells[HEAT_MAP_MEASURES[row["measure"]]] = format_score(row, digits=2)
    return pd.DataFrame(lines.values())


def _unpack(places: str) -> BoolArray:
    packed = np.frombuffer(zlib.decompress(base64.b64decode(places)), np.uint8)
    return np.unpackbits(packed).reshape(_GRID).astype(bool)
