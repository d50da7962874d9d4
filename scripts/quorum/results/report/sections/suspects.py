"""The cases whose labels are probably wrong, and readers or sites that draw wider than others."""

from dataclasses import replace
from typing import NamedTuple

import pandas as pd
from markupsafe import Markup

from quorum.agreement.voting import reader_indices
from quorum.core.review_counts import count_review
from quorum.inference.lesion_errors import describe_colors
from quorum.pages.formatting import Record, python_rows
from quorum.results.label_checks import MAX_PICTURES
from quorum.results.label_checks.suspicion import Cause
from quorum.results.report import SECTIONS
from quorum.results.report.sample_pictures import draw_sample
from quorum.results.report.section import Content, Section
from quorum.results.report.suspect_pictures import draw_suspect

_NUM_ROWS = 40
_CAUSES_OF_ALL_STRUCTURES = (Cause.SHIFTED, Cause.MIRRORED, Cause.OTHER_CASE)


class _Suspect(NamedTuple):
    picture: Markup
    row: Record


@SECTIONS.register
class SuspectLabels(Section):
    """The results of the rule check_labels."""

    title = "Labels to check"
    pages = {"data": 21}
    required_tables = ("suspects",)
    optional_tables = ("mask_widths", "reviewed_labels")

    def build(self) -> Content | None:
        """Return the cases that stand out, the first of them as pictures."""
        cases = self.tables["suspects"]
        if cases.empty:
            return None
        suspects = cases[cases["stands_out"]]
        widths = self.tables.get("mask_widths", pd.DataFrame(columns=["stands_out"]))
        reviewed = self.tables.get("reviewed_labels", pd.DataFrame(columns=["state", "reader"]))
        review = count_review((row["state"], row["reader"]) for row in python_rows(reviewed))
        has_findings = review or not suspects.empty or widths["stands_out"].any()
        tables = [self.table("suspects", suspects.head(_NUM_ROWS).dropna(axis=1, how="all"))]
        if not widths.empty:
            percent = 100 * widths["size_difference"]
            tables.append(self.table("mask-widths", widths.assign(size_difference=percent)))
        pictured = python_rows(suspects.head(MAX_PICTURES))
        return Content(
            gist=f"{len(suspects) or 'none'} of {len(cases)} stand out",
            tables=tables,
            values={
                "suspects": [_Suspect(self._draw(row), row) for row in pictured],
                "num_suspects": len(suspects),
                "num_cases": len(cases),
                "review": review,
                "has_masks": self.inputs.suspect_masks is not None,
                "object_colors": describe_colors(kind) if (kind := self.terms.object_kind) else "",
                "model": self.inputs.display_name(cases["experiment"].iloc[0]),
            },
            pages={"index": 13} if has_findings else None,
        )

    def _draw(self, row: Record) -> Markup:
        samples, masks = self.inputs.require_samples(), self.inputs.suspect_masks
        index = samples.index_of[row["case"]]
        if masks is None:
            return draw_sample(self.inputs, index).inline()
        if samples.legend.object_kind:
            return draw_sample(replace(self.inputs, predictions=[masks]), index).inline()
        shows_all = row["cause"] in _CAUSES_OF_ALL_STRUCTURES
        structures = samples.structures if shows_all else [row["structure"]]
        named_first = (
            reader
            for reader in reader_indices(samples.reader_bits[index])
            if f"{row['reader']};".startswith(f"{samples.legend.reader_name(reader)};")
        )
        return draw_suspect(self.inputs, masks, index, structures, next(named_first, None)).inline()
