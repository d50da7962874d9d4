"""The voxel sizes that a network for chest CTs can have."""

# ASSUME: networks for CT have voxels in this range (choice); a smaller one would show them a single
# value.
MIN_SPACING_MM = 0.1
MAX_SPACING_MM = 10.0
