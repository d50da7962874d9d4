"""Pictures of misses and of false positives, for a study and for `quorum evaluate`."""

import math
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field

import numpy as np
from markupsafe import Markup

from quorum.agreement.lesion_scores.instances import DISPUTED, IGNORED, InstanceMatch
from quorum.agreement.lesion_scores.scoring import CENTER_COLUMNS, FALSE_POSITIVE, FOUND, MISSED
from quorum.cases.case import FolderCase
from quorum.cases.planes import Outline, draw_planes
from quorum.core.arrays import Array, BoolArray, FloatArray
from quorum.images.display import choose_display
from quorum.images.geometry import Geometry
from quorum.images.legend import Channel, Legend, ObjectKind
from quorum.images.lesions import MIN_COVERED_SHARE
from quorum.images.mask import Mask
from quorum.images.orientation import upright_orientation
from quorum.images.shareable import shareable, shareable_plane
from quorum.inference.postprocessing import describe_confidence
from quorum.inference.results import CloseUp
from quorum.metrics.scale import MICROMETRE, length_factor
from quorum.pages.formatting import Record
from quorum.pages.parts import Gallery, Paragraph, Part
from quorum.pages.pictures import structure_color
from quorum.pages.pixels import ShareablePixels

MAX_ERRORS = 8
"""A page shows this many misses, and as many false positives."""

# A close-up is this many diameters wide, but at least this many of the finest voxels.
_SIDE_DIAMETERS = 3
_MIN_SIDE_VOX = 32

_YELLOW, _BLUE, _RED = map(structure_color, range(3))
_WHITE = "#ffffff"
_COLOR_BY_OUTCOME = {
    IGNORED: _WHITE,
    DISPUTED: _WHITE,
    FOUND: _YELLOW,
    MISSED: _BLUE,
    FALSE_POSITIVE: _RED,
}


@dataclass(frozen=True, eq=False)
class ScoredImage:
    """An image with its reference and its prediction, all on one grid.

    Attributes:
        title: What its pictures' tooltips start with.
        read: Returns the image in a box (z, y, x): (channel, z, y, x).
        channels: What these are.
        geometry: The grid.
        outlines: From `mask_outlines` or `match_outlines`.
        read_bars: Returns a box's bars over text, if that was found before any resampling.
    """

    title: str
    read: Callable[[tuple[slice, ...]], Array]
    channels: tuple[Channel, ...]
    geometry: Geometry
    outlines: Sequence[Outline]
    read_bars: Callable[[tuple[slice, ...]], BoolArray] | None = None
    _slices: dict[int, ShareablePixels] = field(default_factory=dict, init=False, repr=False)

    def draw_whole(self) -> list[Markup]:
        """Return the planes that show most of the masks."""
        box = tuple(slice(0, length) for length in self.geometry.shape)
        return draw_planes(self._case, self._shareable(box), self.geometry, self.outlines)

    def close_up(self, error: Record, unit: str) -> CloseUp:
        """Return one of the `worst_errors` with its surroundings, given the unit of lengths."""
        is_missed = error["outcome"] == MISSED
        confidence = error["confidence"]
        diameter = error["diameter_mm"] * length_factor(unit)
        digits = 1 if unit == MICROMETRE else self.geometry.decimals - 1
        return CloseUp(
            self._draw_around(error),
            label="missed" if is_missed else "false positive",
            size=f"{diameter:.{digits}f} {unit}",
            confidence="" if confidence is None else describe_confidence(confidence),
            is_dropped=is_missed and confidence is not None,
        )

    def _draw_around(self, lesion: Record) -> Markup:
        geometry = self.geometry
        shape = np.array(geometry.shape)
        center_vox = geometry.lps_to_index([lesion[column] for column in CENTER_COLUMNS])
        center = np.clip(np.rint(center_vox).astype(int), 0, shape - 1)
        spacing_mm = np.array(geometry.spacing_mm)
        min_side_mm = _MIN_SIDE_VOX * spacing_mm[shape > 1].min()
        side_mm = max(_SIDE_DIAMETERS * lesion["diameter_mm"], min_side_mm)
        reach = np.ceil(side_mm / 2 / spacing_mm).astype(int)
        normal = geometry.shape.index(1) if 1 in shape else upright_orientation(geometry).order[0]
        reach[normal] = 0
        starts, stops = np.maximum(center - reach, 0), np.minimum(center + reach + 1, shape)
        ranges = list(zip(starts.tolist(), stops.tolist(), strict=True))
        box = tuple(slice(*ends) for ends in ranges)

        image = self._read_without_text(box, normal)
        outlines = self._outlines_in(box, lesion["outcome"], center_vox)
        # The display is chosen by the first slice along z, so this slice has to be that one.
        display = choose_display(
            np.moveaxis(image.values, 1 + normal, 1),
            [Mask.of(np.moveaxis(outline.mask.to_array(), normal, 0)) for outline in outlines],
            self.channels,
            is_slice=1 not in shape,
        )
        return draw_planes(self._case, image, geometry.part(ranges), outlines, display)[0]

    def _read_without_text(self, box: tuple[slice, ...], normal: int) -> ShareablePixels:
        """Return a part of one slice. Text is sought in all of it, since the box may cut a name."""
        part = [slice(None) if axis == normal else side for axis, side in enumerate(box)]
        index = box[normal].start
        if index not in self._slices:
            self._slices[index] = shareable_plane(
                self._shareable, self.geometry.shape, normal, index
            )
        return self._slices[index].crop(part)

    def _shareable(self, box: tuple[slice, ...]) -> ShareablePixels:
        return shareable(self.read(box), bars=self.read_bars(box) if self.read_bars else None)

    @property
    def _case(self) -> FolderCase:
        return FolderCase(self.title, self.title, legend=Legend(self.channels))

    def _outlines_in(
        self, box: tuple[slice, ...], outcome: str, center_vox: FloatArray
    ) -> list[Outline]:
        """Cut the outlines to a close-up. Of objects, only those that overlap its error remain."""
        shown = Mask.filled(self.geometry.shape, box)
        near = [each for each in self.outlines if shown.num_shared(each.mask)]
        if errors := [each.mask for each in near if each.name == outcome]:
            error = min(errors, key=lambda mask: math.dist(mask.center_vox, center_vox))
            near = [each for each in near if error.containment(each.mask) >= MIN_COVERED_SHARE]
        return [each._replace(mask=Mask.of(each.mask.within(box))) for each in near]


