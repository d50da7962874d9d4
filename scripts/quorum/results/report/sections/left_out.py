"""Ablation of inputs: a network without its image, and without each clinical column."""

from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section


@SECTIONS.register
class InputAblation(Section):
    """Which inputs matter."""

    title = "Images with clinical data"
    pages = {"models": 27}
    required_tables = ("left_out",)

    def build(self) -> Content | None:
        """Return each measure, averaged over the runs, with each input left out in turn."""
        if self.tables["left_out"].empty:
            return None
        groups = self.tables["left_out"].groupby(["experiment", "measure", "left_out"], sort=False)
        rows = groups["value"].agg(["mean", "min", "max", "size"]).reset_index()
        return Content(tables=[self.table("left-out", rows)])
