"""Where in the lungs there may be nodules and masses."""
