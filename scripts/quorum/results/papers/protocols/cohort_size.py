"""Count the nodules that a study's inclusion criteria select."""

from __future__ import annotations

from typing import TYPE_CHECKING

from typing_extensions import override

from quorum.config.cohort import CohortConfig
from quorum.results.papers.protocols import PROTOCOLS, PaperProtocol

if TYPE_CHECKING:
    from quorum.results.papers.measuring import Measurements, PaperInputs


@PROTOCOLS.register
class CohortSize(PaperProtocol):
    """Measures the `nodules` and `patients` that the rule select_nodules would keep."""

    needs_annotations = True

    select_nodules: CohortConfig

    @override
    def measure(self, inputs: PaperInputs) -> Measurements:
        from quorum.data.splits.criteria import select_cohort
        from quorum.results.papers.measuring import Measurement

        tables = inputs.read_annotations()
        cohort = select_cohort(
            inputs.read_nodules(), self.select_nodules, series=tables.series, slices=tables.slices
        )
        return {
            "nodules": Measurement(len(cohort.nodules)),
            "patients": Measurement(cohort.nodules["patient_id"].nunique()),
        }
