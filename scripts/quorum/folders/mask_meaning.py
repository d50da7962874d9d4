"""Decide what each mask file means: by its own names, or else by the stated numbers.

No file lends its names or numbers to another, and a file's kind says what a missing structure is.
"""

import os
import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import groupby

from quorum.cases.case import IGNORED_SEGMENT, ONLY_READER, FolderCase, MaskSource
from quorum.cases.outlines import has_outlines, is_yolo
from quorum.cases.settings import OpenQuestionError, StructureRule, UnclearRolesError
from quorum.cases.soft_masks import BINARY_LABELS
from quorum.core.errors import Dropped
from quorum.folders.file_table import FolderQuery
from quorum.folders.files.formats import case_table
from quorum.folders.files.formats.annotated_images import AnnotatedImages
from quorum.folders.files.label_tables import find_label_tables
from quorum.folders.masks import mixed_kinds, numbered_lesions, readers, segments, structures
from quorum.folders.voxels.survey import MaskValues
from quorum.images.legend import UNNAMED_STRUCTURE, Legend, Structure, label_name

_DEFAULT_NAME = re.compile(r"(?:segment|label|channel)[ _]?\d+", re.IGNORECASE)


class MaskMeaning:
    """The structures of a folder's masks. Call `split`, `decide` and `assign` in this order.

    Args:
        query: The folder.
        files: What its mask files hold, by their paths.
        legend: With the background, the ignored labels and the kind of objects.
        rules: The structures that the user or a file such as dataset.json has stated.

    Attributes:
        origin: Where the structures come from, unless they were stated.
        unused: The names that belong to no structure, each with its number of cases.
    """

    def __init__(
        self,
        query: FolderQuery,
        files: Mapping[str, MaskValues],
        legend: Legend,
        rules: Mapping[str, StructureRule],
    ) -> None:
        self.query = query
        self.settings = query.settings
        self.files = dict(files)
        self.legend = legend
        self.rules = dict(rules)
        self.origin = ""
        self.unused: Counter[str] = Counter()
        self._outlined: set[str] = set()

    @property
    def is_missing_absent(self) -> bool:
        """Whether that holds for all kinds of file. Whoever marks objects looks for all classes."""
        return self.settings.missing == "absent" or bool(self.legend.object_kind)

    def split(self, cases: Sequence[FolderCase], annotated: AnnotatedImages) -> list[FolderCase]:
        """Return cases in which each file that is read by its names is replaced by its segments."""
        self._apply_label_tables(cases)
        foreign: list[MaskSource] = []

        def split_file(source: MaskSource) -> list[MaskSource]:
            file = self.files.get(source.path)
            if file is None or not file.segments:
                return [source]
            parts = list(self._segments_of(source, file, annotated))
            if not self._is_read_by_numbers(source, parts):
                return parts
            if not has_outlines(source.path):
                foreign.extend(each for each in parts if not _is_nameless(each.structure))
            return [source]

        cases = readers.change_masks(cases, split_file)
        mixed_kinds.require_one_naming(foreign, len(self.files), self.rules, self.settings)
        return cases

    def decide(
        self, cases: Sequence[FolderCase], class_order: Sequence[int], *, is_guessed: bool
    ) -> None:
        """Put the structures into the `legend`.

        Args:
            cases: The result of `split`.
            class_order: nnU-Net's `regions_class_order`, if the `rules` are its regions.
            is_guessed: Whether Quorum guessed the files' roles.

        Raises:
            InputError: If the masks leave them open.
        """
        # The structures are those of the readers who have no labels or names of their own.
        usual = readers.change_masks(cases, lambda mask: [] if self._reader_rules(mask) else [mask])
        cases = usual if any(case.masks for case in usual) else cases
        sources = [source for case in cases for source in case.masks]
        named = [source for source in sources if source.structure]
        label_maps = {mask.path: self.files[mask.path] for mask in sources if not mask.structure}
        if not (self._has_stated_numbers or self.settings.background):
            structures.require_zero_background(label_maps, self.legend.ignored)

        is_stated = bool(self.rules)
        labels_of = {path: labels for path in label_maps if (labels := self._foreground(path))}
        has_only_numbers = all(_is_nameless_segment(source) for source in named)
        if self._has_stated_numbers or (is_stated and not named):
            decided = structures.declared_structures(self.rules, class_order)
        elif named and (is_stated or not (labels_of and has_only_numbers)):
            decided = self._named_structures(cases, named, labels_of, is_guessed=is_guessed)
        elif self.legend.object_kind:
            decided = (Structure(UNNAMED_STRUCTURE),)
            self.origin = "the objects have no classes"
        else:
            decided = self._numbered_structures(cases, named, label_maps)
            self.origin = f"the values in all {len({mask.path for mask in sources})} masks"
        self.legend = replace(self.legend, structures=decided)
        self.rules = self.rules or dict.fromkeys(structure.name for structure in decided)
        outlined = {source.structure for source in named if has_outlines(source.path)}
        matches = (self._match(MaskSource("", structure=name)) for name in outlined)
        self._outlined = {match.structure for each in matches for match in each}
        self._outlined.update(self.rules if is_stated else ())

    def assign(self, case: FolderCase) -> FolderCase:
        """Return a case whose masks have the names of the structures that they belong to.

        Raises:
            Dropped: If none of its masks belongs to any.
        """
        masks: list[MaskSource] = []
        unused: set[str] = set()
        absent: list[MaskSource] = []
        for (path, _), group in groupby(case.masks, lambda mask: (mask.path, mask.reading)):
            sources = list(group)
            try:
                matches, unmatched = self._assign_file(sources)
            except Dropped as fault:
                case = case.without_file(path, fault)
                continue
            masks += matches
            unused.update(source.structure for source in unmatched)
            absent += self._absent(sources[0], unmatched)
        self.unused.update(unused)
        present = {(mask.reading, mask.structure) for mask in masks}
        lacking = {(mask.reading, mask.structure): mask for mask in absent}
        masks += (mask for key, mask in lacking.items() if key not in present)
        case = segments.name_unusable(replace(case, masks=tuple(masks)), self.rules)
        if case.unusable or masks or case.category:
            return case
        if unused:
            raise Dropped(
                "no mask",
                f"the case's masks are called {', '.join(sorted(unused))}, but the structures to "
                f"use are {', '.join(self.rules)}; to use other names too, list them under "
                "`structures` in the file quorum.yaml in your data folder",
            )
        if self.settings.segments:
            raise Dropped(
                "no mask",
                "the pattern in the setting `segments` matches none of the segment names in this "
                "case's masks",
            )
        return case

    @property
    def _has_stated_numbers(self) -> bool:
        return any(isinstance(rule, tuple) for rule in self.rules.values())

    def _apply_label_tables(self, cases: Sequence[FolderCase]) -> None:
        """Take a table for all masks as the stated numbers, and any other as its mask's names."""
        sources = [source for case in cases for source in case.masks if source.path in self.files]
        plain = [
            source.path
            for source in sources
            if not (source.structure or self.files[source.path].segments)
        ]
        tables = find_label_tables(self.query, plain)
        present = {path: self._foreground(path) for path in tables}
        # A table may list every structure that its editor knows.
        used = {
            label.name
            for path, table in tables.items()
            for label in table.labels
            if label.value in present[path]
        }
        shared = next((table for table in tables.values() if table.is_shared), None)
        if not used or (shared and (self.rules or self.legend.object_kind)):
            return
        if shared and len(tables) == len(plain):
            structures.find_structures({path: self.files[path] for path in plain}, self.legend)
            used.update(each.name for file in self.files.values() for each in file.segments)
            values = set().union(*present.values())
            named = shared.segments_of(values)
            for name, _, value in named:
                if segments.is_background(name):
                    self.legend = replace(self.legend, background=(*self.legend.background, value))
                elif name in used or value in values:
                    self.rules[name] = tuple(each.value for each in named if each.name == name)
            self.origin = shared.path
            return
        for path, table in tables.items():
            named = table.segments_of(present[path])
            kept = tuple(each for each in named if each.name in used or each.value in present[path])
            self.files[path] = replace(self.files[path], segments=kept)

    def _segments_of(
        self, source: MaskSource, file: MaskValues, annotated: AnnotatedImages
    ) -> Iterator[MaskSource]:
        relative = os.path.relpath(source.path, self.query.root)
        names = annotated.yolo_names(relative) if is_yolo(relative) else {}
        stated = names.get(source.structure, source.structure)
        outside = {IGNORED_SEGMENT, *map(label_name, self.legend.background + self.legend.ignored)}
        # Quorum names segments after their structures, whatever the user's are called.
        patterns = None if file.covered else self.settings.segments
        for part in split_segments(source, file):
            name = names.get(part.structure, part.structure)
            values = readers.match_segment_name(name, patterns)
            is_outside = name in outside and not has_outlines(source.path)
            if values is not None and source.segment in ("", part.structure) and not is_outside:
                yield replace(
                    part,
                    segment=part.structure,
                    structure=stated or values.get("structure", name),
                    reader=values.get("reader", part.reader),
                    repeat=values.get("repeat", part.repeat),
                )

    def _is_read_by_numbers(self, source: MaskSource, parts: Sequence[MaskSource]) -> bool:
        """Return whether numbers are stated, and a file only has other names, such as Segment_1."""
        if not self._has_stated_numbers:
            return False
        of_reader = self._reader_rules(source).values()
        if of_reader and not any(isinstance(rule, tuple) for rule in of_reader):
            return False
        has_only_numbers = all(map(_is_nameless_segment, parts))
        return not (has_only_numbers or any(map(self._match, parts)))

    def _named_structures(
        self,
        cases: Sequence[FolderCase],
        named: Sequence[MaskSource],
        labels_of: Mapping[str, set[int]],
        *,
        is_guessed: bool,
    ) -> tuple[Structure, ...]:
        """Return the structures of masks with names, beside label maps with some labels."""
        if self.rules:
            if labels_of and len(self.rules) > 1 and not self.legend.object_kind:
                raise mixed_kinds.unstated_numbers_question(labels_of, named, list(self.rules))
            if labels_of:
                return structures.declared_structures(self.rules)
            return segments.named_structures(named, self.rules)
        if self._may_be_numbered:
            numbered_lesions.refuse_numbered_files(cases)
        self.rules = dict.fromkeys(segments.choose_names(cases))
        if not self.legend.object_kind:
            self._refuse_numbers_beside_names(named, labels_of, len(cases))
        segments.refuse_synonyms(cases, list(self.rules))
        if not self.legend.object_kind:
            try:
                structures.require_binary_files(named, self.files, self.legend)
            except OpenQuestionError as question:
                if not is_guessed:
                    raise
                raise UnclearRolesError(f"{question.what}, so it isn't one structure") from None
        self.origin = "the masks' names"
        return segments.named_structures(named, self.rules)

    def _refuse_numbers_beside_names(
        self, named: Sequence[MaskSource], labels_of: Mapping[str, set[int]], num_cases: int
    ) -> None:
        names = [name for name in self.rules if segments.number_in(name) is None]
        paths = {each.path for each in named if segments.number_in(each.structure) is None}
        numbers_of = dict(labels_of)
        for source in named:
            if source.path not in paths and source.segment:
                numbers_of[source.path] = {*numbers_of.get(source.path, ()), *_number_of(source)}
        if not (names and numbers_of):
            return
        # With only one structure, binary masks have no choice. But no single file renames it.
        is_usual_name = len(paths) >= max(len(numbers_of), min(2, num_cases))
        are_binary = all(len(each) == 1 and each <= BINARY_LABELS for each in labels_of.values())
        if not (len(self.rules) == 1 and are_binary and is_usual_name):
            with_names = [source for source in named if source.path in paths]
            raise mixed_kinds.unstated_numbers_question(numbers_of, with_names, names)

    def _numbered_structures(
        self,
        cases: Sequence[FolderCase],
        numbered: Sequence[MaskSource],
        label_maps: Mapping[str, MaskValues],
    ) -> tuple[Structure, ...]:
        """Return the structures of label maps, and of segments that are called like `label 2`."""
        plain = readers.change_masks(cases, lambda mask: [] if mask.structure else [mask])
        if self._may_be_numbered:
            described = [replace(case, legend=self.legend) for case in plain if case.masks]
            numbered_lesions.refuse_numbered_labels(described, label_maps, self.query.root)
        files = dict(label_maps)
        for source in numbered:
            earlier = files[source.path].labels if source.path in files else ()
            labels = (*earlier, *_number_of(source))
            files[source.path] = replace(self.files[source.path], labels=labels)
        decided = structures.find_structures(files, self.legend)
        case_table.refuse_chosen_labels(cases, decided)
        if len(decided) > 1:
            if unnumbered := [source for source in numbered if not _number_of(source)]:
                labels_of = {path: self._foreground(path) for path in label_maps}
                names = [UNNAMED_STRUCTURE]
                raise mixed_kinds.unstated_numbers_question(labels_of, unnumbered, names)
            sources = [source for case in cases for source in case.masks]
            structures.require_shared_labels(sources, files, self.legend)
            if not self.settings.missing:
                structures.require_complete_readers(cases, files, self.legend)
        return decided

    @property
    def _may_be_numbered(self) -> bool:
        return self.settings.instances is None and not self.legend.object_kind

    def _assign_file(
        self, sources: Sequence[MaskSource]
    ) -> tuple[list[MaskSource], list[MaskSource]]:
        """Return one file's masks of the structures, and its segments that belong to none."""
        first = sources[0]
        if not first.structure:
            file = self.files[first.path]
            legend = structures.with_reader_labels(self.legend, self._reader_rules(first))
            structures.require_declared_labels(first.path, file, legend)
            is_absent = self.is_missing_absent or not self.settings.missing
            return structures.split_label_map(first, file, legend, is_missing_absent=is_absent), []
        matches_of = [(source, self._match(source)) for source in sources]
        matches = [match for _, each in matches_of for match in each]
        # A regular expression is for the user's names, and needn't match the structure's own.
        lacking = dict.fromkeys(self.rules.keys() - {match.structure for match in matches})
        unmatched = []
        for source in (source for source, each in matches_of if not each):
            if by_name := segments.match_segment(source, lacking):
                matches += by_name
            else:
                unmatched.append(source)
        return matches, unmatched

    def _match(self, source: MaskSource) -> list[MaskSource]:
        """Return a segment once for each structure that it belongs to."""
        rules = self.rules | self._reader_rules(source)
        if matches := segments.match_segment(source, rules):
            return matches
        if self.legend.object_kind:
            name = numbered_lesions.class_of(source.structure)
            matches = segments.match_segment(replace(source, structure=name), rules)
        if matches or not _is_nameless_segment(source):
            return matches
        number = _number_of(source)
        names = [
            structure.name
            for structure in self.legend.structures
            if set(number).intersection(structure.values)
        ]
        if len(self.legend.structures) == 1 and not (number and self.legend.structures[0].values):
            is_own = bool(self.files[source.path].covered)
            names = [self.legend.structures[0].name] if is_own else []
        return [replace(source, structure=name) for name in names]

    def _absent(self, source: MaskSource, unmatched: Sequence[MaskSource]) -> list[MaskSource]:
        """Return an empty mask for each structure that a file would have if it were there."""
        file = self.files.get(source.path)
        names: list[str] = []
        if has_outlines(source.path):
            # Annotation tools leave out the categories that an image doesn't show.
            is_absent = not self.settings.missing
            names = [name for name in self.rules if is_absent and name in self._outlined]
        elif file and all(segments.is_background(each.structure) for each in unmatched):
            # Otherwise, a segment may have been renamed.
            covered = (replace(source, structure=name, segment=name) for name in file.covered)
            names = [match.structure for each in covered for match in self._assign_file([each])[0]]
        return [replace(source, structure=name, values=(), boxes=()) for name in names]

    def _foreground(self, path: str) -> set[int]:
        return structures.foreground(self.files[path], self.legend)

    def _reader_rules(self, source: MaskSource) -> dict[str, StructureRule]:
        return (self.settings.structures_of or {}).get(source.reader or ONLY_READER, {})


def split_segments(source: MaskSource, file: MaskValues | None) -> list[MaskSource]:
    """Return a source for each segment that a file names or, if there is none, the source."""
    if file is None or not file.segments:
        return [source]
    return [
        replace(source, structure=name, layer=layer, values=(value,))
        for name, layer, value in file.segments
    ]


def _number_of(source: MaskSource) -> tuple[int, ...]:
    number = segments.number_in(source.structure)
    return () if number is None else (number,)


def _is_nameless_segment(source: MaskSource) -> bool:
    """Return whether a segment has the name that Quorum gives to a label without one."""
    is_segment = source.segment and source.is_label_file and not has_outlines(source.path)
    return bool(is_segment and (source.structure == UNNAMED_STRUCTURE or _number_of(source)))


def _is_nameless(name: str) -> bool:
    return bool(_DEFAULT_NAME.fullmatch(name)) or segments.is_background(name)
