"""Judges: other experiments' models that assess a network's output, on patients they never saw."""

from collections.abc import Sequence
from pathlib import Path
from typing import Protocol, runtime_checkable

import torch
from torch import Tensor

from quorum.chest.ordinal import moments
from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError
from quorum.data.samples.shards import SampleSet
from quorum.learning.tasks.rating.task import with_mask_channel
from quorum.learning.training.model_files import TrainedModel, load_model
from quorum.learning.training.run_spec import RunSpec
from quorum.results.prediction.loading import load_predictor


@runtime_checkable
class UsesJudges(Protocol):
    """A task whose `score` needs other models. score_other_tasks hands them over beforehand."""

    def load_judges(self, samples: SampleSet, judges: Sequence[Path], rater: Path | None) -> None:
        """Load the models that `score` uses.

        Args:
            samples: All samples of the study.
            judges: The models of all runs of `TaskConfig.judge_experiment`.
            rater: The file of `TaskConfig.rater_model`.
        """


class RatingJudge:
    """Predicts the readers' mean ratings of nodules, with a model of the task `rating`."""

    def __init__(self, model: TrainedModel) -> None:
        self._predict, self._device = load_predictor(model)

    def __call__(self, image: Tensor, mask: Tensor) -> FloatArray:
        """Return the ratings (n, 9) of images from -1 to 1 and masks, each (n, 1, z, y, x)."""
        inputs = with_mask_channel(image, mask).to(self._device)
        with torch.inference_mode():
            return moments(torch.sigmoid(self._predict(inputs)).cpu()).mean


def load_judge(
    paths: Sequence[Path], run: RunSpec, *, task: str, equal_settings: Sequence[str]
) -> TrainedModel:
    """Return the first of some models that has held out the same fold as a run.

    Args:
        paths: The models of the judging experiment.
        run: The run to be judged.
        task: What the judge must have learned.
        equal_settings: The names of the settings in which judge and run must agree.

    Raises:
        InputError: If there is no such model.
    """
    models = [load_model(path, task) for path in paths]
    judge = next((model for model in models if model.run.fold == run.fold), None)
    if judge is None or any(
        getattr(judge.settings, name) != getattr(run.settings, name) for name in equal_settings
    ):
        raise InputError(
            "the images that this model produces are scored by a second model, which the setting "
            f"task.judge names, but that one has no run with the held-out fold {run.fold} and the "
            f"same {' and '.join(equal_settings)}",
            f"a model for {task} that was trained on the same folds",
            "name another experiment in task.judge, or give both experiments the same values for "
            "those settings",
        )
    judge.check_data_kind(run.data_kind)
    return judge
