"""Papers' files, the rule for tolerances, the verdicts and their page."""

import pandas as pd
import pytest
import yaml

from quorum.config.published import PUBLISHED
from quorum.core.errors import InputError
from quorum.core.tables import read_table, write_table
from quorum.results.papers.measuring import Measurement
from quorum.results.papers.paper import Paper, PaperFigure, find_paper, paper_paths, select_papers
from quorum.results.papers.verdicts import FigureVerdict
from quorum.results.report.reproductions import ChartRange
from scripts.evaluate.reproduce_papers import reproduce_papers

WITHOUT_FILES = ["aresta2019", "armato2011", "hancock2016", "quorum_recipe", "setio2017"]
PAPER = {
    "title": "Doe <b>2020</b>",
    "source": "A journal",
    "url": None,
    "what_was_read": "All.",
    "methods": {"cohort": "All scans.", "metric": "IoU."},
    "guesses": {"cohort": "Some scans."},
    "protocol": {"name": "reader_pairs", "metric": "iou"},
    "figures": [
        {"name": "near", "published": 0.6, "measurement": "iou"},
        {"name": "far", "published": 0.7, "measurement": "iou", "note": "Other readers."},
        {"name": "network", "published": 0.5, "measurement": None, "note": "No weights."},
    ],
    "caveats": [
        {"question": "Why?", "explanation": "So.", "measurements": {"as is": "iou", "else": "few"}}
    ],
}


def reproduce(folder, paper):
    """Return the table `paper_figures` for two copies of a paper; only "ran" has measurements."""
    for name in ("ran", "idle"):
        (folder / f"{name}.yaml").write_text(yaml.safe_dump(paper, sort_keys=False))
    rows = [
        {"measurement": "iou", "value": 0.605, "low": 0.58, "high": 0.63, "interval": "a guess"},
        {"measurement": "few", "value": 0.4},
    ]
    write_table(rows, folder / "ran.csv", "paper_measurements")
    reproduce_papers(
        papers=[folder / "ran.yaml", folder / "idle.yaml"],
        measurements=[folder / "ran.csv"],
        published=sorted(PUBLISHED.glob("*.yaml")),
        out_results=folder / "results.csv",
        out_caveats=folder / "caveats.csv",
        out_page=folder / "index.html",
    )
    return read_table(folder / "results.csv", "paper_figures")


@pytest.mark.parametrize(
    ("figure", "within", "beyond"),
    [
        ({"kind": "trained", "published": 0.59}, (0.58, 0.60), (0.5799, 0.6001)),
        ({"kind": "trained", "published": 0.949, "spread": 0.007}, (0.942, 0.956), (0.941, 0.957)),
        ({"published": 1000, "unit": "count"}, (1000,), (999, 1001)),
        ({"published": 0.9793}, (0.97926, 0.97934), (0.9792, 0.9794)),
        ({"published": 0.809, "decimals": 4}, (0.80904,), (0.8091,)),
        ({"kind": "rescored", "published": 0.842, "decimals": 1}, (0.8424,), (0.8426,)),
    ],
)
def test_a_figure_is_reproduced_only_within_its_tolerance(figure, within, beyond):
    published = PaperFigure(name="a", measurement="a", **figure)
    assert {FigureVerdict(published, Measurement(ours)).status for ours in within} == {"reproduced"}
    assert {FigureVerdict(published, Measurement(ours)).status for ours in beyond} == {"differs"}
    assert FigureVerdict(published, None).status == "not run"


def test_a_figure_that_fails_under_another_guess_is_not_reproduced(tmp_path):
    figure = PAPER["figures"][0] | {"alternatives": ["few"]}
    assert reproduce(tmp_path, PAPER | {"figures": [figure]})["status"][0] == "depends on a guess"


def test_a_file_can_neither_set_a_tolerance_nor_give_a_percentage():
    with pytest.raises(InputError, match="unknown key 'tolerance'"):
        PaperFigure(name="a", measurement="a", published=0.5, tolerance=0.2)
    with pytest.raises(InputError, match="divide the number by 100"):
        PaperFigure(name="a", measurement="a", published=85.74)


def test_a_duplicate_figure_is_refused():
    with pytest.raises(InputError, match="only once"):
        Paper.parse(PAPER | {"figures": PAPER["figures"][:1] * 2}, origin="a test")


def test_only_what_was_measured_has_a_verdict(tmp_path):
    results = reproduce(tmp_path, PAPER)
    assert " ".join(results.columns[:6]) == "paper figure published ours tolerance status"
    # Not run: the figure "network" of the paper that ran, and all three of the other one.
    assert list(results["status"]) == ["reproduced", "differs", *["not run"] * 4]
    assert list(results["ours"].isna()) == list(results["status"] == "not run")
    far = results.iloc[1]
    assert (far["ours"], far["low"], far["high"]) == (0.605, 0.58, 0.63)
    assert (far["guessed"], far["note"]) == (["cohort"], "Other readers.")


