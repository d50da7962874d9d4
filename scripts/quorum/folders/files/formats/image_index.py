"""Find the images that annotation files name, often by their paths on another machine."""

import functools
import os
import re
from collections import defaultdict
from collections.abc import Iterable, Sequence
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from quorum.folders.files.layouts.name_clues import IMAGE_FOLDER
from quorum.names.files import image_stem
from quorum.names.spellings import person_key


class ImageMention(NamedTuple):
    """An image as a file names it."""

    name: str
    path: str
    """That of the file."""
    source: str = ""
    """What spells each image in one way, such as a COCO file, or a folder of YOLO's files."""


class ImageIndex:
    """Some images, by their names."""

    def __init__(self, paths: Iterable[str]) -> None:
        self._by_stem: dict[str, list[PurePosixPath]] = defaultdict(list)
        for path in paths:
            for key in {stem_of(path), _numbered_folders(path) + stem_of(path)}:
                self._by_stem[key].append(PurePosixPath(path))

    def find(self, mentions: Sequence[ImageMention]) -> list[str | None]:
        """Return for each the image whose path fits best; None if none does, or two fit equally.

        An exact spelling wins. Another one counts unless two images have its `person_key`, or its
        source also names that image in a second way.
        """
        exact = [self._as_spelled(mention) for mention in mentions]
        if all(exact):
            return exact
        images = [
            image or self._in_any_spelling(mention)
            for mention, image in zip(mentions, exact, strict=True)
        ]
        names = defaultdict(set)
        for mention, image in zip(mentions, images, strict=True):
            names[mention.source, image].add(_stems(mention)[0])
        return [
            image if len(names[mention.source, image]) == 1 else exact_image
            for mention, image, exact_image in zip(mentions, images, exact, strict=True)
        ]

    def _as_spelled(self, mention: ImageMention) -> str | None:
        stems = (*_stems(mention), PurePosixPath(mention.path).stem)
        return _best_fit(next(filter(None, map(self._by_stem.get, stems)), []), mention)

    def _in_any_spelling(self, mention: ImageMention) -> str | None:
        keys = map(person_key, _stems(mention))
        spellings = next(filter(None, map(self._stems_by_key.get, keys)), [])
        return _best_fit(self._by_stem[spellings[0]], mention) if len(spellings) == 1 else None

    @functools.cached_property
    def _stems_by_key(self) -> dict[str, list[str]]:
        stems = defaultdict(list)
        for stem in self._by_stem:
            stems[person_key(stem)].append(stem)
        return stems


def stem_of(path: str) -> str:
    """Return a file's name without the extension of an image or of DICOM, if it has one."""
    return image_stem(Path(path)) or re.sub(r"(?i)\.(?:dcm|dicom)$", "", Path(path).name)


def num_shared(parts: Sequence[str], others: Sequence[str]) -> int:
    """Return how many parts two paths start with alike."""
    return len(os.path.commonprefix([list(parts), list(others)]))  # noqa: RUF071


def _stems(mention: ImageMention) -> tuple[str, ...]:
    """Return what may be the image's key in the index, the likeliest first."""
    folder, stem = PurePosixPath(mention.path).parent, PurePosixPath(mention.name).stem
    # The first saves time if hundreds of patients each have a slice1.png.
    nearby = _numbered_folders(f"{folder}/{mention.name}") + stem
    return nearby, stem_of(mention.name), stem_of(stem)


def _best_fit(images: Sequence[PurePosixPath], mention: ImageMention) -> str | None:
    if len(images) <= 1:
        return str(images[0]) if images else None
    named, annotation = PurePosixPath(mention.name), PurePosixPath(mention.path)

    def fit(image: PurePosixPath) -> tuple[int, ...]:
        return (
            str(image) == os.path.normpath(annotation.parent / named),
            num_shared(image.parts[::-1], named.parts[::-1]),
            # instances_train.json annotates the images in train.
            any(f"_{folder}" in f"_{annotation.stem}" for folder in image.parent.parts),
            num_shared(image.parts, annotation.parts),
            # labels/val/1.txt annotates images/val/1.png.
            len(set(image.parent.parts) & set(annotation.parent.parts)),
            image.stem == annotation.stem,
            # JPEGImages comes before Visualization.
            bool(IMAGE_FOLDER.search(image.parent.name)),
        )

    first, second, *_ = sorted(images, key=fit, reverse=True)
    return str(first) if fit(first) > fit(second) else None


def _numbered_folders(path: str) -> str:
    return "".join(dict.fromkeys(re.findall(r"(?<![^/])[^/\d]*\d[^/]*/", path)))
