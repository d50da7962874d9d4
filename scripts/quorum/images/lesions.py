"""What a lesion is, when two masks show the same one, and which structures are lesions.

A lesion is a connected component of a structure's mask, unless it is so small that it is a speck.
Each is a `Mask` of its own, so that memory grows with the lesions, and not with the image.
"""

import math
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple, Self, TypeAlias

import numpy as np
import scipy  # loads its parts on first use

from quorum.core.arrays import BoolArray, FloatArray, IntArray, strips
from quorum.images.mask import Mask
from quorum.images.settings import MIN_LESION, MinLesionSize

Spacing: TypeAlias = Sequence[float] | FloatArray
"""A voxel's size along z, y and x [mm; 1 for images without a spacing]."""

# ASSUME: a lesion is found by a mask that covers a tenth of it (the overlap of the MSSEG challenge,
# Commowick 2018, doi 10.1038/s41598-018-31911-7). So a touch isn't enough, and splitting or merging
# lesions is no error of detection: the overlap judges contours.
MIN_COVERED_SHARE = 0.1
# ASSUME: a structure that is ten times longer than thick is a vessel, not a lesion (choice).
MAX_LESION_ELONGATION = 10
# ASSUME: along at least one axis, an organ moves by less than this share of the image, and the
# quartiles of its diameter differ by less than this factor (choice).
_MIN_POSITION_SPREAD = 0.08
_MIN_DIAMETER_RATIO = 1.6
# ASSUME: a structure keeps its place if that varies by less than this share of the image (choice).
_MAX_SAME_PLACE_SPREAD = 0.06
# ASSUME: fewer components don't show how their position and size vary (choice).
_MIN_COMPONENTS_TO_TELL = 5
# ASSUME: what is three voxels wide is no speck, however small the voxels are, as in mice (choice).
_RESOLVED_SIDE_VOX = 3

# Voxels of one component share a face, an edge or a corner.
_TOUCHING = np.ones((3, 3, 3), bool)
_MAX_LABELLED_AT_ONCE_VOX = 1 << 18

# As in `liver_tumour2`, `LiverTumour` and `GTVp`.
_WORD = re.compile(r"[A-Z]*[a-z]+|[A-Z]+")
_LESION_WORDS = re.compile(
    r"(lesion|tumou?r|nodule|node|polyp|cyst|cancer|infarct|aneurysm|plaque|bleed|microbleed)s?"
    r"|mass(es)?|metastas[ie]s|mets?|(?!str?oma|soma)\w+omas?|gtv\w?|wmh"
)
_ANATOMY_WORDS = re.compile(
    r"(liver|spleen|kidney|pancreas|stomach|gallbladder|bladder|o?esophagus|duodenum|bowel|colon"
    r"|rectum|prostate|uterus|adrenal|gland|thyroid|lung|lobe|trachea|airway|heart|ventricle|atrium"
    r"|myocardium|aorta|artery|arteries|vein|vena|cava|vessel|brain|hippocampus|cord|nerve|bone|rib"
    r"|vertebrae?|tooth|teeth|muscle|fat|body)s?"
)
_QUALIFIERS = re.compile(
    r"left|right|[a-z]|and|upper|middle|lower|inferior|superior|small|large|common|portal|splenic"
    r"|hepatic|pulmonary|iliac|spinal|urinary"
)
# As in `non-tumour liver`, and in radiotherapy's `Lungs-GTV` for the lungs minus the tumour.
_EXCLUSION = re.compile(r"(?<![a-z])(non|without|minus)(?![a-z])|- ?gtv", re.IGNORECASE)


class Lesions(NamedTuple):
    """The connected components of one mask, the largest first."""

    masks: list[Mask]
    specks: list[Mask]
    """Those below the minimum size. They are counted, but aren't lesions."""


@dataclass(frozen=True, eq=False)
class MarkedLesion:
    """A connected component of the readers' union: the place where they marked the same lesion."""

    union: Mask
    marks: tuple[Mask, ...]
    """Each reader's voxels in it; an empty mask for a reader who has none."""
    smallest_vox: int
    """The least volume of lesions that a reader has in it, or its own if all drew only specks."""
    is_speck: bool
    """Whether all readers' components in it are specks."""

    def is_marked_in(self, mask: Mask) -> bool:
        """Return whether a reader's or a model's mask has this lesion, as any reader drew it."""
        return self.is_found_by(self.union.num_shared(mask))

    def is_found_by(self, num_voxels: int) -> bool:
        """Return whether a mask that has this many of its voxels has found it."""
        return num_voxels >= MIN_COVERED_SHARE * self.smallest_vox

    @property
    def readers(self) -> list[int]:
        """Those who marked it, counted from 0."""
        return [reader for reader, mark in enumerate(self.marks) if self.is_marked_in(mark)]


