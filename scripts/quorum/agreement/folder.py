"""The cases of a folder that is compared: measure them, and write their consensus."""

import functools
import itertools
import re
import string
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import pandas as pd

from quorum.agreement.consensus import MAJORITY, ConsensusMethod, consensus_method
from quorum.agreement.consensus.methods.majority import MajorityVote
from quorum.agreement.consensus.readings import ImageReadings
from quorum.agreement.measurements import MEASUREMENTS
from quorum.agreement.measurements.measuring import ImageMeasurer
from quorum.agreement.measuring import measure_structure
from quorum.agreement.objects import CaseObjects
from quorum.agreement.rules import ScoringRules
from quorum.agreement.scoring import CONSENSUS
from quorum.agreement.settings import COMPARED_METHODS, MeasuringConfig, ReaderNames
from quorum.agreement.shared_warnings import PublicText
from quorum.agreement.structure import StructureMasks
from quorum.agreement.tables import CASE_TABLES, COVARIATE_PREFIX, FolderLesions, as_tables
from quorum.agreement.two_readers import AVERAGE, UNION
from quorum.cases.case import FolderCase
from quorum.cases.data_set import StatedDataSet
from quorum.cases.loading import LoadedCase, load_case
from quorum.cases.reading import CaseImage, CaseMasks
from quorum.cases.writing import MaskWriter, NewMask
from quorum.core.arrays import Array
from quorum.core.errors import Dropped
from quorum.core.facts import Fact, without_example
from quorum.core.files import sha256_text
from quorum.core.logs import LOG, collecting_warnings, progress
from quorum.core.tables import Row
from quorum.images.lesions import number_masks
from quorum.images.mask import Mask
from quorum.images.whole_series import uneven_slices
from quorum.names.files import natural_order


