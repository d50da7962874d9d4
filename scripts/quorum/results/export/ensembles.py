"""Export an ensemble as one ONNX file."""

import json
from itertools import cycle
from pathlib import Path

import numpy as np
import onnx
import torch
from torch import Tensor, nn

from quorum.config.types import list_windows
from quorum.core.files import atomic_file, safe_file_name
from quorum.core.formats import ONNX_FORMAT
from quorum.core.onnx_sessions import open_session
from quorum.inference import onnx_file
from quorum.inference.description import ModelDescription
from quorum.learning.networks import NUM_POSITION_CHANNELS, HasClassMap
from quorum.learning.training.model_files import TrainedModel
from quorum.results.evaluation.ensemble_cards import make_card
from quorum.results.export.chest_models import chest_exporter, export_error
from quorum.results.export.onnx import trace_onnx
from quorum.results.prediction.describing import (
    describe_classifier,
    describe_point_segmenter,
    describe_runs,
    describe_segmenter,
)
from quorum.results.prediction.ensembles import (
    Ensemble,
    is_for_nodules,
    is_for_own_cubes,
    kind_of,
    segments_cubes,
)
from quorum.results.prediction.networks import (
    ClassifierGraph,
    PointGraph,
    RunGraph,
    SegmenterGraph,
)

# Rounding changes a probability by far less; a trace that has frozen a branch, by more.
_MAX_ERROR = 1e-3


def export_ensemble(ensemble: Ensemble, folder: Path) -> Path:
    """Write `<experiment>_ensemble.onnx` in a folder, checked against PyTorch; return its path.

    For whole images, and for a segmenter of cubes, the file is the whole model:
    `quorum.inference.onnx_file` describes it.

    For other models of nodules, it holds only the networks, with the same kind of input. If the
    position is an input, its three channels come before the clinical ones. Networks of the CT
    reader keep their outputs, and a rating model's mask comes last. `runs` has their metadata.

    Raises:
        InputError: If the network can't be expressed in ONNX.
    """
    graph = _EnsembleGraph(ensemble).eval()
    traced_image, other_image = _example_inputs(ensemble)
    has_dynamic_size = traced_image.shape != other_image.shape
    try:
        traced = trace_onnx(
            graph, traced_image, has_dynamic_size=has_dynamic_size, output_names=graph.output_names
        )
    except RuntimeError as error:
        raise export_error(ensemble.models[0], str(error).partition("\n")[0]) from error
    proto = onnx.load_from_string(traced)
    onnx.helper.set_model_props(proto, _metadata(ensemble, proto.graph.SerializeToString()))
    content = proto.SerializeToString()

    (output,) = open_session(content, 0).run(
        [onnx_file.MEAN_OUTPUT], {"image": other_image.numpy()}
    )
    with torch.no_grad():
        expected, *_ = graph(other_image)
    if not np.allclose(output, expected.numpy(), atol=_MAX_ERROR):
        raise export_error(
            ensemble.models[0], "the exported ONNX network gives other results than PyTorch"
        )
    path = folder / f"{safe_file_name(ensemble.name)}{onnx_file.ENSEMBLE_SUFFIX}"
    with atomic_file(path) as temporary:
        temporary.write_bytes(content)
    return path


def is_for_ct_reader(model: TrainedModel) -> bool:
    """Return whether a model is for nodules, and has a role in the CT reader."""
    return is_for_nodules(model) and kind_of(model) != "classes" and not is_for_own_cubes(model)


