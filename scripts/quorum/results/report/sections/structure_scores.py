"""The Dice and HD95 of each structure."""

import pandas as pd

from quorum.core.data_kinds import label_of
from quorum.results.report import SECTIONS
from quorum.results.report.latex import latex_table
from quorum.results.report.section import Content, File, Section
from quorum.results.report.structure_table import StructureScores


@SECTIONS.register
class ScoresByStructure(Section):
    """The shown model's table and figures for a paper, and the other models' scores."""

    title = "By structure"
    pages = {"models": 10}
    required_tables = ("summary",)
    optional_tables = ("round_structures",)

    def build(self) -> Content | None:
        """Return the figures and the tables, the first also as LaTeX."""
        scores = StructureScores.of(self.inputs, self.inputs.shown_experiment)
        if scores is None:
            return None
        table = scores.table()
        caption = ". ".join(filter(None, [label_of(self.inputs.data_kind).tag, table.caption]))
        others = [self.table("by-structure", self._of_all_models())]
        return Content(
            tables=[table, *others] if self.inputs.compared_methods else [table],
            figures=scores.figures(),
            files=[File(f"tables/{table.name}.tex", latex_table(table, f"{caption}."))],
            values={"latex_tables": [table.name]},
        )

    def _of_all_models(self) -> pd.DataFrame:
        """Return a row for each experiment and structure, from the lowest Dice up."""
        summary = self.inputs.ordered("summary")
        rows = summary.query("reference == 'consensus' and subset not in ('whole', 'truncated')")
        rows = rows.assign(structure=rows["subset"].map(self.inputs.structure_label))
        rows = rows.set_index(["experiment", "structure"])
        dice = rows[rows["measure"] == "dice"]
        hd95_mm = rows.loc[rows["measure"] == "hd95_mm", "value"]
        return dice.assign(hd95_mm=hd95_mm).sort_values("value", kind="stable").reset_index()
