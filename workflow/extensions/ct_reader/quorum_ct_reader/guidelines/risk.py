"""The probability that a nodule is lung cancer, by the Brock model.

The model was fitted to first screening scans of smokers and former smokers of 50 to 75 years. It
knows nothing of growth.

Source: McWilliams 2013 (doi 10.1056/NEJMoa1214726), table 2, the full model with spiculation.
"""

from dataclasses import dataclass
from typing import Literal, TypeAlias

from pydantic import Field
from scipy.special import expit

from quorum.core.settings import Settings

Lobe: TypeAlias = Literal["upper", "middle", "lower"]

BROCK = {
    "intercept": -6.7892,
    "per_year": 0.0287,
    "mean_age_years": 62,
    "female": 0.6011,
    "family_history": 0.2961,
    "emphysema": 0.2953,
    "size": -5.3854,
    "mean_size_term": 1.58113883,
    "ground glass": -0.1276,
    "part-solid": 0.3770,
    "solid": 0.0,
    "upper_lobe": 0.6581,
    "per_nodule": -0.0824,
    "mean_num_nodules": 4,
    "spiculation": 0.7729,
}
"""The model's coefficients, and the values at which its terms are centred."""
# ASSUME: a patient of unknown age is as old as those the model was fitted to (McWilliams 2013).
UNKNOWN_AGES_YEARS = (50, 75)
# ASSUME: a nodule is spiculated from the middle of LIDC-IDRI's scale of 1 to 5 on (choice).
MIN_SPICULATED_RATING = 3.0


class RiskFactors(Settings):
    """What is known of the patient, for the Brock model. What isn't makes the risk a range."""

    age_years: float | None = Field(default=None, ge=0, le=120)
    """Age at the scan; by default as in its header."""
    sex: Literal["female", "male"] | None = None
    """By default as in the scan's header."""
    family_history: bool | None = None
    """Whether a parent, sibling or child had lung cancer."""
    emphysema: bool | None = None
    """Whether the scan shows emphysema."""
    lobes: dict[int, Lobe] = Field(default_factory=dict)
    """The lobe of some findings, by their numbers."""

    def completed(self, age_years: float | None, sex: str) -> RiskFactors:
        """Return these factors, with a header's age and sex where none was given."""
        header_sex = sex if sex in ("female", "male") else None
        known_age_years = age_years if self.age_years is None else self.age_years
        return self.model_copy(update={"age_years": known_age_years, "sex": self.sex or header_sex})


@dataclass(frozen=True)
class Risk:
    """The probability of cancer: the lowest and the highest that the unknown inputs allow."""

    low: float
    high: float
    unknown: tuple[str, ...]
    """The names of these inputs."""


def brock_risk(
    patient: RiskFactors,
    *,
    long_axis_mm: float,
    texture: str | None,
    is_spiculated: bool | None,
    lobe: Lobe | None,
    num_nodules: int,
) -> Risk:
    """Return the probability that a nodule is diagnosed as cancer within 2 to 4 years.

    Args:
        patient: What is known of the patient.
        long_axis_mm: The nodule's largest diameter in an axial slice.
        texture: `solid`, `part-solid` or `ground glass`; None if unknown, like the next two.
        is_spiculated: Whether the nodule's margin is spiculated.
        lobe: Where it lies.
        num_nodules: In the whole scan.
    """
    ages_years = UNKNOWN_AGES_YEARS if patient.age_years is None else [patient.age_years]
    textures = [texture] if texture else ["solid", "part-solid", "ground glass"]
    # What each input may add to the logit: one value if it is known, several if it isn't.
    possible_terms = {
        "age": [BROCK["per_year"] * (age - BROCK["mean_age_years"]) for age in ages_years],
        "sex": _terms("female", patient.sex == "female" if patient.sex else None),
        "family_history": _terms("family_history", patient.family_history),
        "emphysema": _terms("emphysema", patient.emphysema),
        "lobe": _terms("upper_lobe", lobe == "upper" if lobe else None),
        "texture": [BROCK[name] for name in textures],
        "spiculation": _terms("spiculation", is_spiculated),
    }
    # The published transform falls as a nodule grows, and its coefficient is negative.
    size_term = (long_axis_mm / 10) ** -0.5 - BROCK["mean_size_term"]
    count_term = num_nodules - BROCK["mean_num_nodules"]
    logit = BROCK["intercept"] + BROCK["size"] * size_term + BROCK["per_nodule"] * count_term
    return Risk(
        low=float(expit(logit + sum(min(terms) for terms in possible_terms.values()))),
        high=float(expit(logit + sum(max(terms) for terms in possible_terms.values()))),
        unknown=tuple(name for name, terms in possible_terms.items() if len(terms) > 1),
    )


def is_rated_spiculated(mean: float, spread: float) -> bool | None:
    """Return whether a nodule is spiculated; None if radiologists are expected to disagree.

    Args:
        mean: Of their ratings of its spiculation, from 1 to 5.
        spread: The standard deviation of these.
    """
    if abs(mean - MIN_SPICULATED_RATING) < spread:
        return None
    return mean >= MIN_SPICULATED_RATING


def _terms(coefficient: str, is_present: bool | None) -> list[float]:
    """Return what a factor adds to the logit: both possibilities if it is unknown."""
    if is_present is None:
        return [0.0, BROCK[coefficient]]
    return [BROCK[coefficient] if is_present else 0.0]
