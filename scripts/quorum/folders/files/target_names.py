"""Find the images, and any masks, that are named like a folder's targets."""

import re
from collections.abc import Iterator, Sequence

from quorum.cases.label_files import looks_like_mask
from quorum.cases.patterns import parse_pattern
from quorum.cases.settings import FolderSettings, OpenQuestionError, pattern_line
from quorum.folders.file_table import FileRow, FolderQuery, match_patterns, may_be_dicom
from quorum.images.suffixes import IMAGE_SUFFIXES

_NUM_EXAMPLES = 3


def with_image_patterns(query: FolderQuery) -> FolderSettings:
    """Return a folder's settings, which have `targets`, with patterns for its images and masks.

    Raises:
        OpenQuestionError: If no files are named like the targets, or several kinds of images are.
    """
    settings = query.settings
    if settings.images:
        return settings
    rows = match_patterns(query, settings)
    targets = [row for row in rows if row.role == "target"]
    taken = {row.path for row in rows}
    others = [path for path in query.paths if path not in taken and _may_be_image(path)]
    examples = dict(_propose_patterns(targets, others))
    masks = [pattern for pattern, path in examples.items() if looks_like_mask(query.root / path)]
    images = [pattern for pattern in examples if pattern not in masks]
    if len(images) != 1:
        raise OpenQuestionError(
            f"it is unclear which files in {query.root} are the images that belong to `targets`",
            "a pattern for the images to restore, with {channel} if a case has several files",
            *(pattern_line("images", [each]) for each in images or ["images/{case}.nii.gz"]),
        )
    only_masks = masks if len(masks) == 1 else None
    return settings.replace(images=images, masks=settings.masks or only_masks)


def _may_be_image(path: str) -> bool:
    return path.lower().endswith(IMAGE_SUFFIXES) or may_be_dicom(path)


def _propose_patterns(
    targets: Sequence[FileRow], paths: Sequence[str]
) -> Iterator[tuple[str, str]]:
    """Yield each pattern that pairs some of the paths with most targets, and one of its paths."""
    by_case = {(row.case, row.patient): row for row in targets}
    examples = list(by_case.values())[:: max(1, len(by_case) // _NUM_EXAMPLES)]
    proposals = {_as_pattern(path, target): path for target in examples for path in paths}
    for pattern, path in proposals.items():
        if not pattern:
            continue
        matches = filter(None, parse_pattern(pattern).match_each(paths))
        cases = {(values.get("case", ""), values.get("patient", "")) for values in matches}
        if 2 * len(cases & by_case.keys()) >= len(by_case):
            yield pattern, path


def _as_pattern(path: str, target: FileRow) -> str:
    """Return a path with wildcards in place of a target's names; empty if it lacks one of them."""
    names = {"case": target.case, "patient": target.patient}
    shared = {"part": target.part, "site": target.site}
    if re.search("[{}*]", path) or not any(name and name in path for name in names.values()):
        return ""
    pattern = path
    for wildcard, name in (names | shared).items():
        if name:
            whole_word = rf"(?<![^\W_])(?<!{{){re.escape(name)}(?![^\W_])"
            pattern, count = re.subn(whole_word, f"{{{wildcard}}}", pattern)
            if not count and wildcard in names:
                return ""
    folder = pattern.rpartition("/")[0]
    is_series = may_be_dicom(path) and re.search("{(case|patient)}", folder)
    return f"{folder}/*" if is_series else pattern
