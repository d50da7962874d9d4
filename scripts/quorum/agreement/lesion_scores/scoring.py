"""Score one structure of one image: which lesions are found, and which predictions are false."""

import math
import statistics
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from quorum.agreement.voting import votes_for_majority
from quorum.core.arrays import BoolArray
from quorum.core.tables import Row
from quorum.images.geometry import Geometry
from quorum.images.instances import PredictedObject
from quorum.images.lesions import (
    MIN_COVERED_SHARE,
    MarkedLesion,
    count_found_voxels,
    equivalent_diameter_mm,
    find_lesions,
    match_readers,
    number_masks,
)
from quorum.images.mask import Mask
from quorum.images.settings import MIN_LESION, MinLesionSize

FOUND = "found"
MISSED = "missed"
FALSE_POSITIVE = "false_positive"
DROPPED = "dropped"
"""The outcome of what would be a false positive, had it not been dropped for its confidence."""

CENTER_COLUMNS = ("x_mm", "y_mm", "z_mm")


class LesionCounts(NamedTuple):
    """The columns of the table `lesion_counts` that score one mask."""

    num_lesions: int
    num_found: int
    num_false_positives: int
    num_predicted: int
    num_disputed: int
    num_ignored: int
    num_of_minority: int
    num_specks: int
    num_predicted_specks: int


class ImageScores(NamedTuple):
    """Rows of the tables `lesion_scores` and `lesion_counts`."""

    lesions: list[Row]
    counts: list[Row]


@dataclass(frozen=True, eq=False)
class LesionScorer:
    """The readers' masks of one structure in one image, against which masks are scored.

    Attributes:
        readers: By name, the mask of each reader who labelled the structure; at least one.
        geometry: The grid of all masks.
        coverage: The voxels (z, y, x) that count, if some are ignored or have no data.
        min_lesion: The size below which a component is a speck.
    """

    readers: Mapping[str, Mask]
    geometry: Geometry
    coverage: BoolArray | None = None
    min_lesion: MinLesionSize = MIN_LESION

    def score_model(
        self, mask: Mask, predicted: Sequence[PredictedObject], key: Row
    ) -> ImageScores:
        """Score a model against all readers, and beside each reader against the other ones.

        Args:
            mask: The model's mask after post-processing.
            predicted: Its lesions with their confidences, and the dropped ones, if it has them.
            key: The columns that name the image and the structure in every row.
        """
        lesions, counts = self.score(mask, predicted)
        all_counts = [counts._asdict() | {"is_model": True, "left_out": None}]
        for reader in self.readers if len(self.readers) > 1 else ():
            for is_model, subject in ((True, mask), (False, self.readers[reader])):
                _, counts = self.score(subject, left_out=reader)
                all_counts.append(counts._asdict() | {"is_model": is_model, "left_out": reader})
        return ImageScores([key | row for row in lesions], [key | row for row in all_counts])

    def score(
        self, mask: Mask, predicted: Sequence[PredictedObject] = (), left_out: str | None = None
    ) -> tuple[list[Row], LesionCounts]:
        """Return a row per lesion and false positive of one mask, and their counts.

        The reference is that of all readers but `left_out`. See `score_model` for the arguments.
        """
        spacing_mm = self.geometry.spacing_mm
        others = [each for name, each in self.readers.items() if name != left_out]
        readers = [covered_part(each, self.coverage) for each in others]
        marked = match_readers(readers, spacing_mm, self.min_lesion)
        numbers = number_masks([lesion.union for lesion in marked], mask.shape)
        kept, specks = find_lesions(mask, spacing_mm, self.min_lesion)
        is_required = list(map(self._is_required, marked))

        make_row = partial(lesion_row, geometry=self.geometry)
        finds: list[list[tuple[PredictedObject, int]]] = [[] for _ in marked]
        false_rows = []
        num_predicted = 0
        num_disputed = 0
        num_ignored = 0
        for candidate in _candidates(kept, predicted):
            covered = covered_part(candidate.mask, self.coverage)
            found_vox = count_found_voxels(covered, numbers, spacing_mm)
            for number, num_voxels in found_vox.items():
                finds[number - 1].append((candidate, num_voxels))
            covered_share = covered.num_voxels / candidate.mask.num_voxels
            is_false = not found_vox and 1 - covered_share < MIN_COVERED_SHARE
            if is_false:
                outcome = DROPPED if candidate.is_dropped else FALSE_POSITIVE
                false_rows.append(make_row(outcome, candidate.confidence, [candidate.mask]))
            if candidate.is_dropped:
                continue
            if is_false or any(is_required[number - 1] for number in found_vox):
                num_predicted += 1
            elif found_vox:
                num_disputed += 1
            else:
                num_ignored += 1

        rows = [
            make_row(*_outcome(lesion, its_finds), [lesion.marks[k] for k in lesion.readers])
            for lesion, its_finds, counts in zip(marked, finds, is_required, strict=True)
            if counts
        ]
        outcomes = Counter(row["outcome"] for row in rows + false_rows)
        num_specks = sum(lesion.is_speck for lesion in marked)
        return rows + false_rows, LesionCounts(
            num_lesions=len(rows),
            num_found=outcomes[FOUND],
            num_false_positives=outcomes[FALSE_POSITIVE],
            num_predicted=num_predicted,
            num_disputed=num_disputed,
            num_ignored=num_ignored,
            num_of_minority=len(marked) - len(rows) - num_specks,
            num_specks=num_specks,
            num_predicted_specks=len(specks),
        )

    def _is_required(self, lesion: MarkedLesion) -> bool:
        # ASSUME: a lesion is to be found if at least half of all readers marked it, as in the
        # majority's mask. Leaving a reader out doesn't lower that number, so that a lesion of a
        # minority is nobody's miss (choice; LUNA16 also counts such findings neither way).
        return not lesion.is_speck and len(lesion.readers) >= votes_for_majority(len(self.readers))


