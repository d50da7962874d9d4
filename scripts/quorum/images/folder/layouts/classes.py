"""Images with their masks next to them: in one folder, in one per class, or in one per patient."""

import re
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from quorum.core.errors import DropReason, InputError
from quorum.images.folder.cases import Case, FolderQuery
from quorum.images.folder.label_files import looks_like_mask
from quorum.images.folder.names import (
    IMAGE_FOLDER,
    MASK_FOLDER,
    SEPARATORS,
    find_patient,
    image_files,
    image_stem,
    is_byproduct,
    is_mask_name,
    is_reader_name,
    pairing_key,
    without_role,
)
from quorum.images.folder.pairing import KeyIndex, PairedMask, mask_sources, pair_mask, split_key
from quorum.images.folder.subfolders import Meaning, Subfolder, interpret_subfolders, place_cases
from quorum.images.volume_files import SUFFIXES as VOLUME_SUFFIXES

DESCRIPTION = "images with masks next to them (x.png, x_mask.png) in one folder, or one per class"

STRAY_REMEDY = (
    "put it directly into the folder of its class or patient, named like the others, "
    "or list the images in a CSV"
)
"""What to do with an image that belongs to no case."""

# ASSUME: a case has at most this many kinds of files; more are numbered images (choice).
_MAX_KINDS = 200
# BIDS' folder for all that was made from the images.
_DERIVATIVES = "derivatives"


@dataclass(frozen=True)
class _Folder:
    """A folder's images by their `pairing_key`, and its masks."""

    path: Path
    meaning: Meaning
    images: dict[str, Path]
    masks: dict[Path, Subfolder]
    """Each with the folders that only it is in, which may name a reader."""

    def images_by_channel(self) -> dict[str, Path]:
        """Return the folder's images by the name of their channel."""
        return {_short_name(path, self.path): path for path in self.images.values()}


def recognises(root: Path) -> bool:
    """Return whether several folders hold images, or masks are next to images."""
    folders = _find_folders(root)
    return len(folders) > 1 or any(folder.images and folder.masks for folder in folders)


def list_cases(query: FolderQuery) -> list[Case]:
    """Return a case for every image or, if each folder is a patient's, for every folder.

    Raises:
        InputError: If it is unclear what the folders are.
    """
    folders = _find_folders(query.root)
    has_pattern = bool(query.settings.patient)
    if channels := _common_channels(folders):
        found = [(_patient_case(folder, channels, query), folder.meaning) for folder in folders]
        return place_cases(found, has_patient_pattern=has_pattern)
    if len(folders) > 2 and all(len(folder.images) == 1 and not folder.masks for folder in folders):
        raise InputError(
            f"{len(folders)} folders hold one image each, such as {folders[0].path}",
            "masks next to the images, or a folder per class",
            "add the masks, or list the images and their classes in a CSV",
        )
    found = [(case, folder.meaning) for folder in folders for case in _image_cases(folder, query)]
    return place_cases(found, has_patient_pattern=has_pattern)


def require_real_classes(cases: Sequence[Case]) -> None:
    """Check that the folders that were taken for classes really are classes.

    They aren't if most volumes' names recur in several folders, as with a folder per modality, or
    if some of the folders seem to hold masks.

    Raises:
        InputError: If the folders don't seem to be classes.
    """
    class_of = {
        Path(case.images[0]): case.category for case in cases if case.category and case.images
    }
    # Only volumes count: photographs of different patients often have the same names.
    # Nor does a name that starts with a digit count as repeated: each class may number its files.
    volume_names = Counter(path.name for path in class_of if path.name.endswith(VOLUME_SUFFIXES))
    repeated = [name for name, count in volume_names.items() if count > 1 and not name[0].isdigit()]
    are_most_repeated = 2 * len(repeated) > len(volume_names)
    if are_most_repeated:
        raise InputError(
            f"several folders hold a volume named {repeated[0]}, as of one patient",
            "a folder per patient, or one per class",
            "arrange them like this, or list images and classes in a CSV",
        )

    by_size = sorted(class_of, key=lambda path: path.stat().st_size)
    # One file stands for its class: the largest, which comes last.
    largest_file = {class_of[path]: path for path in by_size}
    mask_folders = [category for category, path in largest_file.items() if looks_like_mask(path)]
    if 0 < len(mask_folders) < len(largest_file):
        raise InputError(
            f"the folder {mask_folders[0]} seems to hold masks of images, not a class",
            "folders named images and masks, or a folder per class",
            "rename them, or list images and masks in a CSV",
        )


