"""The first page's pictures of generated nodules."""

from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section
from quorum_generation.report.strips import draw_strips, pictures_by_caption, shown_nodules


@SECTIONS.register
class GeneratedExamples(Section):
    """The main generator's first nodules, beside the real ones that they replace."""

    title = "Generated nodules"
    pages = {"index": 11}
    required_tables = ("generated_nodules",)

    def build(self) -> Content:
        """Return the two rows of pictures."""
        nodules = self.inputs.ordered("generated_nodules")
        experiment = self.inputs.main_experiment(nodules["experiment"])
        images = pictures_by_caption(shown_nodules(nodules[nodules["experiment"] == experiment]))
        return Content(values={"strips": draw_strips(self.inputs, experiment, images)})
