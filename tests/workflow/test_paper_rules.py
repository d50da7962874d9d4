"""The target reproduce_papers: what it plans, and what it finds."""

import re

import pytest
from workflow_copy import ROOT, failed_logs, planned_jobs, snakemake

from quorum.core.tables import read_table
from quorum.papers.paper import find_paper, select_papers

# A row's groups: the paper's name, the figure's name, the published value, ours, and the status.
GUIDE_ROW = re.compile(
    r"^\| \[.+\]\(\S*config/papers/(\w+)\.yaml\)[^|]*"
    r" \| (.+) \| ([\d.]+) \| ([\d.]+|-) \| ([\w ]+) \|$",
    re.MULTILINE,
)
GUIDE_ROWS = GUIDE_ROW.findall(
    (ROOT / "docs/guides/reproduce-papers.md").read_text(encoding="utf-8")
)
DEFAULT_JOBS = {"list_series", "read_annotations", "group_annotations", "reproduce_papers"}
DEFAULT_JOBS |= {f"run_paper:{name}" for name in select_papers(())}


def test_by_default_nothing_is_downloaded_and_no_network_is_trained(project):
    assert planned_jobs(snakemake(project, "-n", "reproduce_papers")) == DEFAULT_JOBS


def test_an_added_paper_gets_its_files_from_the_named_copy(project, tmp_path):
    settings = ["papers=[zhu2018]", f"fetch_paper_files={{copies: {{zhu2018: {tmp_path}}}}}"]
    result = snakemake(project, "-n", "-p", "reproduce_papers", "--config", *settings)
    assert planned_jobs(result) - DEFAULT_JOBS == {"fetch_paper_files:zhu2018", "run_paper:zhu2018"}
    assert f"--copy {tmp_path} " in result.stdout


@pytest.mark.parametrize(
    ("setting", "message"),
    [
        ("papers=[zhu2019]", "the paper 'zhu2019' is unknown"),
        ("read_annotations={xml: Snakefile}", "is reproduced from pylidc"),
    ],
)
def test_a_wrong_setting_is_a_one_line_error(project, setting, message):
    result = snakemake(project, "-n", "reproduce_papers", "--config", setting)
    assert result.returncode
    assert re.search(f"^error: .*{message}", result.stdout, re.MULTILINE), result.stdout
    assert "Traceback" not in result.stdout


def test_the_guide_lists_every_paper_with_the_published_value_of_its_yaml_file():
    assert {name for name, *_ in GUIDE_ROWS} == set(select_papers("all"))
    for name, figure_name, published, _, _ in GUIDE_ROWS:
        figures = {figure.name: figure for figure in find_paper(name).figures}
        assert figures[figure_name].published == float(published)


@pytest.mark.slow
def test_a_fresh_clone_reproduces_the_values_and_statuses_in_the_guide(project):
    result = snakemake(project, "--cores", "2", "reproduce_papers")
    assert result.returncode == 0, result.stdout + failed_logs(project)
    results = read_table(project / "results/reproduce_papers/results.csv", "paper_figures")
    # Every figure that differs from the published one has a note that explains it.
    assert results.loc[results["status"] == "differs", "note"].notna().all()

    results = results.set_index(["paper", "figure"])
    for name, figure_name, _, ours, status in GUIDE_ROWS:
        row = results.loc[name, figure_name]
        if not find_paper(name).runs_by_default:
            assert row["status"] == "not run"
        else:
            assert row["status"] == status
            # Other versions of scikit-learn may grow other trees.
            assert row["ours"] == pytest.approx(float(ours), abs=0.001)
