"""The tables of the task `image_to_image`: each held-out image's measures, and their means."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass

import numpy as np
import pandas as pd

from quorum.core.arrays import FloatArray
from quorum.core.table_schemas import column_names
from quorum.core.tables import Row
from quorum.images.intensities import FULL_SCALE
from quorum.metrics.bootstrap import Bootstrap
from quorum_restoration.measures import FILTERS, Reference
from quorum_restoration.pictures import draw_panels, encode_panels
from quorum_restoration.tasks.image_to_image import FILTERED, RESTORED, RESTORED_TARGET, UNCHANGED

PERCENT = "% of the range"
"""The unit of errors in images whose values have none, as in MR."""

_ERRORS = ("error", "lesion_error", "lesion_bias")
_MEASURES = [*_ERRORS, "psnr_db", "gain_db", "ssim"]
# If there are fewer images than places, an image has the last one that fits it.
_PLACES = {"median": 0.5, "best": 1.0, "worst": 0.0}


@dataclass(frozen=True, eq=False)
class HeldOutPair:
    """An image and its target, on the samples' scale."""

    sample_id: str
    image: FloatArray
    """(channel, z, y, x)."""
    reference: Reference
    restore: Callable[[FloatArray], FloatArray]
    """Applies the network to a whole image."""
    unit: str
    gain: float | None
    """The samples' values per `unit`; None if it is `relative`."""
    is_same_contrast: bool

    @property
    def unchanged(self) -> FloatArray:
        """The image with the target's channels: its own if they are as many, or else its first."""
        shape = self.reference.target.shape
        return self.image if self.image.shape == shape else np.broadcast_to(self.image[:1], shape)

    @property
    def error_unit(self) -> str:
        """What its errors are given in."""
        return {"relative": PERCENT, "8-bit": "grey levels"}.get(self.unit, self.unit)

    def in_error_unit(self, error: float) -> float:
        """Return an error of the samples' values in the `error_unit`."""
        return error / (self.gain or FULL_SCALE / 100)


def score_pairs(read_pair: Callable[[int], HeldOutPair], num_pairs: int) -> pd.DataFrame:
    """Return a row for each version of each image. Those of three images also have pictures."""
    tables = [pd.DataFrame(_score_versions(read_pair(index))) for index in range(num_pairs)]
    gains_db = pd.Series([table.set_index("version")["gain_db"][FILTERED] for table in tables])
    for index in set(_spread_by_rank(gains_db).values()):
        pair = read_pair(index)
        filter_name = tables[index]["filter"].dropna().iloc[0]
        versions = [pair.unchanged, FILTERS[filter_name](pair.unchanged), pair.restore(pair.image)]
        panels, limit = draw_panels(versions, pair.reference)
        is_filter = tables[index]["version"] == FILTERED
        tables[index].loc[is_filter, "panels"] = encode_panels(panels)
        tables[index].loc[is_filter, "difference_limit"] = pair.in_error_unit(limit)
    return pd.concat(tables, ignore_index=True)


def summarize_pairs(scores: pd.DataFrame, bootstrap: Bootstrap) -> dict[str, pd.DataFrame]:
    """Return the task's three tables, given the rows of `score_pairs` of all runs."""
    drawn = scores.dropna(subset="panels").reset_index(drop=True)
    places = {index: place for place, index in _spread_by_rank(drawn["gain_db"]).items()}
    pictures = drawn.loc[list(places)].assign(place=list(places.values())).sort_values("gain_db")
    summary = pd.DataFrame(_summarize_measures(scores, bootstrap))
    shared = scores[["experiment", "data_kind", "unit"]].iloc[0].to_dict()
    return {
        "restoration_scores": scores[column_names("restoration_scores")],
        "restoration_summary": summary.assign(**shared),
        "restoration_pictures": pictures[column_names("restoration_pictures")],
    }


def _score_versions(pair: HeldOutPair) -> Iterator[Row]:
    reference = pair.reference
    filter_name = reference.best_filter(pair.unchanged)
    measured = {
        RESTORED: reference.compare(pair.restore(pair.image)),
        FILTERED: reference.compare(FILTERS[filter_name](pair.unchanged)),
        UNCHANGED: reference.compare(pair.unchanged),
    }
    if pair.is_same_contrast:
        measured[RESTORED_TARGET] = reference.compare(pair.restore(reference.target))
    for version, measures in measured.items():
        is_rival = version in (FILTERED, UNCHANGED)
        yield {
            "sample_id": pair.sample_id,
            "version": version,
            "filter": filter_name if version == FILTERED else None,
            "unit": pair.error_unit,
            **measures,
            **{name: pair.in_error_unit(measures[name]) for name in _ERRORS},
            "gain_db": measured[RESTORED]["psnr_db"] - measures["psnr_db"] if is_rival else np.nan,
        }


def _summarize_measures(scores: pd.DataFrame, bootstrap: Bootstrap) -> Iterator[Row]:
    # Seeds, and on the test set folds, restore the same images.
    by_image = scores.groupby(["version", "patient_id", "sample_id"], sort=False)[_MEASURES]
    for version, rows in by_image.mean().reset_index().groupby("version", sort=False):
        for measure in _MEASURES:
            if rows[measure].isna().all():
                continue
            mean = bootstrap.mean(rows[measure], rows["patient_id"])
            yield {
                "version": version,
                "measure": measure,
                "value": mean.value,
                "low": mean.low,
                "high": mean.high,
                "num_samples": mean.num_samples,
                "num_patients": mean.num_patients,
                "num_beaten": (rows[measure] > 0).sum() if measure == "gain_db" else None,
            }


def _spread_by_rank(gains_db: pd.Series) -> dict[str, int]:
    """Return the index of the worst, the median and the best image."""
    ranked = gains_db.sort_values(kind="stable").index
    return {
        place: int(ranked[round(share * (len(ranked) - 1))]) for place, share in _PLACES.items()
    }
