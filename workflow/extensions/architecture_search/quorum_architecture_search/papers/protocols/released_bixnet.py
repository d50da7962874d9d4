"""Score the checkpoints of BiX-Net's authors on MoNuSeg's test images and on TNBC."""

from pathlib import Path
from typing import TYPE_CHECKING, override

from quorum.results.papers.protocols import PROTOCOLS, StudyProtocol

if TYPE_CHECKING:
    from quorum.results.papers.measuring import Measurements, PaperInputs
    from quorum_architecture_search.papers.nuclei_scores import Segmenter

_DESCRIPTION = "list_samples/description.json"


@PROTOCOLS.register
class ReleasedBiXNet(StudyProtocol):
    """Needs a study of the data set `nuclei`, which only lists the images.

    Measures what `nuclei_study` does for each of the paper's files, as in `bixnet_tnbc/tnbc/dice`.
    """

    runs_network = True

    @override
    def study_outputs(self) -> list[str]:
        return [_DESCRIPTION]

    @override
    def measure(self, inputs: PaperInputs) -> Measurements:
        from quorum_architecture_search.papers.nuclei_scores import score_test_sets

        checkpoints = sorted(inputs.require_files().glob("*.pt"))
        segmenters = {path.stem: _load_segmenter(path) for path in checkpoints}
        return score_test_sets(inputs.require_study() / _DESCRIPTION, segmenters)


def _load_segmenter(path: Path) -> Segmenter:
    from quorum_architecture_search.networks.bixnas.released import load_released

    network = load_released(path)
    return lambda image: network(image / 255)
