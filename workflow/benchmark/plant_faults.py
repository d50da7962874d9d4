"""Copy a set of lay_out.py into one folder to train on, and spoil some of its masks.

`planted.csv`, beside that folder, says which case has which fault.
"""

import argparse
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

import nibabel
import numpy as np
import pandas as pd
import yaml
from PIL import Image
from scipy import ndimage
from skimage.transform import resize

from quorum.core.arrays import Array

HERE = Path(__file__).resolve().parent
# A fault is gross if it leaves some structure no more than this Dice with the true mask. The mirror
# image of a polyp in the centre isn't, so that fault goes to the next case.
MAX_GROSS_DICE = 2 / 3
KIDNEYS = (2, 3)

type Spoiler = Callable[[Array, np.random.Generator], Array]


def main() -> None:
    """Lay out the run of wrong_labels.yaml that the command line names."""
    runs = yaml.safe_load((HERE / "wrong_labels.yaml").read_text(encoding="utf-8"))
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=runs)
    parser.add_argument("data", type=Path, help="the output of lay_out.py")
    parser.add_argument("out", type=Path)
    options = parser.parse_args()
    entry = runs[options.name]

    masks = _copy_cases(options.data, options.out / "data", entry.get("num_cases"))
    rng = np.random.default_rng(0)
    unspoiled = (masks[index] for index in rng.permutation(len(masks)))
    rows = [
        {"case": _case_of(path), "fault": fault}
        for fault, count in entry["faults"].items()
        for _ in range(count)
        for path in _plant(fault, unspoiled, rng)
    ]
    pd.DataFrame(rows, columns=["case", "fault"]).to_csv(options.out / "planted.csv", index=False)


def _copy_cases(data: Path, out: Path, num_cases: int | None) -> list[Path]:
    """Copy the first cases, whether they are for training or held out, and return their masks."""
    images = {_case_of(path): path for path in data.glob("*/images*/*")}
    masks = {_case_of(path): path for path in (*data.glob("*/masks/*"), *data.glob("*/labelsTr/*"))}
    cases = sorted(masks)[:num_cases]
    for folder, paths in (("images", images), ("masks", masks)):
        (out / folder).mkdir(parents=True)
        for case in cases:
            shutil.copy(paths[case], out / folder / (case + "".join(paths[case].suffixes)))
    for description in data.glob("training/dataset.json"):
        labels = yaml.safe_load(description.read_text(encoding="utf-8"))["labels"]
        structures = {name: value for name, value in labels.items() if value}
        settings = {"channels": {"CT": "HU"}, "structures": structures}
        (out / "quorum.yaml").write_text(yaml.safe_dump(settings, sort_keys=False))
    return sorted((out / "masks").iterdir())


def _plant(fault: str, unspoiled: Iterator[Path], rng: np.random.Generator) -> list[Path]:
    """Spoil the next mask in which the fault is gross, or exchange the next two such masks."""
    while True:
        paths = [next(unspoiled) for _ in range(2 if fault == "other_case" else 1)]
        masks = [_read(path) for path in paths]
        if fault == "other_case":
            spoiled = [_fitted(masks[1], masks[0]), _fitted(masks[0], masks[1])]
        else:
            spoiled = [SPOILERS[fault](masks[0], rng)]
        if max(map(_worst_dice, masks, spoiled)) <= MAX_GROSS_DICE:
            for path, mask in zip(paths, spoiled, strict=True):
                _write(path, mask)
            return paths


def _swap_kidneys(mask: Array, _: np.random.Generator) -> Array:
    return np.where(np.isin(mask, KIDNEYS), sum(KIDNEYS) - mask, mask)


def _shift(mask: Array, rng: np.random.Generator) -> Array:
    """Shift a volume by a thirtieth of its width, and a 2D image by an eighth."""
    axis = rng.integers(2)
    offset = np.zeros(mask.ndim, int)
    offset[axis] = rng.choice([-1, 1]) * (mask.shape[axis] // (30 if mask.ndim == 3 else 8))
    return np.asarray(ndimage.shift(mask, offset, order=0))


def _mirror(mask: Array, rng: np.random.Generator) -> Array:
    return np.flip(mask, int(rng.integers(2)))


def _erase_structure(mask: Array, rng: np.random.Generator) -> Array:
    return np.where(mask == rng.choice(np.unique(mask)[1:]), 0, mask)


def _skip_slices(mask: Array, _: np.random.Generator) -> Array:
    """Empty a tenth of the labelled slices, from their middle on."""
    labelled = np.flatnonzero(mask.any(axis=(0, 1)))
    skipped = labelled[len(labelled) // 2 :][: len(labelled) // 10]
    return np.where(np.isin(np.arange(mask.shape[2]), skipped), 0, mask)


SPOILERS: dict[str, Spoiler] = {
    "swapped": _swap_kidneys,
    "shifted": _shift,
    "mirrored": _mirror,
    "missing": _erase_structure,
    "skipped_slices": _skip_slices,
}


def _fitted(mask: Array, like: Array) -> Array:
    """Stretch a mask to another's size, without which a study would refuse it at once."""
    return np.asarray(resize(mask, like.shape, order=0, preserve_range=True))


def _worst_dice(true: Array, spoiled: Array) -> float:
    pairs = ((true == value, spoiled == value) for value in np.unique(true)[1:])
    return min((2 * (a & b).sum() / (a.sum() + b.sum()) for a, b in pairs), default=1.0)


def _case_of(path: Path) -> str:
    return path.name.partition(".")[0].removesuffix("_0000")


def _read(path: Path) -> Array:
    return np.asarray(Image.open(path) if path.suffix == ".png" else nibabel.load(path).dataobj)


def _write(path: Path, mask: Array) -> None:
    if path.suffix == ".png":
        Image.fromarray(mask.astype(np.uint8)).save(path)
    else:
        nibabel.save(nibabel.Nifti1Image(mask.astype(np.uint8), nibabel.load(path).affine), path)


if __name__ == "__main__":
    main()
