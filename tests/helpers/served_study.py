"""A study of three tiny scans on a local server, which counts its requests."""

import contextlib
from pathlib import Path

import numpy as np
import yaml
from dicom_factory import COLUMNS, ROWS, write_series
from faulty_proxy import proxy
from image_folders import make_seg
from public_collections import public_collection
from workflow_copy import change, failed_logs, quorum

RESULTS = Path("results/studies/served")
MODEL = "train_model/unet/fold3_seed0/model.pt"
_STUDY = {
    "source": {"kind": "collection", "collection": "rider_lung_ct", "structures": {"spot": "."}},
    "plan_shards": {"num_shards": 1},
    "make_samples": {"spacing_mm": [1, 1, 1], "shape_vox": None},
    "split_patients": {"test_fraction": 0.0, "num_folds": 3},
    "train_model": {
        "network": {"name": "compact_unet", "channels": [2, 4]},
        "crop_vox": [8, 16, 16],
        "batch_size": 2,
        "max_steps": 2,
        "schedule": {"warmup_steps": 1},
    },
    "experiments": ["unet"],
}


@contextlib.contextmanager
def served_study(project: Path, folder: Path):
    """Write the project's served.yaml, and yield the proxy whose `log` has the requests."""
    change(project / "config/datasets.yaml", {"rider_lung_ct": {"modality": ["CT", "SEG"]}})
    for number in range(3):
        _write_patient(folder, number)
    with (
        public_collection(folder, "rider_lung_ct") as source,
        proxy(source["endpoint"]) as (server, endpoint),
    ):
        (project / "served.yaml").write_text(yaml.safe_dump(_STUDY))
        change(project / "served.yaml", {"source": source | {"endpoint": endpoint}})
        yield server


def run_served(project: Path, *flags: str, results: Path = RESULTS, target: str = MODEL) -> str:
    """Make an output of the study, and return what was printed."""
    target = target if target == "samples" else str(results / target)
    study = ("--cores", "1", "--configfile", "served.yaml")
    folders = ("--config", f"pathvars={{results: {results}}}")
    result = quorum(project, "train", target, *study, *folders, *flags)
    assert result.returncode == 0, result.stdout + failed_logs(project)
    return result.stdout


def _write_patient(folder: Path, number: int) -> None:
    uid = f"1.2.826.6.{number + 1}"
    study = {"StudyInstanceUID": f"{uid}.1"}
    tags = {"PatientID": f"P{number}", "FrameOfReferenceUID": "1.2.4", "SeriesInstanceUID": uid}
    z_mm = [float(z) for z in range(8 + number)]
    paths = write_series(folder / uid, z_mm, **tags, **study)
    mask = np.zeros((len(z_mm), ROWS, COLUMNS), np.uint8)
    mask[2:6, 10:20, 5 + number : 15] = 1
    masks = folder / f"{uid}.9"
    masks.mkdir()
    make_seg(paths, mask, masks.name, **study).save_as(masks / "a.dcm", enforce_file_format=True)
