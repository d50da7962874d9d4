"""Train a network on MoNuSeg, and score it on MoNuSeg's test images and on TNBC."""

from typing import TYPE_CHECKING, override

from quorum.results.papers.protocols import PROTOCOLS, StudyProtocol

if TYPE_CHECKING:
    from quorum.results.papers.measuring import Measurements, PaperInputs

_DESCRIPTION = "list_samples/description.json"


@PROTOCOLS.register
class NucleiStudy(StudyProtocol):
    """Needs a study of the data set `nuclei`.

    Measures `<experiment>/monuseg/dice` and `/iou` as means over the patches, and likewise for
    `tnbc`. `/dice_from_zero` shifts MoNuSeg's outlines by a pixel. For the score of one patch, add
    `/` and its name.
    """

    runs_network = True

    experiment: str
    """The study's segmenter."""

    @override
    def study_outputs(self) -> list[str]:
        return [_DESCRIPTION, self._model]

    @override
    def measure(self, inputs: PaperInputs) -> Measurements:
        from quorum.learning.training.augmentation import normalize
        from quorum.learning.training.model_files import load_model
        from quorum_architecture_search.papers.nuclei_scores import score_test_sets

        results = inputs.require_study()
        model = load_model(results / self._model)
        network = model.load_network()
        window = model.settings.intensity_window
        segmenters = {self.experiment: lambda image: network(normalize(image, window))}
        return score_test_sets(results / _DESCRIPTION, segmenters)

    @property
    def _model(self) -> str:
        return f"train_model/{self.experiment}/fold0_seed0/model.pt"
