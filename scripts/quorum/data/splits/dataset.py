"""A part of a study's split as a PyTorch dataset, for your own training loop."""

from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import Any, Literal, TypeAlias, get_args

import numpy as np
import pandas as pd
import torch
from monai.data import MetaTensor
from scipy import ndimage

from quorum.agreement.voting import share_of_readers
from quorum.config.experiment import Experiment
from quorum.config.training import MIN_FOLDS_WITH_VALIDATION, TrainingConfig
from quorum.config.types import Consensus
from quorum.core.arrays import Array, IntArray, paste
from quorum.core.errors import InputError, check_name
from quorum.core.logs import LOG
from quorum.core.tables import read_table
from quorum.data.samples.clicks import click_points, crop_starts
from quorum.data.samples.mask_files import write_mask, write_probabilities_as_mask
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.splits.assignments import Assignments
from quorum.data.splits.leaks import read_run_splits
from quorum.data.splits.split import TEST_PART, fold_name, run_samples, samples_of
from quorum.images.geometry import Geometry
from quorum.images.nifti_forms import RAS_TO_LPS
from quorum.inference.mask_rule import MaskRule
from quorum.migrations.results_folders import predates_consensus_files

Item: TypeAlias = dict[str, Any]
"""A sample as the dictionary transforms of MONAI and TorchIO expect it."""
Part: TypeAlias = Literal["train", "validation", "held_out", "test"]

_DEFAULT_EXPERIMENT = "unet"
# What a softmax in 16 bits may be off by.
_ROUNDING = 0.01
_NUM_COMPARED_VOXELS = 10_000
# ASSUME: a resampled image has at least this rank correlation with its original (choice).
_MIN_CORRELATION = 0.7


