"""Find the files of MoNuSeg and TNBC in a folder, and read their patches."""

import functools
import itertools
import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Literal, TypeAlias

import numpy as np
from skimage.draw import polygon

from quorum.core.arrays import Array, BoolArray
from quorum.core.errors import InputError, reading
from quorum.core.walking import list_data_files
from quorum.core.xml_files import read_xml
from quorum.data.samples.sample import ListedSample
from quorum.data.splits.split import TRAINING_PART, fold_name
from quorum.images.usable_files import read_usable_image
from quorum_architecture_search.datasets.nuclei.monuseg_split import TEST_IMAGES, TRAINING_IMAGES

NucleiSet: TypeAlias = Literal["monuseg", "tnbc"]

PATCH_PX = 512
NUM_TNBC_TILES = 50
HELD_OUT = fold_name(0)
"""The part of both test sets."""

# ASSUME: MoNuSeg's coordinates count from 1 (as MATLAB does, in which its masks are drawn).
_FIRST_PIXEL = 1
_TNBC_TILE = re.compile(r"Slide_(?P<patient>\d\d)/\d\d_\d+\.png")
_FIX = (
    "unpack one complete copy of the download into the folder that source.root names in your "
    "config file"
)


@dataclass(frozen=True)
class NucleiPatch:
    """A corner of an image: the recipe of a sample.

    Attributes:
        annotations: An XML file of outlines, or masks that together show all nuclei.
    """

    data_set: NucleiSet
    image: Path
    annotations: tuple[Path, ...]
    is_bottom: bool = False
    is_right: bool = False

    def read(self, first_pixel: int = _FIRST_PIXEL) -> tuple[Array, BoolArray]:
        """Return its colours from 0 to 255, (3, 1, y, x), and its nuclei, (1, y, x).

        Args:
            first_pixel: The coordinate that outlines give to the image's first row and column.

        Raises:
            Dropped: If an image file can't be used.
            InputError: If the outlines can't be read, or a mask has another size than the image.
        """
        image, mask = _read_annotated(self.image, self.annotations, first_pixel)
        rows = slice(-PATCH_PX, None) if self.is_bottom else slice(PATCH_PX)
        columns = slice(-PATCH_PX, None) if self.is_right else slice(PATCH_PX)
        return image[..., rows, columns].copy(), mask[..., rows, columns].copy()


def list_patches(root: Path) -> list[ListedSample]:
    """Return the patches of MoNuSeg's training and test images, and TNBC's tiles if there are any.

    Raises:
        InputError: If a set is incomplete, or a file is there twice.
    """
    paths = [root / name for name in list_data_files(root)]
    by_image = defaultdict(list)
    for path in paths:
        is_single_nucleus = path.parent.name == "masks"
        by_image[path.parent.parent.name if is_single_nucleus else path.stem].append(path)
    return [
        *_list_monuseg(by_image, TRAINING_IMAGES, TRAINING_PART),
        *_list_monuseg(by_image, TEST_IMAGES, HELD_OUT),
        *_list_tnbc(paths),
    ]


def _list_monuseg(
    files_by_image: Mapping[str, Sequence[Path]], names: Sequence[str], part: str
) -> Iterator[ListedSample]:
    for name in names:
        files = files_by_image.get(name, ())
        images = [path for path in files if path.name in (f"{name}.tif", f"{name}.png")]
        outlines = [path for path in files if path.suffix == ".xml"]
        masks = [path for path in files if path.parent.name == "masks"]
        if len(images) != 1 or len(outlines) > 1 or not (outlines or masks):
            raise InputError(
                f"the image {name} of the data set MoNuSeg has {len(images)} image files and "
                f"{len(outlines)} XML files",
                "one image file and one XML file, or one image file and a mask per nucleus in "
                f"{name}/masks",
                _FIX,
            )
        annotations = tuple(outlines or masks)
        for is_bottom, is_right in itertools.product((False, True), repeat=2):
            corner = f"{'bottom' if is_bottom else 'top'}_{'right' if is_right else 'left'}"
            patch = NucleiPatch("monuseg", images[0], annotations, is_bottom, is_right)
            yield ListedSample(f"{name}_{corner}", name, patch, published_part=part)


def _list_tnbc(paths: Sequence[Path]) -> list[ListedSample]:
    samples = []
    for path in paths:
        if tile := _TNBC_TILE.fullmatch(f"{path.parent.name}/{path.name}"):
            mask = path.parent.with_name(f"GT_{tile['patient']}") / path.name
            if mask.is_file():
                patch = NucleiPatch("tnbc", path, (mask,))
                patient_id = f"TNBC_{tile['patient']}"
                samples.append(
                    ListedSample(f"TNBC_{path.stem}", patient_id, patch, published_part=HELD_OUT)
                )
    if len(samples) not in (0, NUM_TNBC_TILES):
        raise InputError(
            f"your copy of the data set TNBC has {len(samples)} tiles with a mask",
            f"{NUM_TNBC_TILES} tiles, such as Slide_01/01_1.png with its mask GT_01/01_1.png",
            _FIX,
        )
    return samples


# An image's four patches are mostly read one after the other.
@functools.lru_cache(maxsize=2)
def _read_annotated(
    path: Path, annotations: tuple[Path, ...], first_pixel: int
) -> tuple[Array, BoolArray]:
    image, _ = read_usable_image(path)
    is_nucleus = np.zeros(image.shape[1:], bool)
    for annotation in annotations:
        with reading(
            annotation,
            f"MoNuSeg's outlines of the nuclei in {path.name}",
            _FIX,
            (KeyError, ValueError),
        ):
            if annotation.suffix == ".xml":
                _fill_outlines(is_nucleus[0], annotation, first_pixel)
            else:
                mask, _ = read_usable_image(annotation)
                is_nucleus |= mask[0] > 0
    return image, is_nucleus


def _fill_outlines(mask: BoolArray, path: Path, first_pixel: int) -> None:
    """Mark the regions of an XML file of Aperio's ImageScope in a mask (y, x)."""
    for region in read_xml(path).iter("Region"):
        vertices = [(vertex.attrib["Y"], vertex.attrib["X"]) for vertex in region.iter("Vertex")]
        if vertices:
            rows, columns = np.array(vertices, float).T - first_pixel
            mask[polygon(rows, columns, mask.shape)] = True
