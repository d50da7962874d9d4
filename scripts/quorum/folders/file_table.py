"""The table of files: the role of each file or segment in a folder, or why it is unused."""

import difflib
import functools
import os
import re
import unicodedata
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal, TypeAlias

import pandas as pd

from quorum.cases.case import CaseLabel, Coding
from quorum.cases.patterns import WILDCARDS, Pattern, parse_pattern
from quorum.cases.review_folder import is_review_folder, review_folder
from quorum.cases.settings import SETTINGS_FILE, FolderSettings, OpenQuestionError
from quorum.core.data_kinds import DataKind
from quorum.core.errors import InputError, check_name
from quorum.core.facts import Fact
from quorum.core.files import sha256_file
from quorum.core.output_folders import MANIFEST_NAME, Manifest
from quorum.core.tables import csv_text
from quorum.core.walking import UNREADABLE, UnusedFile, is_hidden, unreadable_among, walk
from quorum.images.dicom.images_2d import frame_path
from quorum.images.local_files import FileIndex, read_index
from quorum.images.suffixes import IMAGE_SUFFIXES, SLICER_SUFFIX
from quorum.names.files import UNSUPPORTED_SUFFIXES, group_similar_paths
from quorum.spreadsheets.reading import Spreadsheet, StatedEncoding, find_spreadsheets

TABLE_NAME = "files.csv"
COLUMNS = ("path", "segment", "role", *WILDCARDS, "merge", "reason")
ANNOTATION_SUFFIXES = (".json", ".xml", ".txt")
NO_PATIENT = "not in the table"
CONFLICTING_CLASS = "conflicting classes"

Role: TypeAlias = Literal["image", "mask", "target", "field_of_view", "unused"]

# The folder of a study's results has this file.
_STUDY_MARKER = "source.json"
# DICOM files can have any name, so it is easier to say which files aren't DICOM.
_NOT_DICOM = re.compile(
    r"\.(?:(?:json|[ct]sv|xlsx?)(?:#[^/]+)?|xml|txt|ya?ml|md|html?|pdf|db|ini|cfg|py|z?raw|zip|gz)$",
    re.IGNORECASE,
)
_NUM_NEAREST_PATHS = 3
_MAX_COMPARED_PATHS = 500


