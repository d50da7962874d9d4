"""Samples as a PyTorch dataset, for your own training loop."""

from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import Any, Literal, TypeAlias

import numpy as np
import torch

from quorum.agreement.consensus import share_of_readers
from quorum.config.types import Consensus
from quorum.core.arrays import Array, paste
from quorum.core.errors import InputError
from quorum.data.samples.shards import open_shards

Item: TypeAlias = dict[str, Any]
"""A sample as the dictionary transforms of MONAI and TorchIO expect it."""


class SampleDataset(torch.utils.data.Dataset[Item]):
    """The samples of shards as dicts of tensors, ready for the transforms of MONAI and TorchIO.

    An item has `image` (float32, CT in HU), `label` and `coverage`, each (channel, z, y, x), and
    `sample_id` and `patient_id`.

    Each process opens the shards itself, so any `DataLoader` with workers and samplers works. For
    MONAI's random transforms, use `monai.data.DataLoader`, or all workers draw the same numbers.
    For TorchIO's, set `include=["image", "label"]`.

    Args:
        paths: One or several shards of the rule make_samples.
        target: What `label` holds. A mask, as in the setting `consensus`: `majority`, `staple`, a
            share of the readers such as 0.75, or one reader (`reader1`). Or `soft`, the share of
            the readers in each voxel. Or `readers`, all masks: bit k is reader k + 1.
        crop_vox: Crop to the middle of each sample, where a nodule is; along z, y, x. Without it,
            each sample has its own size.
        columns: Further values for each item, such as `diameter_mm`. See `samples.columns`.
        transform: Applied to each item.

    Attributes:
        samples: The opened shards. Use `samples.patient_id` to split by patient.

    Raises:
        InputError: If a shard can't be read, or the crop is larger than the samples.
    """

    def __init__(
        self,
        paths: str | Path | Iterable[str | Path],
        target: Consensus | Literal["soft", "readers"] = "majority",
        crop_vox: Sequence[int] | None = None,
        *,
        columns: Iterable[str] = (),
        transform: Callable[[Item], Item] | None = None,
    ) -> None:
        self.samples = open_shards(paths)
        self.target = target
        self.columns = tuple(columns)
        self.transform = transform

        self._crop_vox = None if crop_vox is None else np.array(crop_vox)
        crop = self._crop_vox
        if crop is not None and ((crop <= 0).any() or (crop > self.samples.shape_vox).any()):
            raise InputError(
                f"crop_vox is {tuple(crop.tolist())}",
                f"at most the samples' size, {self.samples.shape_vox} (z, y, x)",
                "choose a smaller crop",
            )

    def __len__(self) -> int:
        return len(self.samples)

    def __getitem__(self, index: int) -> Item:
        size = self.samples.size_vox[index]
        crop = size if self._crop_vox is None else self._crop_vox
        start = (size - crop) // 2
        image = self.samples.crop("image", index, start, start + crop)
        coverage = self.samples.crop("coverage", index, start, start + crop)
        whole_label = self._whole_label(index)
        label = paste(whole_label, [0, *-start], [len(whole_label), *crop])
        item: Item = {
            "image": torch.from_numpy(image.astype(np.float32)),
            "label": torch.from_numpy(label),
            "coverage": torch.from_numpy(coverage[None].astype(np.float32)),
        }
        for name in ("sample_id", "patient_id", *self.columns):
            item[name] = self.samples.columns[name][index]
        return self.transform(item) if self.transform else item

    def _whole_label(self, index: int) -> Array:
        """Return a sample's `target` before it is cropped: (structure, z, y, x)."""
        if self.target == "readers":
            return self.samples.readers(index)
        if self.target == "soft":
            num_readers = max(int(self.samples.num_readers[index]), 1)
            return share_of_readers(self.samples.readers(index), num_readers)
        return self.samples.consensus(index, self.target).astype(np.float32)
