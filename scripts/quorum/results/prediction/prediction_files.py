"""Prediction files: the masks that one run predicted for each sample, in HDF5.

A nodule's are on its cube's grid, and a whole image's on that of its `SampleSet.native_masks`.

The file's attributes are `schema` (quorum-predictions), `schema_version`, `shape_vox` and those of
`PredictionAttributes`.

A sample has one mask per structure and click. Nodules have several clicks at different distances
from a reader's centre; whole images have none.

    sample_id      text     (n,)
    size_vox       int      (n, 3)               the part of the arrays that is the sample
    structure      text     (masks,)             what each mask shows
    offsets_mm     float64  (masks,)             distance of the click from a reader's centre
    click_zyx_vox  float64  (n, masks, 3)        in voxels of the sample; nan without a click
    inside_crop    int16    (n, masks, 6)        z0 y0 x0 z1 y1 x1: the model's input, half-open
    label_map/<row>    int    (z, y, x)          each voxel's row of
    label_table/<row>  uint8  (value, masks)     this table, which has 1 for the masks it is in
    probability    float16  (n, masks, z, y, x)  without post-processing; 0 outside the crop. It is
                                                 missing for large images, and if a model has none
    objects/<row>      record (objects,)         only if some structures are lesions: each one's
                                                 column of `structure`, confidence, is_dropped and
                                                 box, in the order of their numbers
    object_voxels/<row>  bool (voxels,)          their masks, as in `pack_masks`
    samples        uint8    (n, draws, z, y, x)  only for probabilistic models: sampled masks,
                                                 0 or 1, from the first click

An ensemble's file is `ensemble.h5`. Its part is `test`, and its fold and seed are -1. It also has
`dice_between_runs`, float64 (n, masks), if there are several runs.
"""

import json
import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any, NamedTuple, NotRequired, Self, TypeAlias, TypedDict

import h5py
import numpy as np
from numpy.typing import ArrayLike, DTypeLike, NDArray

from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray, paste
from quorum.core.errors import InputError, reading
from quorum.core.formats import PREDICTIONS_FORMAT
from quorum.core.hdf5 import open_hdf5
from quorum.core.tables import Row
from quorum.data.samples.shards import WHOLE_BOX, SampleSet
from quorum.images.instances import PredictedObject
from quorum.images.label_map import LabelMap
from quorum.images.mask import pack_masks, unpack_masks

ENSEMBLE = -1
"""The fold and the seed of an ensemble's predictions."""
EXTERNAL = "external"
"""The method of a model that this study didn't train."""
NO_CLICKS = (0.0,)
"""The `offsets_mm` of a file with one mask per structure."""

# ASSUME: probabilities below 0.001 are stored as 0 (float16 noise that wouldn't compress).
MIN_STORED_PROBABILITY = 1e-3

# ASSUME: probabilities are kept for up to 16 million voxels and structures an image (choice).
MAX_PROBABILITY_VOX = 1 << 24

MaskIndex: TypeAlias = int | np.integer | slice | list[int] | IntArray
"""Some of a sample's masks. As in NumPy, a single number drops the axis."""

_ALL_MASKS = slice(None)
_OBJECT = np.dtype(
    [
        ("structure", np.int32),
        ("confidence", float),
        ("is_dropped", bool),
        ("box", np.int32, (3, 2)),
    ]
)
_PREDICT_AGAIN = "predict again, by running Snakemake with --forcerun predict_samples"


class PredictionAttributes(TypedDict):
    """What a file says of the run that made it."""

    experiment: str
    fold: int
    seed: int
    part: str
    """The part of the split that was predicted, such as `fold0`."""
    data_kind: str
    method: str
    """`network`, `EXTERNAL`, or the name of a baseline."""
    made_by: Mapping[str, object]
    """The step's provenance; it is stored as JSON."""
    threshold: float | FloatArray | None
    """The lowest probability inside a mask: one number, or one per structure.

    None, and missing in the file, if each voxel goes to the most probable structure or background.
    """
    postprocess: NotRequired[str]
    """The steps that have been applied, as in `inference.point_postprocessing`, or `none`."""
    num_members: NotRequired[int]
    """The number of runs in an ensemble."""
    seeds: NotRequired[IntArray]
    """Their seeds."""
    analysis_plan_sha256: NotRequired[str]
    """The digest of the frozen plan under which the test set was predicted."""
    leakage: NotRequired[str | None]
    """For another study's model: why these patients may not be new to it."""


