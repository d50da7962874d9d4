"""The fingerprint of a data set: what the planner knows of its training cases."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from itertools import combinations, cycle
from statistics import fmean
from typing import TYPE_CHECKING, NamedTuple, TypeAlias

import numpy as np
from pydantic import Field

from quorum.config.types import Axis, Shape, Spacing, Windows, list_windows
from quorum.core.arrays import BoolArray, FloatArray
from quorum.core.settings import Settings
from quorum.images.cores import have_contact, is_in_core
from quorum.images.label_map import LabelMap
from quorum.images.legend import (
    EIGHT_BIT,
    RELATIVE,
    UNNAMED_STRUCTURE,
    Channel,
    ObjectKind,
    Plane,
    are_colours,
    labels_per_structure,
)
from quorum.images.lesions import (
    equivalent_diameter_mm,
    find_lesions,
    split_components,
)
from quorum.images.mask import Mask
from quorum.images.orientation import AXIAL
from quorum.images.settings import MIN_LESION_MM
from quorum.images.sparse_masks import SparseMasks

if TYPE_CHECKING:
    # It imports pandas and h5py, which planning from a fingerprint doesn't need.
    from quorum.data.samples.shards import SampleSet

Triple: TypeAlias = tuple[float, float, float]
"""Values along z, y and x."""


EIGHT_BIT_WINDOW = (0.0, 255.0)

# ASSUME: a lesion with this diameter survives resampling, wherever it lies between the voxels.
MIN_LESION_DIAMETER_VOX = 2.5
# ASSUME: it takes this many cases with a structure, and as many without, to learn when it is
# absent (choice).
MIN_CASES_OF_EACH_KIND = 5

# The masks of this many cases give stable medians, and are read in seconds.
_MAX_MEASURED_CASES = 40
# ASSUME: this many fully labelled cases describe a structure better than sparse ones (choice).
_MIN_FULLY_LABELLED_CASES = 3
# A structure counts as connected if its largest component has this share of its voxels.
_MIN_SHARE_OF_LARGEST = 0.95
# ASSUME: an organ is connected in nearly all of at least 10 cases, is at least a tenth as
# thick as it is long, and moves by at most a tenth of a slice from case to case. Across the
# slices it may move more, since scans begin and end at different levels.
_MIN_ORGAN_CASES = 10
_MIN_CONNECTED_SHARE = 0.95
_MIN_ORGAN_COMPACTNESS = 0.1
_MAX_ORGAN_SPREAD = 0.1
# ASSUME: the halves of a pair differ by less than this in width, and are further apart than they
# are wide (choice).
_MAX_PAIR_WIDTH_RATIO = 1.5
# ASSUME: closer halves are a pair if their boxes are mirror images in most cases: of similar size
# along each axis, level with each other, and overlapping by at most a fifth (choice).
_MAX_MIRRORED_SIDE_RATIO = 1.25
_MIN_MIRRORED_COSINE = 0.95
_MAX_MIRRORED_OVERLAP = 0.2
_MIN_SEVERAL_LESIONS = 1.5
# ASSUME: in a grey image that is stored as RGB, JPEG and a few coloured marks move the channels
# apart by less than this, on average (choice).
_MIN_CHROMA = 5
# ASSUME: in a dark image, such as one of fluorescence, a pixel's brightest channel is below this
# on average, so that the augmentation for other stains would often turn it black (choice).
_MIN_BRIGHTNESS = 100
_LARGE_IMAGE_PERCENTILE = 90
_DECIMALS = 4


class LesionFingerprint(Settings):
    """The lesions of one structure, each of which counts alike."""

    num_per_case: float
    """Their mean number, in the cases that have the structure."""
    small_diameter_mm: float
    """Lower quartile of their equivalent diameters [mm]."""


class StructureFingerprint(Settings):
    """One structure, over the cases that have it."""

    name: str
    num_cases: int
    """Number of measured cases that have it."""
    extent_mm: Triple
    """Median size of its bounding box [mm]."""
    thickness_mm: Triple
    """Median length of a straight path through it, along each axis [mm]."""
    share_in_one_piece: float
    """Share of the cases in which it is one connected component."""
    offset: Triple
    """Mean position of its centroid: 0 in the image's middle, -0.5 and 0.5 at its ends."""
    offset_spread: Triple
    """Standard deviation of that position."""
    lesions: LesionFingerprint | None = None
    """None for an organ or vessels."""

    @property
    def is_connected(self) -> bool:
        """Whether it is one connected component in nearly all cases, and isn't a lesion.

        The next patient may have a second lesion, even if no training case has.
        """
        return not self.lesions and self.share_in_one_piece >= _MIN_CONNECTED_SHARE

    @property
    def looks_like_organ(self) -> bool:
        """Whether it is compact, has a stable position, and is connected.

        That holds neither for lesions, which can be anywhere, nor for vessels.
        """
        compactness = np.divide(self.thickness_mm, self.extent_mm).min()
        return bool(
            self.is_connected
            and compactness >= _MIN_ORGAN_COMPACTNESS
            and max(self.offset_spread[1:]) <= _MAX_ORGAN_SPREAD
        )

    @property
    def is_single_organ(self) -> bool:
        """Whether it `looks_like_organ` in enough cases to rely on that."""
        return self.num_cases >= _MIN_ORGAN_CASES and self.looks_like_organ


