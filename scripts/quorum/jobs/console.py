"""The lines that end a run, with `quorum train` or with Snakemake alone: its data and results."""

import csv
import importlib.util
import json
from pathlib import Path

from quorum.config.cohort import INSIDE_LOCAL_VOLUME, IS_LOCAL_SERIES
from quorum.core import advice
from quorum.core.data_kinds import label_of
from quorum.core.extensions import extension_rule_names
from quorum.core.output_folders import updated_at
from quorum.core.pseudonyms import key_id
from quorum.core.walking import UNREADABLE, UnusedFile, unreadable_warning
from quorum.data.samples.sample import WHOLE_SCAN
from quorum.jobs.label_lines import review_lines, suspect_lines
from quorum.jobs.study import Study
from quorum.pages.shared_folder import sharing_line
from quorum.results.report import ASSETS, FIT_LINES, NO_SCORE_LINES, RESULT_LINES, TWO_READERS_LINES

_MAX_NAMED_JOBS = 5
_DESCRIPTION = Path("list_samples", "quorum.yaml")


def other_study_lines(study: Study, folder: Path) -> list[str]:
    """Return which papers weren't run, and the cases of the other papers' studies.

    `folder` is the run's working directory.
    """
    papers = study.paper_studies
    lines = [f"the paper {name} is skipped: {reason}" for name, reason in papers.left_out.items()]
    for paper_study in papers.ready.values():
        results = paper_study.config.results
        lines += [f"{results}: {line}" for line in _data_lines(folder / results)]
    return lines


def description_lines(results: Path) -> list[str]:
    """Return how the user's folder was understood; for a published data set, only warnings."""
    comments, settings = _read_description(results)
    lines = [line.removeprefix("# ") for line in comments.splitlines()]
    if settings:
        lines.append(f"if any of this is wrong, {results / _DESCRIPTION} shows how to correct it")
    return lines


def outcome_lines(results: Path, started_s: float = 0.0) -> list[str]:
    """Return the lines that end a successful run: the cases used, the result, and the paths.

    If the study can get a verdict on the test set, it follows the result, or how to get it.

    Args:
        results: The study's folder of results.
        started_s: When the run began [s since the epoch]. An older report is marked as such: after
            a dry run or `--until`, its scores may be those of other settings.
    """
    lines = _data_lines(results)
    report = results / "write_report" / "index.html"
    retrained = _retrained_since(report, results)
    paths = []
    if retrained:
        lines.append(
            f"the report and its scores are older than the model of {retrained[0]}; "
            "run again without naming a target to update them"
        )
    elif report.is_file():
        if updated_at(report) < started_s:
            lines.append("the report and the scores below are from an earlier run")
        lines += _unscored_lines(report, results)
        paths += [sharing_line(report.parent.resolve()), f"report: {report.resolve()}"]
    elif any(results.glob("make_samples/*.h5")):
        paths.append(f"samples: {(results / 'make_samples').resolve()}")
    preview = results / "preview_masks" / "index.html"
    if preview.is_file() and not _retrained_since(preview, results):
        paths.append(f"predictions for unlabelled images: {preview.resolve()}")
    papers = results / "reproduce_papers" / "index.html"
    if papers.is_file():
        paths.append(f"papers: {papers.resolve()}")
    lines += [] if retrained else _result_lines(results)
    lines += _verdict_lines(results)
    lines += [] if retrained else _suspect_lines(results)
    return lines + _next_study_lines(results) + _gpu_study_lines(results) + paths


def _read_description(results: Path) -> tuple[str, str]:
    """Return a data set's facts, as comments, and the settings that only a user's folder has."""
    path = results / _DESCRIPTION
    text = path.read_text(encoding="utf-8") if path.is_file() else ""
    comments, _, settings = text.partition("\n\n")
    return comments, settings


def _data_lines(results: Path) -> list[str]:
    """Return what a study used of its data, and what it left out."""
    lines = _unreadable_lines(results) + _missing_nodule_lines(results)
    lines += _case_lines(results) + _extension_lines(results)
    return lines + review_lines(_read_rows(results / "list_samples" / "review.csv"))


def _unreadable_lines(results: Path) -> list[str]:
    """Return a warning if a local copy of LIDC-IDRI is partly unreadable."""
    table = results / "find_images" / "unused.csv"
    unreadable = [
        UnusedFile(row["path"], UNREADABLE, row["detail"])
        for row in _read_rows(table)
        if row["reason"] == UNREADABLE
    ]
    return [f"warning: {unreadable_warning(unreadable)}; see {table}"] if unreadable else []


def _missing_nodule_lines(results: Path) -> list[str]:
    """Return a line if a local copy of LIDC-IDRI lacks nodules that meet the study's criteria."""
    attrition = results / "select_nodules" / "attrition.csv"
    num_missing = sum(
        int(row["num_dropped"])
        for row in _read_rows(attrition)
        if row["criterion"] in (IS_LOCAL_SERIES, INSIDE_LOCAL_VOLUME)
    )
    if not num_missing:
        return []
    return [f"source.root lacks the images of {num_missing} nodules: see {attrition}"]


