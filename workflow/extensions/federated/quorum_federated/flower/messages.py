"""All that travels between the server and a site: JSON and one array of numbers, never code.

    the server sends                the site replies
    GREET   an `Assignment`         a `Greeting`, and its untrained weights
    TRAIN   the global weights      its weights after the round
    FINISH  the final weights       nothing
    ABORT   why it ends             an error

A site that fails replies with Flower's `Error`, whose reason is a fixed text.
"""

import json
from contextlib import AbstractContextManager
from typing import Self

import numpy as np
from flwr.app import ArrayRecord, ConfigRecord, RecordDict
from pydantic import JsonValue, PositiveInt, model_validator

from quorum.core.errors import InputError, reading
from quorum.core.settings import Settings
from quorum_federated.averaging import WeightVector

# Flower's message types are `category` or `category.action`.
GREET = "query.greet"
TRAIN = "train"
FINISH = "evaluate"
ABORT = "query.abort"


class Assignment(Settings):
    """Who takes part. A site refuses any assignment but the agreed one."""

    site: str
    """The site's name."""
    counts: dict[str, PositiveInt]
    """The agreed number of training samples of each site."""

    @model_validator(mode="after")
    def _check_site(self) -> Self:
        if self.site not in self.counts:
            raise ValueError("the site must be one of those counted")
        return self


class Greeting(Settings):
    """What a site is about to do."""

    num_samples: int
    """Its number of training samples."""
    seed: int
    """The seed of its weights and batches."""
    settings: dict[str, JsonValue]
    """The settings of its experiment."""


class Abort(Settings):
    """Why the training ends for a site: the parts of an `InputError`."""

    what: str
    expected: str
    fix: str

    @classmethod
    def from_error(cls, error: BaseException) -> Self:
        """Return what to tell a site about an error at the server."""
        if isinstance(error, InputError):
            return cls(what=error.what, expected=error.expected, fix=error.fix)
        return cls(
            what=f"the server has ended ({error!r})",
            expected="a training without errors",
            fix="see the messages there",
        )


def pack(document: Settings | None = None, weights: WeightVector | None = None) -> RecordDict:
    """Return a message's content: an optional document as JSON, and optional weights."""
    content = RecordDict()
    if document is not None:
        content["document"] = ConfigRecord({"json": document.model_dump_json()})
    if weights is not None:
        content["weights"] = ArrayRecord([weights])
    return content


def unpack_document[DocumentT: Settings](
    content: RecordDict, kind: type[DocumentT], sender: str
) -> DocumentT:
    """Return a message's document; an InputError if it has none of this kind."""
    with reading_message(sender, Exception):
        document = json.loads(content.config_records["document"]["json"])
    return kind.parse(document, origin=f"the message of {sender}")


def unpack_weights(content: RecordDict, sender: str) -> WeightVector:
    """Return a message's weights; an InputError if it has none. Flower never unpickles arrays."""
    with reading_message(sender, Exception):
        (weights,) = content.array_records["weights"].to_numpy_ndarrays()
        if not isinstance(weights, np.ndarray) or weights.dtype != np.float32 or weights.ndim != 1:
            raise TypeError("its weights are no vector of float32")
    return weights


def reading_message(sender: str, errors: type[Exception]) -> AbstractContextManager[None]:
    """Return a context manager that turns `errors` from reading a message into an `InputError`."""
    return reading(
        f"the message of {sender}",
        "a message of Quorum's federated training (from serve_sites.py or join_sites.py)",
        "install the same version of Quorum on the server and at every site",
        errors,
    )
