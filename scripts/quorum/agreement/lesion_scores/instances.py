"""Score the instances or boxes of one image, one to one and class by class.

Source: Kirillov 2019 (arXiv 1801.00868) for instances, and COCO's evaluation for boxes (Lin 2014,
arXiv 1405.0312).
"""

import math
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from quorum.agreement.lesion_scores.scoring import (
    DROPPED,
    FALSE_POSITIVE,
    FOUND,
    MISSED,
    ImageScores,
    LesionCounts,
    covered_part,
    lesion_row,
)
from quorum.core.arrays import BoolArray
from quorum.core.tables import Row
from quorum.images.geometry import Geometry
from quorum.images.instances import (
    SAME_OUTLINE_IOU,
    Instance,
    PredictedObject,
    consensus_instance,
    match_instances,
    pairwise_iou,
)
from quorum.images.legend import ObjectKind
from quorum.images.mask import Mask
from quorum.metrics.objects import COCO_IOUS_PERCENT, VOLUME_IOU_PERCENT

IGNORED = "ignored"
"""The outcome of a kept prediction that is mostly on ignored voxels."""
DISPUTED = "disputed"
"""That of one on a minority's object. It is neither found nor false, but the count has it."""
OF_MINORITY = "of_minority"
"""That of an object which fewer than half of the readers marked."""


class InstanceMatch(NamedTuple):
    """An object of the reference, a prediction, or one of each."""

    outcome: str
    structure: str
    reference: Instance | None = None
    prediction: PredictedObject | None = None
    iou: float | None = None
    hit_at_percent: Sequence[int] = ()
    """For a box: the thresholds of the IoU at which the prediction is a true positive."""


