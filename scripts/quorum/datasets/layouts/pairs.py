"""Images and masks in two folders, such as nnU-Net's raw format and the Medical Decathlon's."""

import re
from pathlib import Path

from quorum.core.errors import InputError, reading
from quorum.datasets.layouts import Case, core_of, folders_in, image_stem, patient_of, read_json
from quorum.images.image_files import read_header

WORDS = "folders of images and masks: images and masks (or labels), or nnU-Net's imagesTr, labelsTr"
ABOUT = "dataset.json"  # nnU-Net's description, versions 1 and 2
IMAGES = re.compile(r"(?:images?|imgs?|scans?|volumes?)(tr|ts)?", re.I)
MASKS = re.compile(
    r"(?:masks?|labels?|segs?|segmentations?|annotations?|outlines?|gt|ground_?truth)(tr|ts)?"
    r"(?:[_ -](.+))?",
    re.I,
)
PARTS = {"tr": "train", "ts": "test", "train": "train", "test": "test"}  # by ending, or folder
CHANNEL = re.compile(r"(.+)_\d{4}")


def pairs_of(root: Path) -> list:
    """Return (part, folder of images, folders of masks by reader) of each pair of folders."""
    found = []
    for place in (root, *folders_in(root)):
        inside = folders_in(place)
        masks = [(MASKS.fullmatch(folder.name), folder) for folder in inside]
        for images in inside:
            if name := IMAGES.fullmatch(images.name):
                own = {word[2] or "": place for word, place in masks if word and word[1] == name[1]}
                found.append((PARTS.get((name[1] or place.name).lower()), images, own))
    return found if any(masks for *_, masks in found) else []


def recognises(root: Path) -> bool:
    """Return whether a folder of images stands beside one of masks, or is described as such."""
    return (root / ABOUT).is_file() or bool(pairs_of(root))


def list_cases(root: Path, source: dict) -> list:
    """Return a case for every image and mask; those without the other are dropped."""
    about = read_json(root / ABOUT) if (root / ABOUT).is_file() else {}
    ending, pairs, cases = str(about.get("file_ending", "")), pairs_of(root), []
    readers = sorted({reader for *_, masks in pairs for reader in masks})
    known, channels = describe(about, root)
    for part, folder, folders in pairs:
        masks = {reader: files_in(place, ending) for reader, place in folders.items()}
        marked, images = {core: path for own in masks.values() for core, path in own.items()}, {}
        for core, path in files_in(folder, ending).items():
            # The Decathlon's file names have no channel number.
            images.setdefault(core if core in marked else strip_number(core), []).append(path)
        for core in {**images, **marked}:
            paths = images.get(core, [])
            stem = image_stem(marked[core] if core in marked else paths[0])
            name = stem if core in marked else strip_number(stem)
            own = tuple(masks.get(reader, {}).get(core) for reader in readers)
            dropped = why_incomplete(name, paths, channels)
            if core not in marked:
                dropped = "kept for prediction" if part == "test" else "no mask", f"of {paths[0]}"
            cases.append(Case(
                name, patient_of(name, source["patient"]), tuple(map(str, paths)),
                tuple(path and str(path) for path in own), part=part, dropped=dropped, **known,
            ))  # fmt: skip
    refuse_twice(cases, root)
    return cases


def strip_number(stem: str) -> str:
    """Return an image's name without the number of its channel."""
    numbered = CHANNEL.fullmatch(stem)
    return numbered[1] if numbered else stem


def files_in(folder: Path, ending: str) -> dict:
    """Return a folder's image files by what an image and its mask have in common."""
    stems = {path: image_stem(path) for path in sorted(folder.glob(f"*{ending}"))}
    named, found = {path: core_of(stem) for path, stem in stems.items() if stem}, {}
    for path, core in named.items():
        if core in found:
            raise InputError(
                f"{path} and {found[core].name} belong to the same image",
                "one file per image in each folder",
                "remove one of them, or list the images in a CSV",
            )
        found[core] = path
    return found


def describe(about: dict, root: Path) -> tuple:
    """Return what all cases have in common, and the channels' names; None if they aren't known."""
    if not about:
        return {}, None
    names = dict(about.get("channel_names") or about.get("modality") or {"0": ""}).values()
    structures, ignored = name_structures(about.get("labels"), root / ABOUT)
    is_ct = all(str(name).lower() == "ct" for name in names)
    return {"structures": structures, "ignored": ignored, "is_ct": is_ct}, list(names)


def name_structures(labels, path: Path) -> tuple:
    """Return each structure's values by name, and the ignored value, if any.

    Version 1 has {"1": "liver"}, version 2 {"liver": 1}, and for a region {"liver": [1, 2]}.
    """
    expected = '{"background": 0, "liver": 1} or, of version 1, {"0": "background", "1": "liver"}'
    errors = AttributeError, TypeError, ValueError
    with reading(f"the labels of {path}", expected, "correct them", errors):
        if all(str(key).isdigit() for key in labels):
            labels = {str(name): int(value) for value, name in labels.items()}
        values = {
            name: tuple(map(int, one if isinstance(one, list | tuple) else [one]))
            for name, one in labels.items()
        }
    ignored = values.pop("ignore", (None,))[0]
    structures = {name: own for name, own in values.items() if own != (0,)}
    if not structures:
        raise InputError(f"{path} names no structure", "a label besides the background", "add it")
    return structures, ignored


def why_incomplete(name: str, paths: list, channels: list | None) -> tuple | None:
    """Return why a case is dropped if its image or a channel is missing; one file may hold all."""
    if not paths:
        return "no image", f"the mask {name} has none"
    if channels is None or len(paths) == len(channels):
        return None
    found = {image_stem(path) for path in paths}
    missing = sorted({f"{name}_{number:04d}" for number in range(len(channels))} - found)
    try:
        if len(paths) == 1 and read_header(paths[0])[0] == len(channels):
            return None
    except InputError:
        return None  # told when it is read
    return "missing channel", f"{len(paths)} of {len(channels)}; missing: {', '.join(missing)}"


def refuse_twice(cases: list, root: Path):
    """Raise an InputError if a patient is in both the training and the test images."""
    parts = {}
    for case in cases:
        parts.setdefault(case.patient, set()).add(case.part)
    both = next((patient for patient, found in parts.items() if len(found) > 1), None)
    if both is not None:
        raise InputError(
            f"the patient {both} is in both imagesTr and imagesTs of {root}",
            "each patient in one of the two",
            "remove the images from one of them: test patients must be unseen in training",
        )
