"""Predict a reader's suspicion of malignancy from the same reader's other ratings.

Source: Hancock & Magnan 2016, doi 10.1117/1.JMI.3.4.044504.
"""

from typing import TYPE_CHECKING, override

from quorum.results.papers.protocols import PROTOCOLS
from quorum_lidc_papers.papers.protocols.malignancy_from_ratings.settings import RatingStudySettings

if TYPE_CHECKING:
    from quorum.results.papers.measuring import Measurements, PaperInputs


@PROTOCOLS.register
class MalignancyFromRatings(RatingStudySettings):
    """Each annotation is a sample; those with a malignancy of 3 are dropped.

    Measures `<classifier>.accuracy`, `.sensitivity`, `.auc` and `.upper_bound`, as means over the
    splits; `annotations`, `annotations_with_3`, `scans` and `malignant_share`; and for equal
    ratings with different outcomes, `conflicting_labels.groups` and `.annotations`, and the same
    for `conflicting_ratings`.
    """

    needs_annotations = True

    @override
    def measure(self, inputs: PaperInputs) -> Measurements:
        from quorum.data.datasets.lidc.pylidc_database import read_first_release
        from quorum_lidc_papers.papers.protocols.malignancy_from_ratings.experiment import (
            run_experiment,
        )

        return run_experiment(inputs.read_annotations(), read_first_release(), self)
