"""The step of the command `quorum export masks`."""

from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from typing import Literal, TypeAlias

import numpy as np
import pandas as pd

from quorum.config.types import Consensus
from quorum.core import advice
from quorum.core.arrays import Array, paste
from quorum.core.errors import InputError
from quorum.core.logs import log_counts, progress
from quorum.core.output_folders import fill_folder
from quorum.core.provenance import step
from quorum.core.tables import Row, read_tables, write_table
from quorum.data.samples.description import read_description
from quorum.images.dicom_masks.exported_masks import NoduleMasks
from quorum.images.image_files import write_volume
from quorum.results.export.case_masks import (
    export_cases,
    export_stored,
    has_local_files,
)
from quorum.results.export.results_folder import ResultsFolder
from quorum.results.export.run_masks import RunMasks
from quorum.results.prediction.prediction_files import Predictions

Format: TypeAlias = Literal["nifti", "dicom"]
Grid: TypeAlias = Literal["series", "cube"]

_TABLE_NAME = "masks.csv"
# In the order of `RunMasks.subjects`.
_MASK_NAMES = ("consensus", "prediction")


@step
def export_masks(
    *,
    experiment: str,
    out_folder: Path,
    results: Path = Path("results"),
    fold: int = 0,
    seed: int = 0,
    ensemble: bool = False,
    nodules: Sequence[str] = (),
    consensus: Consensus | None = None,
    format: Format = "nifti",
    grid: Grid = "series",
) -> None:
    """Export the readers' and a model's masks as NIfTI, or as DICOM SEG with measurements (SR).

    A study of your own images gets the folders `prediction` and `consensus`, on the grid, in the
    format and with the labels of your masks. A downloaded collection gets them in `format`, made
    from its samples, since its files may be deleted. The rest of this text is about nodules.

    Masks are resampled from the cube's grid to the series', preserving their volume. The images may
    be gone: DICOM files take geometry and patient data from the headers that check_images kept.

    As NIfTI, a nodule has the files `<patient>/<nodule>.consensus.nii.gz` and `.prediction.nii.gz`
    (uint8). On the cube's grid, it also has `.image.nii.gz` (int16, HU) and, from a network,
    `.probability.nii.gz` (float32, without post-processing).

    As DICOM, it has `<patient>/<nodule>.seg.dcm` with both masks as segments; an empty mask is left
    out and counted. `<patient>/<series>.sr.dcm` has their volumes [mm3] and their long axes within
    a slice [mm].

    Source: NIfTI-1; DICOM PS3.3 A.51 (Segmentation), PS3.16 TID 1500; highdicom, doi
    10.1007/s10278-022-00683-y.

    Args:
        experiment: The experiment whose predictions are exported.
        out_folder: The folder to write. Its masks.csv is the table `exported_masks`.
        results: The results folder of a study that has predicted its samples.
        fold: The run's held-out fold.
        seed: The run's seed.
        ensemble: Export the ensemble's predictions on the test set instead of a run's.
        nodules: Ids of nodules or patients; by default, all.
        consensus: How the readers' masks are combined; by default, as in the study.
        format: The files' format.
        grid: For NIfTI, the grid of the source series, or that of the sample.

    Raises:
        InputError: If the run doesn't exist or predicts objects, DICOM is wanted for images that
            weren't DICOM, or NIfTI on the grid of a series with unevenly spaced slices.
    """
    results_folder = ResultsFolder(results)
    if ensemble:
        predictions = Predictions(results_folder.ensemble_predictions(experiment))
    else:
        predictions = Predictions(results_folder.predictions(experiment, fold, seed))
    samples = results_folder.open_samples()
    consensus = consensus or samples.stored_rule
    run = RunMasks(predictions, samples, consensus)
    if kind := run.cubes.legend.object_kind:
        raise InputError(
            f"the models in {results} predict {kind}, but `quorum export masks` only exports "
            "plain masks",
            "the results of a model that predicts segmentation masks, rather than separate objects",
            f"write the predicted objects with this command instead: {advice.command('predict')}",
        )
    listing = results / "list_samples"
    if run.cubes.is_whole and has_local_files(
        read_description(listing / "description.json").source
    ):
        if (format, grid) != ("nifti", "series"):
            what = (
                f"the models in {results} were trained on whole images, whose predictions are "
                "always exported on the grid and in the format of your own masks"
            )
            raise InputError(
                what,
                "neither --format nor --grid",
                "run `quorum export masks` again without these two flags",
            )
        with fill_folder(out_folder) as folder:
            export_cases(run, run.select(nodules), consensus, listing, folder)
        return
    slices = None
    if (results / "check_images").is_dir():
        slices = read_tables(results_folder.shards("check_images", ".parquet"), "series_slices")
    elif (format, grid) != ("nifti", "cube"):
        raise InputError(
            f"{results} has the preprocessed images, but not the original series that they were "
            "cut from, so the masks can't be placed in those series",
            "a subfolder check_images, which lists the original DICOM series",
            "export the masks on the grid of the preprocessed images instead, with --format nifti "
            "--grid cube",
        )
    headers = None
    if format == "dicom":
        headers = read_tables(results_folder.shards("check_images", ".headers.parquet"), "headers")

    if run.cubes.is_whole:
        if (format, grid) == ("nifti", "cube"):
            slices = None
        with fill_folder(out_folder) as folder:
            for sample_id in progress(run.select(nodules), "images"):
                export_stored(run, sample_id, consensus, folder, slices=slices, headers=headers)
        return

    ids_by_series = defaultdict(list)
    for sample_id in run.select(nodules):
        ids_by_series[run.series_uid(sample_id)].append(sample_id)

    rows: list[Row] = []
    with fill_folder(out_folder) as folder:
        for sample_ids in progress(list(ids_by_series.values()), "series"):
            series_nodules = [run.on_series(sample_id, slices) for sample_id in sample_ids]
            patient_folder = folder / run.patient_id(sample_ids[0])
            patient_folder.mkdir(parents=True, exist_ok=True)
            if headers is None:
                _write_nifti(run, series_nodules, grid, patient_folder)
            else:
                _write_dicom(run, series_nodules, headers, patient_folder)
            for nodule in series_nodules:
                rows += _table_rows(run, nodule, format)
        write_table(rows, folder / _TABLE_NAME, "exported_masks")

    num_written = sum(row["file"] is not None for row in rows)
    dropped = {"empty, so no segment": len(rows) - num_written}
    log_counts("masks", came_in=len(rows), dropped=dropped, went_out=num_written)


