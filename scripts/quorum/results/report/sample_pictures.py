"""A sample's picture with the masks of readers and models, and the legend of such pictures."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import NamedTuple

import numpy as np
import pandas as pd

from quorum.agreement.voting import reader_indices
from quorum.cases.planes import Outline
from quorum.core.arrays import Array, BoolArray, ReaderBits
from quorum.data.samples.shards import CONSENSUS_VALUES, WHOLE_BOX, SampleSet
from quorum.images.display import LUNG, Display, best_slices, choose_display
from quorum.images.instances import majority_instances
from quorum.images.label_map import LabelMap
from quorum.images.lesions import find_lesions, largest_missed
from quorum.images.mask import Mask
from quorum.images.orientation import plane_name
from quorum.images.shareable import shareable, shareable_plane
from quorum.inference.lesion_errors import match_outlines
from quorum.pages.pictures import (
    MAX_SIDE_PX,
    NUM_READER_COLORS,
    ContourPath,
    Picture,
    PictureView,
    choose_view,
    contour_path,
    cut_planes,
    join_planes,
    label_contours,
    object_path,
    structure_color,
)
from quorum.pages.pixels import ShareablePixels
from quorum.results.evaluation.object_scores import instance_scorer
from quorum.results.prediction.prediction_files import Predictions
from quorum.results.report.inputs import ReportInputs

# ASSUME: data sets of lesions have at most three structures; more are organs (choice).
_MAX_LESION_STRUCTURES = 3
TRUE_SURFACE = "simulated true surface"


class Layer(NamedTuple):
    """An entry of the legend, which shows or hides one kind of contour in all pictures.

    Attributes:
        css_class: That of its contours.
        color_class: The class that has its colour.
        label: Whose masks they are.
        is_shown: Whether they are visible at first.
        color: Replaces the colour of `color_class`.
    """

    css_class: str
    color_class: str
    label: str
    is_shown: bool = True
    color: str = ""


def draw_sample(inputs: ReportInputs, index: int) -> Picture:
    """Return a sample with the contours of its readers, their consensus, and each experiment.

    Only the shown planes are read, except that lesions are sought in the whole masks.
    """
    samples = inputs.require_samples()
    sample_id = str(samples.sample_id[index])
    painter = _choose_painter(inputs)
    view = painter.view(index)
    labels = view.read_slices(partial(samples.array, "label_map", index))
    consensus = painter.consensus(index, labels, view)
    slices = shown_slices(samples, index, view)
    display, levels = _displayed_slices(samples, slices, consensus)
    view = replace(view, bars=[image.bars[0] for image in slices])
    # Sparse masks leave most of the image uncovered, although it has data.
    is_sparse = samples.is_sparse[index]
    coverage = view.read_slices(lambda box: samples.array("coverage", index, box) | is_sparse)
    return Picture(
        title=inputs.picture_title(sample_id),
        pixels=join_planes(levels, coverage, view),
        contours=painter.contours(index, labels, consensus, view),
        view=view,
        note="" if are_lung_nodules(samples) else display.label,
    )


def compared_slices(
    inputs: ReportInputs, sample_id: str, experiments: Sequence[str]
) -> tuple[ShareablePixels, list[list[Array]]]:
    """Return the slice that shows most of a sample's reference, in a window around all its masks.

    Returns:
        Its pixels, uint8 (side, side, 1 or 3); and for the reference and then each experiment, a
        mask (side, side) per structure.
    """
    samples = inputs.require_samples()
    index = samples.index_of[sample_id]
    reference = inputs.consensus_masks(index)
    shown = np.zeros(reference.values.shape, bool)
    view = replace(sample_view(samples, index, shown, reference.masks()), is_2d=True)
    columns = [_LabelSlices(view.read_slices(reference.values.__getitem__), reference.table)]
    runs = [inputs.shown_run(name, sample_id) for name in experiments]
    columns += [_predicted_slices(inputs, run, sample_id, view) for run in runs if run]
    masks = [column.table.T[:, column.values[0]] > 0 for column in columns]
    shown[view.slices_zyx[0]] = np.any(masks, axis=(0, 1))
    view = replace(choose_view(shown, view.slices_zyx, samples.spacing_zyx_mm), is_2d=True)
    (image,) = shown_slices(samples, index, view)
    _, (levels,) = _displayed_slices(samples, [image], columns[0])
    pixels = levels.map(lambda values: cut_planes([values], view)[0].astype(np.uint8))
    is_free = ~image.bars[0]
    return pixels, [[cut_planes([mask & is_free], view)[0] for mask in column] for column in masks]


def sample_display(samples: SampleSet, image: Array, references: Sequence[Mask]) -> Display:
    """Return how to show a sample, given its image (channel, z, y, x) and masks, or one slice."""
    if are_lung_nodules(samples):
        return LUNG
    return choose_display(image, references, samples.channels, is_slice=1 not in samples.shape_vox)


def shown_volume(
    samples: SampleSet, index: int, box: Sequence[slice] = WHOLE_BOX
) -> ShareablePixels:
    """Return a sample's image (channel, z, y, x), or a box of whole planes."""
    image, bars = samples.array("image", index, box), samples.text_bars(index, box)
    return shareable(image, may_have_text=not are_lung_nodules(samples), bars=bars)


