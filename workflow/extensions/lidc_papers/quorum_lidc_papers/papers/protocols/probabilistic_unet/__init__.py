"""Train and score the Probabilistic U-Net on Kohl's crops of LIDC-IDRI.

Source: Kohl 2018 (arXiv 1806.05034) for the network; Kohl 2019 (arXiv 1905.13077) for the crops.
"""

from typing import TYPE_CHECKING, override

from quorum.results.papers.protocols import PROTOCOLS
from quorum_lidc_papers.papers.protocols.probabilistic_unet.settings import UNetSettings

if TYPE_CHECKING:
    from quorum.results.papers.measuring import Measurements, PaperInputs


@PROTOCOLS.register
class ProbabilisticUNetProtocol(UNetSettings):
    """The paper's files are `train.tar`, `val.tar` and `test.tar`. The last weights are tested.

    Measures `train.images` and `train.patients`, and the same for `val` and `test`. As means over
    test images and seeds, it measures `sampled.ged_squared`, `.ged_squared_distinct` (without the
    pairs of a mask with itself) and `.matched_iou`. `single` has the same for one sampled mask,
    repeated, and `empty` for masks without any lesion.
    """

    runs_network = True

    @override
    def measure(self, inputs: PaperInputs) -> Measurements:
        from quorum_lidc_papers.papers.protocols.probabilistic_unet.experiment import (
            train_and_score,
        )

        return train_and_score(self, inputs.require_files(), inputs.require_checkpoints())
