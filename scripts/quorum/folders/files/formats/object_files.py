"""A mask file for each object, as in the Data Science Bowl of 2018.

Example:
    train/x/images/x.png  train/x/masks/mask_001.png  train/x/masks/mask_002.png
"""

import re
from collections import Counter

from quorum.cases.settings import FolderSettings
from quorum.folders.file_table import FileTable, FolderQuery, match_patterns
from quorum.folders.files.layouts.name_clues import are_readers
from quorum.folders.files.name_patterns import literal
from quorum.names.files import NUMBER, PART_NAME

_MASK = re.compile(r"(?P<parent>(?:[^/]+/)*)(?P<case>[^/]+)/masks/(?P<name>[^/]+)")


def list_files(query: FolderQuery) -> FileTable | None:
    """Return the images and masks, if cases have varying numbers of masks with no real names."""
    masks = list(filter(None, map(_MASK.fullmatch, query.image_paths)))
    names = {mask["name"] for mask in masks}
    are_unnamed = len(names) == len(masks) or len({NUMBER.sub("0", name) for name in names}) == 1
    counts = Counter((mask["parent"], mask["case"]) for mask in masks)
    if not are_unnamed or are_readers(names) or len(set(counts.values())) < 2:
        return None
    parents = sorted({_pattern_of(parent) for parent, _ in counts})
    patterns = FolderSettings.with_patterns(
        images=[f"{parent}{{case}}/images/{{case}}.*" for parent in parents],
        masks=[f"{parent}{{case}}/masks/*" for parent in parents],
    )
    table = FileTable(match_patterns(query, patterns, strict=False), "a file per object", patterns)
    return table if table.with_role("image") else None


def _pattern_of(parent: str) -> str:
    first, *others = parent.split("/")
    return "/".join(
        ["{part}" if PART_NAME.fullmatch(first) else literal(first), *map(literal, others)]
    )