class LesionEvidence(NamedTuple):
    """What one mask shows of whether its structure is a lesion."""

    positions: FloatArray
    """The centre of each component that isn't a speck, as a share of the image: (n, 3)."""
    diameters_mm: FloatArray
    """Their `equivalent_diameter_mm`: (n,)."""
    center: FloatArray
    """The centre of the whole mask, likewise: (3,)."""
    elongation: float
    is_2d: bool

    @classmethod
    def of(cls, mask: Mask, spacing_mm: Spacing, frame: Sequence[slice] = ()) -> Self:
        """Measure a mask that isn't empty. With a `frame`, positions are shares of that box."""
        start_vox = np.array([side.start for side in frame]) if frame else 0
        size_vox = [side.stop - side.start for side in frame] if frame else mask.shape
        lesions = find_lesions(mask, spacing_mm).masks
        centers_vox = np.reshape([lesion.center_vox for lesion in lesions], (-1, 3))
        return cls(
            positions=(centers_vox - start_vox) / size_vox,
            diameters_mm=np.array([equivalent_diameter_mm(each, spacing_mm) for each in lesions]),
            center=(mask.center_vox - start_vox) / size_vox,
            elongation=measure_elongation(mask.inside, np.asarray(spacing_mm)),
            is_2d=mask.shape[0] == 1,
        )


def label_components(mask: BoolArray) -> IntArray:
    """Return the connected components of a mask (z, y, x), numbered from 1 without gaps."""
    components: IntArray = scipy.ndimage.label(mask, _TOUCHING)[0]
    return components


def split_components(mask: Mask) -> list[Mask]:
    """Return a mask's connected components, the largest first, each in its own box."""
    components = []
    for part in _separate(mask):
        numbers = label_components(part.inside)
        for number, box in enumerate(scipy.ndimage.find_objects(numbers), start=1):
            components.append(part.part(box, numbers[box] == number))
    return sorted(components, key=lambda component: -component.num_voxels)


def find_lesions(
    mask: Mask, spacing_mm: Spacing, min_lesion: MinLesionSize = MIN_LESION
) -> Lesions:
    """Return a mask's lesions and its specks. An image with a single slice counts as 2D."""
    if mask.shape[0] == 1:
        min_voxels = math.pi / 4 * min_lesion.diameter_mm**2 / math.prod(spacing_mm[1:])
        resolved_vox = _RESOLVED_SIDE_VOX**2
    else:
        min_voxels = math.pi / 6 * min_lesion.diameter_mm**3 / math.prod(spacing_mm)
        resolved_vox = _RESOLVED_SIDE_VOX**3
    if min_lesion.has_voxel_limit:
        min_voxels = min(min_voxels, resolved_vox)
    components = split_components(mask)
    num_lesions = sum(component.num_voxels >= min_voxels for component in components)
    return Lesions(components[:num_lesions], components[num_lesions:])


def number_masks(
    masks: Sequence[Mask], shape: tuple[int, ...], numbers: Sequence[int] = ()
) -> IntArray:
    """Return an instance map (z, y, x): each mask's number in its voxels, by default from 1.

    Where masks overlap, the later one counts.
    """
    numbers = numbers or range(1, len(masks) + 1)
    array = np.zeros(shape, np.min_scalar_type(max(numbers, default=0)))
    for number, mask in zip(numbers, masks, strict=True):
        array[mask.box][mask.inside] = number
    return array


def equivalent_diameter_mm(lesion: Mask, spacing_mm: Spacing) -> float:
    """Return the diameter of a ball of a lesion's volume or, in 2D, of a disc of its area."""
    if lesion.shape[0] == 1:
        return math.sqrt(4 / math.pi * lesion.num_voxels * math.prod(spacing_mm[1:]))
    return math.cbrt(6 / math.pi * lesion.num_voxels * math.prod(spacing_mm))


