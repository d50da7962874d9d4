"""BUSI: breast ultrasound images, normal or with an outlined benign or malignant tumour."""

import re
from pathlib import Path

import numpy as np
import pandas as pd
from scipy import ndimage

from quorum.core.errors import Dropped, InputError
from quorum.images.image_files import read_image
from quorum.samples.from_files import usable
from quorum.samples.sample import TEXT, Field, Sample

SOURCE = (
    "Al-Dhabyani et al. 2020, Data in Brief 28, 104863, doi 10.1016/j.dib.2019.104863; CC BY 4.0"
)
KEYS = {"hides_marks": True}
CLASSES = ("normal", "benign", "malignant")
FIELDS = [Field("class", TEXT, meaning=", ".join(CLASSES))]
# ASSUME: only overlaid marks change by this many grey levels from one pixel to the next; gaps in
# letters and callipers are smaller than twice MARK_PX.
HARD_EDGE, MARK_PX = 120, 5


def list_samples(source: dict, tables=None) -> pd.DataFrame:
    """Return one row per image."""
    # ASSUME: each image is from another patient, because the collection has no patient ids.
    root = Path(source["root"])
    found = [path for name in CLASSES for path in sorted(root.rglob(f"{name}/*.png"))]
    paths = [path for path in found if "_mask" not in path.stem]
    if not paths:
        raise InputError(
            f"{root} has no images of BUSI",
            f"the folders {', '.join(CLASSES)} with benign (1).png, benign (1)_mask.png, and so on",
            "set source.root to the folder of the unpacked Dataset_BUSI.zip",
        )
    names = [re.sub(r"\W+", "_", path.stem).strip("_") for path in paths]
    classes = [path.parent.name for path in paths]
    ids = {"sample_id": names, "patient_id": names}
    return pd.DataFrame({**ids, "class": classes, "path": list(map(str, paths))})


def read_sample(source: dict, row: dict, images=None) -> Sample:
    """Return a greyscale image with all its tumours as one outline."""
    path = Path(row["path"])
    image = usable(read_image, path)[0][:1]
    readers = np.zeros(image.shape, np.uint8)
    masks = sorted(path.parent.glob(f"{path.stem}_mask*.png"))
    for name in masks:
        mask = usable(read_image, name)[0][:1]
        if mask.shape != image.shape:
            raise Dropped("other size", f"{name} is {mask.shape[2:]} pixels, unlike its image")
        readers |= mask > 0
    image = hide_marks(image) if source["hides_marks"] else image
    ids = row["sample_id"], row["patient_id"]
    return Sample(*ids, image, readers, len(masks[:1]), labels={"class": row["class"]})


def hide_marks(image: np.ndarray) -> np.ndarray:
    """Return an image (1, 1, y, x) without the callipers and letters drawn on it.

    Suspicious findings are measured more often, so a network would learn the marks instead of the
    tumour. Marks are replaced by the mirrored tissue next to them, which leaves no smooth patch.
    """
    plane = image[0, 0].astype(int)
    edges = ndimage.maximum_filter(plane, 3) - ndimage.minimum_filter(plane, 3) > HARD_EDGE
    marked = ndimage.binary_closing(np.pad(edges, MARK_PX), iterations=MARK_PX)
    marked = ndimage.binary_dilation(marked, iterations=2)[MARK_PX:-MARK_PX, MARK_PX:-MARK_PX]
    _, beside = ndimage.distance_transform_edt(marked, return_indices=True)
    mirrored = 2 * beside - np.indices(plane.shape)
    y, x = (np.clip(axis, 0, side - 1) for axis, side in zip(mirrored, plane.shape, strict=True))
    return image[:, :, y, x]
