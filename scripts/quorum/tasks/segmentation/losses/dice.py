"""1 - Dice, mean over non-empty samples and heads; squared denominator."""

from quorum.tasks.segmentation.losses import mean_of_present

SOURCE = "Milletari 2016, V-Net (arXiv 1606.04797), equation in section 3"
SMOOTH = 1e-5


def loss(logits, target, counts):
    """Return the loss."""
    # As MONAI's DiceLoss, whose import would take longer than many a short training.
    share, target = logits.sigmoid().flatten(2), target.flatten(2)
    both, total = (share * target).sum(2), (share**2).sum(2) + (target**2).sum(2)
    return mean_of_present(1 - (2 * both + SMOOTH) / (total + SMOOTH), counts)
