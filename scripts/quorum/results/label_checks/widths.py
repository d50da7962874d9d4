"""Find a reader or a site that draws wider than the others, with the model as a common measure."""

from collections.abc import Iterator, Mapping, Sequence

import numpy as np
import pandas as pd
import scipy  # Loads its parts on first use.

from quorum.core.tables import Row
from quorum.data.samples.shards import SampleSet
from quorum.results.label_checks.mask_check import MaskCheck
from quorum.results.label_checks.suspicion import MIN_CASES

# ASSUME: below this Dice, the reader and the model haven't outlined the same thing (choice).
_MIN_DICE = 0.5
# ASSUME: a group stands out if its masks differ by a tenth in size, at this level of significance
# for all groups together (choice).
_MIN_LOG_RATIO = np.log(1.1)
_ALPHA = 0.01


def compare_widths(
    checks: Sequence[MaskCheck], samples: SampleSet, site_of: Mapping[str, str]
) -> list[Row]:
    """Return the table `mask_widths`, given each patient's site, if any."""
    rows = []
    for check in checks:
        is_compared = (check.dices >= _MIN_DICE) & (check.drawn_vox > 0)
        if is_compared.any() and not check.is_sparse:
            patient = str(samples.patient_id[check.index])
            reader = samples.legend.reader_of(samples.legend.reader_name(check.reader))
            ratios = check.drawn_vox[is_compared] / check.predicted_vox[is_compared]
            rows.append((patient, reader, site_of.get(patient), np.log(ratios).mean()))
    sizes = pd.DataFrame(rows, columns=["patient", "reader", "site", "log_ratio"])
    return [
        {"kind": kind, **row}
        for kind in ("reader", "site")
        for row in _compare_groups(sizes.groupby([kind, "patient"])["log_ratio"].mean())
    ]


def _compare_groups(log_ratios: pd.Series) -> Iterator[Row]:
    """Yield a row for each group, given values by group and patient; none for a single group.

    The most unusual group is compared with all others, by a Mann-Whitney test. If it stands out, it
    is set aside before the next one is, so that one narrow reader doesn't make the others wide.
    """
    groups = {
        name: values.to_numpy()
        for name, values in log_ratios.groupby(level=0)
        if len(values) >= MIN_CASES
    }
    if len(groups) < 2:
        return
    medians = pd.Series({name: np.median(values) for name, values in groups.items()})
    distances = (medians - medians.median()).abs().round(6)
    # Of two groups, the wider comes first.
    order = sorted(groups, key=lambda name: (distances[name], medians[name]), reverse=True)
    ordinary = dict(groups)
    for name in order:
        # The last one left can only be compared with those that stand out, which says nothing new.
        is_last = len(ordinary) == 1
        pool = groups if is_last else ordinary
        others = np.concatenate([values for other, values in pool.items() if other != name])
        difference = medians[name] - np.median(others)
        # The test has no result if all values are equal.
        p_value = np.nan_to_num(scipy.stats.mannwhitneyu(groups[name], others).pvalue, nan=1)
        differs = abs(difference) >= _MIN_LOG_RATIO and p_value < _ALPHA / len(groups)
        if differs and not is_last:
            del ordinary[name]
        yield {
            "name": name,
            "num_patients": len(groups[name]),
            "size_difference": np.expm1(difference),
            "p_value": p_value,
            "stands_out": name not in ordinary,
        }