@dataclass(frozen=True)
class FolderQuery:
    """A folder, and how to interpret it."""

    root: Path
    settings: FolderSettings = field(default_factory=FolderSettings)
    needs_images: bool | None = True
    """Whether masks without an image are excluded. With None, they are if there are images."""
    trusts_patient_ids: bool = False
    """Whether all DICOM files may be one patient's, as in a shard of a public collection."""
    skipped_folders: tuple[Path, ...] = ()
    """Folders that are no part of it even if they are inside, such as a model's masks."""
    model_channels: tuple[str, ...] = ()
    """The channels of a model that is to be applied. They choose among DICOM series."""
    model_volumes: tuple[str, ...] = ()
    """For each of these, the volume of a series that it was learned from, such as `b1000`."""
    is_for_prediction: bool = False
    """Whether masks are left unused, and every volume is a case unless one is named."""
    splits_loops: bool = False
    """Whether each frame of a loop is a case, as for a model that segments 2D images."""
    uses_review: bool = True
    """Whether the user's corrections and decisions are applied."""
    read_index: Callable[[Path], FileIndex] = field(
        default_factory=lambda: functools.cache(read_index), compare=False, repr=False
    )
    """Reads all headers, which takes minutes, once for this query and its `replace`d copies."""

    @functools.cached_property
    def paths(self) -> list[str]:
        """The relative paths of its files, sorted, except hidden ones and Quorum's own results.

        Files that can't be opened are among them, so that their cases don't seem complete.
        """
        paths = [entry for entry in self._entries if isinstance(entry, str)]
        closed = (entry.path for entry in self.unreadable if entry.reason == UNREADABLE)
        return sorted(paths + [path for path in closed if not path.endswith("/")])

    @functools.cached_property
    def image_paths(self) -> list[str]:
        """Those of `paths` that are in an image format other than DICOM."""
        return [path for path in self.paths if path.lower().endswith(IMAGE_SUFFIXES)]

    @property
    def encoding(self) -> StatedEncoding:
        """That of its CSV files which aren't in Unicode."""
        return StatedEncoding.of_folder(self.settings.encoding)

    @functools.cached_property
    def spreadsheets(self) -> list[Spreadsheet]:
        """Its tables, except those that the setting `join_by` ignores.

        Raises:
            InputError: If that setting gives a column of another table.
        """
        files = {file.name: file for file in find_spreadsheets(self.root, self.encoding)}
        choices = self.settings.join_by or {}
        for name, choice in choices.items():
            # A table of boxes may be in a subfolder.
            if choice and files and name not in map(os.path.basename, self.paths):
                check_name(
                    name,
                    files,
                    "table",
                    "correct the spreadsheet's file name under `join_by` in the file "
                    f"{SETTINGS_FILE} in your data folder",
                )
        return [file for name, file in files.items() if choices.get(name, "") is not None]

    @functools.cached_property
    def unreadable(self) -> list[UnusedFile]:
        """Its files and folders that can't be opened."""
        return unreadable_among(self._entries)

    @functools.cached_property
    def _entries(self) -> list[str | UnusedFile]:
        by_path = {
            entry if isinstance(entry, str) else entry.path: entry for entry in walk(self.root)
        }
        visible = [path for path in by_path if not is_hidden(path)]
        folders = _with_parents({path.rpartition("/")[0] for path in visible} - {""})
        outputs = {
            f"{folder}/{name}": digest
            for folder in folders
            for name, digest in Manifest.read(self.root / folder / MANIFEST_NAME).digests.items()
        }
        visible = _without_outputs(self.root, visible, outputs)
        skipped = tuple(
            f"{folder}/"
            for folder in folders
            if os.path.lexists(self.root / folder / _STUDY_MARKER)
            or is_review_folder(self.root / folder)
        )
        for folder in (*self.skipped_folders, review_folder(self.root, self.settings)):
            skipped += (f"{os.path.relpath(folder.resolve(), self.root.resolve())}/",)
        return [by_path[path] for path in visible if not path.startswith(skipped)]


@dataclass(slots=True)
class FileRow:
    """A file, or one segment of a file. What a format doesn't know stays empty.

    The fields from `case` to `site` are the wildcards; `category` is `class`.
    """

    path: str
    """Relative to the folder, unless a user's table has an absolute one."""
    role: Role
    case: str = ""
    patient: str = ""
    reader: str = ""
    repeat: str = ""
    structure: str = ""
    channel: str = ""
    category: str = ""
    part: str = ""
    site: str = ""
    segment: str = ""
    """The segment's name in the file, or that of a DICOM volume or frame; empty for all of it."""
    merge: bool = False
    """Whether it is merged with the other masks of its case, reader and structure."""
    reason: str = ""
    """Why it is unused or, if it has a role, why its case is excluded."""
    detail: str = ""
    cells: Mapping[str, str] | None = None
    """The further columns of a user's table, as they are written; None if no table has its row."""
    labels: dict[str, CaseLabel] = field(default_factory=dict)
    """What the `cells` mean; see `labels.assign_labels`."""
    patient_ids: dict[str, str] = field(default_factory=dict)
    """Further IDs of its patient, by where they are from."""

    # What the headers of DICOM files add.
    series: str = ""
    """If it is part of a volume: its series' UID, with the `volume_name` if there are others."""
    frame_index: int | None = None
    """If its image is one frame of the file: which."""
    modality: str = ""
    laterality: str = ""
    """`left` or `right`. It is only read if a spreadsheet names sides."""
    coding: Coding = "labels"
    numbers: tuple[int, ...] | None = None
    """The numbers of the segments that have this name."""
    data_kind: DataKind = "scan"

    def image_in(self, root: Path) -> str:
        """Return what stands for its image among a case's `images`."""
        path = str(root / self.path)
        return self.series or (
            path if self.frame_index is None else frame_path(path, self.frame_index)
        )

    def set_unused(self, reason: str) -> None:
        """Take its role away."""
        self.role = "unused"
        self.reason = reason


