"""Say how two readers' masks were combined: by their average or, where that breaks, their union."""

import pandas as pd

from quorum.pages.formatting import format_count

AVERAGE = "shape"
UNION = "union"
"""With `AVERAGE`, the values of the column `pair_consensus`."""


def describe_pairs(masks: pd.DataFrame) -> str:
    """Return sentences on how two readers' masks were combined; "" if there are none.

    Args:
        masks: A row for each case and structure, with the columns `structure` and `pair_consensus`.
    """
    pairs = masks.dropna(subset="pair_consensus")
    if pairs.empty:
        return ""
    averaged = "The consensus of two readers is their shape-based average"
    counts = pairs["pair_consensus"].eq(UNION).groupby(pairs["structure"]).agg(["sum", "size"])
    united = [
        f"{structure} in {num_unions} of {format_count(num_cases, 'case')}"
        for structure, num_unions, num_cases in counts.itertuples()
        if num_unions
    ]
    if not united:
        return f"{averaged}, midway between their borders."
    return (
        f"{averaged}, unless that has more connected components than the readers drew. "
        f"Their union is then used, as for {', '.join(united)}."
    )
