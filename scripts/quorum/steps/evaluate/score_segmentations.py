"""The step of the rule score_segmentations."""

import functools
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd

from quorum.agreement.consensus import reader_indices
from quorum.agreement.lesion_scores.scoring import ImageScores, LesionScorer
from quorum.config.types import Consensus
from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError
from quorum.core.logs import LOG, log_counts, progress
from quorum.core.provenance import step
from quorum.core.tables import Row, make_table, read_table, write_table
from quorum.data.samples.native_masks import NativeMasks
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.splits.split import ALL_PARTS, TEST_PART, TRAINING_PART, run_parts
from quorum.images.geometry import joint_box
from quorum.images.mask import Mask
from quorum.images.settings import MIN_LESION, MinLesionSize
from quorum.results.evaluation.analysis_plan import (
    AnalysisPlan,
    log_test_set_access,
    read_frozen_plan,
    read_test_set_accesses,
)
from quorum.results.evaluation.average_mask import AverageMask
from quorum.results.evaluation.comparison import NO_CLAIM, central_clicks, model_against
from quorum.results.evaluation.distributions import VOXEL_BINS, bin_rows, score_distribution
from quorum.results.evaluation.fifth_reader import count_votes
from quorum.results.evaluation.object_scores import instance_scorer
from quorum.results.evaluation.scores import (
    reference_masks,
    reference_readers,
    score_structure,
)
from quorum.results.prediction.prediction_files import EXTERNAL, Predictions

# One to train on, one to validate on, and one to be scored on.
_MIN_FOLDS_OF_A_RUN = 3


