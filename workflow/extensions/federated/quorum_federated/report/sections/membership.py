"""Membership inference: what a trained network leaks about its training patients."""

from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section


@SECTIONS.register
class MembershipInference(Section):
    """The results of the rule infer_membership."""

    title = "Privacy leakage: membership inference"
    pages = {"models": 57}
    required_tables = ("membership",)

    def build(self) -> Content:
        """Return how well each run's training samples can be told from others."""
        return Content(tables=[self.table("membership", self.inputs.ordered("membership"))])
