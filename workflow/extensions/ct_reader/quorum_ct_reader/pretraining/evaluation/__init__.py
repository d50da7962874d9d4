"""The figures on the card of the pretrained models, as `quorum read` would measure them."""