class Fingerprint(Settings):
    """The training cases of a data set, on the samples' grid. Triples are along z, y and x."""

    num_cases: int
    num_fully_drawn_patients: int | None = None
    """Number of patients with masks that aren't sparse; None if no whole image has a mask."""
    has_sparse_masks: bool = False
    """Whether hardly any case is fully labelled, so that `structures` come from sparse masks."""
    has_reader_pairs: bool = False
    """Whether most cases with several readers have two, who have no majority."""
    spacing_mm: Spacing
    median_vox: Shape
    """Median size of the images."""
    large_vox: Shape
    """The size that nine of ten images don't exceed."""
    largest_vox: Shape
    """Size of the largest image, held-out or not, which training must be able to read."""
    window: Windows
    """Each channel's range that holds every structure, by its median over the images."""
    median_intensities: dict[str, tuple[float, ...]] = Field(default_factory=dict)
    """Each structure's median intensity in each channel, by its median over the images."""
    num_channels: int = 1
    channels: tuple[Channel, ...] = ()
    """Their names and units."""
    is_bright_colour: bool = False
    """Whether the channels are red, green and blue, and most images are neither grey nor dark."""
    is_scaled_per_image: bool = False
    """Whether the intensities have no unit, as in MR, and were scaled in each image."""
    has_same_contrast: bool = False
    """Whether the images have targets, from which they differ only in fine detail."""
    are_cubes: bool = False
    """Whether the samples are cut out around nodules, and so aren't whole images."""
    common_lesion_vox: Shape | None = None
    """In cubes from a folder: the size that nine of ten lesions don't exceed."""
    largest_lesion_vox: Shape | None = None
    """The size that none of them exceeds."""
    mixes_planes: bool = False
    """Whether many images have their slices in another plane than the others."""
    left_right_axes: tuple[Axis, ...] = ("x",)
    """The axis that is closest to the patient's left and right; with mixed planes, each one's."""
    left_right_pair: tuple[str, str] | None = None
    """Two structures of similar size on either side of the patient, such as the kidneys."""
    num_structures: int = 1
    may_be_lesion: bool = False
    """Whether whole images have only one structure, and nobody stated that it is an organ."""
    has_exclusive_labels: bool = True
    """Whether no reader put a voxel into two structures."""
    structures: tuple[StructureFingerprint, ...] = ()
    """Those that the measured cases have."""
    has_absent_structures: bool = False
    """Whether at least `MIN_CASES_OF_EACH_KIND` cases lack a structure that as many have."""
    object_kind: ObjectKind | None = None
    """If readers marked objects one by one. The structures are then their classes."""

    @property
    def num_labels(self) -> int:
        """How many labels a segmenter learns: one per structure, or two per class of objects."""
        return self.num_structures * labels_per_structure(self.object_kind)

    @property
    def is_2d(self) -> bool:
        """Whether all images have a single slice."""
        return self.largest_vox[0] == 1

    @property
    def has_several_lesions(self) -> bool:
        """Whether a case with any lesion of a structure usually has more than one.

        What the planner does for such lesions was only tried on plain masks, and not on objects.
        """
        counts = (each.lesions.num_per_case for each in self.structures if each.lesions)
        return not self.object_kind and max(counts, default=0) >= _MIN_SEVERAL_LESIONS

    def by_scale(self) -> list[Fingerprint]:
        """Return it once for each channel, as if that were alone, unless they share one scale."""
        is_shared = are_colours(self.channels) or self.window == EIGHT_BIT_WINDOW
        if is_shared or len(self.channels) < 2:
            return [self]
        windows = list_windows(self.window)
        return [
            self.replace(
                window=EIGHT_BIT_WINDOW if channel.unit == EIGHT_BIT else window,
                channels=(channel,),
                is_scaled_per_image=channel.unit == RELATIVE,
            )
            for channel, window in zip(self.channels, cycle(windows))
        ]


