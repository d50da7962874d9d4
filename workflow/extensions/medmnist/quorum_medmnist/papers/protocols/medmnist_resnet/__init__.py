"""Train and score MedMNIST's ResNets as its authors do (Yang 2023, Scientific Data 10, 41)."""

from typing import TYPE_CHECKING, override

from quorum.results.papers.protocols import PROTOCOLS
from quorum_medmnist.papers.protocols.medmnist_resnet.settings import ResNetSettings

if TYPE_CHECKING:
    from quorum.results.papers.measuring import Measurements, PaperInputs


@PROTOCOLS.register
class MedMnistResNet(ResNetSettings):
    """ResNets on a set with two classes, by its official split.

    For each network, such as `resnet18_2d`, it measures `resnet18_2d.best_epoch.auc` and
    `.accuracy`: the test scores of the epoch with the best validation AUC, as a mean over seeds.
    `last_epoch` has the same for the end of training, and `best_run` for the seed whose test score
    is highest. `larger_class.accuracy` is that of always predicting the majority class,
    and `middle_brightness.auc` that of the mean grey value in the middle half of each axis.
    """

    runs_network = True

    @override
    def measure(self, inputs: PaperInputs) -> Measurements:
        from quorum_medmnist.papers.protocols.medmnist_resnet.experiment import train_and_score

        return train_and_score(self, inputs.require_files(), inputs.require_checkpoints())
