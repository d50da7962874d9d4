"""Explanation files: one run's heat maps on the stored cubes' grid, in HDF5.

The file's attributes are `schema` (quorum-explanations), `schema_version` and those of
`ExplanationAttributes`.

    sample_id  text     (n,)
    map        float16  (n, methods, z, y, x)  of the trained network, 0 to 1: divided by its
                                               maximum; 0 outside the crop
    random     float16  (n, methods, z, y, x)  the same for randomly initialised weights
"""

import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import TypedDict

import h5py
import numpy as np

from quorum.core.arrays import FloatArray
from quorum.core.formats import EXPLANATIONS_FORMAT
from quorum.core.hdf5 import open_hdf5

METHOD_LABELS = {
    "grad_cam": "Grad-CAM",
    "cam": "class activation map",
    "occlusion": "occlusion",
    "intrinsic": "the network’s own map",
}
"""What reports call each method."""

TEST_SIGNS = {
    "pointing": 1,
    "precision": 1,
    "localisation_error": -1,
    "deletion": -1,
    "insertion": 1,
}
"""The tests of `map_tests`: 1 if a higher value is better, -1 if a lower one."""


class ExplanationAttributes(TypedDict):
    """What a file says of the run that it explains."""

    experiment: str
    fold: int
    seed: int
    data_kind: str
    methods: Sequence[str]
    """In the order of the maps; stored as JSON."""
    made_by: Mapping[str, object]
    """The step's provenance; stored as JSON."""


def write_explanations(
    path: str | Path,
    attributes: ExplanationAttributes,
    *,
    sample_id: Sequence[str],
    trained: FloatArray,
    randomised: FloatArray,
) -> None:
    """Write a run's maps, each (n, methods, z, y, x). Call it inside `atomic_file`."""
    with h5py.File(path, "w", libver=("earliest", "v110")) as file:
        file.attrs.update(EXPLANATIONS_FORMAT.header)
        for name, value in attributes.items():
            file.attrs[name] = json.dumps(value) if name in ("methods", "made_by") else value
        file["sample_id"] = np.array(sample_id, h5py.string_dtype("utf-8"))
        _write_maps(file, "map", trained)
        _write_maps(file, "random", randomised)


class Explanations:
    """A run's file of heat maps, read one sample at a time.

    Raises:
        InputError: If it is damaged, or another kind of file.
    """

    def __init__(self, path: str | Path) -> None:
        self.path = path
        with self._open() as file:
            self.experiment = str(file.attrs["experiment"])
            self.fold = int(file.attrs["fold"])
            self.seed = int(file.attrs["seed"])
            self.data_kind = str(file.attrs["data_kind"])
            self.methods: list[str] = json.loads(file.attrs["methods"])
            self.sample_id: list[str] = file["sample_id"].asstr()[()].tolist()

    def rename(self, new_name: Callable[[str], str]) -> None:
        """Call the samples by other names. The file doesn't change."""
        self.sample_id = list(map(new_name, self.sample_id))

    def of_sample(
        self, sample_id: str, size_vox: Iterable[int | None] = (None, None, None), title: str = ""
    ) -> list[tuple[str, FloatArray]]:
        """Return a sample's maps, float32 (z, y, x), with their labels; none for other samples.

        A sample that is smaller than others needs its `size_vox`. The labels name the model by
        `title`, or else by its experiment.
        """
        box = tuple(map(slice, size_vox))
        if sample_id not in self.sample_id:
            return []
        row = self.sample_id.index(sample_id)
        labelled_maps = []
        with self._open() as file:
            for column, method in enumerate(self.methods):
                label = f"{METHOD_LABELS[method]}, {title or self.experiment}"
                trained = file["map"][row, column, *box].astype(np.float32)
                randomised = file["random"][row, column, *box].astype(np.float32)
                labelled_maps += [(label, trained), (f"{label}, randomised weights", randomised)]
        return labelled_maps

    def _open(self) -> h5py.File:
        return open_hdf5(self.path, EXPLANATIONS_FORMAT, made_by="explain_predictions")


def _write_maps(file: h5py.File, name: str, maps: FloatArray) -> None:
    """Store maps (nodule, method, z, y, x) as float16, each compressed on its own."""
    stored = maps.astype(np.float16)
    if stored.size:
        chunks = (1, 1, *stored.shape[2:])
        file.create_dataset(name, data=stored, chunks=chunks, compression="gzip", shuffle=True)
    else:
        # An empty dataset can't have chunks.
        file.create_dataset(name, data=stored)