def mask_outlines(reference: Mask, prediction: Mask) -> list[Outline]:
    """Return the outlines of the readers' mask of a structure, and of the model's."""
    return [
        Outline("prediction", "prediction", prediction, has_halo=True, color=_YELLOW),
        Outline("reference", "reference", reference, is_reference=True, has_halo=True, color=_BLUE),
    ]


def match_outlines(matches: Sequence[InstanceMatch], kind: ObjectKind) -> list[Outline]:
    """Return an outline for each instance or box, coloured by its outcome; the errors on top."""
    outlines = []
    for outcome, color in _COLOR_BY_OUTCOME.items():
        is_missed = outcome == MISSED
        for match in matches:
            shown = match.reference if is_missed else match.prediction
            if shown and match.outcome == outcome:
                label = f"{match.structure}: {outcome.replace('_', ' ')}"
                outline = Outline(outcome, label, shown.mask, is_missed, kind=kind, color=color)
                outlines.append(outline._replace(has_halo=outcome != FOUND))
    return outlines


def describe_colors(kind: ObjectKind | None) -> str:
    """Return the sentence that explains `match_outlines` or, without a kind, `mask_outlines`."""
    if kind is None:
        return "The reference is blue and dashed, and the prediction is yellow."
    return (
        "Correct predictions are yellow, and false positives red. Missed objects are blue and "
        "dashed. A prediction that counts neither way is white."
    )


def worst_errors(lesions: Iterable[Record]) -> list[Record]:
    """Return the largest misses and the surest false positives, up to `MAX_ERRORS` of each.

    The rows are those of the table `lesion_scores`.
    """
    by_size = sorted(lesions, key=lambda row: -row["diameter_mm"])
    misses = [row for row in by_size if row["outcome"] == MISSED]
    false_positives = [row for row in by_size if row["outcome"] == FALSE_POSITIVE]
    false_positives.sort(key=lambda row: -(row["confidence"] or 0))
    return misses[:MAX_ERRORS] + false_positives[:MAX_ERRORS]


def error_gallery(
    close_ups: Sequence[tuple[str, CloseUp]], scope: str = "", kind: ObjectKind | None = None
) -> list[Part]:
    """Return close-ups, each with its image's name. `scope` says where they were sought."""
    if not close_ups:
        return []
    note = f"Up to {MAX_ERRORS} of each{scope}. {describe_colors(kind)}"
    if kind:
        note += " Only the objects that overlap the error are outlined."
    cases = []
    for name, error in close_ups:
        confidence = f"{'dropped at ' if error.is_dropped else ''}confidence {error.confidence}"
        cases.append(error.shown([confidence, name] if error.confidence else [name]))
    return [
        Markup("<h3>The largest misses and the most confident false positives</h3>"),
        Paragraph(note, "note"),
        Gallery(cases, width_rem=9, style="scored close-ups"),
    ]
