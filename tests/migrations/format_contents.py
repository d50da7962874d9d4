"""Describe what today's code stores in each format: keys, datasets, and networks' weights.

    PYTHONPATH=.:tests/helpers:workflow/extensions/ct_reader \\
    python tests/migrations/format_contents.py

This records the descriptions in `contents`, a file for each format and version. It adds files and
new plugins, but changes nothing that is recorded: for that, raise the format's version.
"""

import dataclasses
import importlib
import re
import tempfile
import typing
from collections.abc import Callable, Iterator
from pathlib import Path

import h5py
import numpy as np
import torch
import yaml
from pydantic import BaseModel
from shard_factory import make_consensus, make_shard

from quorum.config.experiment import Experiment
from quorum.config.losses import LOSSES
from quorum.config.network import NETWORKS
from quorum.config.task import TASKS
from quorum.core import formats
from quorum.core.files import sha256_text
from quorum.core.registry import Registry
from quorum.data.datasets.lidc.latent import Latent, write_latent
from quorum.data.samples.grid import FOREGROUND_LOCATIONS, foreground_locations
from quorum.data.samples.sample import Sample
from quorum.data.samples.shard_writer import ShardWriter
from quorum.data.samples.shards import open_shards
from quorum.data.splits.assignments import Assignments
from quorum.images.instances import Instance, PredictedObject
from quorum.images.label_map import LabelMap
from quorum.images.legend import Legend
from quorum.inference.card import ModelCard
from quorum.inference.description import ModelDescription
from quorum.jobs import results_folder
from quorum.learning.training import model_files
from quorum.learning.training.records import RunRecord
from quorum.learning.training.task import Calibration
from quorum.results.evaluation import analysis_plan
from quorum.results.prediction.explanations.files import ExplanationAttributes, write_explanations
from quorum.results.prediction.prediction_files import PredictionAttributes, PredictionsWriter
from quorum_ct_reader.models.metadata import Metadata

Content = dict[str, list[str]]
"""Lines that describe each part of a format, such as one network."""

FORMATS = [each for each in vars(formats).values() if isinstance(each, formats.StoredFormat)]

# Other formats hold these, but they state their own versions.
_VERSIONED = (Experiment, analysis_plan.AnalysisPlan)
_SHAPE = (4, 4, 4)


def describe(stored_format: formats.StoredFormat) -> Content:
    """Return what today's code stores in a format."""
    with tempfile.TemporaryDirectory() as folder:
        return _DESCRIBERS[stored_format](Path(folder))


def recorded(stored_format: formats.StoredFormat) -> Content:
    """Return what is recorded for a format's current version; nothing if it is new."""
    path = _record_of(stored_format)
    return yaml.safe_load(path.read_text()) if path.exists() else {}


def _record_of(stored_format: formats.StoredFormat) -> Path:
    name = f"{stored_format.name}-{stored_format.version}.yaml"
    return Path(__file__).with_name("contents") / name


def _keys(kind: object, owners: tuple[type, ...] = ()) -> Iterator[str]:
    """Yield the dotted keys that a value of a type has in JSON."""
    if not isinstance(kind, type):
        for argument in typing.get_args(kind):
            yield from _keys(argument, owners)
        return
    if kind in owners or (owners and kind in _VERSIONED):
        return
    fields = {}
    if issubclass(kind, BaseModel):
        kind.model_rebuild()
        fields = {name: field.annotation for name, field in kind.model_fields.items()}
    elif dataclasses.is_dataclass(kind) or issubclass(kind, tuple) or typing.is_typeddict(kind):
        fields = typing.get_type_hints(kind)
    for name, annotation in fields.items():
        inner = [f"{name}.{key}" for key in _keys(annotation, (*owners, kind))]
        yield from inner or [name]


def _sorted_keys(kind: type) -> list[str]:
    return sorted(set(_keys(kind)))


def _document(kind: type) -> Callable[[Path], Content]:
    return lambda _: {"keys": _sorted_keys(kind)}


def _subclasses(base: type) -> Content:
    """Return the keys of the subclasses in a class's own package; others may define more."""
    package = base.__module__.partition(".")[0]
    content = {}
    for kind in base.__subclasses__():
        if kind.__module__.startswith(f"{package}.") and ".migrations." not in kind.__module__:
            content |= {kind.__name__: _sorted_keys(kind)} | _subclasses(kind)
    return content


def _layout(path: Path) -> list[str]:
    """Return an HDF5 file's attributes and datasets, with `*` for a row's number or name."""
    lines = set()

    def add(name: str, member: h5py.HLObject) -> None:
        name = re.sub(r"(^|/)([\da-f-]*\d[\da-f-]*|(case|nodule)\d+)(?=/|$)", r"\1*", name)
        lines.update(
            f"{name}@{attribute}" for attribute in member.attrs.keys() - {"unit", "meaning"}
        )
        if isinstance(member, h5py.Dataset):
            lines.add(f"{name} {member.ndim}D {member.dtype}")

    with h5py.File(path) as file:
        add("", file)
        file.visititems(add)
    return sorted(lines)


def _masks() -> LabelMap:
    """Return two structures of two readers, who disagree on which one a voxel belongs to."""
    readers = np.zeros((2, *_SHAPE), np.uint8)
    readers[0, 1:3, 1:3, 1] = readers[1, 1:3, 1:3, 3] = 0b11
    readers[0, :, :, 0] = 0b01
    readers[:, 1, 1, 2] = 0b01, 0b10
    return LabelMap.from_readers(readers)


