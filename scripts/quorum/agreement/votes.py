"""A compact summary of a case's masks, with everything that the fifth-reader test needs.

Voxels that the same readers and models drew share a pattern of votes. The patterns' sizes give each
Dice and volume exactly, against the majority of any readers. So the test can be repeated without a
reader, and no mask is read again.
"""

import functools
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Self

import numpy as np

from quorum.agreement.boundaries import hausdorff_distances
from quorum.agreement.settings import BOTH_TIES
from quorum.agreement.voting import find_patterns, majorities_of_others
from quorum.core.arrays import BoolArray, FloatArray, IntArray
from quorum.core.tables import Row
from quorum.images.lesions import count_missed, find_lesions, measure_elongation
from quorum.images.mask import Mask
from quorum.images.settings import MIN_LESION, MinLesionSize
from quorum.metrics.overlap import dice_of_counts
from quorum.pages.formatting import Record


@dataclass(frozen=True)
class Votes:
    """The masks of one structure in one case.

    Attributes:
        readers: The names of those who annotated it.
        models: Those of the models with a mask. Their masks follow the readers'.
        patterns: Whose masks have the voxels of each pattern: (patterns, masks).
        num_voxels: Each pattern's size: (patterns,).
        num_lesions: (masks,). Instances and boxes count as lesions, and are matched one to one.
        num_missed: At [a, b] of (masks, masks), how many of b's lesions a misses.
        num_specks: Each mask's components that are too small for lesions: (masks,).
        hd95_mm: Of every two masks, (masks, masks); see `hausdorff_distances`.
        hausdorff_mm: Likewise, the maximal distance.
        consensus_dice: Each model's highest Dice with a consensus of all readers, and 0 for each
            reader: (masks,). The patterns don't give a consensus that depends on distances.
        elongation: That of the readers' union; see `measure_elongation`.
        voxel_mm3: The volume of a voxel.
    """

    readers: tuple[str, ...]
    models: tuple[str, ...]
    patterns: BoolArray
    num_voxels: IntArray
    num_lesions: IntArray
    num_missed: IntArray
    num_specks: IntArray
    hd95_mm: FloatArray
    hausdorff_mm: FloatArray
    consensus_dice: FloatArray
    elongation: float
    voxel_mm3: float

    @classmethod
    def count(
        cls,
        readers: Mapping[str, BoolArray],
        models: Mapping[str, BoolArray],
        spacing_mm: FloatArray,
        min_lesion: MinLesionSize = MIN_LESION,
        coverage: BoolArray | None = None,
        consensus_dice: Mapping[str, float] | None = None,
    ) -> Self:
        """Count the votes in masks (z, y, x) of one shape, by name; at least one is a reader's.

        If only the voxels of `coverage` count, the masks must be empty elsewhere.
        `consensus_dice` is by the models' names.
        """
        masks = [*readers.values(), *models.values()]
        union = np.logical_or.reduce(masks)
        patterns, numbers = find_patterns([mask[union] for mask in masks])
        cropped = [Mask.of(mask) for mask in masks]
        found = [find_lesions(mask, spacing_mm, min_lesion) for mask in cropped]
        lesions = [each.masks for each in found]
        return cls(
            tuple(readers),
            tuple(models),
            patterns,
            np.bincount(numbers),
            np.array([len(each.masks) for each in found]),
            count_missed(cropped, lesions),
            np.array([len(each.specks) for each in found]),
            *hausdorff_distances(masks, lesions, spacing_mm, coverage),
            consensus_dice=np.array(
                [(consensus_dice or {}).get(name, 0.0) for name in (*readers, *models)]
            ),
            elongation=measure_elongation(np.logical_or.reduce(masks[: len(readers)]), spacing_mm),
            voxel_mm3=float(spacing_mm.prod()),
        )

    @classmethod
    def count_objects(
        cls,
        readers: Mapping[str, Sequence[Mask]],
        models: Mapping[str, Sequence[Mask]],
        num_matched: IntArray,
        consensus: Mask,
    ) -> Self:
        """Count the votes in the instances or boxes of one class. They get no distances.

        Args:
            readers: Each one's objects.
            models: Likewise.
            num_matched: How many objects every two of them have in common: (masks, masks).
            consensus: The union of the majority's objects.
        """
        objects = [*readers.values(), *models.values()]
        unions = [Mask.merge(consensus.shape, each) for each in objects]
        everything = Mask.merge(consensus.shape, unions)
        votes = [union.within(everything.box)[everything.inside] for union in unions]
        patterns, numbers = find_patterns(votes)
        counts = np.array([len(each) for each in objects])
        copied = [union.dice(consensus) for union in unions[len(readers) :]]
        return cls(
            tuple(readers),
            tuple(models),
            patterns,
            num_voxels=np.bincount(numbers),
            num_lesions=counts,
            num_missed=counts - num_matched,
            num_specks=np.zeros_like(counts),
            hd95_mm=np.ones(num_matched.shape),
            hausdorff_mm=np.ones(num_matched.shape),
            consensus_dice=np.append(np.zeros(len(readers)), copied),
            elongation=np.nan,
            voxel_mm3=1.0,
        )

    @classmethod
    def from_row(cls, row: Record) -> Self:
        """Return the votes that `as_row` stored."""
        num_masks = len(row["readers"]) + len(row["models"])
        digits = np.array(list("".join(row["patterns"])), str)
        return cls(
            readers=tuple(row["readers"]),
            models=tuple(row["models"]),
            patterns=digits.reshape(-1, num_masks) == "1",
            num_voxels=np.array(row["num_voxels"], int),
            num_lesions=np.array(row["num_lesions"], int),
            num_missed=np.reshape(row["num_missed"], (num_masks, num_masks)),
            num_specks=np.array(row["num_specks"], int),
            hd95_mm=np.reshape(row["hd95_mm"], (num_masks, num_masks)),
            hausdorff_mm=np.reshape(row["hausdorff_mm"], (num_masks, num_masks)),
            consensus_dice=np.array(row["consensus_dice"], float),
            elongation=row["elongation"] or np.nan,
            voxel_mm3=row["voxel_mm3"],
        )

    def as_row(self) -> Row:
        """Return the columns that the tables `votes` and `compared_votes` share."""
        return {
            "readers": list(self.readers),
            "models": list(self.models),
            "patterns": ["".join(map(str, pattern)) for pattern in self.patterns.astype(int)],
            "num_voxels": self.num_voxels.tolist(),
            "num_lesions": self.num_lesions.tolist(),
            "num_missed": self.num_missed.ravel().tolist(),
            "num_specks": self.num_specks.tolist(),
            "hd95_mm": self.hd95_mm.ravel().tolist(),
            "hausdorff_mm": self.hausdorff_mm.ravel().tolist(),
            "consensus_dice": self.consensus_dice.tolist(),
            "elongation": self.elongation,
            "voxel_mm3": self.voxel_mm3,
        }

    def select(self, readers: Sequence[str], models: Sequence[str] = ()) -> Votes:
        """Return the votes of those of the names that it has. A reader may become a model."""
        names = self.readers + self.models
        kept_readers = tuple(name for name in readers if name in names)
        kept_models = tuple(name for name in models if name in names)
        if (kept_readers, kept_models) == (self.readers, self.models):
            return self
        columns = np.array([names.index(name) for name in kept_readers + kept_models], int)
        return Votes(
            kept_readers,
            kept_models,
            self.patterns[:, columns],
            self.num_voxels,
            self.num_lesions[columns],
            self.num_missed[columns][:, columns],
            self.num_specks[columns],
            self.hd95_mm[columns][:, columns],
            self.hausdorff_mm[columns][:, columns],
            self.consensus_dice[columns],
            self.elongation,
            self.voxel_mm3,
        )

    @functools.cached_property
    def sizes(self) -> IntArray:
        """Each mask's number of voxels: (masks,)."""
        counts: IntArray = self.num_voxels @ self.patterns
        return counts

    @functools.cached_property
    def pair_dice(self) -> FloatArray:
        """The Dice of every two masks: (masks, masks)."""
        return self.dice_with(self.patterns)

    @functools.cached_property
    def pair_f1(self) -> FloatArray:
        """The F1 of every two masks' instances or boxes: (masks, masks); 1 if both have none."""
        counts = self.num_lesions
        return dice_of_counts(counts - self.num_missed, counts[:, None] + counts, if_empty=1)

    @functools.cached_property
    def count_errors(self) -> FloatArray:
        """The difference of every two masks' counts over their mean: (masks, masks)."""
        return _relative_errors(self.num_lesions[:, None], self.num_lesions)

    def dice_with(self, references: BoolArray) -> FloatArray:
        """Return each mask's Dice with each of (patterns, references); 1 for two empty masks."""
        shared = (self.patterns.T * self.num_voxels) @ references
        totals = self.sizes[:, None] + self.num_voxels @ references
        return dice_of_counts(shared, totals, if_empty=1)

    def against_others(self) -> tuple[FloatArray, FloatArray]:
        """Compare each mask with the majority of the readers, with each reader left out in turn.

        Results are the mean over both rules for ties, so that no size is favoured.

        Returns:
            The Dice, and the difference in size over the mean of both sizes. Each is (masks,
            readers), where the column is the reader left out.
        """
        by_reader = self.patterns[:, : len(self.readers)]
        by_tie = [majorities_of_others(by_reader.T, rule) for rule in BOTH_TIES]
        majorities = np.concatenate(by_tie).T  # (patterns, rules × readers)
        size_error = _relative_errors(self.sizes[:, None], self.num_voxels @ majorities)
        by_rule = (len(self.sizes), len(BOTH_TIES), len(self.readers))
        dice = self.dice_with(majorities)
        return dice.reshape(by_rule).mean(axis=1), size_error.reshape(by_rule).mean(axis=1)


def _relative_errors(first: IntArray, second: IntArray) -> FloatArray:
    # Over the mean of both, too little costs as much as too much.
    errors: FloatArray = 2 * np.abs(first - second) / np.maximum(first + second, 1)
    return errors
