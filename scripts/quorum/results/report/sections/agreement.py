"""The readers' agreement beyond overlap."""

import pandas as pd

from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section

_EXTRA_TABLES = ("grouping_decisions", "label_counts")


@SECTIONS.register
class AgreementInDepth(Section):
    """Agreement on ratings and sizes."""

    title = "Ratings and agreement in depth"
    pages = {"readers": 20}
    required_tables = ("reader_agreement",)
    depends_on_images = False

    def build(self) -> Content:
        """Return the tables."""
        agreement = self.tables["reader_agreement"]
        tables = [
            self.table("reader-agreement", agreement[agreement["stratum"] == "all"]),
            self.table("reader-agreement-strata", _by_stratum(agreement)),
        ]
        for name in _EXTRA_TABLES:
            if name in self.tables:
                tables.append(self.table(name.replace("_", "-"), self.tables[name]))

        values = {"diagnoses": self._diagnoses(), "has_xml": "xml_sessions" in self.tables}
        return Content("ratings and sizes", tables, values=values)

    def _diagnoses(self) -> str:
        if "diagnoses" not in self.tables:
            return ""
        counts = self.tables["diagnoses"]["diagnosis"].value_counts()
        return ", ".join(f"{count} {diagnosis}" for diagnosis, count in counts.items())


def _by_stratum(agreement: pd.DataFrame) -> pd.DataFrame:
    """Return one row per stratum and level, with the measures as columns."""
    rows = []
    strata = agreement[agreement["stratum"] != "all"]
    for (stratum, level), group in strata.groupby(["stratum", "level"], sort=False):
        row = {"stratum": stratum, "level": level, "num_samples": int(group["num_samples"].max())}
        rows.append(row | dict(zip(group["measure"], group["value"], strict=True)))
    return pd.DataFrame(rows)
