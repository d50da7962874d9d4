"""The server's connections: Flower's SuperLink in this process, with only its Fleet API open."""

import contextlib
import socket
import ssl
import threading
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

import uvicorn
from flwr.app import Error, Message
from flwr.app.message import make_message, remove_content_from_message
from flwr.common.constant import (
    HEARTBEAT_DEFAULT_INTERVAL,
    NOOP_ACCOUNT_NAME,
    NOOP_FLWR_AID,
    SUPERLINK_NODE_ID,
    ErrorCode,
)
from flwr.server.superlink.linkstate import LinkState, LinkStateFactory
from flwr.serverapp import Grid
from flwr.supercore.constant import NOOP_FEDERATION_ID, TaskType
from flwr.supercore.heartbeat import HeartbeatSender
from flwr.supercore.inflatable.inflatable_object import get_all_nested_objects, get_object_tree
from flwr.supercore.primitives.asymmetric import public_key_to_bytes
from flwr.supercore.run import Run
from flwr.supercore.task_identity import TaskIdentity
from flwr.superlink.grid import InMemoryGrid
from flwr.superlink.main import create_app
from starlette.datastructures import Headers
from starlette.responses import Response
from starlette.types import ASGIApp, Receive, Scope, Send

from quorum.core.errors import InputError
from quorum_federated.flower.certificates import read_public_key, tls_context
from quorum_federated.flower.limits import assemble_message, is_body_bounded, list_stored_objects

_FLEET_API = "/v1/fleet/"
# Longer than a site keeps an idle connection (5 s), so that none is closed just as it is used.
_KEEP_ALIVE_S = 60
_SHUTDOWN_S = 5


@contextlib.contextmanager
def open_superlink(
    address: str, certificate: Path, sites: Mapping[str, Path]
) -> Iterator[tuple[Grid, dict[str, int]]]:
    """Listen for sites while a block runs.

    Args:
        address: `host:port` to listen at.
        certificate: The server's certificate.
        sites: The certificate of each site, by name. Nobody else can join.

    Yields:
        Flower's interface for messages to the sites, and each site's node ID.

    Raises:
        InputError: If the address or a certificate can't be used.
    """
    context = tls_context(ssl.PROTOCOL_TLS_SERVER, certificate, sites.values())
    app = create_app()
    # Nodes can't register themselves.
    app.state.enable_supernode_auth = True
    state = app.state.linkstate_factory.state()
    node_ids = {name: _register(state, path) for name, path in sites.items()}
    with _running(state) as run, _serving(_fleet_api_only(app), address, context):
        yield _FleetGrid(app.state.linkstate_factory, run), node_ids


class _FleetGrid(InMemoryGrid):
    """A grid in the SuperLink's process, with contents in the object store, as nodes need them."""

    def __init__(self, state_factory: LinkStateFactory, run: Run) -> None:
        super().__init__(state_factory)
        self.set_run(run)
        self._run_id = run.run_id
        # Replies whose contents are still on their way, by the ID of the message that they answer.
        self._arriving: dict[str, Message] = {}

    def push_messages(self, messages: Iterable[Message]) -> list[str]:
        """Leave messages for their nodes to pull, and return their IDs."""
        return [self._push(message) for message in messages]

    def pull_messages(self, message_ids: Iterable[str]) -> list[Message]:
        """Return the complete replies to these messages, without waiting for others."""
        awaited = set(message_ids)
        # A reply's header can come before its content. It waits in `_arriving` until both are here.
        for header in self.state.get_message_res(awaited - set(self._arriving), self._run_id):
            self._arriving[header.metadata.reply_to_message_id] = header

        replies = []
        for message_id in awaited & set(self._arriving):
            if reply := self._complete(self._arriving[message_id]):
                replies.append(reply)
                del self._arriving[message_id]
                self.state.delete_messages({message_id})
                self.state.object_store.delete(reply.metadata.message_id)
        return replies

    def _push(self, message: Message) -> str:
        """Store a message's header and its content for its node to pull, and return its ID."""
        # A message's ID is the hash of its content. Flower's own grids set it this way too.
        message.metadata.__dict__["_message_id"] = message.object_id
        objects = get_all_nested_objects(message)
        session = self.state.start_session(self._run_id)
        _, missing = self.state.store_message_and_object_tree(
            remove_content_from_message(message), get_object_tree(message), session
        )
        for object_id in missing:
            self.state.store_object(self._run_id, session, object_id, objects[object_id].deflate())
        return message.metadata.message_id

    def _complete(self, header: Message) -> Message | None:
        """Return the whole reply for a header; None while some of its content hasn't arrived.

        If the content can't be read, the returned message carries an error instead.
        """
        if header.has_error():
            return header
        store = self.state.object_store
        reply_id = header.metadata.message_id
        try:
            object_ids = list_stored_objects(store, reply_id)
            objects = {object_id: store.get(object_id) for object_id in object_ids}
            if not all(objects.values()):
                return None
            return make_message(header.metadata, assemble_message(reply_id, objects).content)
        except ValueError as error:
            failure = Error(ErrorCode.UNKNOWN, f"its reply can't be read: {error}")
            return make_message(header.metadata, error=failure)


