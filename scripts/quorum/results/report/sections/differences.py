"""The settings in which experiments differ, whether a user, a recipe or the planner chose them."""

import pandas as pd

from quorum.pages.tables import Heading, Table
from quorum.results.report import SECTIONS
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.section import Content, Section
from quorum.results.report.tables import make_table

# The differences that stand beside the scores, each with a regular expression for its settings.
_MAIN_SETTINGS = {
    "Steps": "max_steps",
    "Batches": "batch_size|accumulate_batches",
    "Training crops": "training_crop_vox",
    "Prediction windows": "crop_vox",
    "Losses": r"losses\..*",
    "Optimisers": r"optimizer\..*|schedule\.name",
    "Starting weights": r"start_from\.weights",
}


@SECTIONS.register
class Differences(Section):
    """What else may explain why one network scores better than another."""

    title = "How the experiments differ"
    pages = {"models": 62}
    required_tables = ("differing_settings",)
    depends_on_images = False
    is_folded = True

    def build(self) -> Content | None:
        """Return a table for each task, with a column for each experiment."""
        rows = self.tables["differing_settings"]
        if rows.empty:
            return None
        return Content(
            gist=f"in {rows['setting'].nunique()} of their settings",
            tables=[
                _side_by_side(self.inputs, task, its_rows)
                for task, its_rows in rows.groupby("task")
            ],
        )


def describe_differences(inputs: ReportInputs, experiment: str) -> list[str]:
    """Return how the networks of an experiment's task differ in their main settings.

    Each is a sentence, such as `Steps differ: 1900 (unet, mine); 150 (vnet).`
    """
    rows = inputs.tables.get("differing_settings")
    if rows is None:
        return []
    # An external model has no settings, but the networks that it is compared with do.
    names = inputs.compared_methods if experiment in inputs.compared_methods else [experiment]
    rows = rows[rows["task"].isin(rows.loc[rows["experiment"].isin(names), "task"])]
    sentences = []
    for subject, pattern in _MAIN_SETTINGS.items():
        settings = rows[rows["setting"].str.fullmatch(pattern)]
        values = settings.pivot(index="setting", columns="experiment", values="value")
        describe = _describe_losses if subject == "Losses" else _describe_values
        names_by_value: dict[str, list[str]] = {}
        for name in settings["experiment"].unique():
            names_by_value.setdefault(describe(values, name), []).append(
                inputs.terms.title_of(name)
            )
        if groups := [f"{value} ({', '.join(group)})" for value, group in names_by_value.items()]:
            sentences.append(f"{subject} differ: {'; '.join(groups)}.")
    return sentences


def _describe_values(values: pd.DataFrame, experiment: str) -> str:
    phrases = []
    for key, value in values[experiment].dropna().items():
        name = key.rpartition(".")[2]
        needs_name = key not in _MAIN_SETTINGS.values() and name != "name"
        phrases.append(f"{name} {value}" if needs_name else value)
    return ", ".join(phrases)


def _describe_losses(values: pd.DataFrame, experiment: str) -> str:
    """Return an experiment's terms, each with what differs among the experiments that have it."""
    terms = []
    for term, settings in values.groupby(lambda key: key.split(".")[1]):
        settings = settings.dropna(axis="columns", how="all")
        if experiment not in settings:
            continue
        name = settings[experiment].dropna().get(f"losses.{term}.class_path", term)
        if f"losses.{term}.weight" in settings.index:
            settings = settings[settings.nunique(axis="columns", dropna=False) > 1]
        phrases = [name.rpartition(".")[2], _describe_values(settings, experiment)]
        terms.append(", ".join(filter(None, phrases)))
    return " + ".join(terms) or "only what all share"


def _side_by_side(inputs: ReportInputs, task: str, rows: pd.DataFrame) -> Table:
    # Without the prefix, an experiment could be taken for a column whose values have labels.
    values = rows.pivot(index="setting", columns="experiment", values="value").add_prefix("in_")
    headings = [
        Heading(f"in_{name}", inputs.terms.title_of(name)) for name in rows["experiment"].unique()
    ]
    return make_table(
        f"settings-{task}",
        f"Settings that differ between the networks for {task}",
        values.loc[rows["setting"].unique()].reset_index(),
        [Heading("setting", "setting"), *headings],
    )
