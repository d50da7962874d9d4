"""Some images with their masks, for the front page."""

from typing import NamedTuple

import numpy as np
import pandas as pd
from markupsafe import Markup

from quorum.data.splits.split import TEST_PART
from quorum.pages.figures import RenderedChart
from quorum.results.report import SECTIONS
from quorum.results.report.method_figure import draw_methods
from quorum.results.report.sample_pictures import draw_sample
from quorum.results.report.section import Content, Section

_QUANTILES = {"a good result": 0.9, "a typical result": 0.5, "a poor result": 0.1}


class ExamplePicture(NamedTuple):
    """A sample's picture."""

    sample_id: str
    picture: Markup
    caption: str


@SECTIONS.register
class ExampleSamples(Section):
    """Three samples that nobody picked by hand."""

    title = "Images with their masks"
    pages = {"index": 12}

    def build(self) -> Content | None:
        """Return samples at fixed quantiles of a score or the fit, or else evenly spaced ones."""
        samples = self.inputs.samples
        if not samples:
            return None
        if comparison := self._compare_methods():
            return comparison
        f1 = self.inputs.object_f1(self.inputs.shown_experiment)
        captions_by_score = self._by_dice() or _captions(f1, "F1")
        # Without a score, as many evenly spaced samples are shown, with empty captions.
        evenly_spaced = np.linspace(0, len(samples) - 1, len(_QUANTILES)).astype(int)
        uncaptioned = dict.fromkeys(map(str, samples.sample_id[evenly_spaced]), "")
        captions = captions_by_score or self._by_fit() or uncaptioned
        examples = [
            ExamplePicture(
                sample_id, draw_sample(self.inputs, samples.index_of[sample_id]).inline(), text
            )
            for sample_id, text in captions.items()
        ]
        title = f"Some of the {self.terms.samples}"
        if samples.num_readers.any():
            title = f"Images with their {self.terms.masks}"
        # With one model, the page has the pictures above, and a paper's figure is only a download.
        return Content(
            title=title,
            figures=self._draw_model(captions_by_score),
            values={"examples": examples, "is_scored": bool(captions_by_score)},
            linked_samples=list(captions),
        )

    def _compare_methods(self) -> Content | None:
        """Return the figure of all methods, for the samples at the quantiles of their mean Dice."""
        with_masks = {run.experiment for run in self.inputs.predictions}
        methods = [name for name in self.inputs.compared_methods if name in with_masks]
        if len(methods) < 2 or "sample_results" not in self.tables:
            return None
        results = self.tables["sample_results"]
        dice = results.pivot_table("consensus_dice", "sample_id", "experiment")
        mean_dice = dice.reindex(columns=methods).dropna().mean(axis="columns")
        has_all_masks = [
            all(self.inputs.shown_run(name, sample_id) for name in methods)
            for sample_id in mean_dice.index
        ]
        cases = _at_quantiles(mean_dice.loc[has_all_masks])
        if not cases:
            return None
        return Content(
            title="The methods side by side",
            figures=[draw_methods(self.inputs, methods, cases)],
            values={"cases": cases},
            linked_samples=list(cases),
        )

    def _draw_model(self, captions: dict[str, str]) -> list[RenderedChart]:
        """Return the shown experiment's figure of the samples at the `_QUANTILES`, if any."""
        experiment = self.inputs.shown_experiment
        has_masks = all(self.inputs.shown_run(experiment, name) for name in captions)
        if not captions or not has_masks or self.terms.object_kind:
            return []
        labels = {name: caption.partition(",")[0] for name, caption in captions.items()}
        return [draw_methods(self.inputs, [experiment], labels)]

    def _by_fit(self) -> dict[str, str]:
        """Return a caption by sample id, for training cases with the model's masks, if any."""
        fits = sorted(self.inputs.shown_fits.items(), key=lambda item: item[1])
        if not fits:
            return {}
        shown = [fits[round(quantile * (len(fits) - 1))] for quantile in _QUANTILES.values()]
        return {name: f"a training case, fit {fit:.2f} (not a score)" for name, fit in shown}

    def _by_dice(self) -> dict[str, str]:
        """Return a caption by sample id, for the samples at the `_QUANTILES` of the Dice.

        The result is empty if the shown experiment has no Dice.
        """
        results = self.tables.get("sample_results")
        if results is None:
            return {}
        results = results[results["experiment"] == self.inputs.shown_experiment]
        # The report has no masks of the test set.
        results = results[results["part"] != TEST_PART]
        # The same Dice as in the main result: with the other readers, if there are any.
        column = "model_dice" if results["model_dice"].notna().any() else "consensus_dice"
        reference = "the other readers" if column == "model_dice" else "the reference"
        return _captions(results.groupby("sample_id")[column].mean().dropna(), "Dice", reference)


def _captions(scores: pd.Series, measure: str, reference: str = "the reference") -> dict[str, str]:
    """Return a caption by sample id, for the samples at the `_QUANTILES` of their scores."""
    return {
        sample_id: f"{label}, {measure} {scores[sample_id]:.2f} with {reference}"
        for sample_id, label in _at_quantiles(scores).items()
    }


def _at_quantiles(scores: pd.Series) -> dict[str, str]:
    """Return the label of each of the `_QUANTILES`, by the id of the sample with that score."""
    if scores.empty:
        return {}
    ids = scores.sort_values(kind="stable").index
    return {ids[round(quantile * (len(ids) - 1))]: label for label, quantile in _QUANTILES.items()}
