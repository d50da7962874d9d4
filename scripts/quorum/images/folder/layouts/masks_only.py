"""Masks without images: ann/x.png, x/ann.png, x_ann.png, or ann.png for a single case."""

import contextlib
import re
import statistics
from collections import defaultdict
from collections.abc import Mapping, Sequence
from pathlib import Path

from quorum.core.errors import Dropped
from quorum.images.folder.cases import Case, FolderQuery, MaskSource
from quorum.images.folder.label_files import looks_like_mask, read_labels
from quorum.images.folder.names import (
    MASK_FOLDER,
    SEPARATORS,
    anatomy_in,
    find_patient,
    image_files,
    image_stem,
    is_reader_name,
    pairing_key,
    without_role,
)
from quorum.images.folder.pairing import KeyIndex, mask_sources, pair_mask
from quorum.images.folder.settings import FolderSettings, open_question
from quorum.images.mask import Mask

DESCRIPTION = "masks without images, in a folder per reader or per case"

_LAST_WORD = re.compile(
    rf"(.+?)[{SEPARATORS}]+((?:(?:reader|rater|observer|expert)[{SEPARATORS}])?[^{SEPARATORS}]+)",
    re.IGNORECASE,
)
_DOCTOR = re.compile(rf"dr[{SEPARATORS}]*\d|dr[{SEPARATORS}]\D+", re.IGNORECASE)
_CASE_NAME = re.compile(
    rf"case|patient|subject|image|scan|\d{{3}}|^(?:[cps]|pat|pt|sub|id|img|ct|mri?)[{SEPARATORS}]?\d",
    re.IGNORECASE,
)
# ASSUME: masks of one case overlap more than those of one reader, by a Dice of 0.2 (choice).
_MIN_DICE_LEAD = 0.2
_MAX_COMPARED = 5


def recognises(root: Path) -> bool:
    """Return whether even the folder's largest image file is a mask, as are its first ones."""
    paths = image_files(root)
    largest = sorted(paths, key=lambda path: path.stat().st_size)[-1:]
    return bool(paths) and all(map(looks_like_mask, largest + paths[:2]))


def list_cases(query: FolderQuery) -> list[Case]:
    """Return a case for each name that readers' masks share.

    Raises:
        InputError: If the names don't tell readers from cases.
    """
    paths = image_files(query.root)
    if _are_numbered_cases(paths) and query.settings.masks_are is None:
        keys = {pairing_key(image_stem(path)) for path in paths}
    else:
        keys = _case_keys({_name_parts(path, query.root): path for path in paths}, query.settings)
    index = KeyIndex(keys)
    masks = [pair_mask(path, path.parent.relative_to(query.root).parts, index) for path in paths]
    if not keys:
        name = query.root.resolve().name
        masks = [mask._replace(key=name, tags=(mask.key,)) for mask in masks]
    return [
        Case(key, find_patient(key, query.settings.patient), masks=sources)
        for key, sources in mask_sources(masks).items()
    ]


def _are_numbered_cases(paths: Sequence[Path]) -> bool:
    """Return whether the files are one reader's, such as lung_001 and lung_002 in one folder."""
    stems = [image_stem(path) for path in paths]
    if len({path.parent for path in paths}) > 1 or any(map(is_reader_name, stems)):
        return False
    if len({re.sub(r"\d+", "0", stem) for stem in stems}) > 1:
        return False
    numbers = zip(*(re.findall(r"\d+", stem) for stem in stems), strict=True)
    return any(len(set(column)) == len(stems) for column in numbers)


def _name_parts(path: Path, root: Path) -> tuple[str, str]:
    """Return the two parts of a path of which one is the case, and the other the reader."""
    folders = [name for name in path.relative_to(root).parts[:-1] if without_role(name)]
    stem = pairing_key(image_stem(path))
    if len(folders) > 1:
        return folders[0], folders[1]
    if folders:
        repeated = rf"(?:^|[{SEPARATORS}]){re.escape(folders[0])}(?:$|[{SEPARATORS}])"
        return folders[0], re.sub(repeated, "", stem) or stem
    words = _LAST_WORD.fullmatch(stem)
    return (words[1], words[2]) if words else ("", stem)


def _case_keys(files: Mapping[tuple[str, str], Path], settings: FolderSettings) -> set[str]:
    """Return the cases' keys, given files by their `_name_parts`; none for a single case."""
    firsts = {first for first, _ in files}
    seconds = {second for _, second in files}
    if "" in firsts or firsts <= {"reader", "rater", "observer", "expert"}:
        return set()
    if len(firsts) == 1 and all(map(str.isdigit, seconds)):
        return seconds
    evidence = _evidence_of_readers(firsts, settings)
    other_evidence = _evidence_of_readers(seconds, settings)
    if evidence == other_evidence:
        are_readers_first = _are_readers_first_by_overlap(files)
    else:
        are_readers_first = evidence > other_evidence
    return set(map(pairing_key, seconds if are_readers_first else firsts))


def _evidence_of_readers(names: set[str], settings: FolderSettings) -> tuple[bool, ...]:
    """Return what says that names are readers' or structures', not cases', the weightiest first."""

    def any_matches(pattern: str | None) -> bool:
        return any(pattern and re.fullmatch(pattern, pairing_key(name)) for name in names)

    return (
        any_matches(settings.reader),
        not any_matches(settings.patient),
        any(is_reader_name(name) or MASK_FOLDER.fullmatch(name) for name in names),
        all(map(_DOCTOR.fullmatch, names)),
        not all(map(_CASE_NAME.search, names)),
        len(names) > 1,
        not all(map(str.isdigit, names)),
        settings.masks_are == "structures" and any(map(anatomy_in, names)),
    )


def _are_readers_first_by_overlap(files: Mapping[tuple[str, str], Path]) -> bool:
    """Return whether the paths are like ann/x.png, rather than x/ann.png.

    Raises:
        InputError: If the masks don't tell either.
    """
    lead = _mean_dice(files, shared_part=1) - _mean_dice(files, shared_part=0)
    firsts = sorted({first for first, _ in files})
    # One organ overlaps from patient to patient too.
    may_be_structures = len({anatomy_in(second) for _, second in files}) > 1
    if lead <= -_MIN_DICE_LEAD or (lead >= _MIN_DICE_LEAD and not may_be_structures):
        return lead > 0
    are_only_seconds_numbered = all(
        re.search(r"\d", second) and not re.search(r"\d", first) for first, second in files
    )
    if are_only_seconds_numbered and lead >= 0:
        return True
    pattern = "|".join(re.escape(pairing_key(name)) for name in firsts)
    raise open_question(
        f"{', '.join(firsts[:_MAX_COMPARED])} may be readers or patients",
        "names that tell, such as reader1 or case1",
        f"reader: ^({pattern})$",
        f"patient: ^({pattern})$",
    )


def _mean_dice(files: Mapping[tuple[str, str], Path], shared_part: int) -> float:
    """Return the mean Dice of a few pairs of files whose names share a part."""
    groups = defaultdict(list)
    for parts, path in files.items():
        groups[parts[shared_part]].append(path)
    pairs = [paths[:2] for paths in groups.values() if len(paths) > 1]
    scores = []
    for pair in pairs[:_MAX_COMPARED]:
        # A damaged file is excluded later, with its reason.
        with contextlib.suppress(Dropped):
            one, other = (
                Mask.of(read_labels(MaskSource(str(path))).layers[0] != 0) for path in pair
            )
            scores.append(one.dice(other) if one.shape == other.shape else 0)
    return statistics.fmean(scores or [0])
