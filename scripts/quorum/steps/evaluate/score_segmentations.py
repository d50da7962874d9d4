"""The step of the rule score_segmentations."""

import functools
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

import numpy as np
import pandas as pd

from quorum.agreement.consensus import reader_indices
from quorum.agreement.lesion_scores.scoring import ImageScores
from quorum.agreement.rules import ScoringRules
from quorum.agreement.scoring import ALL_SCORES, CONSENSUS, MODEL, all_measures, score_case
from quorum.agreement.summarizing import model_against
from quorum.config.types import Consensus
from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError
from quorum.core.logs import LOG, log_counts, progress
from quorum.core.provenance import step
from quorum.core.tables import Row, make_table, read_table, write_table
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.splits.split import ALL_PARTS, TEST_PART, TRAINING_PART, run_parts
from quorum.images.geometry import joint_box
from quorum.images.mask import Mask
from quorum.results.evaluation.analysis_plan import (
    AnalysisPlan,
    log_test_set_access,
    read_frozen_plan,
    read_test_set_accesses,
)
from quorum.results.evaluation.average_mask import AverageMask
from quorum.results.evaluation.comparison import NO_CLAIM, central_clicks
from quorum.results.evaluation.distributions import VOXEL_BINS, bin_rows, score_distribution
from quorum.results.evaluation.object_scores import instance_scorer
from quorum.results.evaluation.scores import ScoredSample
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
        frozen_plan: The file of freeze_plan, for the rules of scoring. The test set needs it.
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
    rules = ScoringRules(consensus)
    if frozen_plan:
        rules = read_frozen_plan(frozen_plan).plan.rules(consensus)
    if run.part == TEST_PART:
        frozen = read_frozen_plan(frozen_plan)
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
    if agreement is not None:
        distance_mm = _readers_distance_mm(read_table(agreement, "agreement"), samples, patients)
        rules = replace(rules, readers_distance_mm=distance_mm)

    tables = _Tables(run, samples, rules)
    for index in progress(indices, "samples"):
        tables.add_sample(index)
    rows = tables.rows
    scores = make_table(rows["scores"], "scores")
    if len(scores):
        scores["baseline_dice"] = _baseline_dice(scores, samples, patients, consensus)
        num_penalized = model_against(central_clicks(scores))["is_penalized"].sum()
        LOG.info("masks with the penalty as distance: %d", num_penalized)
    write_table(scores, out_scores, "scores")
    write_table(rows["distributions"], out_distributions, "distributions")
    write_table([row | run.run for row in bin_rows(tables.bins)], out_calibration, "calibration")
    write_table(rows["votes"], out_votes, "votes")
    if out_lesions:
        write_table(rows["lesion_scores"], out_lesions, "lesion_scores")
    if out_lesion_counts:
        write_table(rows["lesion_counts"], out_lesion_counts, "lesion_counts")
    skipped = ["sparse masks"] * (len(predicted) - len(indices))
    num_scored = len({row["sample_id"] for row in rows["scores"] + rows["lesion_counts"]})
    log_counts("samples", came_in=len(predicted), dropped=skipped, went_out=num_scored)


