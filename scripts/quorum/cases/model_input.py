"""What a model takes as an image. It decides which of a user's files form one case."""

from dataclasses import dataclass

from quorum.images.legend import COLOURS, Legend

UNNAMED_CHANNEL = "image"
"""What training calls the only channel of images that don't name it."""


@dataclass(frozen=True)
class ModelInput:
    """A model's channels.

    Attributes:
        legend: That of its training data.
        num_channels: Its legend may name none.
        takes_single_frames: Whether each frame of a loop is an image of its own.
    """

    legend: Legend
    num_channels: int
    takes_single_frames: bool = False

    @property
    def channels(self) -> tuple[str, ...]:
        """The channels that may each be a file or a series. A 2D image's colours never are."""
        names = tuple(channel.name for channel in self.legend.channels)
        if names == COLOURS or (not names and self.num_channels == 1):
            return (UNNAMED_CHANNEL,)
        return names or tuple(f"channel {number}" for number in range(self.num_channels))

    @property
    def volumes(self) -> tuple[str, ...]:
        """For each of the `channels`, the volume of a series that it was learned from."""
        volumes = tuple(channel.name_in_file for channel in self.legend.channels)
        return volumes if len(volumes) == len(self.channels) else ()
