"""Segment whole images that are in no study, each on its own grid."""

import tempfile
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError
from quorum.datasets.folder.cases import Case
from quorum.datasets.folder.layouts.dicom import index_folder
from quorum.datasets.folder.layouts.pairs import strip_channel_number
from quorum.datasets.folder.names import image_stem
from quorum.datasets.folder.reading import read_case
from quorum.images.dicom_files import STACK_MODALITIES
from quorum.images.geometry import Geometry, flip_array
from quorum.images.image_files import PHOTOGRAPH_SUFFIXES, SUFFIXES, read_header
from quorum.images.resampling import resample_all
from quorum.images.scans import ScanIndex
from quorum.images.whole_series import axial_geometry, even_geometry
from quorum.prediction.loading import load_predictor
from quorum.prediction.predict import WholeImageSegmenter
from quorum.samples.grid import to_grid
from quorum.samples.sample import Sample
from quorum.samples.shard_writer import ShardWriter
from quorum.samples.shards import open_shards
from quorum.training.model_files import TrainedModel
from quorum.training.run_spec import RunSpec

# How the name of the first channel's file ends, in nnU-Net's convention.
_FIRST_CHANNEL = "_0000"


@dataclass(frozen=True)
class NewImage:
    """An image in a folder: image files, or a DICOM series."""

    name: str
    folder: Path
    files: tuple[Path, ...] = ()
    """One file with all channels, or one per channel."""
    series_uid: str | None = None

    @property
    def is_photograph(self) -> bool:
        """Whether its pixels have no physical size."""
        return bool(self.files) and self.files[0].suffix.lower() in PHOTOGRAPH_SUFFIXES


class NewImageSegmenter:
    """Segments new images with the mean probability of some runs of one experiment."""

    def __init__(self, models: Sequence[TrainedModel]) -> None:
        self._models = models
        self._networks = [load_predictor(model) for model in models]

    def segment(self, image: NewImage) -> tuple[NDArray[np.uint8], Geometry]:
        """Return an image's mask (z, y, x) on its own grid, and that grid.

        A voxel has 0, or the number of its structure, from 1. Where structures overlap, it has the
        highest of their numbers.

        Raises:
            Dropped: If the image can't be used.
            InputError: If it has another number of channels than the models.
        """
        run = self._models[0].run
        sample, geometry = read_as_sample(image, run)
        with tempfile.TemporaryDirectory() as folder:
            # Through a shard, so that the image is stored exactly as in training.
            path = Path(folder, "image.h5")
            _write_shard(path, sample, run)
            samples = open_shards(path)
            segmenter = WholeImageSegmenter(self._models, self._networks, samples)
            probabilities = segmenter.probability(0)
            samples.close()
        mask = _label_mask(probabilities, segmenter.threshold, samples.geometry(0), geometry)
        return mask, geometry


def list_images(folder: Path, num_channels: int) -> list[NewImage]:
    """Return the image files in a folder or, if it has none, the DICOM series below it.

    Channels in separate files end in _0000, _0001 and so on, as in nnU-Net.

    Raises:
        InputError: If there is no image, or a channel's file is missing.
    """
    paths = sorted(folder.iterdir()) if folder.is_dir() else []
    files = {stem: path for path in paths if (stem := image_stem(path))}
    if not files:
        return _list_series(folder)
    first_file = next(iter(files.values()))
    has_file_per_channel = read_header(first_file).num_channels != num_channels
    if has_file_per_channel:
        return _group_channels(folder, files, num_channels)
    # Each file holds all channels. The ending _0000 is dropped from the names only if all files
    # have it; otherwise it may be a serial number, as is common for photographs.
    is_numbered = all(stem.endswith(_FIRST_CHANNEL) for stem in files)
    suffix = _FIRST_CHANNEL if is_numbered else ""
    return [NewImage(stem.removesuffix(suffix), folder, (path,)) for stem, path in files.items()]


