"""Score a segmenter of cubes on another folder, at a point in each lesion of its masks."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple

from quorum.agreement.consensus import MAJORITY, consensus_method
from quorum.agreement.consensus.readings import ImageReadings
from quorum.agreement.rules import ScoringRules
from quorum.agreement.scoring import ALL_SCORES, CONSENSUS, MODEL, score_case
from quorum.agreement.structure import StructureMasks
from quorum.cases.case import FolderCase
from quorum.cases.loading import load_case
from quorum.cases.reading import CaseMasks
from quorum.core.errors import Dropped, DropReason
from quorum.core.facts import joined
from quorum.core.logs import progress
from quorum.core.tables import Row
from quorum.data.datasets.folder.lesions import find_case_lesions, reason_to_drop
from quorum.images.geometry import Geometry
from quorum.images.mask import Mask
from quorum.images.points import Point, rounded_point
from quorum.inference.batch import PredictCase
from quorum.inference.external_test.scoring import (
    STRUCTURE_SCORES,
    add_scores,
    scored_image,
    with_scores,
    worst_structure,
)
from quorum.inference.image_result import Outputs
from quorum.inference.inferers.point_segmenter import SegmentedPoints
from quorum.inference.predictor import Predictor
from quorum.inference.results import CasePredictions
from quorum.pages.formatting import format_count


class _ReferenceLesions(NamedTuple):
    """The lesions in a case's masks."""

    kept: list[Mapping[str, Mask]]
    """Each lesion's masks, by the readers who marked it."""
    left_out: list[str]
    """The reason for each other lesion."""
    masks: CaseMasks
    has_too_few_readers: bool
    """Whether the case has fewer readers than the model's study asked of a lesion."""

    def points_lps_mm(self) -> tuple[Point, ...]:
        """Return the centroid of each kept lesion's masks."""
        geometry = self.masks.geometry
        unions = (Mask.merge(geometry.shape, marks.values()) for marks in self.kept)
        return tuple(rounded_point(geometry.index_to_lps(mask.center_vox)) for mask in unions)


@dataclass(frozen=True)
class PointScorer:
    """Adds the scores of each lesion to a predictor's results.

    Attributes:
        predictor: The model.
        reference: The folder's name for its structure.
        rules: How masks are scored.
        min_readers: As in `LesionSelectionConfig`, but capped at the number of a scan's readers.
    """

    predictor: Predictor
    reference: str
    rules: ScoringRules
    min_readers: int | None

    def with_points(
        self, cases: Sequence[FolderCase], root: Path
    ) -> tuple[list[FolderCase], list[str]]:
        """Return the cases with a point in each lesion, and notes that count the lesions."""
        located = []
        with_too_few_readers = []
        cases_by_reason: dict[str, list[str]] = defaultdict(list)
        for case in progress(cases, "masks searched for lesions"):
            try:
                lesions = self._read_lesions(case, root)
            except Dropped as fault:
                located.append(replace(case, dropped=DropReason(fault.reason, fault.detail)))
                continue
            if lesions.has_too_few_readers:
                with_too_few_readers.append(case.name)
            for reason in lesions.left_out:
                cases_by_reason[reason].append(case.name)
            no_points = DropReason(
                "no lesion", "none of its lesions meets the criteria for being scored"
            )
            dropped = None if lesions.kept else no_points
            located.append(replace(case, points_lps_mm=lesions.points_lps_mm(), dropped=dropped))

        num_points = sum(len(case.points_lps_mm) for case in located)
        notes = [
            (
                f"the model was given the centres of {format_count(num_points, 'lesion')} in the "
                "folder's masks as its points, and the measures are means over these lesions; a "
                "person's click may be less central"
            )
        ]
        notes += [
            f"{format_count(len(names), 'lesion')} left out ({reason}), "
            f"in {joined(dict.fromkeys(names))}"
            for reason, names in cases_by_reason.items()
        ]
        if with_too_few_readers:
            notes.append(
                f"the model was trained on lesions that at least {self.min_readers} readers "
                "marked. Where a scan has fewer readers, the lesions that all of them marked are "
                f"scored: {joined(with_too_few_readers)}"
            )
        return located, notes

    def read_case(self, case: FolderCase, root: Path) -> PredictCase:
        """Read a case of `with_points`, and return what predicts and scores it.

        Raises:
            Dropped: If it doesn't suit the model.
        """
        predict = self.predictor.read_case(case, root, Outputs())
        lesions = self._read_lesions(case, root)
        geometry, ignored = lesions.masks.geometry, lesions.masks.ignored
        coverage = None if ignored is None else ~ignored
        nothing = Mask.merge(geometry.shape, ())
        (structure,) = self.predictor.contour_names(Outputs())

        def score(folder: Path) -> CasePredictions:
            written = predict(folder)
            (segmented,) = written.parts
            assert isinstance(segmented, SegmentedPoints)
            predicted = [each.lesion.mask if each.lesion else nothing for each in segmented.results]
            compared = [
                StructureMasks(
                    marks,
                    {MODEL: mask},
                    geometry,
                    coverage=coverage,
                    stored={CONSENSUS: self._consensus(marks, geometry)},
                )
                for marks, mask in zip(lesions.kept, predicted, strict=True)
            ]
            rows: dict[str, list[Row]] = defaultdict(list)
            for number, masks in enumerate(compared, start=1):
                key: Row = {"structure": structure, "point": number}
                add_scores(rows, score_case(masks, self.rules, ALL_SCORES), key, has_test=True)
            worst = compared[worst_structure(rows[STRUCTURE_SCORES])["point"] - 1]
            return with_scores(written, case, rows)._replace(
                draw=lambda: scored_image(case, segmented.image.original, worst).draw_whole(),
                draw_close_ups=list,
            )

        return score

    def _consensus(self, marks: Mapping[str, Mask], geometry: Geometry) -> Mask:
        """Return a lesion's reference, as for a cube: from the readers who marked it."""
        rule = self.rules.consensus if len(marks) > 1 else MAJORITY
        readings = ImageReadings([dict(enumerate(marks.values()))], geometry, is_marked_by_all=True)
        (consensus,) = readings.consensus(consensus_method(rule))
        return consensus

    def _read_lesions(self, case: FolderCase, root: Path) -> _ReferenceLesions:
        if case.dropped:
            raise Dropped(*case.dropped)
        readers, lesions, masks = find_case_lesions(load_case(case, root), self.reference)
        min_readers = self.min_readers and min(self.min_readers, len(readers))
        found = _ReferenceLesions([], [], masks, min_readers != self.min_readers)
        for lesion in lesions:
            if dropped := reason_to_drop(lesion, min_readers):
                found.left_out.append(dropped.reason)
            else:
                found.kept.append({readers[k]: lesion.marks[k] for k in lesion.readers})
        return found
