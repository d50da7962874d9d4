"""Restored images: how many of the nodules that a detector misses at low dose they recover."""

import math

import pandas as pd

from quorum.metrics.bootstrap import Estimate
from quorum.pages.formatting import format_percent, python_rows
from quorum.results.report import SUMMARIES
from quorum.results.report.summary import (
    MainResult,
    ResultRow,
    Summary,
    estimate_in,
    other_experiments,
)
from quorum_low_dose.tasks.restoration import FILTERED, FULL, LOW, RESTORED

# ASSUME: a share of fewer nodules says nothing (choice).
_MIN_LOST_NODULES = 5
_VERSIONS = {
    RESTORED: "restored",
    LOW: "low dose",
    FILTERED: "the best Gaussian filter",
    FULL: "full dose",
}


@SUMMARIES.register
class RestorationSummary(Summary):
    """The fraction of lost nodules that is recovered, and the sensitivity at each dose."""

    table = "dose_summary"

    def summarize(self, results: pd.DataFrame) -> MainResult:
        """Return which share of the nodules lost at low dose the main network recovers.

        The result's rows are the detector's sensitivity on each version of the scans.
        """
        sensitivities = results[results["measure"] == "nodules found"]
        experiment = self.inputs.main_experiment(sensitivities["experiment"])
        by_version = sensitivities[sensitivities["experiment"] == experiment].set_index("version")
        restored = by_version.loc["restored"]
        shares = results[results["measure"] == "share given back"]
        recovered = shares[shares["experiment"] == experiment].iloc[0]
        # In this row, `num_nodules` is the number found at full dose minus that at low dose.
        num_lost = max(int(recovered["num_nodules"]), 0)
        is_gain = (results["measure"] == "gain of restoration") & (
            results["experiment"] == experiment
        )
        gains = {row["version"]: estimate_in(row) for row in python_rows(results[is_gain])}
        rows = [
            ResultRow(name, estimate_in(by_version.loc[version]), gains.get(version))
            for version, name in _VERSIONS.items()
            if version in by_version.index
        ]
        rows += other_experiments(sensitivities[sensitivities["version"] == "restored"], experiment)
        return MainResult(
            experiment=experiment,
            question="Does restoration recover the nodules that are missed at low dose?",
            answer=_answer(self.inputs.display_name(experiment), num_lost, estimate_in(recovered)),
            measure="nodules found at one false positive per scan, %",
            rows=rows,
            note=(
                "A better-looking image isn’t enough: compared with the full-dose scans, the "
                f"detector lost {restored['num_erased']:.0f} nodules and gained "
                f"{restored['num_invented']:.0f} false positives in the restored scans."
            ),
            num_samples=restored["num_scans"],
            is_share=True,
        )


def _answer(experiment: str, num_lost: int, share: Estimate) -> str:
    """Return the sentence on which share of the nodules lost at low dose is found again."""
    if num_lost < _MIN_LOST_NODULES:
        return (
            f"The low dose cost **{num_lost}** nodules: too few to say what {experiment} recovers"
        )
    answer = (
        f"The low dose cost a detector {num_lost} nodules, and {experiment} recovers "
        f"**{format_percent(share.value)}** of them"
    )
    if math.isnan(share.low):
        return f"{answer}; with fewer than ten patients, there is no interval"
    if share.low >= 0.5:
        return f"{answer}: at least half"
    if share.high < 0.5:
        return f"{answer}: less than half"
    return f"{answer}; the interval includes one half"
