"""Make pylidc 0.2.3 work with current packages, without changing anything else.

pylidc needs `pkg_resources` when imported, `np.int` and `np.float` when computing, and
`SafeConfigParser` and `~/.pylidcrc` to find DICOM files. Here, its modules get their own view of
NumPy with those two names, the folder of DICOM files is an argument, and the substitute for
`pkg_resources` is removed after the import. The installed package, the home folder, NumPy and all
other modules stay unchanged. Quorum itself only reads pylidc's database; tests and benchmarks
compare with pylidc through `import_pylidc`.
"""

import contextlib
import importlib
import shutil
import sqlite3
import sys
import types
import warnings
from pathlib import Path

import numpy
from made_once import made_once
from scipy import ndimage

from quorum.data.datasets.lidc.pylidc_database import database_path

MODULES = ("Annotation", "Contour", "Scan", "annotation_distance_metrics", "utils")
DICOM_FOLDER = {"path": None}


class NumpyWithOldNames(types.ModuleType):
    """NumPy as pylidc expects it: with `int` and `float`, otherwise unchanged."""

    int = int
    float = float

    def __getattr__(self, name):
        return getattr(numpy, name)


def import_pylidc(dicom_folder=None):
    """Return a working pylidc 0.2.3.

    Args:
        dicom_folder: The folder with `LIDC-IDRI-<number>/`; None keeps the previous one.
            `~/.pylidcrc` is neither read nor created.
    """
    if dicom_folder is not None:
        DICOM_FOLDER["path"] = str(dicom_folder)
    with warnings.catch_warnings(), _supplied_modules():
        warnings.simplefilter("ignore")
        pylidc = importlib.import_module("pylidc")
        importlib.import_module("pylidc.utils")
    old_numpy = NumpyWithOldNames("numpy")
    for name in MODULES:
        module = sys.modules[f"pylidc.{name}"]
        if not isinstance(module.np, NumpyWithOldNames):
            module.np = old_numpy
    sys.modules["pylidc.Scan"]._get_dicom_file_path_from_config_file = _dicom_path
    return pylidc


def _indexed_database() -> Path:
    """Return a copy of pylidc's database with indexes. Without them, each query reads a table."""

    def copy(folder: Path):
        path = shutil.copyfile(database_path(), folder / "pylidc.sqlite")
        with contextlib.closing(sqlite3.connect(path)) as database:
            database.execute("CREATE INDEX contours_of_annotation ON contours (annotation_id)")
            database.execute("CREATE INDEX zvals_of_scan ON zvals (scan_id)")

    return made_once("pylidc", copy) / "pylidc.sqlite"


def _dicom_path() -> str:
    """Return the folder of DICOM files given to `import_pylidc`."""
    return DICOM_FOLDER["path"]


@contextlib.contextmanager
def _supplied_modules():
    """Substitute modules that pylidc imports but that may be missing, then remove them."""
    resources = types.ModuleType("pkg_resources")
    resources.resource_filename = lambda _package, _name: str(_indexed_database())
    morphology = types.ModuleType("scipy.ndimage.morphology")
    morphology.distance_transform_edt = ndimage.distance_transform_edt
    supplied = {resources.__name__: resources, morphology.__name__: morphology}
    supplied = {name: module for name, module in supplied.items() if name not in sys.modules}
    sys.modules.update(supplied)
    try:
        yield
    finally:
        for name, module in supplied.items():
            if sys.modules.get(name) is module:
                del sys.modules[name]
