"""Predict many images into a folder: read ahead, go on after a bad image, and resume after a kill.

Each finished image is a checkpoint in the output folder, named by a digest of all that its result
depends on. The outputs appear only when all images are done.
"""

import contextlib
import math
import os
import shutil
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import TypeAlias

from quorum.cases.case import NO_POINTS, FolderCase
from quorum.core.errors import DiskError, Dropped, DropReason, InputError
from quorum.core.files import remove, sha256_text
from quorum.core.logs import LOG, progress
from quorum.core.memory import is_out_of_memory
from quorum.core.output_folders import OutputFolder, file_digests, open_output
from quorum.core.provenance import current_provenance
from quorum.core.tables import Row, write_table
from quorum.images.image_files import read_header
from quorum.images.suffixes import RASTER_SUFFIXES
from quorum.inference.coco import COCO_FILE, write_coco
from quorum.inference.page import ReviewPage
from quorum.inference.records import (
    START_ANEW,
    CaseRecord,
    Recipe,
    Records,
    earlier_records,
    image_digest,
)
from quorum.inference.results import CasePredictions, CaseResult, file_of, with_warnings
from quorum.names.files import natural_order

PredictCase: TypeAlias = Callable[[Path], CasePredictions]
"""Predicts an image that has been read, and writes its files into a folder."""
ReadCase: TypeAlias = Callable[[FolderCase, Path], PredictCase]
"""Reads a case, given the folder that its series are relative to. Both may raise `Dropped`."""

FAILED = "failed"
TOO_LARGE = "too large"

# A larger scan isn't read while another is predicted, since that would raise the peak of memory.
_MAX_BYTES_READ_AHEAD = 50 << 20
_FILES = "files"
_MAX_SHOWN_WARNED = 5
_MAX_WARNINGS_PER_LINE = 3


