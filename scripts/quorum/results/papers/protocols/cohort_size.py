"""Count the nodules that a study's inclusion criteria select."""

from typing import TYPE_CHECKING, override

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
        from quorum.data.splits import criteria
        from quorum.results.papers.measuring import Measurement

        series = inputs.read_annotations().series
        cohort = criteria.Cohort(inputs.read_nodules())
        criteria.keep_by_annotations(cohort, self.select_nodules)
        criteria.keep_by_size(cohort, self.select_nodules, series)
        criteria.keep_listed_patients(cohort, self.select_nodules, series)
        criteria.keep_random_patients(cohort, self.select_nodules)
        return {
            "nodules": Measurement(len(cohort.nodules)),
            "patients": Measurement(cohort.nodules["patient_id"].nunique()),
        }
