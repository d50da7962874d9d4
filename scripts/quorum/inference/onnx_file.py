"""An exported model: one ONNX file with its graph, and metadata for pre- and post-processing.

The graph has the input `image`: one crop (1, channel, z, y, x) of `NetworkImage.crop`. Its outputs:

    output      the runs' mean, such as the probabilities (1, class), or (1, structure, z, y, x); a
                class of instances or boxes has two, its borders' and its cores'
    run_1, ..   each run's own, if there are several
    class_maps  the mean heat maps (1, class, z, y, x), of any size, unless they need gradients

The metadata are JSON: the `version`, the `card`, and the description under the name of what applies
it, such as the inferer `segmenter`.

The file may come from anyone. Its graph can only compute, in a finite number of steps: it may have
no loops, no operators outside ONNX's standard, and no weights in other files.
"""

import hashlib
import json
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from google.protobuf.empty_pb2 import Empty
from google.protobuf.unknown_fields import UnknownFieldSet
from pydantic import ValidationError

from quorum.core.arrays import FloatArray
from quorum.core.errors import reading
from quorum.core.formats import ONNX_FORMAT
from quorum.core.onnx_sessions import open_session, require_requested_device
from quorum.core.settings import Settings
from quorum.inference.card import ModelCard
from quorum.inference.description import (
    ModelDescription,
)
from quorum.inference.networks import Networks
from quorum.migrations.onnx_files import READING_KEY, migrate_metadata, migrate_reading_metadata

ENSEMBLE_SUFFIX = "_ensemble.onnx"
"""How the name of a file ends, unless its user has renamed it."""

MEAN_OUTPUT = "output"
CLASS_MAPS_OUTPUT = "class_maps"
METADATA_KEY = "quorum_model"
CHECKSUM_KEY = "quorum_sha256"

# Other programs tell these apart by which key isn't null.
_ALWAYS_LISTED = ("segmenter", "point_segmenter", "classifier")
# Protocol Buffers' own limit.
_MAX_FILE_BYTES = 1 << 31
_MAX_MESSAGE_LENGTH = 200
_EXPECTED = "a model file as `quorum export onnx` writes it, such as unet_ensemble.onnx"
_EXPORT_AGAIN = (
    "copy or export the file again, or pass the results folder of the model's training as "
    "--models instead"
)

# The numbers of the fields in onnx.proto.
_MODEL_GRAPH, _MODEL_METADATA, _MODEL_FUNCTIONS = 7, 14, 25
_ENTRY_KEY, _ENTRY_VALUE = 1, 2
_GRAPH_NODES, _GRAPH_WEIGHTS, _GRAPH_SPARSE_WEIGHTS = 1, 5, 15
_NODE_OPERATOR, _NODE_ATTRIBUTES, _NODE_DOMAIN = 4, 5, 7
_ATTRIBUTE_TENSOR, _ATTRIBUTE_GRAPH, _ATTRIBUTE_SPARSE_TENSOR = 5, 6, 22
_TENSOR_EXTERNAL_DATA = 13


class ModelMetadata(NamedTuple):
    """What a file says of its model."""

    name: str
    """What applies it: an inferer, or a role in the CT reader."""
    description: Mapping[str, object]
    card: ModelCard | None

    def to_json(self) -> str:
        """Return the text under `METADATA_KEY`."""
        card = self.card.to_dict() if self.card else None
        descriptions = dict.fromkeys(_ALWAYS_LISTED) | {self.name: self.description}
        return json.dumps({"version": ONNX_FORMAT.version, **descriptions, "card": card})


def run_outputs(num_runs: int) -> list[str]:
    """Return the names of the outputs with each run's probabilities."""
    return [f"run_{k}" for k in range(1, num_runs + 1)] if num_runs > 1 else [MEAN_OUTPUT]


