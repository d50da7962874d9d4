"""Score the second reader's vessels in CHASE_DB1 against the first reader's."""

from typing import TYPE_CHECKING, override

from pydantic import Field

from quorum.results.papers.protocols import PROTOCOLS, PaperProtocol

if TYPE_CHECKING:
    from quorum.results.papers.measuring import Measurements, PaperInputs


@PROTOCOLS.register
class SecondReader(PaperProtocol):
    """Means over all photographs among the paper's files.

    Measures `field_of_view.sensitivity`, `.specificity`, `.precision` and `.f1`, the same for
    `whole_image`, and the number of `photographs`.
    """

    max_background_red: int = Field(ge=0, lt=255)
    """The field of view is the largest region that is redder than this, without holes."""

    @override
    def measure(self, inputs: PaperInputs) -> Measurements:
        from quorum_other_modalities.papers.protocols.second_reader.scoring import score_photographs

        return score_photographs(inputs.require_files(), self.max_background_red)
