r"""Score one run's masks, and the readers' masks beside them, sample by sample.

Example:
    python scripts/evaluate/score_segmentations.py \
        --predictions results/predict_samples/unet/fold0_seed0.h5 \
        --shards results/make_samples/*.h5 \
        --consensus-files results/build_consensus/*.h5 \
        --splits results/split_patients/splits.csv \
        --consensus majority \
        --out-scores out/scores.csv \
        --out-distributions out/distributions.csv \
        --out-calibration out/calibration.csv \
        --out-votes out/votes.parquet
"""

import functools
from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from quorum.core.command_line import run_step

import numpy as np
import pandas as pd

from quorum.agreement.lesion_scores.scoring import ImageScores
from quorum.agreement.objects import CaseObjects
from quorum.agreement.rules import ScoringRules
from quorum.agreement.scoring import (
    ALL_SCORES,
    CONSENSUS,
    MODEL,
    CaseScores,
    all_measures,
    lesion_scorer,
    score_case,
)
from quorum.agreement.summarizing import model_against
from quorum.agreement.voting import reader_indices
from quorum.config.types import Consensus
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
    consensus_files: Sequence[Path] = (),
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

    The model's mask is compared with the consensus, each reader, the majority of the readers with
    each one left out, and the simulated true surface; for clicks farther from a nodule's centre,
    only with the consensus. Readers are compared with the majority of the others, the consensus,
    and each other. Calibration is only measured if the model has probabilities.
    On whole images, the average training mask is scored too, as a baseline. Structures that are
    lesions are also scored lesion by lesion (quorum.agreement.lesion_scores).

    Instances and boxes are only scored object by object, so the tables of masks stay empty.

    Source: surface distances are defined as in MONAI (quorum.agreement.measures).

    Args:
        predictions: HDF5 file of predict_samples, or one like it.
        shards: HDF5 files of make_samples.
        consensus_files: Their consensus, from build_consensus.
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
    samples = open_shards(shards, consensus_files)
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
            f"the model can't be scored on {run.part}: all masks of {run.part} are sparse "
            "(scribbles or single slices), and a Dice on them would say little",
            "fully labelled cases to score on",
            f"add complete masks for some of the cases in {run.part}",
        )

    patients = _training_patients(run, split_table)
    if agreement is not None:
        distance_mm = _readers_distance_mm(read_table(agreement, "agreement"), samples, patients)
        rules = replace(rules, readers_distance_mm=distance_mm)

    scorer = _scorer_type(samples)(run, samples, rules)
    for index in progress(indices, "samples"):
        scorer.add_sample(index)
    rows = scorer.rows
    scores = make_table(rows["scores"], "scores")
    if len(scores):
        scores["baseline_dice"] = scorer.baseline_dice(scores, patients)
        num_penalized = model_against(central_clicks(scores))["is_penalized"].sum()
        LOG.info("masks with the penalty as distance: %d", num_penalized)
    write_table(scores, out_scores, "scores")
    write_table(rows["distributions"], out_distributions, "distributions")
    write_table([row | run.run for row in bin_rows(scorer.bins)], out_calibration, "calibration")
    write_table(rows["votes"], out_votes, "votes")
    if out_lesions:
        write_table(rows["lesion_scores"], out_lesions, "lesion_scores")
    if out_lesion_counts:
        write_table(rows["lesion_counts"], out_lesion_counts, "lesion_counts")
    skipped = ["sparse masks"] * (len(predicted) - len(indices))
    num_scored = len({row["sample_id"] for row in rows["scores"] + rows["lesion_counts"]})
    log_counts("samples", came_in=len(predicted), dropped=skipped, went_out=num_scored)


class _Scorer(ABC):
    """Collects the scores of a run's samples, of one kind.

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

    @abstractmethod
    def add_sample(self, index: int) -> None:
        """Score a sample."""

    def baseline_dice(self, scores: pd.DataFrame, training_patients: set[str]) -> pd.Series:
        """Return the column `baseline_dice` of the table `scores`, where there is a baseline."""
        return pd.Series(dtype=float)

    def _key(self, sample: ScoredSample, number: int) -> Row:
        distance_mm = self._rules.readers_distance_mm
        return self._run.run | sample.key(number) | {"readers_distance_mm": distance_mm}

    def _add_mask(
        self, sample: ScoredSample, number: int, mask: Mask, offset_mm: float = 0.0
    ) -> CaseScores:
        """Score a structure's predicted mask, and the readers' masks beside it."""
        key = self._key(sample, number)
        masks = sample.masks(number, {MODEL: mask}, self._rules)
        scored = score_case(masks, self._rules, ALL_SCORES)
        for row in scored.rows():
            row["offset_mm"] = offset_mm if row["subject"] == MODEL else 0.0
            self.rows["scores"].append(row | key)
        if self._has_several_readers:
            self.rows["votes"].append(scored.votes().as_row() | key)
        return scored

    def _add_lesions(self, scores: ImageScores) -> None:
        self.rows["lesion_scores"] += scores.lesions
        self.rows["lesion_counts"] += scores.counts

    def _add_distribution(self, sample: ScoredSample, number: int, mask: Mask, column: int) -> None:
        """Score a structure's probability and sampled masks, given its column of the file."""
        run, native = self._run, sample.native
        key = run.run | sample.key(number)
        probability = run.probability(sample.id, column) if run.has_probabilities else None
        box = tuple(slice(0, side) for side in mask.shape)
        has_samples = "samples" in run.arrays
        if probability is None and not has_samples:
            # A mask alone needs only the voxels around it, which saves time in a large image.
            box = joint_box([native.masks.box(number), mask.box])
        row, bins = score_distribution(
            probability,
            run.read("samples", sample.id) > 0 if has_samples else mask.within(box)[None],
            readers=native.masks.readers(number, box),
            reader_indices=reader_indices(native.drawn_by[number]),
            coverage=native.coverage[box],
            spacing_mm=native.geometry.spacing_mm,
        )
        row["sample_source"] = "samples" if has_samples else "threshold"
        self.rows["distributions"].append(row | key)
        if not key["is_truncated"]:
            self.bins += bins


