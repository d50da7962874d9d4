"""The default consensus: the majority vote or, since two readers have none, their average."""

from quorum.agreement.consensus import (
    CONSENSUS_METHODS,
    MAJORITY,
    ConsensusMethod,
    ReaderPanel,
    Setting,
)
from quorum.agreement.consensus.methods.shape import ShapeAveraging
from quorum.agreement.settings import Ties
from quorum.agreement.voting import majority_of_votes, votes_for_majority
from quorum.core.arrays import BoolArray
from quorum.images.shape_average import combine_pair

_OF_TWO = (
    "Two readers' masks are combined by shape-based averaging, which puts the border midway "
    "between theirs. If that would break a structure into more connected components than the "
    "readers drew, their union is used."
)


@CONSENSUS_METHODS.register
class MajorityVote(ConsensusMethod):
    """The voxels that at least half of the readers drew; for two readers, `combine_pair`.

    With a rule for `ties`, it is a plain vote, also of two readers.
    """

    title = "majority vote"

    def __init__(self, setting: Setting = MAJORITY, ties: Ties | None = None) -> None:
        super().__init__(setting)
        self._averages_pairs = ties is None
        self._ties = ties or "inside"
        quantifier = "at least" if self._ties == "inside" else "more than"
        self.definition = (
            f"A voxel is inside when {quantifier} half of the readers segmented it "
            f"({votes_for_majority(4, self._ties)} of 4, 2 of 3)."
        )
        if self._averages_pairs:
            self.definition += f" {_OF_TWO}"

    def combine(self, panel: ReaderPanel) -> BoolArray:
        """Return the voxels with enough votes, or the consensus of a pair."""
        if self._averages_pairs and len(panel.masks) == 2:
            return combine_pair(panel.masks, panel.geometry, panel.coverage).inside
        return majority_of_votes(panel.votes, len(panel.masks), self._ties)

    def votes_to_keep_label(self, num_readers: int) -> int:
        """Return as many as a single structure needs. One of a pair would restore their union."""
        if self._averages_pairs and num_readers == 2:
            return 2
        return votes_for_majority(num_readers, self._ties)

    def for_readers(self, max_readers: int) -> ConsensusMethod:
        """Return it under the name of shape-based averaging if no case has a majority."""
        return _PairAverage(self.setting) if self._averages_pairs and max_readers == 2 else self


class _PairAverage(MajorityVote):
    title = ShapeAveraging.title
    source = ShapeAveraging.source

    def __init__(self, setting: Setting) -> None:
        super().__init__(setting)
        self.definition = _OF_TWO
