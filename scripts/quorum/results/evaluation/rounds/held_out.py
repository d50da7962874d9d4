"""A study's held-out cases, each with a digest of its labels and one score for each run."""

import statistics
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np
import pandas as pd

from quorum.agreement.voting import reader_indices
from quorum.cases.label_digests import voxels_digest
from quorum.config.types import Consensus
from quorum.core.files import sha256_text
from quorum.core.tables import Row, read_table
from quorum.data.samples.listing import read_listing
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.names.labels import match_names
from quorum.results.evaluation.structure_scores import dice_by_structure, f1_by_class
from quorum.results.prediction.prediction_files import Predictions

ACCURACY = "accuracy"
"""The measure of classes. That of masks is `dice`, and that of instances or boxes `f1`."""
CASE_COLUMNS = ["experiment", "measure", "image_digest", "sample_id", "patient_id", "labels_digest"]


@dataclass(frozen=True)
class Round:
    """A study of whole images, with what its runs predicted for the cases that they held out.

    Attributes:
        samples: Its images and labels.
        image_digests: By sample. An image keeps its digest if it is renamed or relabelled.
        predictions: One file for each run that segments.
        class_scores: The table `classifier_scores` of each experiment that classifies.
        consensus: How its readers' masks are combined.
    """

    samples: SampleSet
    image_digests: dict[str, str]
    predictions: Sequence[Predictions]
    class_scores: Sequence[pd.DataFrame]
    consensus: Consensus

    @classmethod
    def of_runs(cls, results: Path, runs: Sequence[str], consensus: Consensus) -> Round:
        """Open some runs, such as `unet/fold0_seed0`, in a study's results.

        A run that wasn't scored is skipped.

        Raises:
            InputError: If one of the study's other files is missing or damaged.
        """
        shards = read_table(results / "plan_shards" / "shards.csv", "shard_sizes")["shard"]
        samples = open_shards(
            [results / "make_samples" / f"{shard}.h5" for shard in shards],
            [results / "build_consensus" / f"{shard}.h5" for shard in shards],
        )
        predictions = []
        class_scores = []
        for run in runs:
            experiment, name = run.split("/")
            masks = results / "predict_samples" / f"{run}.h5"
            classes = results / "score_other_tasks" / experiment / "classifier_scores.csv"
            if masks.is_file():
                predictions.append(Predictions(masks))
            elif classes.is_file():
                rows = read_table(classes, "classifier_scores")
                names = "fold" + rows["fold"].astype(str) + "_seed" + rows["seed"].astype(str)
                class_scores.append(rows[names == name])
        digests = image_digests(results / "list_samples" / "samples.parquet")
        return cls(samples, digests, predictions, class_scores, consensus)

    def cases(self) -> pd.DataFrame:
        """Return the `CASE_COLUMNS` and the `score` of each experiment's held-out cases.

        The score is the mean over the structures that the case has, and over the seeds.
        """
        rows = pd.DataFrame(
            [*self._segmented_cases(), *self._classified_cases()], columns=[*CASE_COLUMNS, "score"]
        )
        return rows.astype({"score": float}).groupby(CASE_COLUMNS, as_index=False)["score"].mean()

    def scores_of(self, run: Predictions, name: str, index: int) -> dict[str, float]:
        """Return the scores of a run's prediction `name` against one of these samples.

        The run may be another study's. Its structures are matched with these by name.
        """
        names = self.own_names(run)
        if not self.samples.legend.object_kind:
            return dice_by_structure(
                run.label_map(name), names, self.samples, index, self.consensus
            )
        pairs = zip(run.structure[run.central].tolist(), names, strict=True)
        own_name_of = {structure: own_name for structure, own_name in pairs if own_name}
        objects = [
            replace(each, structure=own_name_of[each.structure])
            for each in run.objects(name) or ()
            if each.structure in own_name_of
        ]
        scores = f1_by_class(objects, self.samples, index)
        return {name: f1 for name, f1 in scores.items() if name in own_name_of.values()}

    def own_names(self, run: Predictions) -> list[str]:
        """Return what these samples call each of a run's structures; "" for those they lack."""
        predicted: list[str] = run.structure[run.central].tolist()
        if len(predicted) == len(self.samples.structures) == 1:
            return list(self.samples.structures)
        own_name_of = match_names(predicted, self.samples.structures)
        return [own_name_of.get(structure, "") for structure in predicted]

    @property
    def mask_measure(self) -> str:
        """What `scores_of` returns."""
        return "f1" if self.samples.legend.object_kind else "dice"

    def case_key(self, sample_id: str) -> Row:
        """Return the columns that name a sample."""
        return {
            "image_digest": self.image_digests[sample_id],
            "sample_id": sample_id,
            "patient_id": str(self.samples.patient_id[self.samples.index_of[sample_id]]),
        }

    def _segmented_cases(self) -> Iterator[Row]:
        for run in self.predictions:
            for name, index in zip(run.sample_id, run.indices_in(self.samples), strict=True):
                if self.samples.is_sparse[index]:
                    continue
                # Without any structure, a case is right if the model marked nothing.
                scores = list(self.scores_of(run, name, index).values())
                yield self.case_key(name) | {
                    "experiment": run.experiment,
                    "measure": self.mask_measure,
                    "labels_digest": _masks_digest(self.samples, index),
                    "score": statistics.fmean(scores or [_marks_nothing(run, name)]),
                }

    def _classified_cases(self) -> Iterator[Row]:
        for table in self.class_scores:
            keys = ["experiment", "fold", "seed", "sample_id"]
            outcomes = table.sort_values("class").assign(
                labels=table["class"].where(table["is_true"], "") + "|",
                is_correct=table["is_true"] == table["is_called"],
            )
            cases = outcomes.groupby(keys, as_index=False).agg(
                {"labels": "sum", "is_correct": "all"}
            )
            for case in cases.itertuples():
                yield self.case_key(case.sample_id) | {
                    "experiment": case.experiment,
                    "measure": ACCURACY,
                    "labels_digest": sha256_text(case.labels),
                    "score": float(case.is_correct),
                }


def image_digests(listing: Path) -> dict[str, str]:
    """Return the digest of each sample's image files, from the table `listed_samples`."""
    return {
        sample.sample_id: sample.image_digest or sha256_text(sample.sample_id)
        for sample in read_listing(listing)
    }


def _marks_nothing(run: Predictions, name: str) -> float:
    masks = run.label_map(name)
    return float(not np.any(masks.counts @ masks.table))


def _masks_digest(samples: SampleSet, index: int) -> str:
    """Return a digest of a sample's masks that depends neither on their format nor their order."""
    native = samples.native_masks(index)
    parts = [
        f"{name} {voxels_digest(native.masks.mask(number, reader))}"
        for number, name in enumerate(samples.structures)
        for reader in reader_indices(native.drawn_by[number])
        if native.masks.mask(number, reader).num_voxels
    ]
    parts += [
        f"{each.structure} {voxels_digest(each.mask)}"
        for objects in native.instances.values()
        for each in objects
    ]
    return sha256_text("\n".join(sorted(parts)))
