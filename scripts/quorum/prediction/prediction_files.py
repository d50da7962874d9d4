"""Prediction files: what one run outlined in each sample, on the samples' grid, in HDF5.

Attributes: schema `quorum-predictions`, schema_version, experiment, fold, seed, part, data_kind,
shape_vox, threshold (probability; one number, or one per structure) and postprocess (already
applied; see tasks/segmentation/postprocessing.py), both chosen on the validation fold, method,
made_by (JSON).

A sample has one outline per structure and click: nodules have several clicks at different distances
from a reader's centre, whole images have none.

    sample_id      text     (n,)
    structure      text     (outlines,)             what it outlines
    offsets_mm     float64  (outlines,)             distance of the click from a reader's centre
    click_zyx_vox  float64  (n, outlines, 3)        in voxels of the sample; nan without a click
    inside_crop    int16    (n, outlines, 6)        z0 y0 x0 z1 y1 x1: the model's input, half-open
    probability    float16  (n, outlines, z, y, x)  0 outside the crop; the mask is where it is at
                                                    least the threshold
    masks          uint8    (n, outlines, z, y, b)  instead of probabilities, if these would be too
                                                    large: 8 voxels a byte along x (numpy.packbits)
    samples        uint8    (n, samples, z, y, x)   only for probabilistic models: sampled masks,
                                                    0 or 1, from the first click

An ensemble's file is `ensemble.h5`: part `test`, fold and seed -1; additional attributes are
num_members, seeds (int64) and analysis_plan_sha256, the digest of the frozen plan.
"""

import json
import math

import h5py
import numpy as np

from quorum.core.errors import InputError, reading
from quorum.core.hdf5 import open_hdf5
from quorum.samples.reader_masks import paste
from quorum.samples.shards import NODULE

SCHEMA, SCHEMA_VERSION = "quorum-predictions", 2
RUN = ("experiment", "fold", "seed", "part", "data_kind")
ATTRIBUTES = (*RUN, "threshold", "postprocess", "method", "made_by")
ALL = slice(None)  # of a sample's outlines
AGAIN = "run the rule predict_samples again"
# ASSUME: probabilities below 0.001 are stored as 0 (float16 noise that wouldn't compress).
SMALLEST = 1e-3
# ASSUME: probabilities are kept for up to 4 million voxels a sample, 8 MB (choice).
MOST_VOXELS = 1 << 22


