"""Data checks on samples. Each returns one Check per scope, with the result and its value."""

from collections import Counter
from typing import NamedTuple

import numpy as np

from quorum.samples.consensus import MAJORITY_LEVEL, STAPLE_THRESHOLD, level_mask

SMALL_DIAMETER_MM = 8.0
# Limits on the signed and absolute volume error on the grid, by size, as measured for 897 nodules
# with four readers (tests/unit/test_resampling.py).
MAX_SIGNED_BIAS = {"large": 0.01, "small": 0.02}
MAX_ABSOLUTE_BIAS = {"large": 0.03}
# ASSUME: a single nodule's error has a standard deviation of at most 5 % (measured: 3.5 % for the
# consensus of nodules up to 8 mm), so means over fewer than 100 get 3 more standard errors.
BIAS_DEVIATION, MANY_NODULES = 0.05, 100
# ASSUME: below -1500 HU nothing was measured (air is -1000, noise reaches -1300).
MIN_HU, MAX_HU = -1500, 32766
# Cut-outs contain exactly the readers' voxels; on the grid, a mask can extend half a voxel further.
MAX_UNCOVERED_SHARE = 0.02
MAX_NAMED = 5


class Check(NamedTuple):
    """One row of the table checks."""

    check: str
    scope: str
    is_passed: bool
    value: float | None
    limit: float | None
    detail: str


def none_of(check: str, scope: str, offenders: list, meaning: str) -> Check:
    """Return a check that passes if the list of offenders is empty; it names the first ones."""
    named = ", ".join(str(name) for name in offenders[:MAX_NAMED])
    more = f" and {len(offenders) - MAX_NAMED} more" if len(offenders) > MAX_NAMED else ""
    detail = f"{meaning}: {named}{more}" if offenders else meaning
    return Check(check, scope, not offenders, float(len(offenders)), 0.0, detail)


def check_patients(splits, samples) -> list:
    """Return whether every patient of the samples is in exactly one part of the split."""
    counts = splits.groupby("patient_id")["part"].nunique()
    twice = sorted(counts.index[counts > 1])
    absent = sorted(set(samples["patient_id"]) - set(splits["patient_id"]))
    return [
        none_of("patients in one part", "all", twice, "patients in two parts of the split"),
        none_of("patients in the split", "all", absent, "patients of the cohort in no part"),
    ]


def check_classes(splits, samples) -> list:
    """Return whether two classes are in several parts, so that they can be learned and scored."""
    parts = samples.merge(splits, on="patient_id").groupby("class")["part"].nunique()
    rare = ", ".join(sorted(parts.index[parts < 2])[:MAX_NAMED])
    found, least = int((parts > 1).sum()), min(2, len(parts))
    detail = f"can't be learned and scored, in only one part: {rare}" if rare else "all classes"
    return [Check("classes in several parts", "all", found >= least, found, least, detail)]


def check_counts(selected, sample_ids, dropped) -> list:
    """Return whether every selected item is either in the shards or dropped for a reason."""
    wanted, out = set(selected["sample_id"]), [*sample_ids, *dropped["sample_id"]]
    twice = sorted(name for name, count in Counter(out).items() if count > 1)
    reasons = dropped["reason"].value_counts().sort_index()
    told = ", ".join(f"{count} {reason}" for reason, count in reasons.items()) or "none dropped"
    vanished, extra = sorted(wanted - set(out)), sorted(set(out) - wanted)
    return [
        none_of("none vanishes", "all", vanished, "selected, but neither in a shard nor dropped"),
        none_of("none appears", "all", extra, "in a shard or dropped, but never selected"),
        none_of("none twice", "all", twice, "more than once among shards and dropped"),
        Check("some are usable", "all", len(sample_ids) > 0, float(len(sample_ids)), 1.0, told),
    ]


def check_centres(cubes, scope: str) -> list:
    """Return whether each cube is centred on its nodule, with axes towards +z, +y, +x."""
    middle = (np.array(cubes.shape_vox[::-1]) - 1) / 2 * cubes.spacing_mm
    directions = cubes.direction.reshape(-1, 3, 3)
    centers = cubes.origin_lps_mm + directions @ middle
    off = np.abs(centers - cubes.center_lps_mm).max(axis=1) > 1e-3
    if len(cubes):
        off |= (np.einsum("nii->ni", directions) <= 0.5).any(axis=1)
    names = list(cubes.sample_id[off])
    return [none_of("centred", scope, names, "not centred, or an axis reversed")]


def measure_sample(samples, index: int) -> dict:
    """Return what the checks need to know about a sample: counts and ranges of its arrays."""
    readers, covered = samples.readers(index), samples.coverage(index) > 0
    inside = samples.image(index)[:, ... if covered.all() else covered]
    return {
        "stray_bits": int(np.count_nonzero(readers & ~samples.reader_bits[index])),
        "marked": int(np.count_nonzero(readers)),
        "uncovered": int(np.count_nonzero(readers * ~covered)),
        "low": inside.min() if inside.size else 0,
        "high": inside.max() if inside.size else 0,
    }


