"""score_detections: LUNA16's rules one by one, and two submissions with known results."""

import numpy as np
import pandas as pd
import pytest
import score_detections

from quorum.tasks.detection.froc import RATES, froc, match_marks, sensitivities


def findings(rows, value):
    """Return a table of (series, x, value) on the line y = z = 0."""
    frame = pd.DataFrame(rows, columns=["seriesuid", "coordX", value])
    return frame.assign(coordY=0.0, coordZ=0.0)


def match(marks, nodules, excluded=(), series=("a", "b")):
    """Match detections with nodules in two scans."""
    tables = findings(marks, "probability"), findings(nodules, "diameter_mm")
    return match_marks(*tables, findings(list(excluded), "diameter_mm"), list(series))


def test_a_hit_lies_strictly_within_the_radius_and_an_unknown_diameter_is_10_mm():
    nodules = [("a", 0.0, 6.0), ("b", 0.0, -1.0)]
    found = match([("a", 3.0, 0.9), ("a", 2.9, 0.5), ("b", 4.9, 0.1), ("b", 5.0, 0.2)], nodules)
    assert found.counts["true_positives"] == found.counts["false_positives"] == 2


def test_a_nodule_takes_its_best_mark_and_a_mark_counts_for_two_nodules():
    nodules = [("a", 0.0, 10.0), ("a", 4.0, 10.0)]
    found = match([("a", 2.0, 0.3), ("a", 1.0, 0.8), ("a", -4.0, 0.9)], nodules)
    assert found.marks["probability"].tolist() == [0.9, 0.8]
    assert (found.counts["double"], found.counts["false_positives"]) == (3, 0)


def test_excluded_findings_cost_nothing_but_hide_no_nodule():
    excluded = [("a", 0.0, 8.0), ("a", 50.0, -1.0)]
    found = match([("a", 0.0, 0.9), ("a", 50.0, 0.9)], [("a", 0.0, 8.0)], excluded)
    assert (found.counts["true_positives"], found.counts["excluded"]) == (1, 1)
    assert found.counts["false_positives"] == 0


def test_at_most_100_marks_count_and_ties_at_the_bound_fall_out():
    marks = [("a", 1000.0 + k, 0.9) for k in range(98)] + [("a", 0.0, 0.5)] * 4
    found = match(marks, [("a", 0.0, 6.0)])
    assert (found.counts["marks"], found.counts["over_limit"]) == (98, 4)
    assert found.counts["false_negatives"] == 1


def test_scans_without_a_mark_count_and_the_curve_is_linear():
    # Two scans: one false positive is half of one per scan.
    found = match([("a", 0.0, 0.9), ("a", 99.0, 0.8), ("b", 0.0, 0.7)], [("a", 0, 6), ("b", 0, 6)])
    curve = dict(zip(RATES, sensitivities(found, np.ones((1, 2), int))[0], strict=True))
    assert (curve[0.125], curve[0.25], curve[0.5], curve[8.0]) == (0.5, 0.5, 1.0, 1.0)
    assert match([], [("a", 0.0, 6.0)]).counts["false_negatives"] == 1
    assert froc(match([], [("a", 0.0, 6.0)]), resamples=10, seed=0)["sensitivity"].sum() == 0


@pytest.mark.parametrize(
    ("submission", "series", "counts", "sensitivity", "cpm"),
    [
        (
            "submission_subset9", "seriesuids_subset9", (98, 1358, 7, 1750, 277, 17),
            (0.6952, 0.7714, 0.8286, 0.8857, 0.9238, 0.9333, 0.9333), "0.853061",
        ),
        (
            "submission_synthetic", "seriesuids", (886, 8237, 300, 13138, 3499, 516),
            (0.3634, 0.5613, 0.6513, 0.6956, 0.7206, 0.7339, 0.7428), "0.638436",
        ),
    ],
)  # fmt: skip
@pytest.mark.slow
def test_the_challenges_own_numbers(
    real_data, tmp_path, caplog, submission, series, counts, sensitivity, cpm
):
    caplog.set_level("INFO", "quorum")
    folder, out = real_data / "luna16", tmp_path / "froc.csv"
    names = {"submission": submission, "annotations": "annotations", "series": series}
    names["excluded"] = "annotations_excluded"
    flags = [word for key, name in names.items() for word in (f"--{key}", f"{folder / name}.csv")]
    score_detections.main([*flags, "--resamples", "200", "--out-froc", str(out)])
    lines = dict(line.rsplit(" ", 1) for line in caplog.messages)
    names = ("true positives", "false positives", "false negatives", "marks", "excluded", "double")
    assert tuple(int(lines[f"{name}:"]) for name in names) == counts
    assert lines["CPM"] == cpm
    table = pd.read_csv(out)
    assert tuple(table["sensitivity"].round(4)) == sensitivity
    assert (table["low"] < table["sensitivity"]).all()
    assert (table["sensitivity"] < table["high"]).all()


def test_a_line_without_a_number_is_named(tmp_path):
    path = tmp_path / "marks.csv"
    path.write_text("seriesuid,coordX,coordY,coordZ,probability\na,1,2,3,0.5\na,1,2,,0.5\n")
    with pytest.raises(score_detections.InputError, match=r"line 3 of .*marks.csv"):
        score_detections.read_findings(path, "probability")
