"""How images were resampled to a common grid."""

from quorum.report.tables import Section, declared

TITLE = "How the images were prepared"
PLACES = {"data": 15}
NEEDS = ("grid",)


def section(inputs) -> Section:
    """Return the grid with reasons."""
    grid = inputs.tables["grid"]
    words = [", ".join(f"{value:.4g}" for value in values) for values in grid["values"]]
    return Section(tables=[declared("grid", grid.assign(values=words))])
