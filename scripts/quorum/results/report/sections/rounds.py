"""How this round of labelling and training compares with the earlier ones."""

from quorum.agreement.model_differences import DIFFERENCE_CLAIMS
from quorum.pages.failures import describe_lead, lead_in
from quorum.pages.formatting import Record, capitalize, format_count, python_rows
from quorum.pages.scores import format_score
from quorum.results.evaluation.rounds.gains import EARLIER_MODEL
from quorum.results.evaluation.rounds.held_out import ACCURACY
from quorum.results.report import SECTIONS
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.section import Content, Section

_MEASURES = {"dice": "Dice", "f1": "mean F1 per image", ACCURACY: "accuracy"}


@SECTIONS.register
class EarlierRounds(Section):
    """The results of the rule compare_rounds."""

    title = "Compared with earlier rounds"
    pages = {"index": 11}
    required_tables = ("round_gains", "changed_labels")

    def build(self) -> Content | None:
        """Return the gains over the earlier models, and the held-out labels that have changed."""
        gains = [_describe(self.inputs, row) for row in python_rows(self.tables["round_gains"])]
        changes = self.tables["changed_labels"]
        if not gains and changes.empty:
            return None
        measures = changes["measure"].unique()
        warnings = [_flattery(self.inputs, measure) for measure in measures]
        rows = changes.assign(measure=changes["measure"].map(_MEASURES))
        return Content(
            tables=[self.table("changed-labels", rows)] if len(rows) else [],
            values={"gains": gains, "warnings": list(filter(None, warnings))},
        )


def describe_gain(inputs: ReportInputs, experiment: str) -> list[str]:
    """Return the sentences on an experiment's gain over the model that it started from, if any."""
    gains = inputs.tables.get("round_gains")
    rows = [] if gains is None else python_rows(gains[gains["experiment"] == experiment])
    return [_describe(inputs, row) for row in rows]


def describe_flattery(inputs: ReportInputs, experiment: str) -> str:
    """Return, as a phrase, how changes of the held-out labels flatter a score, if they do."""
    if experiment in {run.experiment for run in inputs.predictions}:
        return _flattery(inputs, "dice") or _flattery(inputs, "f1")
    classified = inputs.tables.get("classifier_scores")
    is_classifier = classified is not None and experiment in set(classified["experiment"])
    return _flattery(inputs, ACCURACY) if is_classifier else ""


def _describe(inputs: ReportInputs, row: Record) -> str:
    model = inputs.display_name(row["experiment"])
    patients = format_count(row["num_patients"], inputs.terms.patient)
    sentence = (
        f"On the {patients} that both held out, the {_MEASURES[row['measure']]} of {model} is "
        f"{row['mean']:.3f}, and that of {EARLIER_MODEL} {row['baseline_mean']:.3f}. "
        f"The gain over {EARLIER_MODEL} is {format_score(row, 'difference')}"
    )
    if lead := lead_in(row):
        winner = model if row["difference"] > 0 else EARLIER_MODEL
        sentence += f"; {describe_lead(lead, winner, inputs.terms.patient)}"
    claim = DIFFERENCE_CLAIMS[row["answer"]].format(name=model, baseline=EARLIER_MODEL)
    return f"{sentence}. {capitalize(claim)}."


def _flattery(inputs: ReportInputs, measure: str) -> str:
    changes = inputs.tables.get("changed_labels")
    if changes is None:
        return ""
    changes = changes[(changes["measure"] == measure) & changes["is_flattering"]]
    if changes.empty:
        return ""
    held_out = format_count(int(changes["num_held_out"].iloc[0]), f"held-out {inputs.terms.sample}")
    how = " or ".join(sorted(changes["change"].unique()))
    return (
        f"the score is flattered, because {len(changes):,} of {held_out} "
        f"{'was' if len(changes) == 1 else 'were'} {how} where the model disagreed, while errors "
        f"that it shares with the other labels remain. For a fair score, review all of them "
        f"without its predictions, or test on new {inputs.terms.patients}"
    )
