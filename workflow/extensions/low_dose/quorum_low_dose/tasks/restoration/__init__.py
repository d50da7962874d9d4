"""Restoration: from a scan at low dose to one at full dose."""

from pathlib import Path

from quorum.config.augmentation import AugmentationKind
from quorum.config.task import TASKS, TaskConfig

# The versions of a scan: the values of the column `version` in the table `dose_summary`.
FULL = "full dose"
LOW = "low dose"
FILTERED = "filtered"
RESTORED = "restored"


@TASKS.register
class RestorationConfig(TaskConfig):
    """Restore scans at low dose, and judge them by what a detector then finds."""

    name: str = "restoration"
    judge: str | None = None
    """The detection experiment that reads each version of a scan. Scoring needs one."""
    rater: Path | None = None
    """The model.pt of another study's rating network, which then rates the nodules' suspicion."""

    source = "Chen 2017, Low-dose CT with a residual encoder-decoder network (arXiv 1702.00288)"

    def augmentation_kinds(self) -> frozenset[AugmentationKind]:
        """Return none that would change the noise, and no shift: it places its crops itself."""
        return frozenset({"flip", "hiding", "intensity"})

    def judge_experiment(self) -> str | None:
        """Return the detection experiment in `judge`."""
        return self.judge

    def rater_model(self) -> Path | None:
        """Return the file in `rater`."""
        return self.rater
