"""The parts of the report: tables, charts, pictures, and what sections compute."""

import csv
import io
import re
from xml.etree import ElementTree

import numpy as np
import pandas as pd
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from matplotlib.textpath import TextPath

from quorum.images.shareable import shareable
from quorum.metrics.bootstrap import Estimate
from quorum.pages import charts, figures, pictures
from quorum.pages.formatting import enough_digits
from quorum.pages.scores import format_interval
from quorum.pages.tables import Heading
from quorum.pages.templating import read_style
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.sections.checks import volume_errors
from quorum.results.report.sections.provenance import Reproducibility, find_assumptions, rule_costs
from quorum.results.report.sections.training import bin_means
from quorum.results.report.tables import make_table

SVG = "{http://www.w3.org/2000/svg}"


def test_volume_bias_known_answer():
    """The errors, +10 mm³ of 100 and -10 of 300, cancel in the total, but not as 10 % and 3.3 %.

    The truncated mask is left out.
    """
    frame = pd.DataFrame(
        {
            "subject": ["consensus"] * 3,
            "volume_native_mm3": [100.0, 300.0, 100.0],
            "volume_grid_mm3": [110.0, 290.0, 900.0],
            "diameter_mm": 10.0,
            "is_truncated": [False, False, True],
        }
    )
    (row,) = volume_errors(frame)
    assert row["num_masks"] == 2
    assert row["bias"] == pytest.approx(0.0)
    assert row["absolute"] == pytest.approx((10 + 100 / 30) / 2)


def test_a_contour_encloses_the_masks_area():
    """The SVG path goes around 20 x 10 pixels, and cuts an eighth of a pixel off each corner."""
    mask = np.zeros((40, 80, 80), bool)
    mask[20, 30:50, 35:45] = True
    view = pictures.choose_view(mask, (20, 30, 35), (1, 1, 1))
    # The path has an outline "Mx yLx y..Z" for each plane, the axial one first.
    axial = pictures.contour_path(mask, view).split("M")[1].rstrip("Z")
    points = np.array([[float(v) for v in pair.split()] for pair in axial.split("L")])
    x, y = points.T
    # The shoelace formula.
    area = abs(np.dot(x, np.roll(y, 1)) - np.dot(y, np.roll(x, 1))) / 2
    assert area == pytest.approx(20 * 10 - 4 * 0.125)
    low_y = view.start_zyx[1]
    low_x = view.start_zyx[2]
    assert (x.min(), x.max()) == (35 - low_x, 45 - low_x)
    assert (y.min(), y.max()) == (30 - low_y, 50 - low_y)


def test_pictures_have_the_head_at_the_top_and_the_patients_left_on_the_right():
    volume = np.zeros((40, 80, 80), np.int16)
    volume[26, 40, 40] = 1
    volume[20, 40, 46] = 2
    # A view of 36 voxels through (20, 40, 40). From that point, the 1 lies towards the head,
    # and the 2 towards the patient's left.
    view = pictures.PictureView(slices_zyx=(20, 40, 40), start_zyx=(2, 22, 22), side_px=36)
    axial, coronal, _ = pictures.cut_planes(volume, view)
    row_of_1, _ = np.argwhere(coronal == 1)[0]
    row_of_2, _ = np.argwhere(coronal == 2)[0]
    assert row_of_1 < row_of_2
    # x increases to the patient's left, which is on the right of the picture.
    _, column_of_2 = np.argwhere(axial == 2)[0]
    assert column_of_2 > view.side_px / 2


def test_what_is_not_covered_is_dark():
    coverage = np.zeros((40, 80, 80), np.uint8)
    coverage[:, :, 40:] = 1
    view = pictures.choose_view(np.zeros(coverage.shape, bool), (20, 40, 40), (1, 1, 1))
    white = shareable(np.full((1, 40, 80, 80), 255, np.uint8))
    levels = [
        white.plane(normal, 0).map(lambda plane: plane.squeeze()[..., None]) for normal in range(3)
    ]
    axial = pictures.join_planes(levels, coverage, view).values[:, : view.side_px, 0]
    # The view is centred, so the coverage begins in its middle.
    middle = view.side_px // 2
    assert set(axial[:, :middle].ravel()) == {pictures.UNCOVERED_GREY}
    assert set(axial[:, middle:].ravel()) == {255}


def test_a_chart_has_only_colours_of_the_theme_and_is_the_same_each_time():
    def draw():
        lines = [charts.Line(name, [0, 1], [0, 1], [0, 0.5], [0.1, 1]) for name in "ab"]
        return charts.lines("chart", "title", lines, x_label="x", y_label="y").inline()

    assert draw() == draw()
    # The tooltip of line b at x = 1.
    assert "<title>b, 1: 1.000</title>" in draw()
    # No colour is fixed, as in "fill: #123456"; each reads like "var(--ink, #123456)".
    assert not re.search(r"(fill|stroke): #", draw())
    themed_colours = set(re.findall(r"var\((--\w+), (#\w+)\)", draw()))
    assert ("--ink", figures.INK) in themed_colours
    for variable, colour in themed_colours:
        assert f"{variable}: light-dark({colour}," in read_style("charts.css")


