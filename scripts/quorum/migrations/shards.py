"""Shards. Releases 1.0 to 2.1 wrote version 5, which lacks some of what whole images have today.

- `is_lost` is computed from the original masks.
- 1.0 has no `is_sparse`, and took all masks for complete.
- 1.0 and 1.1 kept no original masks, so the resampled ones are all there is to score against.

Cubes of version 5 have a further array, `staple`. It can still be read, but no step uses it.
"""

import json
from collections.abc import Mapping
from typing import Any

import h5py
import numpy as np

from quorum.core.arrays import Array, BoolArray
from quorum.core.formats import VERSION_KEY
from quorum.core.hdf5 import checked_dataset, checked_member

_NATIVE_MASKS = "native_masks"


def migrate_columns(shard: h5py.File, columns: Mapping[str, Array]) -> dict[str, Array]:
    """Return today's columns of a shard, given those that it stores.

    Raises:
        KeyError, ValueError: If the shard is damaged.
    """
    if not _is_version_5(shard) or "structures" not in shard.attrs:
        return dict(columns)
    sizes_vox = columns["structure_vox"]
    is_sparse = np.zeros(len(sizes_vox), bool)
    return {"is_sparse": is_sparse, **columns, "is_lost": _find_lost(shard, sizes_vox == 0)}


def may_lack_native_masks(shard: h5py.File) -> bool:
    """Return whether a shard of whole images can be complete without the original masks."""
    return _is_version_5(shard)


def attributes_in_3_1(attributes: Mapping[str, Any]) -> dict[str, Any]:
    """Return a shard's attributes as release 3.1 would have written them for the same samples."""
    former = {**attributes, VERSION_KEY: min(attributes[VERSION_KEY], 6)}
    if "legend" in former:
        legend = json.loads(former["legend"])
        legend.pop("registers_channels", None)
        former["legend"] = json.dumps(legend)
    return former


def _is_version_5(shard: h5py.File) -> bool:
    return bool(shard.attrs.get(VERSION_KEY) == 5)


def _find_lost(shard: h5py.File, is_empty: BoolArray) -> BoolArray:
    """Return which empty structures have voxels in the original masks: (sample, structure)."""
    is_lost = np.zeros_like(is_empty)
    if shard.get(_NATIVE_MASKS, getlink=True) is None:
        return is_lost
    groups = checked_member(shard, _NATIVE_MASKS, h5py.Group)
    for row in np.flatnonzero(is_empty.any(axis=1)):
        if groups.get(str(row), getlink=True) is None:
            continue
        group = checked_member(groups, str(row), h5py.Group)
        is_drawn = checked_dataset(group, "label_table")[()] > 0
        # The table rules out most samples, whose large masks then needn't be read.
        if (is_empty[row] & is_drawn.any(axis=0)).any():
            values = np.unique(checked_dataset(group, "label_map")[()])
            is_used = np.isin(np.arange(len(is_drawn)), values)
            is_lost[row] = is_empty[row] & is_drawn[is_used].any(axis=0)
    return is_lost