class _Measurement(NamedTuple):
    """One reader's mask of a structure in one case; see `StructureFingerprint`."""

    extent_mm: FloatArray
    thickness_mm: FloatArray
    is_connected: bool
    offset: FloatArray
    lesion_diameters_mm: list[float]


def extract_fingerprint(samples: SampleSet, indices: Sequence[int], window: Windows) -> Fingerprint:
    """Return the fingerprint of some samples.

    Args:
        samples: All samples of a study.
        indices: Those that may be trained on; at least one.
        window: Their lowest and highest typical intensity, in each channel.
    """
    sizes_vox = samples.size_vox[list(indices)]
    units = {channel.unit for channel in samples.legend.channels}
    planes = samples.legend.planes or (AXIAL,)
    num_readers = samples.num_readers[list(indices)]
    of_images = Fingerprint(
        num_cases=len(indices),
        has_reader_pairs=bool(np.sum(num_readers == 2) > np.sum(num_readers > 2)),
        spacing_mm=samples.spacing_zyx_mm,
        median_vox=np.ceil(np.median(sizes_vox, axis=0)).tolist(),
        large_vox=np.ceil(np.percentile(sizes_vox, _LARGE_IMAGE_PERCENTILE, axis=0)).tolist(),
        largest_vox=samples.shape_vox,
        window=window,
        median_intensities=_median_intensities(samples, indices),
        num_channels=samples.arrays["image"][0],
        channels=samples.channels,
        is_bright_colour=_is_bright_colour(samples, indices),
        is_scaled_per_image=units == {RELATIVE},
        has_same_contrast=bool(np.any(samples.columns.get("is_same_contrast", False))),
        mixes_planes=len(planes) > 1,
        left_right_axes=tuple(sorted({_left_right_axis(plane) for plane in planes})),
        num_structures=max(len(samples.structures), 1),
        has_exclusive_labels=samples.has_exclusive_labels,
    )
    with_masks = _with_structures if samples.is_whole else _with_lesion_sizes
    return with_masks(of_images, samples, indices)


def has_both_kinds(samples: SampleSet, indices: list[int]) -> BoolArray:
    """Return whether enough of some samples have each structure, and lack it: (structure,)."""
    num_present = samples.is_present[indices].sum(axis=0)
    num_absent = samples.is_absent[indices].sum(axis=0)
    are_enough: BoolArray = np.minimum(num_present, num_absent) >= MIN_CASES_OF_EACH_KIND
    return are_enough


