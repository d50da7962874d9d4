"""Check the behaviour of an experiment's own network and losses before its training."""

import warnings

from quorum.config.training import TrainingConfig
from quorum.learning.networks import count_inputs
from quorum.learning.networks.custom import CustomNetworkConfig
from quorum.learning.planning.fingerprint import Fingerprint
from quorum.learning.planning.network_trial import NetworkTrial
from quorum.learning.planning.question import Question
from quorum.learning.tasks.segmentation.losses.custom import CustomLoss
from quorum.learning.tasks.segmentation.losses.custom.trial import LossTrial
from quorum.learning.tasks.segmentation.targets import num_heads


def check_user_classes(settings: TrainingConfig, data: Fingerprint) -> None:
    """Try the user's network and losses on batches like the planned ones.

    Raises:
        InputError: If a class fails, or follows a convention that the settings don't state. One
            message has the lines to paste for all classes.
    """
    question = Question()
    network = settings.network.for_crop(settings.crop_vox)
    if isinstance(network, CustomNetworkConfig):
        num_inputs = count_inputs(settings.inputs, data.num_channels)
        num_outputs = data.num_labels * num_heads(settings.target)
        max_vox = data.largest_vox if data.are_cubes else None
        NetworkTrial(network, num_inputs, num_outputs).check(settings, max_vox, question)

    crop_vox = tuple(question.changes.get("crop_vox", settings.train_crop_vox))
    trial = LossTrial(
        crop_vox,
        data.num_labels,
        has_softmax=settings.activation == "softmax",
        may_overlap=not data.has_exclusive_labels,
    )
    for name, loss in settings.losses.items():
        if isinstance(loss, CustomLoss):
            # Libraries warn of the targets that are only being tried.
            with warnings.catch_warnings(action="ignore"):
                trial.check(name, loss, question)
    question.ask(settings)
