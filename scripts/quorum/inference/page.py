"""The page of predictions, with the most uncertain first."""

import bisect
import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from markupsafe import Markup

from quorum.cases.case import FolderCase
from quorum.cases.planes import Outline, contour_colors, draw_planes
from quorum.cases.reading import CaseImage
from quorum.core.arrays import FloatArray
from quorum.core.errors import DropReason
from quorum.images.display import Display
from quorum.images.legend import Legend, Structure
from quorum.images.mask import Mask
from quorum.images.shareable import shareable
from quorum.inference.heat_maps import HOT_REGION
from quorum.inference.results import MAX_DROPPED_CLOSE_UPS, MAX_KEPT_CLOSE_UPS, CaseResult
from quorum.inference.structure_table import StructureTable
from quorum.inference.uncertainty import describe_uncertainty
from quorum.pages.formatting import format_count
from quorum.pages.page import Page
from quorum.pages.parts import (
    CasePicture,
    Gallery,
    OnlyPrivate,
    PageSection,
    Paragraph,
    Part,
    excluded_section,
    link_tables,
)
from quorum.pages.private_names import PrivateNames
from quorum.pages.templating import render_texts

NO_DETECTION = "this model segments a lesion at each point that it is given, but doesn't detect any"

_TEXTS = Path(__file__).parent / "templates" / "texts.html.j2"


class ShownEnsemble(NamedTuple):
    """What the page says of an ensemble."""

    name: str
    title: str
    """That of its network, such as `2D U-Net`."""
    kind: str
    """What it predicts, such as `masks`."""
    num_runs: int
    ranking: str
    """How well the agreement of its runs has ranked a test set, in words."""
    scale: str = ""
    """From `ModelDescription.describe_scale`."""
    is_for_nodules: bool = False
    """Whether the CT reader applies it."""
    needs_points: bool = False
    heat_maps: str = ""
    """What its heat maps show, if it classifies."""