@dataclass(frozen=True)
class Batch:
    """Some new images, and how to predict them.

    Attributes:
        cases: From `list_images`.
        root: From `root_of`.
        read: The first half of an image's prediction. It runs in another thread.
        recipe: From `current_recipe`.
        training_images: The names of the cases that the models have learned from.
    """

    cases: Sequence[FolderCase]
    root: Path
    read: ReadCase
    recipe: Recipe
    training_images: Collection[str] = ()

    def predict(
        self, page: ReviewPage, out_folder: Path, *, adds: bool = False
    ) -> dict[str, DropReason]:
        """Fill a folder with the images' files, their tables and a page.

        Args:
            page: It gets the results of all images in the folder.
            out_folder: The folder.
            adds: Whether to keep its earlier predictions. Otherwise they are replaced.

        Returns:
            Why each of the `cases` that has no prediction was excluded.

        Raises:
            InputError: If no image can be used, the folder can't be filled, or these predictions
                can't be added to its earlier ones.
        """
        with open_output(out_folder, kind=page.kind) as output:
            kept = self._records_to_keep(output) if adds else {}
            kept_files = {name for record in kept.values() for name in record.files}
            output.check_replaceable(output.own_files.keys() - kept_files)
            for record in kept.values():
                if record.result:
                    page.add(record.result)

            new = {}
            waiting = [case for case in self.cases if case.name not in kept]
            if num_kept := len(self.cases) - len(waiting):
                LOG.info("%s already has %d of these images", out_folder, num_kept)
            for case, record, checkpoint in self._predict_all(waiting, output.checkpoints, page):
                _stage(record, checkpoint, output, kept_files)
                if record.result:
                    page.add(record.result)
                # Only the page keeps the results, since it drops the pictures that it won't show.
                new[case.name] = record._replace(result=None)

            excluded = _exclusions(new)
            if not num_kept and len(excluded) == len(new):
                raise InputError(
                    f"0 of {len(self.cases)} images can be used by this model: "
                    f"{'; '.join(count_reasons(excluded))}",
                    "images like those that the model was trained on: the same modality and "
                    "channels, and a similar voxel size",
                    "correct the images for the reasons given, or pass a model that was trained "
                    "on such images as --models",
                )
            _warn_of_repeats(new, kept)
            self._write_overview(kept | new, page, output.staging)
            output.commit(kept=kept_files & output.own_files.keys())
        return excluded

    def _records_to_keep(self, output: OutputFolder) -> dict[str, CaseRecord]:
        """Return a folder's records, except those of images to try again.

        These are the `cases` that were excluded, or one of whose outputs has been deleted.
        """
        records = earlier_records(output, self.recipe)
        for case in self.cases:
            record = records.get(case.name)
            if record is None:
                continue
            if record.result and case.dropped and case.dropped.reason == NO_POINTS:
                continue
            if record.result and record.image_digest != image_digest(case, self.root):
                raise InputError(
                    f"the output folder {output.path} already has a prediction for another image "
                    f"called {case.name}, made from {', '.join(record.sources)}",
                    "a new name for a new image, or the same image as before (with the same "
                    "clinical data and points, if the model uses any)",
                    "rename the new image, run the prediction on a folder that holds both images, "
                    f"{START_ANEW}",
                )
            if record.excluded or not record.files.keys() <= output.own_files.keys():
                del records[case.name]
        # A file that was excluded under its path may now be part of an image with another name.
        sources = {source for case in self.cases for source in case.images}
        return {
            name: record
            for name, record in records.items()
            if record.result or sources.isdisjoint(record.sources)
        }

    def _predict_all(
        self, cases: Sequence[FolderCase], checkpoints: Path, page: ReviewPage
    ) -> Iterator[tuple[FolderCase, CaseRecord, Path]]:
        """Yield each case with its record and its checkpoint, the finished ones first."""
        folders = {case.name: checkpoints / self._digest(case) for case in cases}
        waiting = []
        for case in cases:
            if record := _read_checkpoint(folders[case.name], case.name):
                yield case, record, folders[case.name]
            else:
                waiting.append(case)
        if num_done := len(cases) - len(waiting):
            LOG.info("resuming: %d of %d images are done", num_done, len(cases))

        for case, read in progress(self._read_ahead(waiting), "images", len(waiting)):
            folder = folders[case.name]
            try:
                record = self._predict_case(case, read, folder, page)
            except DiskError:
                raise
            except Exception as error:
                reason = _reason_for(error)
                if reason is None:
                    raise
                remove(folder)
                record = CaseRecord(case.images, "", {}, excluded=reason)
            yield case, record, folder

    def _predict_case(
        self, case: FolderCase, read: Callable[[], PredictCase], folder: Path, page: ReviewPage
    ) -> CaseRecord:
        """Predict an image into its checkpoint. Its record, written last, marks it done."""
        predict = read()
        digest = image_digest(case, self.root)
        remove(folder)
        (folder / _FILES).mkdir(parents=True)
        predictions = predict(folder / _FILES)
        result = CaseResult.of(case.name, predictions)
        result = result._replace(is_training_image=case.name in self.training_images)
        if page.shows_pictures_of(result):
            result = result._replace(
                pictures=predictions.draw(), close_ups=predictions.draw_close_ups()
            )
        record = CaseRecord(case.images, digest, file_digests(folder / _FILES), result)
        Records(self.recipe, {case.name: record}).write(folder)
        return record

    def _read_ahead(
        self, cases: Sequence[FolderCase]
    ) -> Iterator[tuple[FolderCase, Callable[[], PredictCase]]]:
        """Yield each case with what returns it as read. Meanwhile, the next one is being read."""
        is_small = [self._num_bytes(case) <= _MAX_BYTES_READ_AHEAD for case in cases]
        with ThreadPoolExecutor(1) as executor:
            ahead: Future[PredictCase] | None = None
            for index, case in enumerate(cases):
                read = ahead.result if ahead else partial(self.read, case, self.root)
                ahead = None
                if is_small[index : index + 2] == [True, True]:
                    ahead = executor.submit(self.read, cases[index + 1], self.root)
                yield case, read

    def _file_states(self, case: FolderCase) -> list[os.stat_result]:
        files = [] if case.dropped else case.files_on_disk(self.root)
        return [path.stat() for path in files if path.exists()]

    def _num_bytes(self, case: FolderCase) -> int:
        """Return its size on disk or, for a well compressed 2D image, a byte per value."""
        num_bytes = sum(state.st_size for state in self._file_states(case))
        if not case.dropped and case.images[0].lower().endswith(RASTER_SUFFIXES):
            # Reading it reports what is wrong.
            with contextlib.suppress(InputError):
                num_channels, geometry = read_header(case.images[0])
                return max(num_bytes, num_channels * math.prod(geometry.shape))
        return num_bytes

    def _digest(self, case: FolderCase) -> str:
        states = [(state.st_size, state.st_mtime_ns) for state in self._file_states(case)]
        return sha256_text(ascii((self.recipe, current_provenance(), case, states)))[:24]

    def _write_overview(
        self, records: Mapping[str, CaseRecord], page: ReviewPage, folder: Path
    ) -> None:
        """Write the records, tables and page, which don't depend on the images' order."""
        results = {result.name: result for result in page.cases}
        names = sorted(sorted(records), key=natural_order)
        cases = {name: records[name]._replace(result=results.get(name)) for name in names}
        Records(self.recipe, cases).write(folder)

        excluded = _exclusions(cases)
        case_rows = [_case_row(name, cases[name]) for name in (*results, *excluded)]
        write_table(case_rows, folder / "cases.csv", "predicted_cases")
        tables = _write_tables([results[name] for name in names if name in results], folder)
        page.write(folder, excluded, ["cases.csv", *tables])