def read_as_sample(image: NewImage, run: RunSpec) -> tuple[Sample, Geometry]:
    """Return an image as a sample with the run's spacing, and the image's own grid.

    Raises:
        Dropped: If the image can't be used.
        InputError: If it has another number of channels than the training images.
    """
    case = Case(
        name=image.name,
        patient=image.name,
        images=tuple(map(str, image.files)),
        structures=dict.fromkeys(run.structures),
        is_ct=run.image_unit == "HU",
    )
    if image.series_uid is None:
        sample = read_case(case, image.folder, ScanIndex())
        geometry = read_header(image.files[0]).geometry
    else:
        files = index_folder(image.folder).images
        paths = tuple(files["path"][files["series_uid"] == image.series_uid])
        series = ScanIndex(files=files, root=image.folder)
        case = replace(case, images=(image.series_uid,), series_files=(paths,))
        sample = read_case(case, image.folder, series)
        geometry = even_geometry(series.scan(image.series_uid))
    if len(sample.image) != run.num_channels:
        raise InputError(
            f"{image.name} has {len(sample.image)} channels",
            f"{run.num_channels}, as in the images that the model was trained on",
            "correct --images, or choose another model",
        )
    return to_grid(sample, run.spacing_zyx_mm), geometry


def _group_channels(folder: Path, files: dict[str, Path], num_channels: int) -> list[NewImage]:
    """Return the images made of `files`, whose keys are stems such as case_0000, case_0001."""
    paths_by_name = defaultdict(list)
    for stem, path in files.items():
        paths_by_name[strip_channel_number(stem)].append(path)
    for name, paths in paths_by_name.items():
        stems = [f"{name}_{channel:04d}" for channel in range(num_channels)]
        if [image_stem(path) for path in paths] != stems:
            file_names = ", ".join(path.name for path in paths)
            raise InputError(
                f"the image {name} in {folder} has the files {file_names}",
                f"one for each of {num_channels} channels ({stems[0]} to {stems[-1]})",
                "add the missing ones, or save all channels in one file",
            )
    return [NewImage(name, folder, tuple(paths)) for name, paths in paths_by_name.items()]


def _list_series(folder: Path) -> list[NewImage]:
    """Return the series, named after their folders; several in one folder are numbered."""
    files = index_folder(folder).images
    stacks = files[files["modality"].isin(STACK_MODALITIES)]
    uids_by_name = defaultdict(list)
    for uid, path in stacks.groupby("series_uid")["path"].first().items():
        name = "_".join(Path(path).parent.parts) or folder.resolve().name
        uids_by_name[name].append(str(uid))
    if not uids_by_name:
        raise InputError(
            f"{folder} holds no images",
            f"a folder of image files ({', '.join(SUFFIXES)}) or of DICOM series (CT, MR, PT)",
            "correct --images",
        )
    images = []
    for name, uids in uids_by_name.items():
        for number, uid in enumerate(uids, start=1):
            numbered_name = f"{name}_{number}" if len(uids) > 1 else name
            images.append(NewImage(numbered_name, folder, series_uid=uid))
    return images


def _write_shard(path: Path, sample: Sample, run: RunSpec) -> None:
    shape_vox = np.maximum(sample.shape_vox, run.settings.crop_vox).tolist()
    with ShardWriter(
        path, spacing_mm=run.spacing_zyx_mm, shape_vox=shape_vox, structures=run.structures
    ) as writer:
        writer.add(sample)


def _label_mask(
    probabilities: FloatArray, thresholds: FloatArray, grid: Geometry, geometry: Geometry
) -> NDArray[np.uint8]:
    """Return one label image (z, y, x) on `geometry`: 0, or the structure's number, from 1.

    The probabilities (structure, z, y, x) are resampled from `grid` and thresholded. Where
    structures overlap, the last one wins.
    """
    axial = axial_geometry(geometry)
    resampled = resample_all(probabilities, grid, axial.canonical())
    mask = np.zeros(axial.shape, np.uint8)
    for structure, threshold in enumerate(thresholds):
        mask[resampled[structure] >= threshold] = structure + 1
    # Undo the canonical directions and the axial order of the axes.
    return flip_array(mask, axial.canonical_flips()).transpose(np.argsort(geometry.axial_order()))
