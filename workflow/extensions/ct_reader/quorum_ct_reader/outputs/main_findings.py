"""The short table of findings, for one scan or several patients."""

import pandas as pd

from quorum.core.table_schemas import column_names

_DECIMALS = {
    "probability": 2,
    "diameter_mm": 1,
    "long_axis_mm": 1,
    "short_axis_mm": 1,
    "solid_diameter_mm": 1,
    "volume_mm3": 0,
}


def main_columns(details: pd.DataFrame) -> pd.DataFrame:
    """Return the table `main_findings` of the findings' details, rounded to what is known."""
    main = details[column_names("main_findings")].round(_DECIMALS)
    centers = main["center_lps_mm"].map(lambda center: [round(mm, 1) for mm in center])
    return main.assign(center_lps_mm=centers)
