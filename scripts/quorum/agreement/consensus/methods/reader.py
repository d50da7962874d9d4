"""One reader as the reference, as with `consensus: reader2`."""

from collections.abc import Sequence

from quorum.agreement.consensus import (
    CONSENSUS_METHODS,
    ConsensusMethod,
    ReaderPanel,
    Setting,
    single_reader,
)
from quorum.core.arrays import BoolArray
from quorum.core.errors import InputError
from quorum.images.legend import Legend


@CONSENSUS_METHODS.register
class OneReader(ConsensusMethod):
    """The masks of one reader, such as the most experienced."""

    definition = "The other readers' masks don't change the reference."

    def __init__(self, setting: Setting) -> None:
        super().__init__(setting)
        self._number = single_reader(setting) or 1
        self.title = f"the choice of reader {self._number}"

    def choose_readers(self, readings: Sequence[int], legend: Legend) -> list[int]:
        """Return that reader alone.

        Raises:
            InputError: If the reader didn't label the structure.
        """
        if self._number - 1 not in readings:
            present = ", ".join(f"reader{reading + 1}" for reading in readings)
            raise InputError(
                f"the setting `consensus: {self.setting}` takes one reader's masks as the "
                f"reference, but a case has only the masks of {present}",
                "that reader's masks of every labelled structure",
                "set `consensus: majority` in your config file to use whichever readers a case "
                "has, or leave out the cases that this reader didn't label",
            )
        return [self._number - 1]

    def combine(self, panel: ReaderPanel) -> BoolArray:
        """Return the mask of the panel's only reader."""
        mask: BoolArray = panel.masks[0]
        return mask
