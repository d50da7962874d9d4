"""The step of the command `quorum export suspects`."""

import functools
import json
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from quorum.cases.case import FolderCase
from quorum.cases.corrections import Corrections
from quorum.cases.reading import read_masks
from quorum.cases.review_folder import SCENES, is_review_folder, review_folder
from quorum.cases.settings import SETTINGS_FILE, FolderSettings, read_settings
from quorum.core import advice
from quorum.core.errors import Dropped, InputError, reading
from quorum.core.logs import progress
from quorum.core.output_folders import MANIFEST_NAME, Manifest, open_output
from quorum.core.provenance import step
from quorum.core.terminal import say
from quorum.core.walking import list_data_files
from quorum.data.samples.description import read_description
from quorum.pages.formatting import format_count
from quorum.results.export.case_masks import has_local_files
from quorum.results.export.review_cases import CheckedPredictions, ReviewCase, choose_cases
from quorum.results.export.review_files import ReviewFiles
from quorum.spreadsheets.decisions import DECISIONS_FILE, LabelDecision, add_rows, read_decisions
from quorum.spreadsheets.reading import StatedEncoding

_MAX_NAMED = 20


class _Seen(NamedTuple):
    """A chosen case with today's corrections, and the digests of the labels that are in doubt."""

    chosen: ReviewCase
    case: FolderCase
    digests: dict[str, str]


@step
def export_suspects(
    *,
    results: Path = Path("results"),
    first: int | None = None,
    cases: Sequence[str] = (),
    out_folder: Path | None = None,
) -> None:
    """Prepare a round of corrections, by default of all cases that stand out in check_labels.

    Each case gets a copy of its mask, a scene that opens it in 3D Slicer with the image and the
    model's mask, and a row in the table of decisions. A copy that you edit and save is used by the
    next training. Your original files, your corrections and your decisions are never replaced.

    Args:
        results: The results folder of a study of your own images.
        first: Take this many cases from the top of the ranking, whether they stand out or not.
            Those that you have corrected or decided on since the training are skipped.
        cases: Take these cases, by their names in your folder or in the results.
        out_folder: The folder to write, if not `quorum_review` in your data folder.

    Raises:
        InputError: If the study has no files on this machine, or hasn't checked its labels.
    """
    if first is not None and (cases or first < 1):
        what = "--first and --cases are both given" if cases else f"--first is {first}"
        raise InputError(what, "a number from 1 on, or else names", "give one of these")
    description = results / "list_samples" / "description.json"
    if not description.is_file():
        what = f"{results} isn't the results folder of a study"
        raise InputError(what, "a folder such as results/studies/<name>", "pass it as --results")
    source = read_description(description).source
    is_own = isinstance(source, FolderSettings)
    if not (has_local_files(source) and (is_own or out_folder)):
        raise InputError(
            f"the study in {results} is of a published data set, and not of a folder of yours",
            "a study that was trained with --data",
            "see check_labels/suspects.csv for the labels that stand out",
        )
    candidates = choose_cases(results, cases, only_suspects=first is None)
    root = source.root_folder or Path()
    settings = read_settings(root, source if isinstance(source, FolderSettings) else None)
    encoding = StatedEncoding.of_folder(settings.encoding)
    in_use = review_folder(root, settings)
    folder = out_folder or in_use
    _refuse_folder_of_data(folder, root)

    corrections = Corrections(in_use, functools.partial(read_masks, root=root))
    decisions = [] if cases else read_decisions(in_use, encoding)
    model = CheckedPredictions(results)
    rows = []
    lines = []
    with open_output(folder) as output:
        listed = {(row.case, row.reader, row.mask) for row in read_decisions(folder, encoding)}
        files = ReviewFiles(output, corrections, root)
        for chosen in progress(candidates, "cases"):
            with reading(chosen.name, "the files that were checked", "train again", Dropped):
                seen = _as_it_is_now(chosen, corrections)
                if not cases and _is_settled(seen, decisions):
                    continue
                if _has_masks(seen):
                    files.add(chosen._replace(case=seen.case), model)
            rows += [row for row in _rows(seen) if _row_key(row) not in listed]
            lines.append(f"  {chosen.name}: {chosen.issue}" if chosen.issue else f"  {chosen.name}")
            if len(lines) == first:
                break
        if not is_review_folder(folder):
            output.check_staged()
        add_rows(folder, rows, encoding)
        files.commit()
    say(*_closing_lines(lines, folder, in_use if is_own else None))