class ReviewPage:
    """Keeps the cases in the order in which to check them, with pictures of the first ones."""

    kind = "predict"
    """The command that writes it, which replaces no other command's folder."""

    def __init__(
        self,
        ensembles: Sequence[ShownEnsemble],
        contour_names: Sequence[str],
        max_pictured: int,
        *,
        shows_uncertainty: bool = False,
    ) -> None:
        self._shows_uncertainty = shows_uncertainty
        self._ensembles = ensembles
        self.cases: list[CaseResult] = []
        self._legend = Legend(structures=tuple(map(Structure, contour_names)))
        self._max_pictured = max_pictured

    def order(self, case: CaseResult) -> tuple[int, float, str]:
        """Return an image's sort key: warnings first, then the uncertain, training images last."""
        quality = math.inf if case.expected_quality is None else case.expected_quality
        return 2 if case.is_training_image else not case.warnings, quality, case.name

    def shows_pictures_of(self, case: CaseResult) -> bool:
        """Return whether an image would be among the first ones, if it were added now."""
        return bisect.bisect(self.cases, self.order(case), key=self.order) < self._max_pictured

    def add(self, case: CaseResult) -> None:
        """Add an image."""
        if not self.shows_pictures_of(case):
            case = _without_pictures(case)
        bisect.insort(self.cases, case, key=self.order)
        if len(self.cases) > self._max_pictured:
            self.cases[self._max_pictured] = _without_pictures(self.cases[self._max_pictured])

    def write(self, folder: Path, excluded: Mapping[str, DropReason], files: Sequence[str]) -> None:
        """Write index.html into a folder, with links to some files, and its shared copy.

        That numbers the images in the order of the page, which cases.csv has too.
        """
        names = PrivateNames.numbered([*(case.name for case in self.cases), *excluded])
        self._page(excluded, files).write(folder, shared=self._page(excluded, files, names))

    def _page(
        self,
        excluded: Mapping[str, DropReason],
        files: Sequence[str],
        names: PrivateNames | None = None,
    ) -> Page:
        ensembles = self._ensembles
        is_ranked = any(case.expected_quality is not None for case in self.cases)
        has_warnings = any(case.warnings for case in self.cases)
        texts = render_texts(
            _TEXTS,
            ensembles=ensembles,
            has_objects=self._has_objects,
            has_nodules=ensembles[0].is_for_nodules,
            no_detection=NO_DETECTION if ensembles[0].needs_points else "",
            excluded=excluded,
            max_kept=MAX_KEPT_CLOSE_UPS,
            max_dropped=MAX_DROPPED_CLOSE_UPS,
            is_ranked=is_ranked,
            has_warnings=has_warnings,
            has_close_ups=any(case.close_ups for case in self.cases),
        )
        title = "Those with warnings first" if has_warnings else "By name"
        if is_ranked:
            title = "The most uncertain first"
        reasons = [(name, *why) for name, why in excluded.items()]
        sections = [
            PageSection(title, [texts["order"], *self._heat_map_keys(), self._gallery(names)]),
            excluded_section("Excluded", "image", reasons, names),
        ]
        scales = dict.fromkeys(ensemble.scale for ensemble in ensembles)
        return Page(
            f"Predictions for {format_count(len(self.cases), 'image')}",
            texts["lead"],
            sections,
            header=[*scales, link_tables(files)],
            # Earlier images' pictures come from the output folder, which is untrusted.
            is_sealed=True,
        )

    @property
    def _has_objects(self) -> bool:
        return self._ensembles[0].kind == "objects"

    def _heat_map_keys(self) -> list[Part]:
        if self._shows_uncertainty:
            return [Paragraph(describe_uncertainty())]
        if all(contour.name != HOT_REGION for contour in self._legend.structures):
            return []
        return [Paragraph(ensemble.heat_maps) for ensemble in self._ensembles if ensemble.heat_maps]

    def _gallery(self, names: PrivateNames | None) -> Gallery:
        colors = contour_colors(self._legend)
        cases = [self._show(case, colors) for case in self.cases]
        if names:
            cases = [case.with_pseudonyms(names) for case in cases]
        if self._ensembles[0].is_for_nodules:
            return Gallery(cases, 40, colors, style="findings")
        has_removals = any(row.removed for case in self.cases for row in case.structures)
        return Gallery(cases, 28 if self._has_objects or has_removals else 15, colors)

    def _show(self, case: CaseResult, colors: Mapping[str, str]) -> CasePicture:
        parts: list[Part] = [OnlyPrivate([case.channels and f"channels: {case.channels}"])]
        if case.structures:
            table = StructureTable(case.structures, colors, self._has_objects)
            parts += table.parts(is_3d=len(case.pictures) > 1)
        if case.close_ups:
            close_ups = [
                each.shown([each.confidence + (" · dropped" if each.is_dropped else "")])
                for each in case.close_ups
            ]
            parts.append(Gallery(close_ups, width_rem=6.5, style="close-ups"))
        quality = case.expected_quality
        gist = "" if quality is None else f"expected quality {quality:.2f}"
        return CasePicture(
            case.name,
            list(map(Markup, case.pictures)),
            gist="training image" if case.is_training_image else gist,
            remarks=case.remarks,
            warnings=case.warnings,
            parts=parts,
        )


def draw_contours(
    case: FolderCase,
    image: CaseImage,
    contours: Mapping[str, Callable[[], Mask]],
    all_names: Sequence[str],
    display: Display | None = None,
    objects: Sequence[Outline] = (),
    heat: FloatArray | None = None,
) -> list[Markup]:
    """Return an image's planes with some of the page's contours; see `draw_planes`.

    The outlines of `objects` take the place of their classes' contours.
    """
    names = [name for name in contours if all(each.name != name for each in objects)]
    outlines = [
        *objects,
        *(Outline(name, f"{name}, predicted", contours[name]()) for name in names),
    ]
    legend = Legend(case.legend.channels, tuple(map(Structure, all_names)))
    case = replace(case, legend=legend)
    return draw_planes(case, shareable(image.values), image.geometry, outlines, display, heat)


def _without_pictures(case: CaseResult) -> CaseResult:
    return case._replace(pictures=(), close_ups=())