def test_a_comparison_reproduces_nothing_however_close_it_comes(tmp_path):
    trained = [figure | {"kind": "trained"} for figure in PAPER["figures"]]
    table = reproduce(tmp_path, PAPER | {"kind": "comparison", "figures": trained})
    assert table.query("paper == 'ran'")["status"].tolist() == ["compared", "compared", "not run"]
    assert "figures are reproduced" not in (tmp_path / "index.html").read_text()


def test_a_recalled_figure_is_neither_called_published_nor_reproduced(tmp_path):
    recalled = {"name": "from memory", "recalled": 0.605, "measurement": "iou"}
    table = reproduce(tmp_path, PAPER | {"figures": [recalled]})
    assert table["status"].tolist() == ["compared", "not run"]
    assert table["recalled"].tolist() == [0.605, 0.605]
    assert table[["published", "tolerance"]].isna().all(axis=None)
    page = (tmp_path / "index.html").read_text(encoding="utf-8")
    assert ">Recalled<" in page
    assert ">Published" not in page
    assert "figures are reproduced" not in page


def test_a_recalled_figure_among_published_ones_is_labelled_and_not_counted(tmp_path):
    recalled = {"name": "from memory", "recalled": 0.605, "measurement": "iou"}
    reproduce(tmp_path, PAPER | {"figures": [*PAPER["figures"], recalled]})
    page = (tmp_path / "index.html").read_text(encoding="utf-8")
    assert "<b>1 of 2</b>" in page
    assert page.count("<small>recalled</small>") == 2


@pytest.mark.parametrize("numbers", [{}, {"published": 0.5, "recalled": 0.5}])
def test_a_figure_is_either_published_or_recalled(numbers):
    with pytest.raises(InputError, match="exactly one number"):
        PaperFigure(name="a", measurement="a", **numbers)


def test_the_table_of_caveats_has_a_row_for_each_measured_variant(tmp_path):
    reproduce(tmp_path, PAPER)
    caveats = read_table(tmp_path / "caveats.csv", "paper_caveats")
    assert caveats[["paper", "variant", "ours"]].to_numpy().tolist() == [
        ["ran", "as is", 0.605],
        ["ran", "else", 0.4],
    ]
    assert pd.isna(caveats["interval"][1])


def test_a_misspelled_measurement_is_an_error_and_not_a_figure_that_wasnt_run(tmp_path):
    figures = [{"name": "a", "published": 0.6, "measurement": "iuo"}]
    with pytest.raises(InputError, match="'iuo' is unknown"):
        reproduce(tmp_path, PAPER | {"figures": figures})
    assert not (tmp_path / "results.csv").exists()


def test_the_page_has_verdicts_guesses_caveats_and_context(tmp_path):
    """Of the 2 x 3 figures, only "near" and "far" of "ran" are measured; "near" is reproduced.

    The context, such as CF-CNN, comes from the files in `PUBLISHED`.
    """
    reproduce(tmp_path, PAPER)
    page = (tmp_path / "index.html").read_text(encoding="utf-8")
    for phrase in (
        "<b>1 of 2</b>",
        "Not run: 4.",
        "Doe &lt;b&gt;2020",
        "0.5800 to 0.6300",
        "Guessed cohort.",
        "No weights.",
        "papers=[idle]",
        "Context, not reproduced",
        "CF-CNN",
    ):
        assert phrase in page
    assert page.count("What the number hides") == 1
    assert page.count("Other readers.") == 1
    assert "papers=[ran]" not in page


def test_a_chart_is_scaled_by_the_tolerance_and_keeps_far_values_in_sight():
    """The axis spans four tolerances of 0.01 on each side, so one tolerance is 12.5 % of it."""
    axis = ChartRange.around(PaperFigure(name="a", kind="trained", measurement="a", published=0.5))
    positions = [axis.position(value) for value in (0.1, 0.5, 0.51, 0.9)]
    assert positions == ["0.0%", "50.0%", "62.5%", "100.0%"]


def test_an_axis_over_equal_values_puts_them_in_the_middle():
    assert ChartRange.spanning([Measurement(3), Measurement(3)]).position(3) == "50.0%"


@pytest.mark.parametrize("name", paper_paths())
def test_each_paper_is_valid_and_has_a_source_of_data(name):
    paper = find_paper(name)
    assert paper.files or paper.study or paper.protocol.needs_annotations


def test_papers_with_files_run_only_if_they_are_added():
    assert select_papers(()) == WITHOUT_FILES
    assert select_papers(("zhu2018",)) == [*WITHOUT_FILES, "zhu2018"]
    assert {"nielsen2015", "orlando2017", "zhu2018"} < set(select_papers("all"))
    with pytest.raises(InputError, match="zhu2018"):
        select_papers(("zhu2019",))
