"""Export an ensemble as one ONNX file."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import torch
from torch import Tensor, nn

from quorum.config.task import CHEST_READER
from quorum.core.files import safe_file_name
from quorum.inference import onnx_file
from quorum.learning.networks import NUM_POSITION_CHANNELS
from quorum.learning.training.model_files import TrainedModel
from quorum.results.evaluation.ensemble_cards import make_card
from quorum.results.export.onnx import write_onnx
from quorum.results.prediction.ensembles import Ensemble, is_for_nodules, is_for_own_cubes, kind_of
from quorum.results.prediction.graphs import GRAPHS, RunGraph


def export_ensemble(ensemble: Ensemble, folder: Path) -> Path:
    """Write `<experiment>_ensemble.onnx` in a folder, checked against PyTorch; return its path.

    For whole images, and for a segmenter of cubes, the file is the whole model:
    `quorum.inference.onnx_file` describes it.

    For other models of nodules, it is only for other programs, and has only the runs' mean. If the
    position is an input, its three channels come before the clinical ones. A rating model's mask
    comes last.

    Raises:
        InputError: If the network can't be expressed in ONNX.
    """
    graph_class = GRAPHS.get(ensemble.inferer)
    description = graph_class.describe(ensemble.models)
    members = [graph_class(model, description) for model in ensemble.models]
    examples = _example_inputs(members[0])
    is_whole_model = ensemble.kind == "masks" or not is_for_nodules(ensemble.models[0])
    graph = _EnsembleGraph(members, examples[0], has_only_mean=not is_whole_model)
    metadata = onnx_file.ModelMetadata(
        ensemble.inferer if is_whole_model else CHEST_READER,
        description.to_dict(),
        make_card(ensemble),
    )
    path = folder / f"{safe_file_name(ensemble.name)}{onnx_file.ENSEMBLE_SUFFIX}"
    return write_onnx(
        ensemble.name, graph, examples, metadata, path, output_names=graph.output_names
    )


def is_for_ct_reader(model: TrainedModel) -> bool:
    """Return whether a model is for nodules, and has a role in the CT reader."""
    return is_for_nodules(model) and kind_of(model) != "classes" and not is_for_own_cubes(model)


class _EnsembleGraph(nn.Module):
    """All runs, with the outputs `output_names`."""

    def __init__(
        self, members: Sequence[RunGraph[Any]], example: Tensor, *, has_only_mean: bool
    ) -> None:
        super().__init__()
        self.members = nn.ModuleList(members)
        self.output_names = [onnx_file.MEAN_OUTPUT]
        self._has_each_run = len(members) > 1 and not has_only_mean
        if self._has_each_run:
            self.output_names += onnx_file.run_outputs(len(members))
        with torch.no_grad():
            self._has_class_maps = not has_only_mean and members[0].class_maps(example) is not None
        if self._has_class_maps:
            self.output_names.append(onnx_file.CLASS_MAPS_OUTPUT)

    def forward(self, image: Tensor) -> tuple[Tensor, ...]:
        by_run = [member(image) for member in self.members]
        outputs = [_mean(by_run)]
        if self._has_each_run:
            outputs += by_run
        if self._has_class_maps:
            # ONNX Runtime computes the layers that these share with the probabilities only once.
            maps = [run.class_maps(image) for run in self.members if isinstance(run, RunGraph)]
            outputs.append(_mean([run_map for run_map in maps if run_map is not None]))
        return tuple(outputs)


def _mean(tensors: list[Tensor]) -> Tensor:
    # A stack would be one more copy of them all.
    first, *others = tensors
    return sum(others, first) / len(tensors) if others else first


def _example_inputs(graph: RunGraph[Any]) -> list[Tensor]:
    """Return a graph's `example_images`, with noise for any position and clinical data."""
    run = graph.run
    generator = torch.Generator().manual_seed(0)
    num_added = len(run.clinical)
    if run.settings.inputs == "position":
        num_added += NUM_POSITION_CHANNELS
    inputs = []
    for image in graph.example_images():
        values, mask = image.tensor_split([run.num_channels], dim=1)
        added = torch.rand(1, num_added, *image.shape[2:], generator=generator)
        inputs.append(torch.cat([values, added, mask], 1))
    return inputs
