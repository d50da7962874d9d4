"""Shape-based averaging: the consensus' border lies midway between the readers' borders.

A vote can't do that for two readers, since it gives their union or their intersection. But where
readers draw a thin structure side by side, their average falls apart.
"""

from quorum.agreement.consensus import CONSENSUS_METHODS, ConsensusMethod, ReaderPanel
from quorum.core.arrays import BoolArray
from quorum.images.shape_average import average_shapes


@CONSENSUS_METHODS.register
class ShapeAveraging(ConsensusMethod):
    """The voxels whose mean signed distance from the readers' borders is negative."""

    title = "shape-based averaging"
    definition = (
        "A voxel is inside when the mean of its signed distances from the readers' borders is "
        "negative. Tied voxels are added from the inside, up to the readers' mean volume. A lesion "
        "is kept if the majority vote keeps it, and is averaged over the readers who marked it."
    )
    source = "Rohlfing and Maurer 2007, doi 10.1109/TIP.2006.884936"

    def combine(self, panel: ReaderPanel) -> BoolArray:
        """Average each connected component of the readers' union that the majority keeps."""
        return average_shapes(panel.masks, panel.geometry, panel.coverage)