@step
def score_segmentations(
    *,
    predictions: Path,
    shards: list[Path],
    splits: Path | None = None,
    agreement: Path | None = None,
    analysis_plan: Path | None = None,
    frozen_plan: Path | None = None,
    access_log: Path | None = None,
    out_scores: Path,
    out_distributions: Path,
    out_calibration: Path,
    out_votes: Path,
    out_lesions: Path | None = None,
    out_lesion_counts: Path | None = None,
    consensus: Consensus,
    without_verdict: bool = False,
) -> None:
    """Score one run's masks, and the readers' masks beside them, sample by sample.

    Nodules are scored on their cubes' grid. Whole images are scored on the grid of their masks'
    files, as in nnU-Net, so that a score doesn't depend on the voxels that the network saw. Only
    voxels with data count. Samples with sparse masks are skipped: on their labelled voxels alone,
    any model would look good.

    The model's mask is where its probability reaches the threshold chosen on the validation fold
    or, after a softmax, where it is the highest.
    It is compared with the consensus, each reader, the majority of the readers with each one left
    out, and the simulated true surface; for clicks farther from a nodule's centre, only with the
    consensus. Readers are compared with the majority of the others, the consensus, and each other.
    On whole images, the average training mask is scored too, as a baseline. Structures that are
    lesions are also scored lesion by lesion (quorum.agreement.lesion_scores).

    Instances and boxes are only scored object by object, so the other tables stay empty.

    Source: surface distances are defined as in MONAI (quorum.agreement.measures).

    Args:
        predictions: HDF5 file of predict_samples, or one like it.
        shards: HDF5 files of make_samples.
        splits: Table `splits`. Only another study's model, which predicts all samples, needs none.
        agreement: Table `agreement`, for the surface Dice at the distance between readers.
        analysis_plan: Has a lesion's minimum size. On the test set, the frozen plan's counts.
        frozen_plan: The file of freeze_plan. Predictions of the test set need it.
        access_log: The folder that logs each access to the test set. They need it too.
        out_scores: Table `scores` to write.
        out_distributions: Table `distributions` to write.
        out_calibration: Table `calibration` to write.
        out_votes: Table `votes` to write, as Parquet.
        out_lesions: Table `lesion_scores` to write.
        out_lesion_counts: Table `lesion_counts` to write.
        consensus: How the readers' masks are combined.
        without_verdict: Whether to use up the test set even if it can give no verdict.

    Raises:
        InputError: If the predictions are of other samples, another part of the split, or the test
            set under another plan; or if they would use up the test set without a verdict.
    """
    samples = open_shards(shards)
    split_table = read_table(splits, "splits") if splits else make_table([], "splits")
    run = Predictions(predictions)
    min_lesion = AnalysisPlan.read(analysis_plan).min_lesion if analysis_plan else MIN_LESION
    if run.part == TEST_PART:
        frozen = read_frozen_plan(frozen_plan)
        min_lesion = frozen.plan.min_lesion
        frozen.check_predictions(run.attributes.get("analysis_plan_sha256"))
        if not without_verdict and read_test_set_accesses(access_log).empty:
            _require_possible_verdict(run, samples, frozen.plan)
        log_test_set_access(access_log, run.experiment, predictions=[predictions], frozen=frozen)
    predicted = run.indices_in(samples)
    if run.part != ALL_PARTS:
        _require_part(run.part, set(samples.patient_id[predicted]), split_table)
    indices = [index for index in predicted if not samples.is_sparse[index]]
    if not indices:
        raise InputError(
            f"all masks of {run.part} are sparse, and a Dice on them would say little",
            "fully labelled cases to score on",
            "label some of its cases fully",
        )

    patients = _training_patients(run, split_table)
    readers_distance_mm = None
    if agreement is not None:
        readers_distance_mm = _readers_distance_mm(
            read_table(agreement, "agreement"), samples, patients
        )

    scorer = _Scorer(run, samples, consensus, readers_distance_mm, min_lesion)
    scores: list[Row] = []
    distributions: list[Row] = []
    votes: list[Row] = []
    lesions: list[Row] = []
    lesion_counts: list[Row] = []
    # Per bin of probability: the voxels, their summed probability and summed share of readers.
    bins = np.zeros((VOXEL_BINS.num_bins, 3))
    for index in progress(indices, "samples"):
        if samples.legend.object_kind:
            by_object = scorer.score_objects(index)
            lesions += by_object.lesions
            lesion_counts += by_object.counts
            continue
        for result in scorer.score_sample(index):
            scores += result.scores
            distributions.append(result.distribution)
            votes += result.votes
            lesions += result.by_lesion.lesions
            lesion_counts += result.by_lesion.counts
            if not result.distribution["is_truncated"]:
                bins += result.bins

    run_columns = run.run
    table = make_table([], "scores")
    if scores:
        table = pd.DataFrame(scores).assign(**run_columns, readers_distance_mm=readers_distance_mm)
        table["baseline_dice"] = _baseline_dice(table, samples, patients, consensus)
        num_penalized = model_against(central_clicks(table))["is_penalized"].sum()
        LOG.info("masks with the penalty as distance: %d", num_penalized)
    write_table(table, out_scores, "scores")
    write_table([row | run_columns for row in distributions], out_distributions, "distributions")
    write_table([row | run_columns for row in bin_rows(bins)], out_calibration, "calibration")
    write_table([row | run_columns for row in votes], out_votes, "votes")
    if out_lesions:
        write_table([row | run_columns for row in lesions], out_lesions, "lesion_scores")
    if out_lesion_counts:
        write_table(
            [row | run_columns for row in lesion_counts], out_lesion_counts, "lesion_counts"
        )
    skipped = ["sparse masks"] * (len(predicted) - len(indices))
    num_scored = len({row["sample_id"] for row in scores + lesion_counts})
    log_counts("samples", came_in=len(predicted), dropped=skipped, went_out=num_scored)


class _StructureResult(NamedTuple):
    """What one structure of one sample adds to the tables."""

    scores: list[Row]
    distribution: Row
    bins: FloatArray
    """Its sums for the table `calibration`: (bins, 3), from `score_distribution`."""
    votes: list[Row]
    """Its row; none if no sample has two readers."""
    by_lesion: ImageScores
    """No rows unless it is a lesion."""


