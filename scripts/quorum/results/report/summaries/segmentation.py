"""Masks: the Dice of a model beside that of a reader, both against the other readers."""

import math
from collections.abc import Collection, Iterator
from dataclasses import replace
from functools import partial

import pandas as pd

from quorum.agreement.lesion_scores.summary import MAIN_LESION_MEASURES
from quorum.agreement.presence import PRESENCE_MEASURES, SPECIFICITY
from quorum.core.many_structures import MAX_LISTED, list_scores
from quorum.data.splits.split import TEST_PART
from quorum.metrics.bootstrap import Estimate
from quorum.pages import charts
from quorum.pages.failures import (
    describe_failures,
    describe_lead,
    describe_poor_masks,
    failures_in,
    lead_in,
)
from quorum.pages.figures import RenderedChart
from quorum.pages.formatting import Record, format_count, python_value
from quorum.pages.scores import format_estimate, score_name, state_estimate
from quorum.results.report import SUMMARIES
from quorum.results.report.method_table import (
    MAX_NAMED_STRUCTURES,
    describe_reference,
    method_table,
    shown_subsets,
)
from quorum.results.report.summary import (
    MainResult,
    ResultRow,
    Summary,
    estimate_in,
    other_experiments,
)

# The experiments that segment a nodule by a simple rule.
_RULES = {
    "threshold": "The threshold baseline keeps the bright voxels around the centre.",
    "ball": "The ball baseline draws the same sphere every time.",
}
_AVERAGE_MASK = "the average training mask"
_ABSENT = (
    "These means leave out the images in which no reader marked anything. The test of whether "
    "the model is as good as a reader (the fifth-reader test) also counts false positives in "
    "those images, so its figures can differ."
)


