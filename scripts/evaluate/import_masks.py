r"""Store an external model's masks of a held-out fold, or of the test set, as predictions.

Example:
    python scripts/evaluate/import_masks.py \
        --masks my_masks/fold0 \
        --listed results/list_samples/samples.parquet \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --name mine \
        --out-predictions out/fold0_seed0.h5
"""

from collections.abc import Mapping
from pathlib import Path

from quorum.core.command_line import run_step

import pandas as pd
from pydantic import ValidationError

from quorum.cases.aliases import find_cases, with_spellings, with_written_names
from quorum.cases.case import FolderCase, MaskSource
from quorum.cases.settings import OpenQuestionError
from quorum.core.errors import InputError, reading
from quorum.core.files import atomic_file
from quorum.core.logs import LOG, log_counts, progress
from quorum.core.provenance import current_provenance, step
from quorum.core.tables import read_table
from quorum.core.walking import is_hidden
from quorum.data.datasets.folder import FolderSource
from quorum.data.datasets.folder.splits_file import SPLITS_FILE, case_names
from quorum.data.samples.description import read_description
from quorum.data.samples.listing import read_listing
from quorum.data.samples.mask_files import ExternalMasks, MaskFile, mask_sources
from quorum.data.samples.pseudonyms import read_names
from quorum.data.samples.sample import ListedSample
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.samples.source import SourceConfig
from quorum.data.splits.split import TEST_PART, samples_of
from quorum.images.image_files import read_header
from quorum.images.volume_files import is_nifti
from quorum.names.files import image_stem, plain_name
from quorum.results.evaluation.analysis_plan import read_frozen_plan
from quorum.results.prediction.prediction_files import (
    ENSEMBLE,
    EXTERNAL,
    PredictionAttributes,
    PredictionsWriter,
)


@step
def import_masks(
    *,
    masks: Path,
    listed: Path,
    description: Path | None = None,
    statement: Path | None = None,
    splits: Path,
    shards: list[Path],
    frozen_plan: Path | None = None,
    out_predictions: Path,
    name: str,
) -> None:
    """Store an external model's masks of a held-out fold, or of the test set, as predictions.

    They are placed by their world coordinates, and aren't post-processed. A mask is named after its
    sample, its pseudonym, its case or its image's file. So a whole scan's mask serves all its
    cubes. Labels, names and probabilities are read as in `quorum compare`, with `structures_of` and
    `scale_of`.

    Args:
        masks: The folder, named after its part of the split: `fold0` and so on, or `test`.
            nnU-Net's `fold_0/validation` works too.
        listed: Table `listed_samples`, for the cases' names.
        description: The JSON file of list_samples; by default, the one beside `listed`.
        statement: Its statement of your own folder. Without it, the folder's quorum.yaml is read.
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
    part = masks.parent.name.replace("_", "") if masks.name == "validation" else masks.name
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
    aliases = case_of_stem | _exported_names(listed.with_name("names.csv"), samples)
    files = _list_masks(masks, part, part_of.to_dict(), aliases)
    sample_ids = samples.sample_id[scored].tolist()
    if not scored:
        fix = (
            "add complete reference masks for some of those cases, not just scribbles or single "
            "slices"
        )
        raise InputError(
            f"the external model's masks in {masks} can't be scored, because {part} has no fully "
            "labelled case",
            "at least one case with a complete reference mask",
            fix,
        )
    names = [each if each in files else case_of.get(each, each) for each in sample_ids]
    if missing := sorted(set(names) - set(files)):
        raise InputError(
            f"the folder {masks} lacks {len(missing)} of {len(set(names))} masks, such as "
            f"{missing[0]}.nii.gz",
            f"one predicted mask for every labelled case of {part}, named after the case",
            "add the missing masks or correct their names; if the model found nothing in a case, "
            "write an empty mask",
        )

    file_of = {
        index: _mask_file(files[case], case, listing.get(samples.sample_id[index]))
        for index, case in zip(scored, names, strict=True)
    }
    source = read_description(description or listed.with_name("description.json")).source
    model = _open_model(name, file_of, samples, masks, source, statement)
    with (
        atomic_file(out_predictions) as temporary,
        PredictionsWriter(temporary, attributes, samples, scored) as writer,
    ):
        are_all_empty = True
        for row, index in enumerate(progress(scored, "masks")):
            predicted = model.of_sample(index)
            writer.put_image(row, predicted, probabilities=None)
            are_all_empty &= not predicted.values.any()
    if are_all_empty:
        LOG.warning(
            "warning: all masks that the model %s predicted in %s are empty; check that they use "
            "the same label values as your reference masks",
            name,
            masks,
        )
    unused = {"of no fully labelled sample": len(set(files) - set(names))}
    log_counts("masks", came_in=len(files), dropped=unused, went_out=len(set(names)))


def _exported_names(table: Path, samples: SampleSet) -> dict[str, str]:
    """Return the samples' IDs by their pseudonyms in `quorum export samples`."""
    names = read_names(table if table.is_file() else None)
    return {names.of(sample_id): sample_id for sample_id in samples.index_of}


