"""Inputs and params of the rule check_labels."""

import functools
from collections.abc import Callable
from typing import Concatenate

from snakemake.iocontainers import Wildcards

from quorum.jobs.study import Study


class LabelCheckInputs:
    """The experiment whose models check a study's labels. In rules, this is `CHECK`.

    Attributes:
        experiment: The last network that segments or, without one, the last that classifies; ""
            if there is neither.
        has_masks: Whether it segments.
        is_possible: Whether there is one, and it sees whole images. A cube is cut out around its
            mask, so most faults would be invisible.
    """

    def __init__(self, study: Study) -> None:
        self._study = study
        last_of_task = {
            settings.task.name: name
            for name in study.config.experiment_names()
            if (settings := study.experiment(name).settings).method == "network"
            if settings.inputs != "coverage"
        }
        self.experiment = last_of_task.get("segmentation") or last_of_task.get("classification", "")
        self.has_masks = "segmentation" in last_of_task
        self.is_possible = bool(self.experiment) and study.config.make_samples.shape_vox is None

    def models(self) -> list[str]:
        """Return the model of each fold, with the first seed."""
        if not self.experiment:
            return []
        seed = self._study.config.seeds_of(self.experiment)[0]
        return [
            f"<results>/train_model/{self.experiment}/fold{fold}_seed{seed}/model.pt"
            for fold in self._study.folds_of(self.experiment)
        ]

    def earlier_flags(self) -> dict[str, object]:
        """Return the value that names the study whose suspects are kept; none without one."""
        earlier = self._study.earlier
        return {"earlier_study": str(earlier.results)} if earlier else {}

    def of_experiment[**ParamsT, ResultT](
        self, function: Callable[Concatenate[Wildcards, ParamsT], ResultT]
    ) -> Callable[Concatenate[Wildcards, ParamsT], ResultT]:
        """Return a function of the wildcard `experiment` for this rule, which has no wildcards."""
        wildcards = Wildcards(fromdict={"experiment": self.experiment})

        @functools.wraps(function)
        def without_wildcards(
            _: Wildcards, /, *arguments: ParamsT.args, **keywords: ParamsT.kwargs
        ) -> ResultT:
            return function(wildcards, *arguments, **keywords)

        return without_wildcards
