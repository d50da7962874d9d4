"""The numbers that a study takes from masks: counts, sizes and intensities.

`measuring` turns one image's masks into rows of measurements.csv, for `quorum compare`, `evaluate`
and `predict`. The other modules only see that table: `quantities` arranges it, `reliability`
estimates the ICC and each bias, `groups` the differences between groups of cases, and `charts` and
`display` show these.
"""

from typing import Literal, TypeAlias

MEASUREMENTS = "measurements"
"""The name of the table, and of its schema."""

SourceType: TypeAlias = Literal["reader", "consensus", "model"]
