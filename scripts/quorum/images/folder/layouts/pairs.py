"""Images and masks in two folders, such as nnU-Net's raw format and the Medical Decathlon's."""

import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from quorum.core.errors import DropReason, InputError
from quorum.core.files import MANIFEST_NAME
from quorum.images.folder.cases import Case, FolderQuery
from quorum.images.folder.declarations import Declaration, read_declaration
from quorum.images.folder.label_files import looks_like_mask
from quorum.images.folder.names import (
    IMAGE_FOLDER,
    MASK_FOLDER,
    find_patient,
    image_files,
    image_stem,
    is_byproduct,
    is_reader_name,
    pairing_key,
    visible_folders,
)
from quorum.images.folder.pairing import (
    KeyIndex,
    PairedMask,
    mask_sources,
    pair_mask,
    same_image_error,
)
from quorum.images.folder.subfolders import interpret_subfolders, part_in_name, place_cases
from quorum.images.image_files import read_header

DESCRIPTION = "folders of images and of masks, or nnU-Net's imagesTr and labelsTr"

STRAY_REMEDY = (
    "put it directly into a folder of images or of masks, "
    "in the format of dataset.json's file_ending if there is one"
)
"""What to do with an image that belongs to no case."""

# By the end of the folder's name.
_PARTS = {"tr": "train", "ts": "test"}
# More folders than this are patients'.
_MAX_UNNAMED_FOLDERS = 12
_CHANNEL_NUMBER = re.compile(r"(?<=.)_\d{4}$")


@dataclass(frozen=True)
class _FolderPair:
    """A folder of images, and the folders of their masks. An unnamed reader's name is empty."""

    images: Path
    masks_by_reader: dict[str, Path]
    published_part: str | None
    other_channels: tuple[Path, ...] = ()


def recognises(root: Path) -> bool:
    """Return whether there is a folder of images next to one of masks."""
    return bool(_find_pairs(root))


def list_cases(query: FolderQuery) -> list[Case]:
    """Return a case for every image and mask. Those without the other are dropped.

    Raises:
        InputError: If dataset.json is wrong, names are ambiguous, or a patient is in two parts.
    """
    declaration = read_declaration(query.root)
    pairs = _find_pairs(query.root)
    subfolders = [pair.images.parent.relative_to(query.root).parts for pair in pairs]
    meanings = interpret_subfolders(set(subfolders))
    found = []
    for pair, subfolder in zip(pairs, subfolders, strict=True):
        meaning = meanings[subfolder]
        in_part = replace(pair, published_part=pair.published_part or meaning.part)
        found += [(case, meaning) for case in _pair_cases(in_part, declaration, query)]
    cases = place_cases(found, has_patient_pattern=bool(query.settings.patient))
    _require_one_part_per_patient(cases, query.root)
    return cases


def strip_channel_number(stem: str) -> str:
    """Return an image's name without nnU-Net's number of its channel, such as `_0000`."""
    return _CHANNEL_NUMBER.sub("", stem)


def _find_pairs(root: Path) -> list[_FolderPair]:
    """Return each folder of images, in the root or one level below, with its folders of masks.

    The result is empty if no folder of images has a folder of masks beside it.
    """
    pairs = []
    for parent in (root, *visible_folders(root)):
        for folder in visible_folders(parent):
            name = IMAGE_FOLDER.fullmatch(folder.name)
            if name and any(map(image_stem, folder.iterdir())):
                part = _PARTS.get((name["part"] or "").lower())
                pairs.append(_FolderPair(folder, _mask_folders(folder, name["part"]), part))
    if any(pair.masks_by_reader for pair in pairs):
        return pairs
    parents = [root, *(folder for folder in visible_folders(root) if part_in_name(folder.name))]
    return [pair for parent in parents for pair in _pairs_by_content(parent)]


