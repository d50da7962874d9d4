"""What other programs' files declare of a folder: nnU-Net's dataset.json, CVAT's labelmap.txt."""

import os
import re
from dataclasses import dataclass, field
from pathlib import Path

from quorum.cases.instance_files import read_instance_classes
from quorum.core.errors import reading
from quorum.core.files import read_text
from quorum.core.json_files import MALFORMED, read_json_object
from quorum.images.legend import colour_label
from quorum.names.files import image_stem, is_mask_name, natural_order, visible_folders

DATASET_JSON = "dataset.json"
"""nnU-Net's description of a data set, in version 1 or 2."""
NNDETECTION_FOLDER = "raw_splitted"
"""Where nnDetection keeps imagesTr and labelsTr. Its dataset.json is beside this folder."""

_MAX_FILE_MB = 64
_CLASS_NAMES = "class_names.txt"
_VOC_VOID = 255
_LABELMAP = "labelmap.txt"
_LABELMAP_LINE = re.compile(r"^([^#:\n]+):(\d{1,3}),(\d{1,3}),(\d{1,3}):", re.MULTILINE)


@dataclass(frozen=True)
class Declaration:
    """What a file says of all cases; by default, nothing."""

    structures: dict[str, tuple[int, ...]] = field(default_factory=dict)
    class_order: tuple[int, ...] = ()
    """The label that each region gets in a new mask."""
    background: tuple[int, ...] = (0,)
    ignored: tuple[int, ...] = ()
    channel_names: tuple[str, ...] = ()
    file_ending: str = ""
    file_name: str = DATASET_JSON
    has_instances: bool = False
    """Whether masks number objects, as nnDetection's do. The structures are then their classes."""


def read_declaration(root: Path) -> Declaration:
    """Return what a folder's dataset.json, labelmap.txt or class_names.txt declares, if any.

    Raises:
        InputError: If it is wrong.
    """
    path = root / DATASET_JSON
    content = read_json_object(path) if os.path.lexists(path) else {}
    if not content:
        if (root / _LABELMAP).is_file():
            return _read_labelmap(root / _LABELMAP)
        return _read_class_names(root / _CLASS_NAMES)
    labels = _parse_labels(content.get("labels", {}), path)
    has_instances = _has_instances(root)
    if has_instances:
        # nnDetection counts its classes from 0, and has none for the background.
        labels = {name: (values[0] + 1,) for name, values in labels.items()}
    ignored = labels.pop("ignore", ())
    background = labels.pop("background", (0,))
    structures = {name: values for name, values in labels.items() if values != background}
    with reading(
        path,
        "a dataset.json in nnU-Net's format",
        "open the file, and correct its entries `channel_names` and `regions_class_order`",
        MALFORMED,
    ):
        # Version 1 and nnDetection call them modalities.
        modalities = content.get("modality") or content.get("modalities")
        channels = dict(content.get("channel_names") or modalities or {})
        class_order = tuple(map(int, content.get("regions_class_order") or ()))
        if len(class_order) not in (0, len(structures)):
            raise ValueError(
                "regions_class_order needs one label per region, that is, one for each entry of "
                "`labels` except background and ignore"
            )
    return Declaration(
        structures=structures,
        class_order=class_order,
        background=background,
        ignored=ignored,
        channel_names=tuple(str(channels[key]) for key in sorted(channels, key=natural_order)),
        file_ending=str(content.get("file_ending", "")),
        has_instances=has_instances,
    )


def _parse_labels(labels: object, path: Path) -> dict[str, tuple[int, ...]]:
    """Return the values in the masks that each name stands for.

    Version 1 has {"1": "liver"}, version 2 {"liver": 1}, and for a region {"liver": [1, 2]}.
    """
    expected = (
        '{"background": 0, "liver": 1} or, as in nnU-Net version 1, {"0": "background", '
        '"1": "liver"}'
    )
    with reading(
        f"the labels of {path}",
        expected,
        "write the entry `labels` of that file in one of these forms",
        MALFORMED,
    ):
        if not isinstance(labels, dict):
            raise TypeError("the labels aren't a JSON object in curly brackets")
        if all(str(key).isdigit() for key in labels):
            return {str(name): (int(value),) for value, name in labels.items()}
        return {
            name: tuple(map(int, values)) if isinstance(values, list) else (int(values),)
            for name, values in labels.items()
        }


def _has_instances(root: Path) -> bool:
    parents = (root, root / NNDETECTION_FOLDER)
    folders = [folder for parent in parents for folder in visible_folders(parent)]
    return any(
        read_instance_classes(mask) is not None
        for folder in folders
        if folder.name.startswith("labels") or is_mask_name(folder.name)
        for mask in sorted(filter(image_stem, folder.iterdir()))[:1]
    )


def _read_class_names(path: Path) -> Declaration:
    """Return what labelme's export to Pascal VOC's layout declares, if the file is from it."""
    if not path.is_file():
        return Declaration()
    with reading(
        path,
        "labelme's list of classes: a text file with one class name per line",
        "save it as UTF-8 text, or export the data set from labelme again",
    ):
        names = read_text(path, _MAX_FILE_MB).strip().splitlines()
    if names[:1] != ["_background_"]:
        return Declaration()
    structures = {name.strip(): (label,) for label, name in enumerate(names) if label}
    return Declaration(dict(structures), ignored=(_VOC_VOID,), file_name=_CLASS_NAMES)


def _read_labelmap(path: Path) -> Declaration:
    with reading(
        path,
        "CVAT's list of the classes and their colours in the masks",
        "export the data set from CVAT again, as 'Segmentation mask 1.1'",
    ):
        lines = _LABELMAP_LINE.findall(read_text(path, _MAX_FILE_MB))
    labels = {name: colour_label(*map(int, colour)) for name, *colour in lines}
    background = labels.get("background", 0)
    structures = {name: (label,) for name, label in labels.items() if label != background}
    return Declaration(dict(structures), background=(background,), file_name=_LABELMAP)
