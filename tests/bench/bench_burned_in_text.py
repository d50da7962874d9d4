"""Count the misses and false alarms of the detector of burned-in text, on real images.

    python tests/bench/bench_burned_in_text.py [--fit | --volumes FOLDER]

Names are drawn into the images of QUORUM_REAL_DATA. The detector was tuned on one part of these
images, whose weights `--fit` prints. The figures are of the other part: other patients, names and
fonts. `--volumes` takes a folder with NIfTI volumes without text in `*/images*`, such as BTCV from
workflow/benchmark/lay_out.py.
"""

import argparse
import io
import os
import sys
import tarfile
import time
from collections.abc import Iterator
from itertools import islice
from pathlib import Path

import numpy as np
import pandas as pd
import pydicom
import SimpleITK as sitk
from PIL import Image
from sklearn.linear_model import LogisticRegression

sys.path.insert(0, str(Path(__file__).parents[1] / "helpers"))

from drawn_text import after_jpeg, burn, letters

from quorum.images.burned_in_text import Evidence, find_candidates, has_text
from quorum.images.shareable import shareable

DATA = Path(os.environ.get("QUORUM_REAL_DATA", "data/tests"))
NUM_DRAWN = 600
SOFT_TISSUE_STORED = (864, 1264)
SIZES_PX = (9, 10, 11, 12, 14, 16, 20, 28, 40, 64)
# The first of each pair is for tuning.
NAMES = (
    ("SMITH JOHN 1961-04-02", "ZWICKY", "Miller, Anna", "DOE^JANE", "ID 4711093", "LI WEI"),
    ("NOVAK PETRA 12.03.1958", "OKAFOR", "Rossi, Luca", "KIM^MINA", "MRN 20583", "Иванов Олег"),
)
FURTHER_LINES = "\n02.04.1961\nGeneral Hospital"
FONTS = (
    ("", "DejaVuSans.ttf", "DejaVuSans-Bold.ttf", "STIXGeneral.ttf"),
    ("DejaVuSans.ttf", "DejaVuSansMono.ttf", "DejaVuSansMono-Bold.ttf", "DejaVuSerif.ttf"),
)


def read_series(archive: Path) -> list[np.ndarray]:
    with tarfile.open(archive) as files:
        contents = [files.extractfile(file).read() for file in files if file.isfile()]
    datasets = [pydicom.dcmread(io.BytesIO(content), force=True) for content in contents]
    return [dataset.pixel_array for dataset in datasets if dataset.get("Modality") == "CT"]


def read_volume(path: Path) -> np.ndarray:
    return sitk.GetArrayFromImage(sitk.ReadImage(path))


def read_half(folder: str, pattern: str, part: int) -> list[np.ndarray]:
    paths = sorted((DATA / folder).rglob(pattern))
    half = np.array_split(paths, 2)[part]
    return [np.asarray(Image.open(path).convert("RGB")) for path in half]


def clean_images(part: int) -> dict[str, list[np.ndarray]]:
    """Return the images (y, x) or (y, x, colour) without text: of part 0 to tune, or of part 1."""
    if part == 0:
        ct = [pydicom.dcmread(path).pixel_array for path in sorted(DATA.glob("lidc-*/*1/**/*.dcm"))]
        ct += read_series(DATA / "lung-pet-ct-dx" / "A0002.tar.xz")
    else:
        ct = read_series(DATA / "lidc-dicom" / "LIDC-IDRI-0002.tar.xz")
        ct += read_series(DATA / "qin-lung-ct" / "QIN-LSC-0064.tar.xz")
    chest = read_volume(sorted(DATA.glob("chest-ct/**/*.nii.gz"))[part])
    mr = [next(DATA.rglob(f"{name}_image.nrrd")) for name in ("brain1", "brain2", "breast1")]
    return {
        "CT": ct,
        "CT, other planes": [*np.moveaxis(chest, 1, 0)[::4], *np.moveaxis(chest, 2, 0)[::4]],
        "MR": [plane for path in (mr[:1], mr[1:])[part] for plane in read_volume(path)],
        "X-ray": [image[..., 0] for image in read_half("chestxray14", "*.png", part)],
        "fundus": read_half("chase-db1", "*.jpg", part),
        "skin": read_half("ham10000", "*.jpg", part),
    }