@dataclass(frozen=True)
class _Scorer:
    run: Predictions
    samples: SampleSet
    consensus: Consensus
    readers_distance_mm: float | None
    min_lesion: MinLesionSize

    def score_sample(self, index: int) -> Iterator[_StructureResult]:
        """Yield, for each labelled structure, the scores of its masks and probabilities."""
        run = self.run
        samples = self.samples
        sample_id = str(samples.sample_id[index])
        probabilities = run.probability(sample_id) if "probability" in run.arrays else None
        sampled_masks = run.read("samples", sample_id) > 0 if "samples" in run.arrays else None
        latent = samples.array("latent", index) if "latent" in samples.arrays else None
        native = samples.native_masks(index)
        labelled = native.masks
        spacing_mm = native.geometry.spacing_mm
        predicted = run.label_map(sample_id) if "label_map" in run.arrays else None

        for number, structure in enumerate(samples.structures):
            drawn_by = reader_indices(samples.drawn_by[index, number])
            if not drawn_by:
                continue
            # A large image is only scored around the structure's masks, one at a time.
            box = tuple(slice(0, side) for side in labelled.shape)
            if predicted and probabilities is None:
                box = joint_box([labelled.box(number, margin=1), predicted.box(number, margin=1)])
            readers = labelled.readers(number, box)
            coverage = native.coverage[box]
            staple = (
                self._staple(index, number, native, box) if self.consensus == "staple" else None
            )
            # The structure has one predicted mask per click.
            clicks = np.flatnonzero(run.structure == structure)
            central = np.argmin(run.offsets_mm[clicks])
            if predicted:
                masks = predicted.readers(number, box)[None] > 0
            elif probabilities is not None:
                masks = run.thresholded(probabilities[clicks], clicks)
            else:
                raise InputError(
                    f"{run.path} has neither masks nor probabilities",
                    "a complete file of predictions",
                    "recreate it with predict_samples",
                )
            references = reference_masks(
                readers,
                len(drawn_by),
                reader_indices=samples.legend.first_readings(drawn_by),
                staple=staple,
                latent=latent,
                consensus=self.consensus,
            )
            scores = score_structure(
                dict(zip(run.offsets_mm[clicks].tolist(), masks, strict=True)),
                references,
                coverage=coverage,
                spacing_mm=spacing_mm,
                size_vox=labelled.shape,
                readers_distance_mm=self.readers_distance_mm,
            )
            distribution, bins = score_distribution(
                None if probabilities is None else probabilities[clicks[central]],
                masks[[central]] if sampled_masks is None else sampled_masks,
                readers=readers,
                reader_indices=drawn_by,
                coverage=coverage,
                spacing_mm=spacing_mm,
            )
            distribution["sample_source"] = "threshold" if sampled_masks is None else "samples"
            sample_columns = self._describe(index) | {"structure": structure}
            votes = []
            if self._has_several_readers:
                row = count_votes(
                    masks[central],
                    references,
                    coverage,
                    samples,
                    spacing_mm=spacing_mm,
                    min_lesion=self.min_lesion,
                )
                votes = [row | sample_columns]
            scores = [row | sample_columns for row in scores]
            by_lesion = ImageScores([], [])
            if predicted and structure in samples.legend.lesions:
                by_lesion = self._score_lesions(index, number, native, predicted.mask(number))
            yield _StructureResult(scores, distribution | sample_columns, bins, votes, by_lesion)

    def score_objects(self, index: int) -> ImageScores:
        """Return the scores of a sample's instances or boxes."""
        sample_id = str(self.samples.sample_id[index])
        key: Row = {"sample_id": sample_id, "patient_id": str(self.samples.patient_id[index])}
        scorer = instance_scorer(self.samples, index)
        return scorer.score_model(self.run.objects(sample_id) or (), key)

    def _score_lesions(
        self, index: int, number: int, native: NativeMasks, mask: Mask
    ) -> ImageScores:
        samples = self.samples
        structure = samples.structures[number]
        readers = reference_readers(native, number, samples.legend, self.consensus)
        scorer = LesionScorer(readers, native.geometry, native.coverage, self.min_lesion)
        sample_id = str(samples.sample_id[index])
        objects = [
            each for each in self.run.objects(sample_id) or () if each.structure == structure
        ]
        patient_id = str(samples.patient_id[index])
        key: Row = {"sample_id": sample_id, "patient_id": patient_id, "structure": structure}
        return scorer.score_model(mask, objects, key)

    @functools.cached_property
    def _has_several_readers(self) -> bool:
        return bool(self.samples.num_readers.max() > 1)

    def _staple(
        self, index: int, structure: int, native: NativeMasks, box: tuple[slice, ...]
    ) -> FloatArray:
        """Return STAPLE's probability (z, y, x) of a structure, in a box of a sample."""
        if "staple" in self.samples.arrays:
            return self.samples.array("staple", index)[box]
        return native.staple_table[:, structure][native.masks.values[box]]

    def _describe(self, index: int) -> Row:
        """Return the columns that say which sample a row is about."""
        columns = self.samples.columns
        # Only nodules have a diameter, and a whole image is never truncated.
        return {
            "sample_id": str(self.samples.sample_id[index]),
            "patient_id": str(self.samples.patient_id[index]),
            "is_truncated": "is_truncated" in columns and columns["is_truncated"][index],
            "diameter_mm": columns["diameter_mm"][index] if "diameter_mm" in columns else None,
        }


