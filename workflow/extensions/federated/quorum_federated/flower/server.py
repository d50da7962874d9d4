"""What the server does, on Flower's `Grid`: check the agreement, then average round by round."""

import time
from collections.abc import Callable, Iterable, Mapping
from typing import TypedDict

from flwr.app import Message, RecordDict
from flwr.common.constant import ErrorCode
from flwr.serverapp import Grid

from quorum.core.errors import InputError
from quorum.core.logs import LOG, progress
from quorum.learning.training.checkpoints import describe_differences
from quorum_federated.averaging import WeightVector, next_weights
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
from quorum_federated.strategies.federated import FederatedConfig
from quorum_federated.weight_checks import find_wrong_starts, find_wrong_updates

# ASSUME: before it ends, the server waits this long for sites to fetch why they are out (choice).
ABORT_REPLY_S = 30.0

_POLL_S = 0.1
_MAX_QUOTED_CHARACTERS = 500
# Flower would drop a message after 12 hours. The time limit is the user's to set.
_MESSAGE_TTL_S = 365 * 24 * 3600.0


class RoundRecord(TypedDict):
    """One round."""

    duration_s: float


class ServerRecord(TypedDict):
    """What the server writes down."""

    num_samples: dict[str, int]
    left_out: dict[str, str]
    """Why, by site."""
    rounds: list[RoundRecord]


def lead(
    grid: Grid, node_ids: Mapping[str, int], counts: Mapping[str, int], limit_s: float
) -> ServerRecord:
    """Lead a training from the sites' arrival to the final weights.

    Args:
        grid: Carries the messages.
        node_ids: Each site's node, by name.
        counts: Each site's agreed number of training samples.
        limit_s: How long to wait for the sites to join, and for each reply.

    Raises:
        InputError: If a site doesn't join or differs from what was agreed, or no site is left. The
            sites are told.
    """
    sites = _Sites(grid, node_ids, limit_s)
    rounds = []
    try:
        sites.wait_for_all()
        strategy, weights = _check_agreement(sites, counts)
        for _ in progress(range(strategy.rounds), "rounds"):
            started_s = time.monotonic()
            weights = next_weights(sites.train, weights, counts, in_turn=strategy.in_turn)
            rounds.append(RoundRecord(duration_s=round(time.monotonic() - started_s, 3)))
        sites.ask(FINISH, dict.fromkeys(counts, pack(weights=weights)))
    except (Exception, KeyboardInterrupt) as error:
        sites.abort_all(error)
        raise
    finally:
        sites.wait_for_abort_replies()
    return ServerRecord(num_samples=dict(counts), left_out=sites.left_out, rounds=rounds)