def _pairs_by_content(parent: Path) -> list[_FolderPair]:
    """Return the pairs among folders of any names: one holds masks of the images in another.

    Several folders with the same images' names, such as T1 and T2, are channels.
    """
    folders = [one for one in visible_folders(parent) if any(map(image_stem, one.iterdir()))]
    folders = [folder for folder in folders if not is_byproduct(folder.name)]
    if not 2 <= len(folders) <= _MAX_UNNAMED_FOLDERS:
        return []
    of_masks = list(filter(_holds_masks, folders))
    pairs: dict[tuple[Path, ...], _FolderPair] = {}
    for folder in (one for one in folders if of_masks and one not in of_masks):
        part = part_in_name(folder.name)
        images = _files_by_key(folder, "")
        keys = {*images, *_without_ending(images)}
        matches = tuple(
            one for one in of_masks if part_in_name(one.name) == part and _has_masks_of(one, keys)
        )
        if pair := pairs.get(matches):
            pairs[matches] = replace(pair, other_channels=(*pair.other_channels, folder))
        elif matches:
            by_reader = {one.name if len(matches) > 1 else "": one for one in matches}
            pairs[matches] = _FolderPair(folder, by_reader, part)
    return list(pairs.values())


def _has_masks_of(folder: Path, keys: Collection[str]) -> bool:
    index = KeyIndex(keys)
    masks = (
        pair_mask(one, one.parent.relative_to(folder).parts, index) for one in image_files(folder)
    )
    return any(mask.key in keys for mask in masks)


def _without_ending(images: dict[str, Path]) -> dict[str, Path]:
    """Return images by their keys without a last word that all have, as in 21_training."""
    parts = [re.split(r"[_. -](?=[^\W\d_][^\W_]*$)", key) for key in images]
    if len({tuple(words[1:]) for words in parts}) > 1:
        return images
    return {words[0]: path for words, path in zip(parts, images.values(), strict=True)}


def _mask_folders(images: Path, part_suffix: str | None) -> dict[str, Path]:
    """Return the folders of masks next to one of images, by reader.

    For the suffix `Tr`, `labelsTr_ann` is of the reader "ann", and `labelsTr` of the reader "".
    If no folder has such a name, any that holds masks is a reader's.
    """
    others = [one for one in visible_folders(images.parent) if not IMAGE_FOLDER.fullmatch(one.name)]
    masks_by_reader: dict[str, Path] = {}
    for folder in others:
        name = MASK_FOLDER.fullmatch(folder.name)
        if name and name["part"] == part_suffix and image_files(folder):
            reader = name["reader"] or ""
            masks_by_reader[folder.name if reader in masks_by_reader else reader] = folder
    if part_suffix:
        return masks_by_reader
    unnamed = [folder for folder in others if not MASK_FOLDER.fullmatch(folder.name)]
    if masks_by_reader:
        unnamed = [folder for folder in unnamed if is_reader_name(folder.name)]
    return masks_by_reader | {folder.name: folder for folder in unnamed if _holds_masks(folder)}


def _holds_masks(folder: Path) -> bool:
    is_output = (folder / MANIFEST_NAME).exists()
    largest = sorted(image_files(folder), key=lambda path: path.stat().st_size)[-1:]
    return not (is_output or is_byproduct(folder.name)) and any(map(looks_like_mask, largest))


