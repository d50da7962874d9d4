"""Suspicion of malignancy: what a network adds to the nodule's size."""

from collections.abc import Iterator
from dataclasses import replace

import pandas as pd

from quorum.learning.tasks.rating.measures import SUSPICION
from quorum.pages.formatting import capitalize, format_count, format_percent
from quorum.results.report import SUMMARIES
from quorum.results.report.summary import (
    MainResult,
    ResultRow,
    Summary,
    estimate_in,
    other_experiments,
)

_SIZES = {"diameter": "the diameter alone", "volume": "the volume alone"}
_BASELINES = _SIZES | {"reader": "a radiologist’s rating"}


@SUMMARIES.register
class RatingSummary(Summary):
    """The gain in AUROC over the diameter or the volume, whichever is harder to beat."""

    table = "rating_summary"

    def summarize(self, results: pd.DataFrame) -> MainResult | None:
        """Return how much the main network's AUROC of suspicion exceeds that of the nodule's size.

        Only predictions from the readers' masks count. If none has an AUROC, return None.
        """
        is_shown = (results["rating"] == SUSPICION) & (results["mask_source"] == "readers")
        results = results[is_shown].dropna(subset="value")
        # Prefer `auroc_others`, which leaves out each reader in turn and scores against the others'
        # ratings. There, diameter and volume are those that the left-out reader drew.
        measure = "auroc_others" if "auroc_others" in set(results["measure"]) else "auroc"
        aurocs = results[results["measure"] == measure]
        if aurocs.empty:
            return None
        experiment = self.inputs.main_experiment(aurocs["experiment"])
        by_subject = aurocs[aurocs["experiment"] == experiment].set_index("subject")
        scores = {subject: estimate_in(row) for subject, row in by_subject.iterrows()}
        # Besides the predictors, the subjects include differences such as `model - diameter`.
        gains = {
            subject: scores[f"model - {subject}"] for subject in _BASELINES if subject in scores
        }
        # The stronger of diameter and volume is the one over which the model gains less.
        best_size = min(_SIZES.keys() & gains.keys(), key=lambda size: (gains[size].value, size))
        return MainResult(
            experiment=experiment,
            question="What does an image say about suspicion, beyond the nodule’s size?",
            answer=f"{capitalize(_SIZES[best_size])} predicts suspicion with an AUROC of "
            f"**{scores[best_size].value:.3f}**; {self.inputs.display_name(experiment)} adds "
            f"**{gains[best_size].value:.3f}**",
            measure="AUROC of suspicion",
            rows=[
                ResultRow(experiment, scores["model"]),
                *(ResultRow(_BASELINES[name], scores[name], gain) for name, gain in gains.items()),
                *self._other_models(aurocs[aurocs["subject"] == "model"], experiment),
            ],
            other_measures={f"gain over {_SIZES[best_size]}": gains[best_size]},
            note=_note(results[results["experiment"] == experiment]),
            has_classes=True,
            num_samples=by_subject["num_samples"].max(),
            num_patients=by_subject["num_patients"].max(),
        )

    def _other_models(self, aurocs: pd.DataFrame, experiment: str) -> Iterator[ResultRow]:
        """Yield the other experiments. Radiomics has all folds, even if the networks have fewer."""
        counts = aurocs.set_index("experiment")["num_samples"]
        for row in other_experiments(aurocs, experiment):
            if counts[row.name] == counts[experiment]:
                yield row
            else:
                nodules = format_count(counts[row.name], self.terms.sample)
                yield replace(row, name=f"{self.terms.title_of(row.name)}, on {nodules}")


def _note(results: pd.DataFrame) -> str:
    """Return what suspicion means and, if measured, the result on pairs of similar volume."""
    note = "“Suspicion” is the median of radiologists’ ratings of malignancy, not a diagnosis."
    # An AUROC is the share of pairs that are put in the right order.
    shares = results[results["measure"] == "auroc_like_volume"].set_index("subject")["value"]
    if shares.empty:
        return note
    return (
        f"{note} Given two nodules of similar volume, the model picks the more suspicious one in "
        f"{format_percent(shares['model'])} of pairs. The diameter alone picks it in "
        f"{format_percent(shares['diameter'])}."
    )
