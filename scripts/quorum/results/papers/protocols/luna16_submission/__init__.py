"""Score a detector's published candidates by LUNA16's rules."""

from typing import TYPE_CHECKING, override

from quorum.results.papers.protocols import PROTOCOLS
from quorum.results.papers.protocols.luna16_submission.settings import SubmissionSettings

if TYPE_CHECKING:
    from quorum.results.papers.measuring import Measurements, PaperInputs


@PROTOCOLS.register
class Luna16Submission(SubmissionSettings):
    """Needs LUNA16's annotations.csv, annotations_excluded.csv and seriesuids.csv too.

    Measures `cpm`, `sensitivity_at_0.125` to `sensitivity_at_8`, and `cpm_without_exclusions`,
    for which a candidate on an excluded finding is a false positive.
    """

    @override
    def measure(self, inputs: PaperInputs) -> Measurements:
        from quorum.results.papers.protocols.luna16_submission.scoring import score_submission

        return score_submission(inputs.require_files(), self)
