"""The file of the rule extract_features, in HDF5. It has no version: a run writes it again.

sample_id     text     (n,)
pooled        float32  (n, feature)                   the statistics of each whole image
num_windows   int64    (n,)                           how many of the rows below each sample has
patches       float16  (window, slab, y, x, feature)  only for a probe with a lesion map
slab_weights  float32  (window, slab)                 0 for a slab that only repeats another
field         bool     (window, slab, y, x)           false in the frame around the scanned field
"""

import contextlib
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

import h5py
import numpy as np
import torch
from torch import Tensor

from quorum.core.arrays import FloatArray
from quorum.core.errors import reading
from quorum.core.files import atomic_file
from quorum.data.samples.shards import SampleSet
from quorum.learning.networks.dinov2_probe.lesion_head import relative_to_field
from quorum.learning.networks.dinov2_probe.model import LesionProbe

FEATURES = "pooled_features"
"""The samples' column with what the network takes in place of an image: (n, feature, 1, 1, 1)."""


class WindowPatches(NamedTuple):
    """The patches of the windows that cover one image, as `LesionHead` takes them."""

    values: Tensor
    """(window, feature, slab, y, x)."""
    slab_weights: Tensor
    """(window, 1, slab, 1, 1)."""
    field: Tensor
    """(window, 1, slab, y, x)."""

    def rows(self) -> FloatArray:
        """Return the patches that count: (patch, feature)."""
        values = relative_to_field(self.values, self.field)
        return values.movedim(1, -1)[(self.slab_weights * self.field)[:, 0] > 0].numpy()


class SampleFeatures(NamedTuple):
    """What is stored of one sample."""

    sample_id: str
    pooled: Tensor
    """(feature, 1, 1, 1)."""
    patches: WindowPatches | None


class FeatureFile:
    """An open file of features; see `open_features`."""

    def __init__(self, file: h5py.File) -> None:
        self._file = file
        self._row_of = {name: row for row, name in enumerate(file["sample_id"].asstr()[()])}
        self._first_windows = np.append(0, file["num_windows"][()].cumsum())

    def pooled(self, sample_ids: Iterable[str]) -> FloatArray:
        """Return some samples' statistics: (n, feature, 1, 1, 1)."""
        values: FloatArray = self._file["pooled"][()][[self._row_of[name] for name in sample_ids]]
        return values[..., None, None, None]

    def patches(self, sample_id: str) -> WindowPatches:
        """Return a sample's patches in float32."""
        row = self._row_of[sample_id]
        windows = slice(*self._first_windows[row : row + 2])
        values = torch.from_numpy(self._file["patches"][windows]).float()
        weights = torch.from_numpy(self._file["slab_weights"][windows])
        field = torch.from_numpy(self._file["field"][windows]).float()
        return WindowPatches(values.movedim(-1, 1), weights[:, None, :, None, None], field[:, None])


@contextlib.contextmanager
def open_features(path: Path) -> Iterator[FeatureFile]:
    """Open a file for reading.

    Raises:
        InputError: If it is damaged, or lacks a sample that is asked for.
    """
    with (
        reading(
            path,
            "a file with the features that a pretrained network computed for every image",
            "compute them again, by running Snakemake with --forcerun extract_features",
            (OSError, KeyError),
        ),
        h5py.File(path, "r") as file,
    ):
        yield FeatureFile(file)


def write_features(features: Iterable[SampleFeatures], path: Path) -> None:
    """Write features one sample at a time, since the patches of all may not fit into memory."""
    sample_ids, num_windows = [], []
    with atomic_file(path) as temporary, h5py.File(temporary, "w") as file:
        for sample_id, pooled, patches in features:
            sample_ids.append(sample_id)
            num_windows.append(len(patches.values) if patches else 0)
            _append(file, "pooled", pooled.reshape(1, -1))
            if patches:
                _append(file, "patches", patches.values.movedim(1, -1).half())
                _append(file, "slab_weights", patches.slab_weights.flatten(1))
                _append(file, "field", patches.field[:, 0].bool())
        file["sample_id"] = np.array(sample_ids, h5py.string_dtype("utf-8"))
        file["num_windows"] = num_windows


def add_features(samples: SampleSet, path: Path | None) -> None:
    """Add the images' statistics to the samples as the column `FEATURES`, if a file is given."""
    if path:
        with open_features(path) as file:
            samples.columns[FEATURES] = file.pooled(samples.sample_id)


@torch.no_grad()
def add_features_for(
    network: torch.nn.Module, samples: SampleSet, indices: Iterable[int], path: Path
) -> None:
    """Do `add_features`, so that a trained network on the CPU can predict some of the samples."""
    add_features(samples, path)
    if not isinstance(network, LesionProbe):
        return
    logits = np.zeros((len(samples), network.head.out_channels, 1, 1, 1), np.float32)
    with open_features(path) as file:
        for index in indices:
            # An image with several windows isn't predicted from this column.
            first_window = network.lesions(*file.patches(samples.sample_id[index]))[0]
            logits[index, :, 0, 0, 0] = first_window
    samples.columns[FEATURES] = np.hstack([samples.columns[FEATURES], logits])


def _append(file: h5py.File, name: str, rows: Tensor) -> None:
    values = rows.numpy(force=True)
    shape = values.shape[1:]
    if name not in file:
        file.create_dataset(
            name, (0, *shape), values.dtype, maxshape=(None, *shape), chunks=(1, *shape)
        )
    dataset = file[name]
    dataset.resize(len(dataset) + len(values), axis=0)
    dataset[-len(values) :] = values
