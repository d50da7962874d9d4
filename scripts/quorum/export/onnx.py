"""Export networks as ONNX files, and compare them with PyTorch: error and speed."""

import contextlib
import logging
import timeit
import warnings
from io import BytesIO, StringIO

import numpy as np
import torch

from quorum.core.errors import reading
from quorum.core.run_files import require_packages
from quorum.prediction.predict import fitted_network
from quorum.tasks.detection.marks import for_averaging
from quorum.tasks.segmentation.calibrate import probability
from quorum.training.augmentation import normalise


class Outputs(torch.nn.Module):
    """A network that returns its logits and the calibrated mean probability of its heads."""

    def __init__(self, network, temperature: float):
        super().__init__()
        self.network, self.temperature = network, temperature

    def forward(self, image):
        """Return logits (batch, heads, z, y, x) and probability (batch, 1, z, y, x)."""
        logits = self.network(image)
        return logits, probability(logits, self.temperature)[:, None]


class ForPage(torch.nn.Module):
    """A model's network, from an image's values to probabilities, or to logits for whole images."""

    def __init__(self, part: str, model: dict):
        super().__init__()
        self.network, self.part, self.model = fitted_network(model), part, model

    def forward(self, image):
        """Return the output (1, ..) for an image (1, inputs, z, y, x); ratings need a mask too."""
        shown = normalise(image[:, :1].clone(), self.model["settings"]["hu_window"])
        if self.part == "rating":
            return self.network(torch.cat([shown, image[:, 1:] * 2 - 1], 1)).sigmoid()
        logits = self.network(shown)
        if self.part == "detection":  # see `stage_maps`
            return for_averaging(logits)
        return logits if self.part == "whole" else probability(logits, self.model["temperature"])


def for_page(part: str, model: dict) -> bytes:
    """Return a model as ONNX; a detector for images of any size.

    It is traced, which takes a tenth of the time: read_scan does this for every report.
    """
    require_packages("onnx")
    image = torch.zeros(1, 1 + (part == "rating"), *model["settings"]["crop_vox"])
    stream, names = BytesIO(), {"input_names": ["image"], "output_names": ["found"]}
    names["dynamic_axes"] = {"image": [2, 3, 4]} if part == "detection" else None
    what = f"for a browser, the network of {model['experiment']}"
    with quietly(), reading(what, "layers that ONNX has", "choose another model", RuntimeError):
        torch.onnx.export(ForPage(part, model).eval(), (image,), stream, dynamo=False, **names)
    return stream.getvalue()


def export_onnx(network, path, shape, threads: int, temperature: float = 1.0) -> dict:
    """Write a network for crops (inputs, z, y, x) as ONNX; return how it compares, or why not."""
    outputs = Outputs(network, temperature).eval()
    names = {"input_names": ["image"], "output_names": ["logits", "probability"]}
    try:
        with quietly():
            program = torch.onnx.export(outputs, (torch.zeros(1, *shape),), verbose=False, **names)
    except torch.onnx.OnnxExporterError as error:
        cause = error
        while cause.__cause__ is not None:
            cause = cause.__cause__
        first = next(filter(None, str(cause).strip().splitlines()), "no message")
        return {"is_exported": False, "reason": f"{type(cause).__name__}: {first}"[:300]}
    for node in program.model.graph.all_nodes():
        node.metadata_props.clear()  # which line of which file on this machine made it
    program.save(path, external_data=False)
    return {"is_exported": True, **compare_onnx(outputs, path, shape, threads)}


@contextlib.contextmanager
def quietly():
    """Hide the exporter's steps, and its warnings about its own deprecations."""
    level = logging.root.manager.disable
    logging.disable(logging.WARNING)
    try:
        with warnings.catch_warnings(action="ignore"), contextlib.redirect_stdout(StringIO()):
            yield
    finally:
        logging.disable(level)


def compare_onnx(outputs: Outputs, path, shape, threads: int) -> dict:
    """Return the difference between an ONNX file and its network on a random crop, with timings."""
    import onnxruntime

    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads, options.log_severity_level = threads, 3
    session = onnxruntime.InferenceSession(path, options, providers=["CPUExecutionProvider"])
    image = torch.randn(1, *shape, generator=torch.Generator().manual_seed(0))
    found, seconds = [], []
    with torch.inference_mode():
        for run in (lambda: outputs(image), lambda: session.run(None, {"image": image.numpy()})):
            found.append([np.asarray(output) for output in run()])
            # Use the minimum, because other processes only ever add time.
            seconds.append(min(timeit.repeat(run, number=1, repeat=3)))
    largest = [float(np.abs(ours - theirs).max()) for ours, theirs in zip(*found, strict=True)]
    return {
        "max_difference_logit": largest[0],
        "max_difference_probability": largest[1],
        "torch_s": seconds[0],
        "onnx_s": seconds[1],
        "speed_ratio": seconds[0] / seconds[1],
    }
