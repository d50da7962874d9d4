"""An ensemble as one ONNX file: its graph, and metadata for pre- and post-processing.

The graph has the input `image`: one crop (1, channel, z, y, x) of `NetworkImage.crop`. Its outputs:

    output      the runs' mean probability: (1, class), or (1, structure, z, y, x); a
                class of instances or boxes has two, its borders' and its cores'
    run_1, ..   each run's own, if there are several
    class_maps  the mean class activation maps (1, class, z, y, x), if the classifier has such

The file may come from anyone. Its graph can only compute, in a finite number of steps: it may have
no loops, no operators outside ONNX's standard, and no weights in other files.
"""

import hashlib
import json
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Self

import numpy as np
from google.protobuf.empty_pb2 import Empty
from google.protobuf.unknown_fields import UnknownFieldSet
from pydantic import ValidationError, model_validator

from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError, reading
from quorum.core.formats import ONNX_FORMAT
from quorum.core.onnx_sessions import open_session, require_requested_device
from quorum.core.settings import Settings
from quorum.inference.card import ModelCard
from quorum.inference.classes import ClassifierEnsemble
from quorum.inference.description import (
    ClassifierDescription,
    PointSegmenterDescription,
    SegmenterDescription,
)
from quorum.inference.networks import Networks
from quorum.inference.predictor import Predictor
from quorum.inference.segmenting import Segmenter
from quorum.migrations.onnx_files import migrate_metadata

ENSEMBLE_SUFFIX = "_ensemble.onnx"
"""How the name of a file ends, unless its user has renamed it."""

MEAN_OUTPUT = "output"
CLASS_MAPS_OUTPUT = "class_maps"
METADATA_KEY = "quorum_model"
CHECKSUM_KEY = "quorum_sha256"

# Protocol Buffers' own limit.
_MAX_FILE_BYTES = 1 << 31
_MAX_MESSAGE_LENGTH = 200
_EXPECTED = (
    "a model file as `quorum export onnx` writes it, such as unet_ensemble.onnx, for segmentation "
    "or for the classification of whole images"
)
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


class ModelMetadata(Settings):
    """The JSON under `METADATA_KEY`."""

    version: int
    """The version of `ONNX_FORMAT` that it was written in."""
    segmenter: SegmenterDescription | None
    """What it does, if it segments whole images."""
    point_segmenter: PointSegmenterDescription | None = None
    """What it does, if it segments at a point."""
    classifier: ClassifierDescription | None
    """What it does, if it classifies."""
    card: ModelCard
    """Its data, scores and versions."""

    @property
    def model(self) -> SegmenterDescription | ClassifierDescription:
        """The one description that it has."""
        model = self.segmenter or self.point_segmenter or self.classifier
        assert model is not None
        return model

    @model_validator(mode="after")
    def _require_one_task(self) -> Self:
        if sum(map(bool, (self.segmenter, self.point_segmenter, self.classifier))) != 1:
            raise ValueError(
                "a model file must either segment or classify, but the settings stored in this "
                "one say both or neither"
            )
        return self


def onnx_predictor(files: Sequence["OnnxNetworks"]) -> Predictor:
    """Return the predictor of a segmenter's file, a classifier's, or one of each.

    Raises:
        InputError: If one isn't for whole images, or two have the same task.
    """
    for file in files:
        if file.metadata.point_segmenter:
            raise InputError(
                f"the model {file.path} segments lesions at given points, so it can't be applied "
                "in this way",
                "a model that segments or classifies whole images",
                "apply this file alone, with `quorum predict --points points.csv`, where the CSV "
                "lists a point inside each lesion",
            )
    segmenters = [
        Segmenter(file.metadata.segmenter, file) for file in files if file.metadata.segmenter
    ]
    classifiers = [
        ClassifierEnsemble(file.metadata.classifier, file)
        for file in files
        if file.metadata.classifier
    ]
    if len(segmenters) > 1 or len(classifiers) > 1:
        raise InputError(
            "too many models of one kind were given: "
            f"{', '.join(file.path.name for file in files)}",
            "at most one model that segments, and one that classifies",
            "list only the ONNX files that you want to apply after --models",
        )
    files = sorted(files, key=lambda file: file.metadata.segmenter is None)
    return Predictor(
        next(iter(segmenters), None),
        next(iter(classifiers), None),
        tuple(file.metadata.card for file in files),
    )


def run_outputs(num_runs: int) -> list[str]:
    """Return the names of the outputs with each run's probabilities."""
    return [f"run_{k}" for k in range(1, num_runs + 1)] if num_runs > 1 else [MEAN_OUTPUT]


