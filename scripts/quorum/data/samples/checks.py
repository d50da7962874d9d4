"""Data checks on samples. Each function returns rows of the table `checks`, passed or not."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Literal, NamedTuple, TypeAlias

import numpy as np
import pandas as pd

from quorum.agreement.voting import majority_of_bits
from quorum.cases.shortcut_baseline import ShortcutBaseline
from quorum.core.arrays import FloatArray
from quorum.core.logs import LOG
from quorum.data.samples.round_trip import describe_losses, object_losses
from quorum.data.samples.sample import listed_id
from quorum.data.samples.shards import SampleSet
from quorum.images.duplicates import (
    PerceptualHash,
    central_slices,
    find_duplicates,
    perceptual_hash,
)
from quorum.images.legend import COLOURS

NoduleSize: TypeAlias = Literal["large", "small"]

SMALL_DIAMETER_MM = 8.0
# Limits on the signed and the absolute error of a volume on the grid, as measured for 897 nodules
# with four readers (tests/images/test_resampling.py).
MAX_SIGNED_BIAS: dict[NoduleSize, float] = {"large": 0.01, "small": 0.02}
MAX_ABSOLUTE_BIAS: dict[NoduleSize, float] = {"large": 0.03}

_READERS_KEPT = "readers kept"
_CONSENSUS_KEPT = "consensus kept"
_SIGNED_BIAS = "volume, signed bias"
_ABSOLUTE_BIAS = "volume, absolute"
OF_LOSSES = (_READERS_KEPT, _CONSENSUS_KEPT, _SIGNED_BIAS, _ABSOLUTE_BIAS)
"""The checks that fail if the cubes' voxels are too coarse for the masks."""

SHORTCUT_AUROC = "shortcut baseline, AUROC"
SHORTCUT_ACCURACY = "shortcut baseline, accuracy"
ALL_SHARDS = "all"
"""The scope of a check that isn't of a single shard."""

# ASSUME: a single nodule's error has a standard deviation of at most 5 % (measured: 3.5 % for the
# consensus of nodules up to 8 mm), so means over fewer than 100 get 3 more standard errors.
_VOLUME_ERROR_SD = 0.05
_MANY_NODULES = 100
_EXTRA_STANDARD_ERRORS = 3
# ASSUME: below -1500 HU nothing was measured (air is -1000, noise reaches -1300).
_MIN_HU = -1500
# Higher values were clipped to fit into an int16.
_MAX_HU = 32766
# Cut-outs contain exactly the readers' voxels. On the grid, a mask can extend half a voxel further.
_MAX_UNCOVERED_SHARE = 0.02
_MAX_OFF_CENTER_MM = 1e-3
_MAX_NAMED = 5
_MAX_NAMED_DUPLICATES = 50


class DataCheck(NamedTuple):
    """A row of the table `checks`."""

    check: str
    scope: str
    is_passed: bool
    value: float | None
    limit: float | None
    detail: str


@dataclass(frozen=True)
class ContentSummary:
    """What the checks need of any sample's arrays."""

    sample_id: str
    has_unknown_readers: bool
    """Whether a voxel has the bit of a reader that the sample doesn't have."""
    num_segmented_vox: int
    num_uncovered_vox: int
    """Segmented voxels without image data."""
    min_intensity: float
    max_intensity: float
    blank_channels: tuple[str, ...]
    """The names of the channels that are constant. A pure colour is no fault."""
    perceptual_hash: PerceptualHash | None = None
    """Only whole, real images have one."""


@dataclass(frozen=True)
class MaskSizes:
    """The number of voxels in each mask of a nodule's cube."""

    readers_vox: list[int]
    majority_vox: int


def summarize_content(samples: SampleSet, index: int) -> ContentSummary:
    """Read a sample's arrays, and return their counts and ranges."""
    masks = samples.label_map(index)
    num_structures = np.count_nonzero(masks.table, axis=1)  # of the voxels with each value
    is_covered = samples.coverage(index) > 0
    image = intensities = samples.image(index)
    is_real_image = samples.is_whole and samples.data_kind == "scan"
    if not is_covered.all():
        intensities = intensities[:, is_covered]
    return ContentSummary(
        sample_id=samples.sample_id[index],
        has_unknown_readers=bool((masks.table & ~samples.reader_bits[index]).any()),
        num_segmented_vox=int(masks.counts @ num_structures),
        num_uncovered_vox=int(num_structures[masks.values[~is_covered]].sum()),
        min_intensity=float(intensities.min()) if intensities.size else 0,
        max_intensity=float(intensities.max()) if intensities.size else 0,
        blank_channels=tuple(
            channel.name
            for channel, values in zip(samples.legend.channels, intensities, strict=False)
            if channel.name not in COLOURS and values.size and values.min() == values.max()
        ),
        perceptual_hash=perceptual_hash(image[:, central_slices(image.shape[1])])
        if is_real_image
        else None,
    )


