"""What the planner chose, and why."""

from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section


@SECTIONS.register
class Plans(Section):
    """The recipe of each experiment that has a plan."""

    title = "How the training was planned"
    pages = {"training": 5}
    required_tables = ("plans",)
    optional_tables = ("grid",)

    def build(self) -> Content | None:
        """Return each choice with its reason, beginning with the resolution."""
        plans = self.tables["plans"]
        if plans.empty:
            return None
        rows = plans.to_dict("records")
        if "grid" in self.tables:
            spacing = self.tables["grid"].set_index("property").loc["spacing_mm"]
            settings = f"make_samples.spacing_mm: {list(spacing['values'])}"
            rows.insert(0, {"experiment": "all", "settings": settings, "why": spacing["why"]})
        return Content(tables=[self.table("plans", rows)])
