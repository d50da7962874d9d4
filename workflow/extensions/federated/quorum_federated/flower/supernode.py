"""A site's connection: Flower's client of the Fleet API, without the part that fetches code."""

import contextlib
import ssl
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Self

import httpx
from flwr.app import Error, Message, RecordDict
from flwr.app.message import make_message, remove_content_from_message
from flwr.common.constant import HEARTBEAT_DEFAULT_INTERVAL, ErrorCode
from flwr.common.serde import message_from_proto, message_to_proto
from flwr.proto import fleet_pb2, heartbeat_pb2, node_pb2
from flwr.supercore.heartbeat import HeartbeatSender
from flwr.supercore.inflatable import inflatable_protobuf_utils as fleet_calls
from flwr.supercore.inflatable.inflatable_object import get_all_nested_objects, get_object_tree
from flwr.supercore.inflatable.inflatable_utils import (
    ObjectPullError,
    ObjectPushError,
    pull_objects,
    push_objects,
)
from flwr.supercore.primitives.asymmetric import public_key_to_bytes
from flwr.supercore.retry import RetryInvoker, constant
from flwr.supernode.fleet_http_client import FleetHttpClient
from flwr.supernode.node_auth_http_interceptor import NodeAuthHttpInterceptor

from quorum.core.errors import InputError, Preempted
from quorum_federated.flower.certificates import read_private_key, tls_context
from quorum_federated.flower.limits import assemble_message, is_body_bounded, list_objects
from quorum_federated.flower.messages import reading_message

# ASSUME: a site may start this long before its server, or lose it for this long (choice).
RETRY_S = 60.0
POLL_S = 0.5

_CONNECTION_ERRORS = (httpx.HTTPError, httpx.InvalidURL, ObjectPullError)