def shown_slices(samples: SampleSet, index: int, view: PictureView) -> list[ShareablePixels]:
    """Return a view's whole slices of a sample, each (channel, 1, rows, columns)."""
    read = partial(shown_volume, samples, index)
    shape = samples.size_vox[index].tolist()
    if view.is_2d:
        # The window may show only a part of a slice, which is then shrunk less.
        shown_px = MAX_SIDE_PX * max(*shape[1:], view.side_px) // view.side_px
        return [shareable_plane(read, shape, 0, view.slices_zyx[0], shown_px)]
    planes = enumerate(view.slices_zyx)
    return [shareable_plane(read, shape, axis, position).facing(axis) for axis, position in planes]


def are_lung_nodules(samples: SampleSet) -> bool:
    """Return whether the samples are cubes from within the lungs, which have no burned-in text."""
    return samples.is_hu and not (samples.is_whole or samples.has_own_lesions)


def sample_view(
    samples: SampleSet, index: int, shown: BoolArray, cut: Sequence[Mask]
) -> PictureView:
    """Return a window around the mask `shown` (z, y, x), with planes through the masks `cut`."""
    if not any(mask.num_voxels for mask in cut):
        cut = [Mask.of(shown)]
    view = choose_view(shown, best_slices(cut, shown.shape), samples.spacing_zyx_mm)
    return replace(view, is_2d=not has_three_planes(samples, index))


def has_three_planes(samples: SampleSet, index: int) -> bool:
    """Return whether a sample is a volume with the axes of an axial scan. Others show one slice."""
    geometry = samples.geometry(index)
    is_axial = not samples.legend.planes or plane_name(geometry.vector(0)) == "axial"
    return is_axial and geometry.shape[0] > 1


def structure_colors(inputs: ReportInputs) -> list[str]:
    """Return each structure's colour. With only one, there is none: colours tell masks apart."""
    num_structures = len(inputs.structure_labels)
    if num_structures < 2:
        return []
    first = _choose_painter(inputs).num_outcome_colors
    return [structure_color(first + k) for k in range(num_structures)]


def reader_color_class(reader: int) -> str:
    """Return the class in contours.css of a reader, counted from 0. The colours repeat."""
    return f"reader{reader % NUM_READER_COLORS + 1}"