class _Sites:
    """The sites that still take part, and why the others were left out."""

    def __init__(self, grid: Grid, node_ids: Mapping[str, int], limit_s: float) -> None:
        self.left_out: dict[str, str] = {}
        self._grid = grid
        self._node_ids = dict(node_ids)
        self._limit_s = limit_s
        self._abort_ids: list[str] = []

    def wait_for_all(self) -> None:
        """Wait until all sites have joined; an InputError after the time limit."""
        deadline_s = time.monotonic() + self._limit_s
        while missing := sorted(set(self._node_ids) - self._online()):
            if time.monotonic() > deadline_s:
                raise InputError(
                    f"{' and '.join(missing)} didn't join the federated training in time",
                    "every site in --sites to connect to this server",
                    "start the script join_sites at each missing site, or raise --minutes to wait "
                    "longer",
                )
            time.sleep(_POLL_S)
        LOG.info("all sites have joined")

    def ask(self, message_type: str, contents: Mapping[str, RecordDict]) -> dict[str, RecordDict]:
        """Send each remaining site its content, wait, and return the replies' contents by site.

        A site that replies with an error or too late is left out of the rest of the training.
        """
        message_ids = {
            name: self._send(name, message_type, content)
            for name, content in contents.items()
            if name in self._node_ids
        }
        replies = self._wait_for_replies(message_ids.values(), self._limit_s)
        answers = {}
        for name, message_id in message_ids.items():
            reply = replies.get(message_id)
            if reply is None:
                limit = f"a reply within {self._limit_s:g} s"
                self._leave_out(
                    name,
                    InputError(
                        f"the site {name} timed out in the federated training",
                        limit,
                        "start the server with a higher --minutes, so that it waits longer",
                    ),
                )
            elif reply.has_error():
                reason = reply.error.reason[:_MAX_QUOTED_CHARACTERS]
                error = InputError(
                    f"the site {name} has failed during the federated training ({reason})",
                    "a reply from that site",
                    "ask that site to look for the cause in the output of its script join_sites.py",
                )
                has_ended = reply.error.code == ErrorCode.CLIENT_APP_RAISED_EXCEPTION
                self._leave_out(name, error, has_ended=has_ended)
            else:
                answers[name] = reply.content
        return answers

    def train(self, names: list[str], global_weights: WeightVector) -> dict[str, WeightVector]:
        """Let the named sites train from the global weights; return their new weights by site.

        A site that fails, or sends unreadable or impossible weights, is left out from now on.

        Raises:
            InputError: If no site is left.
        """
        replies = self.ask(TRAIN, dict.fromkeys(names, pack(weights=global_weights)))
        return self.accept_weights(replies, lambda sent: find_wrong_updates(sent, global_weights))

    def accept_weights(
        self,
        replies: Mapping[str, RecordDict],
        find_faults: Callable[[Mapping[str, WeightVector]], dict[str, InputError]],
    ) -> dict[str, WeightVector]:
        """Return the replies' weights by site, and exclude sites with unreadable or faulty ones.

        Raises:
            InputError: If no site is left.
        """
        weights = {}
        for name, content in replies.items():
            try:
                weights[name] = unpack_weights(content, name)
            except InputError as error:
                self._leave_out(name, error)
        for name, fault in find_faults(weights).items():
            del weights[name]
            self._leave_out(name, fault)
        if not self._node_ids:
            raise InputError(
                "no site is left in the federated training",
                "at least one site that is still training",
                "read the messages above, which say why each site was left out",
            )
        return weights

    def abort_all(self, error: BaseException) -> None:
        for name in self._online():
            self._abort(name, error)

    def wait_for_abort_replies(self) -> None:
        """Give the sites that were told to abort some time to confirm it."""
        self._wait_for_replies(self._abort_ids, ABORT_REPLY_S)

    def _online(self) -> set[str]:
        online_ids = set(self._grid.get_node_ids())
        return {name for name, node_id in self._node_ids.items() if node_id in online_ids}

    def _leave_out(self, name: str, error: InputError, *, has_ended: bool = False) -> None:
        """Go on without a site, note why, and tell it unless it has ended by itself."""
        LOG.warning("the federated training is going on without %s: %s", name, error)
        if not has_ended:
            self._abort(name, error)
        del self._node_ids[name]
        self.left_out[name] = str(error)

    def _abort(self, name: str, error: BaseException) -> None:
        self._abort_ids.append(self._send(name, ABORT, pack(Abort.from_error(error))))

    def _send(self, name: str, message_type: str, content: RecordDict) -> str:
        message = Message(content, self._node_ids[name], message_type, ttl=_MESSAGE_TTL_S)
        (message_id,) = self._grid.push_messages([message])
        return message_id

    def _wait_for_replies(self, message_ids: Iterable[str], limit_s: float) -> dict[str, Message]:
        """Return the replies that come in time, by the ID of the message that they answer."""
        deadline_s = time.monotonic() + limit_s
        awaited = set(message_ids)
        replies = {}
        while awaited and time.monotonic() < deadline_s:
            time.sleep(_POLL_S)
            for reply in self._grid.pull_messages(awaited):
                replies[reply.metadata.reply_to_message_id] = reply
            awaited -= set(replies)
        return replies


def _check_agreement(
    sites: _Sites, counts: Mapping[str, int]
) -> tuple[FederatedConfig, WeightVector]:
    """Greet all sites, and check that they have the agreed samples and the same experiment.

    Return the experiment's strategy, and untrained weights on which most sites agree.

    Raises:
        InputError: If a site doesn't reply, or differs in number of samples, settings or seed.
    """
    assignments = {name: pack(Assignment(site=name, counts=dict(counts))) for name in counts}
    replies = sites.ask(GREET, assignments)
    if failures := list(sites.left_out.values()):
        raise InputError(
            f"the federated training can't start, because a site is missing ({failures[0]})",
            "every site in --sites to take part",
            "correct that site's problem, and start the training again",
        )

    greetings = {name: unpack_document(replies[name], Greeting, name) for name in counts}
    first_site = next(iter(counts))
    shared = greetings[first_site].model_dump(exclude={"num_samples"})
    for name, greeting in greetings.items():
        if greeting.num_samples != counts[name]:
            raise InputError(
                f"the site {name} has {greeting.num_samples} training samples",
                f"{counts[name]}, the number that the server of the federated training was given "
                "in --sites",
                "correct that number in --sites, or check that the site uses the agreed data",
            )
        differences = describe_differences(shared, greeting.model_dump(exclude={"num_samples"}))
        if differences:
            quoted = "; ".join(differences)[:_MAX_QUOTED_CHARACTERS]
            raise InputError(
                f"in the federated training, the sites {first_site} and {name} train differently: "
                f"{quoted}",
                "the same training settings and random seed at every site",
                "give all sites the same experiment file and seed",
            )
    strategy = FederatedConfig.parse(
        greetings[first_site].settings.get("strategy"), f"the site {first_site}"
    )
    starts = sites.accept_weights(replies, find_wrong_starts)
    return strategy, next(iter(starts.values()))