def _register(state: LinkState, certificate: Path) -> int:
    """Let the owner of a certificate join, and return its node ID."""
    public_key = public_key_to_bytes(read_public_key(certificate))
    if state.get_node_id_by_public_key(public_key) is not None:
        raise InputError(
            f"the certificate {certificate} has the key of another site",
            "a different key for each site of the federated training",
            "create a new key and certificate for that site, and list the new certificate in "
            "--sites",
        )
    return state.create_node(
        NOOP_FLWR_AID, NOOP_ACCOUNT_NAME, public_key, HEARTBEAT_DEFAULT_INTERVAL
    )


@contextlib.contextmanager
def _running(state: LinkState) -> Iterator[Run]:
    """Create a Flower run, which all messages need, and send its heartbeats while a block runs.

    This process acts as the run's server task. The run has no Flower App Bundle (FAB) of code.
    """
    run_id = state.create_run(
        fab_id=None,
        fab_version=None,
        fab_hash=None,
        override_config={},
        federation_id=NOOP_FEDERATION_ID,
        federation_config=None,
        flwr_aid=NOOP_FLWR_AID,
        primary_task_type=TaskType.SERVER_APP,
    )
    (run,) = state.get_run_info(run_ids=[run_id])
    state.claim_task(run.primary_task_id)
    state.activate_task(run.primary_task_id)
    # New messages take their sender from here.
    TaskIdentity.run_id = run_id
    TaskIdentity.task_id = run.primary_task_id
    TaskIdentity.node_id = SUPERLINK_NODE_ID

    heartbeats = HeartbeatSender(lambda: state.acknowledge_task_heartbeat(run.primary_task_id))
    heartbeats.start()
    try:
        yield run
    finally:
        heartbeats.stop()


def _fleet_api_only(app: ASGIApp) -> ASGIApp:
    """Return the app wrapped so that it only answers Fleet API requests of bounded size.

    The SuperLink's other APIs ask for no key, so they are hidden behind status 404.
    """

    async def guarded(scope: Scope, receive: Receive, send: Send) -> None:
        if not scope["path"].startswith(_FLEET_API):
            await Response(status_code=404)(scope, receive, send)
        elif not is_body_bounded(Headers(scope=scope)):
            await Response(status_code=413)(scope, receive, send)
        else:
            await app(scope, receive, send)

    return guarded


@contextlib.contextmanager
def _serving(app: ASGIApp, address: str, context: ssl.SSLContext) -> Iterator[None]:
    """Serve an app over TLS at `host:port`, in a thread, while a block runs."""
    config = uvicorn.Config(
        app,
        ssl_context_factory=lambda *_: context,
        ws="none",
        lifespan="off",
        log_level="error",
        timeout_keep_alive=_KEEP_ALIVE_S,
        timeout_graceful_shutdown=_SHUTDOWN_S,
    )
    server = uvicorn.Server(config)
    with _listen(address) as listener:
        thread = threading.Thread(target=server.run, args=([listener],), daemon=True)
        thread.start()
        try:
            yield
        finally:
            server.should_exit = True
            thread.join()


def _listen(address: str) -> socket.socket:
    host, _, port = address.rpartition(":")
    try:
        return socket.create_server((host, int(port)))
    except (OSError, OverflowError, ValueError) as error:
        raise InputError(
            f"the federated training's server can't listen at {address} ({error})",
            "an address of this machine as host:port, with a port that isn't in use",
            "pass another host or port as --address",
        ) from error