def _find_folders(root: Path) -> list[_Folder]:
    """Return the folders of images at any depth, with the masks in them or in a parallel tree."""
    files: dict[Subfolder, list[Path]] = defaultdict(list)
    filed_masks = {}
    paths = [path for path in image_files(root) if not is_byproduct(image_stem(path))]
    # Without other images, label_0 and label_1 are classes.
    has_images = not all(
        any(map(_is_for_masks, one.parent.relative_to(root).parts)) for one in paths
    )
    for path in paths:
        names = path.parent.relative_to(root).parts
        if has_images and any(map(_is_for_masks, names)):
            filed_masks[path] = names
        else:
            files[tuple(name for name in names if not IMAGE_FOLDER.fullmatch(name))].append(path)
    if len(files) > 2:
        files.pop((), None)
    # What is below a folder of images, such as older versions, isn't used.
    outermost = [one for one in files if not any(one[:depth] in files for depth in range(len(one)))]
    unnamed_masks = _find_unnamed_masks({root.joinpath(*one): files[one] for one in outermost})

    folders = {}
    for subfolder, meaning in interpret_subfolders(outermost).items():
        folder = folders[subfolder] = _Folder(root.joinpath(*subfolder), meaning, {}, {})
        for path in files[subfolder]:
            key = pairing_key(image_stem(path))
            if path in unnamed_masks or is_mask_name(image_stem(path)):
                folder.masks[path] = ()
            else:
                # x.png and x.jpg are two images with one key, so the later goes by its whole name.
                folder.images[path.name if key in folder.images else key] = path
    known_names = {name for subfolder in folders for name in subfolder}
    for path, names in filed_masks.items():
        home = folders.get(tuple(name for name in names if name in known_names))
        is_called_mask = any(map(is_mask_name, (*names, image_stem(path))))
        if home and (is_called_mask or _DERIVATIVES not in names):
            others = (name for name in names if name not in known_names and name != _DERIVATIVES)
            home.masks[path] = tuple(map(_reader_of, others))
    return list(folders.values())


def _is_for_masks(name: str) -> bool:
    return bool(MASK_FOLDER.fullmatch(name)) or is_reader_name(name) or name == _DERIVATIVES


def _reader_of(folder_name: str) -> str:
    match = MASK_FOLDER.fullmatch(folder_name)
    return (match["reader"] or "") if match else folder_name


def _short_name(path: Path, folder: Path) -> str:
    """Return a file's stem without its folders' names: `t1` for p07/p07_t1.nii."""
    # BIDS has three: sub-01/ses-02/anat.
    bids_names = [name for name in folder.parts[-3:] if name.startswith(("sub-", "ses-"))]
    names = "|".join(map(re.escape, [*bids_names, folder.name]))
    # Only as a word of its own: 1/t1.nii keeps its channel t1.
    word = rf"(?<![a-zA-Z0-9])(?:{names})(?![a-zA-Z0-9])"
    return re.sub(word, "", image_stem(path)).strip(SEPARATORS)


