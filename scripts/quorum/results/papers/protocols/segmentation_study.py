"""Take a paper's figures from a study that segments."""

from typing import TYPE_CHECKING, override

from quorum.results.papers.protocols import PROTOCOLS, StudyProtocol

if TYPE_CHECKING:
    from quorum.results.papers.measuring import Measurements, PaperInputs

_SUMMARY = "compare_experiments/summary.csv"
_SAMPLES = "check_samples/samples.csv"


@PROTOCOLS.register
class SegmentationStudy(StudyProtocol):
    """Measures the number of `samples`, and each mean of the table `summary` on the held-out folds.

    These are named `<experiment>/<measure>/<reference>`, as in `unet/dice/consensus`. If there are
    several structures, the mean of one has its name added: `unet/dice/consensus/liver`.
    """

    @override
    def study_outputs(self) -> list[str]:
        return [_SUMMARY, _SAMPLES]

    @override
    def measure(self, inputs: PaperInputs) -> Measurements:
        from quorum.core.tables import read_table
        from quorum.metrics.bootstrap import Estimate
        from quorum.results.papers.measuring import Measurement

        results = inputs.require_study()
        measurements = {"samples": Measurement(len(read_table(results / _SAMPLES, "samples")))}
        summary = read_table(results / _SUMMARY, "summary").dropna(subset="value")
        for row in summary.itertuples():
            name = f"{row.experiment}/{row.measure}/{row.reference}"
            if row.subset != "whole":
                name += f"/{row.subset}"
            estimate = Estimate(row.value, row.low, row.high)
            measurements[name] = Measurement.from_bootstrap(estimate, "patients")
        return measurements
