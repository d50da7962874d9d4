"""Short digests of a case's labels, by which a decision knows the labels that it was made for.

Users' tables keep them, so the same labels must give the same digest in every release.
"""

import hashlib
from collections.abc import Iterable

import numpy as np

from quorum.core.files import sha256_text
from quorum.images.mask import Mask

_NUM_DIGITS = 10


def masks_digest(masks: Iterable[tuple[str, Mask]]) -> str:
    """Return a digest of masks with their structures' names. Order and empty masks don't count."""
    return texts_digest(f"{name} {voxels_digest(mask)}" for name, mask in masks if mask.num_voxels)


def texts_digest(texts: Iterable[str]) -> str:
    """Return a digest of texts in any order, such as classes. No spreadsheet makes it a number."""
    return "m" + sha256_text("\n".join(sorted(texts)))[:_NUM_DIGITS]


def voxels_digest(mask: Mask) -> str:
    """Return a text that differs between any two masks on a grid."""
    tight = mask.tightened()
    box = [(int(side.start), int(side.stop)) for side in tight.box]
    return f"{box} {hashlib.sha256(np.packbits(tight.inside).tobytes()).hexdigest()}"
