"""The lesions on which the readers disagree most, on their CT."""

from typing import NamedTuple

import pandas as pd
from markupsafe import Markup

from quorum.agreement.disagreement import LOW_DICE, DisagreementKind
from quorum.agreement.voting import reader_indices
from quorum.config.cohort import NOT_LEFT_OUT
from quorum.pages.formatting import Record, format_count, python_rows
from quorum.results.report import SECTIONS
from quorum.results.report.mark_pictures import draw_marks
from quorum.results.report.sample_pictures import reader_color_class
from quorum.results.report.section import Content, Section

_MAX_PICTURES = 12
_KINDS = {
    DisagreementKind.OTHER_PLACE: "another place",
    DisagreementKind.OTHER_SLICES: "other slices",
    DisagreementKind.LARGER: "a larger extent",
    DisagreementKind.SMALLER: "a smaller extent",
    DisagreementKind.OTHER_OUTLINE: "another outline",
}


class _Card(NamedTuple):
    picture: Markup
    mark: Record
    colors: dict[str, str]
    """Each reader's colour, by name."""
    panel: str
    """Who these readers are, if they are numbered because that differs between lesions."""


@SECTIONS.register
class ReadersDisagreement(Section):
    """The table `disagreements` of the rule check_masks."""

    title = "Where the readers disagree most"
    pages = {"readers": 15}
    required_tables = ("disagreements",)
    optional_tables = ("attrition",)
    is_folded = False

    def build(self) -> Content | None:
        """Return a picture of each of the least agreed lesions, and a table of the low marks."""
        marks = self.tables["disagreements"]
        if marks.empty or self.inputs.samples is None:
            return None
        marks = marks.assign(kind=marks["kind"].map(_KINDS))
        low = marks[marks["dice"] < LOW_DICE]
        farthest = marks.drop_duplicates("sample_id").head(_MAX_PICTURES)
        criteria = self.tables["attrition"]["criterion"] if "attrition" in self.tables else []
        return Content(
            gist=f"{len(low) or 'none'} of {format_count(len(marks), 'mark')} below {LOW_DICE}",
            tables=[self.table("disagreements", self._without_repeated_ids(low), dice=LOW_DICE)],
            values={
                "cards": [self._card(mark) for mark in python_rows(farthest)],
                "num_marks": len(marks),
                "num_samples": marks["sample_id"].nunique(),
                "num_low_marks": len(low),
                "num_low_samples": low["sample_id"].nunique(),
                "low_dice": LOW_DICE,
                "is_reviewed": NOT_LEFT_OUT in list(criteria),
                "is_lidc": "nodules" in self.tables,
            },
        )

    def _without_repeated_ids(self, marks: pd.DataFrame) -> pd.DataFrame:
        # The name of a user's lesion starts with that of its scan.
        return marks if "nodules" in self.tables else marks.drop(columns="patient_id")

    def _card(self, mark: Record) -> _Card:
        samples = self.inputs.require_samples()
        index = samples.index_of[mark["sample_id"]]
        colors = {
            samples.legend.reader_name(reader): f"var(--{reader_color_class(reader)})"
            for reader in reader_indices(samples.reader_bits[index])
        }
        has_panel = "reader_names" in samples.columns and not samples.legend.readers
        panel = samples.columns["reader_names"][index] if has_panel else ""
        return _Card(draw_marks(self.inputs, index).inline(), mark, colors, panel)
