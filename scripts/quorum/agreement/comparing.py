"""`quorum.compare`: from a folder of masks to tables, consensus masks and a page."""

import io
from collections.abc import Mapping
from contextlib import nullcontext
from logging import LogRecord
from pathlib import Path

from quorum.agreement.consensus import method_name
from quorum.agreement.folder import ComparedFolder
from quorum.agreement.measurements.groups import choose_controls
from quorum.agreement.page.writing import write_page
from quorum.agreement.settings import ComparisonConfig
from quorum.agreement.shared_warnings import recording_warnings
from quorum.agreement.subgroups import divide_cases
from quorum.agreement.tables import (
    CASE_TABLES,
    FolderLesions,
    ReaderComparison,
    as_tables,
    summarize,
)
from quorum.cases.data_set import StatedDataSet
from quorum.cases.given_archives import TemporaryCopies
from quorum.cases.given_tables import is_table
from quorum.cases.settings import FolderSettings
from quorum.core.errors import InputError
from quorum.core.files import write_text
from quorum.core.logs import LOG, recording_libraries
from quorum.core.output_folders import check_output_folder, fill_folder
from quorum.core.protected_inputs import protect, protects_inputs
from quorum.folders.door import state
from quorum.folders.purposes.comparison import ForComparison

_CONSENSUS = "consensus"


@protects_inputs
def compare(
    folder: str | Path | None = None,
    out_folder: str | Path | None = None,
    *,
    models: Mapping[str, str | Path] | None = None,
    ratings: str | Path | None = None,
    subgroups: str | Path | None = None,
    description: Mapping[str, object] | None = None,
    **settings: object,
) -> ReaderComparison:
    """Measure masks and how well their readers agree, and test any model as one more reader.

    Examples:
        >>> comparison = quorum.compare("my_readers", models={"nnunet": "my_predictions"})
        >>> comparison.pairs.groupby(["reader_a", "reader_b"])["dice"].mean().round(2).to_dict()
        {('ann', 'bob'): 0.8, ('nnunet', 'ann'): 0.9, ('nnunet', 'bob'): 0.9}

    Args:
        folder: The readers' masks, with or without images, in any layout that training takes. It
            may be a table of images. This folder and the models' may be zip or tar archives.
        out_folder: Where to write the page, the tables and the consensus; by default nowhere.
        models: By a model's name, the folder of its masks.
        ratings: A table with the columns `case`, `reader`, and one per class or rating.
        subgroups: A table with a column of the cases' or the patients' names. Each other column,
            such as the site or the treatment, divides the cases into groups.
        description: What can't be inferred from the files, with the keys of quorum.yaml.
        **settings: As the flags of `quorum compare`, such as `ties` and `margin_dice`.

    Returns:
        The tables as data frames. Lengths are in mm, or in pixels for files without a spacing.

    Raises:
        InputError: If there is nothing to compare, or the files or settings are unusable.
    """
    config = ComparisonConfig.parse(settings, "the call")
    for name in config.consensus:
        method_name(name)  # raises an InputError for an unknown one
    if folder is None and (models or not ratings):
        raise InputError(
            "no folder of readers' masks was named",
            "a folder with the masks to compare, unless you only compare a table of ratings "
            "(--ratings)",
            "name the folder that holds the readers' masks, as in: quorum compare my_folder",
        )
    copies = TemporaryCopies()
    purpose = ForComparison(
        {name: copies.of(Path(path)) for name, path in (models or {}).items()},
        Path(ratings) if ratings else None,
        Path(subgroups) if subgroups else None,
    )
    protect(filter(None, [folder, ratings, subgroups, *(models or {}).values()]))
    protect(purpose.model_folders.values())
    folder = copies.of(Path(folder)) if folder else None
    # A table of images may lie beside the output folder, since only the files that it names count.
    folders = [folder] if folder and not is_table(folder) else []
    _check_folders([*folders, *purpose.model_folders.values()], out_folder)
    overrides = FolderSettings.parse(description or {}, "the description")

    log = io.StringIO()
    logged: list[LogRecord] = []
    with recording_libraries(log), recording_warnings(logged):
        data_set = state(Path(folder or ratings or ""), purpose, overrides)
        groups = _find_groups(data_set)
    source = ComparedFolder.of(data_set, config.reader_names) if folder else None
    if source:
        for fact in source.facts:
            LOG.info(fact)
        for name, letter in source.letters.items():
            LOG.info("reader %s is %s", letter, name)
    groupings = choose_controls(groups, config.control)

    with (
        fill_folder(out_folder, kind="compare") if out_folder else nullcontext() as out,
        recording_warnings(logged),
    ):
        if source:
            tables = source.measure(config, out / _CONSENSUS if out else None)
        else:
            tables = as_tables(dict.fromkeys(CASE_TABLES, ()))
        lesions = source.lesions if source else FolderLesions()
        comparison = summarize(
            tables, data_set.models, data_set.ratings, groupings, config, lesions
        )
        if out:
            comparison.write(out)
            write_page(comparison, source, config, logged, out)
            # It names files, and so perhaps their readers.
            if log.getvalue() and config.reader_names == "kept":
                write_text(out / "log.txt", log.getvalue())
    return comparison


def _find_groups(data_set: StatedDataSet) -> dict[str, dict[str, list[str]]]:
    if data_set.subgroups is None:
        return {}
    patients = {case.name: case.patient for case in data_set.cases}
    if data_set.ratings is not None and "patient" in data_set.ratings:
        patients = data_set.ratings.set_index("case")["patient"].to_dict() | patients
    return divide_cases(data_set.subgroups, patients)


def _check_folders(folders: list[Path], out_folder: str | Path | None) -> None:
    for folder in folders:
        if not folder.is_dir():
            fix = (
                "name the folder that contains this file"
                if folder.is_file()
                else "correct its path"
            )
            raise InputError(f"{folder} isn't a folder", "a folder of masks", fix)
        if out_folder and Path(out_folder).resolve().is_relative_to(folder.resolve()):
            raise InputError(
                f"the output folder {out_folder} is inside the input folder {folder}, so the "
                "consensus masks that are written there would later count as another reader's",
                "separate folders",
                "choose another --out-folder",
            )
    if out_folder:
        check_output_folder(Path(out_folder), kind="compare")
