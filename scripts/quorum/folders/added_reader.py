"""Add a folder of a model's masks to a description, as one more reader.

Its files are read, thresholded and placed like the readers'. Then its labels or names are matched
to their structures.
"""

import contextlib
import re
import statistics
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from quorum.cases import matching
from quorum.cases.aliases import case_aliases, find_cases, with_spellings
from quorum.cases.case import FolderCase, MaskSource
from quorum.cases.matching import MaskKey, Matches
from quorum.cases.outside_files import warn_of_outside_files
from quorum.cases.reading import image_frames, known_labels, open_scans, read_grid, read_masks
from quorum.cases.settings import (
    SETTINGS_FILE,
    FolderSettings,
    OpenQuestionError,
    StructureRule,
    read_settings,
)
from quorum.core.errors import Dropped, InputError, check_name
from quorum.core.facts import Fact, joined
from quorum.core.files import safe_file_name
from quorum.core.logs import LOG
from quorum.core.walking import warn_of_unreadable
from quorum.folders import model_objects
from quorum.folders.described import FolderDescription
from quorum.folders.file_table import FolderQuery, match_patterns, unsupported_format_error
from quorum.folders.files import trials
from quorum.folders.files.dicom_index import index_folder
from quorum.folders.files.dicom_masks import segment_rows
from quorum.folders.files.formats import annotations
from quorum.folders.files.formats.annotated_images import AnnotatedImages
from quorum.folders.files.grouping import mask_source
from quorum.folders.files.label_tables import find_label_tables
from quorum.folders.issues.checks import check_instances
from quorum.folders.mask_meaning import split_segments
from quorum.folders.masks import boxes
from quorum.folders.masks.binary_instances import mark_binary_masks
from quorum.folders.masks.mask_facts import conflict_warnings, preprocessing_facts
from quorum.folders.masks.segments import fill_absent, match_segment
from quorum.folders.parsers.declarations import read_declaration
from quorum.folders.voxels.survey import MaskSurveyor, MaskValues
from quorum.images.legend import Legend, Structure, label_name
from quorum.images.mask import Mask
from quorum.names.files import UNSUPPORTED_SUFFIXES, image_stem, natural_order

_NUM_COMPARED_CASES = 12
# ASSUME: a model that mostly has over ten labels more than the readers was made for other
# structures (choice).
_MAX_INVENTED_LABELS = 10


def add_reader(description: FolderDescription, name: str, folder: Path) -> FolderDescription:
    """Return a description in which the masks in a folder are those of one more reader.

    The masks are SEG or RTSTRUCT files of the cases' series, label maps that are named like the
    cases, or a folder per case with a file per structure. A missing or unusable one counts as
    unlabelled. A label that no reader has becomes a structure that `is_invented`. If the readers
    marked instances or boxes, the model's files are read as such, and it has missed the objects of
    a class that they lack.

    Raises:
        InputError: If the name is taken, no mask is usable, or the model has its own convention.
    """

    def trial(more: FolderSettings) -> trials.Outcome:
        settings = description.settings.overridden_by(more)
        added = _add_reader(replace(description, settings=settings), name, folder)
        return trials.Outcome(added.files.rows, bool(added.cases), added.warnings)

    try:
        return _add_reader(description, name, folder)
    except OpenQuestionError as question:
        raise trials.with_tried_answers(question, trial) from None