def _as_it_is_now(chosen: ReviewCase, corrections: Corrections) -> _Seen:
    case = corrections.apply(chosen.case)
    digests = corrections.digests(case)
    return _Seen(chosen, case, {reader: digests[reader] for reader in chosen.readers})


def _is_settled(seen: _Seen, decisions: Sequence[LabelDecision]) -> bool:
    """Return whether the user has corrected a case, or decided on it, since the training."""
    own = [row for row in decisions if row.verdict and row.case == seen.case.name]
    decided = {row.mask for row in own}
    is_decided = "" in decided or decided >= set(seen.digests.values())
    was_corrected = {mask.reader for mask in seen.chosen.case.masks if mask.is_correction}
    is_corrected = {mask.reader for mask in seen.case.masks if mask.is_correction}
    return is_decided or is_corrected - was_corrected >= seen.digests.keys()


def _has_masks(seen: _Seen) -> bool:
    """Return whether masks are in doubt. Classes and boxes are corrected in their own files."""
    return "" not in seen.digests and seen.case.legend.object_kind != "boxes"


def _rows(seen: _Seen) -> Iterator[dict[str, str]]:
    chosen, case, digests = seen
    for reader, digest in digests.items():
        yield {
            "case": case.name,
            "reader": reader if len(case.legend.readers) > 1 else "",
            "note": "" if chosen.name == case.name else f"{chosen.name} in the results",
            "issue": chosen.issue,
            "mask": digest,
        }


def _row_key(row: dict[str, str]) -> tuple[str, str, str]:
    return row["case"], row["reader"], row["mask"]


def _refuse_folder_of_data(folder: Path, root: Path) -> None:
    """Refuse a folder with files of the data set, which would no longer be read as such."""
    is_inside = folder.resolve().is_relative_to(root.resolve())
    if not (is_inside and folder.is_dir()) or is_review_folder(folder):
        return
    names = list_data_files(folder).keys() - Manifest.read(folder / MANIFEST_NAME).digests.keys()
    if any(not name.startswith("decisions.") for name in names):
        raise InputError(
            f"{folder} holds files of your data folder",
            "a folder of its own for the corrections",
            "leave out --out-folder, or name a new folder",
        )


def _closing_lines(case_lines: Sequence[str], folder: Path, in_use: Path | None) -> list[str]:
    if not case_lines:
        return ["no label is left to check; to look at more cases, add --first 10"]
    lines = [f"{format_count(len(case_lines), 'case')} to check, in {folder.resolve()}"]
    lines += case_lines[:_MAX_NAMED]
    lines += ["  ..."] if case_lines[_MAX_NAMED:] else []
    if any((folder / SCENES).glob("*.mrml")):
        mend = f"open each {SCENES}/<case>.mrml in 3D Slicer, and correct and save its mask"
    else:
        mend = "correct the labels in your own files"
    lines.append(f"next: {mend}; or write `right` or `leave out` into {DECISIONS_FILE}")
    again = f"run `{advice.command('train', '...')}` again"
    if in_use is None:
        return lines
    if in_use.resolve() == folder.resolve():
        return [*lines, f"then {again}"]
    if in_use.exists():
        return [*lines, f"then move your corrections and decisions to {in_use}, and {again}"]
    setting = f"review: {json.dumps(str(folder.resolve()), ensure_ascii=False)}"
    return [*lines, f"then add `{setting}` to {SETTINGS_FILE} in your data folder, and {again}"]