@SUMMARIES.register
class SegmentationSummary(Summary):
    """The mean Dice."""

    table = "summary"

    def summarize(self, results: pd.DataFrame) -> MainResult | None:
        """Return the main model's Dice, beside a reader's if there were enough to leave one out."""
        all_subsets = results
        # The subset `whole` has all samples except nodules that extend beyond their cube.
        results = results[results["subset"] == "whole"]
        against_others = results[results["reference"] == "others"]
        against_consensus = results[results["reference"] == "consensus"]
        dice = against_consensus[against_consensus["measure"] == "dice"]
        if "reader_dice" in set(against_others["measure"]):
            result = self._beside_reader(against_others)
        elif len(dice):
            result = self._alone(dice)
        else:
            return None

        model_rows = against_consensus[against_consensus["experiment"] == result.experiment]
        by_measure = model_rows.drop_duplicates("measure").set_index("measure")
        baseline = _average_mask(by_measure)
        if len(against_others) and SPECIFICITY in by_measure.index:
            result = replace(result, note=f"{result.note} {_ABSENT}")
        # Beside a reader, the rows have another reference than the baseline's Dice.
        if baseline and not result.is_beside_reader:
            result = replace(result, rows=[result.rows[0], baseline, *result.rows[1:]])
        others = [name for name in self.inputs.compared_methods if name != result.experiment]
        return replace(
            result,
            answer=self._answer(result),
            explanation=" ".join(self._explain(result)),
            failures=" ".join(self._failures(result, by_measure)),
            second_answer=self._against_consensus(by_measure) if result.is_beside_reader else "",
            remarks=self._comparison(result, baseline),
            weakness=self._weakness(result, by_measure),
            methods=method_table(self.inputs),
            baseline=baseline or self._best_rule(result),
            by_structure=self._by_structure(all_subsets, result.experiment),
            other_measures=self._lesion_measures(result.experiment)
            | self._presence_measures(all_subsets, result.experiment, PRESENCE_MEASURES)
            | self._on_test_set(result.experiment),
            measures_of_others={
                name: self._presence_measures(all_subsets, name, [SPECIFICITY]) for name in others
            },
        )

    def _answer(self, result: MainResult) -> str:
        """Return the model's Dice beside the second row's: a reader, the baseline or a rival."""
        model, *others = result.rows
        answer = f"{self.subject(result.experiment)} reaches a Dice of "
        answer += state_estimate(model.estimate)
        if not others:
            return answer
        rival = others[0].name
        if rival in self.inputs.experiments:
            rival = self.inputs.display_name(rival)
        elif rival == _AVERAGE_MASK:
            rival = f"a baseline that draws {rival} on every {self.terms.sample}"
        return f"{answer}, compared with **{others[0].value:.2f}** for {rival}"

    def _explain(self, result: MainResult) -> Iterator[str]:
        """Yield what a reader of the rows can't know."""
        if self._lesion:
            yield (
                f"The model is told where each {self._lesion} is, so a miss is a mask that barely "
                "overlaps it."
            )
        if (num_structures := len(self.inputs.structure_labels)) > 1:
            yield f"The Dice is the mean over the {num_structures} structures."
        if result.explanation:
            yield result.explanation
        yield from (_RULES[row.name] for row in result.rows if row.name in _RULES)

    @property
    def _lesion(self) -> str:
        """What a sample is called if it is a cube around one lesion; otherwise empty."""
        samples = self.inputs.samples
        return self.terms.sample if samples and not samples.is_whole else ""

    def _against_consensus(self, by_measure: pd.DataFrame) -> str:
        """Return a sentence on the Dice that papers report, from a model's rows against it."""
        if "dice" not in by_measure.index or pd.isna(by_measure.loc["dice", "value"]):
            return ""
        dice = state_estimate(estimate_in(by_measure.loc["dice"]))
        return (
            f"Papers usually score against {describe_reference(self.inputs)} instead. "
            f"That gives a second Dice, {dice}."
        )

    def _failures(self, result: MainResult, by_measure: pd.DataFrame) -> Iterator[str]:
        """Yield the sentences on the folds, and on any test set whose pass doesn't have them."""
        experiment = result.experiment
        describe = partial(describe_failures, patient=self.terms.patient, lesion=self._lesion)
        if "dice" in by_measure.index and (
            failures := failures_in(_record(by_measure.loc["dice"]))
        ):
            has_more_patients = failures.num_patients > (result.num_patients or math.inf)
            if result.is_beside_reader and has_more_patients:
                total = format_count(failures.num_patients, self.terms.patient)
                yield f"With the {self.terms.samples} that fewer readers drew, there are {total}."
            num_seeds = self._rows_of("scores", experiment, "seed").nunique()
            is_worst = num_seeds > 1 and failures.num_failed
            yield describe(
                failures, subject=f"The worst of its {num_seeds} seeds" if is_worst else "It"
            )
        verdicts = set(self._rows_of("fifth_reader", experiment, "verdict"))
        if verdicts - {"none"} == {"not_inferior"}:
            return
        for row in self.inputs.test_set_dice:
            is_overall = (row["experiment"], row["subset"]) == (experiment, "whole")
            if is_overall and (failures := failures_in(row)):
                yield describe(failures, subject="In the test set, it")

    def _rows_of(self, table: str, experiment: str, column: str) -> pd.Series:
        rows = self.inputs.tables.get(table, pd.DataFrame(columns=["experiment", column]))
        return rows.loc[rows["experiment"] == experiment, column]

    def _comparison(self, result: MainResult, baseline: ResultRow | None) -> list[str]:
        """Return a sentence on the best other experiment, or else on the baseline."""
        others = [row for row in result.rows if row.lead and row is not baseline]
        named = [replace(row, name=self.inputs.display_name(row.name)) for row in others]
        rival = next(iter(named), baseline)
        if rival is None or rival.gain is None or rival.lead is None:
            return []
        model = self.inputs.display_name(result.experiment)
        winner = model if rival.gain.value > 0 else rival.name
        lead = describe_lead(rival.lead, winner, self.terms.patient)
        return [f"The gain over {rival.name} is {format_estimate(rival.gain)}; {lead}."]

    def _weakness(self, result: MainResult, by_measure: pd.DataFrame) -> str:
        """Return why the model is poor, from its rows against the consensus. Readers may be too."""
        if result.is_beside_reader and result.rows[0].value >= result.rows[1].value:
            return ""
        if not {"dice", "hit_rate"} <= set(by_measure.index):
            return ""
        dice, hits = (_record(by_measure.loc[name]) for name in ("dice", "hit_rate"))
        failures = failures_in(dice)
        if failures is None or dice["value"] is None:
            return ""
        poor = describe_poor_masks(dice["value"], hits["value"], failures, self.terms.patient)
        # The answer beside a reader has another reference, and so other figures.
        return f"{poor} (against the consensus)" if poor and result.is_beside_reader else poor

    def _on_test_set(self, experiment: str) -> dict[str, Estimate]:
        """Return the Dice of an experiment's ensemble on the test set, if that is open."""
        for row in self.inputs.test_set_dice:
            if (row["experiment"], row["subset"]) == (experiment, "whole"):
                cases = self.terms.count(self.inputs.data_kind, row["num_samples"])
                return {f"Dice with the reference on the test set ({cases})": estimate_in(row)}
        return {}

    def _by_structure(self, results: pd.DataFrame, experiment: str) -> str:
        """Return a sentence on the worst structures, if there are too many to read through."""
        rows = results[(results["experiment"] == experiment) & (results["measure"] == "dice")]
        rows = rows.query("reference == 'consensus' and subset not in ('whole', 'truncated')")
        dice = rows.set_index("subset")["value"].dropna().rename(self.inputs.structure_label)
        if len(dice) <= MAX_LISTED:
            return ""
        return f"Dice by structure: {list_scores(dice.to_dict())}."

    def _lesion_measures(self, experiment: str) -> dict[str, Estimate]:
        """Return the sensitivity by lesion and the false positives per image."""
        measures: dict[str, Estimate] = {}
        for structure, scores in self.inputs.lesion_scores(experiment).items():
            is_named = len(self.inputs.structure_labels) > 1
            prefix = f"{self.inputs.structure_label(structure)}: " if is_named else ""
            for name, estimate in scores.measures().items():
                if name in MAIN_LESION_MEASURES and math.isfinite(estimate.value):
                    measures[prefix + score_name(name)] = estimate
        return measures

    def _presence_measures(
        self, results: pd.DataFrame, experiment: str, names: Collection[str]
    ) -> dict[str, Estimate]:
        """Return the measures of the structures that some cases lack; of many, only their means."""
        rows = results[
            (results["experiment"] == experiment) & (results["reference"] == "consensus")
        ]
        rows = rows[rows["measure"].isin(names)]
        measures = {}
        for _, row in rows[rows["subset"].isin(shown_subsets(rows))].iterrows():
            is_named = row["subset"] != "whole"
            prefix = f"{self.inputs.structure_label(row['subset'])}: " if is_named else ""
            measures[prefix + score_name(row["measure"])] = estimate_in(row)
        return measures

    def _beside_reader(self, results: pd.DataFrame) -> MainResult:
        """Return the main model's Dice and a reader's, from rows against the other readers."""
        dice = results[results["measure"] == "dice"]
        experiment = self.inputs.main_experiment(dice["experiment"])
        by_measure = results[results["experiment"] == experiment].drop_duplicates("measure")
        by_measure = by_measure.set_index("measure")
        model = by_measure.loc["dice"]
        human = estimate_in(by_measure.loc["reader_dice"])
        reader = self.terms.reader
        return MainResult(
            experiment=experiment,
            question="How close does a model come to a human reader?",
            answer="",
            measure="Dice with the other readers",
            rows=[
                ResultRow(experiment, estimate_in(model)),
                ResultRow(f"a {reader}", human, estimate_in(by_measure.loc["dice_difference"])),
                *self._other_models(dice, experiment),
            ],
            explanation=f"Each {reader} is left out in turn. That {reader} and the model are "
            "then both scored against the majority of the others.",
            note=self.verdict(experiment),
            num_samples=model["num_samples"],
            num_patients=model["num_patients"],
            is_beside_reader=True,
        )

    def _other_models(self, dice: pd.DataFrame, experiment: str) -> list[ResultRow]:
        """Return the other experiments, each with the main one's gain from the table `pairs`."""
        gains, leads = {}, {}
        for pair in self.inputs.pairs:
            if pair["measure"] != "dice" or pair["reference"] != dice["reference"].iloc[0]:
                continue
            gain = estimate_in(pair, ("difference", "low", "high"))
            first, second = pair["experiment_a"], pair["experiment_b"]
            gains[first, second] = gain
            gains[second, first] = Estimate(-gain.value, -gain.high, -gain.low)
            leads[first, second] = leads[second, first] = lead_in(pair)
        rows = other_experiments(dice, experiment)
        pairs = [(experiment, row.name) for row in rows]
        return [
            replace(row, gain=gains.get(pair), lead=leads.get(pair))
            for row, pair in zip(rows, pairs, strict=True)
        ]

    def _best_rule(self, result: MainResult) -> ResultRow | None:
        """Return the baseline of a network for nodules: the best simple rule that the study ran."""
        if result.experiment in _RULES:
            return None
        rules = (row for row in result.rows if row.name in _RULES)
        return next((replace(row, name=self.inputs.display_name(row.name)) for row in rules), None)

    def _alone(self, dice: pd.DataFrame) -> MainResult:
        """Return the main model's Dice with the consensus, where no reader can be left out."""
        experiment = self.inputs.main_experiment(dice["experiment"])
        model = dice[dice["experiment"] == experiment].iloc[0]
        others = self._other_models(dice, experiment)
        labels = self.inputs.structure_labels
        structures = " and ".join(labels) or "the images"
        if len(labels) > MAX_NAMED_STRUCTURES:
            structures = f"{len(labels)} structures"
        return MainResult(
            experiment=experiment,
            question=f"How well does a model segment {structures}?",
            answer="",
            measure="Dice with the reference",
            rows=[ResultRow(experiment, estimate_in(model)), *others],
            note=f"The reference is {describe_reference(self.inputs)}.",
            num_samples=model["num_samples"],
            num_patients=model["num_patients"],
            figure=None if others else self._draw_distribution(experiment),
        )

    def _draw_distribution(self, experiment: str) -> RenderedChart | None:
        results = self.inputs.tables.get("sample_results")
        if results is None:
            return None
        is_shown = (results["experiment"] == experiment) & (results["part"] != TEST_PART)
        dice = results.loc[is_shown, "consensus_dice"]
        each = "structure in each " if len(self.inputs.structure_labels) > 1 else ""
        title = f"Dice of each {each}{self.terms.sample}"
        return charts.histogram("dice-distribution", title, dice, x_label="Dice with the reference")


def _average_mask(by_measure: pd.DataFrame) -> ResultRow | None:
    """Return the baseline of whole images, from an experiment's rows against the consensus."""
    if "baseline_dice" not in by_measure.index:
        return None
    dice = estimate_in(by_measure.loc["baseline_dice"])
    gain = _record(by_measure.loc["baseline_gain"])
    return ResultRow(_AVERAGE_MASK, dice, estimate_in(gain), lead=lead_in(gain))


def _record(row: pd.Series) -> Record:
    return {str(column): python_value(value) for column, value in row.items()}
