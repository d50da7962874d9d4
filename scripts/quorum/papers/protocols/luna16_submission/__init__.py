"""Score a detector's published candidates by LUNA16's rules."""

from __future__ import annotations

from typing import TYPE_CHECKING

from typing_extensions import override

from quorum.papers.protocols import PROTOCOLS, PaperProtocol

if TYPE_CHECKING:
    from quorum.papers.measuring import Measurements, PaperInputs


@PROTOCOLS.register
class Luna16Submission(PaperProtocol):
    """Needs LUNA16's annotations.csv, annotations_excluded.csv and seriesuids.csv too.

    Measures `cpm`, `sensitivity_at_0.125` to `sensitivity_at_8`, and `cpm_without_exclusions`,
    for which a candidate on an excluded finding is a false positive.
    """

    submission: str
    """The file of the candidates, among the paper's files."""
    separator: str = ","
    """What separates its columns."""
    series_numbers: str | None = None
    """If it has numbers for series, the file that lists them in the order of seriesuids.csv."""

    @override
    def measure(self, inputs: PaperInputs) -> Measurements:
        from quorum.papers.protocols.luna16_submission.scoring import score_submission

        return score_submission(inputs.require_files(), self)
