"""How well two readers, or a model and a reader, agree on instances or boxes.

Their objects are matched as for the majority that a model learns from, and then pooled over the
cases. Unlike in `lesion_scores`, neither side is the reference, and a poor outline is still a
match. The panoptic quality is that of Kirillov 2019 (arXiv 1801.00868), and the same as there.
"""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import chain, combinations, product

import numpy as np
import pandas as pd

from quorum.agreement.lesion_scores.instances import InstanceScorer
from quorum.agreement.lesion_scores.scoring import covered_part
from quorum.agreement.scoring import MODEL
from quorum.agreement.votes import Votes
from quorum.core.arrays import BoolArray
from quorum.core.tables import Row
from quorum.images.instances import (
    SAME_OUTLINE_IOU,
    Instance,
    PredictedObject,
    majority_instances,
    match_instances,
    pairwise_iou,
)
from quorum.images.legend import ObjectKind
from quorum.images.mask import Mask
from quorum.images.settings import MIN_READERS_IOU
from quorum.metrics.bootstrap import Bootstrap, Estimate
from quorum.metrics.intervals import bounded_estimate
from quorum.metrics.overlap import dice_of_counts

OBJECT_COUNTS = ["num_objects_a", "num_objects_b", "num_matched", "num_other_class"]
"""The columns that the tables `object_pairs` and `objects` share."""

_TERMS = ["num_objects_a", "num_objects_b", "num_matched", "summed_iou", "summed_panoptic_iou"]


@dataclass(frozen=True, eq=False)
class CaseObjects:
    """The objects of all classes in one case, by the name of their reader or model."""

    readers: Mapping[str, Sequence[Instance]]
    models: Mapping[str, Sequence[Instance]]
    kind: ObjectKind = "instances"
    min_iou: float = MIN_READERS_IOU
    """From this IoU on, two objects can match."""

    @staticmethod
    def beside(
        scorer: InstanceScorer,
        predicted: Sequence[PredictedObject],
        min_iou: float = MIN_READERS_IOU,
    ) -> CaseObjects:
        """Return a scorer's readers with a model's kept objects, on the voxels that count."""
        kept = [each for each in predicted if not each.is_dropped]
        objects = CaseObjects(scorer.readers, {MODEL: kept}, scorer.kind, min_iou)
        return objects.within(scorer.coverage)

    def within(self, coverage: BoolArray | None) -> CaseObjects:
        """Return the objects' parts on the voxels (z, y, x) that count; None stands for all."""

        def covered(objects: Sequence[Instance]) -> list[Instance]:
            parts = (replace(each, mask=covered_part(each.mask, coverage)) for each in objects)
            return [part for part in parts if part.mask.num_voxels]

        return replace(
            self,
            readers={name: covered(objects) for name, objects in self.readers.items()},
            models={name: covered(objects) for name, objects in self.models.items()},
        )

    def majority(self, structure: str) -> list[Mask]:
        """Return a class's objects that at least half of the readers marked, as in training."""
        return [each.mask for each in self._majority if each.structure == structure]

    def vote_rows(self, structures: Iterable[str], shape: tuple[int, ...]) -> list[Row]:
        """Return each class's `votes` as a row, with its `structure`."""
        return [self.votes(name, shape).as_row() | {"structure": name} for name in structures]

    def votes(self, structure: str, shape: tuple[int, ...]) -> Votes:
        """Return what the fifth-reader test needs of a class, given the grid's shape."""
        masks = {
            name: [each.mask for each in self.of_class(name, structure)] for name in self.by_name
        }
        names = list(masks)
        num_matched = np.diag([len(each) for each in masks.values()])
        for (a, b), matches in self._matches.items():
            count = sum(one.structure == other.structure == structure for one, other in matches)
            first, second = names.index(a), names.index(b)
            num_matched[first, second] = num_matched[second, first] = count
        return Votes.count_objects(
            {name: masks[name] for name in self.readers},
            {name: masks[name] for name in self.models},
            num_matched,
            Mask.merge(shape, self.majority(structure)),
        )

    @property
    def by_name(self) -> dict[str, Sequence[Instance]]:
        """Those of the readers, and then those of the models."""
        return {**self.readers, **self.models}

    def pair_rows(self, structure: str) -> Iterator[Row]:
        """Yield a class's rows of the table `object_pairs`, without the columns of the case."""
        for (a, b), matches in self._matches.items():
            num_a, num_b = (len(self.of_class(name, structure)) for name in (a, b))
            classes = [{first.structure, second.structure} for first, second in matches]
            ious = [
                pairwise_iou([first], [second])[0][0]
                for first, second in matches
                if first.structure == second.structure == structure
            ]
            yield {
                "reader_a": a,
                "reader_b": b,
                "is_model": a in self.models,
                "num_objects_a": num_a,
                "num_objects_b": num_b,
                "num_matched": len(ious),
                "num_other_class": sum({structure} < both for both in classes),
                "f1": float(dice_of_counts(len(ious), num_a + num_b, if_empty=math.nan)),
                "summed_iou": sum(ious),
                "summed_panoptic_iou": sum(iou for iou in ious if iou > SAME_OUTLINE_IOU),
            }

    def of_class(self, name: str, structure: str) -> list[Instance]:
        """Return a reader's or model's objects of one class."""
        return [each for each in self.by_name[name] if each.structure == structure]

    def unmatched(self) -> set[Instance]:
        """Return the objects that lack a partner of their class in any pair."""
        unmatched: set[Instance] = set()
        for (a, b), matches in self._matches.items():
            agreed = (pair for pair in matches if pair[0].structure == pair[1].structure)
            unmatched |= {*self.by_name[a], *self.by_name[b]}.difference(chain(*agreed))
        return unmatched

    @cached_property
    def _majority(self) -> list[Instance]:
        return majority_instances(list(self.readers.values()), self.kind)

    @cached_property
    def _matches(self) -> dict[tuple[str, str], list[tuple[Instance, Instance]]]:
        matches = {}
        for a, b in (*combinations(self.readers, 2), *product(self.models, self.readers)):
            groups = match_instances([self.by_name[a], self.by_name[b]], self.min_iou)
            matches[a, b] = [(marks[0], marks[1]) for marks in groups if len(marks) == 2]
        return matches


def estimate_agreement(pairs: pd.DataFrame, bootstrap: Bootstrap) -> dict[str, Estimate]:
    """Return `f1`, `mean_iou` and `panoptic_quality` of rows of the table `object_pairs`."""
    by_case = pairs.groupby(["case", "patient_id"])
    terms = by_case[_TERMS].sum()
    patients = terms.index.get_level_values("patient_id").to_numpy(str)
    sums = bootstrap.resample(lambda weights: weights @ terms.to_numpy(float), patients)
    num_a, num_b, num_matched, summed_iou, summed_panoptic_iou = sums.T
    # Further pairs of readers see the same objects again, so they don't narrow an interval.
    num_objects = by_case[["num_objects_a", "num_objects_b"]].max().max(axis="columns")
    groups = [patients.repeat(num_objects.to_numpy(int))]
    f1, quality = dice_of_counts([num_matched, summed_panoptic_iou], num_a + num_b, if_empty=np.nan)
    with np.errstate(invalid="ignore"):
        return {
            "f1": bounded_estimate(f1, groups),
            "mean_iou": Estimate.from_resamples(summed_iou / num_matched),
            "panoptic_quality": bounded_estimate(quality, groups),
        }