def legend_layers(inputs: ReportInputs) -> list[Layer]:
    """Return the contours that `draw_sample` can show, in the order of the legend."""
    if not inputs.samples:
        return []
    num_readers = int(inputs.samples.reader_bits.max()).bit_length()
    painter = _choose_painter(inputs)
    layers = []
    if num_readers > 1:
        for number in range(1, num_readers + 1):
            name = inputs.samples.legend.reader_name(number - 1)
            color_class = reader_color_class(number - 1)
            layers.append(Layer(f"by{number}", color_class, name, is_shown=painter.shows_readers))
        layers.append(Layer("consensus", "consensus", f"consensus ({inputs.study.consensus})"))
    elif num_readers == 1:
        layers.append(Layer("consensus", "consensus", "reader"))
    if "latent" in inputs.samples.arrays:
        layers.append(Layer("latent", "latent", TRUE_SURFACE, is_shown=False))
    colors = structure_colors(inputs)
    with_masks = {run.experiment for run in inputs.predictions}
    for number, name in enumerate(inputs.experiments):
        if name in with_masks:
            label = inputs.terms.title_of(name)
            color_class = f"tone{inputs.contour_colors[name]}"
            is_shown = name == inputs.shown_experiment
            color = painter.shown_model_color if colors and is_shown else ""
            layers.append(Layer(f"model{number}", color_class, label, is_shown, color))
    for number, color in enumerate(colors):
        label = inputs.structure_labels[number]
        layers.append(Layer(f"structure{number}", "structure", label, color=color))
    return layers


def sample_classes(scores: pd.DataFrame, column: str) -> pd.Series:
    """Return each sample's true or predicted classes as one text, indexed by sample id.

    A sample without a class gets `not <class>` if only one class is scored, or else `none`.

    Args:
        scores: One run's rows of the table `classifier_scores`, one per sample and class.
        column: `is_true` for the true classes, or `is_called` for the predicted ones.
    """
    classes = scores["class"].unique()
    no_class = f"not {classes[0]}" if len(classes) == 1 else "none"
    chosen = scores[scores[column]]
    # Unlike a join, the sum of texts calls no function for each sample.
    with_commas = (chosen["class"].astype(object) + ", ").groupby(chosen["sample_id"]).sum()
    joined = with_commas.str.removesuffix(", ")
    return joined.reindex(scores["sample_id"].unique(), fill_value=no_class)


class _LabelSlices(NamedTuple):
    """The slices of a `LabelMap` that a view shows."""

    values: list[Array]
    table: ReaderBits


class _Painter:
    """Chooses the planes and the contours of a cube. Other kinds of sample change what differs."""

    shows_readers = True
    num_outcome_colors = 0
    # In the legend. The first experiment's contours have the structures' colours.
    shown_model_color = "#ffffff"

    def __init__(self, inputs: ReportInputs) -> None:
        self._inputs = inputs
        self._samples = inputs.require_samples()

    def view(self, index: int) -> PictureView:
        labelled = self._samples.label_map(index).values > 0
        references = self._inputs.consensus_masks(index).masks()
        return sample_view(self._samples, index, labelled, references)

    def consensus(self, index: int, labels: list[Array], view: PictureView) -> _LabelSlices:
        masks = self._inputs.consensus_masks(index)
        return _LabelSlices(view.read_slices(masks.values.__getitem__), masks.table)

    def contours(
        self, index: int, labels: list[Array], consensus: _LabelSlices, view: PictureView
    ) -> list[ContourPath]:
        references = _reference_contours(self._inputs, index, labels, consensus, view)
        return references + _model_contours(self._inputs, self._samples.sample_id[index], view)


