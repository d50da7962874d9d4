"""A picture of the place where a reader's mask and the model's differ most."""

from collections.abc import Sequence
from dataclasses import replace

from quorum.images.label_map import LabelMap
from quorum.images.mask import Mask
from quorum.pages.pictures import ContourPath, Picture, contour_path, join_planes
from quorum.results.prediction.prediction_files import Predictions
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.sample_pictures import sample_display, sample_view, shown_slices


def draw_suspect(
    inputs: ReportInputs,
    predictions: Predictions,
    index: int,
    structures: Sequence[str],
    reader: int | None,
) -> Picture:
    """Return a sample with both contours of some structures; by default, of the only reader."""
    samples = inputs.require_samples()
    sample_id = str(samples.sample_id[index])
    numbers = [samples.structures.index(name) for name in structures]
    labels, model_labels = samples.label_map(index), inputs.predicted_masks(predictions, sample_id)
    drawn = [labels.mask(number, reader) for number in numbers]
    predicted = [model_labels.mask(number) for number in numbers]

    pairs = zip([*drawn, *predicted], [*predicted, *drawn], strict=True)
    difference = Mask.merge(labels.shape, (first.without(second) for first, second in pairs))
    shown = Mask.merge(labels.shape, [*drawn, *predicted]).to_array()
    view = sample_view(samples, index, shown, [difference])
    slices = shown_slices(samples, index, view)
    view = replace(view, bars=[image.bars[0] for image in slices])
    in_first_slice = LabelMap(view.read_slices(labels.values.__getitem__)[0][None], labels.table)
    display = sample_display(samples, slices[0].values, in_first_slice.masks())
    levels = [image.map(lambda values: display.levels(values)[0]) for image in slices]

    layers = (("model tone0 suspect", "model", predicted), ("consensus suspect", "label", drawn))
    return Picture(
        title=inputs.picture_title(sample_id),
        pixels=join_planes(levels, samples.coverage(index) | samples.is_sparse[index], view),
        contours=[
            ContourPath(
                css_class,
                f"{inputs.structure_label(name)}, {owner}",
                contour_path(mask.to_array(), view),
            )
            for css_class, owner, masks in layers
            for name, mask in zip(structures, masks, strict=True)
        ],
        view=view,
        note=display.label,
    )
