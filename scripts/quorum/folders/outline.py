"""A first look at a folder, from which a study is planned before any job has read its files.

It runs only the door's first stages, from `door.receive` to the roles of the files, and reads
headers or masks only where names don't suffice. `door.state` opens every image and mask, which no
dry run could afford. A cluster's jobs reuse the answers.
"""

import functools
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple, Self

from quorum.cases.outlines import file_of
from quorum.cases.settings import FolderSettings
from quorum.core.errors import InputError
from quorum.folders.description import describe_folder
from quorum.folders.door import receive
from quorum.folders.file_table import FileTable, FolderQuery
from quorum.folders.files import listing
from quorum.folders.parsers.declarations import read_declaration
from quorum.names.files import published_part
from quorum.spreadsheets.reading import find_spreadsheets


class Patients(NamedTuple):
    """Some patients' names, and whether these come from DICOM."""

    names: set[str]
    is_private: bool


class Labels(NamedTuple):
    """What there is to learn from a folder. Findings count as classes."""

    has_masks: bool
    has_classes: bool
    has_targets: bool


@dataclass(frozen=True)
class FolderOutline:
    """What the names of a folder's files show. Its methods read more, and may be slow.

    Every part raises an `InputError`, with lines to paste, if the files' roles are unclear.
    """

    root: Path
    settings: FolderSettings

    @classmethod
    def of(cls, location: Path, overrides: FolderSettings) -> Self:
        """Take a folder and its settings as the door does."""
        given = receive(location, overrides)
        return cls(given.location, given.settings)

    @property
    def used_files(self) -> list[str]:
        """The paths of its images and masks, as the folder or its table has them."""
        return list(
            dict.fromkeys(file_of(row.path) for row in self._roles.rows if row.role != "unused")
        )

    @property
    def has_dicom(self) -> bool:
        """Whether its methods have to read all DICOM headers."""
        return self._roles.has_dicom

    @property
    def has_folds(self) -> bool:
        """Whether its own paths or table put its cases into folds."""
        return any(row.part == "fold0" for row in self._roles.rows)

    @property
    def has_targets(self) -> bool:
        """Whether its images are to be turned into others."""
        return bool(self._roles.with_role("target"))

    @property
    def has_objects(self) -> bool:
        """Whether its labels are instances or boxes."""
        has_instances = self.settings.instances
        if has_instances is None:
            has_instances = read_declaration(self.root).has_instances
        return has_instances or self._roles.has_boxes

    @property
    def may_be_sparse(self) -> bool:
        """Whether its masks may be scribbles, or on every few slices."""
        ignored = self.settings.ignore or read_declaration(self.root).ignored
        return bool(ignored) or self.settings.empty_slices == "not_drawn"

    def labels(self) -> Labels:
        """Return its kinds of labels."""
        table = self._roles
        # Only the headers tell whether DICOM files in a folder per class include masks.
        has_dicom_classes = table.has_dicom and any(row.category for row in table.rows)
        if has_dicom_classes or find_spreadsheets(self.root):
            table = self._files
        has_classes = bool(table.findings) or any(row.category for row in table.rows)
        return Labels(bool(table.with_role("mask")), has_classes, bool(table.with_role("target")))

    def labelled_patients(self) -> Patients:
        """Return those outside its test set who have a target or a mask, or else a class."""
        table = self._files
        used = [row for row in table.rows if row.role != "unused" and not row.reason]
        label_role = "target" if table.with_role("target") else "mask"
        labelled = [row for row in used if row.role == label_role] or used
        training = [row for row in labelled if published_part(row.part) != "test"]
        return Patients({row.patient for row in training or labelled}, table.has_dicom)

    def fully_labelled_patients(self) -> Patients:
        """Return the `labelled_patients` without those who have only sparse masks. It reads all."""
        description = describe_folder(self.root, self.settings)
        segmented = [case for case in description.cases if case.masks]
        cases = segmented or [case for case in description.cases if case.category]
        training = [case for case in cases if case.published_part != "test"] or cases
        names = {case.patient for case in training if case.name not in description.sparse_cases}
        return Patients(names, description.is_private)

    def classified_patients(self) -> Patients:
        """Return those outside its test set who have a class or findings."""
        table = self._files
        labelled = [row for row in table.with_role("image") if row.category or table.findings]
        names = {row.patient for row in labelled if published_part(row.part) != "test"}
        return Patients(names, table.has_dicom)

    @functools.cached_property
    def _query(self) -> FolderQuery:
        return FolderQuery(self.root, self.settings)

    @functools.cached_property
    def _roles(self) -> FileTable:
        return self._or_advice(listing.find_roles)

    @functools.cached_property
    def _files(self) -> FileTable:
        return self._or_advice(listing.list_files)

    def _or_advice(self, find: Callable[[FolderQuery], FileTable]) -> FileTable:
        try:
            return find(self._query)
        except InputError:
            # This raises the same error, with lines to paste.
            return describe_folder(self.root, self.settings).files
