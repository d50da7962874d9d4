"""The page of predictions, with the most doubtful first."""

import bisect
import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from markupsafe import Markup

from quorum.core.errors import DropReason
from quorum.folders.cases import Case
from quorum.folders.preview.planes import Outline, central_slices, contour_classes, draw_planes
from quorum.folders.reading import CaseImage
from quorum.images.legend import Legend, Structure
from quorum.images.mask import Mask
from quorum.pages.templating import open_templates, read_style
from quorum.results.prediction.new_images.ensembles import Ensemble, is_for_nodules
from quorum.results.prediction.new_images.results import CasePredictions, CaseResult, lowest

_TEMPLATES = Path(__file__).parent / "templates"


class ReviewPage:
    """Keeps the cases in the order in which to check them, with pictures of the first ones."""

    def __init__(self, contour_names: Sequence[str], max_pictured: int) -> None:
        self.cases: list[CaseResult] = []
        self._legend = Legend(structures=tuple(map(Structure, contour_names)))
        self._max_pictured = max_pictured

    def add(self, name: str, results: CasePredictions) -> None:
        """Add an image with its predictions."""
        remarks = [remark for one in results.predictions for remark in one.remarks]
        case = CaseResult(name, lowest(one.agreement for one in results.predictions), remarks)
        rank = bisect.bisect(self.cases, _review_order(case), key=_review_order)
        if rank < self._max_pictured:
            case = case._replace(pictures=results.draw())
        self.cases.insert(rank, case)
        if len(self.cases) > self._max_pictured:
            self.cases[self._max_pictured] = self.cases[self._max_pictured]._replace(pictures=())

    def render(
        self,
        ensembles: Sequence[Ensemble],
        excluded: Mapping[str, DropReason],
        *,
        verdicts: Mapping[str, str],
        files: Sequence[str],
    ) -> str:
        """Return the page as HTML. `verdicts` say how well each experiment's ranking worked."""
        template = open_templates(_TEMPLATES, is_html=True).get_template("index.html.j2")
        return template.render(
            style=read_style() + read_style("gallery.css"),
            ensembles=ensembles,
            cases=self.cases,
            verdicts=verdicts,
            files=files,
            has_nodules=is_for_nodules(ensembles[0].models[0]),
            excluded=excluded,
            classes=contour_classes(self._legend),
            is_ranked=any(case.expected_quality is not None for case in self.cases),
            is_3d=any(len(case.pictures) > 1 for case in self.cases),
        )


def draw_contours(
    case: Case,
    image: CaseImage,
    contours: Mapping[str, Callable[[], Mask]],
    all_names: Sequence[str],
) -> list[Markup]:
    """Return an image's planes with some of the page's contours."""
    center = central_slices((get_mask() for get_mask in contours.values()), image.geometry)
    outlines = (
        Outline(name, f"{name}, predicted", get_mask().to_array())
        for name, get_mask in contours.items()
    )
    legend = Legend(case.legend.channels, tuple(map(Structure, all_names)))
    return draw_planes(replace(case, legend=legend), image.values, image.geometry, outlines, center)


def _review_order(case: CaseResult) -> tuple[float, str]:
    return math.inf if case.expected_quality is None else case.expected_quality, case.name
