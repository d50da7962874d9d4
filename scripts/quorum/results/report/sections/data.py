"""Sources and licences of the images, and what was left out."""

import pandas as pd

from quorum.data.download.catalog import IdcCollection
from quorum.pages.formatting import format_count
from quorum.results.report import SECTIONS
from quorum.results.report.inputs import LIDC_COLLECTION
from quorum.results.report.labels import LABELS
from quorum.results.report.section import Content, Section


@SECTIONS.register
class DataSources(Section):
    """What to cite, and every sample or series that couldn't be used as it was."""

    title = "Sources, licences and exclusions"
    pages = {"data": 10}
    required_tables = ("dropped_samples",)
    optional_tables = ("series", "issues", "samples", "reviewed_labels")

    def build(self) -> Content:
        """Return the dropped and repaired samples.

        For LIDC-IDRI, also return the licences, and the series that weren't used as they are.
        """
        tables = []
        if self._has_series:
            checked_series = self.tables["issues"]
            not_accepted = checked_series[checked_series["decision"] != "accepted"]
            tables.append(self.table("licences", self._licences()))
            tables.append(self.table("issues", not_accepted))
        dropped = self.tables["dropped_samples"]
        tables.append(self.table("dropped", dropped))
        if "reviewed_labels" in self.tables:
            reviewed = self.tables["reviewed_labels"]
            counting = reviewed[~reviewed["state"].isin(["open", "outdated"])]
            tables.append(self.table("reviewed", counting.dropna(axis=1, how="all")))
        if "samples" in self.tables and self.tables["samples"]["repairs"].notna().any():
            tables.append(self.table("repaired", self.tables["samples"].dropna(subset="repairs")))
        return Content(
            gist=f"{format_count(len(dropped), self.terms.sample)} left out",
            tables=tables,
            values={
                "origin": LABELS.image_origins.get(self.inputs.study.source.kind),
                "decisions": self._decisions(),
                "citations": self._citations(),
            },
        )

    @property
    def _has_series(self) -> bool:
        return "series" in self.tables and "issues" in self.tables

    def _licences(self) -> pd.DataFrame:
        series = self.tables["series"]
        # The table `issues` lists the series that were checked, including the excluded ones.
        used = series[series["series_uid"].isin(self.tables["issues"]["series_uid"])]
        return used.groupby("license", as_index=False).agg(
            num_series=("series_uid", "size"),
            num_patients=("patient_id", "nunique"),
            size_gb=("num_bytes", lambda sizes: sizes.sum() / 1e9),
        )

    def _decisions(self) -> str:
        """Return a sentence on how many series were accepted, repaired or excluded; "" if none."""
        if not self._has_series:
            return ""
        counts = self.tables["issues"]["decision"].value_counts().to_dict()
        accepted = f"{counts.pop('accepted', 0):,} series were used as they are"
        others = [f"{count:,} {decision}" for decision, count in counts.items()]
        return ", ".join([accepted, *others]) + "."

    def _citations(self) -> list[str]:
        lidc = self.inputs.catalog.get(LIDC_COLLECTION)
        if self._has_series and isinstance(lidc, IdcCollection):
            citations = [f"{lidc.citation} https://doi.org/{lidc.doi}", lidc.paper]
        else:
            citations = [self.inputs.study.source.citation]
        return [" ".join(citation.split()) for citation in citations if citation]
