"""Analysis plans. Up to release 3.3, the bundled one had edges for the readers' ratings."""

FORMER_RATING_EDGES = {
    "texture": (2, 3, 4, 5),
    "subtlety": (2, 3, 4, 5),
    "spiculation": (2, 3, 4, 5),
    "malignancy": (3, 3.5),
}
"""They are part of that plan's digest, so a study that has used its test set keeps them."""
