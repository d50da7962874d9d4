"""Scores by lesion, on masks and tables with known answers."""

import numpy as np
import pandas as pd
import pytest

from quorum.agreement.lesion_scores.display import describe_scores, draw_charts
from quorum.agreement.lesion_scores.scoring import LesionScorer
from quorum.agreement.lesion_scores.summary import FALSE_POSITIVES, SENSITIVITY, LesionScores
from quorum.images.geometry import Geometry
from quorum.images.instances import PredictedObject
from quorum.images.legend import Channel
from quorum.images.mask import Mask
from quorum.inference.lesion_errors import ScoredImage, mask_outlines, worst_errors

GRID = Geometry.regular((24, 24, 100), (1, 1, 1))


def cubes(*starts: int, side: int = 3) -> Mask:
    """Return cubes in a row, given where they start along x."""
    inside = np.zeros(GRID.shape, bool)
    for start in starts:
        inside[2 : 2 + side, 2 : 2 + side, start : start + side] = True
    return Mask.of(inside)


def joined(*masks: Mask) -> Mask:
    return Mask.merge(GRID.shape, masks)


def count(reference: Mask, mask: Mask, coverage=None):
    return LesionScorer({"ann": reference}, GRID, coverage).score(mask)[1]


def score_patients(readers, predicted, num_patients=10, seeds=(0,)) -> LesionScores:
    """Score the same objects in every patient."""
    mask = joined(*(each.mask for each in predicted if not each.is_dropped))
    lesions, counts = LesionScorer(readers, GRID).score_model(mask, predicted, {"structure": "roi"})
    keys = [
        {"patient_id": f"p{number}", "sample_id": f"s{number}", "seed": seed, "object_kind": None}
        for number in range(num_patients)
        for seed in seeds
    ]
    tables = ([key | row for key in keys for row in rows] for rows in (lesions, counts))
    return LesionScores(*map(pd.DataFrame, tables))


def test_each_lesion_and_false_positive_is_listed_with_its_place():
    reference = joined(cubes(0, side=10), cubes(20, 30), cubes(40, side=1))
    mask = joined(cubes(1, side=10), cubes(21, 50), cubes(40, side=2), cubes(60, side=1))
    rows, counts = LesionScorer({"ann": reference}, GRID).score(mask)
    places = [(row["outcome"], row["x_mm"]) for row in rows]
    assert places == [("found", 4.5), ("found", 21), ("missed", 31), ("false_positive", 51)]
    assert rows[0]["diameter_mm"] == pytest.approx(12.41)
    assert (counts.num_specks, counts.num_predicted_specks) == (1, 1)
    assert (counts.num_predicted, counts.num_disputed, counts.num_ignored) == (3, 1, 0)


def test_a_huge_mask_finds_nothing():
    counts = count(cubes(0, 20, 40), Mask.of(np.ones(GRID.shape, bool)))
    assert (counts.num_found, counts.num_false_positives) == (0, 1)


def test_a_large_lesion_doesnt_excuse_engulfing_small_ones():
    reference = joined(cubes(0, side=20), cubes(40, 60, 80))
    counts = count(reference, Mask.of(np.ones(GRID.shape, bool)))
    assert (counts.num_lesions, counts.num_found, counts.num_false_positives) == (4, 1, 0)


def test_merging_and_splitting_only_change_the_count():
    tumour_and_satellite = joined(cubes(0, side=18), cubes(20))
    merged = count(tumour_and_satellite, joined(cubes(0, side=20), cubes(20)))
    assert (merged.num_found, merged.num_false_positives, merged.num_predicted) == (2, 0, 1)
    # Neither part covers a tenth alone.
    split = count(cubes(0, side=10), cubes(0, 6, side=4))
    assert (split.num_found, split.num_false_positives, split.num_predicted) == (1, 0, 2)


def test_ignored_voxels_make_no_false_positive_and_no_miss():
    coverage = np.ones(GRID.shape, bool)
    coverage[..., 20:50] = False
    counts = count(cubes(0, 25), cubes(0, 35, 48, 70), coverage)
    assert (counts.num_lesions, counts.num_false_positives, counts.num_ignored) == (1, 1, 2)