@dataclass(frozen=True)
class ComparedFolder:
    """A stated folder with its models.

    Attributes:
        root: The folder.
        cases: All of them, also those that are `dropped`.
        models: Those among the cases' readers that are models, each with the cases that it is
            known to have learned from.
        letters: What each reader is called instead; empty if they keep their names.
        has_spacing: False if lengths are in pixels.
        lesions: The structures that the folder's description takes for lesions.
        facts: Lines that say how the folder was read.
        warnings: The warnings among them, in words that may be shared.
    """

    root: Path
    cases: tuple[FolderCase, ...]
    models: Mapping[str, frozenset[str]]
    letters: dict[str, str]
    has_spacing: bool
    lesions: FolderLesions
    facts: tuple[str, ...]
    warnings: tuple[str, ...]

    @staticmethod
    def of(data_set: StatedDataSet, reader_names: ReaderNames) -> ComparedFolder:
        """Return a data set's cases, with the names that the readers get in the results."""
        legend, models = data_set.legend, data_set.models
        people = map(legend.reader_of, legend.readers)
        readers = [name for name in dict.fromkeys(people) if name not in models]
        letters = _assign_letters(readers, models) if reader_names == "letters" else {}
        excluded = data_set.excluded
        facts, warnings = data_set.explanation.facts, data_set.explanation.warnings
        if letters:
            facts = tuple(_facts_with_letters(facts, letters))
            warnings = tuple(_with_letters(warning, letters) for warning in warnings)
            excluded = _without_paths(excluded)
        return ComparedFolder(
            root=data_set.root,
            cases=data_set.cases + excluded,
            models=models,
            letters=letters,
            has_spacing=bool(legend.has_spacing),
            lesions=FolderLesions(
                legend.lesions, data_set.settings.lesions is not None, legend.object_kind
            ),
            facts=tuple(map(str, facts)),
            warnings=warnings,
        )

    def measure(self, config: MeasuringConfig, consensus: Path | None) -> dict[str, pd.DataFrame]:
        """Return the `CASE_TABLES`, and write each consensus to a folder if one is given.

        Memory holds the masks of one case at a time.
        """
        rows: dict[str, list[Row]] = {table: [] for table in CASE_TABLES}
        for case in progress(self.cases, "cases compared"):
            try:
                for table, row in self._measure_case(case, config, consensus):
                    rows[table].append(row)
            except Dropped as dropped:
                # The detail names a file, and so perhaps its reader.
                detail = None if self.letters else dropped.detail
                row = {"name": case.name, "reason": dropped.reason, "detail": detail}
                rows["skipped"].append(row)
        return as_tables(rows)

    def read_with_images(
        self, names: Iterable[str]
    ) -> Iterator[tuple[FolderCase, CaseMasks, Array | None]]:
        """Yield each of some cases with its masks, and its image (channel, z, y, x) if any."""
        case_by_name = {case.name: case for case in self.cases if not case.dropped}

        @functools.lru_cache(maxsize=1)
        def read_case(name: str) -> tuple[FolderCase, CaseMasks, Array | None]:
            loaded = load_case(case_by_name[name], self.root)
            with collecting_warnings():  # They were shown when the case was measured.
                image = _usable_image(loaded)
            return loaded.case, loaded.masks, image.values if image else None

        return map(read_case, names)

    def structure_masks(
        self, case: FolderCase, masks: CaseMasks, structure: str, consensus: Mask | None = None
    ) -> StructureMasks:
        """Return the readers' and models' masks of one structure, and any consensus to score on."""
        by_reader = masks.by_structure[structure]
        names = self._readings(case, {name: name for name in by_reader})
        slices = uneven_slices(masks.scan)
        return StructureMasks(
            readings={name: by_reader[name] for name in itertools.chain(*names.values())},
            models={name: by_reader[name] for name in self.models if name in by_reader},
            geometry=masks.geometry,
            legend=case.legend,
            aliases=self.letters,
            has_spacing=self.has_spacing,
            coverage=masks.coverage,
            drawn_slices=slices.at_stored if slices else None,
            stored={CONSENSUS: consensus} if consensus else None,
        )

    def objects(self, case: FolderCase, masks: CaseMasks, min_iou: float) -> CaseObjects:
        """Return the objects of the models and of the first readings, without ignored voxels."""
        by_name = masks.instances
        objects = CaseObjects(
            readers={name: first for name, (first, *_) in self._readings(case, by_name).items()},
            models={name: by_name[name] for name in self.models if name in by_name},
            kind=case.legend.object_kind or "instances",
            min_iou=min_iou,
        )
        return objects.within(masks.coverage)

    def _measure_case(
        self, case: FolderCase, config: MeasuringConfig, consensus: Path | None
    ) -> Iterator[tuple[str, Row]]:
        """Yield a case's rows with their tables' names; or raise `Dropped`, before the first."""
        if case.dropped:
            raise Dropped(*case.dropped)
        if all(mask.reader in self.models for mask in case.masks):
            raise Dropped(
                "no mask",
                "no reader annotated this case, so the model's mask has nothing to be compared "
                "with",
            )
        loaded = load_case(case, self.root)
        masks = loaded.masks
        repairs = masks.scan.repairs if masks.scan else None
        if repairs:
            LOG.warning("warning: %s: %s", case.name, PublicText(repairs))
        if masks.without(self.models).is_sparse:
            raise Dropped(
                "sparse masks",
                "only some of this case's voxels are labelled (scribbles, or every few slices), "
                "and on those alone any two masks would seem to agree",
            )
        for file in masks.unusable:
            detail = None if self.letters else file.detail
            yield "skipped", {"name": case.name, "reason": file.reason, "detail": detail}
        unit = "mm" if self.has_spacing else "pixel"
        key: Row = {"case": case.name, "patient_id": case.patient, "unit": unit, "repairs": repairs}
        known = {"class": case.category, **case.labels}
        key |= {
            f"{COVARIATE_PREFIX}{name}": str(value)
            for name, value in known.items()
            if isinstance(value, str | int | float)
        }
        kind = case.legend.object_kind
        objects = self.objects(case, masks, config.min_iou)
        methods = compared_methods(config)
        drawn = masks.without(self.models).by_structure
        readings = ImageReadings.of_names(
            list(drawn.values()), masks.geometry, case.legend, masks.ignored
        )
        by_method = {} if kind == "boxes" else _combine(readings, drawn, methods)
        # Models are scored against the majority that a study has, whatever the rule for ties.
        scored_on = by_method
        if by_method and self.models and config.ties:
            scored_on = _combine(readings, drawn, {MAJORITY: MajorityVote()})
        image = None if kind == "boxes" else _usable_image(loaded)
        measurer = ImageMeasurer(
            masks.geometry, self.has_spacing, image, case.legend, config.min_lesion, masks.coverage
        )
        key["image"] = case.name
        rules = ScoringRules(min_lesion=config.min_lesion)
        soft = []
        for structure in case.legend.structures:
            if not masks.by_structure.get(structure.name, {}).keys() - self.models.keys():
                continue
            key["structure"] = structure.name
            yield from (("object_pairs", row | key) for row in objects.pair_rows(structure.name))
            if kind:
                yield "votes", objects.votes(structure.name, masks.geometry.shape).as_row() | key
                for row in measurer.object_rows(objects, structure.name):
                    yield MEASUREMENTS, row | key
            if kind == "boxes":
                is_2d = 1 in masks.geometry.shape
                yield "cases", {"num_readers": len(objects.readers), "is_2d": is_2d, **key}
                continue
            reference = scored_on[MAJORITY][structure.name] if self.models else None
            compared = self.structure_masks(case, masks, structure.name, reference)
            combined = {name: each[structure.name] for name, each in by_method.items()}
            measured = measure_structure(
                compared, combined, config, rules, has_instances=kind == "instances"
            )
            if not kind:
                measured[MEASUREMENTS] = measurer.mask_rows(
                    compared.whole_readers, combined[MAJORITY], compared.whole_models
                )
            if len(compared.readers) == 2 and not compared.is_absent and not config.ties:
                number = list(drawn).index(structure.name)
                measured["cases"][0]["pair_consensus"] = _pair_consensus(readings, number, combined)
            for table, rows in measured.items():
                yield from ((table, row | key) for row in rows)
            if not structure.is_invented:
                soft.append(NewMask(structure, compared.votes > 0, compared.soft, compared.start))

        has_several_readers = len(case.legend.readers) - len(self.models) > 1
        if consensus and soft and has_several_readers:
            structures = tuple(
                structure for structure in case.legend.structures if not structure.is_invented
            )
            legend = replace(case.legend, structures=structures)
            writer = MaskWriter(
                case.name,
                legend,
                masks.geometry,
                masks.file_format,
                masks.scan,
                image_2d=case.dicom_2d,
            )
            for name, combined in by_method.items():
                new = [NewMask.of(each.structure, combined[each.structure.name]) for each in soft]
                writer.write_masks(consensus / name, new, methods[name].title)
            writer.write_probabilities(consensus / "soft", soft, "share of readers")
            if kind == "instances":
                _write_instances(consensus / "instances", objects, case, masks)

    def _readings[MarkedT](
        self, case: FolderCase, by_reader: Mapping[str, MarkedT]
    ) -> dict[str, list[MarkedT]]:
        """Return what each reader marked in each reading, under the name that outputs use."""
        readings = defaultdict(list)
        for name in sorted(by_reader.keys() - self.models.keys(), key=natural_order):
            reader = case.legend.reader_of(name)
            readings[self.letters.get(reader, reader)].append(by_reader[name])
        return {name: readings[name] for name in sorted(readings, key=natural_order)}