def _find_unnamed_masks(files: Mapping[Path, Sequence[Path]]) -> set[Path]:
    """Return the masks that aren't called so, given each folder's files.

    Files are of one kind if they add the same word to an image's name (x_1stHO.png), or have the
    same name in several folders (liver.nii). The largest of a kind shows whether they are masks.
    """
    kinds = defaultdict(list)
    for folder, paths in files.items():
        images = [path for path in paths if not is_mask_name(image_stem(path))]
        keys = {pairing_key(image_stem(path)) for path in images}
        for path in images:
            key = pairing_key(image_stem(path))
            # Without its last letter, a name can't be found as its own image.
            image_key, rest = split_key(key[:-1] + "*", keys) or ("", "")
            kinds[key.removeprefix(image_key) if rest else _short_name(path, folder)].append(path)
    candidates = [
        paths
        for name, paths in kinds.items()
        if (len(paths) > 1 or is_reader_name(name)) and without_role(name)
    ]
    candidates.sort(key=len, reverse=True)
    masks = {
        path
        for paths in candidates[:_MAX_KINDS]
        if looks_like_mask(max(paths, key=lambda path: path.stat().st_size))
        for path in paths
    }
    has_images = len(masks) < sum(map(len, kinds.values()))
    return masks if has_images else set()


def _common_channels(folders: Sequence[_Folder]) -> frozenset[str]:
    """Return the channels, such as `t1` and `t2`, if each folder is a patient's; otherwise none.

    The folders count as patients if at least two of them, and at least half, have the same set
    of channel names, and masks that don't belong to several of their images.
    """
    channel_sets = Counter(
        frozenset(folder.images_by_channel())
        for folder in folders
        if folder.masks and len({mask.key for mask in _paired(folder)} & set(folder.images)) <= 1
    )
    if not channel_sets:
        return frozenset()
    ((channels, count),) = channel_sets.most_common(1)
    is_single_case = len(folders) == len(channels) == 1
    return channels if (count > 1 or is_single_case) and 2 * count >= len(folders) else frozenset()


def _patient_case(folder: _Folder, channels: frozenset[str], query: FolderQuery) -> Case:
    """Return the case of a patient's folder, whose images are channels."""
    masks = []
    for path, names in folder.masks.items():
        # BIDS names a mask after one of the channels.
        short_name = _short_name(path, folder.path)
        _, rest = split_key(short_name, channels) or ("", short_name)
        words = (*names, rest)
        masks.append(PairedMask(path, "", tuple(filter(None, map(without_role, words)))))
    name = folder.meaning.patient or folder.path.name
    images = folder.images_by_channel()
    dropped = None
    if missing_channels := sorted(channels - set(images)):
        dropped = DropReason("missing file", f"{folder.path} lacks {', '.join(missing_channels)}")
    elif not folder.masks:
        dropped = DropReason("missing file", f"{folder.path} lacks a mask")
    return Case(
        name=name,
        patient=find_patient(name, query.settings.patient),
        images=tuple(str(images[channel]) for channel in sorted(channels) if channel in images),
        masks=mask_sources(masks).get("", ()),
        channel_names=tuple(sorted(channels)),
        dropped=dropped,
    )


def _image_cases(folder: _Folder, query: FolderQuery) -> list[Case]:
    """Return a case for each image in a folder, and a dropped one for each mask without one."""
    category = folder.meaning.category
    masks = mask_sources(_paired(folder))

    cases = []
    for key in dict.fromkeys([*folder.images, *masks]):
        has_image = key in folder.images
        path = folder.images[key] if has_image else Path(masks[key][0].path)
        dropped = None
        if not has_image and query.needs_images:
            dropped = DropReason("no image", f"the mask {path} has none")
        elif key not in masks and not category:
            dropped = DropReason("no mask", f"there is none next to {path}")
        stem = image_stem(path)
        case = Case(
            name=stem,
            patient=find_patient(stem, query.settings.patient),
            images=(str(path),) if has_image else (),
            masks=masks.get(key, ()),
            category=category,
            labels={"class": category} if category else {},
            dropped=dropped,
        )
        cases.append(case)
    return cases


def _paired(folder: _Folder) -> list[PairedMask]:
    index = KeyIndex(folder.images)
    return [pair_mask(path, names, index) for path, names in folder.masks.items()]
