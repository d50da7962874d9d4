"""An external test: the Dice of a model that was trained elsewhere, beside that of a reader."""

import pandas as pd

from quorum.agreement.fifth_reader.wording import summarize_verdicts
from quorum.pages.formatting import python_rows
from quorum.results.report import SUMMARIES
from quorum.results.report.summary import (
    MainResult,
    ResultRow,
    Summary,
    estimate_in,
    other_experiments,
)


@SUMMARIES.register
class ExternalTestSummary(Summary):
    """The mean Dice of the study's `external_models`."""

    table = "benchmark_summary"

    def summarize(self, results: pd.DataFrame) -> MainResult | None:
        """Return the Dice of the table's last model, beside a reader's and the other models'."""
        dice = results[(results["measure"] == "dice") & (results["reference"] == "others")]
        if dice.empty:
            return None
        name = dice["experiment"].iloc[-1]
        # The sides are the model, the reader who was left out, and the difference of the two.
        by_side = dice[dice["experiment"] == name].set_index("side")
        model = by_side.loc["model"]
        human = estimate_in(by_side.loc["reader"])
        reader = self.terms.reader
        return MainResult(
            experiment=name,
            question="How close does an external model come to these readers?",
            answer=f"The model {name} reaches a Dice of **{model['value']:.2f}**, "
            f"a {reader} **{human.value:.2f}**",
            measure="Dice with the other readers",
            rows=[
                ResultRow(name, estimate_in(model)),
                ResultRow(f"a {reader}", human, estimate_in(by_side.loc["difference"])),
                *other_experiments(dice[dice["side"] == "model"], name),
            ],
            note=f"One {reader} at a time is left out. That {reader} and the model are both "
            "compared with the majority of the others. The model is told where the nodule is. "
            + self._verdict(name),
            num_samples=model["num_samples"],
            num_patients=model["num_patients"],
        )

    def _verdict(self, name: str) -> str:
        tests = self.inputs.tables["benchmark_verdict"]
        rows = python_rows(tests[tests["experiment"] == name])
        return summarize_verdicts(name, rows) if rows else ""