@dataclass(eq=False)
class FileTable:
    """The files of a folder, and how their roles are known."""

    rows: list[FileRow]
    origin: str
    """Where the roles come from, such as `your patterns`."""
    patterns: FolderSettings | None = None
    """The patterns that filled it, whether the user's or proposed ones."""
    is_guessed: bool = False
    """Whether Quorum proposed the patterns."""
    has_dicom: bool = False
    """Whether some rows are still to be completed from DICOM headers."""
    needs_names: bool = False
    """Whether only the names of its files tell which are one image, as in a folder of new ones."""
    patient_origin: str = ""
    reader_origin: str = ""
    has_patient_column: bool = False
    """Whether a spreadsheet's column is where the patients come from."""
    are_patients_stated: bool = False
    """Whether a setting, a wildcard, a table or DICOM names the patients."""
    questions: list[OpenQuestionError] = field(default_factory=list)
    """What is open about patients and classes. They are asked once the files' roles are sure."""
    listed_in: Sequence[str] = ()
    """The names of the spreadsheets that list its files."""
    join_by: dict[str, str | None] = field(default_factory=dict)
    """The keys that its format defines, as in the setting of this name."""
    table_facts: list[Fact] = field(default_factory=list)
    """How each spreadsheet was joined to the cases."""
    private_columns: set[str] = field(default_factory=set)
    """The columns of a hospital's list of patients, which may have names and dates of birth."""
    class_origin: str = ""
    findings: dict[str, str] = field(default_factory=dict)
    """The labels that are 1, 0 or nan for unknown, each with how its cells were read."""
    label_facts: list[Fact] = field(default_factory=list)
    """What was merged, left out or doubted among the classes."""
    box_columns: Sequence[str] = ()
    """The columns of its spreadsheets of boxes. Their cells describe boxes, and not cases."""
    offered_channels: str = ""
    """A line for quorum.yaml that joins its DICOM series, if most patients have the same ones."""
    volume_choices: dict[str, tuple[str, ...]] = field(default_factory=dict)
    """For each volume that was taken from a series by default, the names of all that it has."""
    unused_boxes: str = ""
    """The format of its boxes, if they aren't used because the folder has other labels."""

    @property
    def has_boxes(self) -> bool:
        """Whether its masks are boxes."""
        return any(row.coding == "boxes" for row in self.rows)

    def with_role(self, role: Role) -> list[FileRow]:
        """Return the rows that have a role."""
        return [row for row in self.rows if row.role == role]


def may_be_dicom(path: str) -> bool:
    """Return whether a file's name is that of no other known format."""
    is_image = path.lower().endswith((*IMAGE_SUFFIXES, *UNSUPPORTED_SUFFIXES))
    return not is_image and not _NOT_DICOM.search(path)


def match_patterns(
    query: FolderQuery, patterns: FolderSettings, *, strict: bool = True
) -> list[FileRow]:
    """Return a row for each image file that one of the `patterns` matches.

    If several match, the most specific counts: `{case}_mask.png` rather than `{case}.png`.

    Raises:
        InputError: If `strict`, and a pattern matches nothing.
    """
    entries = {
        "field_of_view": patterns.field_of_view,
        "mask": patterns.masks,
        "target": patterns.targets,
        "image": patterns.images,
    }
    compiled = [(parse_pattern(entry), role) for role in entries for entry in entries[role] or ()]
    compiled.sort(key=lambda pair: pair[0].specificity, reverse=True)
    rows = []
    remaining = [*query.image_paths, *_dicom_candidates(query)]
    for suffix in ANNOTATION_SUFFIXES:
        if any(role == "mask" and each.text.lower().endswith(suffix) for each, role in compiled):
            remaining += (path for path in query.paths if path.lower().endswith(suffix))
    for pattern, role in compiled:
        unmatched = []
        # macOS writes letters and their accents apart.
        matches = pattern.match_each([unicodedata.normalize("NFC", path) for path in remaining])
        for path, values in zip(remaining, matches, strict=True):
            is_segmentation = path.lower().endswith(SLICER_SUFFIX)
            if values is None or (is_segmentation and role == "image"):
                unmatched.append(path)
                continue
            if is_segmentation:
                values = {name: value.removesuffix(".seg") for name, value in values.items()}
            values["category"] = values.pop("class", "")
            rows.append(FileRow(path, role, merge=pattern.merges, **values))  # type: ignore[arg-type]
        if strict and len(unmatched) == len(remaining):
            raise _no_match_error(pattern, query)
        remaining = unmatched
    return sorted(rows, key=lambda row: row.path)


