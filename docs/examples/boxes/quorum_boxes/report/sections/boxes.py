"""How bright the network finds each box."""

from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section


@SECTIONS.register
class Boxes(Section):
    """The scores of the task `brightness`."""

    title = "Boxes"
    pages = {"models": 5}
    required_tables = ("brightness_scores",)

    def build(self) -> Content:
        """Return their table, and a number for the template `boxes.html.j2`."""
        scores = self.tables["brightness_scores"]
        return Content(tables=[self.table("boxes", scores)], values={"num_boxes": len(scores)})