def long_axis_mm(mask: BoolArray, pixel_spacing_mm: Spacing) -> float:
    """Return the largest distance between two voxel centres within a slice of a mask (z, y, x).

    The pixels' spacing is (y, x). The result is 0 if no slice has two voxels.
    """
    longest_mm = 0.0
    for plane in mask:
        # Only the first and the last voxel of a row can be an end of the axis.
        rows = np.flatnonzero(plane.any(axis=1))
        first = plane[rows].argmax(axis=1)
        last = plane.shape[1] - 1 - plane[rows, ::-1].argmax(axis=1)
        ends = np.column_stack([np.tile(rows, 2), np.concatenate([first, last])])
        distances_mm = scipy.spatial.distance.pdist(ends * np.asarray(pixel_spacing_mm))
        longest_mm = float(distances_mm.max(initial=longest_mm))
    return longest_mm


def is_covered(lesion: Mask, by: Mask) -> bool:
    """Return whether another mask has enough of a lesion to have found it."""
    return lesion.num_shared(by) >= MIN_COVERED_SHARE * lesion.num_voxels


def count_found_voxels(predicted: Mask, lesions: IntArray, spacing_mm: Spacing) -> dict[int, int]:
    """Return how many voxels of each lesion a predicted one has found, by the lesion's number.

    A mask gets no credit for a lesion that it merely engulfs. Each of its voxels is assigned to the
    nearest lesion that it overlaps, and a tenth of those voxels must lie in that lesion. So it can
    find two lesions by merging them, but not by covering the whole organ.

    Args:
        predicted: One connected component.
        lesions: The reference as an instance map (z, y, x), from `number_masks`.
        spacing_mm: The voxels' size.

    Returns:
        Nothing if less than a tenth of it lies in lesions.
    """
    overlap = lesions[predicted.box] * predicted.inside
    numbers, num_shared = np.unique(overlap[overlap > 0], return_counts=True)
    if not len(numbers) or num_shared.sum() < MIN_COVERED_SHARE * predicted.num_voxels:
        return {}
    if len(numbers) > 1:
        nearest = scipy.ndimage.distance_transform_edt(
            overlap == 0, spacing_mm, return_distances=False, return_indices=True
        )
        num_assigned = np.bincount(overlap[*nearest[:, predicted.inside]])[numbers]
        is_found = num_shared >= MIN_COVERED_SHARE * num_assigned
        numbers, num_shared = numbers[is_found], num_shared[is_found]
    return dict(zip(numbers.tolist(), num_shared.tolist(), strict=True))


def match_readers(
    readers: Sequence[Mask], spacing_mm: Spacing, min_lesion: MinLesionSize = MIN_LESION
) -> list[MarkedLesion]:
    """Match the lesions in one or more readers' masks by their overlap; the largest comes first.

    Lesions that touch, directly or through another reader's, are one. The list includes the
    components that have only specks, so that these can be counted.
    """
    shape = readers[0].shape
    without_specks = [
        Mask.merge(shape, find_lesions(mask, spacing_mm, min_lesion).masks) for mask in readers
    ]
    matched = []
    for union in split_components(Mask.merge(shape, readers)):
        sizes_vox = [size for mask in without_specks if (size := union.num_shared(mask))]
        marks = tuple(union.intersection(mask) for mask in readers)
        smallest_vox = min(sizes_vox, default=union.num_voxels)
        matched.append(MarkedLesion(union, marks, smallest_vox, is_speck=not sizes_vox))
    return matched


def count_missed(masks: Sequence[Mask], lesions: Sequence[Sequence[Mask]]) -> IntArray:
    """Return at [a, b] of (masks, masks) how many of the `lesions` of b the mask a misses.

    Seen from a, these are the false positives of b.
    """
    return np.array(
        [[sum(not is_covered(each, mask) for each in own) for own in lesions] for mask in masks]
    )


def largest_missed(
    lesions: Sequence[Mask], readers: Sequence[Mask], models: Sequence[Mask]
) -> Mask | None:
    """Return the largest lesion that a model missed, or else that any mask lacks; or None.

    `lesions` are those of the union of all masks, the largest first.
    """
    lacking = []
    for lesion in lesions:
        covered = np.array([lesion.num_shared(mask) for mask in (*readers, *models)])
        is_lacking = covered < MIN_COVERED_SHARE * covered.max()
        if is_lacking[len(readers) :].any() and is_lacking[: len(readers)].mean() <= 0.5:
            return lesion
        if is_lacking.any():
            lacking.append(lesion)
    return lacking[0] if lacking else None


