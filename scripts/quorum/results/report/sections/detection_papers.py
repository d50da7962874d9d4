"""Published detectors of lung nodules, with what is known of their protocols."""

from quorum.config.published import PUBLISHED, PublishedDetections
from quorum.metrics.froc import FALSE_POSITIVE_RATES
from quorum.pages import charts
from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section
from quorum.results.report.summaries.detection import draw_froc


@SECTIONS.register
class PublishedDetectors(Section):
    """The file config/published/detection.yaml."""

    title = "Published detectors on LUNA16"
    pages = {"papers": 11}
    required_tables = ("detection_froc",)
    depends_on_images = False

    def build(self) -> Content:
        """Return the published FROC curves and mean sensitivities."""
        papers = PublishedDetections.read(PUBLISHED / "detection.yaml").rows
        curves = [
            charts.Line(paper.method, FALSE_POSITIVE_RATES, paper.sensitivities)
            for paper in papers
            if paper.sensitivities
        ]
        return Content(
            tables=[self.table("detection-papers", [paper.to_dict() for paper in papers])],
            figures=[draw_froc("froc-papers", "Nodules found, by false positives", curves)],
        )
