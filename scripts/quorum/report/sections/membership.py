"""What a trained network gives away of its training patients."""

from quorum.report.tables import Section, declared

TITLE = "What the models give away"
PLACES = {"models": 57}
NEEDS = ("membership",)


def section(inputs) -> Section:
    """Return how well training samples can be told from others, per run."""
    return Section(tables=[declared("membership", inputs.ordered("membership"))])
