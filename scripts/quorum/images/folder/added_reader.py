"""Add a further folder of masks to a description as one more reader, such as a model."""

import re
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path

from quorum.core.errors import Dropped, InputError
from quorum.core.logs import LOG
from quorum.images.folder.cases import MaskSource
from quorum.images.folder.description import FolderDescription, split_segments
from quorum.images.folder.label_files import read_labels
from quorum.images.folder.layouts import dicom
from quorum.images.folder.names import image_files, image_stem, pairing_key
from quorum.images.folder.pairing import KeyIndex, PairedMask, case_keys, pair_mask, split_key
from quorum.images.folder.reading import known_labels
from quorum.images.folder.segments import match_segment
from quorum.images.folder.settings import StructureRule
from quorum.images.folder.structures import split_label_map
from quorum.images.folder.survey import MaskValues


def add_reader(description: FolderDescription, name: str, folder: Path) -> FolderDescription:
    """Return a description in which the masks in a folder are those of one more reader.

    The masks are SEG or RTSTRUCT files of the cases' series, label maps that are named like the
    cases, or a folder per case with a file per structure. A case without one counts as not drawn.

    Raises:
        InputError: If the name is taken, no mask belongs to a case, or one has unknown labels.
    """
    found = _find_masks(description, folder) if folder.is_dir() else {}
    cases = []
    for case in description.cases:
        # A folder inside the described one may have been taken for a reader already.
        masks = [one for one in case.masks if not _is_inside(one.path, folder)]
        if any(source.reader == name for source in masks):
            raise InputError(f"a reader is called {name} already", "a new name", "choose another")
        try:
            added = _assign_structures(found.get(case.name, []), description)
        except Dropped as error:
            expected = "masks with the readers' labels"
            raise InputError(error.detail, expected, "correct or remove it") from error
        cases.append(replace(case, masks=(*masks, *(replace(one, reader=name) for one in added))))

    present = {source.reader for case in cases for source in case.masks}
    if name not in present:
        structures = ", ".join(structure.name for structure in description.structures)
        raise InputError(
            f"{folder} has no mask of any case in {description.root}",
            f"files that are named like the cases, or SEG or RTSTRUCT files, with {structures}",
            "correct the folder, or rename its files",
        )
    others = [reader for reader in description.readers if reader in present - {name}]
    legend = replace(description.legend, readers=(*others, name))
    described = tuple(replace(case, legend=legend) for case in cases if case.masks or case.images)
    return replace(description, cases=described, legend=legend)


def _is_inside(path: str, folder: Path) -> bool:
    return Path(path).parent.resolve().is_relative_to(folder.resolve())


def _find_masks(description: FolderDescription, folder: Path) -> dict[str, list[MaskSource]]:
    """Return the masks in a folder, by the name of their case."""
    cases = description.cases
    found: dict[str, list[MaskSource]] = {case.name: [] for case in cases}
    if any(case.is_series for case in cases):
        by_series = dicom.segments_by_series(dicom.index_folder(folder).masks, folder)
        for case in cases:
            found[case.name] += by_series.get(case.images[0], [])

    name_of = case_keys(cases)
    paths = image_files(folder)
    index = KeyIndex(name_of)
    masks = [pair_mask(path, path.parent.relative_to(folder).parts, index) for path in paths]
    lookalikes = _find_lookalikes([mask for mask in masks if mask.key in name_of], description)
    strays = []
    for path, key, tags in masks:
        if key in name_of and path not in lookalikes:
            found[name_of[key]].append(MaskSource(str(path), structure=" ".join(tags)))
        elif len(cases) == len(paths) == 1 and not _names_another_case(key, name_of):
            LOG.warning("warning: %s is taken for a mask of the only case", path.name)
            found[cases[0].name].append(MaskSource(str(path)))
        else:
            strays.append(path.name)
    if strays:
        message = "warning: %d masks in %s belong to no case, such as %s"
        LOG.warning(message, len(strays), folder, strays[0])
    return found


def _names_another_case(key: str, own_keys: Iterable[str]) -> bool:
    """Return whether a mask's name and its supposed case's both have numbers, but share none."""
    numbers = set(map(int, re.findall(r"\d+", key)))
    own_numbers = set(map(int, re.findall(r"\d+", " ".join(own_keys))))
    return bool(numbers and own_numbers) and numbers.isdisjoint(own_numbers)


def _find_lookalikes(masks: Sequence[PairedMask], description: FolderDescription) -> set[Path]:
    """Return the files whose names only resemble a case's, such as c2_2 or c2_post beside c1.

    A further word is harmless if it names a structure, or if all of several files have it.
    """
    words = {
        mask: parts[1]
        for mask in masks
        if (parts := split_key(pairing_key(image_stem(mask.path)), {mask.key}))
    }
    distinct_words = set(words.values())
    if len(words) > 1 and len(distinct_words) == 1:
        return set()
    rules = _structure_rules(description)
    num_files = Counter(mask.key for mask in masks)
    lookalikes = set()
    for mask, word in words.items():
        # Several files of a case must be named after structures in any event.
        if not word or num_files[mask.key] > 1:
            continue
        is_odd = word.isdigit() or "" in distinct_words
        if is_odd and not match_segment(MaskSource(str(mask.path), structure=word), rules):
            lookalikes.add(mask.path)
    return lookalikes


def _structure_rules(description: FolderDescription) -> dict[str, StructureRule]:
    return description.settings.structures or {one.name: None for one in description.structures}


def _assign_structures(
    sources: Sequence[MaskSource], description: FolderDescription
) -> list[MaskSource]:
    """Return one case's new masks, each with a structure of the description."""
    legend = description.legend
    rules = _structure_rules(description)
    files = {
        source.path: MaskValues.of(read_labels(source.path, known=known_labels(legend)))
        for source in sources
        if not source.is_dicom
    }
    named = [new for source in sources for new in split_segments(source, files.get(source.path))]
    if matches := [new for one in named if one.structure for new in match_segment(one, rules)]:
        return matches
    if len(sources) > 1:
        names = ", ".join(sorted({one.structure or Path(one.path).name for one in named}))
        raise Dropped("unknown labels", f"the masks {names} aren't called {', '.join(rules)}")
    if files:
        return split_label_map(sources[0], files[sources[0].path], legend)
    is_only_structure = len(legend.structures) == 1
    return [replace(one, structure=legend.structures[0].name) for one in named if is_only_structure]
