"""Lay out sets for a classifier: classes to train on, and masks only to score its heat maps."""

import re
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd
from PIL import Image
from scipy import ndimage
from score_heat_maps import FIXED_POINT

_SIDE_PX = 112
_SMOOTHING_PX = 9
_SLICE_STEP = 3


class Diagnosed(NamedTuple):
    """A 2D image with its class."""

    case: str
    patient: str
    category: str
    image: Path | Image.Image
    masks: Sequence[Path]
    part: str
    """The name of the held-out set that it belongs to; empty for a training image."""


def busi_cases(images: Iterable[Path], held_out: set[Path]) -> Iterator[Diagnosed]:
    """Yield some of BUSI's images, which have no patient IDs."""
    for image in images:
        case = "".join(filter(str.isalnum, image.stem))
        masks = sorted(image.parent.glob(f"{image.stem}_mask*"))
        part = "BUSI" if image in held_out else ""
        yield Diagnosed(case, case, image.parent.name, image, masks, part)


def breast_cases(workbook: Path, folder: Path) -> Iterator[Diagnosed]:
    """Yield BrEaST's images with a lesion, all of which are held out."""
    lesions = pd.read_excel(workbook).query("Classification != 'normal'")
    for name, category in zip(lesions["Image_filename"], lesions["Classification"], strict=True):
        case = name.removesuffix(".png")
        masks = sorted(folder.glob(f"{case}_*.png"))
        yield Diagnosed(case, case, category, folder / name, masks, "BrEaST")


def lgg_cases(masks: Iterable[Path], unseen_hospitals: Sequence[str]) -> Iterator[Diagnosed]:
    """Yield every third FLAIR slice of LGG. It has a tumour if its mask isn't empty."""
    for mask in masks:
        hospital, number, position = re.findall(r"TCGA_(\w\w)_(\w{4})_\d+_(\d+)_mask", mask.name)[0]
        if int(position) % _SLICE_STEP == 0:
            patient = hospital + number
            flair = Image.open(mask.with_name(mask.name.replace("_mask", ""))).getchannel("G")
            category = "tumour" if np.array(Image.open(mask)).any() else "normal"
            part = "LGG" if hospital in unseen_hospitals else ""
            yield Diagnosed(f"{patient}-{position:0>2}", patient, category, flair, [mask], part)


def write_diagnosed(cases: Sequence[Diagnosed], out: Path) -> None:
    """Write the folders `training`, which has no mask, and `held_out`."""
    training = [case for case in cases if not case.part]
    has_patients = any(case.patient != case.case for case in training)
    for case in training:
        _write_image(case, out / "training" / ("images" if has_patients else case.category))
    if has_patients:
        labels = [(f"{case.case}.png", case.patient, case.category) for case in training]
        table = pd.DataFrame(labels, columns=["image", "patient", "class"])
        table.to_csv(out / "training/labels.csv", index=False)

    held_out = [case for case in cases if case.part]
    (out / "held_out/masks").mkdir(parents=True)
    for case in held_out:
        _write_image(case, out / "held_out/images")
        _union(case.masks).save(out / f"held_out/masks/{case.case}.png")
    rows = [(case.case, case.category, case.patient, case.part) for case in held_out]
    table = pd.DataFrame(rows, columns=["case", "class", "patient", "part"])
    table.to_csv(out / "held_out/classes.csv", index=False)
    np.savetxt(out / "held_out" / FIXED_POINT, _most_usual_place(training))


def _write_image(case: Diagnosed, folder: Path) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    path = folder / f"{case.case}.png"
    if isinstance(case.image, Path):
        path.write_bytes(case.image.read_bytes())
    else:
        case.image.save(path)


def _union(masks: Sequence[Path]) -> Image.Image:
    inside = np.any([np.array(Image.open(mask).convert("L")) > 127 for mask in masks], axis=0)
    return Image.fromarray(np.uint8(255) * inside)


def _most_usual_place(cases: Sequence[Diagnosed]) -> list[float]:
    resized = [np.array(_union(case.masks).resize((_SIDE_PX, _SIDE_PX))) for case in cases]
    frequencies = ndimage.uniform_filter(np.mean(resized, axis=0), _SMOOTHING_PX)
    place = np.unravel_index(frequencies.argmax(), frequencies.shape)
    return [(int(index) + 0.5) / _SIDE_PX for index in place]