def measure_masks(cubes: SampleSet, index: int) -> MaskSizes:
    """Read a nodule's masks, and return their sizes."""
    readers = cubes.readers(index)[0]
    num_readers = int(cubes.num_readers[index])
    return MaskSizes(
        readers_vox=[int((readers >> reader & 1).sum()) for reader in range(num_readers)],
        majority_vox=int(majority_of_bits(readers, num_readers).sum()),
    )


def check_patients(splits: pd.DataFrame, listed: pd.DataFrame) -> list[DataCheck]:
    """Check that every patient of the table `listed_samples` is in exactly one part of `splits`."""
    num_parts = splits.groupby("patient_id")["part"].nunique()
    in_several = sorted(num_parts.index[num_parts > 1])
    in_none = sorted(set(listed["patient_id"]) - set(splits["patient_id"]))
    return [
        _expect_none(
            "patients in one part", ALL_SHARDS, in_several, "patients in two parts of the split"
        ),
        _expect_none(
            "patients in the split", ALL_SHARDS, in_none, "patients of the cohort in no part"
        ),
    ]


def role_warning(text: str) -> DataCheck:
    """Report a sign that files have the wrong role. The user gave the roles, so the run goes on."""
    return DataCheck("roles of the files", ALL_SHARDS, True, None, None, f"warning: {text}")


def shortcut_checks(baseline: ShortcutBaseline) -> list[DataCheck]:
    """Report how well the labels can be predicted without anatomy. There is no limit."""
    values = {SHORTCUT_AUROC: baseline.auroc, SHORTCUT_ACCURACY: baseline.accuracy}
    return [
        DataCheck(name, baseline.name, True, value, None, baseline.warning)
        for name, value in values.items()
        if value is not None
    ]


def duplicates_in_several_parts(
    image_hashes: Mapping[str, PerceptualHash], part_of: Mapping[str, str]
) -> list[tuple[str, ...]]:
    """Return the groups of duplicates that span parts of the split. All names are samples' IDs."""
    groups = find_duplicates(image_hashes)
    return [group for group in groups if len({part_of.get(name) for name in group}) > 1]


def check_duplicates(
    groups: Sequence[Sequence[str]], part_of: Mapping[str, str], *, are_kept: bool
) -> DataCheck:
    """Report the `duplicates_in_several_parts`, and what becomes of them. There is no limit."""
    leaks = [
        " = ".join(f"{name} ({part_of.get(name)})" for name in group[:_MAX_NAMED])
        for group in groups
    ]
    detail = "no image is in two parts of the split"
    if leaks:
        effect = (
            "As your settings ask, they are trained on, so the scores may be too high"
            if are_kept
            else "A model isn't trained on patients with a duplicate of an image that scores it"
        )
        LOG.warning(
            "warning: some images have duplicates in another part of the split (another fold, or "
            "the test set). %s. Groups of duplicates: %d, such as %s",
            *(effect, len(leaks), leaks[0]),
        )
        detail = f"{effect}: {'; '.join(leaks[:_MAX_NAMED_DUPLICATES])}"
    return DataCheck(
        "duplicates in several parts", ALL_SHARDS, True, float(len(leaks)), None, detail
    )


def check_objects(masks: pd.DataFrame) -> DataCheck:
    """Report how many objects merge or vanish in `structure_agreement`. There is no limit."""
    _, num_merged, num_vanished = object_losses(masks).sum()
    num_lost = float(num_merged + num_vanished)
    return DataCheck("objects lost", ALL_SHARDS, True, num_lost, None, describe_losses(masks))


def check_classes(splits: pd.DataFrame, listed: pd.DataFrame) -> list[DataCheck]:
    """Check that at least two classes occur in more than one part of the split.

    A class in only one part can't be both learned and scored. If there is only one class, it is
    enough that this one does.
    """
    num_parts = listed.merge(splits, on="patient_id").groupby("class")["part"].nunique()
    num_usable = int((num_parts > 1).sum())
    num_needed = min(2, len(num_parts))
    detail = "all classes"
    if rare_classes := sorted(num_parts.index[num_parts < 2]):
        names = ", ".join(rare_classes[:_MAX_NAMED])
        detail = f"can't be learned and scored, in only one part: {names}"
    is_passed = num_usable >= num_needed
    name = "classes in several parts"
    return [DataCheck(name, ALL_SHARDS, is_passed, num_usable, num_needed, detail)]


