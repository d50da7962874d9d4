"""The step of the rule import_masks."""

from collections.abc import Mapping
from pathlib import Path

import numpy as np
import pandas as pd
from pydantic import ValidationError

from quorum.core.errors import InputError, reading
from quorum.core.files import atomic_file
from quorum.core.logs import LOG, log_counts, progress
from quorum.core.provenance import current_provenance, step
from quorum.core.tables import read_table
from quorum.core.walking import is_hidden
from quorum.data.datasets.folder.splits_file import SPLITS_FILE, case_names
from quorum.data.samples.clicks import click_points
from quorum.data.samples.listing import read_listing
from quorum.data.samples.mask_files import read_cube_mask, read_image_masks
from quorum.data.samples.sample import ListedSample
from quorum.data.samples.shards import open_shards
from quorum.data.splits.split import TEST_PART, samples_of
from quorum.folders.cases import Case
from quorum.folders.names import image_stem, plain_name
from quorum.images.geometry import Geometry
from quorum.images.image_files import read_header
from quorum.images.volume_files import is_nifti
from quorum.results.evaluation.analysis_plan import read_frozen_plan
from quorum.results.prediction.prediction_files import (
    ENSEMBLE,
    EXTERNAL,
    PredictedMask,
    PredictionAttributes,
    PredictionsWriter,
)


@step
def import_masks(
    *,
    masks: Path,
    listed: Path,
    splits: Path,
    shards: list[Path],
    frozen_plan: Path | None = None,
    out_predictions: Path,
    name: str,
) -> None:
    """Store an external model's masks of a held-out fold, or of the test set, as predictions.

    They are placed by their world coordinates, and aren't post-processed. A mask is named after its
    sample, its case or its image's file. So a whole scan's mask serves all its cubes.

    Args:
        masks: The folder, named after its part of the split: `fold0` and so on, or `test`.
        listed: Table `listed_samples`, for the cases' names.
        splits: Table `splits`.
        shards: The samples, from make_samples.
        frozen_plan: The file of freeze_plan. The test set needs it.
        out_predictions: HDF5 file to write, like that of predict_samples.
        name: What the tables call the model.

    Raises:
        InputError: If a mask is missing, is of another part's case, or doesn't fit its image.
    """
    samples = open_shards(shards)
    split_table = read_table(splits, "splits")
    part = masks.name
    indices = samples_of(samples, split_table, [part])
    scored = [k for k in indices if samples.num_readers[k] and not samples.is_sparse[k]]
    is_test = part == TEST_PART
    attributes = PredictionAttributes(
        experiment=name,
        fold=ENSEMBLE if is_test else int(part.removeprefix("fold")),
        seed=ENSEMBLE if is_test else 0,
        part=part,
        data_kind=samples.data_kind,
        method=EXTERNAL,
        made_by=current_provenance(),
        threshold=None,
    )
    if is_test:
        attributes["analysis_plan_sha256"] = read_frozen_plan(frozen_plan).plan_sha256

    listing = {sample.sample_id: sample for sample in read_listing(listed)}
    names_of = {sample_id: case_names(sample) for sample_id, sample in listing.items()}
    case_of = {sample_id: names[0] for sample_id, names in names_of.items()}
    # Images in different folders may have one name, which then stands for no case.
    stems = pd.Series({names[0]: names[-1] for names in names_of.values()})
    case_of_stem = {stem: case for case, stem in stems.drop_duplicates(keep=False).items()}
    patient_of = {case_of[sample_id]: sample.patient_id for sample_id, sample in listing.items()}
    patient_of.update(zip(samples.sample_id, samples.patient_id, strict=True))
    part_of = pd.Series(patient_of).map(split_table.set_index("patient_id")["part"])
    files = _list_masks(masks, part_of.to_dict(), case_of_stem)
    sample_ids = samples.sample_id[scored].tolist()
    names = [each if each in files else case_of.get(each, each) for each in sample_ids]
    if missing := sorted(set(names) - set(files)):
        raise InputError(
            f"{masks} lacks {len(missing)} of {len(set(names))} masks, such as {missing[0]}.nii.gz",
            f"a mask of every labelled case of {part}",
            "add or rename them; if the model found nothing, write an empty mask",
        )

    with (
        atomic_file(out_predictions) as temporary,
        PredictionsWriter(temporary, attributes, samples, scored) as writer,
    ):
        for row, index in enumerate(progress(scored, "masks")):
            path = files[names[row]]
            image = _nifti_header(listing[sample_ids[row]]) if sample_ids[row] in listing else None
            if samples.is_whole:
                writer.put_image(row, read_image_masks(path, samples, index, image), None)
                continue
            is_of_scan = names[row] != sample_ids[row]
            legend = listing[sample_ids[row]].recipe_as(Case).legend if is_of_scan else None
            (click,) = click_points(samples, index, offsets_mm=[0])
            mask = read_cube_mask(path, samples, index, click, legend, image)
            writer.put_cube(row, [PredictedMask(click, np.array([0, 0, 0, *mask.shape]), mask)])
    unused = {"of no fully labelled sample": len(set(files) - set(names))}
    log_counts("masks", came_in=len(files), dropped=unused, went_out=len(set(names)))


def _nifti_header(sample: ListedSample) -> Geometry | None:
    """Return the grid of a sample's first image, if that is a NIfTI file on this machine."""
    try:
        image = Path(sample.recipe_as(Case).images[0])
    except ValidationError:
        return None
    return read_header(image).geometry if is_nifti(image) and image.is_file() else None


def _list_masks(
    folder: Path, part_of: Mapping[str, str], case_of_stem: Mapping[str, str]
) -> dict[str, Path]:
    """Return each case's file or folder. Refuse those that `part_of` puts into another part."""
    with reading(folder, "a folder of masks", "check its permissions"):
        paths = sorted(folder.iterdir())
    files: dict[str, Path] = {}
    for path in paths:
        stem = path.name if path.is_dir() else image_stem(path)
        if not stem or is_hidden(stem):
            continue
        name = stem if stem in part_of else plain_name(stem)
        if name not in part_of:
            name = case_of_stem.get(name, name)
        if name in files:
            raise InputError(f"both {files[name]} and {path} exist", "one mask", "remove one")
        if part_of.get(name, folder.name) != folder.name:
            raise InputError(
                f"{path} is a case of {part_of[name]}, so the model seems to have another split",
                f"only cases of {folder.name}, from a model that never trained on them",
                f"train on this study's folds, which split_patients/{SPLITS_FILE} lists",
            )
        files[name] = path
    if unknown := sorted(set(files) - set(part_of)):
        message = "warning: %d masks in %s are of no case in this study, such as %s"
        LOG.warning(message, len(unknown), folder, unknown[0])
    return files
