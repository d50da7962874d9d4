"""Predict many images into a folder: read ahead, go on after a bad image, and resume after a kill.

Each finished image waits in a hidden folder next to the output, under a digest of all that its
result depends on. The output appears only when all images are done.
"""

import json
import os
import shutil
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import TypeAlias

from quorum.core.errors import Dropped, DropReason, InputError
from quorum.core.files import atomic_folder, remove, sha256_file, sha256_text
from quorum.core.logs import LOG, progress
from quorum.core.tables import Row, write_table
from quorum.folders.cases import Case
from quorum.inference.page import ReviewPage
from quorum.inference.results import FILE_BY_TABLE, CasePredictions, CaseResult, StructureRow

PredictCase: TypeAlias = Callable[[Path], CasePredictions]
"""Predicts an image that has been read, and writes its files into a folder."""
ReadCase: TypeAlias = Callable[[Case, Path], PredictCase]
"""Reads a case, given the folder that its series are relative to. Both may raise `Dropped`."""

# A larger scan isn't read while another is predicted, since that would raise the peak of memory.
_MAX_BYTES_READ_AHEAD = 50 << 20
_RECORD = "result.json"
_FILES = "files"


@dataclass(frozen=True)
class Batch:
    """Some new images, and how to predict them.

    Attributes:
        cases: From `list_images`.
        root: From `root_of`.
        read: The first half of an image's prediction. It runs in another thread.
        recipe: A digest of the models, the options and the code.
    """

    cases: Sequence[Case]
    root: Path
    read: ReadCase
    recipe: str

    def predict(self, page: ReviewPage, out_folder: Path) -> dict[str, DropReason]:
        """Write the output, and add its images to the page. Return why the others are excluded.

        Raises:
            InputError: If no image can be used, or the folder can't be written.
        """
        unfinished = out_folder.resolve().with_name(f".{out_folder.resolve().name}.unfinished")
        folders = {case.name: unfinished / self._digest(case) for case in self.cases}
        with atomic_folder(out_folder, kind=page.kind) as folder:
            excluded = self._predict_all(folders, page)
            if not page.cases:
                remove(unfinished)
                raise InputError(
                    f"0 of {len(self.cases)} images can be used: "
                    f"{'; '.join(count_reasons(excluded))}",
                    "images like those that the model was trained on",
                    "convert them, or choose another model",
                )
            for result in page.cases:
                files = folders[result.name] / _FILES
                shutil.copytree(files, folder, copy_function=_link_or_copy, dirs_exist_ok=True)
            tables = self._write_tables(page.cases, excluded, folder)
            page.write(folder, excluded, tables)
        remove(unfinished)
        return excluded

    def _predict_all(self, folders: Mapping[str, Path], page: ReviewPage) -> dict[str, DropReason]:
        waiting = []
        for case in self.cases:
            if result := _read_finished(folders[case.name]):
                page.add(result)
            else:
                waiting.append(case)
        if page.cases:
            LOG.info("resuming: %d of %d images are done", len(page.cases), len(self.cases))

        excluded = {}
        for case, read in progress(self._read_ahead(waiting), "images", len(waiting)):
            try:
                page.add(_predict_case(case, read, folders[case.name], page))
            except Dropped as error:
                excluded[case.name] = DropReason(error.reason, error.detail)
            except InputError as error:
                # A full disk would fail all further images too.
                if isinstance(error.__cause__, OSError):
                    raise
                excluded[case.name] = DropReason("failed", error.what)
            except MemoryError:
                excluded[case.name] = DropReason("too large", "this machine's memory ran out")
        return excluded

    def _read_ahead(
        self, cases: Sequence[Case]
    ) -> Iterator[tuple[Case, Callable[[], PredictCase]]]:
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

    def _file_states(self, case: Case) -> list[os.stat_result]:
        files = [] if case.dropped else case.files_on_disk(self.root)
        return [path.stat() for path in files if path.exists()]

    def _num_bytes(self, case: Case) -> int:
        return sum(state.st_size for state in self._file_states(case))

    def _digest(self, case: Case) -> str:
        states = [(state.st_size, state.st_mtime_ns) for state in self._file_states(case)]
        return sha256_text(ascii((self.recipe, case, states)))[:24]

    def _write_tables(
        self, results: Sequence[CaseResult], excluded: Mapping[str, DropReason], folder: Path
    ) -> list[str]:
        """Write cases.csv in the order of the results, and the other tables; return their names."""
        write_table(self._case_rows(results, excluded), folder / "cases.csv", "predicted_cases")
        by_name = {result.name: result for result in results}
        rows: dict[str, list[Row]] = {}
        for result in (by_name[case.name] for case in self.cases if case.name in by_name):
            for table, case_rows in result.rows.items():
                rows.setdefault(table, []).extend(case_rows)
        for table, table_rows in rows.items():
            write_table(table_rows, folder / FILE_BY_TABLE[table], table)
        return ["cases.csv", *(FILE_BY_TABLE[table] for table in rows)]

    def _case_rows(
        self, results: Sequence[CaseResult], excluded: Mapping[str, DropReason]
    ) -> list[Row]:
        rows: dict[str, Row] = {}
        for result in results:
            rows[result.name] = {
                "expected_quality": result.expected_quality,
                "warnings": "; ".join(result.warnings) or None,
                "channels": result.channels or None,
            }
        for name, drop in excluded.items():
            rows[name] = {"reason": drop.reason, "detail": drop.detail}
        sources = {case.name: "; ".join(case.images) or None for case in self.cases}
        return [{"image": name, "source": sources[name], **row} for name, row in rows.items()]


def count_reasons(excluded: Mapping[str, DropReason]) -> list[str]:
    """Return a line with an example for each reason, the commonest first."""
    examples = {drop.reason: f"{name}: {drop.detail}" for name, drop in excluded.items()}
    counts = Counter(drop.reason for drop in excluded.values())
    return [
        f"{count} excluded ({reason}), such as {examples[reason]}"
        for reason, count in counts.most_common()
    ]


def _predict_case(
    case: Case, read: Callable[[], PredictCase], folder: Path, page: ReviewPage
) -> CaseResult:
    """Predict an image into a folder of its own. The record that is written last marks it done."""
    predict = read()
    remove(folder)
    (folder / _FILES).mkdir(parents=True)
    predictions = predict(folder / _FILES)
    result = CaseResult.of(case.name, predictions)
    if page.shows_pictures_of(result):
        result = result._replace(pictures=predictions.draw())
    record = {"result": result._asdict(), "files": _file_digests(folder / _FILES)}
    (folder / _RECORD).write_text(json.dumps(record), encoding="utf-8")
    return result


def _read_finished(folder: Path) -> CaseResult | None:
    """Return the result in an image's folder, unless a kill or a crash has left it incomplete."""
    try:
        record = json.loads((folder / _RECORD).read_text(encoding="utf-8"))
        is_complete = record["files"] == _file_digests(folder / _FILES)
        result = CaseResult(**record["result"])
        structures = [StructureRow(*row) for row in result.structures]
        return result._replace(structures=structures) if is_complete else None
    except (OSError, ValueError, KeyError, TypeError):
        return None


def _file_digests(folder: Path) -> dict[str, str]:
    files = filter(Path.is_file, folder.rglob("*"))
    return {path.relative_to(folder).as_posix(): sha256_file(path) for path in files}


def _link_or_copy(source: str, destination: str) -> None:
    try:
        os.link(source, destination)
    except OSError:
        shutil.copyfile(source, destination)