class PredictedMask(NamedTuple):
    """The prediction for one click on a nodule."""

    click: FloatArray
    """(z, y, x) [voxels]."""
    box: IntArray
    """What the models saw: z0 y0 x0 z1 y1 x1, half-open."""
    mask: BoolArray
    """Inside that box: (z, y, x)."""
    probability: FloatArray | None = None
    """Likewise, without post-processing; None if the model has none."""
    dice_between_runs: float | None = None
    """None for a single run."""


class PredictionsWriter:
    """Writes the predictions of one run. Use it as a context manager, inside `atomic_file`.

    Args:
        path: The file.
        attributes: The run, and its threshold.
        samples: A study's samples.
        indices: Those that are predicted, in the order of their rows.
        offsets_mm: Those of the clicks on each nodule.

    Raises:
        ValueError: If an attribute is missing.
    """

    def __init__(
        self,
        path: str | Path,
        attributes: PredictionAttributes,
        samples: SampleSet,
        indices: Sequence[int],
        offsets_mm: Sequence[float] = NO_CLICKS,
    ) -> None:
        if missing := PredictionAttributes.__required_keys__ - attributes.keys():
            raise ValueError(f"the attributes {sorted(missing)} are missing")
        size_vox = _sizes_vox(samples)
        shape_vox = size_vox.max(axis=0).tolist()
        self._sample_id = samples.sample_id[indices].tolist()
        self._structures = samples.structures
        self._shape_vox = tuple(shape_vox)

        self._file = h5py.File(path, "w", libver=("earliest", "v110"))
        self._file.attrs.update(PREDICTIONS_FORMAT.header, shape_vox=shape_vox)
        made_by = json.dumps(attributes["made_by"], sort_keys=True)
        stored = {"postprocess": "none", **attributes, "made_by": made_by}
        self._file.attrs.update(
            {name: value for name, value in stored.items() if value is not None}
        )

        text = h5py.string_dtype("utf-8")
        self._file["sample_id"] = np.array(self._sample_id, text)
        # A sample's masks are all clicks of the first structure, then those of the next.
        self._file["structure"] = np.array(self._structures, text).repeat(len(offsets_mm))
        self._file["offsets_mm"] = np.tile(np.array(offsets_mm, np.float64), len(self._structures))
        self._file["size_vox"] = size_vox[indices]
        rows = (len(indices), len(self._structures) * len(offsets_mm))
        self._file.create_dataset("click_zyx_vox", (*rows, 3), np.float64, fillvalue=np.nan)
        self._file.create_dataset("inside_crop", (*rows, 6), np.int16)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self._file.close()

    def put_cube(self, row: int, by_click: Sequence[PredictedMask]) -> None:
        """Store a nodule's prediction for each of the `offsets_mm`.

        Raises:
            InputError: If a probability is nan, or outside 0 to 1.
        """
        masks = [paste(each.mask, each.box[:3], self._shape_vox) for each in by_click]
        self._put_masks(row, LabelMap.from_readers(np.stack(masks)))
        self._file["click_zyx_vox"][row] = [each.click for each in by_click]
        self._file["inside_crop"][row] = [each.box for each in by_click]
        self.put_agreements(row, [each.dice_between_runs for each in by_click])
        for column, each in enumerate(by_click):
            if each.probability is not None:
                self._put_probability(row, column, each.probability, start=each.box[:3])

    def put_image(
        self, row: int, masks: LabelMap, probabilities: Iterable[FloatArray] | None
    ) -> None:
        """Store a whole image's masks, and its probabilities (structure, z, y, x) if there are any.

        Raises:
            InputError: If they aren't probabilities.
        """
        self._put_masks(row, masks)
        self._file["inside_crop"][row] = [0, 0, 0, *masks.shape]
        for column, probability in enumerate(() if probabilities is None else probabilities):
            self._put_probability(row, column, probability, start=(0, 0, 0))

    def put_objects(self, row: int, objects: Sequence[PredictedObject]) -> None:
        """Store a whole image's lesions, including the dropped ones, in their numbers' order."""
        boxes, voxels = pack_masks([each.mask for each in objects])
        records = [
            (self._structures.index(each.structure), each.confidence, each.is_dropped, box)
            for each, box in zip(objects, boxes, strict=True)
        ]
        self._file[f"objects/{row}"] = np.array(records, _OBJECT)
        self._file.create_dataset(f"object_voxels/{row}", data=voxels, compression="gzip")

    def put_agreements(self, row: int, dice_between_runs: Sequence[float | None]) -> None:
        """Store how well an ensemble's runs agree on each of a sample's masks; None for one run."""
        if None not in dice_between_runs:
            shape = self._file["inside_crop"].shape[:2]
            dataset = self._file.require_dataset("dice_between_runs", shape, np.float64)
            dataset[row] = dice_between_runs

    def put_samples(self, row: int, box: ArrayLike, masks: BoolArray) -> None:
        """Store a nodule's sampled masks, (draws, z, y, x), which are inside the box of a click."""
        dataset = self._require_volumes("samples", len(masks), np.uint8)
        box_start_zyx = np.asarray(box)[:3]
        dataset[row] = paste(masks, (0, *box_start_zyx), dataset.shape[1:])

    def _put_masks(self, row: int, masks: LabelMap) -> None:
        self._file.create_dataset(
            f"label_map/{row}", data=masks.values, compression="gzip", compression_opts=1
        )
        self._file[f"label_table/{row}"] = masks.table

    def _put_probability(self, row: int, column: int, values: FloatArray, start: ArrayLike) -> None:
        _check_probability(values, f"the model's output for {self._sample_id[row]}")
        stored = np.where(values < MIN_STORED_PROBABILITY, 0, values).astype(np.float16)
        volumes = self._require_volumes("probability", len(self._file["structure"]), np.float16)
        volumes[row, column] = paste(stored, start, self._shape_vox)

    def _require_volumes(self, name: str, num_volumes: int, dtype: DTypeLike) -> h5py.Dataset:
        """Return a dataset (n, volumes, z, y, x), which is created at its first use."""
        return self._file.require_dataset(
            name,
            (len(self._sample_id), num_volumes, *self._shape_vox),
            dtype,
            chunks=(1, 1, *self._shape_vox),
            compression="gzip",
            compression_opts=1,
            shuffle=True,
        )