class SuperNode:
    """A site as a node of Flower. Inside `with`, it receives messages and replies to each.

    If the block ends in an error, the server is told.
    """

    def __init__(self, server: str, certificate: Path, server_certificate: Path) -> None:
        self._server = server
        key = read_private_key(certificate)
        self._public_key = public_key_to_bytes(key.public_key())
        self._retries = RetryInvoker(
            lambda: constant(POLL_S),
            httpx.ConnectError,
            max_tries=None,
            max_time=RETRY_S,
            should_giveup=lambda error: "SSL" in str(error),
        )
        self._fleet = _BoundedFleetClient(
            f"https://{server}",
            verify=tls_context(ssl.PROTOCOL_TLS_CLIENT, certificate, [server_certificate]),
            interceptors=[NodeAuthHttpInterceptor(key, key.public_key())],
            retry_invoker=self._retries,
        )
        self._node = node_pb2.Node()
        self._heartbeats = HeartbeatSender(self._send_heartbeat)
        self._unanswered: Message | None = None

    def __enter__(self) -> Self:
        """Join the server, and start to send heartbeats; an InputError if it can't be reached."""
        request = fleet_pb2.ActivateNodeRequest(
            public_key=self._public_key, heartbeat_interval=HEARTBEAT_DEFAULT_INTERVAL
        )
        try:
            self._node.node_id = self._fleet.ActivateNode(request).node_id
        except _CONNECTION_ERRORS as error:
            raise InputError(
                f"the federated training's server {self._server} can't be joined "
                f"({_describe(error)})",
                "the script serve_sites.py to be running at that address, each side to have the "
                "other's certificate, and both machines' clocks to be right",
                "check --server, --certificate and --server-certificate, or start the server",
            ) from error
        # While joining, a broken connection meant that the server refused this site. From now on,
        # it is retried.
        self._retries.recoverable_exceptions = httpx.TransportError
        self._heartbeats.start()
        return self

    def __exit__(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        # While shutting down, don't keep trying to reach a server that is gone.
        self._retries.max_tries = 1
        if error is not None:
            with contextlib.suppress(*_CONNECTION_ERRORS):
                self._report(error)
        self._heartbeats.stop()
        self._fleet.close()

    def receive(self) -> Message:
        """Wait for the server's next message; an InputError if it is lost."""
        request = fleet_pb2.PullMessagesRequest(node=self._node)
        with _explaining_lost_connection(), reading_message("the server", ValueError):
            while not (response := self._fleet.PullMessages(request)).messages_list:
                time.sleep(POLL_S)
            # So far, this is a message without its content.
            self._unanswered = message_from_proto(response.messages_list[0])
            metadata = self._unanswered.metadata

            pull = fleet_calls.make_pull_object_fn_protobuf(
                self._fleet.PullObject, self._node, metadata.run_id
            )
            confirm = fleet_calls.make_confirm_message_received_fn_protobuf(
                self._fleet.ConfirmMessageReceived, self._node, metadata.run_id
            )
            objects = pull_objects(list_objects(response.message_object_trees[0]), pull)
            confirm(metadata.message_id)
            return make_message(metadata, assemble_message(metadata.message_id, objects).content)

    def reply(self, content: RecordDict) -> None:
        """Reply to the last message; an InputError if the server is lost."""
        with _explaining_lost_connection():
            self._push(Message(content, reply_to=self._unanswered))

    def _push(self, reply: Message) -> None:
        """Send a reply: first its header, then those parts of its content that the server lacks."""
        # A message's ID is the hash of its content. Flower's own nodes set it this way too.
        reply.metadata.__dict__["_message_id"] = reply.object_id
        request = fleet_pb2.PushMessagesRequest(
            node=self._node,
            messages_list=[message_to_proto(remove_content_from_message(reply))],
            message_object_trees=[get_object_tree(reply)],
        )
        response = self._fleet.PushMessages(request)
        self._unanswered = None
        push = fleet_calls.make_push_object_fn_protobuf(
            self._fleet.PushObject, self._node, reply.metadata.run_id, response.session_id
        )
        missing = set(response.objects_to_push)
        # If the server refuses the content, its next message says why.
        with contextlib.suppress(ObjectPushError):
            push_objects(get_all_nested_objects(reply), push, object_ids_to_push=missing)

    def _report(self, error: BaseException) -> None:
        """Tell the server that this site has failed.

        If a message awaits a reply, the error is that reply. Otherwise the node only signs off.
        """
        if self._unanswered is None:
            self._fleet.DeactivateNode(fleet_pb2.DeactivateNodeRequest(node_id=self._node.node_id))
            return
        # The error's own text can name samples and paths, so it stays at the site.
        reason = "it was told to end" if isinstance(error, Preempted) else "an error at the site"
        failure = Error(ErrorCode.CLIENT_APP_RAISED_EXCEPTION, reason)
        self._push(Message(failure, reply_to=self._unanswered))

    def _send_heartbeat(self) -> bool:
        request = heartbeat_pb2.SendNodeHeartbeatRequest(
            node=self._node, heartbeat_interval=HEARTBEAT_DEFAULT_INTERVAL
        )
        try:
            return bool(self._fleet.SendNodeHeartbeat(request).success)
        except httpx.HTTPError:
            return False


class _BoundedFleetClient(FleetHttpClient):
    """Reads no response that is too large, and follows no redirect to another machine."""

    def __init__(self, base_url: str, **options: object) -> None:
        super().__init__(base_url, **options)
        self._client.follow_redirects = False
        self._client.event_hooks = {"response": [self._check_size]}

    @staticmethod
    def _check_size(response: httpx.Response) -> None:
        if not is_body_bounded(response.headers):
            raise httpx.DecodingError("the server's response is too large")


@contextlib.contextmanager
def _explaining_lost_connection() -> Iterator[None]:
    try:
        yield
    except _CONNECTION_ERRORS as error:
        raise InputError(
            f"the connection ended before the federated training was finished ({_describe(error)})",
            "a connection to the server until the last round of training",
            "look for the cause in the server's output, then start the server and the sites again",
        ) from error


def _describe(error: BaseException) -> str:
    if isinstance(error, httpx.HTTPStatusError):
        return f"refused with HTTP status {error.response.status_code}"
    return str(error).partition("\n")[0] or type(error).__name__