def _median_intensities(samples: SampleSet, indices: Sequence[int]) -> dict[str, tuple[float, ...]]:
    medians = defaultdict(list)
    for index in spread_out([index for index in indices if samples.num_readers[index]]):
        image = samples.image(index)
        for name, mask in zip(samples.structures, samples.label_map(index).masks(), strict=True):
            if mask.num_voxels:
                medians[name].append(
                    [np.median(channel[mask.box][mask.inside]) for channel in image]
                )
    return {name: tuple(np.median(rows, axis=0).tolist()) for name, rows in medians.items()}


def _is_bright_colour(samples: SampleSet, indices: Sequence[int]) -> bool:
    if not are_colours(samples.channels):
        return False
    images = map(samples.image, spread_out(indices))
    means = [(np.ptp(image, axis=0).mean(), image.max(axis=0).mean()) for image in images]
    chroma, brightness = np.median(means, axis=0)
    return bool(chroma >= _MIN_CHROMA and brightness >= _MIN_BRIGHTNESS)


def _with_lesion_sizes(data: Fingerprint, cubes: SampleSet, indices: Sequence[int]) -> Fingerprint:
    if not cubes.legend.lesions:
        return data.replace(are_cubes=True)
    lesions_vox = [Mask.of(cubes.label_map(index).values > 0).inside.shape for index in indices]
    sizes: FloatArray = np.percentile(lesions_vox, [_LARGE_IMAGE_PERCENTILE, 100], axis=0)
    common_vox, largest_vox = np.ceil(sizes).tolist()
    return data.replace(
        are_cubes=True, common_lesion_vox=common_vox, largest_lesion_vox=largest_vox
    )


def _with_structures(data: Fingerprint, images: SampleSet, indices: Sequence[int]) -> Fingerprint:
    legend = images.legend
    segmented = [index for index in indices if images.num_readers[index]]
    fully_labelled = [index for index in segmented if not images.is_sparse[index]]
    measured = fully_labelled if len(fully_labelled) >= _MIN_FULLY_LABELLED_CASES else segmented
    masks = (
        (_completed_masks(images, index), images.spacing_zyx_mm) for index in spread_out(measured)
    )
    labelled_patients = set(images.patient_id[fully_labelled])
    object_kind = legend.object_kind
    return data.replace(
        num_fully_drawn_patients=len(labelled_patients) if segmented else None,
        has_sparse_masks=bool(images.is_sparse[measured].any()),
        left_right_pair=_find_left_right_pair(images, segmented),
        may_be_lesion=len(images.structures) == 1 and not legend.is_stated_organ,
        structures=measure_structures(masks, images.structures, legend.lesions, object_kind),
        has_absent_structures=bool(segmented and has_both_kinds(images, segmented).any()),
        object_kind=object_kind,
    )


def _left_right_axis(plane: Plane) -> Axis:
    axes: tuple[Axis, ...] = ("z", "y", "x")
    return axes[int(np.abs(plane)[:, 0].argmax())]


def spread_out[CaseT](cases: Sequence[CaseT], limit: int = _MAX_MEASURED_CASES) -> list[CaseT]:
    """Return at most `limit` cases, evenly spread from the first to the last."""
    positions = np.linspace(0, len(cases) - 1, min(len(cases), limit)).astype(int)
    return [cases[position] for position in positions]