def count_reasons(excluded: Mapping[str, DropReason]) -> list[str]:
    """Return a line with an example for each reason, the commonest first."""
    examples = {drop.reason: f"{name}: {drop.detail}" for name, drop in excluded.items()}
    counts = Counter(drop.reason for drop in excluded.values())
    return [
        f"{count} excluded ({reason}), such as {examples[reason]}"
        for reason, count in counts.most_common()
    ]


def warning_lines(results: Sequence[CaseResult]) -> list[str]:
    """Return how many results have warnings, and the first few of these; nothing if none has."""
    warned = [result for result in results if result.warnings]
    if not warned:
        return []
    shown = []
    for each in warned[:_MAX_SHOWN_WARNED]:
        num_more = len(each.warnings) - _MAX_WARNINGS_PER_LINE
        more = f"; and {num_more} more" if num_more > 0 else ""
        shown.append(f"  {each.name}: {'; '.join(each.warnings[:_MAX_WARNINGS_PER_LINE])}{more}")
    return [f"warning: cases.csv has warnings for {len(warned)} of the images, such as", *shown]


def _reason_for(error: Exception) -> DropReason | None:
    """Return why an image is excluded; None for an error that isn't the image's fault."""
    if is_out_of_memory(error):
        remedy = "split it into smaller images, or predict it with more memory"
        return DropReason(
            TOO_LARGE,
            f"this machine's memory ran out while the image was being predicted; {remedy}",
        )
    if isinstance(error, Dropped):
        return DropReason(error.reason, error.detail)
    if isinstance(error, InputError):
        return DropReason(FAILED, error.what)
    return None


def _exclusions(records: Mapping[str, CaseRecord]) -> dict[str, DropReason]:
    return {name: record.excluded for name, record in records.items() if record.excluded}


def _warn_of_repeats(new: Mapping[str, CaseRecord], kept: Mapping[str, CaseRecord]) -> None:
    """Warn of images that a folder has twice. Listed with others, a file may get another name."""
    earlier_name_of = {record.image_digest: name for name, record in kept.items()}
    repeats = [
        f"{name} = {earlier_name_of[record.image_digest]}"
        for name, record in new.items()
        if record.image_digest and record.image_digest in earlier_name_of
    ]
    if repeats:
        message = (
            "warning: the output folder also has %d of these images under another name, such as "
            "%s, so it now holds two predictions for each of them"
        )
        LOG.warning(message, len(repeats), repeats[0])


def _read_checkpoint(folder: Path, name: str) -> CaseRecord | None:
    """Return the record in an image's checkpoint, unless a crash has left it incomplete."""
    records = Records.read(folder)
    record = records.cases.get(name) if records else None
    return record if record and record.files == file_digests(folder / _FILES) else None


def _stage(
    record: CaseRecord, checkpoint: Path, output: OutputFolder, kept_files: set[str]
) -> None:
    """Put an image's files among the new outputs. Its checkpoint keeps them too."""
    try:
        output.check_replaceable(record.files)
    except InputError:
        # The folder may belong to a colleague, who couldn't remove this checkpoint.
        remove(checkpoint)
        raise
    for name in record.files:
        path = output.staging / name
        # On macOS, names that differ only in case are the same.
        if name in kept_files or path.exists():
            what = (
                f"the predictions for two images would be written to {output.path / name}, "
                "because the images have the same name"
            )
            raise InputError(
                what,
                "a separate output file for each image",
                f"rename {record.sources[0]}, and run the prediction again",
            )
        path.parent.mkdir(parents=True, exist_ok=True)
        try:
            os.link(checkpoint / _FILES / name, path)
        except OSError:
            shutil.copyfile(checkpoint / _FILES / name, path)


def _case_row(name: str, record: CaseRecord) -> Row:
    row: Row = {"image": name, "source": "; ".join(record.sources) or None}
    if record.excluded:
        row |= record.excluded._asdict()
    if result := record.result:
        row["expected_quality"] = result.expected_quality
        row["warnings"] = "; ".join(result.warnings) or None
        row["is_training_image"] = result.is_training_image
        row["channels"] = result.channels or None
    return row


def _write_tables(results: Sequence[CaseResult], folder: Path) -> list[str]:
    """Write the tables and the COCO file that some results have rows of; return their names."""
    rows: dict[str, list[Row]] = {}
    for result in results:
        for table, case_rows in result.rows.items():
            rows.setdefault(table, []).extend(with_warnings(case_rows, result.warnings))
    names = []
    for table, table_rows in rows.items():
        if name := file_of(table):
            write_table(table_rows, folder / name, table)
            names.append(name)
    if coco_images := [result.coco for result in results if result.coco]:
        write_coco(folder / COCO_FILE, coco_images)
        names.append(COCO_FILE)
    return names
