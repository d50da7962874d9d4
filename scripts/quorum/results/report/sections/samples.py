"""The samples with the masks of readers and models, worst results first.

A sample's card is a file of its own, which the page loads on demand. The first are in the page.
"""

import dataclasses
import itertools
import json
from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

import numpy as np
import pandas as pd
from markupsafe import Markup

from quorum.core.logs import progress
from quorum.data.samples.fields import COMMON_FIELDS
from quorum.learning.tasks.detection.measures import of_first_run
from quorum.pages import pictures
from quorum.pages.formatting import Record, slug
from quorum.pages.tables import Heading, Table
from quorum.results.report import SECTIONS
from quorum.results.report.environment import report_templates
from quorum.results.report.sample_pictures import draw_sample, sample_classes
from quorum.results.report.section import Content, File, Section
from quorum.results.report.tables import make_table
from quorum.results.report.viewer import viewable_samples, viewer_files

_NUM_CARDS_IN_PAGE = 12
# ASSUME: nobody looks at more rows or pictures than this; the voxels are those of 50 CTs (choice).
_MAX_ROWS = 5000
_MAX_PICTURES = 1000
_MAX_PICTURED_VOX = 4e9
_RATINGS = ("subtlety", "texture", "spiculation", "malignancy")
_NOT_ON_CARDS = (
    "num_readers",
    "part",
    "consensus_native_mm3",
    "subtlety",
    "texture",
    "spiculation",
    "num_wrong",
)


class _Card(NamedTuple):
    html: Markup
    files: list[File]


class _Columns(NamedTuple):
    """Columns of the table of samples, indexed by `sample_id`."""

    values: pd.DataFrame
    headings: list[Heading]