class _EnsembleGraph(nn.Module):
    """All runs, with the outputs `output_names`."""

    def __init__(self, ensemble: Ensemble) -> None:
        super().__init__()
        first = ensemble.models[0]
        graph_class: type[_ChestGraph | ClassifierGraph | PointGraph | SegmenterGraph]
        if segments_cubes(first):
            graph_class = PointGraph
        elif is_for_ct_reader(first):
            graph_class = _ChestGraph
        elif ensemble.kind == "classes":
            graph_class = ClassifierGraph
        else:
            graph_class = SegmenterGraph
        members = [graph_class(model, _describe(ensemble)) for model in ensemble.models]
        self.members = nn.ModuleList(members)

        self.output_names = [onnx_file.MEAN_OUTPUT]
        is_whole_model = ensemble.kind == "masks" or not is_for_nodules(first)
        self._has_each_run = len(members) > 1 and is_whole_model
        if self._has_each_run:
            self.output_names += onnx_file.run_outputs(len(members))
        is_classifier = ensemble.kind == "classes" and not is_for_nodules(first)
        self._has_class_maps = is_classifier and isinstance(members[0].network, HasClassMap)
        if self._has_class_maps:
            self.output_names.append(onnx_file.CLASS_MAPS_OUTPUT)

    def forward(self, image: Tensor) -> tuple[Tensor, ...]:
        by_run = [member(image) for member in self.members]
        outputs = [_mean(by_run)]
        if self._has_each_run:
            outputs += by_run
        if self._has_class_maps:
            # ONNX Runtime computes the layers that these share with the probabilities only once.
            classifiers = [run for run in self.members if isinstance(run, ClassifierGraph)]
            maps = [classifier.class_maps(image) for classifier in classifiers]
            outputs.append(_mean([run_map for run_map in maps if run_map is not None]))
        return tuple(outputs)


class _ChestGraph(RunGraph):
    """A run that has a role in the CT reader."""

    def __init__(self, model: TrainedModel, ensemble: ModelDescription) -> None:
        super().__init__(model.run, ensemble)
        self.network = chest_exporter().graph(model)

    def forward(self, image: Tensor) -> Tensor:
        output: Tensor = self.network.forward(self.with_encoded_clinical(image))
        return output


def _mean(tensors: list[Tensor]) -> Tensor:
    # A stack would be one more copy of them all.
    first, *others = tensors
    return sum(others, first) / len(tensors) if others else first


def _example_inputs(ensemble: Ensemble) -> list[Tensor]:
    """Return two inputs of noise: to trace the graph, and to check it."""
    run = ensemble.run
    generator = torch.Generator().manual_seed(0)
    if is_for_ct_reader(ensemble.models[0]):
        images = list(chest_exporter().example_images(ensemble.models[0]))
    else:
        windows = list_windows(run.settings.intensity_window)
        noise = torch.empty(2, 1, run.num_channels, *run.settings.crop_vox)
        for channel, window in zip(noise.unbind(2), cycle(windows)):
            channel.uniform_(*window, generator=generator)
        images = list(noise)
    num_added = len(run.clinical)
    if run.settings.inputs == "position":
        num_added += NUM_POSITION_CHANNELS
    inputs = []
    for image in images:
        values, mask = image.tensor_split([run.num_channels], dim=1)
        added = torch.rand(1, num_added, *image.shape[2:], generator=generator)
        inputs.append(torch.cat([values, added, mask], 1))
    return inputs


def _describe(ensemble: Ensemble) -> ModelDescription:
    return describe_runs([model.run for model in ensemble.models])


def _metadata(ensemble: Ensemble, graph: bytes) -> dict[str, str]:
    models = ensemble.models
    is_at_point = segments_cubes(models[0])
    if is_for_ct_reader(models[0]) and not is_at_point:
        runs = [chest_exporter().metadata(model).to_dict() for model in models]
        return {"runs": json.dumps(runs), "clinical": json.dumps(_describe(ensemble).clinical)}
    if is_for_nodules(models[0]) and not is_at_point:
        return {"classifier": describe_classifier(models).model_dump_json()}
    is_on_whole_images = ensemble.kind == "masks" and not is_at_point
    text = onnx_file.ModelMetadata(
        version=ONNX_FORMAT.version,
        segmenter=describe_segmenter(models) if is_on_whole_images else None,
        point_segmenter=describe_point_segmenter(models) if is_at_point else None,
        classifier=describe_classifier(models) if ensemble.kind == "classes" else None,
        card=make_card(ensemble),
    ).model_dump_json()
    checksum = onnx_file.checksum(graph, text.encode())
    return {onnx_file.METADATA_KEY: text, onnx_file.CHECKSUM_KEY: checksum}
