"""Published results on the study's data set, with what is known of their protocols."""

from quorum.config.published import PUBLISHED, PublishedScores, read_published_file
from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section


@SECTIONS.register
class Papers(Section):
    """The scores in config/published."""

    title = "Published results"
    pages = {"papers": 10}
    depends_on_images = False

    def build(self) -> Content | None:
        """Return the results as a table; None if there are none, or if nothing was trained."""
        rows = []
        for file in map(read_published_file, sorted(PUBLISHED.glob("*.yaml"))):
            if isinstance(file, PublishedScores) and self._is_about_the_study(file):
                rows += [score.to_dict() | {"topic": file.topic} for score in file.rows]
        if not rows or not self.inputs.experiments:
            return None
        return Content(tables=[self.table("papers", rows)])

    def _is_about_the_study(self, file: PublishedScores) -> bool:
        source = self.inputs.study.source
        return source.kind in file.data_sets if file.data_sets else source.is_lidc_nodules