def _require_possible_verdict(run: Predictions, samples: SampleSet, plan: AnalysisPlan) -> None:
    """Raise an `InputError` if the first use of the test set would waste its verdict."""
    indices = run.indices_in(samples)
    has_readers = samples.num_readers[indices] > 1
    if run.data_kind in NO_CLAIM or samples.legend.object_kind or not has_readers.any():
        return  # There is no verdict to lose.
    num_patients = len(set(samples.patient_id[indices][has_readers]))
    num_seeds = None if run.method == EXTERNAL else len(run.attributes["seeds"])
    plan.require_possible_verdict(run.experiment, num_seeds, num_patients)


def _require_part(part: str, patients: set[str], splits: pd.DataFrame) -> None:
    """Raise an `InputError` if one of the patients isn't in this part of the split."""
    members = set(splits.loc[splits["part"] == part, "patient_id"])
    if foreign := sorted(patients - members):
        raise InputError(
            f"the predictions are for {part} but contain the patient {foreign[0]} "
            f"({len(foreign)} in all) from another part of the split",
            "predictions for one part of this split",
            "recreate them with predict_samples",
        )


def _training_patients(run: Predictions, splits: pd.DataFrame) -> set[str]:
    """Return the patients of a run's training folds: all but its own and the validation fold.

    For predictions of the test set, all folds count.
    """
    folds = [part for part in splits["part"].unique() if part.startswith("fold")]
    if run.part in folds:
        has_validation = len(folds) >= _MIN_FOLDS_OF_A_RUN
        folds = run_parts(int(run.fold), len(folds), has_validation=has_validation).train
    return set(splits.loc[splits["part"].isin([*folds, TRAINING_PART]), "patient_id"])


def _baseline_dice(
    scores: pd.DataFrame, samples: SampleSet, patients: set[str], consensus: Consensus
) -> pd.Series:
    """Return the Dice of these patients' average full mask, for the rows of model and consensus.

    Nodules get none: their baselines are experiments.
    """
    is_fully_labelled = (samples.num_readers > 0) & ~samples.is_sparse
    is_training = pd.Index(samples.patient_id).isin(patients) & is_fully_labelled
    training = sorted(np.flatnonzero(is_training).tolist(), key=samples.stable_id)
    if not (samples.is_whole and training):
        return pd.Series(dtype=float)
    average = AverageMask(samples, training, consensus)
    rows = model_against(scores)
    dice_of = {name: average.dice(samples.index_of[name]) for name in rows["sample_id"].unique()}
    numbers = map(samples.structures.index, rows["structure"])
    dice = [dice_of[name][number] for name, number in zip(rows["sample_id"], numbers, strict=True)]
    return pd.Series(dice, rows.index)


def _readers_distance_mm(
    agreement: pd.DataFrame, samples: SampleSet, patients: set[str]
) -> float | None:
    """Return the median ASSD between two readers of these patients' nodules, if there are any."""
    # ASSUME: over the run's training patients, on the native grid, so that the tolerance doesn't
    # depend on the evaluation's grid or on scored nodules (choice).
    patient_of = dict(zip(samples.sample_id, samples.patient_id, strict=True))
    is_of_patients = agreement["sample_id"].map(patient_of).isin(patients)
    median_mm = agreement.loc[is_of_patients & (agreement["kind"] == "pair"), "assd_mm"].median()
    return None if np.isnan(median_mm) else float(median_mm)