def _add_reader(description: FolderDescription, name: str, folder: Path) -> FolderDescription:
    cases = description.cases
    if name in description.readers:
        raise InputError(
            f"the model that you want to compare is called {name}, but one of the human readers "
            "already has that name",
            "a name that no reader or other model has",
            "give the model another name, for example with `quorum compare --model "
            "my_model=FOLDER`",
        )
    kind = description.legend.object_kind
    if kind == "instances" and (folder / model_objects.INSTANCES).is_dir():
        folder /= model_objects.INSTANCES
    model = ModelMasks(name, folder, description.legend, description.settings, description.root)
    if kind == "boxes":
        model.read_boxes(cases)
    else:
        model.read(cases, _find_masks(description, folder) if folder.is_dir() else {})
    model.match(cases)
    invented = [
        Structure(label_name(label), (label,), label, is_invented=True) for label in model.invented
    ]
    legend = replace(
        description.legend,
        readers=(*description.readers, name),
        structures=tuple(dict.fromkeys([*description.structures, *invented])),
    )
    added = [model.add_to(replace(case, legend=legend)) for case in cases]
    return replace(
        description,
        cases=tuple(case for case in added if case.masks or case.images),
        legend=legend,
        models={**description.models, name: tuple(model.facts(added))},
    )


class ModelMasks:
    """A model's masks: first `read`, then matched to the readers' structures.

    Args:
        name: The model's, as in the settings `structures_of` and `scale_of`.
        folder: Its masks.
        legend: That of the readers' masks.
        settings: Those of the readers' folder.
        root: That folder.
    """

    def __init__(
        self, name: str, folder: Path, legend: Legend, settings: FolderSettings, root: Path
    ) -> None:
        self.name = name
        self.folder = folder
        self.legend = legend
        self.settings = settings
        self.root = root
        self.structures = [each for each in legend.structures if not each.is_invented]
        self.user_rules = (settings.structures_of or {}).get(name)
        self.rules = {**_structure_rules(legend, settings), **(self.user_rules or {})}
        self.cases: dict[str, FolderCase] = {}
        """By name, each case with only the model's masks."""
        self.files: dict[str, MaskValues] = {}
        self.matches: Matches = {}
        self.invented: list[int] = []
        self.unused: set[MaskKey] = set()
        self._placer = boxes.BoxPlacer()

    def read(
        self, cases: Sequence[FolderCase], masks_of: Mapping[str, Sequence[MaskSource]]
    ) -> None:
        """Find the labels in the files of each case, which `masks_of` lists by its name."""
        masks_of = self._needed_files(masks_of)
        is_numbered = self.legend.object_kind == "instances"
        grids = {}
        model_cases = []
        for case in cases:
            sources = tuple(
                replace(mask, reader=self.name, is_model=True, is_numbered=is_numbered)
                for mask in masks_of.get(case.name, ())
            )
            if sources:
                whole = replace(case, masks=case.masks + sources)
                # A case that can't be opened is skipped when it is measured, with the reason.
                with contextlib.suppress(Dropped):
                    grids[case.name] = read_grid(whole, open_scans(case, self.root))
                    model_cases.append(replace(case, masks=sources, unusable=()))

        legend = self.legend
        listed = (rule for rule in self.rules.values() if isinstance(rule, tuple))
        known = known_labels(legend).union(*listed)
        scales = self.settings.scale_of or {}
        surveyor = MaskSurveyor(known, legend.background[0], scales, threads=2)
        for surveyed in surveyor.survey(model_cases, grids):
            self.cases[surveyed.case.name] = surveyed.case
            self.files |= surveyed.files
        plain = [path for path, file in self.files.items() if not file.segments]
        for path, table in find_label_tables(FolderQuery(self.folder), plain).items():
            file = self.files[path]
            self.files[path] = replace(file, segments=table.segments_of(file.labels))
        self._require_a_mask()

    def read_boxes(self, cases: Sequence[FolderCase]) -> None:
        """Read and place its boxes of each case."""
        files = model_objects.find_boxes(self.folder, cases)
        placed = []
        for case in cases:
            if case.name not in files:
                continue
            file, read = files[case.name]
            source = MaskSource(file, self.name, coding="boxes", is_model=True)
            model_case = replace(case, masks=(source,), unusable=())
            try:
                scans = open_scans(case, self.root)
                self._placer.place(read(), file, case, read_grid(case, scans), scans)
            except Dropped as fault:
                model_case = model_case.without_file(file, fault)
            placed.append(model_case)
        self.cases = {case.name: case for case in self._placer.assign(placed)}
        self._require_a_mask()

    def match(self, cases: Sequence[FolderCase]) -> None:
        """Match the model's keys with the readers' structures: by name, or else by number."""
        sources = [source for case in self.cases.values() for source in case.masks]
        names = {part.structure for source in sources for part in self._named_parts(source)}
        labels = {label for source in sources for label in self._labels(source)}
        by_name = matching.match_by_names(self.rules, names)
        is_label_map = not by_name and all(map(self._is_label_map, sources))
        if is_label_map:
            by_name = self._match_declared_labels()
        elif not by_name and len(self.structures) == len(names) == 1:
            by_name = {self.structures[0].name: tuple(names)}
        is_by_number = is_label_map and not by_name
        matches = self._match_labels(labels) if is_by_number else by_name
        self.matches = matching.overridden(matches, self._match_user_rules(names))

        keys: set[MaskKey] = set(labels if is_label_map or not names else names)
        spare = keys.difference(*self.matches.values())
        is_complete = len(self.matches) == len(self.structures)
        # Two programs may number the same structures differently.
        may_be_confused = is_by_number and (len(self.structures) != 1 or spare or not labels)
        if self.user_rules is None and (may_be_confused or not is_complete):
            self._require_same_convention(cases)
        if not self.matches:
            raise self._no_match_error(keys)
        if self.legend.object_kind == "instances":
            self._mark_binary_masks()

        if is_by_number and not names and not self.user_rules:
            self.invented = sorted(labels.intersection(spare))
            self._refuse_many_invented(sources)
        else:
            self.unused |= {key for key in spare if self._occurs(key, sources)}

    def add_to(self, case: FolderCase) -> FolderCase:
        """Return a case with the model's masks beside the readers'."""
        model_case = self.cases.get(case.name)
        if model_case is None:
            return case
        labels = {label for source in model_case.masks for label in self._labels(source)}
        invented = {label_name(label): (label,) for label in labels.intersection(self.invented)}
        masks = [*case.masks, *self._sources(model_case, self.matches | invented)]
        # Where any model invented a label, everybody else has an empty mask of it. And whoever
        # marked a case's objects has looked for all classes.
        in_use = {source.structure for source in masks}
        sought = [
            structure
            for structure in case.legend.structures
            if case.legend.object_kind or (structure.is_invented and structure.name in in_use)
        ]
        case = fill_absent(replace(case, masks=tuple(masks)), sought)
        unusable = [
            file._replace(structure=name)
            for file in model_case.unusable
            for name in self._structures_of(file.structure)
        ]
        return replace(case, unusable=(*case.unusable, *unusable))

    def facts(self, cases: Sequence[FolderCase]) -> Iterator[Fact]:
        """Yield how its files were understood, and what looks wrong."""
        topic = f"model {self.name}"
        num_cases = sum(bool(case.masks) for case in self.cases.values())
        kind = self.legend.object_kind
        noun = kind or "masks"
        yield Fact(topic, f"{noun} for {num_cases} of {len(cases)} cases", str(self.folder))
        for fact in self._placer.facts():
            yield fact._replace(value=f"{self.name}: {fact.value}")
        for fact in preprocessing_facts(cases, self.files, [self.name]):
            yield fact._replace(topic=f"{topic}, {fact.topic}")
        for warning in conflict_warnings({}, self.files):
            yield Fact("warning", warning, f"the masks of {self.name}")
        background = {self.legend.background[0]}
        if self.files and all(set(file.labels) <= background for file in self.files.values()):
            yield Fact("warning", f"all masks of {self.name} are empty", str(self.folder))
        if kind == "instances":
            read = partial(read_masks, root=self.root)
            for warning in check_instances(list(map(self._only_own_masks, cases)), read):
                yield Fact("warning", warning, f"the masks of {self.name}")

        usual = {
            structure.name: {structure.name, *structure.values} for structure in self.structures
        }
        if renamed := [
            f"{name} = {' + '.join(matching.format_keys(keys))}"
            for name, keys in self.matches.items()
            if not usual[name].issuperset(keys)
        ]:
            origin = "your settings" if self.user_rules else "assumed"
            yield Fact(f"{topic}, structures", joined(renamed), origin)
        remedy = "to match them, see `structures_of`"
        if self.invented:
            labels = joined(matching.format_keys(self.invented))
            origin = f"scored as its mistakes; {remedy}"
            yield Fact(f"{topic}, labels that no reader has", labels, origin)
        if self.unused:
            unused = joined(sorted(matching.format_keys(self.unused), key=natural_order))
            yield Fact(f"{topic}, not used", unused, remedy)
        if lacking := [
            structure.name for structure in self.structures if structure.name not in self.matches
        ]:
            effect = "never predicted, and so missed" if kind else "missing and so not scored"
            yield Fact(f"{topic}, {effect}", joined(lacking), remedy)

    def _mark_binary_masks(self) -> None:
        matched = [
            replace(case, masks=tuple(self._sources(case, self.matches)))
            for case in self.cases.values()
        ]
        for case in mark_binary_masks(matched, self.files, self.legend.background):
            binary = {source.path for source in case.masks if not source.is_numbered}
            sources = self.cases[case.name].masks
            masks = (replace(each, is_numbered=each.path not in binary) for each in sources)
            self.cases[case.name] = replace(case, masks=tuple(masks))

    def _only_own_masks(self, case: FolderCase) -> FolderCase:
        return replace(case, masks=tuple(mask for mask in case.masks if mask.reader == self.name))

    def _needed_files(
        self, masks_of: Mapping[str, Sequence[MaskSource]]
    ) -> Mapping[str, Sequence[MaskSource]]:
        """Return the files except those of other structures. A word in all names is ignored."""
        sources = [source for masks in masks_of.values() for source in masks]
        names = {source.structure for source in sources if not source.is_dicom}
        matches = matching.match_by_names(self.rules, names - {""})
        if len(names) == 1 and not matches:
            # All files have the same word, as in case1_pred.nii.gz.
            return {
                case: [mask if mask.is_dicom else replace(mask, structure="") for mask in masks]
                for case, masks in masks_of.items()
            }
        if "" in names or len(matches) == len(self.structures):
            self.unused |= names.difference([""], *matches.values())
        return {
            case: [mask for mask in masks if mask.is_dicom or mask.structure not in self.unused]
            for case, masks in masks_of.items()
        }

    def _require_a_mask(self) -> None:
        if any(case.masks for case in self.cases.values()):
            return
        if unusable := [file for case in self.cases.values() for file in case.unusable]:
            raise InputError(
                f"none of the {len(unusable)} masks of {self.name} is usable: {unusable[0].detail}",
                "masks that can be laid over the images, because they have the same size or a "
                "valid position in their headers",
                "save the model's masks again, each with the size, spacing, origin and "
                "orientation of its image",
            )
        query = FolderQuery(self.folder)
        annotations.refuse_foreign_format(query)
        others = [path for path in query.paths if path.lower().endswith(UNSUPPORTED_SUFFIXES)]
        if others and not query.image_paths:
            raise unsupported_format_error(others[0])
        raise InputError(
            f"the model's folder {self.folder} has no mask of any case in {self.root}",
            "mask files that are named like the cases (case01.nii.gz for the case case01), or "
            "DICOM SEG or RTSTRUCT files",
            "check that this is the folder with the model's predicted masks, and rename each mask "
            "after its case",
        )

    def _named_parts(self, source: MaskSource) -> list[MaskSource]:
        parts = split_segments(source, self.files.get(source.path))
        return [part for part in parts if part.structure]

    def _is_label_map(self, source: MaskSource) -> bool:
        parts = self._named_parts(source)
        is_flat = all(part.layer == 0 for part in parts)
        return not (source.is_dicom or source.structure) and is_flat

    def _labels(self, source: MaskSource) -> set[int]:
        if not self._is_label_map(source):
            return set()
        is_thresholded = source.cut and not source.cut.takes_argmax
        background = (0,) if is_thresholded else self.legend.background
        return set(self.files[source.path].labels).difference(background)

    def _occurs(self, key: MaskKey, sources: Sequence[MaskSource]) -> bool:
        """Return whether a key occurs, unlike most in the table of a program with many labels."""
        return isinstance(key, int) or any(
            not self._is_label_map(source) or self._labels(source).intersection(part.values or ())
            for source in sources
            for part in self._named_parts(source)
            if part.structure == key
        )

    def _match_declared_labels(self) -> Matches:
        """Match by the names in the model's own quorum.yaml or dataset.json."""
        declared = read_settings(self.folder).structures or read_declaration(self.folder).structures
        named = {name: rule for name, rule in declared.items() if isinstance(rule, tuple)}
        return {
            structure: tuple(label for name in names for label in named[str(name)])
            for structure, names in matching.match_by_names(self.rules, named).items()
        }

    def _match_labels(self, labels: set[int]) -> Matches:
        has_one_class = self.legend.object_kind and len(self.structures) == 1
        if has_one_class or list((self.settings.structures or {}).values()) == [None]:
            return {self.structures[0].name: tuple(sorted(labels))}
        if self.legend.object_kind:
            raise InputError(
                f"the masks of {self.name} give each object a number, but don't say which class "
                "each object has",
                "objects of the readers' classes: "
                f"{joined(structure.name for structure in self.structures)}",
                "save a mask file for each class, such as CASE/CLASS.png",
            )
        return matching.match_by_labels(self.structures, labels)

    def _match_user_rules(self, names: Iterable[str]) -> Matches:
        known = [structure.name for structure in self.structures]
        for name in self.user_rules or ():
            check_name(
                name,
                known,
                "structure",
                f"correct that name under `structures_of` for {self.name}, in the file "
                f"{SETTINGS_FILE} in your data folder",
            )
        return matching.match_by_rules(self.user_rules or {}, list(names))

    def _structures_of(self, file_name: str) -> list[str]:
        """Return the structures that a file with this name belongs to; "" stands for all."""
        return [name for name, keys in self.matches.items() if file_name in keys] or [file_name]

    def _sources(
        self, model_case: FolderCase, matches: Mapping[str, Sequence[MaskKey]]
    ) -> list[MaskSource]:
        """Return the model's masks of a case. What a file for all structures omits is empty."""
        sources = []
        for source in model_case.masks:
            parts = self._named_parts(source)
            is_for_all = source.is_dicom or not source.structure
            for name, keys in matches.items():
                labels = tuple(key for key in keys if isinstance(key, int))
                matched = [part for part in parts if part.structure in keys]
                if is_for_all and not matched:
                    matched = [replace(source, values=labels if self._is_label_map(source) else ())]
                sources += [replace(part, structure=name) for part in matched]
        return sources

    def _require_same_convention(self, cases: Sequence[FolderCase]) -> None:
        """Raise an `InputError` if the model's keys regularly are on other structures."""
        shared = [case for case in cases if case.masks and case.name in self.cases]
        confusion = matching.Confusion()
        for case in shared[:: max(len(shared) // _NUM_COMPARED_CASES, 1)]:
            with contextlib.suppress(Dropped):
                confusion.add(*self._read_for_comparison(case))
        if offered := confusion.better_matches(self.matches):
            settings = self.settings
            raise matching.matching_question(self.name, offered, self.matches, settings)

    def _keys(self, model_case: FolderCase) -> dict[str, MaskKey]:
        """Return the labels or names in a case, each under a name that no structure has."""
        label_maps = filter(self._is_label_map, model_case.masks)
        keys: set[MaskKey] = {
            label for each in label_maps for label in self.files[each.path].labels
        }
        # The model may use a label for its structure that the readers count as further background.
        keys.discard(self.legend.background[0])
        is_by_name = any(
            isinstance(key, str) for matched in self.matches.values() for key in matched
        )
        if is_by_name or not keys:
            keys = {
                part.structure for source in model_case.masks for part in self._named_parts(source)
            }
        return {f"{self.name}: {key}": key for key in keys}

    def _read_for_comparison(self, case: FolderCase) -> tuple[dict[str, Mask], dict[MaskKey, Mask]]:
        """Return the first reader's mask of each structure, and the model's of each key."""
        model_case = self.cases[case.name]
        key_of = self._keys(model_case)
        sources = self._sources(model_case, {name: [key] for name, key in key_of.items()})
        models = {source.reader for source in case.masks if source.is_model}
        readers = [name for name in case.legend.readers if name not in models]
        legend = replace(
            case.legend,
            structures=(*self.structures, *map(Structure, key_of)),
            readers=(*readers, self.name),
        )
        masks = (*(source for source in case.masks if source.reader in readers), *sources)
        by_structure = read_masks(replace(case, masks=masks, legend=legend), self.root).by_structure
        first = {
            name: next(iter(by_reader.values()))
            for name, by_reader in by_structure.items()
            if by_reader
        }
        structures = {name: mask for name, mask in first.items() if name not in key_of}
        return structures, {key_of[name]: mask for name, mask in first.items() if name in key_of}

    def _no_match_error(self, keys: Iterable[MaskKey]) -> InputError:
        listed = joined(sorted(matching.format_keys(keys), key=natural_order))
        return InputError(
            f"the masks of {self.name} have {listed}, which Quorum can't match to the readers' "
            "structures",
            "labels or names that match the structures which the human readers segmented: "
            f"{joined(structure.name for structure in self.structures)}",
            "say which of the model's labels is which structure, with a line such as "
            f"`structures_of: {{{self.name}: {{liver: 1, tumour: 2}}}}` in the file "
            f"{SETTINGS_FILE} in the folder of the readers' masks",
        )

    def _refuse_many_invented(self, sources: Sequence[MaskSource]) -> None:
        count = statistics.median(len(self._labels(mask) & set(self.invented)) for mask in sources)
        if count > _MAX_INVENTED_LABELS and self.user_rules is None:
            settings = self.settings
            raise OpenQuestionError(
                f"the masks of {self.name} have {len(self.invented)} labels that no reader has",
                "to be told whether these labels are other structures, which aren't scored, or "
                "the model's mistakes (for mistakes, choose the line in which the model's entry "
                "is empty)",
                matching.structures_line(self.name, self.matches, settings),
                matching.structures_line(self.name, {}, settings),
            )


def _find_masks(description: FolderDescription, folder: Path) -> dict[str, list[MaskSource]]:
    """Return the masks in a folder, by the name of their case.

    They are named after the cases, unless the folder's own quorum.yaml has patterns for them.
    """
    cases = description.cases
    masks_of: dict[str, list[MaskSource]] = {case.name: [] for case in cases}
    if any(case.is_series or case.dicom_2d for case in cases):
        masks_of |= _dicom_masks(cases, description.root, folder)

    query = FolderQuery(folder, read_settings(folder))
    warn_of_outside_files(folder, query.paths)
    warn_of_unreadable(folder, query.unreadable)
    aliases = case_aliases(cases)
    if query.settings.masks:
        rows = [row for row in match_patterns(query, query.settings) if row.role == "mask"]
        names = {row.path: "_".join(filter(None, [row.patient, row.case])) for row in rows}
        aliases = with_spellings(aliases, [*names.values(), *(row.case for row in rows)])
        named = {
            row.path: (aliases[name], row.structure)
            for row in rows
            if (name := names[row.path]) in aliases or (name := row.case) in aliases
        }
        paths = list(names)
    else:
        names = AnnotatedImages(query).outlines or {path: path for path in query.image_paths}
        paths = list(names)
        matches = find_cases(names.values(), aliases)
        named = {path: matches[name] for path, name in names.items() if name in matches}
        named = _without_lookalikes(named, description)
        is_only_mask = len(cases) == len(paths) == 1 and not named
        if is_only_mask and not _names_another_case(image_stem(Path(paths[0])), aliases):
            LOG.warning(
                "warning: the model's mask %s isn't named after a case, but there is only one "
                "case, so it is assumed to be its mask",
                paths[0],
            )
            named = {paths[0]: (cases[0].name, "")}
    numbers = model_objects.numbers_by_class(folder) if description.legend.object_kind else {}
    written = {safe_file_name(each.name): each.name for each in description.structures}
    for path, (name, word) in named.items():
        structure = written.get(image_stem(Path(path)), word) if word else ""
        source = MaskSource(str(folder / path), structure=structure)
        masks_of[name] += [
            replace(source, structure=class_name, values=values)
            for class_name, values in numbers.get(image_stem(Path(path)), {}).items()
        ] or [source]
    if unmatched := [path for path in paths if path not in named]:
        message = (
            "warning: %d masks in %s belong to no case, such as %s. They are ignored; to use "
            "them, name each file after its case"
        )
        LOG.warning(message, len(unmatched), folder, unmatched[0])
    return masks_of


def _names_another_case(stem: str, aliases: Iterable[str]) -> bool:
    """Return whether a mask's name and its supposed case's both have numbers, but share none."""
    numbers = set(map(int, re.findall(r"\d+", stem)))
    case_numbers = set(map(int, re.findall(r"\d+", " ".join(aliases))))
    return bool(numbers and case_numbers) and numbers.isdisjoint(case_numbers)


def _without_lookalikes(
    named: Mapping[str, tuple[str, str]], description: FolderDescription
) -> dict[str, tuple[str, str]]:
    """Remove the files whose names only resemble a case's, such as c2_2 or c2_post next to c1.

    A further word is harmless if it names a structure, or if all of several files have it.
    """
    words = {word for _, word in named.values()}
    num_files = Counter(case for case, _ in named.values())
    rules = _structure_rules(description.legend, description.settings)

    def is_lookalike(case: str, word: str) -> bool:
        if not word or num_files[case] > 1 or (len(named) > 1 and len(words) == 1):
            return False
        is_odd = word.isdigit() or "" in words
        return is_odd and not match_segment(MaskSource("", structure=word), rules)

    return {path: match for path, match in named.items() if not is_lookalike(*match)}


def _structure_rules(legend: Legend, settings: FolderSettings) -> dict[str, StructureRule]:
    names = (structure.name for structure in legend.structures if not structure.is_invented)
    return settings.structures or dict.fromkeys(names)


def _dicom_masks(
    cases: Sequence[FolderCase], root: Path, folder: Path
) -> dict[str, list[MaskSource]]:
    """Return the segments in a folder's SEG and RTSTRUCT files, by the case that they refer to."""
    index = index_folder(FolderQuery(folder))
    by_series = defaultdict(list)
    for path in index.masks["path"]:
        by_series[index.uid_of[path]].append(index.files[path])
    masks_of: dict[str, list[MaskSource]] = defaultdict(list)
    for case in cases if by_series else ():
        for series_uid, frames in image_frames(case, root):
            for file in by_series[series_uid]:
                rows = segment_rows(file, folder, frames)
                masks_of[case.name] += [mask_source(row, folder) for row in rows]
    return masks_of
