"""What `quorum evaluate` says of the order in which `quorum predict` lists the images."""

from quorum.inference.external_test.check_first import describe_check_first
from quorum.inference.external_test.scoring import STRUCTURE_SCORES
from quorum.inference.results import CaseResult
from quorum.metrics.bootstrap import Bootstrap

DICE = [0.1, 0.2, *(0.8 + k / 100 for k in range(18))]


def describe(qualities, warned=()):
    cases = [
        CaseResult(
            f"c{k}",
            quality,
            remarks=[],
            warnings=["cut off"] * (k in warned),
            rows={
                STRUCTURE_SCORES: [
                    {"patient_id": f"p{k}", "dice": dice} for dice in (float("nan"), DICE[k], 1)
                ]
            },
        )
        for k, quality in enumerate(qualities)
    ]
    return describe_check_first(cases, Bootstrap(200, seed=0))


def test_an_order_by_the_true_dice_finds_the_worst():
    answer = describe(DICE)
    assert answer.startswith("The ranking works better than chance.")
    assert "The 4 least confident cases included 2 of the worst 2." in answer


def test_the_opposite_order_finds_only_a_case_with_a_warning():
    opposite = [1 - dice for dice in DICE]
    assert "no better than chance" in describe(opposite)
    assert "included 0 of the worst 2" in describe(opposite)
    assert "included 1 of the worst 2" in describe(opposite, warned=[0])


def test_a_few_patients_get_no_answer():
    assert not describe(DICE[:9])