def checksum(graph: bytes, metadata: bytes) -> str:
    """Return the value under `CHECKSUM_KEY`. Without it, a damaged weight would go unnoticed."""
    digest = hashlib.sha256(graph)
    digest.update(metadata)
    return digest.hexdigest()


class OnnxFile:
    """An exported file in ONNX Runtime, with so many threads; 0 for one per core.

    Raises:
        InputError: If the file is damaged or unsafe, or if QUORUM_DEVICE is `cuda` and no GPU can
            be used.
    """

    def __init__(self, path: Path, threads: int) -> None:
        self.path = path
        with self.reading():
            if not path.is_file() or path.stat().st_size > _MAX_FILE_BYTES:
                raise ValueError("there is no such file, or it is larger than 2 GB")
            content = path.read_bytes()
            self.metadata = _read_checked_metadata(content, path)
            self.session = open_session(content, threads)
        require_requested_device(self.session)

    def describe[SettingsT: Settings](self, kind: type[SettingsT]) -> SettingsT:
        """Return its description, or raise an `InputError` if that doesn't fit this class."""
        with self.reading():
            return _validate(kind, self.metadata.description, self.metadata.name)

    def reading(self) -> AbstractContextManager[None]:
        """Return a context in which any error is blamed on the file, as an `InputError`."""
        return reading(f"the model {self.path}", _EXPECTED, _EXPORT_AGAIN, Exception)


class OnnxNetworks(Networks):
    """The runs in a file of this description.

    Raises:
        InputError: If the graph lacks one.
    """

    def __init__(self, file: OnnxFile, model: ModelDescription) -> None:
        self._file = file
        self._model = model
        outputs = {output.name for output in file.session.get_outputs()}
        with file.reading():
            if not outputs.issuperset(run_outputs(model.num_runs)):
                raise ValueError(
                    "the file's ONNX graph lacks the output of one of the networks in its ensemble"
                )
        self.has_heat_maps = CLASS_MAPS_OUTPUT in outputs

    def predict(self, crops: FloatArray) -> Iterator[FloatArray]:
        """Yield each run's output for one crop.

        Raises:
            InputError: If the graph fails, or doesn't give what its metadata say.
        """
        return iter(self._run(crops))

    def predict_with_maps(self, crop: FloatArray) -> tuple[FloatArray, FloatArray]:
        """Return one crop's probabilities (run, class), and the mean maps (class, z, y, x)."""
        (maps,), *by_run = self._run(crop[None], CLASS_MAPS_OUTPUT)
        with self._file.reading():
            if maps.ndim != 4 or maps.shape[:1] != self._model.output_shape:
                raise ValueError("the ONNX file doesn't give a heat map for each class")
        return np.concatenate(by_run), maps

    def heat_map(self, crop: FloatArray, output: int) -> FloatArray:
        """Return the runs' mean heat map."""
        with self._file.reading():
            (maps,) = self._file.session.run([CLASS_MAPS_OUTPUT], {"image": crop[None]})
            class_map: FloatArray = maps[0, output, :, :, :]
        return class_map

    def _run(self, crops: FloatArray, *further: str) -> list[FloatArray]:
        """Return some further outputs, followed by each run's."""
        shape = (1, *self._model.output_shape)
        names = [*further, *run_outputs(self._model.num_runs)]
        with self._file.reading():
            outputs: list[FloatArray] = self._file.session.run(names, {"image": crops})
            by_run = outputs[len(further) :]
            if any(output.shape != shape or output.dtype != np.float32 for output in by_run):
                raise ValueError(f"the ONNX file's output isn't an array of {list(shape)} numbers")
        return outputs


class _Message:
    """A Protocol Buffers message by its fields' numbers, which needs no package `onnx`."""

    def __init__(self, content: bytes) -> None:
        self._fields: dict[int, list[bytes]] = {}
        for field in UnknownFieldSet(Empty.FromString(content)):
            self._fields.setdefault(field.field_number, []).append(field.data)

    def values(self, number: int) -> list[bytes]:
        """Return all values of a field of texts or messages."""
        return self._fields.get(number, [])

    def messages(self, number: int) -> Iterator[_Message]:
        """Yield the messages in a field."""
        return map(_Message, self.values(number))