class PredictionsWriter(h5py.File):
    """Writes the samples of one run in order, to a temporary path; use it as a context manager.

    It needs all of ATTRIBUTES; made_by is a dict, and postprocess can be omitted for `none`.
    `offsets_mm` are those of the clicks for each structure; whole images have none. `num_samples`
    is how many masks the model samples per nodule; 0 for deterministic models.
    """

    def __init__(self, path, attributes: dict, *, sample_id, cube_vox, structures=(NODULE,),
                 offsets_mm=(0.0,), num_samples=0):  # fmt: skip
        attributes = {"postprocess": "none", **attributes}
        if sorted(attributes) != sorted(ATTRIBUTES):
            raise ValueError(f"attributes {sorted(attributes)} are not {sorted(ATTRIBUTES)}")
        super().__init__(path, "w", libver=("earliest", "v110"))
        self.attrs.update(schema=SCHEMA, schema_version=SCHEMA_VERSION)
        made_by = json.dumps(attributes["made_by"], sort_keys=True)
        self.attrs.update(attributes | {"made_by": made_by, "shape_vox": cube_vox})
        self["sample_id"] = np.array(sample_id, h5py.string_dtype("utf-8"))
        pairs = [(name, offset) for name in structures for offset in offsets_mm]
        self["structure"] = np.array([pair[0] for pair in pairs], h5py.string_dtype("utf-8"))
        self["offsets_mm"] = np.array([pair[1] for pair in pairs], np.float64)
        size, (*plane, width) = (len(sample_id), len(pairs)), cube_vox
        self.create_dataset("click_zyx_vox", (*size, 3), np.float64, fillvalue=np.nan)
        self.create_dataset("inside_crop", (*size, 6), np.int16)
        if len(pairs) * math.prod(cube_vox) <= MOST_VOXELS:
            self.make_arrays("probability", (*size, *cube_vox), np.float16)
        else:
            self.make_arrays("masks", (*size, *plane, -(-width // 8)), np.uint8)
        if num_samples:
            self.make_arrays("samples", (len(sample_id), num_samples, *cube_vox), np.uint8)

    def make_arrays(self, name: str, shape: tuple, dtype):
        """Create an empty dataset with one chunk per array (z, y, x)."""
        packed = {"compression": "gzip", "compression_opts": 1, "shuffle": True}
        self.create_dataset(name, shape, dtype, chunks=(1, 1, *shape[2:]), **packed)

    def put_samples(self, row: int, box, masks):
        """Store a nodule's sampled masks: bool (samples, z, y, x) for the model's input."""
        shape = self["samples"].shape[1:]
        self["samples"][row] = paste(masks, (0, *box[:3]), shape)

    def put(self, row: int, column: int, *, click, box, probability):
        """Store one sample (row) and outline (column); InputError unless it is a probability.

        `box`, (6,), is the model's input, and `probability`, (z, y, x), is for that box.
        """
        whose = f"the model's output for {self['sample_id'].asstr()[row]}"
        check_probability(probability, whose)
        share = np.where(probability < SMALLEST, 0, probability).astype(np.float16)
        shape = self.attrs["shape_vox"]
        if "masks" in self:
            least = np.broadcast_to(self.attrs["threshold"], len(self["structure"]))
            mask = paste(share >= least[column], box[:3], shape)
            self["masks"][row, column] = np.packbits(mask, axis=-1)
        else:
            self["probability"][row, column] = paste(share, box[:3], shape)
        self["click_zyx_vox"][row, column] = click
        self["inside_crop"][row, column] = box


def open_predictions(path):
    """Return one run's predictions, open for reading; see `open_hdf5`."""
    return open_hdf5(path, SCHEMA, SCHEMA_VERSION, made_by="predict_samples")


def check_probability(values, whose: str):
    """Raise an InputError unless all values are numbers from 0 to 1."""
    if not 0 <= values.min() <= values.max() <= 1:  # nan is neither
        raise InputError(
            f"{whose} is not a probability (nan or outside 0 to 1)",
            "numbers from 0 to 1 in every voxel",
            "train and predict the run again; its history.csv shows whether it diverged",
        )


class Predictions:
    """A run's file of predictions, read one sample at a time."""

    def __init__(self, path):
        self.path = str(path)
        with self.readable(), open_predictions(path) as file:
            self.attributes, self.arrays = dict(file.attrs), set(file)
            self.sample_id = file["sample_id"].asstr()[()].tolist()
            self.structure, self.offsets_mm = file["structure"].asstr()[()], file["offsets_mm"][()]
        self.row_of = {name: row for row, name in enumerate(self.sample_id)}
        self.run = {name: self.attributes[name] for name in RUN}
        self.experiment, self.fold, self.seed, self.part, self.data_kind = self.run.values()
        self.method = self.attributes["method"]
        self.thresholds = np.broadcast_to(self.attributes["threshold"], self.offsets_mm.shape)
        # One outline per structure: that of the click nearest to the centre.
        self.central = np.flatnonzero(self.offsets_mm == self.offsets_mm.min())
        # Of several structures, only the masks are shown.
        self.shows_probability = "probability" in self.arrays and len(self.central) == 1

    def readable(self):
        """Turn errors while reading the file into an InputError that names it."""
        return reading(self.path, "a complete file of predictions", AGAIN, (OSError, KeyError))

    def read(self, name: str, sample_id: str, outlines=ALL) -> np.ndarray:
        """Return a sample's part of a dataset."""
        with self.readable(), open_predictions(self.path) as file:
            return file[name][self.row_of[sample_id], outlines]

    def probability(self, sample_id: str, outlines=ALL) -> np.ndarray:
        """Return a sample's probabilities: float32 (outlines, z, y, x)."""
        values = self.read("probability", sample_id, outlines).astype(np.float32)
        check_probability(values, f"the prediction of {sample_id} in {self.path}")
        return values

    def masks(self, sample_id: str, outlines=ALL) -> np.ndarray:
        """Return a sample's masks: bool (outlines, z, y, x)."""
        if "masks" in self.arrays:
            packed, width = self.read("masks", sample_id, outlines), self.attributes["shape_vox"][2]
            return np.unpackbits(packed, axis=-1, count=width).astype(bool)
        return self.probability(sample_id, outlines) >= self.thresholds[outlines, None, None, None]

    def indices_in(self, samples) -> list:
        """Return each predicted sample's index in the shards.

        Predictions of another cohort, kind of data or grid are refused, as are duplicates.
        """
        foreign = [name for name in self.sample_id if name not in samples.index_of]
        num_twice = len(self.sample_id) - len(set(self.sample_id))
        if foreign or num_twice or self.data_kind != samples.data_kind:
            raise InputError(
                f"{self.path} contains {len(foreign)} samples that are in no shard and "
                f"{num_twice} twice ({self.data_kind} predictions, {samples.data_kind} shards)",
                "predictions of the same cohort and source",
                AGAIN,
            )
        shape = tuple(self.attributes["shape_vox"].tolist())
        if shape != samples.shape_vox:
            what = f"the predictions' samples are {shape}, but the shards' {samples.shape_vox}"
            raise InputError(what, "predictions on the shards' own grid", AGAIN)
        return [samples.index_of[name] for name in self.sample_id]


def read_outlines(paths, fold: int, names: list) -> np.ndarray:
    """Return a run's masks for samples of its held-out fold: uint8 (n, 1, z, y, x), first click.

    The predictions are of one experiment; if several have the same fold, the first one is used.
    """
    for run in map(Predictions, paths):
        if run.fold == fold and set(names) <= set(run.sample_id):
            return np.stack([run.masks(name, [0]) for name in names]).astype(np.uint8)
    raise InputError(
        f"none of the predictions {', '.join(map(str, paths))} contains the samples of fold {fold}",
        "predictions of a run with the same held-out fold and split",
        "make them with predict_samples",
    )