def _write_dicom(
    run: RunMasks, nodules: Sequence[NoduleMasks], headers: pd.DataFrame, folder: Path
) -> None:
    # highdicom is slow to import, and NIfTI doesn't need it.
    from quorum.images.dicom_masks.seg import write_dicom
    from quorum.images.dicom_masks.sources import series_headers

    series_uid = run.series_uid(nodules[0].name)
    failures = write_dicom(series_headers(headers, series_uid), run.subjects, nodules, folder)
    if failures:
        raise InputError(
            failures[0],
            "a source series with valid DICOM headers, which a DICOM export has to refer to",
            "export the masks as NIfTI instead, with --format nifti",
        )


def _write_nifti(run: RunMasks, nodules: Sequence[NoduleMasks], grid: Grid, folder: Path) -> None:
    for nodule in nodules:
        if grid == "cube":
            geometry = run.cubes.geometry(run.index_of[nodule.name])
            volumes = _cube_volumes(run, nodule.name)
        else:
            geometry = nodule.scan.geometry
            volumes = _series_volumes(nodule)
        for content, volume in volumes.items():
            description = f"{run.prefix}{content} {nodule.name}"
            write_volume(folder / _nifti_name(nodule, content), volume, geometry, description)


def _cube_volumes(run: RunMasks, sample_id: str) -> dict[str, Array]:
    """Return a nodule's masks, image and any probability by name, each (z, y, x) on its cube."""
    volumes: dict[str, Array] = dict(zip(_MASK_NAMES, run.on_cube(sample_id), strict=True))
    if run.predictions.has_probabilities:
        volumes["probability"] = run.predictions.probability(sample_id, run.predictions.central[0])
    return volumes | {"image": run.cubes.image(run.index_of[sample_id])[0]}


def _series_volumes(nodule: NoduleMasks) -> dict[str, Array]:
    """Return a nodule's masks by name, each uint8 (z, y, x) in the size of its series.

    Raises:
        InputError: If the slices are unevenly spaced, which NIfTI can't express.
    """
    geometry = nodule.scan.geometry
    if not geometry.axes[0].is_even:
        raise InputError(
            f"the slices of {nodule.name} are unevenly spaced, so its masks can't be exported as "
            "NIfTI on the grid of the original series",
            "evenly spaced slices, which NIfTI needs",
            "pass --format dicom, or pass --grid cube to export them on the resampled crop around "
            "the nodule",
        )
    return {
        name: paste(mask.astype(np.uint8), nodule.start, geometry.shape)
        for name, mask in zip(_MASK_NAMES, nodule.masks, strict=True)
    }


def _nifti_name(nodule: NoduleMasks, content: str) -> str:
    return f"{nodule.name}.{content}.nii.gz"


def _table_rows(run: RunMasks, nodule: NoduleMasks, format: Format) -> list[Row]:
    """Return a nodule's rows of the table `exported_masks`: the consensus' and the prediction's.

    In a DICOM export, an empty mask gets no segment, so its `file` is None. Sizes are measured on
    the series' grid; `volume_cube_mm3` is that of the same mask on the cube's grid.
    """
    patient_id = run.patient_id(nodule.name)
    cube_masks = run.on_cube(nodule.name)
    rows: list[Row] = []
    for index, subject in enumerate(run.subjects):
        num_voxels = int(nodule.masks[index].sum())
        file = None
        if format == "nifti":
            file = f"{patient_id}/{_nifti_name(nodule, _MASK_NAMES[index])}"
        elif num_voxels:
            file = f"{patient_id}/{nodule.name}.seg.dcm"
        rows.append(
            {
                "sample_id": nodule.name,
                "patient_id": patient_id,
                "series_uid": run.series_uid(nodule.name),
                "subject": subject.label,
                "num_voxels": num_voxels,
                "volume_mm3": nodule.sizes[index].volume_mm3,
                "volume_cube_mm3": float(cube_masks[index].sum() * run.cubes.spacing_mm**3),
                "long_axis_mm": nodule.sizes[index].long_axis_mm,
                "data_kind": run.cubes.data_kind,
                "file": file,
            }
        )
    return rows