def compared_methods(config: MeasuringConfig) -> dict[str, ConsensusMethod]:
    """Return the consensus methods of a comparison, by the names of their folders.

    Raises:
        InputError: If one is unknown.
    """
    methods = {name: consensus_method(name) for name in (*COMPARED_METHODS, *config.consensus)}
    return methods | {MAJORITY: MajorityVote(ties=config.ties)}


def _usable_image(loaded: LoadedCase) -> CaseImage | None:
    try:
        return loaded.image if loaded.case.images else None
    except Dropped as dropped:
        message = "warning: %s has no intensities or picture, as its image can't be used: %s"
        LOG.warning(message, loaded.case.name, dropped)
        return None


def _combine(
    readings: ImageReadings, structures: Collection[str], methods: Mapping[str, ConsensusMethod]
) -> dict[str, dict[str, Mask]]:
    """Return the readers' consensus by the names of the method and of the structure."""
    return {
        name: dict(zip(structures, readings.consensus(method), strict=True))
        for name, method in methods.items()
    }


def _pair_consensus(readings: ImageReadings, structure: int, by_method: Mapping[str, Mask]) -> str:
    """Return how the default consensus has combined a structure's two readers."""
    # Comparing is quicker than averaging again.
    is_average = by_method[MAJORITY].dice(by_method[AVERAGE]) == 1
    return UNION if not is_average and readings.has_union_of_pair(structure) else AVERAGE


def _write_instances(
    folder: Path, objects: CaseObjects, case: FolderCase, masks: CaseMasks
) -> None:
    """Write an instance map of the majority's objects for each class."""
    suffix = masks.file_format.removeprefix(".seg") if masks.scan is None else ".nii.gz"
    suffix = ".png" if suffix in ("SEG", "RTSTRUCT") else suffix
    writer = MaskWriter(case.name, case.legend, masks.geometry, suffix)
    for structure in case.legend.structures:
        of_class = objects.majority(structure.name)
        writer.write_instances(folder, number_masks(of_class, masks.geometry.shape), structure)


def _with_letters(text: str, letters: Mapping[str, str]) -> str:
    names = rf"(?<!\w)(?:{'|'.join(map(re.escape, letters))})(?!\w)"
    return re.sub(names, lambda name: letters[name[0]], text)


def _facts_with_letters(facts: Iterable[Fact], letters: Mapping[str, str]) -> list[Fact]:
    """Return the facts that name no reader, and the warnings with letters in place of names."""

    def with_letters(warning: Fact) -> Fact:
        return warning._replace(value=_with_letters(without_example(warning.value), letters))

    return [
        with_letters(fact) if fact.topic == "warning" else fact
        for fact in facts
        if fact.topic not in ("masks", "segments", "readers", "unused segments", "table")
    ]


def _without_paths(excluded: Sequence[FolderCase]) -> tuple[FolderCase, ...]:
    """Number the cases that stand for unreadable folders, whose paths may name a reader."""
    return tuple(
        case if case.all_files() else replace(case, name=f"unreadable {number}", patient="")
        for number, case in enumerate(excluded, start=1)
    )


def _assign_letters(readers: Sequence[str], taken: Iterable[str]) -> dict[str, str]:
    """Return A to Z, then AA and so on, for the readers in an order that isn't alphabetical."""
    codes = (
        "".join(letters)
        for length in itertools.count(1)
        for letters in itertools.product(string.ascii_uppercase, repeat=length)
    )
    free_codes = (code for code in codes if code not in taken)
    return dict(zip(sorted(readers, key=sha256_text), free_codes, strict=False))
