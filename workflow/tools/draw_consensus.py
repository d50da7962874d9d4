"""Draw where shape-based averaging helps, and where it fails; `make pictures` runs this."""

from pathlib import Path
from typing import NamedTuple

from quorum.core.command_line import run_step

import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.colors import to_rgb
from matplotlib.figure import Figure
from PIL import Image

from quorum.agreement.consensus import consensus_method
from quorum.agreement.consensus.readings import ImageReadings
from quorum.core.arrays import Array, BoolArray
from quorum.core.paths import CONFIG
from quorum.data.samples.shards import open_shards
from quorum.data.splits.split import TEST_PART
from quorum.images.geometry import Geometry, tight_box
from quorum.images.lesions import split_components
from quorum.images.mask import Mask
from quorum.results.export.results_folder import ResultsFolder

_READER_COLORS = ("#4cc2ff", "#ff9f45")
_BOTH_COLOR = "#ffffff"
_CONSENSUS_COLOR = "#ffe83d"
_OPACITY = 0.75
_BACKGROUND = "#14181d"
_TITLES = {"0.5": "their union", "shape": "shape-based averaging"}
# Single voxels are easy to see on a nodule of this size.
_DIAMETERS_MM = (15, 25)
_LUNG_WINDOW_HU = (-1000, 400)
_EYE = "Image_01L"
_EYE_VIEW = np.s_[:, 560:800, 520:760]


class _Example(NamedTuple):
    """Two readers' masks of an image whose values are from 0 to 1."""

    name: str
    image: Array
    readings: ImageReadings
    view: tuple[slice, ...]

    @property
    def readers(self) -> list[Mask]:
        return list(self.readings.by_structure[0].values())

    def consensus(self, name: str) -> Mask:
        return self.readings.consensus(consensus_method(name))[0]

    def excess(self, mask: Mask) -> float:
        return mask.num_voxels / float(np.mean([each.num_voxels for each in self.readers])) - 1


def draw_consensus(*, nodules: Path, eyes: Path, out_picture: Path) -> None:
    """Draw a nodule and a retina, each with two readers, their union and their average.

    Args:
        nodules: The results of the study `nodules`.
        eyes: The folder of CHASE_DB1.
        out_picture: The file to write.
    """
    figure = Figure(figsize=(9.6, 8.2), dpi=110, facecolor=_BACKGROUND, layout="constrained")
    examples = (_typical_nodule(ResultsFolder(nodules)), _eye(eyes))
    for (first, *others), example in zip(figure.subplots(2, 3), examples, strict=True):
        a, b = (mask.to_array() for mask in example.readers)
        _show(first, example, dict(zip(_READER_COLORS, (a, b), strict=True)) | {_BOTH_COLOR: a & b})
        counts = " and ".join(str(len(split_components(mask))) for mask in example.readers)
        _label(first, f"{example.name}: two readers", f"white: both\ncomponents: {counts}")
        for axes, (name, title) in zip(others, _TITLES.items(), strict=True):
            mask = example.consensus(name)
            _show(axes, example, {_CONSENSUS_COLOR: mask.to_array()})
            size = f"size: {round(100 * (1 + example.excess(mask)))} % of the readers' mean"
            _label(axes, title, f"{size}\ncomponents: {len(split_components(mask))}")
    figure.savefig(out_picture)


def _typical_nodule(results: ResultsFolder) -> _Example:
    """Return the nodule whose first two readers' union is larger by the median share."""
    samples = open_shards(results.shards("make_samples", ".h5"))
    parts = pd.read_csv(CONFIG / "benchmarks" / "lidc_v1.csv", index_col="sample_id")["part"]
    is_shown = pd.Series(samples.columns["diameter_mm"]).between(*_DIAMETERS_MM).to_numpy()
    examples = []
    for index in np.flatnonzero(is_shown & (parts[samples.sample_id] != TEST_PART)).tolist():
        masks = samples.label_map(index)
        readers = {reader: masks.mask(0, reader) for reader in range(2)}
        union = Mask.merge(masks.shape, readers.values()).to_array()
        z = int(union.sum(axis=(1, 2)).argmax())
        y, x = (round((side.start + side.stop) / 2) for side in tight_box(union[z]))
        view = np.s_[z : z + 1, y - 16 : y + 16, x - 16 : x + 16]
        image = np.interp(samples.image(index)[0], _LUNG_WINDOW_HU, (0, 1)).astype(np.float16)
        readings = ImageReadings([readers], samples.geometry(index))
        examples.append(_Example("a nodule", image, readings, view))
    examples.sort(key=lambda example: example.excess(example.consensus("0.5")))
    return examples[len(examples) // 2]


def _eye(folder: Path) -> _Example:
    def read(suffix: str) -> Array:
        pixels: Array = np.asarray(Image.open(folder / f"{_EYE}{suffix}").convert("L")) / 255
        return pixels[None]

    image = read(".jpg")
    readers = {k: Mask.of(read(f"_{name}HO.png") > 0) for k, name in enumerate(("1st", "2nd"))}
    readings = ImageReadings([readers], Geometry.regular(image.shape, (1, 1, 1)))
    return _Example("vessels", image, readings, _EYE_VIEW)


def _show(axes: Axes, example: _Example, by_color: dict[str, BoolArray]) -> None:
    grey = example.image[example.view][0, ..., None].astype(float)
    pixels = grey.repeat(3, axis=-1)
    for color, mask in by_color.items():
        is_inside = mask[example.view][0]
        pixels[is_inside] = (1 - _OPACITY) * grey[is_inside] + _OPACITY * np.array(to_rgb(color))
    axes.imshow(pixels, interpolation="nearest")
    axes.set(xticks=[], yticks=[])


def _label(axes: Axes, title: str, caption: str) -> None:
    axes.set_title(title, color="white")
    axes.set_xlabel(caption, color="white")


if __name__ == "__main__":
    run_step(draw_consensus)
