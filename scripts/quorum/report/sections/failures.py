"""Failures as images, worst first: poor masks, wrong classes, nodules not found."""

import dataclasses
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
import pandas as pd
from markupsafe import Markup

from quorum.report import SECTIONS, pictures
from quorum.report.formatting import Record, format_number, python_rows
from quorum.report.sample_pictures import sample_classes
from quorum.report.section import Content, Section
from quorum.report.tables import Table
from quorum.tasks.detection.measures import COORDINATES_MM, of_first_run

_NUM_PICTURES = 6
_NUM_ROWS = 40
_SURROUNDINGS_VOX = 32


class _Place(NamedTuple):
    picture: Markup
    caption: str


class _Gallery(NamedTuple):
    title: str
    places: list[_Place]


class _TaskFailures(NamedTuple):
    gist: str
    tables: Sequence[Table] = ()
    galleries: Sequence[_Gallery] = ()


@SECTIONS.register
class Failures(Section):
    """The failures of each task's main experiment."""

    title = "Failures, worst first"
    pages = {"index": 20, "models": 20}
    optional_tables = ("sample_results", "classifier_scores", "detections")

    def build(self) -> Content | None:
        """Return tables and pictures for each task that the study has."""
        tasks = []
        if "sample_results" in self.tables:
            tasks.append(self._segmentation())
        if "classifier_scores" in self.tables:
            tasks.append(self._classification())
        if "detections" in self.tables:
            tasks.append(self._detection())
        if not tasks:
            return None
        return Content(
            gist="; ".join(task.gist for task in tasks),
            tables=[table for task in tasks for table in task.tables],
            values={"galleries": [gallery for task in tasks for gallery in task.galleries]},
        )

    def _segmentation(self) -> _TaskFailures:
        """Return the worst masks, and the samples on which readers disagree most."""
        experiment = self.inputs.shown_experiment
        all_results = self.inputs.ordered("sample_results")
        if all_results["structure"].nunique() < 2:
            all_results = all_results.drop(columns="structure")
        results = all_results[all_results["experiment"] == experiment]
        worst = results.sort_values(["is_failure", "consensus_dice"], ascending=[False, True])
        tables = [self._pictured_table("worst", worst, experiment)]
        if results["pair_dice"].notna().any():
            disputed = results.sort_values("pair_dice")
            tables.append(self._pictured_table("disagreed", disputed, experiment))
        tables.append(self.table("failures", _count_failures(all_results)))
        gist = f"{results['is_failure'].sum()} of {len(results)} missed by {experiment}"
        return _TaskFailures(gist, tables)

    def _classification(self) -> _TaskFailures:
        """Return the wrong answers, the most confident first."""
        experiment, scores = self._main_run("classifier_scores")
        wrong = scores[scores["is_called"] != scores["is_true"]]
        wrong = wrong.assign(
            true=wrong["sample_id"].map(sample_classes(scores, "is_true")),
            answer=wrong["class"].where(wrong["is_called"], "not " + wrong["class"]),
            confidence=wrong["probability"].where(wrong["is_called"], 1 - wrong["probability"]),
        )
        # A missed class only counts where no other was predicted instead.
        wrong = wrong.sort_values(["is_called", "confidence"], ascending=False)
        wrong = wrong.drop_duplicates("sample_id").sort_values("confidence", ascending=False)
        gist = f"{len(wrong)} of {scores['sample_id'].nunique()} wrong by {experiment}"
        return _TaskFailures(gist, [self._pictured_table("wrong", wrong, experiment)])

    def _detection(self) -> _TaskFailures:
        """Return the largest missed nodules, and the most confident false positives."""
        experiment, rows = self._main_run("detections")
        missed = rows[rows["outcome"] == "missed"].sort_values("diameter_mm", ascending=False)
        is_false_positive = (rows["subject"] == "network") & (rows["outcome"] == "false_positive")
        false_positives = rows[is_false_positive].sort_values("probability", ascending=False)
        galleries = [
            self._gallery(f"Largest nodules missed by {experiment} (of {len(missed)})", missed),
            self._gallery(f"Most confident false positives of {experiment}", false_positives),
        ]
        num_nodules = (rows["outcome"] == "found").sum() + len(missed)
        gist = f"{len(missed)} of {num_nodules} nodules missed by {experiment}"
        return _TaskFailures(gist, galleries=[gallery for gallery in galleries if gallery.places])

    def _main_run(self, table: str) -> tuple[str, pd.DataFrame]:
        """Return a table's main experiment, and its rows of a single run per sample."""
        rows = self.tables[table]
        experiment = self.inputs.main_experiment(rows["experiment"])
        return experiment, of_first_run(rows[rows["experiment"] == experiment])

    def _pictured_table(self, name: str, rows: pd.DataFrame, experiment: str) -> Table:
        table = self.table(name, rows.head(_NUM_ROWS), model=experiment)
        return dataclasses.replace(table, opens_samples=True, num_pictures=_NUM_PICTURES)

    def _gallery(self, title: str, detections: pd.DataFrame) -> _Gallery:
        rows = python_rows(detections.head(_NUM_PICTURES))
        return _Gallery(title, [self._draw_place(row) for row in rows])

    def _draw_place(self, row: Record) -> _Place:
        """Return the surroundings of a nodule or candidate."""
        samples = self.inputs.require_samples()
        index = samples.index_of[row["sample_id"]]
        geometry = samples.geometry(index)
        center = geometry.lps_to_index([row[column] for column in COORDINATES_MM])
        voxel = np.clip(np.rint(center), 0, np.subtract(geometry.shape, 1)).astype(int)
        view = pictures.View.around(voxel.tolist(), _SURROUNDINGS_VOX)
        levels = pictures.display_levels(samples.image(index), is_hu=samples.is_hu)
        pixels = pictures.join_planes(levels, samples.coverage(index), view)
        if row["subject"] == "nodule":
            caption = f"{row['sample_id']}: nodule of {format_number(row['diameter_mm'], 1)} mm"
        else:
            caption = f"{row['sample_id']}: score {format_number(row['probability'], 2)}"
        picture = pictures.Picture(self.inputs.picture_title(caption), pixels, view=view)
        return _Place(picture.inline(), caption)


def _count_failures(results: pd.DataFrame) -> pd.DataFrame:
    counts = results.groupby("experiment", sort=False).agg(
        num_nodules=("sample_id", "size"),
        num_failures=("is_failure", "sum"),
        num_empty=("is_empty", "sum"),
        num_behind=("difference", lambda differences: (differences < 0).sum()),
    )
    if results["difference"].isna().all():
        counts = counts.drop(columns="num_behind")
    return counts.reset_index()