class SampleDataset(torch.utils.data.Dataset[Item]):
    """The samples that a study's own models train on, validate on, or are scored on.

    An item is a dict of `image` (float32, CT in HU), `label` and `coverage`, each (channel, z, y,
    x), and `sample_id` and `patient_id`. In 2D, z has the length 1. `label` has a channel per
    structure, and `coverage` is 0 where a voxel has no data or is ignored. The arrays are MONAI's
    `MetaTensor`s with their affine, so `Spacingd` works, with its spacing along z, y and x.
    `is_labelled` (structure,) is false where no reader has looked for a structure, so that its
    empty channel doesn't mean background.

    While the test set is locked, its items have no `label`. For MONAI's random transforms, use
    `monai.data.DataLoader`, or all workers draw the same numbers.

    The default crop and consensus, and whether a fold is set aside for validation, are those of the
    study's experiment `unet`, or else of its first network by name.

    Examples:
        >>> from monai.data import DataLoader
        >>> dataset = quorum.SampleDataset("results", fold=0, part="train", crop_vox=(8, 16, 16))
        >>> batch = next(iter(DataLoader(dataset, batch_size=2)))
        >>> batch["image"].shape, batch["label"].shape
        (torch.Size([2, 1, 8, 16, 16]), torch.Size([2, 1, 8, 16, 16]))

    Args:
        results: The study's results folder, after at least `quorum train folds`.
        fold: The held-out fold, from 0. The test set is the same for all.
        part: `train`, `validation`, `held_out` or `test`. In a study without a validation fold,
            `validation` is a subset of `train`, and a warning says so.
        target: What `label` holds. A mask, as in the setting `consensus`: `majority`, `staple`,
            `shape`, a share of the readers such as 0.75, or one reader (`reader1`). Or `soft`, the
            share of the readers in each voxel. Or `readers`, all masks: bit k is reader k + 1.
        crop_vox: The size of a cube's crop, along z, y and x. It lies around the same simulated
            click as for the study's own models. Whole images aren't cropped.
        columns: Further columns of the shards for each item, such as `diameter_mm` or `class`.
        transform: Applied to each item.

    Attributes:
        structures: The name of each channel of `label`.

    Raises:
        InputError: If the study has no such fold, part or column, the crop doesn't fit, or columns
            of the locked test set are asked for.
    """

    def __init__(
        self,
        results: str | Path,
        fold: int = 0,
        part: Part = "train",
        *,
        target: Consensus | Literal["soft", "readers"] | None = None,
        crop_vox: Sequence[int] | None = None,
        columns: Iterable[str] = (),
        transform: Callable[[Item], Item] | None = None,
    ) -> None:
        check_name(
            part,
            get_args(Part),
            "part",
            "correct the argument `part` of SampleDataset, which selects the training, validation, "
            "held-out or test cases",
        )
        results = Path(results)
        self._samples = _open_samples(results)
        experiment = _planned_network(results)
        self._indices = _select(self._samples, results, experiment, fold, part)
        self._crop_vox = _choose_crop(self._samples, experiment, crop_vox)
        self._is_locked = part == TEST_PART and not _was_test_set_opened(results)
        self.fold = fold
        self.part = part
        self.structures = self._samples.structures
        self.target = target or (experiment.consensus if experiment else "majority")
        self.columns = tuple(columns)
        self.transform = transform

        for name in self.columns:
            check_name(
                name,
                sorted(self._samples.columns),
                "column",
                "correct that name in the argument `columns` of SampleDataset",
            )
        if self.columns and self._is_locked:
            what = (
                "you asked SampleDataset for columns of the test set, which could reveal its "
                "labels, but the test set is locked until the final evaluation"
            )
            raise InputError(
                what,
                "a request for the images alone, as long as the test set is locked",
                "leave out the argument `columns`",
            )

    def __len__(self) -> int:
        return len(self._indices)

    def __getitem__(self, position: int) -> Item:
        samples = self._samples
        index = self._indices[position]
        start, size = self._box(index)
        image = samples.crop("image", index, start, start + size)
        coverage = samples.crop("coverage", index, start, start + size)[None]
        arrays = {"image": image.astype(np.float32), "coverage": coverage.astype(np.float32)}
        if not self._is_locked:
            label = self._whole_label(index)
            arrays["label"] = paste(label, [0, *-start], [len(label), *size])
        geometry = samples.geometry(index).continued(start, size)
        item: Item = {name: _to_meta_tensor(array, geometry) for name, array in arrays.items()}
        if not self._is_locked:
            is_labelled = np.broadcast_to(samples.drawn_by[index], len(self.structures)) > 0
            item["is_labelled"] = torch.from_numpy(is_labelled)
        for name in ("sample_id", "patient_id", *self.columns):
            item[name] = samples.columns[name][index]
        return self.transform(item) if self.transform else item

    def write_mask(
        self,
        item: Item,
        mask: torch.Tensor | Array,
        folder: str | Path,
        *,
        threshold: float | Sequence[float] = 0.5,
    ) -> None:
        """Write an item's predicted mask, for the study's setting `external_models`.

        Pass probabilities if you have them. Like those of the study's own models, they are
        interpolated to the grid of the readers' files before they become a mask. A warning says if
        the item's image isn't where its affine puts it, as after `torch.flip`.

        Args:
            item: One item of the part `held_out` or `test`, with or without MONAI's transforms.
            mask: On the grid of the item's `image`. Probabilities or binary masks, (structure,
                z, y, x); a softmax with the background as a further, first channel; or a label map
                (z, y, x) in which 1 is the first of `structures`. Axes of length 1 are ignored.
            folder: The model's folder of masks. It gets a subfolder such as `fold0`, or `test`.
            threshold: The lowest probability inside a mask, for all structures or for each. After
                a softmax, the most probable channel wins instead.

        Raises:
            InputError: If the part isn't scored, the item has lost its geometry, or the mask has
                another shape or holds logits.
        """
        if self.part not in ("held_out", TEST_PART):
            what = (
                f"you called write_mask on a SampleDataset with part={self.part!r}, but that part "
                "isn't scored"
            )
            raise InputError(
                what,
                "predictions for held-out or test cases, since only these are scored",
                "create the SampleDataset with part='held_out' or part='test'",
            )
        geometry = _geometry_of(item["image"])
        index = self._samples.index_of.get(str(item["sample_id"]))
        if index is None or index not in self._indices:
            what = (
                f"you called write_mask with the item {item['sample_id']}, which isn't in the part "
                f"{self.part} that this SampleDataset contains"
            )
            fix = "call write_mask on the SampleDataset from which you got the item"
            raise InputError(what, "one of this dataset's own items", fix)
        samples = self._samples
        num_structures = len(self.structures)
        channels = _as_channels(mask, geometry.shape, num_structures)
        _warn_if_misplaced(_to_array(item["image"][0]), geometry, samples, index)

        folder = Path(folder, TEST_PART if self.part == TEST_PART else fold_name(self.fold))
        by_structure = channels[-num_structures:]
        if channels.dtype == bool:
            write_mask(folder, samples, index, by_structure, geometry)
            return
        if len(channels) > num_structures:
            rule = MaskRule(thresholds=None, is_exclusive=True)
        else:
            thresholds = np.full(num_structures, threshold, float)
            rule = MaskRule(thresholds, is_exclusive=samples.legend.has_disjoint_labels)
        write_probabilities_as_mask(folder, samples, index, by_structure, geometry, rule)

    def _box(self, index: int) -> tuple[IntArray, IntArray]:
        """Return the first voxel and the size of what an item shows of its sample."""
        size = self._samples.size_vox[index]
        if self._crop_vox is None:
            return np.zeros(3, int), size
        clicks = click_points(self._samples, index, offsets_mm=[0])
        return crop_starts(clicks, self._crop_vox, size)[0], self._crop_vox

    def _whole_label(self, index: int) -> Array:
        """Return a sample's `target` before it is cropped: (structure, z, y, x)."""
        if self.target == "readers":
            return self._samples.readers(index)
        if self.target == "soft":
            counts = np.bitwise_count(self._samples.drawn_by[index]).clip(min=1).tolist()
            return np.stack(list(map(share_of_readers, self._samples.readers(index), counts)))
        return self._samples.consensus(index, self.target).astype(np.float32)