def check_counts(
    listed: pd.DataFrame, sample_ids: Collection[str], dropped: pd.DataFrame
) -> list[DataCheck]:
    """Check that every listed sample is either in a shard or dropped for a reason, once.

    A listed scan may have become one sample per nodule (see `nodule_id`). These then count for it.

    Args:
        listed: Table `listed_samples`.
        sample_ids: The samples in the shards.
        dropped: Table `dropped_samples`.
    """
    listed_ids = set(listed["sample_id"])
    outcomes = Counter([*sample_ids, *dropped["sample_id"]])
    accounted_for = {listed_id(sample_id, listed_ids) for sample_id in outcomes}
    vanished = sorted(listed_ids - accounted_for)
    appeared = sorted(accounted_for - listed_ids)
    repeated = sorted(sample_id for sample_id, count in outcomes.items() if count > 1)

    reason_counts = dropped["reason"].value_counts().sort_index()
    reasons = ", ".join(f"{count} {reason}" for reason, count in reason_counts.items())
    num_usable = float(len(sample_ids))
    return [
        _expect_none(
            "no missing samples",
            ALL_SHARDS,
            vanished,
            "selected, but neither in a shard nor dropped",
        ),
        _expect_none(
            "no unexpected samples",
            ALL_SHARDS,
            appeared,
            "in a shard or dropped, but never selected",
        ),
        _expect_none(
            "no repeated samples", ALL_SHARDS, repeated, "more than once among shards and dropped"
        ),
        DataCheck(
            "usable samples",
            ALL_SHARDS,
            num_usable > 0,
            num_usable,
            1.0,
            reasons or "none dropped",
        ),
    ]


def check_content(
    samples: SampleSet, scope: str, contents: Sequence[ContentSummary]
) -> list[DataCheck]:
    """Check that a shard's masks, images and positions are complete, whatever they show."""
    with_unknown_readers = [
        content.sample_id for content in contents if content.has_unknown_readers
    ]
    # Written so that nan, which is neither below nor above anything, counts as blank.
    blank = [
        content.sample_id
        for content in contents
        if not content.min_intensity < content.max_intensity
    ]
    geometries = np.hstack([samples.origin_lps_mm, samples.direction])
    without_position = list(samples.sample_id[~np.isfinite(geometries).all(axis=1)])

    num_segmented = sum(content.num_segmented_vox for content in contents)
    uncovered_share = sum(content.num_uncovered_vox for content in contents) / max(num_segmented, 1)
    return [
        _expect_none(
            "readers counted",
            scope,
            with_unknown_readers,
            "bits of readers that the sample doesn't have",
        ),
        _expect_none(
            "image not blank", scope, blank, "no covered voxel, constant, or not a number"
        ),
        *_report_blank_channels(scope, contents),
        _expect_none("geometry finite", scope, without_position, "no position"),
        DataCheck(
            f"{samples.legend.object_kind or 'masks'} covered",
            scope,
            uncovered_share <= _MAX_UNCOVERED_SHARE,
            uncovered_share,
            _MAX_UNCOVERED_SHARE,
            "share of the readers' voxels without image data",
        ),
    ]


def check_centers(cubes: SampleSet, scope: str) -> list[DataCheck]:
    """Check that each cube is centred on its nodule, with axes towards +z, +y, +x."""
    half_extent_xyz_mm = (np.array(cubes.shape_vox[::-1]) - 1) / 2 * cubes.spacing_mm
    directions = cubes.direction.reshape(-1, 3, 3)
    centers_lps_mm = cubes.origin_lps_mm + directions @ half_extent_xyz_mm
    off_center_mm = np.abs(centers_lps_mm - cubes.columns["center_lps_mm"]).max(axis=1)
    # The diagonal has the cosine between each of a cube's axes and the patient's axis of the same
    # name. At 0.5 or less, they are at least 60 degrees apart.
    is_rotated = (directions.diagonal(axis1=1, axis2=2) <= 0.5).any(axis=1)
    offenders = list(cubes.sample_id[(off_center_mm > _MAX_OFF_CENTER_MM) | is_rotated])
    return [_expect_none("centred", scope, offenders, "not centred, or an axis reversed")]