def to_bytes(image: np.ndarray) -> np.ndarray:
    if image.dtype == np.uint8:
        return image
    low, high = np.percentile(image, [25, 99.5])
    return np.uint8(255 * np.clip((image - low) / max(high - low, 1), 0, 1))


def channels_first(image: np.ndarray) -> np.ndarray:
    return np.moveaxis(np.atleast_3d(image), -1, 0)[:, None]


def with_names(images: dict[str, list[np.ndarray]], part: int) -> Iterator[tuple]:
    """Yield images with a visible name, each with the name's mask and with how it was drawn."""
    random = np.random.default_rng(part)
    while True:
        kind = random.choice(list(images))
        image = images[kind][random.integers(len(images[kind]))]
        size_px = int(random.choice(SIZES_PX))
        is_smooth, is_jpeg, is_upright, has_lines = random.random(4) < (0.65, 0.3, 0.4, 0.15)
        text = random.choice(NAMES[part]) + FURTHER_LINES * int(has_lines)
        opacity = letters(text, size_px, random.choice(FONTS[part]), is_smooth=is_smooth)
        opacity = np.rot90(opacity, random.choice([1, 3]) * is_upright)
        spare = np.subtract(image.shape[:2], opacity.shape)
        if spare.min() < 1:
            continue
        corner = random.integers(spare)
        image = to_bytes(image) if is_jpeg else image
        low, high = (0, 255) if image.dtype == np.uint8 else (int(image.min()), int(image.max()))
        ink = random.choice(["white", "black", "any value"])
        value = {"white": high, "black": low}.get(ink, random.uniform(low, high, image.shape[2:]))
        drawn, is_text = burn(image, opacity, value, corner)
        contrast = abs(np.atleast_3d(image)[is_text].astype(float) - value).max(axis=-1)
        # A tenth of the strokes may vanish in their background.
        if np.percentile(contrast, 10) <= 0.1 * (high - low):
            continue
        drawn = after_jpeg(drawn, int(random.choice([50, 75, 90]))) if is_jpeg else drawn
        style = {"kind": kind, "size_px": size_px, "ink": ink}
        yield drawn, is_text, style | {"is_jpeg": is_jpeg, "is_upright": is_upright}


def fit() -> None:
    """Print the weights that tell the drawn names from all other candidates, and the scores."""
    images = clean_images(part=0)
    clean = [np.atleast_3d(image)[..., -1] for of_kind in images.values() for image in of_kind]
    # As in a study's samples, and in screenshots.
    smaller = [np.asarray(Image.fromarray(to_bytes(image)).reduce(2)) for image in clean]
    windowed = [image.clip(*SOFT_TISSUE_STORED) for image in images["CT"][::4]]
    noise = np.random.default_rng(0).normal(size=(2, 512, 512))
    others = [
        evidence
        for plane in [*clean, *smaller, *windowed, *noise, *(noise > 0.5)]
        for _, evidence, *_ in find_candidates(plane)
    ]
    names = []
    for drawn, is_text, _ in islice(with_names(images, part=0), NUM_DRAWN):
        near = tuple(slice(max(at.min() - 40, 0), at.max() + 40) for at in is_text.nonzero())
        rows = [
            evidence
            for plane in channels_first(drawn[near])[:, 0]
            for box, evidence, *_ in find_candidates(plane)
            if is_text[near][box].sum() > 0.2 * is_text.sum()
        ]
        # The longest and cleanest row stands for its name.
        names += sorted(rows, key=lambda row: row.log_num_letters - 2 * row.clutter)[-1:]
    model = LogisticRegression(C=30, max_iter=1000)
    model.fit([*others, *names], [0] * len(others) + [1] * len(names))
    weights = model.coef_[0].round(1)
    print(Evidence(*weights.tolist()))
    print(f"highest of {len(others)} others:", np.sort(np.dot(others, weights))[-8:].round(1))
    percentiles = np.percentile(np.dot(names, weights), [1, 2, 5, 10, 50]).round(1)
    print(f"percentiles 1, 2, 5, 10 and 50 of {len(names)} names:", percentiles)


