"""The fifth-reader test of models that were trained elsewhere."""

from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section


@SECTIONS.register
class ExternalTest(Section):
    """The results of the rule score_external_model."""

    title = "External test"
    pages = {"models": 45}
    required_tables = ("benchmark_verdict", "benchmark_summary")
    is_folded = False

    def build(self) -> Content:
        """Return every model's endpoints with their verdict, and all measures."""
        verdicts = self.tables["benchmark_verdict"]
        reasons = verdicts.dropna(subset="no_verdict_reason").set_index("experiment")
        return Content(
            tables=[
                self.table("external-test", verdicts),
                self.table("external-measures", self.tables["benchmark_summary"]),
            ],
            values={"no_verdict_reasons": reasons["no_verdict_reason"].to_dict()},
        )