def measure_structures(
    cases: Iterable[tuple[LabelMap, Sequence[float]]],
    names: Sequence[str],
    lesions: Collection[str] = (),
    object_kind: ObjectKind | None = None,
) -> tuple[StructureFingerprint, ...]:
    """Return the fingerprint of each structure that any case has, by its first reader's masks.

    Args:
        cases: Each case's masks, with their spacing along z, y and x [mm].
        names: The structures of the label maps; empty for a single one without a name.
        lesions: Those of the names that are lesions.
        object_kind: If there is one, the masks are those of `paint_instances`.
    """
    measurements: dict[str, list[_Measurement]] = {
        name: [] for name in names or [UNNAMED_STRUCTURE]
    }
    for label_map, spacing_mm in cases:
        needs_cores = bool(object_kind) and have_contact(label_map)
        for structure, name in enumerate(measurements):
            reader_bits = int(np.bitwise_or.reduce(label_map.table[:, structure]))
            # The table of objects also has rows for the classes that an image lacks.
            if label_map.counts @ (label_map.table[:, structure] > 0):
                first_reader = (reader_bits & -reader_bits).bit_length() - 1
                mask = label_map.mask(structure, first_reader)
                measured = _measure(mask, np.array(spacing_mm))
                if object_kind:
                    is_core = mask.inside & is_in_core(label_map.values[mask.box])
                    cores = replace(mask, inside=is_core) if needs_cores else mask
                    measured = _with_objects(measured, mask, cores, np.array(spacing_mm))
                measurements[name].append(measured)
    return tuple(
        _summarize(name, rows, is_lesion=name in lesions)
        for name, rows in measurements.items()
        if rows
    )


def _find_left_right_pair(samples: SampleSet, indices: Sequence[int]) -> tuple[str, str] | None:
    """Return the first two structures that may differ only in their laterality."""
    if not indices:
        return None
    spacing_mm = np.array(samples.spacing_zyx_mm)
    # `widths_mm` and `left_mm` are (case, structure). A width is that of a cube, or of a square.
    is_long = np.greater(samples.shape_vox, 1)
    sizes = samples.columns["structure_vox"][indices] * spacing_mm[is_long].prod()
    widths_mm = sizes ** (1 / is_long.sum())
    boxes_mm = samples.columns["structure_box"][indices] * np.tile(spacing_mm, 2)
    leftwards = samples.direction[indices, 2::-1]
    left_mm = np.einsum("csa,ca->cs", (boxes_mm[..., :3] + boxes_mm[..., 3:]) / 2, leftwards)
    for pair in map(list, combinations(range(widths_mm.shape[1]), 2)):
        has_both = widths_mm[:, pair].all(axis=1)
        if not has_both.any():
            continue
        narrow_mm, wide_mm = sorted(np.median(widths_mm[has_both][:, pair], axis=0))
        apart_mm = abs(np.median(np.diff(left_mm[has_both][:, pair])))
        if wide_mm >= _MAX_PAIR_WIDTH_RATIO * narrow_mm:
            continue
        if apart_mm > wide_mm or _are_mirrored(boxes_mm[has_both][:, pair], leftwards[has_both]):
            return samples.structures[pair[0]], samples.structures[pair[1]]
    return None


def _are_mirrored(boxes_mm: FloatArray, leftwards: FloatArray) -> bool:
    """Return whether two structures lie like the brain's hemispheres, unlike the heart's chambers.

    Args:
        boxes_mm: Their boxes (case, 2, 6), as z0 y0 x0 z1 y1 x1.
        leftwards: The unit vector (case, zyx) towards the patient's left.
    """
    sides_mm = boxes_mm[..., 3:] - boxes_mm[..., :3]
    centres_mm = boxes_mm[..., :3] + sides_mm / 2
    offset_mm = centres_mm[:, 1] - centres_mm[:, 0]
    left_mm = (offset_mm * leftwards).sum(axis=1)
    # The same structure has to be on the left in those cases.
    apart_mm = left_mm * np.sign(np.median(left_mm))
    width_mm = np.linalg.norm(sides_mm.mean(axis=1) * leftwards, axis=1)
    are_alike = (sides_mm.max(axis=1) < _MAX_MIRRORED_SIDE_RATIO * sides_mm.min(axis=1)).all(axis=1)
    are_level = apart_mm > _MIN_MIRRORED_COSINE * np.linalg.norm(offset_mm, axis=1)
    are_apart = apart_mm > (1 - _MAX_MIRRORED_OVERLAP) * width_mm
    return bool((are_alike & are_level & are_apart).mean() > 0.5)


