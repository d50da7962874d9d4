"""Explanation files: one run's activation maps on the stored cubes' grid, in HDF5.

Attributes: schema `quorum-explanations`, schema_version, experiment, fold, seed, data_kind, methods
(in the maps' order), made_by (JSON).

    sample_id  text     (n,)
    map        float16  (n, methods, z, y, x)  of the trained network, 0 to 1: divided by its
                                               maximum; 0 outside the crop
    random     float16  (n, methods, z, y, x)  the same for randomly initialised weights
"""

import json

import h5py
import numpy as np

from quorum.core.hdf5 import open_hdf5

SCHEMA, SCHEMA_VERSION = "quorum-explanations", 1
WORDS = {
    "grad_cam": "Grad-CAM",
    "cam": "class activation map",
    "occlusion": "occlusion",
    "prototypes": "prototypes",
}
# The tests of map_tests.py, and whether higher is better.
TESTS = {"pointing": 1, "precision": 1, "localisation_error": -1, "deletion": -1, "insertion": 1}


def write_explanations(path, attributes: dict, *, sample_id, found: dict):
    """Write a run's attributes and its maps, `map` and `random`, to a temporary path."""
    with h5py.File(path, "w", libver=("earliest", "v110")) as file:
        file.attrs.update(schema=SCHEMA, schema_version=SCHEMA_VERSION)
        for name, value in attributes.items():
            file.attrs[name] = json.dumps(value) if name in ("methods", "made_by") else value
        file["sample_id"] = np.array(sample_id, h5py.string_dtype("utf-8"))
        for name, values in found.items():
            packed = {"chunks": (1, 1, *values.shape[2:]), "compression": "gzip", "shuffle": True}
            file.create_dataset(name, data=np.float16(values), **(packed if values.size else {}))


class Explanations:
    """A run's file of maps, read nodule by nodule."""

    def __init__(self, path):
        self.path = path
        with self.open() as file:
            self.experiment, self.data_kind = file.attrs["experiment"], file.attrs["data_kind"]
            self.fold, self.seed = int(file.attrs["fold"]), int(file.attrs["seed"])
            self.methods = json.loads(file.attrs["methods"])
            self.sample_id = file["sample_id"].asstr()[()].tolist()

    def open(self):
        """Return the file, opened for reading; see `open_hdf5`."""
        return open_hdf5(self.path, SCHEMA, SCHEMA_VERSION, made_by="explain_predictions")

    def of_nodule(self, sample_id: str) -> list:
        """Return a nodule's maps, pairs of label and float32 (z, y, x); empty for other nodules."""
        if sample_id not in self.sample_id:
            return []
        row, pairs = self.sample_id.index(sample_id), []
        with self.open() as file:
            for column, method in enumerate(self.methods):
                for name, suffix in (("map", ""), ("random", ", randomised weights")):
                    label = f"{WORDS[method]}, {self.experiment}{suffix}"
                    pairs.append((label, file[name][row, column].astype(np.float32)))
        return pairs
