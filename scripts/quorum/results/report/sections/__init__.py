"""The sections of the report, one per module. `report.section` has their interface."""