@SECTIONS.register
class SampleGallery(Section):
    """A card and a row of a table for each sample."""

    title = "Every image with its masks"
    pages = {"samples": 10}
    optional_tables = ("splits", "nodules", "sample_results", "classifier_scores")

    def build(self) -> Content | None:
        """Return the table of samples, and a card with a picture for each of the first.

        Only the cards that are embedded in the page are drawn here. The others are drawn lazily, as
        the caller iterates over the content's `files`.
        """
        samples = self.inputs.samples
        if not samples:
            return None
        table = self._sample_table()
        mean_vox = samples.size_vox.prod(axis=1, dtype=float).mean()
        num_first = int(np.clip(_MAX_PICTURED_VOX / mean_vox, _NUM_CARDS_IN_PAGE, _MAX_PICTURES))
        others = frozenset(row["sample_id"] for row in table.rows[num_first:])
        table = dataclasses.replace(table, without_picture=others - self.inputs.linked_samples)
        pictured = [row for row in table.rows if row["sample_id"] not in table.without_picture]
        viewable = viewable_samples(self.inputs, [row["sample_id"] for row in pictured])
        cards = self._draw_cards(table, pictured, set(viewable))
        first_cards = list(itertools.islice(cards, _NUM_CARDS_IN_PAGE))
        card_files = (file for card in itertools.chain(first_cards, cards) for file in card.files)
        title = f"Every {self.terms.sample}"
        if len(pictured) < len(samples):
            title = f"{len(pictured):,} of {len(samples):,} {self.terms.samples}"
        elif samples.num_readers.any():
            title += f" with its {self.terms.masks}"
        return Content(
            title=title,
            tables=[table],
            values={
                "table": table,
                "cards": [card.html for card in first_cards],
                "has_more": len(pictured) > len(first_cards),
                "num_samples": len(samples),
                "num_pictures": len(pictured),
                "num_first": num_first,
                "num_viewable": len(viewable),
                "has_consensus_dice": "sample_results" in self.tables
                and samples.num_readers.max() > 1,
                "order_column": self._score_column,
                "is_ct_volume": samples.is_hu and samples.shape_vox[0] > 1,
            },
            files=itertools.chain(card_files, viewer_files(self.inputs, viewable)),
        )

    @property
    def _score_column(self) -> str:
        if self.inputs.shown_fits:
            return "fit"
        return f"{self.terms.sample_measure.lower()}_{self.inputs.shown_experiment}"

    def _sample_table(self) -> Table:
        """Return one row per sample with all that is known of it, the worst results first.

        After `_MAX_ROWS` rows, it only has the samples that other sections link to.
        """
        frame, headings = self._stored_columns()
        if "splits" in self.tables:
            parts = self.tables["splits"].set_index("patient_id")["part"]
            frame["part"] = frame["patient_id"].map(parts)
            headings.append(Heading("part", "part"))
        for columns in [*self._ratings(), *self._scores(), *self._predicted_classes()]:
            frame[list(columns.values)] = columns.values.reindex(frame.index)
            headings += columns.headings

        frame = self._worst_first(frame.reset_index())
        is_kept = (frame.index < _MAX_ROWS) | frame["sample_id"].isin(self.inputs.linked_samples)
        caption = f"All {self.terms.samples}"
        if not is_kept.all():
            caption = f"{is_kept.sum():,} of {len(frame):,} {self.terms.samples}, the worst first"
        # A column that was added twice keeps its first place and its last heading.
        unique_headings = list({heading.key: heading for heading in headings}.values())
        table = make_table("samples", caption, frame[is_kept], unique_headings, terms=self.terms)
        return dataclasses.replace(table, opens_samples=True)

    def _stored_columns(self) -> _Columns:
        """Return the shards' table of samples, with headings for the columns that are to be shown.

        These are the ids of sample and patient, the number of readers, and the data set's own
        fields.
        """
        samples = self.inputs.require_samples()
        frame = samples.table().set_index("sample_id")
        headings = [
            Heading("sample_id", self.terms.sample),
            Heading("patient_id", self.terms.patient),
        ]
        if samples.num_readers.any():
            headings.append(Heading("num_readers", "readers"))
        hidden = {"shard", *(field.name for field in COMMON_FIELDS)}
        if not samples.is_sparse.any():
            hidden.add("is_sparse")
        if "classifier_scores" in self.tables:
            hidden.add("class")  # it is shown as the true class
        for column in frame:
            if column not in hidden and not column.endswith(("_uid", "_ids")):
                headings.append(Heading(column, self.terms.column_label(column), digits=1))
        return _Columns(frame, headings)

    def _ratings(self) -> Iterator[_Columns]:
        if "nodules" in self.tables:
            nodules = self.tables["nodules"].set_index("sample_id")
            medians = pd.DataFrame({rating: nodules[f"{rating}_median"] for rating in _RATINGS})
            yield _Columns(medians, [Heading(rating, rating, digits=1) for rating in _RATINGS])

    def _scores(self) -> Iterator[_Columns]:
        """Yield each segmenter's column of the Dice or the F1 with the consensus, or of the fit."""
        if fits := self.inputs.shown_fits:
            heading = Heading("fit", "fit in training (not a score)", digits=2)
            yield _Columns(pd.Series(fits).to_frame("fit"), [heading])
        for name in self.inputs.experiments:
            if len(f1 := self.inputs.object_f1(name)):
                heading = Heading(f"f1_{name}", f"F1 of {self.terms.title_of(name)}", digits=2)
                yield _Columns(f1.to_frame(heading.key), [heading])
        if "sample_results" not in self.tables:
            return
        for name, rows in self.inputs.ordered("sample_results").groupby("experiment", sort=False):
            dice = rows.groupby("sample_id")["consensus_dice"].mean().to_frame(f"dice_{name}")
            yield _Columns(dice, [Heading(f"dice_{name}", f"Dice of {self.terms.title_of(name)}")])

    def _predicted_classes(self) -> Iterator[_Columns]:
        """Yield columns of the true class, each classifier's prediction, and the error count."""
        if "classifier_scores" not in self.tables:
            return
        sample_ids = self.inputs.require_samples().sample_id
        frame = pd.DataFrame({"true": None, "num_wrong": 0}, index=sample_ids)
        headings = [Heading("true", "true class"), Heading("num_wrong", "wrong predictions")]
        all_scores = self.inputs.ordered("classifier_scores")
        for name, rows in all_scores.groupby("experiment", sort=False):
            scores = of_first_run(rows)
            true = sample_classes(scores, "is_true")
            predicted = sample_classes(scores, "is_called")
            column = f"called_{slug(name)}"
            frame[column] = predicted
            frame.loc[true.index, "true"] = true
            frame.loc[true.index, "num_wrong"] += (true != predicted).astype(int)
            headings.append(Heading(column, f"prediction of {self.terms.title_of(name)}"))
        yield _Columns(frame, headings)

    def _worst_first(self, frame: pd.DataFrame) -> pd.DataFrame:
        """Return the rows with most wrong predictions first, then the lowest score, then none."""
        keys = [key for key in ("num_wrong", self._score_column, "sample_id") if key in frame]
        ascending = [key != "num_wrong" for key in keys]
        return frame.sort_values(keys, ascending=ascending, ignore_index=True)

    def _draw_cards(
        self, table: Table, rows: Sequence[Record], viewable: Collection[str]
    ) -> Iterator[_Card]:
        """Yield each row's card as HTML, with the files from which the page loads it later."""
        index_of = self.inputs.require_samples().index_of
        card = report_templates().get_template("card.html.j2")
        for row in progress(rows, "pictures of samples"):
            sample_id = row["sample_id"]
            picture = draw_sample(self.inputs, index_of[sample_id]).inline()
            facts = [
                (column.label, table.text(row, column))
                for column in table.columns
                if _is_on_card(row, column.key)
            ]
            html = card.render(
                sample_id=sample_id,
                picture=picture,
                facts=facts,
                is_viewable=sample_id in viewable,
            )
            script = f"quorumCard({json.dumps(sample_id)},{json.dumps(html)});\n"
            files = [
                File(f"samples/{sample_id}.svg", pictures.standalone(picture)),
                File(f"samples/{sample_id}.js", script),
            ]
            yield _Card(Markup(html), files)


def _is_on_card(row: Record, column: str) -> bool:
    """Return whether a sample's card shows the value in this column of its row.

    It omits the columns in `_NOT_ON_CARDS`, values that are empty or repeat the sample's id, and
    predicted classes (`called_<experiment>`) that are right.
    """
    if column in _NOT_ON_CARDS or row[column] in (None, "", row["sample_id"]):
        return False
    return not (column.startswith("called_") and row[column] == row["true"])
