"""A whole run of `reproduce_papers`, with the papers that need no download."""

import pytest
from guides import PAPER_ROWS
from workflow_copy import change, failed_logs, reuse_annotations, snakemake

from quorum.core.tables import read_table
from quorum.results.papers.paper import find_paper

# Hancock and Magnan average 100 random splits. One split's accuracy has a standard deviation of
# about 0.01, and guessing would reach 0.5.
NUM_SPLITS = 5
TRAINED_TOLERANCE = 0.025


@pytest.mark.slow
def test_the_classifiers_learn_and_the_figures_are_those_in_the_guide(project):
    change(
        project / "workflow/extensions/lidc_papers/config/papers/hancock2016.yaml",
        {"protocol": {"num_splits": NUM_SPLITS}},
    )
    reuse_annotations(project)
    run = snakemake(project, "--cores", "2", "reproduce_papers")
    assert run.returncode == 0, run.stdout + failed_logs(project)

    figures = read_table(project / "results/reproduce_papers/results.csv", "paper_figures")
    figures = figures.set_index(["paper", "figure"])
    for name, figure_name, _, ours, status in PAPER_ROWS:
        row = figures.loc[name, figure_name]
        if not find_paper(name).runs_by_default:
            assert row["status"] == "not run"
        elif name == "hancock2016":
            assert row["ours"] == pytest.approx(float(ours), abs=TRAINED_TOLERANCE)
        else:
            assert row["status"] == status
            assert row["ours"] == pytest.approx(float(ours), abs=0.001)
    # Every figure that differs from the published one has a note that explains it.
    differing = figures.query("status == 'differs' and paper != 'hancock2016'")
    assert differing["note"].notna().all()
