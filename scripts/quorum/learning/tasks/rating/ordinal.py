"""The targets and the loss for ratings, in the encoding of `chest.ordinal`."""

import torch
from torch import Tensor
from torch.nn.functional import binary_cross_entropy_with_logits

from quorum.chest.ordinal import ROW_OF_STEP, STEPS

_LEVEL_OF_STEP = torch.tensor([level for _, level in STEPS])


def shares_over(ratings: Tensor) -> Tensor:
    """Return the share of the readers whose rating exceeds each level in `STEPS`: (n, steps).

    It is nan where no reader gave the rating.

    Args:
        ratings: (n, 9, readers), with nan for what is missing.
    """
    rating_of_step = ratings[:, ROW_OF_STEP.tolist()]
    is_over = (rating_of_step > _LEVEL_OF_STEP[:, None]).float()
    return is_over.masked_fill(rating_of_step.isnan(), torch.nan).nanmean(2)


def ordinal_loss(logits: Tensor, shares: Tensor) -> Tensor:
    """Return the mean binary cross-entropy over those of the `STEPS` that readers rated.

    Both arguments are (n, steps).
    """
    is_rated = shares.isfinite()
    return binary_cross_entropy_with_logits(logits[is_rated], shares[is_rated])