def _pair_cases(pair: _FolderPair, declaration: Declaration, query: FolderQuery) -> list[Case]:
    """Return a case for each image or mask in a pair of folders."""
    images = _files_by_key(pair.images, declaration.file_ending)
    keys = {*images, *map(strip_channel_number, images)}
    others = [_files_by_key(folder, "") for folder in pair.other_channels]
    if not all(_has_masks_of(folder, keys) for folder in pair.masks_by_reader.values()):
        images, *others = map(_without_ending, (images, *others))
        keys = {*images, *map(strip_channel_number, images)}
    channel_names = declaration.channel_names
    if others:
        channel_names = tuple(folder.name for folder in (pair.images, *pair.other_channels))
    masks = mask_sources(_pair_masks(pair, keys, declaration.file_ending))
    if len(channel_names) > 1 and all(key.endswith("_0000") and key in images for key in masks):
        masks = {strip_channel_number(key): sources for key, sources in masks.items()}

    channels: dict[str, list[Path]] = {}
    names = {}
    for key, path in images.items():
        # x_0000 is a channel of x, unless a mask is called x_0000 too: the Decathlon's names have
        # no channel number, but may end in four digits all the same.
        stem = image_stem(path)
        is_channel = key not in masks and f"{strip_channel_number(key)}_0000" in images
        is_channel &= f"{strip_channel_number(key)}_0000" not in masks
        case_key = strip_channel_number(key) if is_channel else key
        channels.setdefault(case_key, []).append(path)
        channels[case_key] += [other[key] for other in others if key in other]
        names[case_key] = strip_channel_number(stem) if is_channel else stem

    cases = []
    for key in dict.fromkeys([*channels, *masks]):
        name = names.get(key, key)
        paths = channels.get(key, [])
        if key not in masks:
            reason = "kept for prediction" if pair.published_part == "test" else "no mask"
            dropped: DropReason | None = DropReason(reason, f"of {paths[0]}")
        elif query.needs_images:
            dropped = _why_incomplete(name, paths, len(channel_names))
        else:
            dropped = None
        case = Case(
            name=name,
            patient=find_patient(name, query.settings.patient),
            images=tuple(map(str, paths)),
            masks=masks.get(key, ()),
            channel_names=channel_names,
            published_part=pair.published_part,
            dropped=dropped,
        )
        cases.append(case)
    return cases


def _pair_masks(pair: _FolderPair, keys: Collection[str], file_ending: str) -> list[PairedMask]:
    # In x/images/x.png and x/masks, all masks are of that image.
    own_key = pairing_key(pair.images.parent.name)
    index = KeyIndex(keys)
    paired = []
    for reader, folder in pair.masks_by_reader.items():
        for number, path in enumerate(image_files(folder)):
            if path.name.endswith(file_ending):
                mask = pair_mask(path, path.parent.relative_to(folder).parts, index)
                if mask.key not in keys and own_key in keys:
                    # Its name is a structure's, or else an object's arbitrary ID.
                    tag = str(number) if re.search(r"\d\D", mask.key) else mask.key
                    mask = PairedMask(path, own_key, (tag,))
                has_reader = reader or len(pair.masks_by_reader) > 1
                tags = (reader or folder.name, *mask.tags) if has_reader else mask.tags
                paired.append(mask._replace(tags=tags))
    return paired


def _files_by_key(folder: Path, file_ending: str) -> dict[str, Path]:
    """Return a folder's image files with this ending, by their `pairing_key`.

    Raises:
        InputError: If two have the same key.
    """
    files: dict[str, Path] = {}
    for path in sorted(folder.glob(f"*{file_ending}")):
        stem = image_stem(path)
        if not stem:
            continue
        key = pairing_key(stem)
        if key in files:
            raise same_image_error(path, files[key])
        files[key] = path
    return files


def _why_incomplete(name: str, paths: list[Path], num_channels: int) -> DropReason | None:
    """Return why to drop the mask `name`: its image or a channel is missing. Otherwise None.

    `paths` are the image's files: one per channel, or a single one with all channels.
    `num_channels` is what dataset.json declares, or 0.
    """
    if not paths:
        return DropReason("no image", f"the mask {name} has none")
    if not num_channels or len(paths) == num_channels:
        return None
    try:
        if len(paths) == 1 and read_header(paths[0]).num_channels >= num_channels:
            return None
    except InputError:
        # This case is dropped, with the file's fault, when its sample is made.
        return None
    expected_stems = {f"{name}_{channel:04d}" for channel in range(num_channels)}
    missing = sorted(expected_stems - {image_stem(path) for path in paths})
    detail = f"{len(paths)} of {num_channels}; missing: {', '.join(missing)}"
    return DropReason("missing channel", detail)


def _require_one_part_per_patient(cases: Sequence[Case], root: Path) -> None:
    part_of: dict[str, str | None] = {}
    for case in cases:
        first_part = part_of.setdefault(case.patient, case.published_part)
        if first_part != case.published_part:
            raise InputError(
                f"the patient {case.patient} is in both imagesTr and imagesTs of {root}",
                "each patient in one of the two",
                "remove the images from one of them: test patients must be unseen in training",
            )
