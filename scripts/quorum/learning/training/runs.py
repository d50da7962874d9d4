"""What comes before and after the training of a run: choose its samples, and write its files."""

import dataclasses
from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import cast

import numpy as np
import pandas as pd
from pydantic import JsonValue

from quorum.cases.settings import OpenQuestionError
from quorum.config.experiment import Experiment
from quorum.config.types import Consensus
from quorum.core.errors import InputError
from quorum.core.paths import PROJECT
from quorum.core.provenance import current_provenance
from quorum.core.pseudonyms import patient_digest
from quorum.core.table_schemas import column_names
from quorum.core.tables import write_table
from quorum.data.samples.fields import TARGET
from quorum.data.samples.shards import SampleSet
from quorum.data.splits.earlier_parts import reassigned_digests
from quorum.data.splits.keyed_digests import keyed_digests, restore_digests
from quorum.data.splits.seen_patients import find_seen
from quorum.data.splits.split import TEST_PART, fold_name, run_samples
from quorum.inference.domain import Intensities, StructureDomain, TrainingDomain
from quorum.inference.scale import WholeImageSizes
from quorum.learning.planning.fingerprint import spread_out
from quorum.learning.training.added_inputs import add_clinical, add_positions, fit_clinical
from quorum.learning.training.fit import TrainingData, TrainingResult
from quorum.learning.training.monitoring import extension_states, git_state, hardware_usage
from quorum.learning.training.records import RunDigests, RunRecord
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.saved_models import RunFiles
from quorum.learning.training.task import AnyTask, create_task
from quorum.learning.training.transfer import check_unseen, find_start, inspect_start

_NUM_MEASURED_IMAGES = 40
_NUM_MEASURED_MASKS = 100


def prepare_run(
    experiment: Experiment,
    samples: SampleSet,
    splits: pd.DataFrame,
    *,
    fold: int,
    num_folds: int,
    seed: int,
    slices: Path | None = None,
    names: Path | None = None,
    starts_from_same_fold: bool = False,
    states_absence: bool = False,
    has_new_patients: bool = False,
) -> tuple[AnyTask, TrainingData]:
    """Return the task of one run of an experiment, and its samples.

    Args:
        experiment: What to train, from the rule plan_experiment.
        samples: All samples of the study. They get the columns that the run needs.
        splits: Table `splits`.
        fold: The held-out fold; `num_folds` to train on all.
        num_folds: Number of folds in `splits`.
        seed: Seed of the weights and batches.
        slices: Table `slices`; only needed if the position is an input.
        names: Table `names`, if the patients' IDs are private.
        starts_from_same_fold: Whether `start_from.weights` held out the same patients.
        states_absence: Whether the user has said that a structure without a label is absent.
        has_new_patients: Whether the user has said that the starting weights saw none of them.

    Raises:
        InputError: If a part of the split has no usable samples, or the pretrained weights have
            seen patients that the run will be scored on. Also if it is open whether the cases of
            an earlier study lack a new structure.
    """
    if samples.data_kind == "empty":
        raise InputError(
            "there is nothing to train on: the preprocessed files (shards) have no samples",
            "at least one usable image",
            "see why the images were left out, in the tables in the folder check_samples of your "
            "results, and correct those problems",
        )
    settings = experiment.settings
    if TARGET in samples.arrays and not settings.task.predicts_images:
        raise InputError(
            f"the experiment {experiment.name} doesn't restore images, but the folder has targets, "
            "so its images keep their own voxel sizes",
            "only experiments such as `restoration` for a folder with targets",
            "remove this experiment, or train it in a study without the setting `targets`",
        )
    start = inspect_start(settings)
    run = RunSpec(
        experiment=experiment,
        fold=fold,
        num_folds=num_folds,
        seed=seed,
        data_kind=samples.data_kind,
        spacing_zyx_mm=samples.spacing_zyx_mm,
        image_unit=samples.image_unit,
        num_readers=len(samples.legend.readers),
        # A model may be published, so it doesn't name the readers.
        legend=dataclasses.replace(samples.legend, readers=()),
        num_channels=samples.arrays["image"][0],
        structures=tuple(samples.structures) if samples.is_whole else (),
        encoder=start.encoder,
        whole_image_sizes=_whole_image_sizes(samples, settings.train_crop_vox),
    )
    settings.check_channels(run.num_channels)
    task = create_task(run)
    add_positions(samples, settings, slices)
    # This checks the held-out fold too: it isn't read here, but if it is empty, scoring would fail.
    parts = run_samples(
        samples, splits, settings, fold=fold, num_folds=num_folds, seed=seed, select=task.select
    )
    earlier = restore_digests(start.patients, find_start(settings), names) if start.patients else {}
    if settings.start_from.study and names:
        reassigned = reassigned_digests(names.parent.parent)
        earlier = {stored: plain for stored, plain in earlier.items() if plain not in reassigned}
    if start.patients or (start.may_have_seen_patients and not starts_from_same_fold):
        is_held_out = splits["part"].isin([fold_name(fold), TEST_PART])
        held_out = splits.loc[is_held_out, "patient_id"]
        check_unseen(held_out, earlier.values(), has_new_patients=has_new_patients)
    if settings.start_from.study and run.structures and not states_absence:
        _check_new_structures(samples, parts.train, earlier.values())

    clinical = fit_clinical(samples, settings.clinical, parts.train)
    add_clinical(samples, clinical)
    domain = _measure_domain(samples, parts.for_calibration(settings).train, run.consensus)
    task.run = task.run.replace(clinical=clinical, domain=domain)
    # This study's patients will get its own key. The others keep theirs.
    own = set(map(patient_digest, samples.patient_id))
    inherited = tuple(plain if plain in own else stored for stored, plain in earlier.items())
    return task, TrainingData(samples, parts, inherited)


