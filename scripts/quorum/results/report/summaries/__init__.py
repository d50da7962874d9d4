"""Each task's main result, one per module. `quorum.results.report.summary` has their interface."""
