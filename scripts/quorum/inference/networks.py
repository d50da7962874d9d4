"""The call of an ensemble's networks: the only step that differs between torch and ONNX Runtime."""

from abc import ABC, abstractmethod
from collections.abc import Iterator

from quorum.core.array_backend import ArrayBackend, DeviceArray
from quorum.core.arrays import FloatArray


class Networks(ABC):
    """The networks of an ensemble's runs. Several threads may call `predict` at once.

    Attributes:
        backend: The operations on their outputs.
        batch_size: The most crops that they take at once.
        has_heat_maps: Whether `heat_map` can be called.
    """

    backend = ArrayBackend()
    batch_size = 1
    has_heat_maps = False

    @abstractmethod
    def predict(self, crops: FloatArray) -> Iterator[DeviceArray]:
        """Yield each run's probabilities: (batch, class), or (batch, structure, z, y, x).

        Args:
            crops: Of `NetworkImage.crop`, (batch, channel, z, y, x).
        """

    @abstractmethod
    def heat_map(self, crop: FloatArray, output: int) -> FloatArray | None:
        """Return the runs' mean evidence (z, y, x) for a class, at any resolution, if there is any.

        Args:
            crop: (channel, z, y, x).
            output: The class's number.
        """
