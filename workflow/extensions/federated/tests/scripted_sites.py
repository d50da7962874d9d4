"""Sites without images that behave as a test wants, on the real client. It needs Flower.

    scripted_sites.py ADDRESS KEYS a=adds_one b=sends_nan c=elsewhere

runs a and b, which have agreed to train with c. It prints each site's final weights or error,
as JSON.
"""

import dataclasses
import io
import json
import os
import signal
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import numpy as np

from quorum.core.errors import InputError, Preempted
from quorum_federated.flower.client import take_part
from quorum_federated.flower.limits import MAX_OBJECTS
from quorum_federated.flower.messages import Assignment, Greeting, pack
from quorum_federated.flower.supernode import SuperNode

NUM_ROUNDS = 4
# Longer than the time limit of the test that uses it.
LATE_S = 25


class Explosive:
    """Unpickling it prints a line, which no test expects."""

    def __reduce__(self):
        return print, ("unpickled",)


@dataclasses.dataclass
class Site:
    learn: Callable = lambda weights: weights + np.float32(1)
    num_samples: int = 10
    max_steps: int = 8
    num_weights: int = 3
    start: float = 10
    change_reply: Callable | None = None
    """Changes the reply in the first round to what the real client would never send."""

    def weight_vector(self):
        return np.full(self.num_weights, self.start, np.float32)

    def train_round(self, number, global_weights):
        return self.learn(global_weights)

    def run(self, address, keys, name, counts):
        """Take part as `name`; return the distinct values of the final weights, or the error."""
        strategy = {"name": "federated", "rounds": NUM_ROUNDS}
        settings = {"max_steps": self.max_steps, "strategy": strategy}
        greeting = Greeting(num_samples=self.num_samples, seed=0, settings=settings)
        agreed = Assignment(site=name, counts=counts)
        try:
            with SuperNode(address, keys / f"{name}.pem", keys / "server.pem") as node:
                if self.change_reply:
                    self.tamper_with(node)
                _, weights = take_part(node, agreed, greeting, NUM_ROUNDS, lambda: self)
        except (InputError, Preempted) as error:
            return str(error)
        return sorted(set(weights.tolist()))

    def tamper_with(self, node):
        """Make a node pass its replies of the rounds through `change_reply`; not its greeting."""
        honest_reply = node.reply

        def reply(content):
            if "document" not in content:
                self.change_reply(content)
            honest_reply(content)

        node.reply = reply


def be_late(weights):
    time.sleep(LATE_S)
    return weights


def fail(weights):
    raise InputError("the disk is full", "space", "make some")


def be_preempted(weights):
    raise Preempted


def be_killed(weights):
    os.kill(os.getpid(), signal.SIGKILL)


def send_pickle(content):
    """Replace a reply's weights by a pickled object."""
    stream = io.BytesIO()
    np.save(stream, np.array([Explosive()], dtype=object), allow_pickle=True)
    content["weights"]["0"].data = stream.getvalue()


def send_repeated_chunks(content):
    """Repeat the weights' chunks in a message beyond `MAX_OBJECTS`.

    Equal chunks are sent only once, so the message is small until the server assembles it.
    """
    array = content["weights"]["0"]
    array.slice_array().extend(array.slice_array() * MAX_OBJECTS)


def send_many_parts(content):
    """Add more arrays than a message may have parts; each array travels as three."""
    for number in range(MAX_OBJECTS // 3 + 1):
        content[f"part{number}"] = pack(weights=np.float32([number]))["weights"]


SITES = {
    "adds_one": Site(),
    "adds_two": Site(lambda weights: weights + np.float32(2)),
    # 12 MB: several of Flower's chunks.
    "has_a_large_network": Site(num_weights=3_000_000),
    "has_more_samples": Site(num_samples=10**12),
    "has_more_steps": Site(max_steps=9),
    "sends_nan": Site(lambda weights: weights * np.float32("nan")),
    "starts_with_nan": Site(start=float("nan")),
    "sends_opposite": Site(lambda weights: weights * np.float32(-9.9)),
    "sends_four": Site(lambda weights: np.zeros(4, np.float32)),
    "sends_huge": Site(lambda weights: weights + np.float32(1e6)),
    "sends_pickle": Site(change_reply=send_pickle),
    "sends_many_parts": Site(change_reply=send_many_parts),
    "sends_repeated_chunks": Site(change_reply=send_repeated_chunks),
    "is_late": Site(be_late),
    "fails": Site(fail),
    "is_killed": Site(be_killed),
    "is_preempted": Site(be_preempted),
}


def main(address, keys, *entries):
    """Run one site per entry `name=behaviour`, all at once, and print how each has ended."""
    behaviours = dict(entry.split("=") for entry in entries)
    counts = dict.fromkeys(behaviours, 10)
    with ThreadPoolExecutor(len(behaviours)) as pool:
        futures = {
            name: pool.submit(SITES[behaviour].run, address, Path(keys), name, counts)
            for name, behaviour in behaviours.items()
            if behaviour != "elsewhere"
        }
    print(json.dumps({name: future.result() for name, future in futures.items()}))


if __name__ == "__main__":
    main(*sys.argv[1:])