def _extension_lines(results: Path) -> list[str]:
    """Return a line for each rule of an extension that has left out samples."""
    return [
        f"samples that {rule} left out: {len(rows)}; see {dropped}"
        for rule in extension_rule_names()
        for dropped in sorted(results.glob(f"{rule}/*/dropped.csv"))
        if (rows := _read_rows(dropped))
    ]


def _case_lines(results: Path) -> list[str]:
    """Return the lines that tell how many cases were used, left out, repaired or renamed.

    If only some shards are made, their cases are counted.
    """
    all_samples_tables, dropped_tables = _case_tables(results)
    samples_tables = [path for path in all_samples_tables if path.is_file()]
    samples = [row for path in samples_tables for row in _read_rows(path)]
    dropped = {path: _read_rows(path) for path in dropped_tables}
    reasons = [row.get("reason", "") for rows in dropped.values() for row in rows]
    total_dropped = len(reasons)
    if not (samples_tables or total_dropped):
        return []

    num_scans = sum(reason.startswith(WHOLE_SCAN) for reason in reasons)
    num_dropped = total_dropped - num_scans
    noun = "lesions" if _has_own_lesions(results) else "cases"
    line = f"{len(samples)} of {len(samples) + num_dropped} {noun} used"
    if not samples_tables:
        line = "no samples have been made yet"
    elif samples_tables != all_samples_tables:
        line += f" so far, in {len(samples_tables)} of {len(all_samples_tables)} shards"
    if total_dropped:
        tables = ", ".join(str(path) for path, rows in dropped.items() if rows)
        scans = f", and {num_scans} of the scans as a whole" if num_scans else ""
        line += f"; {num_dropped} excluded{scans}, for the reasons in {tables}"
    lines = [line, *_unlabelled_lines(samples)]
    if num_repaired := sum(1 for sample in samples if sample.get("repairs")):
        others = " and the tables next to it" if len(samples_tables) > 1 else ""
        table = f"{samples_tables[0]}{others}"
        lines.append(f"{num_repaired} had to be repaired: see the column repairs in {table}")
    names_table = results / "list_samples" / "names.csv"
    if any(key_id(sample.get("patient_id", "")) for sample in samples):
        lines.append(f"patients have pseudonyms; keep their real IDs private: {names_table}")
    return lines


def _has_own_lesions(results: Path) -> bool:
    """Return whether a study's samples are cubes from a user's folder."""
    path = results / "list_samples" / "description.json"
    try:
        return bool(json.loads(path.read_text(encoding="utf-8")).get("shape_vox"))
    except OSError, ValueError:
        # Only a word depends on it, which is no reason for a finished run to fail.
        return False


def _unlabelled_lines(samples: list[dict[str, str]]) -> list[str]:
    """Return how many rows of the table `samples` lack a mask or a class, if others have one."""
    num_without = {
        "mask": sum(sample.get("num_readers") == "0" for sample in samples),
        "class": sum(not sample.get("class") for sample in samples),
    }
    return [
        f"cases without a {label}: {count}; tasks that need a {label} skip them"
        for label, count in num_without.items()
        if 0 < count < len(samples)
    ]


def _case_tables(results: Path) -> tuple[list[Path], list[Path]]:
    """Return the paths of the tables of the samples, and of the tables of the dropped cases.

    These are the joined tables of check_samples, if they are up to date. After a run that ended
    before that rule, such as one with the target `samples`, they are the single shards' tables.
    """
    assignment = results / "plan_shards" / "shards.csv"
    shards = [row["shard"] for row in _read_rows(assignment)]
    samples_tables = [results / "make_samples" / f"{shard}.samples.csv" for shard in shards]
    dropped_tables = [results / "list_samples" / "dropped.csv"]
    dropped_tables += [results / "make_samples" / f"{shard}.dropped.csv" for shard in shards]
    joined = results / "check_samples" / "samples.csv"
    parts = [*samples_tables, *dropped_tables]
    newest_part_s = max((path.stat().st_mtime for path in parts if path.is_file()), default=0)
    if joined.is_file() and joined.stat().st_mtime >= newest_part_s:
        return [joined], [joined.with_name("dropped.csv")]
    return samples_tables, dropped_tables


def _retrained_since(result: Path, results: Path, experiment: str | None = None) -> list[str]:
    """Return the scored runs, or one experiment's, whose model is newer than a file of results."""
    scored = _scored_runs(results)
    newer = _trained_since(result, results, experiment)
    return [run for run in newer if scored is None or run in scored]


def _unscored_lines(report: Path, results: Path) -> list[str]:
    """Return a line if a further run was trained on its own, after the report was written."""
    further = _trained_since(report, results)
    scored = _scored_runs(results)
    if not (further and scored):
        return []
    more = ", ..." if len(scored) > _MAX_NAMED_JOBS else ""
    names = ", ".join(scored[:_MAX_NAMED_JOBS]) + more
    return [f"the report and its scores are those of {names}, without {', '.join(further)}"]


