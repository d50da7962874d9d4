"""What a site does. It answers these messages in this order, and any other one ends it."""

from collections.abc import Callable
from typing import Protocol

from flwr.app import RecordDict

from quorum.core.errors import InputError
from quorum_federated.averaging import WeightVector
from quorum_federated.flower.messages import (
    ABORT,
    FINISH,
    GREET,
    TRAIN,
    Abort,
    Assignment,
    Greeting,
    pack,
    unpack_document,
    unpack_weights,
)
from quorum_federated.flower.supernode import SuperNode
from quorum_federated.weight_checks import is_bounded

_SERVER = "the server"


class RoundTrainer(Protocol):
    """What trains at a site, such as `quorum_federated.sites.SiteTrainer`."""

    def weight_vector(self) -> WeightVector:
        """Return the site's weights."""

    def train_round(self, number: int, global_weights: WeightVector) -> WeightVector:
        """Return the weights after a round (from 0)."""


def take_part[TrainerT: RoundTrainer](
    node: SuperNode,
    agreed: Assignment,
    greeting: Greeting,
    num_rounds: int,
    start_training: Callable[[], TrainerT],
) -> tuple[TrainerT, WeightVector]:
    """Train in all rounds; return the trainer, and the final global weights.

    Raises:
        InputError: If the server ends the training, is lost, or sends something unexpected.
    """
    assignment = unpack_document(_receive(node, GREET), Assignment, _SERVER)
    if assignment != agreed:
        raise InputError(
            "the server of the federated training names other sites or numbers of samples than "
            "this site's --sites",
            f"the numbers of samples {agreed.counts}, with this site named {agreed.site}",
            "start the server and every site with the same list after --sites",
        )
    trainer = start_training()
    untrained = trainer.weight_vector()
    node.reply(pack(greeting, untrained))

    for number in range(num_rounds):
        global_weights = _receive_weights(node, TRAIN, len(untrained))
        node.reply(pack(weights=trainer.train_round(number, global_weights)))

    final_weights = _receive_weights(node, FINISH, len(untrained))
    node.reply(pack())
    return trainer, final_weights


def _receive(node: SuperNode, message_type: str) -> RecordDict:
    """Return the content of the server's next message; an InputError if it has another type."""
    message = node.receive()
    if message.metadata.message_type == ABORT:
        abort = unpack_document(message.content, Abort, _SERVER)
        raise InputError(abort.what, abort.expected, abort.fix)
    if message.metadata.message_type != message_type:
        raise InputError(
            "the server of the federated training sent a message of type "
            f"{message.metadata.message_type!r}",
            f"a message of type {message_type!r}",
            "install the same version of Quorum on the server and at every site",
        )
    return message.content


def _receive_weights(node: SuperNode, message_type: str, num_weights: int) -> WeightVector:
    weights = unpack_weights(_receive(node, message_type), _SERVER)
    if len(weights) != num_weights:
        raise InputError(
            f"the server of the federated training sent {len(weights)} weights, so its network "
            "differs from this site's",
            f"{num_weights} weights, as in this site's network",
            "give all sites the same experiment file, and images with the same channels",
        )
    if not is_bounded(weights):
        raise InputError(
            "the server of the federated training sent weights that aren't finite, or are huge",
            "the average of the networks that the sites have trained",
            "ask whoever runs the server to check its messages, and to start the training again",
        )
    return weights
