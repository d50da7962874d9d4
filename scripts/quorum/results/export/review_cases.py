"""Choose the cases of a round of corrections, and get the model's masks of them."""

import functools
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from quorum.cases.case import FolderCase
from quorum.cases.review_folder import LEFT_OUT
from quorum.cases.statement_file import read_statement
from quorum.core.errors import InputError, check_name
from quorum.core.logs import LOG
from quorum.core.tables import read_table
from quorum.data.samples.listing import read_listing
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap
from quorum.images.mask import Mask
from quorum.pages.formatting import Record, python_rows
from quorum.results.export.case_masks import on_grid
from quorum.results.prediction.prediction_files import Predictions


class ReviewCase(NamedTuple):
    """A case to look at.

    Attributes:
        name: That in the results, which for DICOM is a pseudonym.
        case: As it was trained on.
        row: Its row of the table `suspects`; empty if it wasn't checked, as in the test set.
    """

    name: str
    case: FolderCase
    row: Record

    @property
    def issue(self) -> str:
        """Why it stands out, if it does."""
        if not self.row.get("stands_out"):
            return ""
        evidence = filter(None, (self.row["detail"], self.row["other_case"]))
        return ", ".join(evidence) or "it stands out"

    @property
    def readers(self) -> list[str]:
        """Those whose masks are in doubt, or else all; only "" if its class is."""
        structures = [structure.name for structure in self.case.legend.structures]
        is_class = self.row.get("structure") not in (None, *structures)
        if is_class or not self.case.masks:
            return [""]
        named = (self.row.get("reader") or "").split("; ") if self.issue else ()
        return [reader for reader in self.case.readers if reader in named] or self.case.readers


def choose_cases(results: Path, names: Sequence[str], *, only_suspects: bool) -> list[ReviewCase]:
    """Return the named cases of a study, or else its ranking without those that are called right.

    Raises:
        InputError: If a name is unknown, or there are no names and no ranking.
    """
    table = results / "check_labels" / "suspects.csv"
    listing = results / "list_samples" / "samples.parquet"
    if not (listing if names else table).is_file():
        raise InputError(
            f"{results} has no check_labels/suspects.csv, so its labels haven't been checked",
            "the results folder of a finished study of whole images",
            "pass that folder as --results, or run your training command again. For a study of "
            "cubes, name the scans with --cases",
        )
    ranking = python_rows(read_table(table, "suspects")) if table.is_file() else []
    samples = {each.sample_id: each for each in read_listing(listing)}
    if not names:
        return [
            ReviewCase(row["case"], samples[row["case"]].recipe_as(FolderCase), row)
            for row in ranking
            if row["case"] in samples and not row["is_called_right"]
            if row["stands_out"] or not only_suspects
        ]
    row_of = {row["case"]: row for row in ranking}
    known = {}
    for name, sample in samples.items():
        case = sample.recipe_as(FolderCase)
        known[name] = known[case.name] = ReviewCase(name, case, row_of.get(name, {}))
    if not known.keys() >= set(names):
        known = _left_out_cases(results) | known
    for name in names:
        check_name(name, known, "case", "give its name as in check_labels/suspects.csv")
    return list({known[name].case.name: known[name] for name in names}.values())


class CheckedPredictions:
    """The masks that check_labels has compared a study's cases with."""

    def __init__(self, results: Path) -> None:
        self._results = results

    def of(self, chosen: ReviewCase, grid: Geometry) -> dict[str, Mask]:
        """Return each structure's mask on the grid of a case's files; none if it wasn't checked."""
        if not chosen.row:
            return {}
        try:
            samples = self._samples
            index = samples.index_of[chosen.name]
            masks = on_grid(samples, index, self._label_map(chosen), grid)
        except InputError as error:
            LOG.warning("warning: %s gets no mask of the model: %s", chosen.name, error.what)
            return {}
        return {name: masks.mask(number) for number, name in enumerate(samples.structures)}

    @functools.cached_property
    def _samples(self) -> SampleSet:
        shards = read_table(self._results / "plan_shards" / "shards.csv", "shard_sizes")["shard"]
        return open_shards([self._results / "make_samples" / f"{shard}.h5" for shard in shards])

    def _label_map(self, chosen: ReviewCase) -> LabelMap:
        """Return the stored masks of one of the first suspects, and predict any others again."""
        stored = Predictions(self._results / "check_labels" / "predictions.h5")
        if chosen.name in stored.row_of:
            return stored.label_map(chosen.name)
        # PyTorch is slow to import.
        from quorum.learning.training.model_files import load_model
        from quorum.results.label_checks.applying import CaseSegmenter, RunCases

        runs = self._results / "train_model" / chosen.row["experiment"]
        run = runs / (chosen.row["run_name"] or "")
        index = self._samples.index_of[chosen.name]
        cases = RunCases(load_model(run / "model.pt"), {index: chosen.row["is_held_out"]})
        masks, _ = CaseSegmenter([cases], self._samples).on_native_grid(index)
        return masks


def _left_out_cases(results: Path) -> dict[str, ReviewCase]:
    """Return the cases that the review has left out, which a correction brings back."""
    data_set = read_statement(results / "list_samples" / "statement.json")
    return {
        case.name: ReviewCase(case.name, replace(case, legend=data_set.legend), {})
        for case in data_set.excluded
        if case.dropped == LEFT_OUT
    }