def _open_samples(results: Path) -> SampleSet:
    if not (results / "split_patients" / "splits.csv").is_file():
        raise InputError(
            f"{results} has no folds: the file split_patients/splits.csv, which assigns the "
            "patients to cross-validation folds, isn't there",
            "a results folder of Quorum, such as results or results/studies/nodules",
            "correct the folder's path, or first preprocess and split the data with `quorum train "
            "folds` and your usual flags, such as --data my_folder",
        )
    # The folder may also have shards that an earlier, larger cohort left behind.
    names = read_table(results / "plan_shards" / "shards.csv", "shard_sizes")["shard"]
    files = [f"{Path(name).name}.h5" for name in names]
    shards = [results / "make_samples" / file for file in files]
    if predates_consensus_files(results):
        return open_shards(shards)
    return open_shards(shards, [results / "build_consensus" / file for file in files])


def _planned_network(results: Path) -> Experiment | None:
    paths = sorted(results.glob("plan_experiment/*.yaml"))
    paths.sort(key=lambda path: path.stem != _DEFAULT_EXPERIMENT)
    experiments = map(Experiment.read, paths)
    return next((each for each in experiments if each.settings.method == "network"), None)


def _was_test_set_opened(results: Path) -> bool:
    return any(results.glob("freeze_plan/test_set_accesses/*.json"))


def _select(
    samples: SampleSet, results: Path, experiment: Experiment | None, fold: int, part: Part
) -> list[int]:
    """Return the indices of a part's samples."""
    duplicates = results / "check_samples" / "duplicates.csv"
    splits = read_run_splits(
        results / "split_patients" / "splits.csv",
        duplicates if duplicates.is_file() else None,
        fold,
    )
    if part == TEST_PART:
        return _labelled(samples, samples_of(samples, splits, [TEST_PART]), part)
    num_folds = Assignments.read(results / "split_patients" / "assignments.json").config.num_folds
    if fold not in range(num_folds):
        raise InputError(
            f"the argument `fold` is {fold!r}, but the patients are split into {num_folds} folds",
            f"a number from 0 to {num_folds - 1}",
            "pass a number in that range as `fold` to SampleDataset",
        )
    wants_validation = experiment is None or experiment.settings.has_validation_fold
    has_validation = wants_validation and num_folds >= MIN_FOLDS_WITH_VALIDATION
    if part == "validation" and not has_validation:
        LOG.warning(
            "warning: you asked SampleDataset for the part `validation`, but these results have no "
            "validation fold, so it returns training samples. To set a validation fold aside, run "
            "your training command with --config 'train_model={has_validation_fold: true}'"
        )
    settings = TrainingConfig(has_validation_fold=has_validation)
    run = run_samples(
        samples, splits, settings, fold=fold, num_folds=num_folds, seed=0, select=_labelled
    )
    return {"train": run.train, "validation": run.validate, "held_out": run.score}[part]


def _labelled(samples: SampleSet, indices: list[int], _part: str) -> list[int]:
    """Leave out the samples without masks, unless the study has none at all."""
    if not samples.num_readers.any():
        return indices
    return [index for index in indices if samples.num_readers[index]]


def _choose_crop(
    samples: SampleSet, experiment: Experiment | None, crop_vox: Sequence[int] | None
) -> IntArray | None:
    if samples.is_whole:
        if crop_vox is None:
            return None
        fix = (
            "leave out crop_vox, and crop the images with the argument `transform`, for example "
            "with MONAI's RandSpatialCropd"
        )
        raise InputError(
            "you passed crop_vox to SampleDataset, but its samples are whole images",
            "crop_vox only for samples that are small volumes (cubes) cut around lesions",
            fix,
        )
    if crop_vox is None:
        if experiment is None and samples.has_own_lesions:
            return None  # the crop for lung nodules could cut them
        settings = experiment.settings if experiment else TrainingConfig()
        crop_vox = np.minimum(settings.crop_vox, samples.shape_vox).tolist()
    crop = np.array(crop_vox)
    if crop.shape != (3,) or (crop <= 0).any() or (crop > samples.shape_vox).any():
        expected = (
            "three positive sizes (z, y, x) in voxels, of at most the samples' size, "
            f"{samples.shape_vox}"
        )
        raise InputError(
            "the crop size for SampleDataset doesn't fit the preprocessed images: crop_vox is "
            f"{crop_vox}",
            expected,
            "pass a size within these limits as crop_vox",
        )
    return crop


