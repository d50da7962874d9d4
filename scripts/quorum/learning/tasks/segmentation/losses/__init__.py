"""The terms of the segmentation loss, one plugin per module; see `quorum.config.losses`."""
