"""A sample's picture with the masks of readers and models, and the legend of such pictures."""

from dataclasses import replace
from typing import NamedTuple

import numpy as np
import pandas as pd

from quorum.agreement.consensus import reader_indices
from quorum.agreement.lesions import label_lesions, largest_missed
from quorum.core.arrays import BoolArray, ReaderBits
from quorum.data.samples.shards import SampleSet
from quorum.images.label_map import LabelMap
from quorum.images.orientation import plane_name
from quorum.pages.pictures import (
    Contour,
    Picture,
    View,
    choose_view,
    contour_path,
    cut_planes,
    display_levels,
    join_planes,
    planes_contour,
)
from quorum.results.report.inputs import ReportInputs

_NUM_READER_COLORS = 8
TRUE_SURFACE = "simulated true surface"


class Layer(NamedTuple):
    """An entry of the legend, which shows or hides one kind of contour in all pictures.

    Attributes:
        css_class: That of its contours.
        color_class: The class that has its colour.
        label: Whose masks they are.
        is_shown: Whether they are visible at first.
    """

    css_class: str
    color_class: str
    label: str
    is_shown: bool = True


def draw_sample(inputs: ReportInputs, index: int) -> Picture:
    """Return a sample with the contours of its readers, their consensus, and each experiment."""
    samples = inputs.require_samples()
    sample_id = str(samples.sample_id[index])
    readers = samples.label_map(index).union()
    consensus = inputs.consensus_masks(index)
    view = _choose_view(inputs, index, readers > 0, consensus.union() > 0)
    view = in_own_plane(view, samples, index)
    levels = display_levels(samples.image(index), is_hu=samples.is_hu)
    return Picture(
        title=inputs.picture_title(sample_id),
        pixels=join_planes(levels, samples.coverage(index), view),
        contours=_reference_contours(inputs, index, readers, consensus, view)
        + _model_contours(inputs, sample_id, view),
        view=view,
    )


def in_own_plane(view: View, samples: SampleSet, index: int) -> View:
    """Return a view of only a sample's slice, if its axes aren't those of an axial scan."""
    if samples.legend.planes and plane_name(samples.geometry(index).vector(0)) != "axial":
        return replace(view, is_2d=True)
    return view


def reader_color_class(reader: int) -> str:
    """Return the class in contours.css of a reader, counted from 0. The colours repeat."""
    return f"reader{reader % _NUM_READER_COLORS + 1}"


def legend_layers(inputs: ReportInputs) -> list[Layer]:
    """Return the contours that `draw_sample` can show, in the order of the legend."""
    if not inputs.samples:
        return []
    num_readers = int(inputs.samples.reader_bits.max()).bit_length()
    layers = []
    if num_readers > 1:
        for number in range(1, num_readers + 1):
            name = inputs.samples.legend.reader_name(number - 1)
            layers.append(Layer(f"by{number}", reader_color_class(number - 1), name))
        layers.append(Layer("consensus", "consensus", f"consensus ({inputs.study.consensus})"))
    elif num_readers == 1:
        layers.append(Layer("consensus", "consensus", "reader"))
    if "latent" in inputs.samples.arrays:
        layers.append(Layer("latent", "latent", TRUE_SURFACE, is_shown=False))
    with_masks = {run.experiment for run in inputs.predictions}
    for number, name in enumerate(inputs.experiments):
        if name in with_masks:
            architecture = inputs.architecture_of(name)
            label = f"{name} ({architecture})" if architecture else name
            color_class = f"tone{inputs.contour_colors[name]}"
            is_shown = name == inputs.shown_experiment
            layers.append(Layer(f"model{number}", color_class, label, is_shown))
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
    joined = scores[scores[column]].groupby("sample_id")["class"].agg(", ".join)
    return joined.reindex(scores["sample_id"].unique(), fill_value=no_class)


def _choose_view(inputs: ReportInputs, index: int, drawn: BoolArray, consensus: BoolArray) -> View:
    """Return the planes to show. In a whole scan, they cut a lesion that was missed or invented."""
    samples = inputs.require_samples()
    sample_id = str(samples.sample_id[index])
    is_whole_scan = samples.is_whole and drawn.shape[0] > 1
    run = None
    if is_whole_scan and inputs.predictions:
        run = inputs.drawn_run(inputs.shown_experiment, sample_id)
    if run is None:
        return choose_view(drawn, consensus)
    predicted = inputs.predicted_masks(run, sample_id).values > 0
    lesions = label_lesions(consensus | predicted, np.array(samples.spacing_zyx_mm))
    wrong = largest_missed(lesions, [consensus], [predicted])
    return choose_view(drawn | predicted, consensus if wrong is None else wrong)


def _reference_contours(
    inputs: ReportInputs, index: int, readers: ReaderBits, consensus: LabelMap, view: View
) -> list[Contour]:
    """Return a sample's contours of each reader, of a simulation's truth, and of the consensus."""
    samples = inputs.require_samples()
    contours = []
    if samples.num_readers[index] > 1:
        for reader in reader_indices(samples.reader_bits[index]):
            # Each reader has one bit of the array. A reader's masks of all structures are joined.
            path = contour_path(readers >> reader & 1, view)
            classes = f"{reader_color_class(reader)} by{reader + 1}"
            contours.append(Contour(classes, samples.legend.reader_name(reader), path))
    # Only simulated samples have the array `latent`: the true shape of their nodule.
    if "latent" in samples.arrays:
        path = contour_path(samples.array("latent", index), view)
        contours.append(Contour("latent", TRUE_SURFACE, path))
    if samples.num_readers[index]:
        planes = cut_planes(consensus.values, view)
        for number, structure in enumerate(samples.structures):
            label = "consensus" if consensus.num_structures == 1 else structure
            path = planes_contour([consensus.table[:, number][plane] for plane in planes], view)
            contours.append(Contour(f"consensus shape{number}", label, path))
    return contours


def _model_contours(inputs: ReportInputs, sample_id: str, view: View) -> list[Contour]:
    """Return the contour of each experiment that has predicted a sample."""
    contours = []
    for number, experiment in enumerate(inputs.experiments):
        run = inputs.drawn_run(experiment, sample_id)
        if run is None:
            continue
        if run.shows_probability:
            # Where a probability crosses the threshold, the line is smoother than around a mask.
            threshold = float(run.thresholds[0])
            paths = [contour_path(inputs.predicted_probability(run, sample_id), view, threshold)]
        else:
            masks = inputs.predicted_masks(run, sample_id)
            structures = range(masks.num_structures)
            paths = [contour_path(masks.mask(number).to_array(), view) for number in structures]
        css_class = f"model model{number} tone{inputs.contour_colors[experiment]}"
        contours.append(Contour(css_class, experiment, "".join(paths)))
    return contours
