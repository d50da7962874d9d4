"""Each task's main result, one per module. `quorum.report.summary` has their interface."""