class _Tables:
    """Collects the scores of a run's samples.

    Attributes:
        rows: By the name of their table.
        bins: Per bin of probability: the voxels, their summed probability and share of readers.
    """

    def __init__(self, run: Predictions, samples: SampleSet, rules: ScoringRules) -> None:
        self._run = run
        self._samples = samples
        self._rules = rules
        self._has_several_readers = samples.num_readers.max() > 1
        self.rows: dict[str, list[Row]] = defaultdict(list)
        self.bins = np.zeros((VOXEL_BINS.num_bins, 3))

    def add_sample(self, index: int) -> None:
        """Score a sample's objects, or the masks and probabilities of each labelled structure."""
        run, samples = self._run, self._samples
        sample_id = str(samples.sample_id[index])
        if samples.legend.object_kind:
            key = run.run | {"sample_id": sample_id, "patient_id": str(samples.patient_id[index])}
            scorer = instance_scorer(samples, index)
            self._add_lesions(scorer.score_model(run.objects(sample_id) or (), key))
            return
        sample = ScoredSample(samples, index)
        probabilities = run.probability(sample_id) if "probability" in run.arrays else None
        predicted = run.label_map(sample_id) if "label_map" in run.arrays else None
        for number in np.flatnonzero(samples.drawn_by[index]).tolist():
            # The structure has one predicted mask per click.
            clicks = np.flatnonzero(run.structure == samples.structures[number])
            clicks = clicks[np.argsort(run.offsets_mm[clicks])]
            if predicted:
                masks = [predicted.mask(number)]
            elif probabilities is not None:
                masks = list(map(Mask.of, run.thresholded(probabilities[clicks], clicks)))
            else:
                raise InputError(
                    f"{run.path} has neither masks nor probabilities",
                    "a complete file of predictions",
                    "recreate it with predict_samples",
                )
            self._add_masks(sample, number, dict(zip(run.offsets_mm[clicks], masks, strict=True)))
            probability = None if probabilities is None else probabilities[clicks[0]]
            self._add_distribution(sample, number, masks[0], probability)

    def _add_masks(self, sample: ScoredSample, number: int, masks: Mapping[float, Mask]) -> None:
        """Score a structure's masks, which are keyed by their clicks' ascending offsets [mm]."""
        rules = self._rules
        key = (
            self._run.run | sample.key(number) | {"readers_distance_mm": rules.readers_distance_mm}
        )
        central_mm, *offsets_mm = masks
        scored = score_case(sample.masks(number, {MODEL: masks[central_mm]}), rules, ALL_SCORES)
        for row in scored.rows():
            offset_mm = central_mm if row["subject"] == MODEL else 0.0
            self.rows["scores"].append(row | key | {"offset_mm": offset_mm})
        if offsets_mm:
            off_center = sample.masks(number, {str(each): masks[each] for each in offsets_mm})
            measure = functools.partial(all_measures, has_distances=False)
            clicked = score_case(off_center, rules, {CONSENSUS: measure})
            for offset_mm, score in zip(offsets_mm, clicked.against(CONSENSUS), strict=False):
                self.rows["scores"].append(clicked.row(score) | key | {"offset_mm": offset_mm})
        if self._has_several_readers:
            self.rows["votes"].append(scored.votes().as_row() | key)
        if self._samples.is_whole and key["structure"] in self._samples.legend.lesions:
            objects = self._run.objects(str(key["sample_id"])) or ()
            lesions = [each for each in objects if each.structure == key["structure"]]
            self._add_lesions(scored.lesion_scorer().score_model(masks[central_mm], lesions, key))

    def _add_lesions(self, scores: ImageScores) -> None:
        self.rows["lesion_scores"] += scores.lesions
        self.rows["lesion_counts"] += scores.counts

    def _add_distribution(
        self, sample: ScoredSample, number: int, mask: Mask, probability: FloatArray | None
    ) -> None:
        run, native = self._run, sample.native
        key = run.run | sample.key(number)
        box = tuple(slice(0, side) for side in mask.shape)
        if probability is None:
            # A large image is only scored around the structure's masks.
            box = joint_box([native.masks.box(number), mask.box])
        has_samples = "samples" in run.arrays
        row, bins = score_distribution(
            probability,
            run.read("samples", str(key["sample_id"])) > 0
            if has_samples
            else mask.within(box)[None],
            readers=native.masks.readers(number, box),
            reader_indices=reader_indices(native.drawn_by[number]),
            coverage=native.coverage[box],
            spacing_mm=native.geometry.spacing_mm,
        )
        row["sample_source"] = "samples" if has_samples else "threshold"
        self.rows["distributions"].append(row | key)
        if not key["is_truncated"]:
            self.bins += bins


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
