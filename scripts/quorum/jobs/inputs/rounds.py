"""Inputs and params of the rule compare_rounds."""

from quorum.data.datasets.folder import FolderSource
from quorum.jobs.inputs.runs import RunInputs
from quorum.jobs.study import Study


class RoundInputs:
    """The networks that are scored on a user's whole images. In rules, this is `ROUNDS`.

    Attributes:
        segmenters: Those that predict masks, instances or boxes.
        classifiers: Those that predict classes.
    """

    def __init__(self, study: Study, runs: RunInputs) -> None:
        self._study = study
        config = study.config
        applies = isinstance(config.source, FolderSource) and config.make_samples.shape_vox is None
        networks = [
            name for name in runs.scored if applies and runs.settings_of(name).method == "network"
        ]
        self.segmenters = [name for name in networks if name in runs.segmentations]
        self.classifiers = [
            name for name in networks if runs.settings_of(name).task.family == "classification"
        ]

    def earlier_flags(self) -> dict[str, object]:
        """Return the values that say which run each network starts from; none without a study."""
        earlier = self._study.earlier
        networks = self.segmenters + self.classifiers
        if not (earlier and networks):
            return {}
        runs = [f"{name}={earlier.run_name_for(self._study.experiment(name))}" for name in networks]
        return {"earlier_study": str(earlier.results), "earlier_runs": runs}
