"""Logic gates: what a single neuron can learn, and what it can't."""

import pandas as pd

from quorum.pages.formatting import python_rows
from quorum.pages.tables import Heading
from quorum.results.report import SUMMARIES
from quorum.results.report.summary import MainResult, ResultRow, Summary, without_interval

_WEIGHTS = (
    Heading("first_weight", "weight of a"),
    Heading("second_weight", "weight of b"),
    Heading("bias", "bias"),
)


@SUMMARIES.register
class GatesSummary(Summary):
    """How many gates a perceptron learned."""

    table = "gates"

    def summarize(self, results: pd.DataFrame) -> MainResult:
        """Return each gate's number of correct outputs, with its weights."""
        gates = python_rows(results)
        failed = [gate["gate"] for gate in gates if gate["num_right"] < len(gate["answers"])]
        answer = f"A perceptron learns **{len(gates) - len(failed)} of {len(gates)}** logic gates"
        if failed:
            answer += f", but not {' and '.join(failed)}"
        rows = [
            ResultRow(
                gate["gate"],
                without_interval(gate["num_right"]),
                extras={weight.key: gate[weight.key] for weight in _WEIGHTS},
            )
            for gate in gates
        ]
        return MainResult(
            experiment="",
            question="Which logic gates can a single neuron learn?",
            answer=answer,
            measure="correct outputs, of 4",
            rows=rows,
            note=(
                "A perceptron answers 1 if the weighted sum of the inputs a and b, plus the bias, "
                "is above 0. So it can only learn a gate whose answers 0 and 1 can be separated "
                "by a straight line. XOR has no such line, and needs a hidden layer."
            ),
            extra_headings=_WEIGHTS,
        )
