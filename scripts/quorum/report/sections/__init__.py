"""The sections of the report, one per module. `quorum.report.section` has their interface."""
