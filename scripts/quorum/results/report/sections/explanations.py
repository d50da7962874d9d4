"""Heat maps: which voxels the networks relied on, with a sanity check on random weights."""

from dataclasses import replace
from functools import partial
from typing import NamedTuple

import pandas as pd
from markupsafe import Markup

from quorum.core.arrays import Array
from quorum.images.display import Display
from quorum.inference.heat_maps import LESION_MAP_MEANING
from quorum.metrics.bootstrap import Bootstrap, significant_signs
from quorum.pages import charts, pictures
from quorum.pages.figures import RenderedChart
from quorum.pages.formatting import Record, python_value
from quorum.pages.heat_colors import color_scale, overlay
from quorum.results.prediction.explanations.files import METHOD_LABELS, TEST_SIGNS, Explanations
from quorum.results.report import SECTIONS
from quorum.results.report.labels import IS_BETTER, Terms
from quorum.results.report.sample_pictures import sample_display, sample_view, shown_slices
from quorum.results.report.section import Content, File, Section


class _HeatMap(NamedTuple):
    label: str
    path: str
    picture: Markup


class _ExplainedSample(NamedTuple):
    sample_id: str
    run: str
    heat_maps: list[_HeatMap]


@SECTIONS.register
class HeatMaps(Section):
    """The results of the rule explain_predictions."""

    title = "Heat maps"
    pages = {"explanations": 10}
    required_tables = ("explanation_sanity",)
    optional_tables = ("explanation_tests",)

    def build(self) -> Content | None:
        """Return some samples' heat maps, and their similarity to those of randomised weights."""
        sanity = self.tables["explanation_sanity"]
        if sanity.empty:
            return None
        groups = sanity.groupby(["experiment", "method", "randomised_share"], as_index=False)
        similarity = groups["spearman"].agg(num_samples="size", spearman="mean", spearman_max="max")
        similarity["method"] = similarity["method"].map(METHOD_LABELS)
        tables = [self.table("explanation-sanity", similarity)]
        is_tested = len(self.tables.get("explanation_tests", ())) > 0
        if is_tested:
            verdicts = judge_heat_maps(self.tables["explanation_tests"])
            tables.append(self.table("explanation-tests", verdicts))

        samples = [
            self._draw_sample(explanations, sample_id)
            for explanations in self.inputs.explanations
            for sample_id in explanations.sample_id
        ]
        # A heat map that depends on what was learned should change once all weights are random.
        fully_randomised = similarity[similarity["randomised_share"] == 1]
        return Content(
            tables=tables,
            linked_samples=[sample.sample_id for sample in samples],
            figures=[_draw_similarity(similarity, self.terms)],
            values={
                "samples": samples,
                "largest_correlation": python_value(fully_randomised["spearman_max"].max()),
                "is_tested": is_tested,
                "lesion_maps": self._describe_lesion_maps(sanity),
                "color_scale": color_scale(1),
            },
            files=[
                File(heat_map.path, pictures.standalone(heat_map.picture))
                for sample in samples
                for heat_map in sample.heat_maps
            ],
        )

    def _describe_lesion_maps(self, sanity: pd.DataFrame) -> list[tuple[str, str]]:
        """Return the title of each linear probe with a lesion map, and what that shows."""
        names = sanity.loc[sanity["method"] == "intrinsic", "experiment"].unique()
        probes = filter(self.inputs.is_linear_probe, names)
        return [(self.terms.title_of(name), LESION_MAP_MEANING) for name in probes]

    def _draw_sample(self, run: Explanations, sample_id: str) -> _ExplainedSample:
        """Return a picture of each of a sample's heat maps, over its image and its consensus."""
        samples = self.inputs.require_samples()
        index = samples.index_of[sample_id]
        reference = self.inputs.consensus_masks(index).mask(0)
        consensus = reference.to_array()
        view = sample_view(samples, index, samples.label_map(index).mask(0).to_array(), [reference])
        slices = shown_slices(samples, index, view)
        view = replace(view, bars=[image.bars[0] for image in slices])
        contour = pictures.ContourPath(
            "consensus", "consensus", pictures.contour_path(consensus, view)
        )
        if samples.legend.object_kind:
            contour = contour._replace(path="")  # the shard has painted objects, not the readers'
        display = sample_display(samples, samples.image(index), [reference])
        stem = f"explanations/{run.experiment}_fold{run.fold}_seed{run.seed}_{sample_id}"
        model = self.terms.title_of(run.experiment)
        heat_maps = []
        for number, (label, shares) in enumerate(run.of_sample(sample_id, consensus.shape, model)):
            heated = [
                image.map(partial(_with_heat, display, heat * ~image.bars[0]))
                for image, heat in zip(slices, view.read_slices(shares.__getitem__), strict=True)
            ]
            pixels = pictures.join_planes(heated, samples.coverage(index), view)
            title = self.inputs.picture_title(f"{label}, {self.terms.sample} {sample_id}")
            picture = pictures.Picture(title, pixels, [contour], view)
            heat_maps.append(_HeatMap(label, f"{stem}_{number}.svg", picture.inline()))
        run_label = f"{model}, fold {run.fold}, seed {run.seed}"
        return _ExplainedSample(sample_id, run_label, heat_maps)


def judge_heat_maps(tests: pd.DataFrame) -> list[Record]:
    """Return whether the heat maps score significantly better than their control.

    `tests` is the table `explanation_tests`. The result has one row per experiment, method and
    test, with the mean gain over the control, its interval, and the verdict in `is_better`.
    """
    rows = []
    gains = []
    for (experiment, method, test), group in tests.groupby(["experiment", "method", "test"]):
        # The sign makes a positive difference mean better, also where lower values are better.
        differences = TEST_SIGNS[test] * (group["value"] - group["control"])
        gains.append(Bootstrap().mean_difference(differences, group["patient_id"]))
        row = {
            "experiment": experiment,
            "method": METHOD_LABELS[method],
            "test": test.replace("_", " "),
            "mean": float(group["value"].mean()),
            "control": float(group["control"].mean()),
            "num_patients": group["patient_id"].nunique(),
        }
        rows.append(row | gains[-1].as_row())
    for row, sign in zip(rows, significant_signs(gains), strict=True):
        row["is_better"] = IS_BETTER[sign]
    return rows


def _with_heat(display: Display, shares: Array, image: Array) -> Array:
    return overlay(display.levels(image)[0], shares)


def _draw_similarity(similarity: pd.DataFrame, terms: Terms) -> RenderedChart:
    """Return a chart of how heat maps lose their likeness as more layers are randomised."""
    # Each line starts with the trained network itself: nothing randomised, correlation 1.
    lines = [
        charts.Line(
            f"{method}, {terms.title_of(name)}",
            [0, *group["randomised_share"]],
            [1, *group["spearman"]],
        )
        for (name, method), group in similarity.groupby(["experiment", "method"], sort=False)
    ]
    return charts.lines(
        "explanation-sanity",
        "Heat maps change when weights are randomised",
        lines,
        x_label="fraction of layers randomised, from the output on",
        y_label="Spearman’s ρ",
    )