def _open_model(
    name: str,
    files: Mapping[int, MaskFile],
    samples: SampleSet,
    masks: Path,
    source: SourceConfig,
    statement: Path | None,
) -> ExternalMasks:
    """Apply the settings of the user's folder or, for another data set, of the masks' folder."""
    folder, stated = masks, None
    if isinstance(source, FolderSource):
        folder, stated = source.require_root(), source.stated_settings(statement)
    try:
        return ExternalMasks(name, masks, files, samples, stated)
    except OpenQuestionError as question:
        raise InputError(question.what, question.expected, f"{question.fix} {folder}") from None


def _mask_file(sources: list[MaskSource], name: str, sample: ListedSample | None) -> MaskFile:
    """Add to a mask's files what its sample's own files say, if they are a user's."""
    if sample is None:
        return MaskFile(sources)
    try:
        case = sample.recipe_as(FolderCase)
    except ValidationError:
        return MaskFile(sources)
    image = Path(case.images[0])
    header = read_header(image).geometry if is_nifti(image) and image.is_file() else None
    return MaskFile(sources, header, scan_legend=None if name == sample.sample_id else case.legend)


def _list_masks(
    folder: Path, part: str, part_of: Mapping[str, str], other_names: Mapping[str, str]
) -> dict[str, list[MaskSource]]:
    """Return each case's files. Refuse those that `part_of` puts into another part."""
    aliases = with_written_names({**other_names, **{name: name for name in part_of}})
    path_of: dict[tuple[str, str], Path] = {}
    files: dict[str, list[MaskSource]] = {}
    for path, (name, word) in _match_names(folder, aliases).items():
        if other := path_of.get((name, word)):
            raise InputError(
                f"both {other} and {path} exist, and they are masks of the same case",
                "one predicted mask per case and structure",
                "remove one of the two files",
            )
        if part_of[name] != part:
            raise InputError(
                f"the predicted mask {path} is in the folder for {part}, but it is a case of "
                f"{part_of[name]}, so the model that made it seems to have been trained on "
                "another split of the patients",
                f"only cases of {part}, from a model that never trained on them",
                "train that model on the same folds as Quorum, which are listed in "
                f"split_patients/{SPLITS_FILE} in the results folder",
            )
        path_of[name, word] = path
        if sources := mask_sources(path, word):
            files.setdefault(name, []).extend(sources)
    return files


def _match_names(folder: Path, aliases: Mapping[str, str]) -> dict[Path, tuple[str, str]]:
    """Return the case of each file or folder, and any further word in its name."""
    with reading(
        folder,
        "a folder with the masks that your external model predicted",
        "check that the folder exists, and that you have permission to read it",
    ):
        paths = sorted(folder.iterdir())
    stems = {path: path.name if path.is_dir() else image_stem(path) for path in paths}
    stems = {path: stem for path, stem in stems.items() if stem and not is_hidden(stem)}
    names = {path: stem if stem in aliases else plain_name(stem) for path, stem in stems.items()}
    spelled = with_spellings(aliases, names.values())
    matches = {path: (spelled[name], "") for path, name in names.items() if name in spelled}
    if not matches:
        # Beside whole names, c2_post would rather be another image than a part of c2.
        by_name = find_cases((path.name for path in names), aliases)
        matches = {folder / name: match for name, match in by_name.items()}
    if unknown := [name for path, name in names.items() if path not in matches]:
        message = (
            "warning: %d masks in %s match no case in this study by their file names, so they "
            "are ignored (such as %s)"
        )
        LOG.warning(message, len(unknown), folder, unknown[0])
    return matches


if __name__ == "__main__":
    run_step(import_masks)