def _whole_images(folder: Path) -> Path:
    masks = _masks()
    objects = [Instance(masks.mask(0), "a")]
    sample = Sample(
        sample_id="case0",
        patient_id="case0",
        image=np.zeros((1, *_SHAPE), np.int16),
        masks=masks,
        num_readers=2,
        ignored=np.indices(_SHAPE)[0] == 0,
        labels={FOREGROUND_LOCATIONS.name: foreground_locations(masks)},
        instances={0: objects, 1: objects},
    )
    path = folder / "images.h5"
    with ShardWriter(
        path,
        spacing_mm=(1, 1, 1),
        structures=["a", "b"],
        legend=Legend(readers=("ann", "bob")),
        fields=[FOREGROUND_LOCATIONS],
    ) as writer:
        writer.add(sample, native=sample, text_bars=np.ones(_SHAPE, bool))
    return path


def _cubes(folder: Path) -> Path:
    return make_shard(folder / "cubes.h5", 1, shape=(8, 8, 8), radii_mm=[2])


def _shard(folder: Path) -> Content:
    return {
        "cubes": _layout(_cubes(folder)),
        "whole images": _layout(_whole_images(folder)),
        "legend": _sorted_keys(Legend),
    }


def _consensus(folder: Path) -> Content:
    shards = [_cubes(folder), _whole_images(folder)]
    return {
        f"{path.stem} by {rule}": _layout(path)
        for rule in ("majority", "shape")
        for path in make_consensus(shards, rule)
    }


def _latent(folder: Path) -> Content:
    latents = {"nodule0": Latent(np.ones(_SHAPE, bool), (0, 0, 0))}
    write_latent(folder / "latent.h5", latents, z_mm=[0])
    return {"layout": _layout(folder / "latent.h5")}


def _predictions(folder: Path) -> Content:
    samples = open_shards(_whole_images(folder))
    attributes = dict.fromkeys(PredictionAttributes.__annotations__, 0)
    lesion = PredictedObject(mask=_masks().mask(0), structure="a", confidence=1, is_dropped=False)
    with PredictionsWriter(folder / "run.h5", attributes, samples, [0]) as writer:
        writer.put_image(0, _masks(), np.zeros((2, *_SHAPE)))
        writer.put_objects(0, [lesion])
        writer.put_agreements(0, [1, 1])
        writer.put_samples(0, [0, 0, 0], np.zeros((1, *_SHAPE), bool))
    return {"layout": _layout(folder / "run.h5")}


def _explanations(folder: Path) -> Content:
    attributes = dict.fromkeys(ExplanationAttributes.__annotations__, 0)
    maps = np.zeros((1, 1, *_SHAPE))
    path = folder / "maps.h5"
    write_explanations(path, attributes, sample_id=["case0"], trained=maps, randomised=maps)
    return {"layout": _layout(path)}


def _bundled(registry: Registry) -> dict[str, type]:
    """Return a registry's plugins, without those that other tests have registered."""
    modules = registry.modules()
    return {name: plugin for name, plugin in registry.all().items() if name in modules}


def _experiment(_: Path) -> Content:
    content = {"keys": _sorted_keys(Experiment)}
    for registry in (NETWORKS, TASKS, LOSSES):
        for name, plugin in _bundled(registry).items():
            content[f"{registry.noun} {name}"] = _sorted_keys(plugin)
    return content


def _model(_: Path) -> Content:
    for task in _bundled(TASKS).values():
        importlib.import_module(f"{task.__module__}.task")
    content = {"keys": _sorted_keys(model_files._ModelFile)} | _subclasses(Calibration)
    for name, network in _bundled(NETWORKS).items():
        if name != "custom":
            weights = [_describe_weights(name, each) for each in network.supported_dimensions]
            content[f"network {name}"] = weights
    return content


def _onnx(_: Path) -> Content:
    return {"card": _sorted_keys(ModelCard)} | _subclasses(ModelDescription) | _subclasses(Metadata)


def _describe_weights(name: str, dimensions: int) -> str:
    config = NETWORKS.parse({"name": name, "dimensions": dimensions})
    with torch.device("meta"):
        weights = config.build(num_inputs=4, num_outputs=1).state_dict()
    shapes = sorted((key, tuple(weight.shape)) for key, weight in weights.items())
    return f"{dimensions}D {len(shapes)} tensors {sha256_text(str(shapes))[:12]}"


_DESCRIBERS: dict[formats.StoredFormat, Callable[[Path], Content]] = {
    formats.SHARD_FORMAT: _shard,
    formats.LATENT_FORMAT: _latent,
    formats.CONSENSUS_FORMAT: _consensus,
    formats.ASSIGNMENTS_FORMAT: _document(Assignments),
    formats.EXPERIMENT_FORMAT: _experiment,
    formats.MODEL_FORMAT: _model,
    formats.RECORD_FORMAT: _document(RunRecord),
    formats.ONNX_FORMAT: _onnx,
    formats.PREDICTIONS_FORMAT: _predictions,
    formats.EXPLANATIONS_FORMAT: _explanations,
    formats.ANALYSIS_PLAN_FORMAT: _document(analysis_plan.AnalysisPlan),
    formats.FROZEN_PLAN_FORMAT: _document(analysis_plan.FrozenPlan),
    formats.ACCESS_FORMAT: _document(analysis_plan._Access),
    formats.RESULTS_FORMAT: _document(results_folder._Owner),
}


if __name__ == "__main__":
    for each in FORMATS:
        content = describe(each) | recorded(each)
        _record_of(each).write_text(yaml.safe_dump(content))