def _read_checked_metadata(content: bytes, path: Path) -> ModelMetadata:
    """Return a file's metadata; raise an exception if the file is damaged or unsafe."""
    file = _Message(content)
    entries = {
        b"".join(entry.values(_ENTRY_KEY)): b"".join(entry.values(_ENTRY_VALUE))
        for entry in file.messages(_MODEL_METADATA)
    }
    # Of a message that is given twice, the fields are joined.
    graph = b"".join(file.values(_MODEL_GRAPH))
    fields = _read_fields(entries, graph, path)
    if file.values(_MODEL_FUNCTIONS):
        raise ValueError(
            "the file defines ONNX operators of its own, which Quorum doesn't run for security "
            "reasons"
        )
    _require_safe_graph(_Message(graph))

    names = {key for key in fields if fields[key] is not None} - {"version", "card"}
    if len(names) != 1:
        raise ValueError(f"its metadata describe {len(names)} models instead of one")
    (name,) = names
    card = _validate(ModelCard, fields["card"], "card") if fields["card"] else None
    return ModelMetadata(name, fields[name], card)


def _read_fields(entries: Mapping[bytes, bytes], graph: bytes, path: Path) -> dict[str, Any]:
    if text := entries.get(METADATA_KEY.encode()):
        if entries.get(CHECKSUM_KEY.encode()) != checksum(graph, text).encode():
            raise ValueError("the ONNX file was damaged or changed after its export")
        fields = json.loads(text)
        return migrate_metadata(fields, ONNX_FORMAT.checked_version(fields["version"], path))
    if text := entries.get(READING_KEY.encode()):
        return migrate_reading_metadata(json.loads(text))
    raise ValueError(
        "the ONNX file doesn't say how to prepare an image, so it probably wasn't exported by "
        "Quorum"
    )


def _validate[SettingsT: Settings](kind: type[SettingsT], fields: object, name: str) -> SettingsT:
    try:
        return kind.model_validate(fields)
    except ValidationError as error:
        problem = error.errors()[0]
        key = ".".join(map(str, (name, *problem["loc"])))
        message = f"its metadata are wrong at {key!r}: {problem['msg']}"
        raise ValueError(message[:_MAX_MESSAGE_LENGTH]) from error


def _require_safe_graph(graph: _Message) -> None:
    _require_embedded_weights(graph, _GRAPH_WEIGHTS, _GRAPH_SPARSE_WEIGHTS)
    for node in graph.messages(_GRAPH_NODES):
        if any(node.values(_NODE_DOMAIN)):
            raise ValueError(
                "the file has an operator outside ONNX's standard, which Quorum doesn't run for "
                "security reasons"
            )
        for attribute in node.messages(_NODE_ATTRIBUTES):
            _require_embedded_weights(attribute, _ATTRIBUTE_TENSOR, _ATTRIBUTE_SPARSE_TENSOR)
            for branch in attribute.messages(_ATTRIBUTE_GRAPH):
                if node.values(_NODE_OPERATOR) != [b"If"]:
                    raise ValueError(
                        "the file has a loop in its ONNX graph, which Quorum doesn't run for "
                        "security reasons"
                    )
                _require_safe_graph(branch)


def _require_embedded_weights(owner: _Message, dense_field: int, sparse_field: int) -> None:
    is_external = any(
        tensor.values(_TENSOR_EXTERNAL_DATA) for tensor in owner.messages(dense_field)
    )
    if is_external or owner.values(sparse_field):
        raise ValueError(
            "the ONNX file has weights that are sparse, or in another file, which Quorum doesn't "
            "load for security reasons"
        )
