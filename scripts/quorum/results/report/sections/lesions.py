"""Scores by lesion: the FROC curve, sizes and counts, and pictures of the errors."""

import functools

from quorum.agreement.lesion_scores.display import describe_scores, draw_charts
from quorum.agreement.lesion_scores.scoring import FALSE_POSITIVE, MISSED
from quorum.core.arrays import Array
from quorum.images.resampling import grid_weights, interpolate
from quorum.inference.lesion_errors import (
    ScoredImage,
    error_gallery,
    mask_outlines,
    match_outlines,
    worst_errors,
)
from quorum.inference.results import CloseUp
from quorum.pages.formatting import Record, python_rows, python_value
from quorum.pages.scores import score_name
from quorum.results.evaluation.object_scores import ALL_CLASSES, instance_scorer
from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section


@SECTIONS.register
class LesionResults(Section):
    """The measures of all experiments, and the charts and errors of the main one."""

    title = "Lesions found and missed"
    pages = {"models": 12}
    required_tables = ("lesion_scores", "lesion_counts")
    optional_tables = ("summary",)

    def build(self) -> Content | None:
        """Return nothing if no structure is a lesion."""
        inputs = self.inputs
        experiment = inputs.main_experiment(self.tables["lesion_counts"]["experiment"])
        by_structure = inputs.lesion_scores(experiment)
        if not by_structure:
            return None
        figures = []
        sentences = []
        for number, (structure, scores) in enumerate(by_structure.items(), start=1):
            label = inputs.structure_label(structure) if len(inputs.structure_labels) > 1 else ""
            figures += draw_charts(scores, f"lesions{number}", label, self.terms.length_unit)
            sentences.append(describe_scores(scores, label))
        values = {
            "model": inputs.display_name(experiment),
            "sentences": sentences,
            "rules": inputs.lesion_rules,
            "gallery": error_gallery(self._close_ups(experiment), kind=self.terms.object_kind),
        }
        if self.terms.object_kind:
            table = self.table("object-measures", self._object_rows())
            return Content("", [table], figures, values, title="Objects found and missed")
        table = self.table("lesion-measures", self._measure_rows())
        return Content(tables=[table], figures=figures, values=values)

    def _object_rows(self) -> list[Record]:
        summaries = {
            "held-out folds": self.inputs.ordered("summary"),
            "test set": self.inputs.test_set_summary,
        }
        label = self.inputs.structure_label
        return [
            row
            | {
                "scored_on": part,
                "class": "all" if row["subset"] == ALL_CLASSES else label(row["subset"]),
                "measure": score_name(row["measure"]),
            }
            for part, summary in summaries.items()
            for row in python_rows(summary)
        ]

    def _measure_rows(self) -> list[Record]:
        return [
            {
                "experiment": experiment,
                "structure": self.inputs.structure_label(structure),
                "measure": score_name(name),
                **{key: python_value(value) for key, value in estimate.as_row().items()},
            }
            for experiment in self.inputs.experiments
            for structure, scores in self.inputs.lesion_scores(experiment).items()
            for name, estimate in scores.measures().items()
        ]

    def _close_ups(self, experiment: str) -> list[tuple[str, CloseUp]]:
        """Return the first seed's worst errors, each with the name of its sample."""
        rows = self.tables["lesion_scores"]
        rows = rows[rows["experiment"] == experiment]
        shown = [
            row
            for row in python_rows(rows[rows["outcome"].isin([MISSED, FALSE_POSITIVE])])
            if (run := self.inputs.shown_run(experiment, row["sample_id"]))
            and run.seed == row["seed"]
        ]
        read = functools.lru_cache(maxsize=1)(self._read_image)
        close_ups = []
        for row in worst_errors(shown):
            name = row["sample_id"]
            image = read(experiment, name, row["structure"])
            if len(self.inputs.structure_labels) > 1:
                name += f", {self.inputs.structure_label(row['structure'])}"
            close_ups.append((name, image.close_up(row, self.terms.length_unit)))
        return close_ups

    def _read_image(self, experiment: str, sample_id: str, structure: str) -> ScoredImage:
        """Return a sample on the grid of its masks' files, where no small lesion has vanished."""
        samples = self.inputs.require_samples()
        index = samples.index_of[sample_id]
        number = samples.structures.index(structure)
        native = samples.native_masks(index)
        run = self.inputs.shown_run(experiment, sample_id)
        assert run is not None
        weights = grid_weights(samples.geometry(index), samples.prediction_grid(index))

        bars = samples.text_bars(index)

        def resampled(image: Array, box: tuple[slice, ...]) -> Array:
            return interpolate(image, [w[side] for w, side in zip(weights, box, strict=True)])

        def read(box: tuple[slice, ...]) -> Array:
            image = samples.image(index)
            return resampled(image, box).clip(image.min(), image.max()).astype(image.dtype)

        read_bars = None if bars is None else lambda box: resampled(bars[None], box)[0] != 0

        if kind := self.terms.object_kind:
            matches = instance_scorer(samples, index).match(run.objects(sample_id) or ())
            outlines = match_outlines(matches, kind)
        else:
            outlines = mask_outlines(
                reference=native.consensus_map(self.inputs.study.consensus).mask(number),
                prediction=run.label_map(sample_id).mask(number),
            )
        title = self.inputs.picture_title(sample_id)
        return ScoredImage(
            title, read, samples.legend.channels, native.geometry, outlines, read_bars
        )
