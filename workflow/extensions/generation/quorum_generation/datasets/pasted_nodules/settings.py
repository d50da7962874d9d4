"""Which nodules are pasted into which scans."""

from dataclasses import dataclass
from pathlib import Path
from typing import Literal, TypeAlias

from pydantic import Field, NonNegativeInt

from quorum.config.types import expand_path
from quorum.core.errors import InputError
from quorum.data.datasets.lidc_scans import LidcScansConfig
from quorum.data.datasets.lidc_scans.recipe import ScanRecipe

NodulePool: TypeAlias = Literal["all", "few", "generated"]
"""Which nodules a copy gets; see `PastedNodulesConfig.generated`."""


@dataclass(frozen=True)
class CopyRecipe(ScanRecipe):
    """A scan as it is, or one of its copies.

    Attributes:
        scan_index: The scan's position among all scans. It decides whose nodules it gets.
        is_copy: Whether nodules are pasted into it.
        nodules_from: Which nodules.
    """

    scan_index: int
    is_copy: bool = True
    nodules_from: NodulePool = "all"


class PastingSettings(LidcScansConfig):
    """The settings of `PastedNodulesConfig`."""

    cut_outs: str | None = None
    """Folder of the nodules to paste, as the rule cut_out_nodules writes it.

    It has `images`, `masks`, and volumes.csv with the columns file, patient_id and annotation_ids.
    """
    spacing_mm: float = Field(default=2.0, ge=2.0, le=2.0)
    """Edge length of the voxels [mm]. Nodules are only pasted on this grid."""
    copies: NonNegativeInt = 20
    """Number of copies of each scan."""
    num_nodules: NonNegativeInt = 20
    """Number of nodules to paste into a copy."""
    generated: str | None = None
    """Folder of generated nodules, to measure their benefit; empty for none.

    It has `images`, `masks`, and volumes.csv with the columns file, texture, and patient_id, which
    names every patient that the generator learned from. There are then copies of three kinds: with
    `all` nodules except those patients'; with these `few` only; and with the few and `generated`
    ones, in equal numbers. Only the first kind is scored.
    """
    seed: NonNegativeInt = 0
    """Seed of the choice of nodules and of their positions."""

    def require_cut_outs_table(self) -> Path:
        """Return the path of the table that lists the nodules to paste.

        Raises:
            InputError: If `cut_outs` is empty, or doesn't exist.
        """
        if not self.cut_outs:
            raise InputError(
                "source.cut_outs is empty, so there are no nodules to paste into the training "
                "scans",
                "the path of a folder of nodules that were cut out of other scans",
                "set source.cut_outs in your config file to a folder that the Snakemake rule "
                "cut_out_nodules has written",
            )
        return expand_path(self.cut_outs, "source.cut_outs") / "volumes.csv"
