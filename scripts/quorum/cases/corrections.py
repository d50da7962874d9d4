"""Let the edited masks of a review folder replace a case's own, whatever the format of those."""

import os
import re
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

from quorum.cases.case import IGNORED_SEGMENT, FolderCase, MaskSource
from quorum.cases.label_digests import masks_digest, texts_digest, voxels_digest
from quorum.cases.label_files import read_labels
from quorum.cases.reading import CaseMasks
from quorum.cases.review_folder import SCENES, copy_name, read_copies
from quorum.core.errors import Dropped, InputError
from quorum.core.files import sha256_file
from quorum.core.walking import list_data_files
from quorum.images.legend import Legend
from quorum.images.mask import Mask
from quorum.images.suffixes import IMAGE_SUFFIXES
from quorum.names.spellings import spelled_as

_OBJECT_NUMBER = re.compile(r"[ _]*\d+$")


class Corrections:
    """The masks in a review folder.

    Args:
        folder: That folder.
        read_masks: Reads a case's masks.

    Attributes:
        copies: What was exported into it.
        of_changed_originals: Those corrections whose original has changed since it was exported.
    """

    def __init__(self, folder: Path, read_masks: Callable[[FolderCase], CaseMasks]) -> None:
        self.folder = folder
        self.copies = read_copies(folder)
        self._seen: set[str] = set()
        self.of_changed_originals: list[str] = []
        self._read_masks = read_masks
        self._files = list_data_files(folder) if os.path.isdir(folder) else {}

    def apply(self, case: FolderCase) -> FolderCase:
        """Return a case with the corrections that are saved now. An unchanged copy is none.

        Raises:
            InputError: If one can't be used. Its original is never used silently instead.
        """
        case = without_corrections(case)
        sources = [
            source
            for reader in case.readers
            if (name := self._file_of(case, reader))
            for source in self._correction(case, reader, name)
        ]
        return replace(case, masks=(*case.masks, *sources))

    def others(self) -> list[str]:
        """Return the edited or added image files that `apply` has found no case for."""
        images = (name for name in self._files if name.lower().endswith(IMAGE_SUFFIXES))
        masks = (name for name in images if not name.startswith(f"{SCENES}/"))
        return [name for name in masks if name not in self._seen and not self._is_unedited(name)]

    def read_as_stored(self, case: FolderCase) -> CaseMasks:
        """Return a case's masks, which ignore only the voxels that their files mark so."""
        legend = replace(case.legend, has_skipped_slices=False)
        return self._read_masks(
            replace(case, field_of_view=None, skips_slices=False, legend=legend)
        )

    def digests(self, case: FolderCase) -> dict[str, str]:
        """Return the digest of each reader's masks, and under "" that of the case's classes."""
        # Without classes or findings, any column of a table may be learned.
        columns = case.legend.findings if case.category or case.legend.findings else case.labels
        findings = (f"{name} {case.labels.get(name)}" for name in columns)
        digests = {"": texts_digest([f"class {case.category}", *findings])}
        if case.masks:
            masks = self.read_as_stored(case)
            digests |= {reader: masks_digest(parts_of(masks, reader)) for reader in case.readers}
        return digests

    def _is_unedited(self, name: str) -> bool:
        """Return whether a file is still the copy of an original that was exported."""
        path, copy = self.folder / name, self.copies.get(name)
        return bool(copy and os.access(path, os.R_OK) and copy.sha256 == sha256_file(path))

    def _file_of(self, case: FolderCase, reader: str) -> str | None:
        found = [name for name in possible_names(case, reader) if name in self._files]
        self._seen.update(found)
        edited = [name for name in found if not self._is_unedited(name)]
        if len(edited) > 1:
            raise InputError(
                f"{self.folder} has two corrections of one mask, {' and '.join(edited)}",
                "one correction for each case and reader",
                "delete one of them",
            )
        return next(iter(edited), None)

    def _correction(self, case: FolderCase, reader: str, name: str) -> list[MaskSource]:
        """Return the sources in an edited file; none if it was only saved again."""
        try:
            sources = list(self._sources(case, reader, name))
            corrected = self.read_as_stored(replace(case, masks=(*case.masks, *sources)))
        except Dropped as fault:
            raise self._unusable_error(name, fault.detail) from fault
        for file in corrected.unusable:
            if file.path == str(self.folder / name):
                raise self._unusable_error(name, file.detail)

        original = self.read_as_stored(case)
        today = masks_digest(parts_of(original, reader))
        exported = self.copies[name].original if name in self.copies else today
        has_same_masks = masks_digest(parts_of(corrected, reader)) in (today, exported)
        if has_same_masks and _ignored_digest(corrected) == _ignored_digest(original):
            return []
        if exported != today:
            self.of_changed_originals.append(name)
        return sources

    def _sources(self, case: FolderCase, reader: str, name: str) -> Iterator[MaskSource]:
        """Yield a source for each segment, and an empty one for each that was removed.

        Raises:
            Dropped: If the file is damaged, or a segment that isn't empty has an unknown name.
        """
        if case.legend.object_kind == "boxes":
            raise Dropped("boxes", "boxes are corrected in their own files")
        whole = MaskSource(str(self.folder / name), reader, coding="correction", is_numbered=True)
        file = read_labels(whole)
        if not file.segments:
            raise Dropped("no names", "it has no segments with names")
        known = [structure.name for structure in case.legend.structures]
        labelled = {source.structure for source in case.masks if source.reader == reader}
        exported = self.copies[name].structures if name in self.copies else tuple(labelled)
        # The settings may select some of the structures. If one is new, it may have been renamed.
        unselected = set(exported) - set(known) if labelled <= set(exported) else set()
        for segment in file.segments:
            structure = _structure_of(segment.name, case.legend)
            if structure in (*known, IGNORED_SEGMENT):
                yield replace(
                    whole, structure=structure, layer=segment.layer, values=(segment.value,)
                )
            elif structure not in unselected and segment.value in file.layers[segment.layer]:
                detail = f"its segment {segment.name} is none of the structures {', '.join(known)}"
                raise Dropped("unknown labels", detail)
        yield from (replace(whole, structure=each, values=()) for each in known if each in exported)

    def _unusable_error(self, name: str, detail: str) -> InputError:
        return InputError(
            f"the correction {self.folder / name} can't be used: {detail}",
            "a segmentation of the case's image, whose segments are named after the structures",
            "mend it in 3D Slicer, or delete it to use the original mask",
        )


