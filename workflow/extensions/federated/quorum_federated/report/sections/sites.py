"""Networks that were trained at some sites only, scored on the samples of every site."""

import json

import numpy as np
import pandas as pd

from quorum.pages.formatting import Record, python_rows
from quorum.pages.tables import Heading, Table
from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section
from quorum.results.report.tables import make_table
from quorum.results.report.task_measures import AUROC, SUSPICION_AUROC

# Masks are compared with the reader left out instead.
_MEASURES = (AUROC, SUSPICION_AUROC)


@SECTIONS.register
class Sites(Section):
    """How well a network does at a site that it has or hasn't seen."""

    title = "Who trained on whom"
    pages = {"index": 26}
    required_tables = ("runs", "splits")
    optional_tables = ("by_group", *(measure.table for measure in _MEASURES))

    def build(self) -> Content | None:
        """Return each network's measure by site; None if there is only one site."""
        if self.tables["splits"]["site"].nunique() < 2:
            return None
        tables = [*self._dice_tables(), *self._measure_tables()]
        return Content(tables=tables) if tables else None

    def _training_of(self, experiment: str) -> Record:
        """Return the columns that say where and how an experiment was trained."""
        runs = self.tables["runs"]
        run = runs[runs["experiment"] == experiment].iloc[0]
        # The column `diff` holds the experiment's changes to the block `train_model`.
        changes = json.loads(run["diff"])
        settings = self.inputs.study.train_model.with_changes(
            changes, f"the experiment {experiment}"
        )
        # The setting is one site, a tuple of several, or missing.
        sites = settings.training_samples.get("site") or "all"
        phrases = [str(site) for site in sites] if isinstance(sites, tuple) else [str(sites)]
        if settings.strategy is not None:
            phrases.append(settings.strategy.describe())
        return {
            "experiment": experiment,
            "trained_on": ", ".join(filter(None, phrases)),
            "trained_patients": int(run["num_patients"]),
        }

    def _of_trained_experiments(self, table: pd.DataFrame) -> pd.DataFrame:
        return table[table["experiment"].isin(self.tables["runs"]["experiment"])]

    def _measure_tables(self) -> list[Table]:
        """Return a list with one table, of each classifier's or rating network's AUROC by site.

        The list is empty if the study has no such networks.
        """
        site_of = self.tables["splits"].set_index("patient_id")["site"]
        rows = []
        for measure in _MEASURES:
            if measure.table not in self.tables:
                continue
            scores = self._of_trained_experiments(
                measure.select(self.inputs.ordered(measure.table))
            )
            sites = scores["patient_id"].map(site_of)
            for (experiment, site), group in scores.groupby(["experiment", sites], sort=False):
                row = {
                    **self._training_of(experiment),
                    **measure.estimate(group).as_row(),
                    "site": site,
                    "measure": measure.label,
                    "num_patients": group["patient_id"].nunique(),
                }
                rows.append(row)
        return [self.table("sites-measures", rows)] if rows else []

    def _dice_tables(self) -> list[Table]:
        """Return two tables by site: each model's Dice minus a reader's, and the Dice of both.

        The list is empty if the study has no Dice by site.
        """
        if "by_group" not in self.tables:
            return []
        groups = self._of_trained_experiments(self.inputs.ordered("by_group"))
        groups = groups[groups["group"] == "site"]
        if groups.empty:
            return []
        # Keep the first row's part, so that cross-validation and test set aren't mixed.
        groups = groups[groups["part"] == groups["part"].iloc[0]]
        # `level` is the site's name. Each site gets a `key` that names its column in the tables.
        keys = {site: f"site{number}" for number, site in enumerate(groups["level"].unique())}
        groups = groups.assign(key=groups["level"].map(keys))
        labels = {
            row["key"]: f"on {row['level']} (n = {row['num_samples']})"
            for row in python_rows(groups.drop_duplicates("key"))
        }
        return [self._difference_table(groups, labels), self._mean_table(groups, labels)]

    def _difference_table(self, groups: pd.DataFrame, labels: dict[str, str]) -> Table:
        """Return each model's Dice minus that of the reader left out, with a column per site.

        Args:
            groups: The sites' rows of the table `by_group`, with the site's column in `key`.
            labels: The heading for each key.
        """
        rows = []
        for experiment, sites in groups.groupby("experiment", sort=False):
            row = self._training_of(experiment)
            for site in python_rows(sites):
                row[site["key"]] = site["difference"]
                row[f"{site['key']}_low"] = site["low"]
                row[f"{site['key']}_high"] = site["high"]
            rows.append(row)
        headings = self._training_headings()
        for key, label in labels.items():
            headings.append(Heading(key, label, interval=(f"{key}_low", f"{key}_high")))
        caption = f"Dice, model minus {self.terms.reader} (95 % CI)"
        return make_table("sites", caption, rows, headings, terms=self.terms)

    def _mean_table(self, groups: pd.DataFrame, labels: dict[str, str]) -> Table:
        """Return each model's mean Dice by site, with a last row for the reader who was left out.

        The arguments are those of `_difference_table`.
        """
        minutes = (self.tables["runs"].groupby("experiment")["cpu_s"].sum() / 60).to_dict()
        rows = []
        reader_row: Record = {"experiment": f"{self.terms.reader} left out"}
        for experiment, sites in groups.groupby("experiment", sort=False):
            row = self._training_of(experiment) | _dice_by_site(sites, "model_dice")
            rows.append(row | {"minutes": minutes[experiment]})
            reader_row |= _dice_by_site(sites, "reader_dice")
        headings = [
            *self._training_headings(),
            Heading("overall", "on all"),
            *(Heading(key, label) for key, label in labels.items()),
            Heading("minutes", "processor time, minutes", digits=1),
        ]
        caption = f"Dice with the majority of the other {self.terms.reader}s"
        return make_table("sites-dice", caption, [*rows, reader_row], headings, terms=self.terms)

    def _training_headings(self) -> list[Heading]:
        return [
            Heading("experiment", "model"),
            Heading("trained_on", "trained on"),
            Heading("trained_patients", f"training {self.terms.patients}"),
        ]


def _dice_by_site(sites: pd.DataFrame, column: str) -> Record:
    """Return a Dice for each site's `key`, and as `overall` their mean over all nodules."""
    row = {site["key"]: site[column] for site in python_rows(sites)}
    return row | {"overall": float(np.average(sites[column], weights=sites["num_samples"]))}