@pytest.mark.parametrize("starts", [(0, 20), (0, 20, 40)])
def test_a_lesion_of_a_minority_only_changes_the_count(starts):
    readers = {"ann": cubes(0, 20, 40), "bob": cubes(0, 20), "eve": cubes(0)}
    scores = score_patients(readers, [PredictedObject(cubes(x), "roi", 0.9) for x in starts])
    measures = scores.measures()
    surplus = len(starts) - 2
    assert [estimate.value for estimate in measures.values()] == [1, 0, surplus, surplus]
    assert "minority of the readers marked (10)" in describe_scores(scores, "")
    assert scores.beside_readers().fillna("model").to_numpy().tolist()[:3] == [
        ["ann", 1, 1],
        ["bob", 1, 0],
        ["eve", 0.5, 0],
    ]
    assert "eve against the others" in draw_charts(scores, "lesions", "", "mm")[0].description


def test_the_curve_includes_dropped_lesions_and_seeds_add_no_patients():
    predicted = [
        PredictedObject(cubes(0, side=10), "roi", 0.99),
        PredictedObject(cubes(60), "roi", 0.95),
        PredictedObject(cubes(20), "roi", 0.9),
        PredictedObject(cubes(70), "roi", 0.7, is_dropped=True),
        PredictedObject(cubes(30), "roi", 0.6, is_dropped=True),
    ]
    readers = {"ann": joined(cubes(0, side=10), cubes(20, 30, 40))}
    scores = score_patients(readers, predicted, seeds=(0, 1))
    curve = scores.curve()
    at_rates = np.interp([0.5, 1.5, 2.2], curve["false_positives_per_scan"], curve["sensitivity"])
    assert at_rates.tolist() == [0.25, 0.5, 0.75]
    by_size = {ends: (share.value, share.num_samples) for ends, share in scores.by_size().items()}
    assert by_size == {(0, 5): (pytest.approx(1 / 3), 30), (10, 20): (1, 10)}
    assert describe_scores(scores, "").startswith("20 of 40 lesions found, with 10 false positives")
    one_seed = score_patients(readers, predicted).measures()
    for name, estimate in scores.measures().items():
        assert estimate.as_row() == pytest.approx(one_seed[name].as_row())


def test_the_ranges_of_size_shrink_under_a_microscope():
    lesions = joined(cubes(0, side=10), cubes(20))
    scores = score_patients({"ann": lesions}, [])
    tiny = scores.lesions.assign(diameter_mm=scores.lesions["diameter_mm"] / 1000)
    chart = draw_charts(LesionScores(tiny, scores.counts), "lesions", "", "mm")[1]
    assert "below 0.005 mm" in chart.description
    assert "0.01 to 0.02 mm" in chart.description


def test_intervals_rest_on_patients_and_allow_for_unseen_errors():
    many = cubes(*range(0, 100, 5))
    perfect = [PredictedObject(many, "roi", 1)]
    measures = score_patients({"ann": many}, perfect).measures()
    # Those of Clopper and Pearson for 10 of 10, and of Garwood for a count of 0.
    assert measures[SENSITIVITY].low == pytest.approx(0.6915, abs=1e-3)
    assert measures[FALSE_POSITIVES].high == pytest.approx(0.3689, abs=1e-3)
    few = score_patients({"ann": many}, perfect, num_patients=3).measures()
    assert np.isnan([few[SENSITIVITY].low, few[FALSE_POSITIVES].high]).all()


def test_healthy_images_have_false_positives_but_no_sensitivity():
    scores = score_patients({"ann": cubes()}, [PredictedObject(cubes(0, 20), "roi", 0.8)])
    assert np.isnan(scores.measures()[SENSITIVITY].value)
    assert scores.measures()[FALSE_POSITIVES].value == 2
    (errors,) = draw_charts(scores, "lesions", "", "mm")
    assert "2 too many: 10 images" in errors.description


def test_a_close_up_shows_its_own_error():
    reference, mask = cubes(0), cubes(90)
    rows, _ = LesionScorer({"ann": reference}, GRID).score(mask)
    values = reference.to_array()[None].astype(np.float32)
    channels = (Channel("t1", "relative"),)
    image = ScoredImage(
        "p1", lambda box: values[:, *box], channels, GRID, mask_outlines(reference, mask)
    )
    miss, false_positive = (image.close_up(row, "mm").picture for row in worst_errors(rows))
    assert ("reference" in miss, "prediction" in miss) == (True, False)
    assert ("reference" in false_positive, "prediction" in false_positive) == (False, True)
