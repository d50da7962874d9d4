"""Export an ensemble as one ONNX file."""

import json
from dataclasses import asdict
from pathlib import Path

import numpy as np
import onnx
import onnxruntime
import torch
from torch import Tensor, nn

from quorum.core.errors import InputError
from quorum.core.files import atomic_file, safe_file_name
from quorum.learning.networks import NUM_POSITION_CHANNELS, count_inputs
from quorum.learning.tasks.segmentation.whole_images import structure_probabilities
from quorum.learning.training.augmentation import normalize
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.run_spec import CategoricalColumn
from quorum.results.export.onnx import trace_onnx
from quorum.results.export.screening_models import ScreeningGraph, example_images, model_metadata
from quorum.results.prediction.new_images.classes import CalibratedClassifier
from quorum.results.prediction.new_images.clinical import known_categories
from quorum.results.prediction.new_images.ensembles import (
    Ensemble,
    is_for_nodules,
    kind_of,
    needs_crf,
)

# Rounding changes a probability by far less; a trace that has frozen a branch, by more.
_MAX_ERROR = 1e-3


def export_ensemble(ensemble: Ensemble, folder: Path) -> Path:
    """Write `<experiment>_ensemble.onnx` in a folder, checked against PyTorch; return its path.

    Its input is one crop (1, channel, z, y, x), with the values of `to_network_scale`. Each
    clinical column follows as a constant channel: its number, or the index of its category; nan if
    unknown. Its output is the runs' mean probability: (1, class), or (1, structure, z, y, x). Its
    metadata, in JSON, are `outputs`, `thresholds`, `spacing_zyx_mm`, `channels` and `clinical`.

    If the position is an input, its three channels come before the clinical ones. Networks of the
    CT reader keep their outputs, and a rating model's mask comes last. `runs` has the metadata of
    each, with `needs_crf`: like all post-processing of masks, a CRF is no part of the graph.

    Raises:
        InputError: If the network can't be expressed in ONNX.
    """
    graph = _MeanGraph(ensemble).eval()
    traced_image, other_image = _example_inputs(ensemble)
    has_dynamic_size = traced_image.shape != other_image.shape
    try:
        proto = onnx.load_from_string(
            trace_onnx(graph, traced_image, has_dynamic_size=has_dynamic_size)
        )
    except RuntimeError as error:
        raise _refusal(ensemble, str(error).partition("\n")[0]) from error
    onnx.helper.set_model_props(proto, _metadata(ensemble))
    content = proto.SerializeToString()

    session = onnxruntime.InferenceSession(content, providers=["CPUExecutionProvider"])
    (output,) = session.run(None, {"image": other_image.numpy()})
    with torch.no_grad():
        expected = graph(other_image).numpy()
    if not np.allclose(output, expected, atol=_MAX_ERROR):
        raise _refusal(ensemble, "its graph gives other results than PyTorch")
    path = folder / f"{safe_file_name(ensemble.name)}_ensemble.onnx"
    with atomic_file(path) as temporary:
        temporary.write_bytes(content)
    return path


def is_for_ct_reader(model: TrainedModel) -> bool:
    """Return whether a model is for nodules, and has a role in `quorum.screening`."""
    return is_for_nodules(model) and kind_of(model) != "classes"


class _MeanGraph(nn.Module):
    def __init__(self, ensemble: Ensemble) -> None:
        super().__init__()
        self.members = nn.ModuleList(_RunGraph(model, ensemble) for model in ensemble.models)

    def forward(self, image: Tensor) -> Tensor:
        return torch.stack([member(image) for member in self.members]).mean(0)


