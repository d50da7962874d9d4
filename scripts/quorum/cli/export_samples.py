"""The command `quorum export samples`."""

import json
from collections.abc import Sequence
from pathlib import Path
from typing import override

import pandas as pd

from quorum.config.types import Consensus
from quorum.core.data_kinds import label_of
from quorum.core.errors import InputError
from quorum.core.files import write_text
from quorum.core.logs import LOG, log_counts, progress
from quorum.core.output_folders import fill_folder
from quorum.core.provenance import step
from quorum.core.pseudonyms import key_id
from quorum.core.tables import read_table, write_table
from quorum.core.terminal import say
from quorum.data.datasets.folder.splits_file import SPLITS_FILE
from quorum.data.samples.description import read_description
from quorum.data.samples.fields import TARGET
from quorum.data.samples.pseudonyms import read_names, write_names
from quorum.data.samples.shards import SampleSet
from quorum.data.splits.split import TEST_PART, TRAINING_PART, fold_name, samples_of
from quorum.images.geometry import Range
from quorum.images.image_files import write_volume
from quorum.images.shareable import shareable
from quorum.learning.baselines.nnunet_data import DATASET_NAME, write_channels, write_dataset
from quorum.learning.baselines.nnunet_inputs import ImageWithGeometry, NnunetCase, SampleInputs
from quorum.pages.pixels import ShareablePixels
from quorum.pages.private_names import PrivateNames
from quorum.pages.shared_folder import sharing_line
from quorum.results.export.results_folder import ResultsFolder
from quorum.results.report.sample_pictures import shown_volume


@step
def export_samples(
    *,
    out_folder: Path,
    results: Path = Path("results"),
    consensus: Consensus | None = None,
    keeps_text: bool = False,
) -> None:
    """Write a study's samples and folds as NIfTI files, in nnU-Net's raw format.

    `imagesTr` and `labelsTr` have the samples outside the test set, with their readers' consensus.
    The labels are those of `dataset.json`, where `ignore` marks the voxels without data.
    `readersTr` has a file per sample and structure, in which bit k is set where reader k + 1
    labelled the voxel. `splits_final.json` has the study's folds.

    Two folders have no masks: `imagesTs` has the test set, and `imagesUnlabelled` the other samples
    in which a structure is unlabelled, since nnU-Net would take it for absent.

    Your own samples are named by their pseudonyms, as in the report. `list_samples/names.csv` in
    the results says who is who, and `external_models` takes masks under either name.
    Text that is burned into an image is covered by a bar, since it may be a patient's name, and
    gets the label `ignore`. Keep volumes private, since a face can be rendered from one.

    Args:
        out_folder: The folder to write. It can serve as `nnUNet_raw`. Its samples.csv is the table
            `exported_samples`.
        results: The results folder, with those of make_samples and split_patients.
        consensus: How the readers' masks are combined; by default, as in the study.
        keeps_text: Whether to export the images unchanged, with any text in their pixels.

    Raises:
        InputError: If the study has instances, boxes or targets, or no masks to train on.
    """
    samples = ResultsFolder(results).open_samples()
    if objects := samples.legend.object_kind:
        what = (
            f"nnU-Net's format has plain masks, but the data set in {results} has {objects} "
            "(separate objects), so it can't be exported"
        )
        raise InputError(
            what,
            "a data set with ordinary segmentation masks",
            "pass the results folder of a training on such masks as --results",
        )
    if TARGET in samples.arrays:
        raise InputError(
            f"the data set in {results} has images with their targets, whose samples don't keep "
            "their voxel sizes, so it can't be exported",
            "a data set with segmentation masks, and without `targets`",
            "use your original files, which have the same voxels as these samples",
        )

    splits = read_table(results / "split_patients" / "splits.csv", "splits")
    parts = sorted(set(splits["part"]) - {TEST_PART})
    outside_test = samples_of(samples, splits, parts, is_training=True)
    labelled = [index for index in outside_test if samples.drawn_by[index].all()]
    unlabelled = [index for index in outside_test if not samples.drawn_by[index].all()]
    test = samples_of(samples, splits, [TEST_PART]) if TEST_PART in set(splits["part"]) else []
    if not labelled:
        what = (
            f"no sample in {results} has a mask of every structure, outside the test set, so "
            "nnU-Net would have nothing to train on"
        )
        raise InputError(
            what,
            "at least one training image in which all structures are labelled",
            "label all structures in some images and run the pipeline again, or pass another "
            "results folder as --results",
        )

    names = _pseudonyms(samples, results / "list_samples")
    samples.rename(names.of)
    splits["patient_id"] = splits["patient_id"].map(names.of)

    inputs = _WholeSamples(samples, consensus or samples.stored_rule, keeps_text=keeps_text)
    exported = samples.table().iloc[[*labelled, *unlabelled, *test]]
    exported = exported[["sample_id", "patient_id", "data_kind"]]
    exported = exported.merge(splits[["patient_id", "part"]], on="patient_id")
    with fill_folder(out_folder) as folder:
        write_dataset(folder, inputs, labelled)
        _write_readers(folder / DATASET_NAME / "readersTr", inputs, labelled)
        _write_images(folder / DATASET_NAME / "imagesUnlabelled", inputs, unlabelled)
        _write_images(folder / DATASET_NAME / "imagesTs", inputs, test)
        write_text(folder / SPLITS_FILE, json.dumps(_folds(samples, splits, labelled), indent=1))
        write_table(exported, folder / "samples.csv", "exported_samples")

    if inputs.covered:
        message = "text is covered in %d images, such as %s; to keep it, pass --keeps-text"
        LOG.info(message, len(inputs.covered), min(inputs.covered))
    dropped = {"only for training, but of a test patient": len(samples) - len(exported)}
    log_counts("samples", came_in=len(samples), dropped=dropped, went_out=len(exported))
    has_own_volumes = samples.shape_vox[0] > 1 and not _is_public(samples, results / "list_samples")
    if has_own_volumes or keeps_text:
        say(f"keep {out_folder} private: its images may show a face or a name")
    else:
        say(sharing_line(out_folder))


