"""The Brock model, against values of an independent implementation."""

import pytest

from quorum_ct_reader.guidelines.risk import Risk, RiskFactors, brock_risk, is_rated_spiculated

WOMAN_OF_65 = RiskFactors(age_years=65, sex="female", family_history=False, emphysema=False)


def risk_of_smooth_nodule(patient: RiskFactors, lobe="upper") -> Risk:
    """Return the risk of a single, solid, smooth nodule of 15 mm."""
    return brock_risk(
        patient, long_axis_mm=15, texture="solid", is_spiculated=False, lobe=lobe, num_nodules=1
    )


def test_a_spiculated_part_solid_nodule_with_every_risk_factor():
    patient = RiskFactors(age_years=70, sex="female", family_history=True, emphysema=True)
    risk = brock_risk(
        patient,
        long_axis_mm=10,
        texture="part-solid",
        is_spiculated=True,
        lobe="upper",
        num_nodules=3,
    )
    assert risk.low == risk.high == pytest.approx(0.4141, abs=5e-5)
    assert risk.unknown == ()


def test_a_smooth_solid_nodule_without_risk_factors():
    risk = risk_of_smooth_nodule(WOMAN_OF_65)
    assert risk.low == risk.high == pytest.approx(0.2537, abs=5e-5)


def test_what_is_unknown_gives_the_range_from_the_best_to_the_worst_case():
    """An unknown age counts as 50 to 75 years. The worst lobe is the helper's default, "upper"."""
    risk = risk_of_smooth_nodule(RiskFactors(), lobe=None)
    best = RiskFactors(age_years=50, sex="male", family_history=False, emphysema=False)
    worst = RiskFactors(age_years=75, sex="female", family_history=True, emphysema=True)
    assert risk.low == pytest.approx(risk_of_smooth_nodule(best, lobe="middle").low)
    assert risk.high == pytest.approx(risk_of_smooth_nodule(worst).high)
    assert risk.unknown == ("age", "sex", "family_history", "emphysema", "lobe")


def test_the_header_fills_in_only_what_the_user_left_open():
    assert RiskFactors().completed(age_years=70, sex="female") == RiskFactors(
        age_years=70, sex="female"
    )
    assert WOMAN_OF_65.completed(age_years=40, sex="male") == WOMAN_OF_65
    assert RiskFactors().completed(age_years=None, sex="other") == RiskFactors()


def test_spiculation_is_unknown_where_radiologists_would_disagree():
    assert is_rated_spiculated(mean=1.2, spread=0.5) is False
    assert is_rated_spiculated(mean=2.3, spread=1.3) is None
    assert is_rated_spiculated(mean=4.5, spread=0.7) is True