def checksum(graph: bytes, metadata: bytes) -> str:
    """Return the value under `CHECKSUM_KEY`. Without it, a damaged weight would go unnoticed."""
    digest = hashlib.sha256(graph)
    digest.update(metadata)
    return digest.hexdigest()


class OnnxNetworks(Networks):
    """An exported file in ONNX Runtime, with so many threads; 0 for one per core.

    Raises:
        InputError: If the file is damaged, unsafe or of another kind.
    """

    def __init__(self, path: Path, threads: int) -> None:
        self.path = path
        with reading(f"the model {path}", _EXPECTED, _EXPORT_AGAIN, Exception):
            if not path.is_file() or path.stat().st_size > _MAX_FILE_BYTES:
                raise ValueError("there is no such file, or it is larger than 2 GB")
            content = path.read_bytes()
            self.metadata = _read_checked_metadata(content, path)
            self._session = open_session(content, threads)
            outputs = {output.name for output in self._session.get_outputs()}
            if not outputs.issuperset(run_outputs(self.metadata.model.num_runs)):
                raise ValueError(
                    "the file's ONNX graph lacks the output of one of the networks in its ensemble"
                )
        require_requested_device(self._session)
        self.has_heat_maps = CLASS_MAPS_OUTPUT in outputs

    def predict(self, crops: FloatArray) -> Iterator[FloatArray]:
        """Yield each run's probabilities for one crop.

        Raises:
            InputError: If the graph fails, or doesn't give what its metadata say.
        """
        model = self.metadata.model
        shape: tuple[int, ...]
        if isinstance(model, SegmenterDescription):
            shape = (1, model.num_outputs, *model.crop_vox)
        else:
            shape = (1, len(model.classes))
        with reading(f"the model {self.path}", _EXPECTED, _EXPORT_AGAIN, Exception):
            outputs: list[FloatArray] = self._session.run(
                run_outputs(model.num_runs), {"image": crops}
            )
            if any(output.shape != shape or output.dtype != np.float32 for output in outputs):
                raise ValueError(
                    f"the ONNX file's output isn't an array of {list(shape)} probabilities"
                )
        return iter(outputs)

    def heat_map(self, crop: FloatArray, output: int) -> FloatArray:
        """Return the runs' mean class activation map."""
        with reading(f"the model {self.path}", _EXPECTED, _EXPORT_AGAIN, Exception):
            (maps,) = self._session.run([CLASS_MAPS_OUTPUT], {"image": crop[None]})
            class_map: FloatArray = maps[0, output, :, :, :]
        return class_map


class _Message:
    """A Protocol Buffers message by its fields' numbers, which needs no package `onnx`."""

    def __init__(self, content: bytes) -> None:
        self._fields: dict[int, list[bytes]] = {}
        for field in UnknownFieldSet(Empty.FromString(content)):
            self._fields.setdefault(field.field_number, []).append(field.data)

    def values(self, number: int) -> list[bytes]:
        """Return all values of a field of texts or messages."""
        return self._fields.get(number, [])

    def messages(self, number: int) -> Iterator["_Message"]:
        """Yield the messages in a field."""
        return map(_Message, self.values(number))


def _read_checked_metadata(content: bytes, path: Path) -> ModelMetadata:
    """Return a file's metadata; raise an exception if the file is damaged or unsafe."""
    file = _Message(content)
    entries = {
        b"".join(entry.values(_ENTRY_KEY)): b"".join(entry.values(_ENTRY_VALUE))
        for entry in file.messages(_MODEL_METADATA)
    }
    text = entries.get(METADATA_KEY.encode())
    if text is None:
        raise ValueError(
            "the ONNX file doesn't say how to prepare an image, so it probably wasn't exported by "
            "Quorum"
        )
    # Of a message that is given twice, the fields are joined.
    graph = b"".join(file.values(_MODEL_GRAPH))
    if entries.get(CHECKSUM_KEY.encode()) != checksum(graph, text).encode():
        raise ValueError("the ONNX file was damaged or changed after its export")
    if file.values(_MODEL_FUNCTIONS):
        raise ValueError(
            "the file defines ONNX operators of its own, which Quorum doesn't run for security "
            "reasons"
        )
    _require_safe_graph(_Message(graph))

    fields = json.loads(text)
    fields = migrate_metadata(fields, ONNX_FORMAT.checked_version(fields["version"], path))
    try:
        return ModelMetadata.model_validate(fields)
    except ValidationError as error:
        problem = error.errors()[0]
        key = ".".join(map(str, problem["loc"]))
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