@dataclass(frozen=True, eq=False)
class InstanceScorer:
    """The readers' objects in one image, against which a model's are scored.

    The reference has the objects that at least half of the readers marked. One of a minority counts
    neither way, nor does one that is mostly on ignored voxels. An IoU leaves these voxels out.

    Attributes:
        readers: By name, the objects of each reader who labelled the image; at least one reader.
        kind: What they are.
        structures: The classes to score.
        geometry: The grid of all masks.
        coverage: The voxels (z, y, x) that count, if some are ignored or have no data.
        min_iou: The IoU that a box needs to be found, or that an instance must exceed. By default
            it is 0.5, or 0.1 for boxes in a volume.
    """

    readers: Mapping[str, Sequence[Instance]]
    kind: ObjectKind
    structures: Sequence[str]
    geometry: Geometry
    coverage: BoolArray | None = None
    min_iou: float | None = None

    def score_model(self, predicted: Sequence[PredictedObject], key: Row) -> ImageScores:
        """Score a model against all readers, and beside each reader against the other ones.

        Args:
            predicted: Its objects of all classes, including the dropped ones.
            key: The columns that name the image in every row.
        """
        matches = self.match(predicted)
        unlisted = (IGNORED, DISPUTED, OF_MINORITY)
        rows = [self._row(each) for each in matches if each.outcome not in unlisted]
        counts = [row | {"is_model": True, "left_out": None} for row in self.count(matches)]
        for reader, instances in self.readers.items() if len(self.readers) > 1 else ():
            marked = [PredictedObject(each.mask, each.structure, math.nan) for each in instances]
            for is_model, subject in ((True, predicted), (False, marked)):
                columns: Row = {"is_model": is_model, "left_out": reader}
                counts += [row | columns for row in self.count(self.match(subject, reader))]
        return ImageScores([key | row for row in rows], [key | row for row in counts])

    def match(
        self, predicted: Sequence[PredictedObject], left_out: str | None = None
    ) -> list[InstanceMatch]:
        """Return the outcome of each prediction in turn, and then of the objects without one.

        The reference is that of all readers but `left_out`.
        """
        predicted = [each for each in predicted if each.structure in self.structures]
        required, of_minority = self._references(left_out)
        ious = self._ious(predicted, required)
        ranked = sorted(range(len(predicted)), key=lambda index: -predicted[index].confidence)
        kept_first = sorted(ranked, key=lambda index: predicted[index].is_dropped)
        partners = _match_greedily(kept_first, ious, self._min_iou)

        unmatched = [index for index in kept_first if index not in partners]
        disputed = _match_greedily(unmatched, self._ious(predicted, of_minority), self._min_iou)
        ignored = [index for index in unmatched if self._is_ignored(predicted[index].mask)]
        set_aside = dict.fromkeys(disputed, DISPUTED) | dict.fromkeys(ignored, IGNORED)
        counted = [index for index in ranked if index not in set_aside]
        hits = {
            percent: _match_greedily(counted, ious, percent / 100) for percent in self._percents
        }

        matches = []
        for index, each in enumerate(predicted):
            reference = iou = None
            outcome = DROPPED if each.is_dropped else FALSE_POSITIVE
            if index in partners:
                reference, iou = required[partners[index]], ious[index][partners[index]]
                outcome = MISSED if each.is_dropped else FOUND
            elif index in set_aside:
                if each.is_dropped:
                    continue
                outcome = set_aside[index]
            hit_at = [percent for percent in hits if index in hits[percent]]
            matches.append(InstanceMatch(outcome, each.structure, reference, each, iou, hit_at))
        taken = {required[number] for number in partners.values()}
        matches += [
            InstanceMatch(MISSED, each.structure, each) for each in required if each not in taken
        ]
        return matches + [InstanceMatch(OF_MINORITY, each.structure, each) for each in of_minority]

    def count(self, matches: Collection[InstanceMatch]) -> list[Row]:
        """Return the columns of the table `lesion_counts` that score some matches, by class."""
        rows = []
        for structure in self.structures:
            of_class = [each for each in matches if each.structure == structure]
            outcomes = Counter(each.outcome for each in of_class)
            counts = LesionCounts(
                num_lesions=outcomes[FOUND] + outcomes[MISSED],
                num_found=outcomes[FOUND],
                num_false_positives=outcomes[FALSE_POSITIVE],
                num_predicted=outcomes[FOUND] + outcomes[FALSE_POSITIVE],
                num_disputed=outcomes[DISPUTED],
                num_ignored=outcomes[IGNORED],
                num_of_minority=outcomes[OF_MINORITY],
                num_specks=0,
                num_predicted_specks=0,
            )
            summed_iou = sum(each.iou or 0 for each in of_class if each.outcome == FOUND)
            rule = {"object_kind": self.kind, "min_iou": round(self._min_iou, 4)}
            rows.append(
                {"structure": structure, **counts._asdict(), "summed_iou": summed_iou, **rule}
            )
        return rows

    @property
    def _percents(self) -> tuple[int, ...]:
        """The thresholds of the average precision."""
        if self.kind == "instances":
            return ()
        is_loose = self._min_iou <= VOLUME_IOU_PERCENT / 100
        return (VOLUME_IOU_PERCENT, *COCO_IOUS_PERCENT) if is_loose else COCO_IOUS_PERCENT

    @property
    def _min_iou(self) -> float:
        if self.kind == "instances":
            # More than a half makes their matching unique.
            return math.nextafter(self.min_iou or SAME_OUTLINE_IOU, 1)
        is_2d = 1 in self.geometry.shape
        return self.min_iou or (COCO_IOUS_PERCENT[0] if is_2d else VOLUME_IOU_PERCENT) / 100

    def _references(self, left_out: str | None) -> tuple[list[Instance], list[Instance]]:
        """Return the objects to be found, and a minority's; as in `LesionScorer._is_required`."""
        required: list[Instance] = []
        of_minority: list[Instance] = []
        readers = [objects for name, objects in self.readers.items() if name != left_out]
        for marks in match_instances(readers):
            instance = consensus_instance(marks, self.kind)
            if not self._is_ignored(instance.mask):
                (required if 2 * len(marks) >= len(self.readers) else of_minority).append(instance)
        return required, of_minority

    def _is_ignored(self, mask: Mask) -> bool:
        return 2 * covered_part(mask, self.coverage).num_voxels < mask.num_voxels

    def _ious(
        self, predicted: Sequence[PredictedObject], references: Sequence[Instance]
    ) -> list[dict[int, float]]:
        """Return `pairwise_iou` within each class, on the voxels that count."""
        first, second = (
            [Instance(covered_part(each.mask, self.coverage), each.structure) for each in objects]
            for objects in (predicted, references)
        )
        return [
            {index: iou for index, iou in ious.items() if second[index].structure == each.structure}
            for each, ious in zip(first, pairwise_iou(first, second), strict=True)
        ]

    def _row(self, match: InstanceMatch) -> Row:
        shown = match.reference or match.prediction
        assert shown is not None
        confidence = match.prediction.confidence if match.prediction else math.nan
        return lesion_row(match.outcome, confidence, [shown.mask], self.geometry) | {
            "structure": match.structure,
            "iou": match.iou and round(match.iou, 4),
            "hit_at_percent": list(match.hit_at_percent),
        }


def _match_greedily(
    order: Iterable[int], ious: Sequence[Mapping[int, float]], min_iou: float
) -> dict[int, int]:
    """Let each prediction in turn take the free object with which it has the highest IoU."""
    partners = {}
    taken: set[int] = set()
    for index in order:
        free = [(iou, other) for other, iou in ious[index].items() if other not in taken]
        iou, other = max(free, default=(0, 0))
        if iou >= min_iou:
            partners[index] = other
            taken.add(other)
    return partners