@given(st.lists(st.floats(-5, 5), min_size=1, max_size=900))
def test_binning_keeps_the_range(values):
    means = bin_means(values)
    max_points_drawn = 240
    assert len(means) == min(len(values), max_points_drawn)
    assert min(values) - 1e-9 <= means.min()
    assert means.max() <= max(values) + 1e-9


@settings(max_examples=15, deadline=None)
@given(st.text("aÄ<>&\"'$\\{}#肺", min_size=1, max_size=40))
def test_special_characters_survive_in_a_figures_svg(text):
    with figures.open_canvas("f") as canvas:
        canvas.figure.text(0, 0, text)
        figure = canvas.finish(text, text)
    root = ElementTree.fromstring(figure.standalone("scan"))
    assert [root.find(f".//{SVG}{tag}").text for tag in ("title", "desc", "text")] == [text] * 3


def test_a_table_shows_labels_and_rounded_values_but_its_csv_keeps_raw_ones():
    rows = [{"measure": "hd95_mm", "value": 1 / 3, "low": 0.1, "high": 0.5}]
    headings = [Heading("measure", "measure"), Heading("value", "value", interval=("low", "high"))]
    table = make_table("t", "caption", rows, headings)
    assert [table.text(rows[0], c) for c in table.columns] == ["HD95, mm", "0.333 (0.100 to 0.500)"]
    lines = list(csv.reader(io.StringIO(table.csv_text(data_kind="scan"))))
    assert lines[1] == ["hd95_mm", str(1 / 3), "0.1", "0.5", "scan"]


def test_a_value_without_an_interval_is_formatted_alone():
    assert format_interval(0.5, None, None) == "0.500"


@pytest.mark.parametrize(("value", "digits"), [(None, 1), (0, 1), (0.7, 1), (0.0029, 4)])
def test_a_tiny_length_gets_more_digits(value, digits):
    assert enough_digits(value, 1) == digits


def test_assumptions_are_found_with_their_lines(tmp_path):
    script = tmp_path / "scripts" / "one.py"
    script.parent.mkdir(parents=True)
    script.write_text("x = 1\n# ASSUME: readers are alike (nobody)\n# and stay so.\ny = 2\n")
    (assumption,) = find_assumptions(script, tmp_path)
    assert assumption["line"] == 2
    assert assumption["choice"] == "readers are alike (nobody) and stay so."


def test_benchmarks_are_summed_by_rule(tmp_path):
    (tmp_path / "rule_a").mkdir()
    (tmp_path / "rule_a" / "1.tsv").write_text("s\tmax_rss\n2.0\t100\n")
    (tmp_path / "rule_a" / "2.tsv").write_text("s\tmax_rss\n3.0\t-\n")
    (row,) = rule_costs(tmp_path)
    assert (row["num_jobs"], row["total_s"], row["max_rss_mb"]) == (2, 5.0, 100.0)
    assert rule_costs(tmp_path / "none") == []


def test_without_benchmarks_the_working_folder_is_not_searched(tmp_path, monkeypatch):
    (tmp_path / "mine").mkdir()
    (tmp_path / "mine" / "other.tsv").write_text("s\n1\n")
    monkeypatch.chdir(tmp_path)
    assert not Reproducibility(ReportInputs()).build().figures


def test_long_names_of_a_sweep_stay_different_in_a_chart():
    names = [
        f"few_nodule_masks~weights={start}~training_patients={share}"
        for start in ("encoder_autoencoder", "encoder_masked", "none")
        for share in ("0.1", "0.25")
    ]
    labels = {charts.short_label(name) for name in names}
    assert len(labels) == len(names)
    assert "few_nodu…coder_masked, 0.1" in labels


def drawn_texts(figure: figures.RenderedChart) -> list[str]:
    return re.findall(r"<text[^>]*>([^<]*)</text>", figure.body)


@pytest.mark.parametrize(
    ("labels", "shown"),
    [
        (
            ["threshold baseline − 2D linear probe on DINOv2"],
            "baseline − 2D linear probe on DINOv2",
        ),
        (["3D compact U-Net (slow_learner)"], "3D compact U-Net (slow_learner)"),
        (["model, 3D ResNet, mask of the readers"], "3D ResNet"),
        (["3D U-Net (sweep~blur=0.2)", "3D U-Net (sweep~noise=0.2)"], "noise"),
    ],
)
def test_a_forest_plot_shows_what_tells_its_models_apart(labels, shown):
    rows = [charts.IntervalRow(label, Estimate(0.5, 0.4, 0.6)) for label in labels]
    assert shown in " ".join(drawn_texts(charts.intervals("a", "A", rows, x_label="Dice")))


def test_a_legend_of_long_titles_fits_into_its_chart():
    title = "3D encoder U-Net (few_nodule_masks~weights=encoder_autoencoder~training_patients={})"
    series = [charts.Line(title.format(share), [0, 1], [0, 1]) for share in (0.1, 0.25)]
    figure = charts.lines("a", "A", series, x_label="x", y_label="y")
    widths = [TextPath((0, 0), text, size=12).get_extents().width for text in drawn_texts(figure)]
    assert max(widths) < figure.width
