"""Failures as images, worst first: poor masks, wrong classes, nodules not found."""

import dataclasses
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
import pandas as pd
from markupsafe import Markup

from quorum.images.display import LUNG, Display
from quorum.learning.tasks.detection.measures import COORDINATES_MM, of_first_run
from quorum.pages import pictures
from quorum.pages.formatting import Record, format_number, python_rows
from quorum.pages.tables import Table
from quorum.results.report import SECTIONS
from quorum.results.report.sample_pictures import sample_classes, shown_slices
from quorum.results.report.section import Content, Section

_NUM_PICTURES = 6
_NUM_ROWS = 40
_SURROUNDINGS_VOX = 32


class _CaptionedPicture(NamedTuple):
    picture: Markup
    caption: str


class _Gallery(NamedTuple):
    title: str
    pictures: list[_CaptionedPicture]


class _TaskFailures(NamedTuple):
    gist: str
    tables: Sequence[Table] = ()
    galleries: Sequence[_Gallery] = ()


@SECTIONS.register
class FailureGalleries(Section):
    """The failures of each task's main experiment."""

    title = "Failures, worst first"
    pages = {"models": 20}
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
        # `pair_dice` is the Dice between readers, so it is missing where there is only one.
        if results["pair_dice"].notna().any():
            disputed = results.sort_values("pair_dice")
            table = self._pictured_table("disagreed", disputed, experiment)
            tables.append(dataclasses.replace(table, pictured_above=tables[0].pictured_samples))
        tables.append(self.table("failures", _count_failures(all_results)))
        model = self.inputs.display_name(experiment)
        gist = f"{results['is_failure'].sum()} of {len(results)} missed by {model}"
        return _TaskFailures(gist, tables)

    def _classification(self) -> _TaskFailures:
        """Return a table of the misclassified samples, the most confident mistake first."""
        experiment, scores = self._main_run("classifier_scores")
        # There is a row per sample and class; `is_called` says whether that class was predicted.
        wrong = scores[scores["is_called"] != scores["is_true"]]
        # A wrongly predicted class X is shown as "X", as confident as its probability. A missed
        # one is shown as "not X", with 1 minus that probability.
        wrong = wrong.assign(
            true=wrong["sample_id"].map(sample_classes(scores, "is_true")),
            answer=wrong["class"].where(wrong["is_called"], "not " + wrong["class"]),
            confidence=wrong["probability"].where(wrong["is_called"], 1 - wrong["probability"]),
        )
        # Keep one mistake per sample: a wrongly predicted class if any, or else a missed one.
        predicted_first = wrong.sort_values(["is_called", "confidence"], ascending=False)
        mistakes = predicted_first.drop_duplicates("sample_id")
        mistakes = mistakes.sort_values("confidence", ascending=False)
        model = self.inputs.display_name(experiment)
        gist = f"{len(mistakes)} of {scores['sample_id'].nunique()} misclassified by {model}"
        return _TaskFailures(gist, [self._pictured_table("wrong", mistakes, experiment)])

    def _detection(self) -> _TaskFailures:
        """Return the largest missed nodules, and the most confident false positives."""
        experiment, rows = self._main_run("detections")
        model = self.inputs.display_name(experiment)
        # The table mixes rows of known nodules (found or missed) with rows of candidates.
        missed = rows[rows["outcome"] == "missed"].sort_values("diameter_mm", ascending=False)
        is_false_positive = (rows["subject"] == "network") & (rows["outcome"] == "false_positive")
        false_positives = rows[is_false_positive].sort_values("probability", ascending=False)
        galleries = [
            self._gallery(f"Largest nodules missed by {model} (of {len(missed)})", missed),
            self._gallery(f"Most confident false positives of {model}", false_positives),
        ]
        num_nodules = (rows["outcome"] == "found").sum() + len(missed)
        gist = f"{len(missed)} of {num_nodules} nodules missed by {model}"
        return _TaskFailures(gist, galleries=[gallery for gallery in galleries if gallery.pictures])

    def _main_run(self, table: str) -> tuple[str, pd.DataFrame]:
        """Return a table's main experiment, and its rows of a single run per sample."""
        rows = self.tables[table]
        experiment = self.inputs.main_experiment(rows["experiment"])
        return experiment, of_first_run(rows[rows["experiment"] == experiment])

    def _pictured_table(self, name: str, rows: pd.DataFrame, experiment: str) -> Table:
        table = self.table(name, rows.head(_NUM_ROWS), model=self.inputs.display_name(experiment))
        return dataclasses.replace(table, opens_samples=True, num_pictures=_NUM_PICTURES)

    def _gallery(self, title: str, detections: pd.DataFrame) -> _Gallery:
        rows = python_rows(detections.head(_NUM_PICTURES))
        return _Gallery(title, [self._captioned_picture(row) for row in rows])

    def _captioned_picture(self, detection: Record) -> _CaptionedPicture:
        """Return a picture for a row of the table `detections`: a known nodule, or a candidate."""
        sample_id = detection["sample_id"]
        if detection["subject"] == "nodule":
            caption = (
                f"{sample_id}: nodule of {format_number(detection['diameter_mm'], digits=1)} mm"
            )
        else:
            caption = f"{sample_id}: score {format_number(detection['probability'], digits=2)}"
        center_lps_mm = [detection[column] for column in COORDINATES_MM]
        return _CaptionedPicture(self._draw_around(sample_id, center_lps_mm, caption), caption)

    def _draw_around(self, sample_id: str, point_lps_mm: Sequence[float], title: str) -> Markup:
        """Return as SVG the axial, coronal and sagittal plane through a point of a scan."""
        samples = self.inputs.require_samples()
        index = samples.index_of[sample_id]
        geometry = samples.geometry(index)
        point_zyx = geometry.lps_to_index(point_lps_mm)
        last_voxel = np.subtract(geometry.shape, 1)
        nearest_voxel = np.clip(np.rint(point_zyx), 0, last_voxel).astype(int)

        view = pictures.PictureView.around(
            nearest_voxel.tolist(), _SURROUNDINGS_VOX, geometry.spacing_mm
        )
        display = LUNG if samples.is_hu else Display()
        slices = shown_slices(samples, index, view)
        grey_values = [image.map(lambda values: display.levels(values)[0]) for image in slices]
        pixels = pictures.join_planes(grey_values, samples.coverage(index), view)
        return pictures.Picture(self.inputs.picture_title(title), pixels, view=view).inline()


def _count_failures(results: pd.DataFrame) -> pd.DataFrame:
    """Return per experiment how many masks failed, are empty, or are worse than a reader's."""
    # `difference` is the model's Dice minus a reader's; it is missing if no reader was left out.
    counts = results.groupby("experiment", sort=False).agg(
        num_masks=("sample_id", "size"),
        num_failures=("is_failure", "sum"),
        num_empty=("is_empty", "sum"),
        num_behind=("difference", lambda differences: (differences < 0).sum()),
    )
    if results["difference"].isna().all():
        counts = counts.drop(columns="num_behind")
    return counts.reset_index()
