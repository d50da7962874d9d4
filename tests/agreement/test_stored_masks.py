"""Measures equal the peers' at an image's border, and don't depend on how masks are stored."""

import numpy as np
import pytest
import surface_distance
import torch
from hypothesis import given, settings
from hypothesis import strategies as st
from monai.metrics import compute_average_surface_distance, compute_hausdorff_distance

from quorum.agreement.consensus import consensus_method
from quorum.agreement.consensus.readings import ImageReadings
from quorum.agreement.measures import MEASURES
from quorum.agreement.measuring import PAIR_MEASURES, measure_structure
from quorum.agreement.rules import ScoringRules
from quorum.agreement.scoring import ALL_SCORES, MODEL, score_case
from quorum.agreement.settings import COMPARED_METHODS, MeasuringConfig
from quorum.agreement.structure import StructureMasks
from quorum.core.arrays import paste
from quorum.images.geometry import Geometry, tight_box
from quorum.images.mask import Mask
from quorum.images.orientation import Orientation

MARGINS = st.tuples(*[st.integers(0, 10)] * 3)


def measure(model, reader, geometry, **options) -> dict[str, float]:
    """Return all measures of a study, of `quorum compare` and of the fifth-reader test."""
    ann = Mask.of(reader)
    options["stored"] = {"consensus": ann}
    masks = StructureMasks({"ann": ann}, {MODEL: Mask.of(model)}, geometry, **options)
    by_method = dict.fromkeys(COMPARED_METHODS, ann)
    scored = score_case(masks, ScoringRules(readers_distance_mm=1.7), ALL_SCORES)
    (pair,) = measure_structure(
        masks, by_method, MeasuringConfig(), ScoringRules(), has_instances=True
    )["pairs"]
    votes = scored.votes()
    return {
        **{name: scored.rows()[0][name] for name in MEASURES},
        **{f"pair {name}": pair[name] for name in PAIR_MEASURES},
        "tested HD95": votes.hd95_mm[0, 1],
        "tested maximum": votes.hausdorff_mm[0, 1],
    }


def ventricle(shift_px=0):
    """Return a cone that touches the first and the last of nine slices."""
    z, y, x = np.ogrid[:9, :40, :40]
    return np.hypot(y - 20, x - 20 - shift_px) < 15 - z


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_a_heart_at_the_border_has_the_distances_of_monai_and_the_surface_dice_of_its_authors():
    spacing_mm = (10.0, 1.5, 1.5)
    model, reader = ventricle(shift_px=2), ventricle()
    model[0] = False
    ours = measure(model, reader, Geometry.regular(model.shape, spacing_mm))

    both = [torch.tensor(each)[None, None] for each in (model, reader)]
    hd95_mm = compute_hausdorff_distance(*both, True, percentile=95, spacing=spacing_mm).item()
    assd_mm = compute_average_surface_distance(*both, True, True, spacing=spacing_mm).item()
    distances = surface_distance.compute_surface_distances(reader, model, spacing_mm)
    overlap = surface_distance.compute_surface_dice_at_tolerance(distances, 1)
    assert [ours["hd95_mm"], ours["tested HD95"]] == pytest.approx([hd95_mm] * 2)
    assert ours["assd_mm"] == pytest.approx(assd_mm)
    assert ours["surface_dice_1mm"] == pytest.approx(overlap)


@settings(max_examples=60)
@given(
    seed=st.integers(0, 1000),
    num_slices=st.sampled_from([1, 5]),
    spacing_mm=st.sampled_from([(1, 1, 1), (3, 0.8, 0.7), (0.9, 0.8, 4)]),
    order=st.permutations(range(3)),
    flips=st.tuples(*[st.booleans()] * 3),
    before=MARGINS,
    after=MARGINS,
)
def test_no_measure_depends_on_the_order_of_axes_or_on_flips_padding_and_crops(
    seed, num_slices, spacing_mm, order, flips, before, after
):
    is_padded = np.array([num_slices > 1, True, True])
    noise = np.random.default_rng(seed).random((2, num_slices, 7, 8)) < 0.7
    masks = [np.pad(each, 3 * is_padded[:, None]) for each in noise]
    geometry = Geometry.regular(masks[0].shape, spacing_mm)

    box = tight_box(*masks, margin=0)
    start = [side.start for side in box] - is_padded * before
    shape = [side.stop for side in box] + is_padded * after - start
    orientation = Orientation(tuple(order), flips)
    stored = [orientation.apply(paste(each, -start, shape)) for each in masks]
    stored_geometry = orientation.apply_to_geometry(geometry.continued(start, shape))
    assert measure(*stored, stored_geometry) == pytest.approx(measure(*masks, geometry))


def test_a_crop_does_not_change_the_volume_of_staple():
    z, y, x = np.ogrid[-20:20, -20:20, -20:20]
    shapes = [(4, 0), (7, 1), (6, -2), (9, 2)]
    masks = [z**2 + y**2 + (x - shift) ** 2 < radius**2 for radius, shift in shapes]
    volumes = []
    for box in (..., tight_box(*masks, margin=0)):
        readers = {k: Mask.of(mask[box]) for k, mask in enumerate(masks)}
        readings = ImageReadings([readers], Geometry.regular(masks[0][box].shape, (1, 1, 1)))
        (staple,) = readings.consensus(consensus_method("staple"))
        volumes.append(staple.num_voxels)
    assert volumes[1] == volumes[0]


@pytest.mark.parametrize("has_coverage", [False, True])
@pytest.mark.parametrize("value", [False, True], ids=["empty", "full"])
def test_the_worst_predictions_have_every_measure(value, has_coverage):
    reader = ventricle()
    coverage = np.pad(np.ones((7, 38, 38), bool), 1) if has_coverage else None
    geometry = Geometry.regular(reader.shape, (10, 1.5, 1.5))
    values = measure(np.full_like(reader, value), reader, geometry, coverage=coverage)
    assert np.isfinite(list(values.values())).all(), values
    assert values["hd95_mm"] > 10
    assert values["pair surface_dice"] < 0.2
