"""The step of the command `quorum export suspects`."""

from pathlib import Path

from quorum.cases.case import FolderCase
from quorum.cases.loading import load_case
from quorum.cases.reading import CaseMasks
from quorum.cases.slicer_files import grid_in_slicer
from quorum.cases.writing import MaskWriter, NewMask
from quorum.core.errors import Dropped, InputError, reading
from quorum.core.files import safe_file_name
from quorum.core.logs import LOG, log_counts, progress
from quorum.core.output_folders import fill_folder
from quorum.core.provenance import step
from quorum.core.tables import read_table
from quorum.data.samples.description import read_description
from quorum.data.samples.listing import read_listing
from quorum.images.suffixes import SLICER_SUFFIX
from quorum.results.export.case_masks import has_local_files


@step
def export_suspects(*, out_folder: Path, results: Path = Path("results")) -> None:
    """Write the masks that stand out in check_labels as `.seg.nrrd`, to correct them in 3D Slicer.

    Each is a copy of your own mask, with the structures' names and colours. With several readers,
    each has a subfolder. A mask with ignored voxels is left out, since the copy would lose them.

    Args:
        out_folder: The folder to write.
        results: The results folder of a study of your own masks.

    Raises:
        InputError: If the study has no plain masks on this machine, or hasn't checked them.
    """
    table = results / "check_labels" / "suspects.csv"
    if not table.is_file():
        raise InputError(
            f"{results} has no check_labels/suspects.csv, so its labels haven't been checked",
            "the results folder of a finished study of whole images",
            "pass that folder as --results, or run your training command again",
        )
    source = read_description(results / "list_samples" / "description.json").source
    listed = {
        each.sample_id: each for each in read_listing(results / "list_samples/samples.parquet")
    }
    if not has_local_files(source):
        raise _no_masks_error(results)
    suspects = read_table(table, "suspects").query("stands_out")["case"]
    dropped = []
    with fill_folder(out_folder) as folder:
        for name in progress(suspects, "suspects"):
            if name not in listed:
                dropped.append("no longer in the study")
                continue
            case = listed[name].recipe_as(FolderCase)
            if case.legend.object_kind or not case.masks:
                raise _no_masks_error(results)
            with reading(name, "the files that were checked", "put them back", Dropped):
                masks = load_case(case, source.root_folder or Path()).masks
            if masks.ignored is None:
                _write_masks(case, masks, folder)
            else:
                LOG.warning("warning: %s has ignored voxels, so correct its own file", name)
                dropped.append("has ignored voxels")
    num_written = len(suspects) - len(dropped)
    log_counts("suspects", came_in=len(suspects), dropped=dropped, went_out=num_written)


def _write_masks(case: FolderCase, masks: CaseMasks, folder: Path) -> None:
    """Write a file for each reader, with the structures that this reader has labelled."""
    grid = grid_in_slicer(case.images[0], masks.geometry)
    writer = MaskWriter(case.name, case.legend, grid, SLICER_SUFFIX)
    readers = {reader for by_reader in masks.by_structure.values() for reader in by_reader}
    for reader in sorted(readers):
        drawn = [
            NewMask.of(structure, masks.by_structure[structure.name][reader])
            for structure in case.legend.structures
            if reader in masks.by_structure[structure.name]
        ]
        subfolder = safe_file_name(reader) if len(case.legend.readers) > 1 else ""
        writer.write_masks(folder / subfolder, drawn, "a reader's mask")


def _no_masks_error(results: Path) -> InputError:
    return InputError(
        f"the study in {results} has no masks of your own to correct, but classes, objects or a "
        "downloaded collection",
        "a study of a folder with plain masks",
        "correct the labels in your own files; check_labels/suspects.csv says which",
    )
