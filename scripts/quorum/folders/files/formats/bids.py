"""The Brain Imaging Data Structure: images in sub-*, with derived masks or participants.tsv."""

import re
from pathlib import Path

from quorum.folders.file_table import FileRow, FileTable, FolderQuery
from quorum.names.files import image_stem, is_mask_name

_SESSION = re.compile(r"(sub-[^_]+)(?:_ses-[^_]+)?")
_MASK_WORD = re.compile(r"seg|ma?sk|label|lesion|roi|manual", re.IGNORECASE)
_READER = re.compile(r"[-_]?(?:desc-)?((?:rater|reader|expert)-?[^-_]+)")


def list_files(query: FolderQuery) -> FileTable | None:
    """Return the images and masks; None also if there are neither masks nor participants.tsv.

    If the masks are named after images, each image is a case. Otherwise each session is one, with
    its images as channels. The rest of a mask's name is its structure, and perhaps its rater.
    """
    stems = {path: image_stem(Path(path)) for path in query.image_paths if "sub-" in path}
    sessions = {path: match for path, stem in stems.items() if (match := _SESSION.match(stem))}
    images = [path for path in sessions if path.startswith(("sub-", "rawdata/sub-"))]
    derived = [path for path in sessions if path.startswith("derivatives/")]
    if not images:
        return None

    image_stems = {stems[path] for path in images}
    image_of = {path: _image_in_name(stems[path], image_stems) for path in derived}
    masks = []
    for path in derived:
        case = image_of[path] or sessions[path][0]
        rest = stems[path].removeprefix(case).strip("_")
        if _MASK_WORD.search(rest):
            reader = _READER.search(rest)
            row = FileRow(path, "mask", case, patient=sessions[path][1])
            row.reader = reader[1] if reader else ""
            row.structure = _READER.sub("", rest).removesuffix("-manual").strip("_")
            masks.append(row)
    if not masks:
        has_other_masks = any(map(is_mask_name, query.image_paths))
        if has_other_masks or "participants.tsv" not in query.paths:
            return None
        # The other folders have time series and field maps.
        images = [path for path in images if "/anat/" in path] or images
    if len({row.structure for row in masks}) == 1:
        for row in masks:
            row.structure = ""

    is_per_image = any(image_of[row.path] for row in masks)
    rows = []
    for path in images:
        case = stems[path] if is_per_image else sessions[path][0]
        channel = stems[path].removeprefix(case).strip("_")
        rows.append(FileRow(path, "image", case, patient=sessions[path][1], channel=channel))
    table = FileTable(rows + masks, "BIDS", patient_origin="BIDS' subjects")
    if "participants.tsv" in query.paths:
        table.join_by = {"participants.tsv": "participant_id = patient"}
    return table


def _image_in_name(stem: str, image_stems: set[str]) -> str:
    """Return the longest of the images' names that a mask's name starts with; empty for none."""
    while stem and stem not in image_stems:
        stem = stem.rpartition("_")[0]
    return stem
