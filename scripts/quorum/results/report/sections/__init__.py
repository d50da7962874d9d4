"""The sections of the report, one per module. `quorum.results.report.section` has their interface."""
