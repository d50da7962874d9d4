"""The segmented structures, and the agreement between their readers."""

import pandas as pd

from quorum.agreement.summarizing import estimate_mean
from quorum.core.facts import joined
from quorum.pages.formatting import Record
from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section

_MAX_NAMES_IN_GIST = 5


@SECTIONS.register
class Structures(Section):
    """The readers' masks of a data set of whole images."""

    title = "Segmented structures"
    pages = {"readers": 20}
    required_tables = ("structure_agreement",)

    def build(self) -> Content | None:
        """Return the readers' agreement by structure."""
        masks = self.tables["structure_agreement"]
        if masks.empty:
            return None
        if self.terms.object_kind:
            has_readers = masks["num_readers"].max() > 1
            return Content(title="Several readers") if has_readers else None
        groups = masks.groupby("structure", sort=False)
        rows = [_describe(self.inputs.structure_label(name), group) for name, group in groups]
        gist = joined((row["structure"] for row in rows), _MAX_NAMES_IN_GIST)
        # A study with one reader has no page on readers.
        pages = self.pages if masks["num_readers"].max() > 1 else {"data": 12}
        return Content(gist, [self.table("structures", rows)], pages=pages)


def _describe(structure: str, masks: pd.DataFrame) -> Record:
    """Return how many samples have a structure, and how well its readers agree."""
    union_mm3 = masks["volume_any_mm3"]
    row: Record = {
        "structure": structure,
        "num_samples": len(masks),
        "num_empty": int((union_mm3 == 0).sum()),
    }
    # The Dice between two readers, and that between one reader and the others.
    for comparison in ("pairs", "others"):
        dice = estimate_mean(masks, f"{comparison}_dice")
        row[comparison] = dice.value
        row[f"{comparison}_low"] = dice.low
        row[f"{comparison}_high"] = dice.high
    if (masks["num_readers"] > 1).any():
        # The volume that all readers segmented, as a share of that which any of them did.
        row["share_all"] = float((masks["volume_all_mm3"] / union_mm3.where(union_mm3 > 0)).mean())
    return row
