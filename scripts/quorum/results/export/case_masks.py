"""Export a run's masks of whole images, on the images' own grids."""

import itertools
from collections.abc import Iterator, Sequence
from pathlib import Path

import pandas as pd

from quorum.agreement.consensus import consensus_method
from quorum.agreement.consensus.readings import ImageReadings
from quorum.cases.case import FolderCase
from quorum.cases.loading import load_case
from quorum.cases.reading import CaseMasks
from quorum.cases.writing import MaskWriter, NewMask
from quorum.config.types import Consensus
from quorum.core.errors import Dropped, InputError, reading
from quorum.core.logs import progress
from quorum.data.datasets.folder import CaseSource
from quorum.data.samples.description import read_description
from quorum.data.samples.listing import read_listing
from quorum.data.samples.shards import SampleSet
from quorum.data.samples.source import SourceConfig
from quorum.images.dicom_masks.sources import series_headers
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap
from quorum.images.legend import Legend, Structure
from quorum.images.orientation import orientation_to
from quorum.images.sample_grid import as_stored, nominal_geometry
from quorum.images.series_masks import scan_around
from quorum.images.whole_series import even_geometry, series_slices
from quorum.results.export.run_masks import RunMasks


def has_local_files(source: SourceConfig) -> bool:
    """Return whether a data set's masks are files on this machine, as `export_cases` needs."""
    return isinstance(source, CaseSource) and not source.downloaded_collection


def export_cases(
    run: RunMasks, sample_ids: Sequence[str], consensus: Consensus, listing: Path, folder: Path
) -> None:
    """Write the folders `prediction` and `consensus`, in the format of the readers' files.

    Args:
        run: The predictions and their samples.
        sample_ids: Which to export.
        consensus: How the readers' original masks are combined.
        listing: The results of the rule list_samples.
        folder: Where to write.

    Raises:
        InputError: If the data set's files aren't on this machine any more.
    """
    source = read_description(listing / "description.json").source
    listed = {sample.sample_id: sample for sample in read_listing(listing / "samples.parquet")}
    for sample_id in progress(sample_ids, "images"):
        case = listed[sample_id].recipe_as(FolderCase)
        with reading(
            sample_id,
            "the original image files that the model was trained and scored on, since the masks "
            "are exported on their grid",
            "put those files back where they were",
            Dropped,
        ):
            masks = load_case(case, source.root_folder or Path()).masks
        writer = MaskWriter(
            case.name,
            case.legend,
            masks.geometry,
            masks.file_format,
            masks.scan,
            image_2d=case.dicom_2d,
        )
        label_map = run.predictions.label_map(sample_id)
        predicted = _resampled(run, sample_id, case.legend.structures, label_map, masks.geometry)
        writer.write_masks(folder / "prediction", predicted, run.subjects[1].label)
        if references := list(_consensus_masks(case, masks, consensus)):
            writer.write_masks(folder / "consensus", references, f"consensus {consensus}")


def export_stored(
    run: RunMasks,
    sample_id: str,
    consensus: Consensus,
    folder: Path,
    *,
    slices: pd.DataFrame | None,
    headers: pd.DataFrame | None,
) -> None:
    """Write an image's prediction and consensus without its files, as of a streamed collection.

    Args:
        run: The predictions and their samples.
        sample_id: Which to export.
        consensus: How the readers' masks in the sample are combined.
        folder: Gets the folders `prediction` and `consensus`.
        slices: The table `series_slices`, for the series' grid; None for the sample's.
        headers: The table `headers`, for DICOM SEG; None for NIfTI.

    Raises:
        InputError: If the sample isn't one of these series.
    """
    samples = run.cubes
    index = run.index_of[sample_id]
    stored_grid = samples.geometry(index)
    if slices is None:
        grid = stored_grid
    elif sample_id in set(slices["series_uid"]):
        scan = scan_around(slices[slices["series_uid"] == sample_id], stored_grid)
        grid = even_geometry(scan, series_slices(scan))
    else:
        fix = (
            "pass --format nifti --grid cube, to export them as NIfTI on the grid of the "
            "preprocessed image"
        )
        raise InputError(
            f"the sample {sample_id} isn't one series of DICOM files, so its masks can't be "
            "exported on the grid of an original series",
            "an image that was read from exactly one DICOM series",
            fix,
        )

    structures = tuple(map(Structure, samples.structures))
    references = _resampled(
        run, sample_id, structures, samples.native_masks(index).consensus_map(consensus), grid
    )
    predicted = _resampled(run, sample_id, structures, run.predictions.label_map(sample_id), grid)
    masks_by_name = {
        "prediction": list(predicted),
        "consensus": list(itertools.compress(references, samples.drawn_by[index])),
    }
    methods = {"prediction": run.subjects[1].label, "consensus": run.subjects[0].label}
    for name, masks in masks_by_name.items():
        writer = MaskWriter(
            sample_id,
            Legend(structures=structures),
            grid,
            ".nii.gz" if headers is None else "SEG",
            headers=() if headers is None else series_headers(headers, sample_id),
            is_model=name == "prediction",
        )
        if masks:
            writer.write_masks(folder / name, masks, methods[name])


def on_grid(samples: SampleSet, index: int, scored: LabelMap, grid: Geometry) -> LabelMap:
    """Return masks that are on a sample's `prediction_grid` on a parallel grid with any axes."""
    scored_grid = samples.prediction_grid(index)
    orientation = orientation_to(grid, scored_grid)
    reoriented = nominal_geometry(orientation.apply_to_geometry(grid), samples.legend)
    upright = scored.resampled(scored_grid, as_stored(reoriented, scored_grid))
    return LabelMap(orientation.undo(upright.values), upright.table)


def _resampled(
    run: RunMasks, sample_id: str, structures: Sequence[Structure], scored: LabelMap, grid: Geometry
) -> Iterator[NewMask]:
    masks = on_grid(run.cubes, run.index_of[sample_id], scored, grid)
    return (NewMask.of(structure, masks.mask(k)) for k, structure in enumerate(structures))


def _consensus_masks(case: FolderCase, masks: CaseMasks, consensus: Consensus) -> Iterator[NewMask]:
    drawn = list(masks.by_structure.values())
    readings = ImageReadings.of_names(drawn, masks.geometry, case.legend, masks.ignored)
    combined = readings.consensus(consensus_method(consensus))
    new_masks = map(NewMask.of, case.legend.structures, combined)
    return itertools.compress(new_masks, drawn)
