"""Convert images to an nnU-Net data set, and run nnU-Net in its own environment."""

import ctypes
import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import numpy as np

from quorum.core.command import progress
from quorum.core.errors import InputError
from quorum.images.image_files import write_volume

DATASET, DATASET_NAME = 501, "Dataset501_Samples"
SUFFIX = ".nii.gz"
LOOK_S = 60  # timeout for starting Python
PR_SET_PDEATHSIG = 1  # prctl(2): signal for a process when its parent dies
JOB = Path(__file__).resolve().parent / "nnunet_job.py"
# nnU-Net's own normalisations, by the images' channel names.
CT, COLOUR, OTHER = "CT", "rgb_to_0_1", "zscore"
# In nnU-Net, 2D images are volumes of one slice, with this spacing.
FLAT_MM = 999.0
_CHOOSE_DEVICE = """
import logging, sys
sys.path.insert(0, sys.argv[1])
from quorum.core.errors import InputError
from quorum.training.devices import choose_device
logging.basicConfig(level=logging.INFO, format="%(message)s")
try:
    print(choose_device().type)
except InputError as error:
    sys.exit(f"error: {error}")
"""


def joint_labels(codes: set, structures: list) -> tuple:
    """Return nnU-Net's label of each combination of structures, and its description of them.

    A combination is a number with a bit per structure. If no structures overlap, each has a label.
    Otherwise, each combination has one, and a structure is a region of several labels.
    """
    codes = sorted({1 << k for k in range(len(structures))} | codes - {0}, key=lambda code: (
        code.bit_count(), code))  # fmt: skip
    values = {0: 0} | {code: value for value, code in enumerate(codes, 1)}
    regions = {
        name: [value for code, value in values.items() if code >> k & 1]
        for k, name in enumerate(structures)
    }
    about = {"labels": {"background": 0, **regions, "ignore": len(values)}}
    if len(codes) > len(structures):
        return values, about | {"regions_class_order": list(range(1, len(structures) + 1))}
    about["labels"] |= {name: own[0] for name, own in regions.items()}
    return values, about


def code_map(masks) -> np.ndarray:
    """Return each voxel's combination of structures: int64 (z, y, x) from bool (structure, ..)."""
    return sum(mask.astype(np.int64) << k for k, mask in enumerate(masks))


def write_dataset(folder: Path, inputs, indices):
    """Write the samples' images and consensus masks as nnU-Net raw data below `folder`.

    `inputs` are from `quorum.baselines.nnunet_inputs`. Voxels without data are ignored.
    """
    images, labels = (folder / "raw" / DATASET_NAME / name for name in ("imagesTr", "labelsTr"))
    for place in (images, labels):
        place.mkdir(parents=True, exist_ok=True)
    codes = {int(code) for k in indices for code in np.unique(code_map(inputs.masks(k)))}
    values, about = joint_labels(codes, inputs.structures)
    for k in progress(indices, "samples for nnU-Net"):
        name, (picture, masks, coverage) = str(inputs.samples.sample_id[k]), inputs.example(k)
        for channel, image in enumerate(picture.image):
            write_volume(images / f"{name}_{channel:04d}{SUFFIX}", image, picture.geometry)
        found, where = np.unique(code_map(masks), return_inverse=True)
        label = np.array([values[code] for code in found.tolist()], np.uint8)[where]
        label = np.where(coverage, label.reshape(coverage.shape), np.uint8(len(values)))
        write_volume(labels / f"{name}{SUFFIX}", label, picture.geometry)
    kind = CT if inputs.samples.attributes["image_unit"] == "HU" else OTHER
    kind = COLOUR if picture.image.dtype == np.uint8 else kind
    channels = {str(channel): kind for channel in range(len(picture.image))}
    about |= {"channel_names": channels, "numTraining": len(indices), "file_ending": SUFFIX}
    (images.parent / "dataset.json").write_text(json.dumps(about, indent=1))


def check_environment(python):
    """Raise an InputError unless this Python exists and has nnunetv2."""
    expected, fix = "an environment with nnunetv2", "run: make env-nnunet"
    if not Path(python).is_file():
        raise InputError(f"nnU-Net's Python {python} doesn't exist", expected, fix)
    look = "import importlib.util, sys; sys.exit(importlib.util.find_spec('nnunetv2') is None)"
    try:
        code = subprocess.run([python, "-c", look], timeout=LOOK_S).returncode
    except (OSError, subprocess.TimeoutExpired) as error:
        code = error
    if code:
        raise InputError(f"the Python {python} has no nnU-Net", expected, fix)


def choose_nnunet_device(python: str | Path) -> str:
    """Return the device for nnU-Net, `cpu` or `cuda`, and log it.

    Its environment has its own build of torch, so the choice is made there.

    Raises:
        InputError: If the job asks for a GPU that this build can't use, or torch doesn't start.
    """
    package_folder = Path(__file__).resolve().parents[2]
    argv = [python, "-c", _CHOOSE_DEVICE, package_folder]
    result = subprocess.run(argv, stdout=subprocess.PIPE, text=True, check=False)
    if result.returncode:
        raise InputError(
            f"nnU-Net's Python {python} has no device to train on",
            "a build of torch that works on this machine",
            "follow the error above, in that environment",
        )
    return result.stdout.strip()


def die_with_parent():
    """Have the kernel end this process when its parent is killed (Linux's prctl)."""
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


def run_job(folder: Path, python, pictures, options: dict) -> tuple:
    """Let nnU-Net plan, train and predict the images in a folder of `write_dataset`.

    `python` is that of its environment, `pictures` are from `quorum.baselines.nnunet_inputs`. The
    options are split (train and val, lists of sample_id), epochs (0 for nnU-Net's own schedule),
    iterations_per_epoch, batch_size and memory_gb (for a reduced budget), threads, mirrors,
    device.

    Returns each picture's probability, float16 (structure, z, y, x), read one at a time, and a dict
    of num_parameters and the plan: spacing_mm, patch_vox, batch_size.
    """
    names = ("raw", "preprocessed", "results", "pictures", "answers")
    places = {name: folder / name for name in names}
    for place in places.values():
        place.mkdir(parents=True, exist_ok=True)
    job = {**options, **{name: str(places[name]) for name in names[2:]}, "dataset": DATASET}
    job |= {"preprocessed": str(places["preprocessed"] / DATASET_NAME), "spacings_mm": []}
    for number, picture in enumerate(pictures):
        np.save(places["pictures"] / f"{number}.npy", picture.image)
        job["spacings_mm"].append(list(picture.geometry.spacing_mm))
    Path(folder, "job.json").write_text(json.dumps(job))
    environment = {**os.environ, "nnUNet_n_proc_DA": "1", "nnUNet_compile": "false"}
    environment["PYTHONUNBUFFERED"] = "1"  # so that a killed job's log is complete
    environment |= {f"nnUNet_{name}": str(places[name]) for name in names[:3]}
    words = [python, JOB, folder / "job.json"]
    # Otherwise it would keep training for days after the job that started it was killed.
    code = subprocess.run(words, env=environment, preexec_fn=die_with_parent).returncode
    if code:
        raise InputError(
            f"nnU-Net exited with status {code}",
            "a successful training",
            "read its last lines above; the next run resumes from its last epoch",
        )
    notes = json.loads((places["answers"] / "notes.json").read_text())
    files = (places["answers"] / f"{number}.npy" for number in range(len(job["spacings_mm"])))
    return map(np.load, files), notes