class _WholeImagePainter(_Painter):
    def view(self, index: int) -> PictureView:
        """Return planes through a scan's organs, or through a missed or false-positive lesion."""
        inputs, samples = self._inputs, self._samples
        is_volume = samples.size_vox[index][0] > 1
        if is_volume and len(samples.structures) > _MAX_LESION_STRUCTURES:
            return _view_of_organs(samples, index)
        sample_id = str(samples.sample_id[index])
        run = inputs.shown_run(inputs.shown_experiment, sample_id)
        if run is None or not is_volume:
            return super().view(index)
        labelled = samples.label_map(index).values > 0
        references = inputs.consensus_masks(index).masks()
        consensus = Mask.merge(labelled.shape, references)
        predicted = inputs.predicted_masks(run, sample_id).values > 0
        lesions = find_lesions(Mask.of(consensus.to_array() | predicted), samples.spacing_zyx_mm)
        wrong = largest_missed(lesions.masks, [consensus], [Mask.of(predicted)])
        cut = references if wrong is None else [wrong]
        return sample_view(samples, index, labelled | predicted, cut)

    def consensus(self, index: int, labels: list[Array], view: PictureView) -> _LabelSlices:
        samples, rule = self._samples, self._inputs.study.consensus
        table, own_digest = samples.stored_table(index, rule)
        if own_digest:
            labels = view.read_slices(partial(samples.array, CONSENSUS_VALUES, index))
        return _LabelSlices(labels, table)


class _ObjectPainter(_WholeImagePainter):
    shows_readers = False
    num_outcome_colors = 3  # those of `match_outlines`
    shown_model_color = ""

    def view(self, index: int) -> PictureView:
        nothing = np.zeros(self._samples.size_vox[index], bool)
        references = self._inputs.consensus_masks(index).masks()
        return sample_view(self._samples, index, nothing, references)

    def contours(
        self, index: int, labels: list[Array], consensus: _LabelSlices, view: PictureView
    ) -> list[ContourPath]:
        return list(_object_contours(self._inputs, index, view))


def _choose_painter(inputs: ReportInputs) -> _Painter:
    samples = inputs.require_samples()
    if samples.legend.object_kind:
        return _ObjectPainter(inputs)
    return _WholeImagePainter(inputs) if samples.is_whole else _Painter(inputs)


def _view_of_organs(samples: SampleSet, index: int) -> PictureView:
    """Return planes through most of the organs, each taken for the ellipsoid in its stored box."""
    shown = np.zeros(samples.size_vox[index], bool)
    is_present = samples.columns["structure_vox"][index] > 0
    organs = []
    for corners in samples.columns["structure_box"][index][is_present]:
        box = tuple(map(slice, corners[:3], corners[3:]))
        shown[box] = True
        z, y, x = np.ix_(*(np.linspace(-1, 1, side + 2)[1:-1] for side in shown[box].shape))
        organs.append(Mask(shown.shape, box, y**2 + x**2 <= 1 - z**2))
    return sample_view(samples, index, shown, organs)


def _displayed_slices(
    samples: SampleSet, slices: Sequence[ShareablePixels], consensus: _LabelSlices
) -> tuple[Display, list[ShareablePixels]]:
    """Return the display that suits the first of `shown_slices`, and all in that display."""
    first_consensus = LabelMap(consensus.values[0][None], consensus.table)
    display = sample_display(samples, slices[0].values, first_consensus.masks())
    return display, [image.map(lambda values: display.levels(values)[0]) for image in slices]


def _predicted_slices(
    inputs: ReportInputs, run: Predictions, sample_id: str, view: PictureView
) -> _LabelSlices:
    values = view.read_slices(lambda box: inputs.predicted_masks(run, sample_id, box).values)
    first_voxel = (slice(1),) * 3
    return _LabelSlices(values, run.label_map(sample_id, first_voxel).table)


def _reference_contours(
    inputs: ReportInputs,
    index: int,
    labels: list[Array],
    consensus: _LabelSlices,
    view: PictureView,
) -> list[ContourPath]:
    """Return a sample's contours of each reader, of a simulation's truth, and of the consensus."""
    samples = inputs.require_samples()
    contours = []
    if samples.num_readers[index] > 1:
        # Each reader has one bit. A reader's masks of all structures are joined.
        readers = np.bitwise_or.reduce(samples.columns["label_table"][index], axis=1)
        for reader in reader_indices(samples.reader_bits[index]):
            path = contour_path([readers[plane] >> reader & 1 for plane in labels], view)
            classes = f"{reader_color_class(reader)} by{reader + 1}"
            contours.append(ContourPath(classes, samples.legend.reader_name(reader), path))
    # Only simulated samples have the array `latent`: the true shape of their nodule.
    if "latent" in samples.arrays:
        path = contour_path(samples.array("latent", index), view)
        contours.append(ContourPath("latent", TRUE_SURFACE, path))
    if samples.num_readers[index]:
        contours += _structure_contours(inputs, consensus, view, "consensus", "consensus")
    return contours


