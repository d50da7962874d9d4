"""Run the ONNX file of one of the CT reader's models."""

from collections.abc import Sequence
from pathlib import Path
from typing import Self

import numpy as np
import onnxruntime

from quorum.core.arrays import Array, FloatArray
from quorum.core.errors import InputError, reading
from quorum.images.geometry import Geometry
from quorum.inference.onnx_file import OnnxFile
from quorum_ct_reader.models.metadata import Metadata


class Network[MetadataT: Metadata]:
    """A model's ONNX file, ready to run.

    Args:
        path: The file. It may come from anyone.
        kind: The class of the metadata that it must have.
        threads: Number of threads on the CPU; 0 for one per core.

    Raises:
        InputError: If the file is damaged or of another kind, or if QUORUM_DEVICE is `cuda` and
            no GPU can be used.
    """

    def __init__(self, path: Path, kind: type[MetadataT], threads: int = 0) -> None:
        self.path = path
        file = OnnxFile(path, threads)
        if file.metadata.name != kind.role:
            raise InputError(
                f"the model {path} is of the kind {file.metadata.name!r:.40}",
                f"a model for {kind.role}",
                "export the trained model again with `quorum export onnx`",
            )
        self._metadata = file.describe(kind)
        self._session = file.session

    @property
    def metadata(self) -> MetadataT:
        """What the file says about how to apply the network."""
        return self._metadata

    def at(self, crop: Geometry, scan: Geometry) -> Self:
        """Return the network for a crop of a scan. That of a file is the same everywhere."""
        return self

    def run(self, image: Array) -> FloatArray:
        """Return the output for one image (channel, z, y, x), without the batch axis.

        Raises:
            InputError: If the graph fails, or its output isn't finite.
        """
        batch = np.ascontiguousarray(image[None], np.float32)
        # The next network, or the report, can then use the same memory.
        options = onnxruntime.RunOptions()
        options.add_run_config_entry("memory.enable_memory_arena_shrinkage", "cpu:0")
        expected = (
            f"a network that accepts an input of the shape {list(image.shape)}, and enough memory "
            "to run it"
        )
        with reading(
            f"the model {self.path}",
            expected,
            "free some memory if it ran out; otherwise export the model again with `quorum export "
            "onnx`, or choose another with --models",
            Exception,
        ):
            (outputs,) = self._session.run(None, {"image": batch}, options)
            if not np.isfinite(outputs).all():
                raise ValueError("its output isn't finite: it contains NaN or infinity")
        # A view would keep a whole block of ONNX Runtime's memory in use.
        output: FloatArray = outputs[0].copy()
        return output

    def predict(self, image: Array) -> FloatArray:
        """Return the mean of `run` over the metadata's flips. Maps are flipped back first."""
        outputs = []
        for zyx_axes in self.metadata.flips:
            axes = tuple(axis - 3 for axis in zyx_axes)  # from the end, whatever comes before z
            output = self._run_flipped(image, axes)
            is_map = output.ndim >= 3
            outputs.append(np.flip(output, axes) if is_map else output)
        mean, *others = outputs
        for other in others:
            mean += other
        mean /= len(outputs)
        return mean

    def predict_volume(self, volume: Array, shape_divisors: Sequence[int]) -> FloatArray:
        """Return the maps (channel, z, y, x) of a volume (z, y, x) of any size.

        For the network, each side is padded at its end to a multiple of its divisor.
        """
        depth, height, width = volume.shape
        pairs = zip(volume.shape, shape_divisors, strict=True)
        pads = [(0, -side % divisor) for side, divisor in pairs]
        padded = np.pad(volume, pads, mode="edge").astype(np.float32)
        return self.predict(padded[None])[:, :depth, :height, :width]

    def _run_flipped(self, image: Array, axes: tuple[int, ...]) -> FloatArray:
        return self.run(np.flip(image, axes))