def measure_cube(cubes, index: int) -> dict:
    """Return what the checks need to know about a nodule: as for any sample, plus mask sizes."""
    readers, count = cubes.readers(index)[0], int(cubes.num_readers[index])
    return {
        **measure_sample(cubes, index),
        "voxels": [int((readers >> k & 1).sum()) for k in range(count)],
        "consensus": int(level_mask(readers, count, MAJORITY_LEVEL).sum()),
        "staple": int((cubes.array("staple", index) >= STAPLE_THRESHOLD).sum()),
    }


def check_content(samples, scope: str, measures: list) -> list:
    """Return whether a shard's masks and images are complete, whatever they show."""
    names = samples.sample_id
    pairs = list(zip(names, measures, strict=True))
    stray = [name for name, found in pairs if found["stray_bits"]]
    # nan compares as neither below nor above.
    blank = [name for name, found in pairs if not found["low"] < found["high"]]
    places = np.hstack([samples.origin_lps_mm, samples.direction])
    lost = list(names[~np.isfinite(places).all(axis=1)])
    marked, limit = sum(found["marked"] for found in measures), MAX_UNCOVERED_SHARE
    share = sum(found["uncovered"] for found in measures) / max(marked, 1)
    detail = "share of the readers' voxels without image data"
    return [
        none_of("readers counted", scope, stray, "bits of readers that the sample doesn't have"),
        none_of("image there", scope, blank, "no covered voxel, constant, or not a number"),
        none_of("geometry finite", scope, lost, "no position"),
        Check("masks covered", scope, share <= limit, share, limit, detail),
    ]


def check_nodules(cubes, scope: str, measures: list) -> list:
    """Return whether readers' masks and consensus survived resampling, and HU are in range."""
    lost, hollow, odd = [], [], []
    for index, found in enumerate(measures):
        name = cubes.sample_id[index]
        native = cubes.volume_native_mm3[index][: len(found["voxels"])]
        is_whole = not cubes.is_truncated[index]
        if any(not n and v > 0 and is_whole for n, v in zip(found["voxels"], native, strict=True)):
            lost.append(name)
        if not found["consensus"] and cubes.consensus_native_mm3[index] > 0:
            hollow.append(name)
        if found["low"] < MIN_HU or found["high"] > MAX_HU:
            odd.append(name)
    return [
        none_of("readers kept", scope, lost, "a reader's mask vanished on the grid"),
        none_of("consensus kept", scope, hollow, "the majority's mask vanished on the grid"),
        none_of("range of HU", scope, odd, f"covered voxels outside {MIN_HU} to {MAX_HU} HU"),
    ]


def check_volumes(volumes) -> list:
    """Return whether masks keep their volume, by reader and by size; truncated ones are counted."""
    checks = []
    whole = volumes[~volumes["is_truncated"] & (volumes["volume_native_mm3"] > 0)]
    for subject, rows in whole.groupby("subject", sort=True):
        bias = (rows["volume_grid_mm3"] / rows["volume_native_mm3"] - 1).to_numpy(float)
        is_small = rows["diameter_mm"].to_numpy(float) <= SMALL_DIAMETER_MM
        for size, chosen in (("large", bias[~is_small]), ("small", bias[is_small])):
            if len(chosen):
                checks += bias_checks(f"{subject}, {size}", size, chosen)
    truncated = volumes.loc[volumes["is_truncated"], "sample_id"].nunique()
    detail = "nodules larger than the cube: kept and marked, but not checked for volume"
    return [*checks, Check("nodules truncated", "all", True, float(truncated), None, detail)]


def bias_checks(scope: str, size: str, bias: np.ndarray) -> list:
    """Return the checks on a set of relative volume errors."""
    extra = 0.0 if len(bias) >= MANY_NODULES else 3 * BIAS_DEVIATION / np.sqrt(len(bias))
    checks, error = [], "grid / native volume - 1"
    for check, limits, value, what in (
        ("volume, signed bias", MAX_SIGNED_BIAS, float(bias.mean()), error),
        ("volume, absolute", MAX_ABSOLUTE_BIAS, float(np.abs(bias).mean()), f"|{error}|"),
    ):
        if size in limits:
            limit, detail = limits[size] + extra, f"mean over {len(bias)} nodules of {what}"
            checks.append(Check(check, scope, abs(value) <= limit, value, limit, detail))
    return checks


def check_staple(measures: list) -> list:
    """Return how often STAPLE's mask has the majority's size; reported without a limit."""
    sizes = [(found["staple"], found["consensus"]) for found in measures if found["consensus"]]
    if not sizes:
        return []
    same = float(np.mean([abs(staple / vote - 1) <= 0.1 for staple, vote in sizes]))
    detail = "share of nodules where STAPLE's mask has the majority's size within 10 %"
    return [Check("STAPLE like the vote", "all", True, same, None, detail)]