def check_nodules(
    cubes: SampleSet, scope: str, contents: Sequence[ContentSummary], sizes: Sequence[MaskSizes]
) -> list[DataCheck]:
    """Check that the readers' and majority's masks survived resampling, and HU are in range."""
    lost_reader = []
    lost_majority = []
    for index, size in enumerate(sizes):
        had_volume = cubes.columns["volume_native_mm3"][index][: len(size.readers_vox)] > 0
        has_vanished = had_volume & (np.array(size.readers_vox) == 0)
        if has_vanished.any() and not cubes.columns["is_truncated"][index]:
            lost_reader.append(cubes.sample_id[index])
        if size.majority_vox == 0 and cubes.columns["consensus_native_mm3"][index] > 0:
            lost_majority.append(cubes.sample_id[index])
    out_of_range = [
        content.sample_id
        for content in contents
        if content.min_intensity < _MIN_HU or content.max_intensity > _MAX_HU
    ]
    return [
        _expect_none(_READERS_KEPT, scope, lost_reader, "a reader's mask vanished on the grid"),
        _expect_none(
            _CONSENSUS_KEPT, scope, lost_majority, "the majority's mask vanished on the grid"
        ),
        _expect_none(
            "range of HU", scope, out_of_range, f"covered voxels outside {_MIN_HU} to {_MAX_HU} HU"
        ),
    ]


def check_volumes(volumes: pd.DataFrame) -> list[DataCheck]:
    """Check that the masks of the table `volumes` keep their volume, by reader and by size.

    Nodules that are larger than their cube are only counted.
    """
    checks = []
    comparable = volumes[~volumes["is_truncated"] & (volumes["volume_native_mm3"] > 0)]
    for subject, rows in comparable.groupby("subject", sort=True):
        errors = (rows["volume_grid_mm3"] / rows["volume_native_mm3"] - 1).to_numpy(float)
        is_small = rows["diameter_mm"].to_numpy(float) <= SMALL_DIAMETER_MM
        if not is_small.all():
            checks += bias_checks(f"{subject}, large", "large", errors[~is_small])
        if is_small.any():
            checks += bias_checks(f"{subject}, small", "small", errors[is_small])

    num_truncated = volumes.loc[volumes["is_truncated"], "sample_id"].nunique()
    detail = "larger than the cube: kept and marked, but not checked for volume"
    checks.append(
        DataCheck("cubes truncated", ALL_SHARDS, True, float(num_truncated), None, detail)
    )
    return checks


def bias_checks(scope: str, size: NoduleSize, errors: FloatArray) -> list[DataCheck]:
    """Check the mean of some nodules' relative errors of volume, signed and absolute.

    `errors` has each nodule's volume on the grid over its native volume, minus 1: (nodules,). The
    mean of few nodules varies more by chance, so its limits are wider. The absolute error is only
    checked for sizes that have a limit for it.
    """
    allowance = 0.0
    if len(errors) < _MANY_NODULES:
        allowance = _EXTRA_STANDARD_ERRORS * _VOLUME_ERROR_SD / np.sqrt(len(errors))

    def check_mean(name: str, values: FloatArray, limit: float, formula: str) -> DataCheck:
        mean = float(values.mean())
        detail = f"mean over {len(values)} cubes of {formula}"
        return DataCheck(
            name, scope, abs(mean) <= limit + allowance, mean, limit + allowance, detail
        )

    formula = "grid / native volume - 1"
    checks = [check_mean(_SIGNED_BIAS, errors, MAX_SIGNED_BIAS[size], formula)]
    if size in MAX_ABSOLUTE_BIAS:
        limit = MAX_ABSOLUTE_BIAS[size]
        checks.append(check_mean(_ABSOLUTE_BIAS, np.abs(errors), limit, f"|{formula}|"))
    return checks


def _report_blank_channels(scope: str, contents: Sequence[ContentSummary]) -> list[DataCheck]:
    """Warn of blank channels. The run goes on, since they may stand for missing sequences."""
    blank = [f"{name} of {each.sample_id}" for each in contents for name in each.blank_channels]
    if not blank:
        return []
    warning = (
        f"warning: some images have a blank channel (blank channels: {len(blank)}, such as "
        f"{', '.join(blank[:_MAX_NAMED])}). The run goes on, because such a channel is taken to "
        "be optional"
    )
    LOG.warning("%s", warning)
    return [DataCheck("blank channels", scope, True, float(len(blank)), None, warning)]


def _expect_none(check: str, scope: str, offenders: Sequence[str], meaning: str) -> DataCheck:
    """Return a check that passes if there is no offender. Otherwise it names the first ones."""
    detail = meaning
    if offenders:
        detail += ": " + ", ".join(map(str, offenders[:_MAX_NAMED]))
    if len(offenders) > _MAX_NAMED:
        detail += f" and {len(offenders) - _MAX_NAMED} more"
    return DataCheck(check, scope, not offenders, float(len(offenders)), 0.0, detail)