def _model_contours(inputs: ReportInputs, sample_id: str, view: PictureView) -> list[ContourPath]:
    contours = []
    for number, experiment in enumerate(inputs.experiments):
        run = inputs.shown_run(experiment, sample_id)
        if run is None:
            continue
        title = inputs.terms.title_of(experiment)
        css_class = f"model model{number} tone{inputs.contour_colors[experiment]}"
        masks = _predicted_slices(inputs, run, sample_id, view)
        by_structure = _structure_contours(inputs, masks, view, css_class, title)
        if experiment != inputs.shown_experiment:
            by_structure = [contour._replace(color="") for contour in by_structure]
        contours += by_structure
    return contours


def _object_contours(inputs: ReportInputs, index: int, view: PictureView) -> Iterator[ContourPath]:
    """Yield the contours of a sample's instances or boxes, from the grid of their files."""
    samples = inputs.require_samples()
    grid = samples.prediction_grid(index)
    stored = samples.geometry(index)
    first_center_mm = [centers[0] for centers in grid.positions_of(stored)]
    margins_mm = np.outer([-0.5, 0.5], grid.spacing_mm)
    is_box = samples.legend.object_kind == "boxes"
    for css_class, outline in _object_outlines(inputs, index):
        sides = zip(grid.axes, outline.mask.box, strict=True)
        ends_mm = np.transpose([axis.centers_mm[side][[0, -1]] for axis, side in sides])
        corners = (ends_mm + margins_mm - first_center_mm) / stored.spacing_mm + 0.5
        path = object_path(outline.mask.inside, corners, view, is_box=is_box)
        yield ContourPath(css_class, outline.label, path, outline.color)


def _object_outlines(inputs: ReportInputs, index: int) -> Iterator[tuple[str, Outline]]:
    """Yield the objects of the readers, their majority and the models, with their CSS classes."""
    samples = inputs.require_samples()
    sample_id = str(samples.sample_id[index])
    scorer = instance_scorer(samples, index)
    for reader, name in enumerate(samples.legend.readers if len(scorer.readers) > 1 else ()):
        for each in scorer.readers.get(name, ()):
            yield f"{reader_color_class(reader)} by{reader + 1}", Outline(name, name, each.mask)
    colors = structure_colors(inputs) or [""]
    for each in majority_instances(list(scorer.readers.values()), scorer.kind):
        number = samples.structures.index(each.structure)
        outline = Outline("", inputs.structure_labels[number], each.mask, color=colors[number])
        yield f"consensus structure{number}", outline
    for number, experiment in enumerate(inputs.experiments):
        if run := inputs.shown_run(experiment, sample_id):
            css_class = f"model model{number} tone{inputs.contour_colors[experiment]}"
            matches = scorer.match(run.objects(sample_id) or ())
            for outline in match_outlines(matches, scorer.kind):
                yield f"{css_class} {outline.name}", outline


def _structure_contours(
    inputs: ReportInputs, masks: _LabelSlices, view: PictureView, css_class: str, owner: str
) -> list[ContourPath]:
    """Return a contour for each structure, in its colour if there are several."""
    paths = label_contours(masks.values, masks.table, view)
    if len(paths) == 1:
        return [ContourPath(css_class, owner, paths[0])]
    return [
        ContourPath(
            f"{css_class} structure structure{number}",
            f"{label}, {owner}",
            paths[number],
            structure_color(number),
        )
        for number, label in enumerate(inputs.structure_labels)
    ]
