"""The page of an external test: the measures, and the worst cases."""

import functools
import math
import statistics
from collections.abc import Mapping, Sequence
from pathlib import Path

import pandas as pd

from quorum.agreement.measures import MEASURES
from quorum.core.errors import DropReason
from quorum.core.files import write_text
from quorum.core.tables import write_table
from quorum.folders.description import FolderDescription
from quorum.inference.external_test.scoring import (
    CLASS_SCORES,
    STRUCTURE_SCORES,
    worst_structure,
)
from quorum.inference.external_test.summary import SUMMARY, summarize
from quorum.inference.page import ReviewPage
from quorum.inference.predictor import Predictor
from quorum.inference.results import CaseResult
from quorum.pages.formatting import Record, format_interval, python_rows
from quorum.pages.templating import open_templates, read_style

_TEMPLATES = Path(__file__).parent / "templates"
_SUMMARY_FILE = "summary.csv"
_MEASURE_NAMES = {"auroc": "AUROC", "ppv": "PPV", "npv": "NPV", "brier": "Brier score"}


class ExternalTestPage(ReviewPage):
    """Keeps the results of a `Scorer`, the worst first.

    Args:
        predictor: The models.
        folder: What they are tested on.
        notes: What to keep in mind, as sentences without a full stop.
        max_pictured: Most images to show.
    """

    kind = "evaluate"

    def __init__(
        self,
        predictor: Predictor,
        folder: FolderDescription,
        notes: Sequence[str],
        max_pictured: int,
    ) -> None:
        super().__init__((), (), max_pictured)
        self._predictor = predictor
        self._folder = folder
        self._notes = notes
        self._category_of = {case.name: case.category for case in folder.cases}

    def order(self, case: CaseResult) -> tuple[bool, float, str]:
        """Put wrong classes first, then sort by the Dice or the true class's probability."""
        classes: list[Record] = case.rows.get(CLASS_SCORES, [])
        structures: list[Record] = case.rows.get(STRUCTURE_SCORES, [])
        errors = [abs(row["probability"] - row["is_true"]) for row in classes]
        overlaps = [row["dice"] for row in structures]
        if known := [dice for dice in overlaps if not math.isnan(dice)]:
            errors.append(1 - statistics.fmean(known))
        is_correct = all(row["is_called"] == row["is_true"] for row in classes)
        return is_correct, -max(errors, default=0), case.name

    @functools.cached_property
    def summary(self) -> pd.DataFrame:
        """The table `SUMMARY`. Ask for it after all cases are added."""
        return summarize(self.cases, self._predictor)

    def tables(self) -> dict[str, pd.DataFrame]:
        """Return each experiment's measures as text, with a column for each site."""
        tables = {}
        for experiment, rows in self.summary.groupby("experiment", sort=False):
            lines: dict[tuple[str, str], dict[str, str]] = {}
            for row in python_rows(rows):
                first_cells = {"label": row["of"], "measure": self._measure_name(row["measure"])}
                cells = lines.setdefault((row["of"], row["measure"]), first_cells)
                value = format_interval(row["value"], row["low"], row["high"], 2)
                if row["site"]:
                    cells[f"site {row['site']}"] = value
                    continue
                cells["patients"] = str(row["num_patients"])
                cells["external"] = value
                cells["internal"] = format_interval(
                    row["internal"], row["internal_low"], row["internal_high"], 2
                )
            tables[str(experiment)] = pd.DataFrame(lines.values()).fillna("")
        return tables

    def write(self, folder: Path, excluded: Mapping[str, DropReason], files: Sequence[str]) -> None:
        """Write summary.csv, and index.html with links to some files."""
        write_table(self.summary, folder / _SUMMARY_FILE, SUMMARY)
        template = open_templates(_TEMPLATES, is_html=True).get_template("index.html.j2")
        page = template.render(
            style=read_style() + read_style("gallery.css"),
            num_scored=len(self.cases),
            notes=self._notes,
            tables={name: table.to_dict("split") for name, table in self.tables().items()},
            shown=[(case, self._caption(case)) for case in self.cases[: self._max_pictured]],
            has_masks=bool(self._predictor.segmenter),
            is_3d=any(len(case.pictures) > 1 for case in self.cases),
            excluded=excluded,
            files=[_SUMMARY_FILE, *files],
        )
        write_text(folder / "index.html", page)

    def _measure_name(self, name: str) -> str:
        if name in MEASURES:
            return MEASURES[name].heading("mm" if self._folder.has_spacing else "pixels")
        return _MEASURE_NAMES.get(name, name.replace("_", " "))

    def _caption(self, case: CaseResult) -> list[str]:
        lines = []
        if classes := case.rows.get(CLASS_SCORES):
            findings = ", ".join(str(row["class"]) for row in classes if row["is_true"])
            predicted = [
                f"{row['class']} ({row['probability']:.2f})"
                for row in case.rows["classified_images"]
                if row["is_called"]
            ]
            lines.append(f"reference: {self._category_of[case.name] or findings or 'no finding'}")
            lines.append(f"prediction: {', '.join(predicted) or 'no finding'}")
        if structures := case.rows.get(STRUCTURE_SCORES):
            worst = worst_structure(structures)
            dice = "correctly absent" if math.isnan(worst["dice"]) else f"Dice {worst['dice']:.2f}"
            lines.append(f"{worst['structure']}: {dice}")
        return lines
