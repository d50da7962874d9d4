"""The notebooks run unchanged on the results of `make run`."""

import json

import matplotlib
import pytest
from split_study import write_folds, write_nodules
from workflow_copy import ROOT


@pytest.fixture
def first_steps(tmp_path, monkeypatch) -> str:
    """The first notebook's code. It starts in its folder, in a clone with a study's folds."""
    write_folds(tmp_path / "results", write_nodules(tmp_path / "results"))
    folder = tmp_path / "workflow" / "notebooks"
    folder.mkdir(parents=True)
    monkeypatch.chdir(folder)
    notebook = ROOT / "workflow" / "notebooks" / "first_steps.ipynb"
    cells = json.loads(notebook.read_text(encoding="utf-8"))["cells"]
    return "\n".join("".join(cell["source"]) for cell in cells if cell["cell_type"] == "code")


def test_the_notebook_draws_four_readers_in_four_colours_and_its_training_lowers_the_loss(
    first_steps,
):
    matplotlib.use("agg")
    variables = {}
    exec(first_steps, variables)
    colours = {tuple(contour.get_edgecolor()[0]) for contour in variables["axes"].collections}
    assert len(colours) == 4
    losses = variables["losses"]
    assert len(losses) == 10  # the notebook's number of steps
    assert losses[-1] < losses[0]