def _completed_masks(samples: SampleSet, index: int) -> LabelMap:
    """Return a sample's masks. Sparse ones are completed, or they would seem thin and broken."""
    label_map = samples.label_map(index)
    if not samples.is_sparse[index] or samples.legend.object_kind:
        return label_map
    return SparseMasks(label_map, samples.coverage(index) == 0).completed(samples.spacing_zyx_mm)


def _measure(mask: Mask, spacing_mm: FloatArray) -> _Measurement:
    lesions, specks = find_lesions(mask, spacing_mm)
    largest = (lesions or specks)[0]
    diameters_mm = [equivalent_diameter_mm(lesion, spacing_mm) for lesion in lesions]
    return _Measurement(
        extent_mm=mask.inside.shape * spacing_mm,
        thickness_mm=_thickness_vox(mask) * spacing_mm,
        is_connected=largest.num_voxels >= _MIN_SHARE_OF_LARGEST * mask.num_voxels,
        offset=(mask.center_vox + 0.5) / mask.shape - 0.5,
        lesion_diameters_mm=diameters_mm,
    )


def _with_objects(
    measured: _Measurement, union: Mask, cores: Mask, spacing_mm: FloatArray
) -> _Measurement:
    """Return the measurement of a class with the sizes that must survive resampling.

    Those are its cores' and borders', however small. An object that needs no border is all core.
    """
    parts = [part for part in (cores, union.without(cores)) if part.num_voxels]
    return measured._replace(
        thickness_mm=np.min([_thickness_vox(part) for part in parts], axis=0) * spacing_mm,
        lesion_diameters_mm=[
            equivalent_diameter_mm(core, spacing_mm) for core in split_components(cores)
        ],
    )


def _thickness_vox(mask: Mask) -> FloatArray:
    """Return the mean length of a straight path through a mask, along z, y and x."""
    num_runs = [_count_runs(mask.inside, axis) for axis in range(3)]
    return np.array([mask.num_voxels / count for count in num_runs])


def _count_runs(inside: BoolArray, axis: int) -> int:
    """Return how often the lines of voxels along an axis enter a mask."""
    crossings = np.diff(inside, axis=axis, prepend=False, append=False)
    return int(np.count_nonzero(crossings)) // 2


def _summarize(name: str, rows: Sequence[_Measurement], *, is_lesion: bool) -> StructureFingerprint:
    offsets = np.array([row.offset for row in rows])
    return StructureFingerprint(
        name=name,
        num_cases=len(rows),
        extent_mm=_rounded(np.median([row.extent_mm for row in rows], axis=0)),
        thickness_mm=_rounded(np.median([row.thickness_mm for row in rows], axis=0)),
        share_in_one_piece=round(fmean(row.is_connected for row in rows), _DECIMALS),
        offset=_rounded(offsets.mean(axis=0)),
        offset_spread=_rounded(offsets.std(axis=0)),
        lesions=_summarize_lesions(rows) if is_lesion else None,
    )


def _summarize_lesions(rows: Sequence[_Measurement]) -> LesionFingerprint:
    diameters_mm = [diameter_mm for row in rows for diameter_mm in row.lesion_diameters_mm]
    small_mm = np.percentile(diameters_mm or [MIN_LESION_MM], 25)
    return LesionFingerprint(
        num_per_case=round(len(diameters_mm) / len(rows), _DECIMALS),
        small_diameter_mm=round(float(small_mm), _DECIMALS),
    )


def _rounded(values: FloatArray) -> Triple:
    """Round to significant digits, so that the last bits of a sum never change a plan."""
    z, y, x = (float(f"{value:.{_DECIMALS}g}") for value in values)
    return z, y, x
