"""How well segmenters of whole images fit their own training cases, and what they didn't learn."""

import pandas as pd

from quorum.core.many_structures import list_scores, name_structures
from quorum.pages.formatting import format_count
from quorum.results.report import FIT_LINES, SECTIONS
from quorum.results.report.section import Content, File, Section

# ASSUME: a structure wasn't learned if its Dice on the training cases is below one half (choice).
_MIN_FIT = 0.5


@SECTIONS.register
class TrainingFit(Section):
    """The results of the rule measure_fit."""

    title = "Fit to the training cases"
    pages = {"training": 15}
    required_tables = ("training_fit",)

    def build(self) -> Content | None:
        """Return each structure's fit and the warnings, which a run prints if they matter."""
        cases = self.inputs.ordered("training_fit")
        if cases.empty:
            return None
        lines = []
        warnings: list[str] = []
        tables = []
        for experiment, rows in cases.groupby("experiment", sort=False):
            fits = self._by_structure(rows)
            tables.append(fits.reset_index().assign(experiment=experiment))
            name = self.inputs.display_name(experiment)
            count = format_count(rows["sample_id"].nunique(), f"training {self.terms.sample}")
            lines.append(f"fit of {name} to {count} (not a score): {_list_fits(fits['fit'])}")
            warnings += self._warnings(experiment, fits["lowest"], warnings)

        table = pd.concat(tables)
        if table["lowest"].equals(table["fit"]):
            table = table.drop(columns="lowest")
        # A held-out score says more than a good fit.
        is_needed = bool(warnings) or not self.inputs.study.run_folds
        lines += [f"warning: {warning}" for warning in warnings]
        return Content(
            gist="not a score",
            tables=[self.table("training-fit", table)],
            files=[File(FIT_LINES, "".join(f"{line}\n" for line in lines))] if is_needed else [],
            pages={"index": 11} if is_needed else None,
            values={
                "warnings": warnings,
                "min_fit": _MIN_FIT,
                "has_sparse_masks": self.inputs.require_samples().is_sparse.any(),
            },
        )

    def advises_longer_training(self, experiment: str) -> bool:
        """Return whether its warnings say how to train an experiment longer."""
        cases = self.tables.get("training_fit")
        if cases is None or experiment not in set(cases["experiment"]):
            return False
        fits = self._by_structure(cases[cases["experiment"] == experiment])
        return bool(_unlearned(fits["lowest"]))

    def _by_structure(self, rows: pd.DataFrame) -> pd.DataFrame:
        """Return an experiment's mean fit, and that of its poorest run; nan without any case."""
        by_run = rows.groupby(["structure", "fold", "seed"])["fit"].mean()
        fits = by_run.groupby("structure").agg(fit="mean", lowest="min")
        fits = fits.reindex(self.inputs.require_samples().structures)
        counts = rows.groupby("structure")["sample_id"].nunique()
        fits["num_samples"] = counts.reindex(fits.index, fill_value=0)
        return fits.rename(index=self.inputs.structure_label)

    def _warnings(self, experiment: str, fits: pd.Series, earlier: list[str]) -> list[str]:
        name = self.inputs.display_name(experiment)
        warnings = []
        if absent := fits.index[fits.isna()].tolist():
            warnings.append(
                f"{name} can't have learned {name_structures(absent)}, which no training "
                f"{self.terms.sample} has."
            )
        if poor := _unlearned(fits):
            remedy = self.inputs.configured(experiment).how_to_train_longer()
            if any(remedy in warning for warning in earlier):
                remedy = "see above."
            warnings.append(
                f"{name} hasn't learned {name_structures(poor)}: even on its own training "
                f"{self.terms.samples}, a run scores below {_MIN_FIT}. To train longer, {remedy}"
            )
        return warnings


def _unlearned(fits: pd.Series) -> list[str]:
    return list(fits.index[fits.round(2) < _MIN_FIT])


def _list_fits(fits: pd.Series) -> str:
    lowest_first = fits.dropna().sort_values(kind="stable")
    return list_scores(lowest_first.to_dict())