def _check_new_structures(
    samples: SampleSet, training: Sequence[int], earlier_patients: Collection[str]
) -> None:
    """Ask about structures that only new patients have, and that count as absent in the others."""
    seen, _ = find_seen(samples.patient_id, earlier_patients)
    earlier = [index for index in training if samples.patient_id[index] in seen]
    sizes_vox = samples.columns["structure_vox"]
    is_added = sizes_vox[training].any(axis=0) & ~sizes_vox[earlier].any(axis=0)
    is_taken_as_absent = samples.drawn_by[earlier].any(axis=0)
    if names := [samples.structures[k] for k in np.flatnonzero(is_added & is_taken_as_absent)]:
        raise OpenQuestionError(
            f"you are fine-tuning with a new structure, but none of the earlier model's "
            f"{len(earlier)} cases has {', '.join(names)}",
            "to be told whether it only wasn't labelled in those cases, or is absent from them",
            "missing: not_drawn",
            "missing: absent",
        )


def write_run(
    result: TrainingResult,
    data: TrainingData,
    *,
    experiment: Experiment,
    duration_s: float,
    outputs: RunFiles,
    names: Path | None = None,
    digests: RunDigests | None = None,
    study_digest: str | None = None,
) -> None:
    """Write a run's history, record and model.

    Args:
        result: The finished training.
        data: Its samples.
        experiment: What the files name as their experiment, whatever paths the job filled in.
        duration_s: Time of the job so far [s].
        outputs: The files to write.
        names: Table `names`, if the patients' IDs are private.
        digests: Those of a network's key.
        study_digest: From `digest_study`.
    """
    run = result.model.run.replace(experiment=experiment)
    write_table(_history_table(result, run), outputs.history, "history")
    # A strategy may have to keep secret who took part.
    patients = _seen_patients(data, names) if run.settings.strategy is None else ()
    user_code = run.settings.user_code()
    record = RunRecord(
        run=run,
        training=result.statistics,
        calibration=result.model.calibration.summary(),
        num_patients=len({str(data.samples.patient_id[index]) for index in data.parts.train}),
        patients=patients,
        duration_s=round(duration_s, 1),
        hardware=hardware_usage(uses_gpu=result.statistics.num_gpus > 0),
        git=git_state(PROJECT),
        extensions=extension_states(),
        user_code=user_code.sources,
        made_by=cast(dict[str, JsonValue], current_provenance()),
        digests=digests,
        study_digest=study_digest,
    )
    record.save(outputs.record)
    model = replace(result.model, run=run, patients=patients, module_digests=user_code.digests)
    model.save(outputs.model)


def _measure_domain(
    samples: SampleSet, indices: Iterable[int], consensus: Consensus
) -> TrainingDomain | None:
    if not samples.is_whole:
        return None
    ordered = sorted(indices, key=samples.stable_id)
    grids = map(samples.geometry, ordered)
    images = [
        [Intensities.of(channel) for channel in samples.image(index)]
        for index in spread_out(ordered, _NUM_MEASURED_IMAGES)
    ]
    structures = _measure_structures(samples, ordered, consensus)
    return TrainingDomain.of(grids, images, samples.legend).replace(structures=structures)


def _measure_structures(
    samples: SampleSet, indices: Sequence[int], consensus: Consensus
) -> dict[str, StructureDomain]:
    """Return the domain of each structure that the consensus of a fully labelled case has."""
    is_present = samples.is_present
    labelled = [index for index in indices if is_present[index].any()]
    sizes_vox, are_truncated = defaultdict(list), defaultdict(list)
    for index in spread_out(labelled, _NUM_MEASURED_MASKS):
        masks = samples.consensus_map(index, consensus)
        coverage = samples.coverage(index) > 0
        for number, name in enumerate(samples.structures):
            mask = masks.mask(number)
            if mask.num_voxels:
                sizes_vox[name].append(mask.num_voxels)
                are_truncated[name].append(mask.is_truncated(coverage))
    return {
        name: StructureDomain.of(
            np.array(sizes_vox[name]),
            np.array(are_truncated[name]),
            num_organs=max(len(samples.structures) - len(samples.legend.lesions), 1),
            is_3d=samples.shape_vox[0] > 1,
        )
        for name in sizes_vox
    }


def _seen_patients(data: TrainingData, names: Path | None) -> tuple[str, ...]:
    """Return the digests of all patients that a model or its starting weights have learned from."""
    patient_ids = set(data.samples.patient_id[data.parts.train + data.parts.validate])
    return keyed_digests(set(map(str, patient_ids)), names, data.earlier_patients)


def _history_table(result: TrainingResult, run: RunSpec) -> pd.DataFrame:
    if result.history:
        history = pd.DataFrame(result.history)
    else:
        # A baseline has no steps, and none of the columns that depend on the task. The schema
        # names those with a star, as in `loss_*`.
        history = pd.DataFrame(
            columns=[name for name in column_names("history") if "*" not in name]
        )
    return history.assign(**run.id_columns, data_kind=run.data_kind)


def _whole_image_sizes(samples: SampleSet, crop_vox: Sequence[int]) -> WholeImageSizes | None:
    legend = samples.legend
    if legend.has_spacing is not False or legend.common_size_px or samples.shape_vox[0] > 1:
        return None
    # Held-out images count too, so that `quorum predict` sees them at the same scale as the study.
    step_px = np.array(samples.spacing_zyx_mm[1:])
    return WholeImageSizes.of(samples.size_vox[:, 1:] * step_px, crop_vox[1:] * step_px)
