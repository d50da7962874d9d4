"""The tables and the scores of `luna16_submission`."""

from pathlib import Path

import pandas as pd

from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError
from quorum.data.datasets.luna16.tables import (
    Luna16Reference,
    read_findings,
    read_reference,
    read_series_uids,
)
from quorum.learning.tasks.detection.froc import Luna16Tables, match_candidates
from quorum.metrics.bootstrap import Bootstrap, Estimate
from quorum.metrics.froc import FALSE_POSITIVE_RATES, sensitivities
from quorum.results.papers.measuring import Measurement, Measurements
from quorum.results.papers.protocols.luna16_submission.settings import SubmissionSettings

# As many as in the challenge's script.
_BOOTSTRAP = Bootstrap(resamples=1000)


def score_submission(folder: Path, protocol: SubmissionSettings) -> Measurements:
    """Return the protocol's measurements for the files in a folder."""
    reference = read_reference(folder)
    return score_candidates(read_submission(folder, protocol, reference), reference)


def read_submission(
    folder: Path, protocol: SubmissionSettings, reference: Luna16Reference
) -> pd.DataFrame:
    """Return the protocol's candidates in a folder, with their series' UIDs."""
    candidates = read_findings(folder / protocol.submission, "probability")
    if protocol.series_numbers:
        numbers = read_series_uids(folder / protocol.series_numbers)
        candidates["seriesuid"] = _translate(
            candidates["seriesuid"], numbers, reference.series_uids
        )
    return candidates


def score_candidates(candidates: pd.DataFrame, reference: Luna16Reference) -> Measurements:
    """Return the CPM and the sensitivities of candidates in the format of a LUNA16 submission.

    For `cpm_without_exclusions`, a candidate on an excluded finding counts as a false positive.
    """
    tables = Luna16Tables(candidates, reference.nodules, reference.excluded, reference.series_uids)
    curves = _resampled_curves(tables)
    strict_curves = _resampled_curves(tables._replace(excluded=tables.excluded.iloc[:0]))
    resampled = {"cpm": curves.mean(axis=1), "cpm_without_exclusions": strict_curves.mean(axis=1)}
    for rate, values in zip(FALSE_POSITIVE_RATES, curves.T, strict=True):
        resampled[f"sensitivity_at_{rate:g}"] = values
    return {
        name: Measurement.from_bootstrap(Estimate.from_resamples(values), "scans")
        for name, values in resampled.items()
    }


def _resampled_curves(tables: Luna16Tables) -> FloatArray:
    """Return the FROC sensitivities, then those of each resample: (1 + resamples, rates)."""
    return sensitivities(match_candidates(tables), _BOOTSTRAP.weights(tables.series_uids))


def _translate(series: pd.Series, numbers: list[str], series_uids: list[str]) -> pd.Series:
    """Return the UID of each series that a submission names by a number.

    `numbers` and `series_uids` list the same series in the same order. Leading zeros are ignored.
    """
    uid_of = {number.lstrip("0"): uid for number, uid in zip(numbers, series_uids, strict=True)}
    uids = series.str.lstrip("0").map(uid_of)
    if uids.isna().any():
        raise InputError(
            "the LUNA16 submission (a table of detected nodules) has the unknown series "
            f"{series[uids.isna()].iloc[0]}",
            "only scan numbers that are listed in the file named by series_numbers",
            "check that the block `protocol` in the paper's YAML file names a submission and a "
            "series_numbers file that belong together",
        )
    return uids
