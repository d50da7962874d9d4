"""Training targets from several readers, computed in batches on the device."""

import torch

HALF = 0.5


def num_heads(target: str) -> int:
    """Return how many output channels a target needs."""
    return 4 if target == "per_reader" else 1


def make_target(name: str, readers, staple, present, drawn):
    """Return the targets, float32 (batch, heads, z, y, x), and which heads have a reader.

    `name` is `majority` (at least half of the readers), `staple` (probability), `soft` (fraction of
    readers), `reader1` (only the first), `random_reader` (`drawn` for this visit) or `per_reader`
    (one head each). Bit k of `readers` (batch, z, y, x) is reader k + 1; that of `present` (batch,)
    says whether there is one.
    """
    ones = torch.ones((len(readers), 1, 1, 1, 1), device=readers.device)
    if name == "staple":
        return staple[:, None].float(), ones
    if name == "reader1":
        return (readers & 1)[:, None].float(), ones
    if name == "random_reader":
        return reader_bits(readers, drawn)[:, None].float(), ones
    if name == "per_reader":
        heads = torch.arange(num_heads(name), device=readers.device)
        bits = torch.stack([reader_bits(readers, head.expand(len(readers))) for head in heads], 1)
        has_reader = (present[:, None] >> heads & 1).float()
        return bits.float(), has_reader[:, :, None, None, None]
    counts, total = count_bits(readers), count_bits(present)[:, None, None, None]
    if name == "majority":
        # ASSUME: half of the readers is a majority (2 of 4), as in quorum.samples.consensus.
        return counts.ge_(HALF * total)[:, None], ones
    return counts.div_(total)[:, None], ones


def majority_outline(store, masks: dict):
    """Return the majority's outline in crops of all samples of a store: (batch, 1, z, y, x)."""
    readers = masks["readers"][:, 0]
    present = store.columns["reader_bits"].to(readers.device)
    return make_target("majority", readers, None, present, None)[0]


def reader_bits(readers, which):
    """Return the mask of reader `which` (batch,) for each sample: uint8 (batch, z, y, x)."""
    return torch.bitwise_right_shift(readers, which[:, None, None, None].to(torch.uint8)) & 1


def count_bits(readers):
    """Return how many readers outlined each voxel: float32, the shape of `readers`."""
    counts = torch.tensor([float(byte.bit_count()) for byte in range(256)], device=readers.device)
    return counts.index_select(0, readers.reshape(-1).int()).view(readers.shape)
