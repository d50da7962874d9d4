"""Score one structure of one case. Studies, `evaluate` and `compare` all do it here."""

import functools
import math
import statistics
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain, combinations, product
from typing import NamedTuple, TypeAlias

from quorum.agreement.consensus import single_reader
from quorum.agreement.lesion_scores.scoring import LesionScorer
from quorum.agreement.measures import MEASURES, EmptyMasks
from quorum.agreement.rules import Reference, ScoringRules
from quorum.agreement.structure import StructureMasks
from quorum.agreement.votes import Votes
from quorum.core.tables import Row
from quorum.metrics.masks import GridMask, MaskPair

# Values of the columns `subject` and `reference`, besides reader1, others1 and so on.
MODEL = "model"
CONSENSUS: Reference = "consensus"
LATENT: Reference = "latent"

# ASSUME: a nodule is hit if the IoU with the reference is at least 0.1 (the overlap at which
# nnDetection, arXiv 2106.00817, counts a nodule as found on LUNA16).
HIT_IOU = 0.1

_OF_MODELS: tuple[Reference, ...] = (CONSENSUS, "readers", "others", LATENT)
_OF_READERS: tuple[Reference, ...] = ("others", CONSENSUS, "readers", "repeats")

Measurer: TypeAlias = Callable[[MaskPair, EmptyMasks], dict[str, float]]
"""Returns some measures of two masks, by their columns."""


class Score(NamedTuple):
    """A reader or a model against one reference."""

    subject: str
    is_model: bool
    reference: Reference
    reader: str
    """The reader who is the reference, or who is left out of it; otherwise empty."""
    pairs: Sequence[MaskPair]
    """One for each rule for ties, or each combination of readings, starting with the first ones."""
    values: dict[str, float]
    """The means of their measures."""


@dataclass(frozen=True)
class CaseScores:
    """The result of `score_case`."""

    masks: StructureMasks
    rules: ScoringRules
    scores: Sequence[Score]

    def against(self, reference: Reference) -> list[Score]:
        """Return the scores with one kind of reference, those of models first."""
        return [score for score in self.scores if score.reference == reference]

    def mean_dice(self, reference: Reference, subjects: Collection[str]) -> float:
        """Return the mean Dice of some readers or models; nan if they have none."""
        rows = [each.values for each in self.against(reference) if each.subject in subjects]
        return mean_values(rows)["dice"] if rows else math.nan

    def rows(self, model: str = MODEL) -> list[Row]:
        """Return the `row` of each of a model's scores, and then of the readers'."""
        kept = (each for each in self.scores if each.subject == model or not each.is_model)
        return list(map(self.row, kept))

    def row(self, score: Score) -> Row:
        """Return its columns of the table `scores`, which calls readers by their numbers."""
        numbers = self.masks.numbers
        reference: str = score.reference
        if score.reader:
            reference = f"{'others' if reference == 'others' else 'reader'}{numbers[score.reader]}"
        iou = score.values["iou"]
        return {
            "subject": MODEL if score.is_model else f"reader{numbers[score.subject]}",
            "reference": reference,
            **score.values,
            # If both are empty, there was nothing to find, and nothing was found.
            "is_hit": math.isnan(iou) or iou >= HIT_IOU,
            "is_empty": any(pair.num_empty for pair in score.pairs),
            "is_penalized": any(pair.num_empty == 1 for pair in score.pairs),
        }

    def votes(self) -> Votes:
        """Return what the fifth-reader test needs of the case."""
        masks = self.masks
        readers = {name: reader.mask for name, reader in masks.readers.items()}
        models = {name: model.mask for name, model in masks.models.items()}
        return Votes.count(
            readers,
            models,
            masks.spacing_mm,
            self.rules.min_lesion,
            masks.coverage,
        )

    def lesion_scorer(self) -> LesionScorer:
        """Return what scores a mask's lesions; against one reader if that is the consensus."""
        masks = self.masks
        readers = masks.whole_readers
        if single_reader(self.rules.consensus):
            readers = {CONSENSUS: masks.uncropped(masks.consensus(self.rules.consensus))}
        return LesionScorer(readers, masks.geometry, masks.whole_coverage, self.rules.min_lesion)


