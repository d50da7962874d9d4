"""Describe trained models in the terms of `quorum.inference`."""

from collections.abc import Sequence
from dataclasses import replace

from quorum.data.samples.shards import NODULE
from quorum.inference.description import (
    ClassifierDescription,
    ModelDescription,
    PointSegmenterDescription,
    SegmenterDescription,
)
from quorum.inference.domain import TrainingDomain
from quorum.inference.point_postprocessing import PointRule
from quorum.learning.networks.dinov2_probe import has_lesion_map
from quorum.learning.tasks.classification.calibration import ClassificationCalibration
from quorum.learning.tasks.classification.task import ClassificationTask
from quorum.learning.tasks.segmentation.calibration import (
    NoduleCalibration,
    WholeImageCalibration,
    joint_core_rule,
    joint_min_confidences,
    named_by_most,
)
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.run_spec import CategoricalColumn, RunSpec


def describe_runs(runs: Sequence[RunSpec]) -> ModelDescription:
    """Return what some runs of one experiment expect of an image."""
    run = runs[0]
    domains = [member.domain for member in runs if member.domain]
    return ModelDescription(
        name=run.experiment.name,
        num_runs=len(runs),
        legend=replace(run.legend, readers=(), repeats={}),
        num_channels=run.num_channels,
        image_unit=run.image_unit,
        spacing_zyx_mm=run.spacing_zyx_mm,
        crop_vox=run.settings.crop_vox,
        domain=TrainingDomain.union(domains) if domains else None,
        clinical={name: _known_categories(runs, name) for name in run.clinical},
        whole_image_sizes=run.whole_image_sizes,
    )


def describe_segmenter(models: Sequence[TrainedModel]) -> SegmenterDescription:
    """Return the description of an ensemble that segments whole images."""
    calibrations = [model.calibration_as(WholeImageCalibration) for model in models]
    # After a softmax, no run has any.
    thresholds = tuple(run.thresholds for run in calibrations if run.thresholds is not None)
    return SegmenterDescription(
        **dict(describe_runs([model.run for model in models])),
        structures=models[0].run.structures,
        thresholds=thresholds or None,
        largest_component=named_by_most([run.largest_component for run in calibrations]),
        poorly_segmented=named_by_most([run.poorly_segmented for run in calibrations]),
        min_confidences=joint_min_confidences(calibrations),
        min_lesion=calibrations[0].min_lesion,
        keeps_specks=tuple(sorted({name for run in calibrations for name in run.keeps_specks})),
        never_absent=tuple(
            sorted(set.intersection(*(set(run.never_absent) for run in calibrations)))
        ),
        core_rule=joint_core_rule(calibrations),
    )


def describe_point_segmenter(models: Sequence[TrainedModel]) -> PointSegmenterDescription:
    """Return the description of an ensemble that segments cubes."""
    run = models[0].run
    chosen = [model.calibration_as(NoduleCalibration).operating_point() for model in models]
    return PointSegmenterDescription(
        **dict(describe_runs([model.run for model in models])),
        structures=tuple(structure.name for structure in run.legend.structures) or (NODULE,),
        thresholds=None,
        largest_component=(),
        rules=tuple(
            PointRule(threshold=each.threshold, postprocess=each.postprocess) for each in chosen
        ),
        intensity_window=run.settings.first_window,
        takes_position=run.settings.inputs == "position",
    )


def describe_classifier(models: Sequence[TrainedModel]) -> ClassifierDescription:
    """Return the description of an ensemble of classifiers."""
    calibrations = [model.calibration_as(ClassificationCalibration) for model in models]
    task = models[0].create_task()
    assert isinstance(task, ClassificationTask)
    common = describe_runs([model.run for model in models])
    legend = replace(common.legend, positive_class=task.stated_positive_class)
    return ClassifierDescription(
        **dict(common.replace(legend=legend)),
        classes=models[0].run.classes,
        negative_class=calibrations[0].negative_class,
        is_exclusive=task.is_exclusive,
        thresholds=tuple(calibration.thresholds for calibration in calibrations),
        has_heat_maps=models[0].settings.network.has_heat_maps,
        has_lesion_maps=has_lesion_map(models[0].settings.network),
        withheld_maps=_withheld_maps(models[0].run.classes, calibrations),
    )


def _withheld_maps(
    classes: Sequence[str], calibrations: Sequence[ClassificationCalibration]
) -> dict[str, float]:
    """Return the outputs whose map has failed in most runs, with the mean AUROC of these."""
    tested = [calibration.map_verdicts for calibration in calibrations if calibration.map_verdicts]
    withheld = {}
    for name, verdicts in zip(classes, zip(*tested, strict=True), strict=False):
        failed = [verdict.auroc for verdict in verdicts if not verdict.is_shown]
        if 2 * len(failed) > len(verdicts):
            withheld[name] = round(sum(failed) / len(failed), 3)
    return withheld


def _known_categories(runs: Sequence[RunSpec], name: str) -> tuple[str, ...]:
    """Return the values that any run has seen in a clinical column; none if it holds numbers."""
    categories: set[str] = set()
    for run in runs:
        if isinstance(column := run.clinical[name], CategoricalColumn):
            categories.update(column.values)
    return tuple(sorted(categories))
