"""Apply the checks that suit a kind of sample: shard by shard, and then to all shards together."""

import math
from dataclasses import dataclass, field
from typing import override

import numpy as np
import pandas as pd

from quorum.core.arrays import Array, BoolArray
from quorum.core.tables import Row
from quorum.data.samples import checks
from quorum.data.samples.alignment import judge_alignment
from quorum.data.samples.checks import DataCheck, MaskSizes
from quorum.data.samples.shards import SampleSet
from quorum.images.duplicates import PerceptualHash

# From a large set, some evenly spaced nodules are enough, and take less memory.
_MAX_ALIGNED_NODULES = 256
_MAX_ALIGNED_VOXELS = 1 << 26


@dataclass
class SampleChecker:
    """Checks what all samples have, which is enough for whole images with masks."""

    samples: SampleSet
    volume_rows: list[Row] = field(default_factory=list, init=False)
    image_hashes: dict[str, PerceptualHash] = field(default_factory=dict, init=False)

    def check_shard(self, shard: SampleSet, scope: str) -> list[DataCheck]:
        """Return the checks of one shard, which `scope` names."""
        contents = [checks.summarize_content(shard, index) for index in range(len(shard))]
        for content in contents:
            if content.perceptual_hash:
                self.image_hashes[content.sample_id] = content.perceptual_hash
        return checks.check_content(shard, scope, contents)

    def conclude(self, results: list[DataCheck]) -> list[DataCheck]:
        """Return the results so far, and those that need the samples of all shards."""
        return results


@dataclass
class ObjectChecker(SampleChecker):
    """Also counts the instances or boxes that merge or vanish."""

    structure_agreement: pd.DataFrame

    @override
    def conclude(self, results: list[DataCheck]) -> list[DataCheck]:
        return [*results, checks.check_objects(self.structure_agreement)]


class CubeChecker(SampleChecker):
    """Also checks that nodules are centred, keep their volumes, and lie under their masks."""

    @override
    def check_shard(self, shard: SampleSet, scope: str) -> list[DataCheck]:
        contents = []
        sizes = []
        # One loop for both calls, so that the second finds the sample's masks in HDF5's cache.
        for index in range(len(shard)):
            contents.append(checks.summarize_content(shard, index))
            sizes.append(checks.measure_masks(shard, index))
            self.volume_rows += _volume_rows(shard, index, sizes[index])
        return [
            *checks.check_content(shard, scope, contents),
            *checks.check_centers(shard, scope),
            *checks.check_nodules(shard, scope, contents, sizes),
        ]

    @override
    def conclude(self, results: list[DataCheck]) -> list[DataCheck]:
        if not self.volume_rows:
            return results
        volumes = pd.DataFrame(self.volume_rows)
        return [*results, *checks.check_volumes(volumes), *self._check_alignment()]

    def _check_alignment(self) -> list[DataCheck]:
        return judge_alignment(*read_some_cubes(self.samples))


def read_some_cubes(cubes: SampleSet) -> tuple[list[Array], list[BoolArray], list[Array]]:
    """Return the images, majority masks and coverages of evenly spaced cubes."""
    num_cubes = min(_MAX_ALIGNED_NODULES, _MAX_ALIGNED_VOXELS // math.prod(cubes.shape_vox))
    indices = np.unique(np.linspace(0, len(cubes) - 1, num_cubes).astype(int))
    images = [cubes.image(index)[0] for index in indices]
    masks = [cubes.consensus(index, "majority")[0] for index in indices]
    coverages = [cubes.coverage(index) for index in indices]
    return images, masks, coverages


def _volume_rows(cubes: SampleSet, index: int, size: MaskSizes) -> list[Row]:
    """Return a nodule's rows of the table `volumes`: one per reader, and one for their majority.

    Two readers have no majority. Their average is made anew on each grid, and so isn't resampled.
    """

    def row(subject: str, native_mm3: float, num_voxels: int) -> Row:
        return {
            "sample_id": cubes.sample_id[index],
            "diameter_mm": cubes.columns["diameter_mm"][index],
            "is_truncated": bool(cubes.columns["is_truncated"][index]),
            "data_kind": cubes.columns["data_kind"][index],
            "subject": subject,
            "volume_native_mm3": native_mm3,
            "volume_grid_mm3": num_voxels * cubes.spacing_mm**3,
        }

    readers_mm3 = cubes.columns["volume_native_mm3"][index]
    rows = [
        row(f"reader{reader + 1}", readers_mm3[reader], num_voxels)
        for reader, num_voxels in enumerate(size.readers_vox)
    ]
    if len(size.readers_vox) != 2:
        native_mm3 = cubes.columns["consensus_native_mm3"][index]
        rows.append(row("consensus", native_mm3, size.majority_vox))
    return rows
