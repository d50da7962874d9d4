"""Detectors compared: on the same nodules, with radiologists, and by size and texture."""

from quorum.core.bootstrap import clear_signs, mean_gain
from quorum.report import charts
from quorum.report.tables import Section, declared
from quorum.tasks.detection.measures import COORDINATES_MM
from quorum.tasks.headlines.detection import AXES, series

TITLE = "Detectors compared"
PLACES = {"models": 13}
NEEDS = ("detections", "detection_froc", "detection_groups")
USES = ("detection_readers",)


def section(inputs) -> Section:
    """Return all curves, differences between detectors, and sensitivity by group."""
    curves, found = inputs.ordered("detection_froc"), inputs.tables["detections"]
    tables = [declared("detection-groups", inputs.ordered("detection_groups"))]
    # The copies of a scan share its lungs and some nodules, but have no interval otherwise.
    is_pasted = inputs.data_kind == "pasted"
    unit = "sample_id" if is_pasted else "patient_id"
    if gaps := differences(found, list(curves["experiment"].unique()), unit):
        ends = "95 % CI over copies: too narrow" if is_pasted else "95 % CI"
        tables.insert(0, declared("detection-differences", gaps, {"ends": ends}))
    shown = {"froc": ("Nodules found, by false positives", curves)}
    # Radiologists are only compared on scans without pasted nodules: hardly any are left then.
    if "detection_readers" in inputs.tables and not is_pasted:
        title = "Nodules found that at least two of the other readers marked"
        shown["froc-readers"] = title, inputs.ordered("detection_readers")
    figures = [charts.lines(name, title, series(table), **AXES)
               for name, (title, table) in shown.items()]  # fmt: skip
    return Section("by size and texture, beside radiologists", {}, tables, figures)


def differences(found, experiments: list, unit: str) -> list:
    """Return how much more or less each experiment finds than the first one, nodule by nodule.

    Intervals are over the column `unit`.
    """
    nodules = found[found["outcome"].isin(["found", "missed"])]
    nodules = nodules.assign(is_found=nodules["outcome"] == "found")
    keys = ["patient_id", "sample_id", *COORDINATES_MM]
    wide = nodules.pivot_table("is_found", keys, "experiment", aggfunc="mean")
    first, *others = experiments
    gaps = []
    for name in others:
        gap = (wide[name] - wide[first]).dropna().astype(float)
        gain = mean_gain(gap.to_numpy(), gap.index.get_level_values(unit))
        gaps.append({"experiment": name, "first": first, **gain, "num_nodules": len(gap)})
    for gap, sign in zip(gaps, clear_signs(gaps), strict=True):
        gap["verdict"] = {1: "more", -1: "fewer"}.get(sign, "can’t be told")
    return gaps