def measure(part: int) -> None:
    images = clean_images(part)
    for kind, clean in images.items():
        start_s = time.process_time()
        num_alarms = sum(has_text(channels_first(image)[:, 0]) for image in clean)
        each_ms = 1000 * (time.process_time() - start_s) / len(clean)
        print(f"{kind}: {num_alarms} false alarms in {len(clean)} images, {each_ms:.0f} ms each")
    rows = []
    for drawn, is_text, style in islice(with_names(images, part), NUM_DRAWN):
        image = channels_first(drawn)
        covered = shareable(image).values
        is_bar = (covered == covered.min(axis=(2, 3), keepdims=True)).all(axis=0)[0]
        is_found = covered is not image
        is_covered = is_found and is_bar[is_text].mean() > 0.9
        rows.append(style | {"found": is_found, "covered": is_covered})
    table = pd.DataFrame(rows)
    print(f"{len(table)} names:", table[["found", "covered"]].mean().to_dict())
    for column in table.columns[:-2]:
        print(table.groupby(column)[["found", "covered"]].mean().round(2).T)


def measure_volumes(folder: Path) -> None:
    """Print which planes get a false bar, and how many names the neighbouring slices lose."""
    names = []
    for number, path in enumerate(sorted(folder.glob("*/images*/*.nii.gz"))):
        volume = read_volume(path)
        image = shareable(volume[None])
        planes = [(axis, index) for axis in (1, 2) for index in range(volume.shape[axis])]
        barred = [plane for plane in planes if image.plane(*plane).bars.any()]
        barred += [(0, index) for index in np.flatnonzero(image.bars.any(axis=(1, 2)))]
        if number % 3 == 0:
            names += names_in_volume(volume, np.random.default_rng(number))
        print(f"{path.name}: {len(barred)} of {sum(volume.shape)} planes", *barred, flush=True)
    print(f"{len(names)} names, covered:", pd.DataFrame(names).sum().to_dict())


def names_in_volume(volume: np.ndarray, random: np.random.Generator) -> Iterator[dict[str, bool]]:
    """Yield whether a name is covered in a slice alone, on that slice of a volume, and on all."""
    white = volume.max()
    for size_px in SIZES_PX[:6]:
        opacity = letters(random.choice(NAMES[1]), size_px, random.choice(FONTS[1]))
        corner = random.integers(np.subtract(volume.shape[1:], opacity.shape))
        index = int(random.integers(len(volume)))
        on_all = np.array([burn(plane, opacity, white, corner)[0] for plane in volume])
        on_one = volume.copy()
        on_one[index], is_text = burn(volume[index], opacity, white, corner)
        planes = {
            "alone": shareable(on_one[None, index, None]),
            "on one slice": shareable(on_one[None]).plane(0, index),
            "on all slices": shareable(on_all[None]).plane(0, index),
        }
        yield {name: plane.bars[0, is_text].mean() > 0.9 for name, plane in planes.items()}


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--fit", action="store_true", help="fit the weights on the first part")
    parser.add_argument("--volumes", type=Path, help="count the bars in these volumes instead")
    options = parser.parse_args()
    if options.fit:
        fit()
    elif options.volumes:
        measure_volumes(options.volumes)
    else:
        measure(part=1)
