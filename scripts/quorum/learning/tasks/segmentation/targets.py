"""Training targets from the masks of several readers, computed in batches on the device.

In `readers`, (batch, z, y, x), bit k is set where reader k + 1 drew. In `present`, (batch,),
bit k says whether that reader labelled the structure at all.
"""

from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor

from quorum.agreement.voting import reader_indices
from quorum.config.training import Target
from quorum.images.geometry import Geometry
from quorum.images.shape_average import combine_pair
from quorum.learning.tasks.segmentation.softmax import LabelNeeds
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import LabelCrops, Store, majority_tables

_NUM_READER_HEADS = 4  # LIDC-IDRI's readers of each scan


class Targets(NamedTuple):
    """What a batch of one structure is trained towards."""

    values: Tensor
    """float32 (batch, heads, z, y, x), from 0 to 1."""
    has_reader: Tensor
    """float32 (batch, heads, 1, 1, 1): 0 if a head's readers didn't label the structure."""


def num_heads(target: Target, num_readers: int = 0) -> int:
    """Return how many output channels a target needs for each structure.

    `num_readers` is 0 for a data set that doesn't name its readers.
    """
    return (num_readers or _NUM_READER_HEADS) if target == "per_reader" else 1


def make_targets(
    target: Target,
    readers: Tensor,
    *,
    present: Tensor,
    sampled_reader: Tensor,
    num_readers: int = 0,
) -> Targets:
    """Return the targets of one structure.

    Args:
        target: Which to make; see `TrainingConfig.target`.
        readers: One bit per reader who drew the voxel: (batch, z, y, x). For `consensus`, whether
            the voxel is inside.
        present: One bit per reader whom the sample has: (batch,).
        sampled_reader: For `random_reader`, each sample's reader at this visit, from 0: (batch,).
        num_readers: For `per_reader`, as in `num_heads`.
    """
    if target == "per_reader":
        return _per_reader_targets(readers, present, num_heads(target, num_readers))
    is_labelled = present != 0
    if target == "consensus":
        values = readers[:, None].float()
    elif target == "random_reader":
        values = reader_mask(readers, sampled_reader)
        is_labelled = present >> sampled_reader.to(present.device) & 1
    else:
        # The target `soft`: the share of the readers who drew each voxel.
        num_present = count_bits(present).clamp(min=1)[:, None, None, None]
        values = count_bits(readers).div_(num_present)[:, None]
    return Targets(values, is_labelled.float()[:, None, None, None, None])


def label_needs(store: Store, run: RunSpec) -> LabelNeeds:
    """Return what the softmax's labels need for any batch of a store's samples."""
    target = run.settings.target
    drawn_by = store.drawn_by
    is_consensus = target == "consensus"
    tables = store.consensus_tables(run.consensus) if is_consensus else store.columns["label_table"]
    num_labels = tables.count_nonzero(-1)
    if target == "soft":
        # Where the readers disagree, the background has a share too.
        num_labels += ((tables != 0) & (tables != drawn_by[:, None])).any(-1)

    has_reader = drawn_by != 0
    if target == "random_reader":
        has_reader = drawn_by == store.columns["reader_bits"][:, None]
    elif target == "per_reader":
        has_reader = count_bits(drawn_by) == num_heads(target, run.num_readers)
    return LabelNeeds(max(int(num_labels.max()), 1), has_unlabelled=not has_reader.all())


def majority_mask(labels: LabelCrops, present: Tensor) -> Tensor:
    """Return 1 where at least half of a cube's readers drew: float32 (batch, 1, z, y, x).

    Two readers are combined by `combine_pair`, as in the default consensus.

    Args:
        labels: The cubes' masks.
        present: One bit per reader whom the sample has: (batch,).
    """
    masks = labels.look_up(majority_tables(labels.table, present)).float()
    for row, bits in enumerate(present.tolist()):
        if bits.bit_count() == 2:
            readers = labels.table[row, :, 0].numpy()[labels.values[row].cpu().numpy()]
            pair = np.stack([readers >> reader & 1 for reader in reader_indices(bits)]) > 0
            # A cube's voxels are isotropic, so their size doesn't matter.
            geometry = Geometry.regular(readers.shape, (1.0, 1.0, 1.0))
            inside, _ = combine_pair(pair, geometry, np.ones(readers.shape, bool))
            masks[row, 0] = torch.from_numpy(inside).to(masks.device)
    return masks


def reader_mask(readers: Tensor, reader: Tensor) -> Tensor:
    """Return the mask of one reader of each sample: float32 (batch, 1, z, y, x).

    Args:
        readers: One bit per reader who drew the voxel: (batch, z, y, x).
        reader: Which bit to take, from 0: (batch,).
    """
    shifts = reader[:, None, None, None].to(readers.device, readers.dtype)
    return (torch.bitwise_right_shift(readers, shifts) & 1)[:, None].float()


def count_bits(readers: Tensor) -> Tensor:
    """Return the number of set bits in each integer: float32, of the same shape."""
    # A lookup table, with the count for each value that a byte can have.
    counts = torch.tensor([float(byte.bit_count()) for byte in range(256)], device=readers.device)
    values = readers.reshape(-1)
    total = counts.index_select(0, (values & 255).int())
    for shift in range(8, 8 * readers.element_size(), 8):
        total += counts.index_select(0, (values >> shift & 255).int())
    return total.view(readers.shape)


def _per_reader_targets(readers: Tensor, present: Tensor, num_readers: int) -> Targets:
    """Return each reader's mask as a head of its own; the arguments are `make_targets`'."""
    heads = torch.arange(num_readers, device=readers.device)
    masks = [reader_mask(readers, head.expand(len(readers))) for head in heads]
    has_reader = (present[:, None] >> heads & 1).float()
    return Targets(torch.cat(masks, 1), has_reader[:, :, None, None, None])