class Predictions:
    """A run's file of predictions, read one sample at a time.

    Attributes:
        attributes: All HDF5 attributes. `experiment`, `fold`, `seed`, `part`, `data_kind` and
            `method` are also attributes of this object.
        arrays: The names of the file's datasets.
        sample_id: The predicted samples.
        row_of: Each sample's row, by its name.
        structure: What each of a sample's masks shows: str (masks,).
        offsets_mm: The distance of each mask's click from the centre: (masks,).
        central: For each structure, the mask whose click is nearest to the centre.

    Raises:
        InputError: If the file is damaged.
    """

    def __init__(self, path: str | Path) -> None:
        self.path = str(path)
        with self._reading(), open_predictions(path) as file:
            self.attributes: dict[str, Any] = dict(file.attrs)
            self.arrays: set[str] = set(file)
            self.sample_id: list[str] = file["sample_id"].asstr()[()].tolist()
            self.structure: Array = file["structure"].asstr()[()]
            self.offsets_mm: FloatArray = file["offsets_mm"][()]
            self.size_vox: IntArray = file["size_vox"][()]
            self.experiment = str(self.attributes["experiment"])
            self.fold = int(self.attributes["fold"])
            self.seed = int(self.attributes["seed"])
            self.part = str(self.attributes["part"])
            self.data_kind = str(self.attributes["data_kind"])
            self.method = str(self.attributes["method"])
        self.row_of = {name: row for row, name in enumerate(self.sample_id)}
        self.central: IntArray = np.flatnonzero(self.offsets_mm == self.offsets_mm.min())

    @property
    def run(self) -> Row:
        """The columns that name the run in a table."""
        return {
            "experiment": self.experiment,
            "fold": self.fold,
            "seed": self.seed,
            "part": self.part,
            "data_kind": self.data_kind,
        }

    @property
    def has_probabilities(self) -> bool:
        """Whether the file has them beside the masks."""
        return "probability" in self.arrays

    def rename(self, new_name: Callable[[str], str]) -> None:
        """Call the samples by other names. The file doesn't change."""
        self.sample_id = list(map(new_name, self.sample_id))
        self.row_of = {name: row for row, name in enumerate(self.sample_id)}

    def read(self, name: str, sample_id: str, which: MaskIndex = _ALL_MASKS) -> Array:
        """Return a sample's part of a dataset, as it is stored."""
        with self._reading(), open_predictions(self.path) as file:
            values: Array = file[name][self.row_of[sample_id], which]
        return values

    def probability(self, sample_id: str, which: MaskIndex = _ALL_MASKS) -> FloatArray:
        """Return a sample's probabilities: float32 (masks, z, y, x)."""
        probability = self.read("probability", sample_id, which).astype(np.float32)
        depth, height, width = self.size_vox[self.row_of[sample_id]]
        probability = probability[..., :depth, :height, :width]
        _check_probability(probability, f"the prediction of {sample_id} in {self.path}")
        return probability

    def masks(self, sample_id: str, which: MaskIndex = _ALL_MASKS) -> BoolArray:
        """Return a sample's masks: (masks, z, y, x). For many structures, use `label_map`."""
        masks = self._read_masks(sample_id, WHOLE_BOX)
        is_inside: BoolArray = (masks.table.T[which] > 0)[..., masks.values]
        return is_inside

    def label_map(self, sample_id: str, box: tuple[slice, ...] = WHOLE_BOX) -> LabelMap:
        """Return a sample's masks of all structures; for a nodule, from the central click.

        Any box (z, y, x) of a sample has the same table. Values other than 0 may be in no mask.
        """
        masks = self._read_masks(sample_id, box)
        return LabelMap(masks.values, masks.table[:, self.central])

    def objects(self, sample_id: str) -> list[PredictedObject] | None:
        """Return a whole image's lesions by their numbers, including the dropped ones.

        None if the file has none: its model knows no lesions, or gives them no confidence.
        """
        if "objects" not in self.arrays:
            return None
        row = self.row_of[sample_id]
        shape = tuple(self.size_vox[row].tolist())
        objects = []
        with self._reading(), open_predictions(self.path) as file:
            records = file[f"objects/{row}"][()]
            masks = unpack_masks(shape, records["box"], file[f"object_voxels/{row}"][()])
            for number, (column, confidence, is_dropped, _) in enumerate(records.tolist(), start=1):
                mask = masks[number - 1]
                structure = self.structure[column]
                objects.append(PredictedObject(mask, structure, confidence, is_dropped, number))
        return objects

    def indices_in(self, samples: SampleSet) -> list[int]:
        """Return each predicted sample's index in the shards.

        Raises:
            InputError: If the predictions are of another cohort, kind of data or grid, or have a
                sample twice.
        """
        num_foreign = sum(name not in samples.index_of for name in self.sample_id)
        num_repeated = len(self.sample_id) - len(self.row_of)
        if num_foreign or num_repeated or self.data_kind != samples.data_kind:
            raise InputError(
                f"the predictions don't match the preprocessed images (shards): {self.path} "
                f"contains {num_foreign} samples that are in no shard and {num_repeated} that "
                f"occur twice ({self.data_kind} predictions, {samples.data_kind} shards)",
                "exactly one prediction for each image, made from the current data",
                _PREDICT_AGAIN,
            )
        indices = [samples.index_of[name] for name in self.sample_id]
        for index, size_vox in zip(indices, self.size_vox.tolist(), strict=True):
            expected_vox = samples.native_geometry(index).shape
            if tuple(size_vox) != expected_vox:
                raise InputError(
                    f"the prediction of {samples.sample_id[index]} has {tuple(size_vox)} voxels, "
                    f"but its reference masks have {expected_vox}",
                    "a prediction of the same size as its reference masks",
                    _PREDICT_AGAIN,
                )
        return indices

    def _read_masks(self, sample_id: str, box: tuple[slice, ...]) -> LabelMap:
        if "label_map" not in self.arrays:
            what = f"the file of predictions {self.path} has no masks"
            raise InputError(what, "predicted masks as well as probabilities", _PREDICT_AGAIN)
        row = self.row_of[sample_id]
        with self._reading(), open_predictions(self.path) as file:
            values, table = file[f"label_map/{row}"], file[f"label_table/{row}"]
            has_size = values.shape == tuple(self.size_vox[row])
            if (
                has_size
                and table.shape[1:] == self.structure.shape
                and len(table) <= values.size + 1
            ):
                masks = LabelMap(values[box], table[()])
                if 0 <= masks.values.min() <= masks.values.max() < len(masks.table):
                    return masks
        what = f"the label map (predicted mask) of {sample_id} in {self.path} is damaged"
        raise InputError(
            what,
            "a mask of the same size as the image, with the list of its labels",
            _PREDICT_AGAIN,
        )

    def _reading(self) -> AbstractContextManager[None]:
        expected = "a complete file of predictions"
        return reading(self.path, expected, _PREDICT_AGAIN, (OSError, LookupError, ValueError))


