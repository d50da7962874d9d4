"""The call of an ensemble's networks: the only step that differs between torch and ONNX Runtime."""

from abc import ABC, abstractmethod
from collections.abc import Iterator

import numpy as np

from quorum.core.array_backend import NUMPY, ArrayBackend, DeviceArray
from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError


class Networks(ABC):
    """The networks of an ensemble's runs. Several threads may call `predict` at once.

    Attributes:
        backend: The operations on their device.
        batch_size: The most crops that they take at once.
        has_heat_maps: Whether `heat_map` can be called.
    """

    backend: ArrayBackend = NUMPY
    batch_size = 1
    has_heat_maps = False

    @abstractmethod
    def predict(self, crops: DeviceArray) -> Iterator[DeviceArray]:
        """Yield each run's probabilities: (batch, class), or (batch, structure, z, y, x).

        Args:
            crops: Of `NetworkImage`, (batch, channel, z, y, x): an array, or on the device.
        """

    def predict_with_maps(self, crop: FloatArray) -> tuple[FloatArray, FloatArray]:
        """Return one crop's probabilities (run, class), and the runs' mean maps (class, z, y, x).

        That takes a single pass. It is only for a classifier that `has_lesion_maps`.
        """
        raise NotImplementedError

    @abstractmethod
    def heat_map(self, crop: FloatArray, output: int) -> FloatArray | None:
        """Return the runs' mean evidence (z, y, x) for a class, at any resolution, if there is any.

        Args:
            crop: (channel, z, y, x).
            output: The class's number.
        """


def require_finite(probabilities: FloatArray) -> None:
    """Raise an `InputError` if a network's output, of any shape, has a nan or an infinity."""
    if not np.isfinite(probabilities).all():
        raise InputError(
            "the model's output is not a probability (nan), which may mean that its training "
            "diverged",
            "numbers from 0 to 1",
            "look for a loss of nan in history.csv, next to the model's model.pt, and train the "
            "model again, for example with a lower learning rate",
        )