class _RunGraph(nn.Module):
    """One run, with the input and the output of `export_ensemble`."""

    def __init__(self, model: TrainedModel, ensemble: Ensemble) -> None:
        super().__init__()
        self.run = model.run
        self.categories = _categories(ensemble)
        self.is_classifier = ensemble.kind == "classes"
        self.network: nn.Module
        if is_for_ct_reader(model):
            self.network = ScreeningGraph(model)
        elif self.is_classifier:
            self.network = CalibratedClassifier(model)
        else:
            self.network = model.load_network()

    def forward(self, image: Tensor) -> Tensor:
        run = self.run
        channels = list(image.split(1, dim=1))
        if run.clinical:
            start = count_inputs(run.settings.inputs, run.num_channels)
            clinical = slice(start, start + len(run.clinical))
            channels[clinical] = [self._encode_clinical(image[:, clinical])]
        if isinstance(self.network, ScreeningGraph):
            return self.network.forward(torch.cat(channels, 1))
        normalized = normalize(image[:, : run.num_channels].clone(), run.settings.intensity_window)
        inputs = torch.cat([normalized, *channels[run.num_channels :]], 1)
        output: Tensor = self.network(inputs).float()
        return (
            output if self.is_classifier else structure_probabilities(output, len(run.structures))
        )

    def _encode_clinical(self, columns: Tensor) -> Tensor:
        """Do what `encode_clinical` does, in operations that ONNX has."""
        channels = [torch.ones_like(columns[:, 0])]
        for index, (name, encoding) in enumerate(self.run.clinical.items()):
            values = columns[:, index]
            if isinstance(encoding, CategoricalColumn):
                channels += [values == self.categories[name].index(one) for one in encoding.values]
            else:
                z_scores = (values - encoding.mean) / encoding.spread
                channels += [~values.isnan(), z_scores.nan_to_num()]
        return torch.stack([channel.float() for channel in channels], 1)


def _example_inputs(ensemble: Ensemble) -> list[Tensor]:
    """Return two inputs of noise: to trace the graph, and to check it."""
    run = ensemble.run
    generator = torch.Generator().manual_seed(0)
    if is_for_ct_reader(ensemble.models[0]):
        images = list(example_images(ensemble.models[0]))
    else:
        noise = torch.empty(2, 1, run.num_channels, *run.settings.crop_vox)
        images = list(noise.uniform_(*run.settings.intensity_window, generator=generator))
    num_added = len(run.clinical)
    if run.settings.inputs == "position":
        num_added += NUM_POSITION_CHANNELS
    inputs = []
    for image in images:
        values, mask = image.tensor_split([run.num_channels], dim=1)
        added = torch.rand(1, num_added, *image.shape[2:], generator=generator)
        inputs.append(torch.cat([values, added, mask], 1))
    return inputs


def _categories(ensemble: Ensemble) -> dict[str, list[str]]:
    runs = [model.run for model in ensemble.models]
    return {name: known_categories(runs, name) for name in ensemble.run.clinical}


def _metadata(ensemble: Ensemble) -> dict[str, str]:
    if is_for_ct_reader(ensemble.models[0]):
        runs = [
            model_metadata(model).to_dict() | {"needs_crf": needs_crf(model)}
            for model in ensemble.models
        ]
        return {"runs": json.dumps(runs), "clinical": json.dumps(_categories(ensemble))}
    run = ensemble.run
    thresholds = [model.calibration.model_dump()["thresholds"] for model in ensemble.models]
    values = {
        "outputs": run.classes if ensemble.kind == "classes" else run.structures,
        # After a softmax there are none: a voxel goes to the most probable structure or background.
        "thresholds": None if None in thresholds else np.mean(thresholds, axis=0).tolist(),
        "spacing_zyx_mm": run.spacing_zyx_mm,
        "channels": [asdict(channel) for channel in run.legend.channels],
        "clinical": _categories(ensemble),
    }
    return {key: json.dumps(value) for key, value in values.items()}


def _refusal(ensemble: Ensemble, reason: str) -> InputError:
    return InputError(
        f"the model of {ensemble.name} can't be exported: {reason}",
        "a model that runs in ONNX Runtime alone",
        "choose another model",
    )