def score_case(
    masks: StructureMasks, rules: ScoringRules, measurers: Mapping[Reference, Measurer]
) -> CaseScores:
    """Score the models' and the readers' masks of one structure, on the same grid and region.

    Args:
        masks: The case.
        rules: The same for all models that will be compared.
        measurers: The references to score against, each with its measures; usually `ALL_SCORES`.
    """

    # A single reader is also the consensus, and distances between large surfaces are slow.
    @functools.cache
    def measure(measurer: Measurer, pair: MaskPair, empty: EmptyMasks) -> dict[str, float]:
        return measurer(pair, empty)

    scores = []
    for is_model, reference in chain(product([True], _OF_MODELS), product([False], _OF_READERS)):
        if reference not in measurers:
            continue
        comparisons = _model_comparisons if is_model else _reader_comparisons
        empty = rules.empty_masks(masks, reference)
        for subject, reader, compared in comparisons(masks, rules, reference):
            pairs = [masks.pair(*two, rules.readers_distance_mm) for two in compared]
            values = mean_values([measure(measurers[reference], pair, empty) for pair in pairs])
            scores.append(Score(subject, is_model, reference, reader, pairs, values))
    return CaseScores(masks, rules, scores)


def all_measures(
    pair: MaskPair, empty: EmptyMasks, *, has_distances: bool = True
) -> dict[str, float]:
    """Return the `MEASURES` and the subject's volume. Without distances, the slow ones are nan."""
    values = dict.fromkeys(MEASURES, math.nan)
    for name, measure in MEASURES.items():
        if has_distances or not (measure.is_of_surface or measure.is_distance):
            values[name] = measure.value(pair, empty)
    if pair.readers_distance_mm is None:
        values["surface_dice_readers"] = math.nan
    return values | {"volume_mm3": pair.subject.volume_mm3}


ALL_SCORES: Mapping[Reference, Measurer] = dict.fromkeys(_OF_MODELS, all_measures)


def mean_values(rows: Sequence[Mapping[str, float]]) -> dict[str, float]:
    """Return the mean of each measure over one or more rows, without nan."""
    means = {}
    for name in rows[0]:
        known = [row[name] for row in rows if not math.isnan(row[name])]
        means[name] = statistics.fmean(known) if known else math.nan
    return means


# The `subject` and the `reader` of each score, and the masks of its pairs.
_Comparisons: TypeAlias = Iterator[tuple[str, str, Iterator[tuple[GridMask, GridMask]]]]


def _model_comparisons(
    masks: StructureMasks, rules: ScoringRules, reference: Reference
) -> _Comparisons:
    references: Mapping[str, Sequence[GridMask]] = {}
    if reference == CONSENSUS:
        references = {"": [masks.consensus(rules.consensus)]}
    elif reference == "readers":
        references = masks.readings
    elif reference == "others":
        references = masks.others()
    elif reference in masks.stored:
        references = {"": [masks.stored[reference]]}
    for model, reader in product(masks.models, references):
        yield model, reader, product([masks.models[model]], references[reader])


def _reader_comparisons(
    masks: StructureMasks, rules: ScoringRules, reference: Reference
) -> _Comparisons:
    if reference == CONSENSUS and len(masks.readers) > 1:
        consensus = masks.consensus(rules.consensus)
        for reader, mask in masks.readers.items():
            yield reader, "", product([mask], [consensus])
    elif reference == "readers":
        for first, second in combinations(masks.readers, 2):
            yield first, second, product(masks.readings[first], masks.readings[second])
    elif reference == "others":
        for reader, majorities in masks.others().items():
            yield reader, reader, product([masks.readers[reader]], majorities)
    elif reference == "repeats":
        for reader, readings in masks.readings.items():
            if len(readings) > 1:
                yield reader, reader, combinations(readings, 2)
