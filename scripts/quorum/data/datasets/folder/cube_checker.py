"""Check the cubes that were cut from a user's folder."""

from dataclasses import dataclass
from typing import override

import numpy as np

from quorum.core.logs import LOG
from quorum.data.datasets.folder import FolderSource
from quorum.data.samples import checks
from quorum.data.samples.alignment import judge_own_alignment
from quorum.data.samples.checkers import CubeChecker, read_some_cubes
from quorum.data.samples.checks import DataCheck

_ALIGNMENT_ADVICE = (
    "if you are sure that the masks are aligned with their images, set "
    "source.cubes.checks_alignment to false in your config file"
)
_LOSS_ADVICE = (
    "choose a smaller voxel size in make_samples.spacing_mm, or accept the change by setting "
    "source.allows_losses: true"
)


@dataclass
class FolderCubeChecker(CubeChecker):
    """Checks cubes from a user's folder, whose settings may let some checks fail."""

    source: FolderSource

    @override
    def conclude(self, results: list[DataCheck]) -> list[DataCheck]:
        return _with_losses_judged(super().conclude(results), self.source)

    @override
    def _check_alignment(self) -> list[DataCheck]:
        cubes = self.samples
        native_voxel_vox = np.median(cubes.columns["native_spacing_mm"], axis=0) / cubes.spacing_mm
        results = judge_own_alignment(*read_some_cubes(cubes), native_voxel_vox)
        assert self.source.cubes
        is_required = self.source.cubes.checks_alignment
        return [_with_advice(each, _ALIGNMENT_ADVICE, is_required=is_required) for each in results]


def _with_losses_judged(results: list[DataCheck], source: FolderSource) -> list[DataCheck]:
    """Return the checks, of which a folder may allow those of resampling to fail."""
    losses = [check for check in results if check.check in checks.OF_LOSSES and not check.is_passed]
    if losses and source.allows_losses:
        names = "; ".join(dict.fromkeys(check.check for check in losses))
        LOG.warning(
            "warning: resampling has changed the lesions' masks more than these checks allow, but "
            "the run goes on because source.allows_losses is true: %s",
            names,
        )
    return [
        _with_advice(check, _LOSS_ADVICE, is_required=source.refuses_losses)
        if check in losses
        else check
        for check in results
    ]


def _with_advice(check: DataCheck, advice: str, *, is_required: bool) -> DataCheck:
    """Return a check that, if it failed, says how to go on, or is only a warning."""
    if check.is_passed:
        return check
    if not is_required:
        return check._replace(is_passed=True, detail=f"warning: {check.detail}")
    return check._replace(detail=f"{check.detail}; {advice}")
