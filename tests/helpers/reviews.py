"""Do what a user does in a review folder: edit the exported masks, and fill in the table."""

import nrrd
import pandas as pd


def edit_mask(path, change) -> None:
    """Save a `.seg.nrrd` file again, with `change(labels)` of its labels (z, y, x)."""
    labels, header = nrrd.read(str(path), index_order="C")
    nrrd.write(str(path), change(labels).astype(labels.dtype), header, index_order="C")


def read_rows(folder) -> pd.DataFrame:
    return pd.read_csv(folder / "decisions.csv", dtype=str, keep_default_na=False)


def decide(folder, case: str, decision: str, reader: str = "") -> None:
    """Fill in the last row of a case and reader."""
    rows = read_rows(folder)
    line = rows.index[(rows["case"] == case) & (rows["reader"] == reader)][-1]
    rows.loc[line, "decision"] = decision
    rows.to_csv(folder / "decisions.csv", index=False)