def covered_part(mask: Mask, coverage: BoolArray | None) -> Mask:
    """Return a mask's voxels that count. `coverage` is (z, y, x), or None if all do."""
    if coverage is None or coverage[mask.box].all():
        return mask
    return mask.intersection(Mask(mask.shape, mask.box, coverage[mask.box]))


def lesion_row(
    outcome: str, confidence: float, drawings: Sequence[Mask], geometry: Geometry
) -> Row:
    """Return an object's columns of the table `lesion_scores`, given one or more masks of it."""
    diameters_mm = [equivalent_diameter_mm(mask, geometry.spacing_mm) for mask in drawings]
    center_vox = Mask.merge(geometry.shape, drawings).center_vox
    center_mm = geometry.index_to_lps(center_vox).round(geometry.decimals).tolist()
    return {
        "outcome": outcome,
        "confidence": None if math.isnan(confidence) else confidence,
        "diameter_mm": round(statistics.median(diameters_mm), geometry.decimals),
        **dict(zip(CENTER_COLUMNS, center_mm, strict=True)),
    }


def _candidates(
    kept: Sequence[Mask], predicted: Sequence[PredictedObject]
) -> Iterator[PredictedObject]:
    """Yield the lesions of a mask with their confidences or nan, and then the dropped ones.

    A mask that joins several of a model's structures can have several of its lesions in one.
    """
    for mask in kept:
        parts = (each for each in predicted if not each.is_dropped and each.mask.num_shared(mask))
        confidence = max((each.confidence for each in parts), default=math.nan)
        yield PredictedObject(mask, structure="", confidence=confidence)
    yield from (each for each in predicted if each.is_dropped)


def _outcome(
    lesion: MarkedLesion, finds: Sequence[tuple[PredictedObject, int]]
) -> tuple[str, float]:
    """Return whether a lesion is found, and the highest threshold of confidence at which it is."""
    total_vox = 0
    in_order = sorted(finds, key=lambda find: (find[0].is_dropped, -find[0].confidence))
    for candidate, num_voxels in in_order:
        total_vox += num_voxels
        if lesion.is_found_by(total_vox):
            return MISSED if candidate.is_dropped else FOUND, candidate.confidence
    return MISSED, math.nan