def _to_meta_tensor(array: Array, geometry: Geometry) -> MetaTensor:
    affine_ras = np.eye(4)
    # MONAI's columns follow the array's axes: z, y, x.
    affine_ras[:3] = RAS_TO_LPS @ geometry.affine[:, [2, 1, 0, 3]]
    return MetaTensor(torch.from_numpy(array), affine=torch.from_numpy(affine_ras))


def _geometry_of(image: object) -> Geometry:
    if not isinstance(image, MetaTensor) or image.ndim != 4:
        raise InputError(
            "write_mask can't place the mask, because the item's image is a batch, or has lost its "
            "geometry (its affine)",
            "one image as a MONAI MetaTensor with the axes (channel, z, y, x)",
            "pass the items one by one, as `for item in dataset` yields them, and change them only "
            "with MONAI's transforms",
        )
    affine_lps = RAS_TO_LPS @ image.affine.numpy(force=True)[:3]
    steps_mm = affine_lps[:, :3]
    spacing_mm = np.linalg.norm(steps_mm, axis=0)
    direction = (steps_mm / spacing_mm)[:, ::-1]
    return Geometry.regular(image.shape[1:], spacing_mm, affine_lps[:, 3], direction)


def _to_array(values: torch.Tensor | Array) -> Array:
    return values.float().numpy(force=True) if isinstance(values, torch.Tensor) else values


def _as_channels(mask: torch.Tensor | Array, shape: tuple[int, ...], num_structures: int) -> Array:
    """Return (channel, z, y, x), with any background first: bool for masks, else probabilities."""
    values = _to_array(mask)
    given_sides = values.squeeze().shape
    sides = tuple(side for side in shape if side > 1)
    labels = np.arange(num_structures + 1)
    if given_sides == sides and np.isin(values, labels).all():
        return np.stack([values.reshape(shape) == label for label in labels[1:]])
    are_probabilities = 0 <= values.min() <= values.max() <= 1 + _ROUNDING
    if sides in (given_sides, given_sides[1:]) and are_probabilities:
        channels = values.reshape(-1, *shape)
        is_softmax = len(channels) == len(labels) and np.allclose(
            channels.sum(0), 1, atol=_ROUNDING
        )
        if is_softmax or len(channels) == num_structures:
            return channels.astype(bool if np.isin(values, (0, 1)).all() else np.float32)
    raise InputError(
        f"the mask that you passed to write_mask has the shape {values.shape}, with values from "
        f"{values.min():g} to {values.max():g}",
        f"probabilities from 0 to 1 with the shape {(num_structures, *shape)}, a softmax with one "
        f"more channel, or a label map with values up to {num_structures} and the shape {shape}",
        "predict the item's whole image, and apply a sigmoid or softmax to the network's output",
    )


def _warn_if_misplaced(image: Array, geometry: Geometry, samples: SampleSet, index: int) -> None:
    """Compare an item's first channel (z, y, x) with the stored image at the same coordinates."""
    voxels = np.random.default_rng(0).integers(image.shape, size=(_NUM_COMPARED_VOXELS, 3))
    grid = samples.geometry(index)
    # The columns of an affine are x, y, z and the origin.
    points_lps_mm = geometry.affine[:, 2::-1] @ voxels.T + geometry.affine[:, 3:]
    positions = np.linalg.solve(grid.affine[:, 2::-1], points_lps_mm - grid.affine[:, 3:])
    stored = [
        ndimage.map_coordinates(channel, positions.round(3), float, order=1, cval=np.nan)
        for channel in samples.image(index)
    ]

    def correlation(shown: Array) -> float:
        values = pd.Series(shown[*voxels.T])
        # Ranks survive any scaling, except where a window has clipped the values.
        unclipped = values[values.between(values.min(), values.max(), inclusive="neither")]
        table = pd.DataFrame(np.transpose(stored)).assign(item=unclipped)
        return float(table.corr("spearman")["item"].drop("item").abs().max())

    in_place = correlation(image)
    # A symmetric body correlates well with its mirror image, too.
    mirrored = max(correlation(np.flip(image, axis)) for axis in range(3))
    if in_place < max(_MIN_CORRELATION, mirrored):
        LOG.warning(
            "warning: the image of %s that you passed to write_mask correlates poorly (%.2f) with "
            "Quorum's own copy at the same position, so your predicted mask may be misplaced. Flip "
            "and transpose images only with transforms that update the affine, such as MONAI's "
            "Flipd and Orientationd",
            samples.sample_id[index],
            in_place,
        )