def _trained_since(result: Path, results: Path, experiment: str | None = None) -> list[str]:
    if not result.is_file():
        return []
    written_s = updated_at(result)
    models = sorted(results.glob(f"train_model/{experiment or '*'}/*/model.pt"))
    newer = (model.parent for model in models if model.stat().st_mtime > written_s)
    return [f"{run.parent.name}/{run.name}" for run in newer]


def _scored_runs(results: Path) -> list[str] | None:
    """Return the runs that the study's results come from; None if they haven't been listed."""
    listed = results / "list_runs" / "runs.csv"
    if not listed.is_file():
        return None
    return [
        f"{row['experiment']}/fold{row['fold']}_seed{row['seed']}" for row in _read_rows(listed)
    ]


def _suspect_lines(results: Path) -> list[str]:
    """Return the first cases whose labels stand out, and any reader or site that does."""
    table = results / "check_labels" / "suspects.csv"
    cases = _read_rows(table)
    if not cases or _trained_since(table, results, cases[0]["experiment"]):
        return []
    return suspect_lines(cases, _read_rows(table.with_name("mask_widths.csv")), table)


def _result_lines(results: Path) -> list[str]:
    """Return the report's fit to the training cases and its main results, with their warnings."""
    names = (TWO_READERS_LINES, FIT_LINES, NO_SCORE_LINES, RESULT_LINES)
    paths = [results / "write_report" / ASSETS / name for name in names]
    texts = [path.read_text(encoding="utf-8") for path in paths if path.is_file()]
    return "".join(texts).splitlines()


def _next_study_lines(results: Path) -> list[str]:
    """Return a line that leads from a study of simulated nodules to real ones."""
    table = results / "judge_fifth_reader" / "fifth_reader.csv"
    rows = _read_rows(table)
    if not any(label_of(row["data_kind"]).is_simulated for row in rows):
        return []
    command = advice.command("train", "--study nodules")
    return [f"next, train on real CT (a download of 0.2 GB): {command}"]


def _gpu_study_lines(results: Path) -> list[str]:
    """Return a line that leads to the study `gpu`, after a folder's first segmenter on a GPU."""
    path = next(results.glob("train_model/unet/*/record.json"), None)
    _, folder_settings = _read_description(results)
    if path is None or not folder_settings:
        return []
    record = json.loads(path.read_text(encoding="utf-8"))
    run = record["run"]
    settings = run["experiment"]["settings"]
    is_first_segmenter = run["structures"] and settings["task"]["name"] == "segmentation"
    if not (record["hardware"]["gpu"] and is_first_segmenter and settings["budget"] == 1):
        return []
    return [f"next, for a better model from minutes on a GPU, add: {advice.flags('--study gpu')}"]


def _verdict_lines(results: Path) -> list[str]:
    """Return the test set's verdict, why there is none, or how to get one.

    Only the network that the analysis plan names can get a verdict, and only on real, whole scans.
    For a study that can't get one, or whose network was trained again since, the list is empty.
    """
    table = results / "judge_fifth_reader" / "fifth_reader.csv"
    frozen_plan = results / "freeze_plan" / "plan.json"
    if not (table.is_file() and frozen_plan.is_file()):
        return []
    plan = json.loads(frozen_plan.read_text(encoding="utf-8"))["plan"]
    network = plan["network"]
    if _retrained_since(table, results, network):
        return []
    # All endpoints of a part have the same verdict.
    row_by_part = {
        row["part"]: row
        for row in _read_rows(table)
        if row["experiment"] == network and row["data_kind"] == "scan"
    }
    if "test" in row_by_part:
        return _test_set_lines(table, network)

    folds_row = row_by_part.get("cross_validation")
    if folds_row is None:
        return []
    # With too few seeds, opening the test set would use it up without a verdict.
    if folds_row["num_seeds"] and int(folds_row["num_seeds"]) < plan["min_seeds"]:
        return []
    splits = results / "split_patients" / "splits.csv"
    if not any(row["part"] == "test" for row in _read_rows(splits)):
        return []
    return [
        "there is no verdict yet, because the test set is locked. Only its first use gets a "
        f"verdict, so wait until the experiment {network} is final, and then run again with: "
        + advice.flags("--config 'judge_fifth_reader={opens_test_set: true}'")
    ]


def _test_set_lines(table: Path, network: str) -> list[str]:
    """Return the verdict on the test set with its evidence; for several structures, one line."""
    # These imports need scipy, which Snakemake's own Python may lack under `--sdm conda`.
    if importlib.util.find_spec("scipy") is None:
        return ["test set: see the report"]
    from quorum.agreement.fifth_reader.wording import Statement, summarize_verdicts
    from quorum.core.tables import read_table
    from quorum.pages.formatting import python_rows

    rows = python_rows(read_table(table, "fifth_reader"))
    rows = [row for row in rows if (row["experiment"], row["part"]) == (network, "test")]
    first, *others = Statement.by_structure(network, rows).values()
    details = [] if others else first.lines()[1:]
    verdict = summarize_verdicts(f"the experiment {network}", rows)
    return [f"test set: {verdict}", *details]


def _read_rows(path: Path) -> list[dict[str, str]]:
    if not path.is_file():
        return []
    with open(path, newline="", encoding="utf-8") as stream:
        return list(csv.DictReader(stream))
