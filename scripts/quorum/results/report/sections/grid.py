"""How the images were resampled to a common grid."""

from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section


@SECTIONS.register
class CommonGrid(Section):
    """The grid of all samples."""

    title = "How the images were prepared"
    pages = {"data": 15}
    required_tables = ("grid",)

    def build(self) -> Content:
        """Return each property of the grid, with its reason."""
        grid = self.tables["grid"]
        texts = [", ".join(f"{value:.4g}" for value in values) for values in grid["values"]]
        return Content(tables=[self.table("grid", grid.assign(values=texts))])
