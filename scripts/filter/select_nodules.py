r"""Select the cohort of nodules, and count what each criterion drops.

Example:
    python scripts/filter/select_nodules.py \
        --nodules results/group_annotations/nodules.csv \
        --series results/list_series/series.csv \
        --slices results/list_series/slices.parquet \
        --out-nodules out/nodules.csv \
        --out-attrition out/attrition.csv
"""

from pathlib import Path

from quorum.core.command_line import run_step

import pandas as pd

from quorum.config.cohort import INSIDE_LOCAL_VOLUME, IS_LOCAL_SERIES, NOT_LEFT_OUT, CohortConfig
from quorum.config.types import expand_path
from quorum.core.errors import InputError
from quorum.core.logs import log_counts
from quorum.core.provenance import step
from quorum.core.tables import read_table, write_table
from quorum.data.datasets.lidc.review import find_left_out_marks, without_marks
from quorum.data.splits import criteria
from quorum.data.splits.split import fold_name
from quorum.spreadsheets.decisions import DECISIONS_FILE, read_decisions


@step
def select_nodules(
    *,
    nodules: Path,
    series: Path,
    slices: Path,
    files: Path | None = None,
    splits: Path | None = None,
    annotations: Path | None = None,
    out_nodules: Path,
    out_attrition: Path,
    config: CohortConfig,
) -> None:
    """Select the cohort of nodules, and count what each criterion drops.

    Groups of more than four annotations are dropped first, with the reason. The other criteria
    follow: number of annotations, mean diameter, slice thickness, list of patients, held out in
    another study (the patients of its fold 0), available files (for cut-out volumes, those that
    contain the nodule's centre), and finally a seeded random subset of patients, in which a larger
    subset includes a smaller one. Then your review leaves out nodules or marks.

    Source: Armato et al. 2011, doi 10.1118/1.3528204: four readers per scan.

    Args:
        nodules: Table `nodules` with all nodules.
        series: Table `series`.
        slices: Table `slices`.
        files: Table `files`, if the images are your own copy.
        splits: The table `splits` that `held_out_in` names.
        annotations: Table `annotations`, for a `review`.
        out_nodules: Table `nodules` to write, with the cohort.
        out_attrition: Table `attrition` to write, one row per criterion.
        config: The criteria.

    Raises:
        InputError: If no nodule is left, or a listed patient or reviewed nodule is unknown.
    """
    if config.held_out_in and not splits:
        raise InputError(
            "the setting select_nodules.held_out_in selects the patients that another run held "
            "out, but select_nodules.py was started without --splits",
            "the file that says which patients that run held out",
            "pass its split_patients/splits.csv as --splits",
        )
    all_nodules = read_table(nodules, "nodules")
    series_table = read_table(series, "series")

    cohort = criteria.Cohort(all_nodules)
    criteria.keep_by_annotations(cohort, config)
    criteria.keep_by_size(cohort, config, series_table)
    criteria.keep_listed_patients(cohort, config, series_table)
    if splits:
        _keep_held_out(cohort, read_table(splits, "splits"))
    if files:
        _keep_local(cohort, read_table(files, "files"), read_table(slices, "slices"))
    criteria.keep_random_patients(cohort, config)
    if config.review:
        folder = expand_path(config.review, "select_nodules.review")
        _apply_review(cohort, all_nodules, folder, annotations)

    dropped = {f"not {row.criterion}": row.num_dropped for row in cohort.attrition}
    log_counts("nodules", came_in=len(all_nodules), dropped=dropped, went_out=len(cohort.nodules))
    if cohort.nodules.empty:
        fatal = next(row for row in cohort.attrition if row.num_out == 0)
        raise InputError(
            f"no nodule is left after the criterion {fatal.criterion!r}, which removed the last "
            f"{fatal.num_in}",
            "at least one nodule that meets all selection criteria",
            "loosen the criteria under `select_nodules` in your config file; if you use your own "
            "copy of the scans, check that the folder source.root contains them",
        )
    write_table(pd.DataFrame(cohort.attrition), out_attrition, "attrition")
    write_table(cohort.nodules.reset_index(drop=True), out_nodules, "nodules")


def _keep_held_out(cohort: criteria.Cohort, splits: pd.DataFrame) -> None:
    """Keep the patients of another study's fold 0."""
    held_out = splits.loc[splits["part"] == fold_name(0), "patient_id"]
    cohort.keep_patients("held out in another study", held_out)


def _keep_local(cohort: criteria.Cohort, files: pd.DataFrame, slices: pd.DataFrame) -> None:
    """Keep the nodules that the user's own copy of the images shows."""
    is_local = cohort.nodules["series_uid"].isin(files["series_uid"])
    cohort.keep(IS_LOCAL_SERIES, is_local, "dropped: series not among the local files")
    cohort.keep(INSIDE_LOCAL_VOLUME, criteria.inside_volumes(cohort.nodules, files, slices))


def _apply_review(
    cohort: criteria.Cohort, all_nodules: pd.DataFrame, folder: Path, annotations: Path | None
) -> None:
    """Leave out the nodules and the marks that the user's table of decisions names."""
    decisions = read_decisions(folder)
    if not (decisions and annotations):
        raise InputError(
            f"the setting select_nodules.review names {folder}, but there are no decisions in it, "
            "or select_nodules.py was started without --annotations",
            f"a folder with the table {DECISIONS_FILE}, and the table of annotations",
            "write that table with the columns case, reader and decision, or remove the setting",
        )
    left_out = find_left_out_marks(decisions, all_nodules)
    num_left_out = cohort.nodules["sample_id"].map(lambda name: len(left_out.get(name, ())))
    has_marks = num_left_out < cohort.nodules["num_annotations"]
    num_marks = num_left_out[has_marks].sum()
    note = f"marks left out of the other nodules: {num_marks}" if num_marks else ""
    cohort.keep(NOT_LEFT_OUT, has_marks, note)
    cohort.nodules = without_marks(cohort.nodules, left_out, read_table(annotations, "annotations"))


if __name__ == "__main__":
    run_step(select_nodules)
