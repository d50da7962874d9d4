"""What identifies the patients of a folder of DICOM files: IDs, UIDs, and files' own names."""

from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

import pandas as pd

from quorum.core.stand_ins import Identifier


def list_identifiers(images: pd.DataFrame, root: Path) -> Iterator[Identifier]:
    """Yield the identifiers of some rows of the table `files`, whose paths start at `root`.

    The names in `root` itself aren't among them: the user has typed them, and commands print paths
    that are made of them.
    """
    typed = set(root.absolute().parts)
    images = images.fillna({"patient_id": "", "study_uid": ""})
    for image in images.drop_duplicates("series_uid").itertuples():
        file = str(root.absolute() / image.path)
        identifiers = [
            Identifier(image.patient_id, "patient", image.series_uid, file),
            Identifier(image.study_uid, file=file),
            Identifier(image.series_uid, file=file),
        ]
        yield from (each for each in identifiers if each.text not in typed)
    yield from (name for name in _patients_own_names(images, root) if name.text not in typed)


def _patients_own_names(images: pd.DataFrame, root: Path) -> Iterator[Identifier]:
    """Yield the names of files and folders, at each depth where most are one patient's own.

    So `Smith_Anna` is among them, and `CT`, `train` or `benign` isn't.
    """
    patients_of: dict[str, set[str]] = defaultdict(set)
    names_by_depth: dict[int, dict[str, tuple[str, str, str]]] = defaultdict(dict)
    for image in images.itertuples():
        *folders, file_name = image.path.split("/")
        names = [(name, "folder") for name in folders] + [(_stem(file_name), "file")]
        for depth, (name, kind) in enumerate(names):
            patients_of[name].add(image.patient_id or image.study_uid)
            names_by_depth[depth].setdefault(name, (kind, image.series_uid, image.path))
    if len(set().union(*patients_of.values())) < 2:
        return
    prefix = f"{root.absolute()}/"
    for sources in names_by_depth.values():
        own = [name for name in sources if len(patients_of[name]) == 1]
        for name in own if 2 * len(own) > len(sources) else ():
            kind, series_uid, path = sources[name]
            yield Identifier(name, kind, series_uid, prefix + path)


def _stem(file_name: str) -> str:
    """Return a name without its extension. The last part of a UID is none."""
    stem, _, extension = file_name.rpartition(".")
    return stem if stem and extension.isalpha() else file_name