def can_store_probabilities(images: SampleSet) -> bool:
    """Return whether all whole images of a study are small enough to keep their probabilities.

    All folds decide alike, so that calibration isn't measured on only some of them.
    """
    largest_vox: list[int] = _sizes_vox(images).max(axis=0).tolist()
    return len(images.structures) * math.prod(largest_vox) <= MAX_PROBABILITY_VOX


def open_predictions(path: str | Path) -> h5py.File:
    """Open one run's predictions for reading, as `open_hdf5` does."""
    return open_hdf5(path, PREDICTIONS_FORMAT, made_by="predict_samples")


def read_fold_masks(
    paths: Sequence[str | Path], fold: int, sample_ids: Sequence[str]
) -> NDArray[np.uint8]:
    """Return the masks of a held-out fold's samples, from the first click: (n, 1, z, y, x).

    Args:
        paths: The predictions of one experiment. Of several for the fold, the first is used.
        fold: The fold; `ENSEMBLE` for the test set.
        sample_ids: Some of its samples.

    Raises:
        InputError: If no file has these samples.
    """
    for run in map(Predictions, paths):
        if run.fold == fold and set(sample_ids) <= set(run.sample_id):
            return np.stack([run.masks(name, [0]) for name in sample_ids]).astype(np.uint8)
    raise InputError(
        f"none of the predictions {', '.join(map(str, paths))} contains the samples of fold {fold}",
        "predictions by a model that held out that fold, under the same split of the patients",
        "predict that fold with the script predict_samples.py, and pass its file too",
    )


def _sizes_vox(samples: SampleSet) -> IntArray:
    return np.array([samples.native_geometry(index).shape for index in range(len(samples))])


def _check_probability(values: FloatArray, label: str) -> None:
    # Every comparison with nan is false.
    if not 0 <= values.min() <= values.max() <= 1:
        raise InputError(
            f"{label} is not a probability (it is NaN, or outside 0 to 1)",
            "numbers from 0 to 1 in every voxel",
            "check in the training's history.csv whether the loss diverged; if so, lower "
            "optimizer.learning_rate. Then train and predict again",
        )