class _CubeScorer(_Scorer):
    """A nodule has a mask for each click. Its baselines are experiments of their own."""

    def add_sample(self, index: int) -> None:
        sample = ScoredSample(self._samples, index)
        offsets_mm = self._run.offsets_mm
        masks = list(map(Mask.of, self._run.masks(sample.id)))
        central, *others = np.argsort(offsets_mm).tolist()
        self._add_mask(sample, 0, masks[central], offsets_mm[central])
        self._add_distribution(sample, 0, masks[central], central)
        if others:
            self._add_off_center(sample, {offsets_mm[click]: masks[click] for click in others})

    def _add_off_center(self, sample: ScoredSample, by_offset_mm: Mapping[float, Mask]) -> None:
        key = self._key(sample, 0)
        by_name = {str(offset_mm): mask for offset_mm, mask in by_offset_mm.items()}
        masks = sample.masks(0, by_name, self._rules)
        measure = functools.partial(all_measures, has_distances=False)
        scored = score_case(masks, self._rules, {CONSENSUS: measure})
        for offset_mm, score in zip(by_offset_mm, scored.against(CONSENSUS), strict=False):
            self.rows["scores"].append(scored.row(score) | key | {"offset_mm": offset_mm})


class _WholeImageScorer(_Scorer):
    """An image has a mask for each structure. Lesions are also scored one by one."""

    def add_sample(self, index: int) -> None:
        sample = ScoredSample(self._samples, index)
        predicted = self._run.label_map(sample.id)
        objects = self._run.objects(sample.id) or ()
        for number in np.flatnonzero(self._samples.drawn_by[index]).tolist():
            mask = predicted.mask(number)
            scored = self._add_mask(sample, number, mask)
            self._add_distribution(sample, number, mask, column=number)
            key = self._key(sample, number)
            if key["structure"] in self._samples.legend.lesions:
                lesions = [each for each in objects if each.structure == key["structure"]]
                self._add_lesions(lesion_scorer(scored).score_model(mask, lesions, key))

    def baseline_dice(self, scores: pd.DataFrame, training_patients: set[str]) -> pd.Series:
        """Return the Dice of these patients' average full mask with the consensus."""
        samples = self._samples
        is_fully_labelled = (samples.num_readers > 0) & ~samples.is_sparse
        is_training = pd.Index(samples.patient_id).isin(training_patients) & is_fully_labelled
        training = sorted(np.flatnonzero(is_training).tolist(), key=samples.stable_id)
        if not training:
            return pd.Series(dtype=float)
        average = AverageMask(samples, training, self._rules.consensus)
        rows = model_against(scores)
        dice_of = {
            name: average.dice(samples.index_of[name]) for name in rows["sample_id"].unique()
        }
        numbers = map(samples.structures.index, rows["structure"])
        dice = [
            dice_of[name][number] for name, number in zip(rows["sample_id"], numbers, strict=True)
        ]
        return pd.Series(dice, rows.index)


class _ObjectScorer(_Scorer):
    """Instances and boxes are only scored object by object."""

    def add_sample(self, index: int) -> None:
        run, samples = self._run, self._samples
        sample_id = str(samples.sample_id[index])
        key = run.run | {"sample_id": sample_id, "patient_id": str(samples.patient_id[index])}
        scorer = instance_scorer(samples, index)
        predicted = run.objects(sample_id) or ()
        self._add_lesions(scorer.score_model(predicted, key))
        if self._has_several_readers:
            key |= {"is_located": False, "is_truncated": False}
            objects = CaseObjects.beside(scorer, predicted)
            votes = objects.vote_rows(scorer.structures, scorer.geometry.shape)
            self.rows["votes"] += [row | key for row in votes]


def _scorer_type(samples: SampleSet) -> type[_Scorer]:
    if samples.legend.object_kind:
        return _ObjectScorer
    return _WholeImageScorer if samples.is_whole else _CubeScorer


def _require_possible_verdict(run: Predictions, samples: SampleSet, plan: AnalysisPlan) -> None:
    """Raise an `InputError` if the first use of the test set would waste its verdict."""
    indices = run.indices_in(samples)
    has_readers = samples.num_readers[indices] > 1
    if run.data_kind in NO_CLAIM or not has_readers.any():
        return  # There is no verdict to lose.
    num_patients = len(set(samples.patient_id[indices][has_readers]))
    num_seeds = None if run.method == EXTERNAL else len(run.attributes["seeds"])
    plan.require_possible_verdict(run.experiment, num_seeds, num_patients)


def _require_part(part: str, patients: set[str], splits: pd.DataFrame) -> None:
    """Raise an `InputError` if one of the patients isn't in this part of the split."""
    members = set(splits.loc[splits["part"] == part, "patient_id"])
    if foreign := sorted(patients - members):
        raise InputError(
            f"the predictions are for {part} but contain the patient {foreign[0]} ({len(foreign)} "
            f"in all), who doesn't belong to {part} in the current split of the patients",
            "predictions that were made with the current split",
            "predict again, by running Snakemake with --forcerun predict_samples",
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


if __name__ == "__main__":
    run_step(score_segmentations)
