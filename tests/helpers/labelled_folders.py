"""Small folders with a known truth, written by other programs than Quorum. All are synthetic."""

import json
import re
from pathlib import Path

import nibabel
import nrrd
import numpy as np
import pytest
from PIL import Image

from quorum.cases.reading import read_masks
from quorum.cases.settings import FolderSettings, UnclearRolesError
from quorum.core.errors import InputError
from quorum.data.datasets.folder.samples import read_case
from quorum.folders.description import describe_folder
from quorum.images.scans import ScanIndex

SHAPE = (8, 36, 40)


def box(z: slice, y: slice, x: slice) -> np.ndarray:
    mask = np.zeros(SHAPE, bool)
    mask[z, y, x] = True
    return mask


ORGAN = box(*np.s_[1:6, 4:20, 3:17])
CORE = box(*np.s_[2:4, 8:12, 6:11])
"""Inside the organ."""
LESION = box(*np.s_[3:6, 22:28, 24:31])
"""Next to the organ."""
LABELS = (ORGAN + 2 * LESION).astype(np.uint8)
SLICE = 3
"""All three show in it."""


def ct(seed: int) -> np.ndarray:
    """Return HU (z, y, x): the organ and the lesion in noisy air."""
    noise = np.random.default_rng(seed).normal(0, 20, SHAPE)
    return (np.select([ORGAN, LESION], [150, -80], -900) + noise).astype(np.int16)


def photo(seed: int) -> np.ndarray:
    """Return `SLICE` of `ct` in 8 bits."""
    return ((ct(seed)[SLICE] + 1020) / 5).astype(np.uint8)


def made(path: Path) -> Path:
    """Return a file's path, once its folder exists."""
    path.parent.mkdir(parents=True, exist_ok=True)
    return path


def save(path: Path, array: np.ndarray, spacing_mm=1.0, origin_mm=0.0) -> None:
    """Write a NIfTI file (.., z, y, x) with the axes of LPS, or a picture."""
    array = array.astype(np.uint8) if array.dtype == bool else array
    if ".nii" not in path.name:
        Image.fromarray(array).save(made(path))
        return
    affine = np.diag([spacing_mm] * 3 + [1.0])
    affine[:3, 3] = origin_mm
    affine[:2] *= -1
    nibabel.save(nibabel.Nifti1Image(array.T, affine, dtype=array.dtype), made(path))


def save_pairs(root: Path, masks, image=ct, suffix=".nii.gz") -> None:
    """Write `images` and `masks`, with the cases c0, c1 and so on."""
    for number, mask in enumerate(masks):
        save(root / f"images/c{number}{suffix}", image(number))
        save(root / f"masks/c{number}{suffix}", mask)


def save_labelled(root: Path, columns, image=photo) -> None:
    """Write the images c0, c1 and so on, and labels.csv with the cells of each column."""
    lines = [",".join(["image", *columns])]
    for number, cells in enumerate(zip(*columns.values(), strict=True)):
        save(root / f"images/c{number}.png", image(number))
        lines.append(",".join([f"images/c{number}.png", *cells]))
    (root / "labels.csv").write_text("\n".join(lines))


def save_segments(path: Path, layers, segments, origin=(0, 0, 0), axes=None) -> None:
    """Write layers (z, y, x) as 3D Slicer does. `segments` has each name's layer and label."""
    axes = np.eye(3) if axes is None else axes
    array = np.stack([layer.T for layer in layers]).astype(np.uint8)
    header = {"space": "left-posterior-superior", "space origin": origin, "space directions": axes}
    if len(layers) > 1:
        header["space directions"] = np.vstack([[np.nan] * 3, axes])
        header["kinds"] = ["list", "domain", "domain", "domain"]
    for index, (name, (layer, label)) in enumerate(segments.items()):
        fields = {"Name": name, "Layer": layer, "LabelValue": label}
        header |= {f"Segment{index}_{key}": str(value) for key, value in fields.items()}
    nrrd.write(str(made(path)), array if len(layers) > 1 else array[0], header)


def declare(root: Path, labels, channels=("CT",), **more) -> None:
    """Write nnU-Net's dataset.json."""
    content = {"channel_names": dict(enumerate(channels)), "labels": {"background": 0} | labels}
    made(root / "dataset.json").write_text(json.dumps(content | more))


def describe(root: Path, needs_images=True, **settings):
    """Describe a folder in which every case must be usable."""
    description = describe_folder(root, FolderSettings(**settings), needs_images=needs_images)
    assert not description.excluded, description.excluded[0].dropped
    return description


def follow_advice(root: Path, question: str, choice=0) -> None:
    """Check that a folder is refused, and write the line that the message offers."""
    with pytest.raises(InputError, match=question) as error:
        describe_folder(root)
    (root / "quorum.yaml").write_text(re.findall("`(.*?)`", error.value.fix)[choice])


def offers_for(root: Path, reason="unclear", needs_images=True) -> list[str]:
    """Check that a folder's roles are unclear, and return the blocks of lines that are offered."""
    with pytest.raises(UnclearRolesError, match=reason) as error:
        describe_folder(root, needs_images=needs_images)
    return [block for block in str(error.value).split("\n\n") if block.startswith("#")]


def paste_offer(root: Path, reason="unclear", choice=0, needs_images=True) -> None:
    """Write one of the `offers_for` a folder into its quorum.yaml."""
    (root / "quorum.yaml").write_text(offers_for(root, reason, needs_images)[choice])


def samples_in(root: Path, **settings):
    """Return the samples of all cases, on their own grids."""
    return [read_case(case, root, ScanIndex()) for case in describe(root, **settings).cases]


def sizes_in(root: Path, **settings) -> list[dict[str, int]]:
    """Return the `sizes_of` a folder in which every case must be usable."""
    return sizes_of(describe(root, **settings))


def sizes_of(description) -> list[dict[str, int]]:
    """Return the voxels of each case's drawn structures, summed over the readers."""
    return [
        {
            name: sum(mask.num_voxels for mask in drawn.values())
            for name, drawn in read_masks(case, description.root).by_structure.items()
            if drawn
        }
        for case in description.cases
    ]