def without_corrections(case: FolderCase) -> FolderCase:
    """Return a case with only the masks of its data folder."""
    return replace(case, masks=tuple(mask for mask in case.masks if not mask.is_correction))


def possible_names(case: FolderCase, reader: str) -> list[str]:
    """Return the paths that a reader's correction may have in a review folder."""
    readers = (reader, "") if case.readers == [reader] else (reader,)
    names = (
        copy_name(case.name, name, is_for_slicer=is_for_slicer)
        for name in readers
        for is_for_slicer in (True, False)
    )
    return list(dict.fromkeys(names))


def parts_of(masks: CaseMasks, reader: str) -> list[tuple[str, Mask]]:
    """Return a reader's objects, or else each of their structures, with the structures' names."""
    if masks.instances:
        return [(each.structure, each.mask) for each in masks.instances.get(reader, ())]
    return [(name, drawn[reader]) for name, drawn in masks.by_structure.items() if reader in drawn]


def _ignored_digest(masks: CaseMasks) -> str:
    return "" if masks.ignored is None else voxels_digest(Mask.of(masks.ignored))


def _structure_of(segment: str, legend: Legend) -> str:
    """Return the structure that a segment's name means. An object's may end in a number."""
    known = [*(structure.name for structure in legend.structures), IGNORED_SEGMENT]
    name = spelled_as(segment, known)
    if name in known or not legend.object_kind:
        return name
    if len(legend.structures) == 1:
        return known[0]
    return spelled_as(_OBJECT_NUMBER.sub("", segment), known)