def _is_public(samples: SampleSet, listing: Path) -> bool:
    if label_of(samples.data_kind).is_simulated:
        return True
    description = listing / "description.json"
    return description.is_file() and not read_description(description).source.has_private_names


def _pseudonyms(samples: SampleSet, listing: Path) -> PrivateNames:
    """Return the pseudonyms of the report. A study that has none yet gets them now."""
    is_pseudonymous = all(map(key_id, samples.patient_id))
    if is_pseudonymous or _is_public(samples, listing):
        return PrivateNames({})
    table = listing / "names.csv"
    if not (table.is_file() and read_names(table).pseudonyms.keys() >= samples.index_of.keys()):
        write_names(dict(zip(samples.sample_id, samples.patient_id, strict=True)), table)
    LOG.info("the exported samples have pseudonyms; keep their real names private: %s", table)
    return read_names(table)


class _WholeSamples(SampleInputs):
    """The samples with their padding, so that all cubes have one size, and keep their centre.

    Attributes:
        covered: The samples in which text has been covered so far.
    """

    def __init__(self, samples: SampleSet, consensus: Consensus, *, keeps_text: bool) -> None:
        super().__init__(samples, consensus)
        self._keeps_text = keeps_text
        self.covered: set[str] = set()

    @override
    def image(self, index: int) -> ImageWithGeometry:
        return ImageWithGeometry(self._pixels(index).values, self.geometry(index))

    @override
    def example(self, index: int) -> NnunetCase:
        pixels = self._pixels(index)
        volume = ImageWithGeometry(pixels.values, self.geometry(index))
        # A network can't learn a label from a bar.
        return NnunetCase(volume, self._masks(index), self.samples.coverage(index) * ~pixels.bars)

    @override
    def box(self, index: int) -> list[Range]:
        return [(0, int(side)) for side in self.samples.size_vox[index]]

    def _pixels(self, index: int) -> ShareablePixels:
        if self._keeps_text:
            return shareable(self.samples.image(index), may_have_text=False)
        pixels = shown_volume(self.samples, index)
        if pixels.bars.any():
            self.covered.add(self.samples.sample_id[index])
        return pixels


def _write_readers(folder: Path, inputs: SampleInputs, indices: Sequence[int]) -> None:
    """Write `<sample>.nii.gz` or, for several structures, `<sample>_1.nii.gz` and so on."""
    folder.mkdir()
    for index in progress(indices, "readers' masks"):
        name = inputs.samples.sample_id[index]
        structures = inputs.samples.readers(index)
        for number, readers in enumerate(structures, start=1):
            stem = f"{name}_{number}" if len(structures) > 1 else name
            write_volume(folder / f"{stem}.nii.gz", readers, inputs.geometry(index))


def _write_images(folder: Path, inputs: SampleInputs, indices: Sequence[int]) -> None:
    for index in progress(indices, folder.name):
        folder.mkdir(exist_ok=True)
        write_channels(folder, inputs.samples.sample_id[index], inputs.image(index))


def _folds(
    samples: SampleSet, splits: pd.DataFrame, labelled: Sequence[int]
) -> list[dict[str, list[str]]]:
    """Return each fold's samples to train on and to hold out. nnU-Net's own folds mix patients."""

    def names(indices: Sequence[int]) -> list[str]:
        return sorted(samples.sample_id[list(set(indices).intersection(labelled))].tolist())

    num_folds = len(set(splits["part"]) - {TEST_PART, TRAINING_PART})
    folds = [fold_name(number) for number in range(num_folds)]
    result = []
    for fold in folds:
        others = [other for other in folds if other != fold]
        train = samples_of(samples, splits, others, is_training=True)
        result.append({"train": names(train), "val": names(samples_of(samples, splits, [fold]))})
    return result