def to_csv(rows: Sequence[FileRow]) -> str:
    """Return rows as the text of a files.csv, which `formats.files_csv` reads back."""
    label_names = list(dict.fromkeys(name for row in rows for name in row.cells or ()))
    lines = []
    for row in rows:
        # A file's name need not be UTF-8.
        path = os.fsencode(row.path).decode(errors="replace")
        cells = {"path": path, "class": row.category, "merge": "yes" if row.merge else ""}
        standard = [cells[name] if name in cells else getattr(row, name) for name in COLUMNS]
        lines.append([*standard, *((row.cells or {}).get(name, "") for name in label_names)])
    return csv_text(pd.DataFrame(lines, columns=[*COLUMNS, *label_names], dtype=object))


def _without_outputs(root: Path, paths: Sequence[str], digests: Mapping[str, str]) -> list[str]:
    """Leave out what Quorum wrote, except a mask that was corrected among the user's own files."""
    others = (path for path in paths if path not in digests) if digests else ()
    shared = {os.path.dirname(path) for path in others if path.lower().endswith(IMAGE_SUFFIXES)}

    def is_corrected(path: str) -> bool:
        is_among_own = os.path.dirname(path) in shared and path.lower().endswith(IMAGE_SUFFIXES)
        is_readable = is_among_own and os.access(root / path, os.R_OK)
        return is_readable and sha256_file(root / path) != digests[path]

    return [path for path in paths if path not in digests or is_corrected(path)]


def _with_parents(folders: set[str]) -> set[str]:
    parents = {folder.rpartition("/")[0] for folder in folders} - {""}
    return folders | _with_parents(parents) if parents else folders


def _dicom_candidates(query: FolderQuery) -> list[str]:
    images = set(query.image_paths)
    return [path for path in query.paths if path not in images and may_be_dicom(path)]


def _no_match_error(pattern: Pattern, query: FolderQuery) -> InputError:
    what = f"the pattern {pattern.text} matches no file in {query.root}"
    matches = zip(query.paths, pattern.match_each(query.paths), strict=True)
    if path := next((path for path, values in matches if values is not None), None):
        if path in query.image_paths or may_be_dicom(path):
            return InputError(
                f"the file pattern {pattern.text} only matches files that another pattern matches "
                f"too, such as {path}",
                "patterns for the images and the masks that match different files",
                f"make one of the patterns (in {SETTINGS_FILE}, --images or --masks) more "
                "specific, for example by replacing {reader} with a list of the readers' names, "
                "as in {reader,ann|bob}",
            )
        return unsupported_format_error(path)
    examples = [paths[0] for paths in group_similar_paths(query.paths)][:_MAX_COMPARED_PATHS]
    literal = re.sub(r"\{[^/]*?\}|\*", "", pattern.text)
    nearest = difflib.get_close_matches(literal, examples, _NUM_NEAREST_PATHS, cutoff=0)
    expected = f"a pattern for paths such as {', '.join(nearest)}" if nearest else "some files"
    return InputError(
        what,
        expected,
        f"correct the pattern in {SETTINGS_FILE} or on the command line. It must match a file's "
        "whole path inside the data folder, as images/{case}.png matches images/001.png",
    )


def unsupported_format_error(path: str) -> InputError:
    """Return the error for a folder whose images are in the format of this file."""
    return InputError(
        f"the data folder has {Path(path).suffix} files, which Quorum doesn't read, such as {path}",
        "NIfTI, NRRD, MetaImage, DICOM, or 2D images such as PNG",
        "convert them to one of these formats, keeping their spacing and orientation",
    )