def is_lesion_by_name(name: str) -> bool | None:
    """Return whether a structure's name says that it is a lesion.

    `liver tumour` is one, and `left kidney` isn't. None if they don't tell, as in `liver HCC`.
    """
    words = [word.casefold() for word in _WORD.findall(name)]
    nouns = [word for word in words if not _QUALIFIERS.fullmatch(word)]
    if _EXCLUSION.search(name):
        return None
    if any(map(_LESION_WORDS.fullmatch, nouns)):
        return True
    return False if nouns and all(map(_ANATOMY_WORDS.fullmatch, nouns)) else None


def is_lesion_by_masks(cases: Sequence[LesionEvidence], *, is_in_every_case: bool) -> bool:
    """Return whether a structure's masks show lesions, rather than an organ or vessels.

    Lesions aren't elongated, and either can be anywhere in the image or differ much in size.
    What every case has at the same place is anatomy, even if it has detached fragments.
    """
    cases = [case for case in cases if len(case.positions)]
    if sum(len(case.positions) for case in cases) < _MIN_COMPONENTS_TO_TELL:
        return False
    if is_in_every_case and _keeps_its_place(cases):
        return False
    # Vessels are elongated in nearly every case, and lesions only where they are confluent.
    if np.percentile([case.elongation for case in cases], 25) > MAX_LESION_ELONGATION:
        return False
    spreads = np.concatenate([case.positions for case in cases]).std(axis=0)
    num_axes = 2 if all(case.is_2d for case in cases) else 3
    can_be_anywhere = np.count_nonzero(spreads >= _MIN_POSITION_SPREAD) >= num_axes
    diameters_mm = np.concatenate([case.diameters_mm for case in cases])
    small_mm, large_mm = np.percentile(diameters_mm, [25, 75])
    return bool(can_be_anywhere or large_mm >= _MIN_DIAMETER_RATIO * small_mm)


def measure_elongation(mask: BoolArray, spacing_mm: FloatArray) -> float:
    """Return the length of a mask's largest component over its thickness; nan if it is empty.

    The length is the longest side of its box. The thickness is the side of a cube, or in 2D a
    square, with the same ratio of volume to surface. A ball has 1.5, and retinal vessels over 50.
    """
    if not mask.any():
        return np.nan
    components = label_components(mask)
    boxes = scipy.ndimage.find_objects(components)
    sizes = [np.bincount(part[part > 0], minlength=len(boxes) + 1) for part in strips(components)]
    largest = int(np.sum(sizes, axis=0).argmax())
    box = boxes[largest - 1]
    inside = components[box] == largest
    # Along an axis on which it is one voxel thick, a component is treated as 2D.
    axes = [axis for axis, length in enumerate(inside.shape) if length > 1] or [2]
    surface = sum(_count_faces(inside, axis) / spacing_mm[axis] for axis in axes)
    thickness_mm = 2 * len(axes) * np.count_nonzero(inside) / surface
    return float((inside.shape * spacing_mm)[axes].max() / thickness_mm)


def _separate(mask: Mask) -> Iterator[Mask]:
    """Yield a large mask in parts that empty planes separate. These are much quicker to label."""
    if mask.inside.size > _MAX_LABELLED_AT_ONCE_VOX:
        for axis in range(3):
            is_filled = mask.inside.any(axis=tuple({0, 1, 2} - {axis}))
            if is_filled.all():
                continue
            box = [slice(0, side) for side in mask.inside.shape]
            for (run,) in scipy.ndimage.find_objects(scipy.ndimage.label(is_filled)[0]):
                box[axis] = run
                yield from _separate(mask.part(box, mask.inside[*box]))
            return
    yield mask


def _count_faces(mask: BoolArray, axis: int) -> int:
    """Return how many faces across an axis are on a mask's surface: two per run of voxels."""
    lines = mask.swapaxes(axis, 0)
    num_runs = np.count_nonzero(lines) - np.count_nonzero(lines[1:] & lines[:-1])
    return 2 * int(num_runs)


def _keeps_its_place(cases: Sequence[LesionEvidence]) -> bool:
    centers = np.array([case.center for case in cases])
    # Many scattered lesions have a stable centre too, but only a pair's halves lie along one axis.
    positions = np.concatenate([case.positions for case in cases])
    volumes = np.concatenate([case.diameters_mm**3 for case in cases])
    spreads = np.sqrt(np.cov(positions.T, aweights=volumes, bias=True).diagonal())
    is_scattered = np.count_nonzero(spreads >= _MAX_SAME_PLACE_SPREAD) > 1
    return bool(centers.std(axis=0).max() < _MAX_SAME_PLACE_SPREAD and not is_scattered)
