"""A study's results, as the cards and the checklists quote them."""

import functools
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from quorum.agreement.fifth_reader.wording import Statement, summarize_verdicts
from quorum.agreement.summarizing import run_means
from quorum.config.training import TrainingConfig
from quorum.core.data_kinds import DataLabel, label_of
from quorum.core.errors import InputError
from quorum.core.many_structures import MAX_LISTED, name_structures
from quorum.core.review_counts import count_review
from quorum.data.samples.shards import NODULE
from quorum.data.splits.split import TEST_PART
from quorum.learning.training.records import RunRecord, load_record
from quorum.pages.formatting import Record, format_number, python_rows
from quorum.results.evaluation.fifth_reader import averaging_gain
from quorum.results.report.inputs import LIDC_COLLECTION, ReportInputs
from quorum.results.report.labels import LIDC_TERMS
from quorum.results.report.method_table import describe_test_scope
from quorum.results.report.sections.answer import MainResults, RenderedResult

_OBJECT_TASKS: dict[str | None, str] = {"instances": "instance segmentation", "boxes": "detection"}


@dataclass(frozen=True)
class ExperimentFacts:
    """An experiment's runs and results.

    Attributes:
        name: Its name.
        title: What the cards call its model.
        records: One per run.
    """

    name: str
    title: str
    records: Sequence[RunRecord]

    @property
    def settings(self) -> TrainingConfig:
        """How it was trained."""
        return self.records[0].run.settings

    @property
    def target_note(self) -> str:
        """Its `Experiment.target_note`."""
        return self.records[0].run.experiment.target_note

    @property
    def is_network(self) -> bool:
        """False for a baseline."""
        return self.settings.method == "network"

    @property
    def model_label(self) -> str:
        """The architecture, such as `3D U-Net`, or the baseline's method."""
        if not self.is_network:
            return self.settings.method
        if self.settings.crop_vox[0] == 1:
            return self.settings.network.display_name(dimensions=2)
        return self.settings.network.display_name()

    @property
    def num_parameters(self) -> int:
        """The number of fitted parameters."""
        return self.records[0].training.num_parameters

    @property
    def folds(self) -> list[int]:
        """Its held-out folds."""
        return sorted({record.run.fold for record in self.records})

    @property
    def num_steps(self) -> int:
        """The number of optimizer steps of its first run."""
        return self.records[0].training.num_steps

    @property
    def predicts_with_flips(self) -> bool:
        """Whether any run's calibration asks for test-time flips."""
        return any(record.calibration.is_flipped for record in self.records)

    @property
    def operating_points(self) -> list[str]:
        """Each run's threshold and post-processing."""
        calibrations = [record.calibration for record in self.records]
        return [
            f"{calibration.threshold}, {calibration.postprocess}"
            for calibration in calibrations
            if calibration.threshold is not None
        ]


class Part(NamedTuple):
    """A part of the split, with its size as numbers and in words, and its samples per class."""

    name: str
    num_patients: int
    num_samples: int
    counts: str
    classes: Counter[str]


class StudyFacts:
    """Any study that trains models.

    Args:
        inputs: Its settings, tables and samples.
        records: The record.json of every run.

    Attributes:
        experiments: In the order of the configuration.

    Raises:
        InputError: If the results are of different studies, or no mask was scored.
    """

    def __init__(self, inputs: ReportInputs, records: Sequence[Path]) -> None:
        inputs.check()
        self.inputs = inputs
        self.study = inputs.study
        self.tables = inputs.tables
        self.samples = inputs.require_samples()
        self.data_kind = inputs.data_kind
        if "scores" in self.tables and self.tables["scores"].empty:
            what = (
                f"the report can't be written, because the scores contain no {inputs.terms.sample}"
            )
            raise InputError(
                what,
                "the scores of at least one trained model",
                "run the whole pipeline, which trains and scores a model before it writes the "
                "report",
            )
        runs: dict[str, list[RunRecord]] = {}
        for record in map(load_record, records):
            runs.setdefault(record.run.experiment.name, []).append(record)
        self.experiments = [
            ExperimentFacts(name, inputs.terms.title_of(name), its_runs)
            for name, its_runs in runs.items()
        ]

    @property
    def segmentations(self) -> list[ExperimentFacts]:
        """The experiments that predict masks."""
        return [
            experiment for experiment in self.experiments if experiment.settings.task.predicts_masks
        ]

    @property
    def is_lidc(self) -> bool:
        """Whether it segments LIDC-IDRI's nodules."""
        return self.study.source.is_lidc_nodules and bool(self.segmentations)

    @property
    def tasks(self) -> list[str]:
        """The names of the experiments' tasks."""
        tasks = {each.settings.task.family.replace("_", " ") for each in self.experiments}
        segmentation = _OBJECT_TASKS.get(self.samples.legend.object_kind, "segmentation")
        return sorted(segmentation if task == "segmentation" else task for task in tasks)

    @functools.cached_property
    def results(self) -> list[RenderedResult]:
        """The main results, as on the report's front page."""
        return MainResults(self.inputs).answers()

    @property
    def networks(self) -> list[ExperimentFacts]:
        """The experiments that train a network."""
        return [experiment for experiment in self.experiments if experiment.is_network]

    @property
    def baseline_names(self) -> list[str]:
        """The names of the experiments that aren't networks."""
        return [experiment.name for experiment in self.experiments if not experiment.is_network]

    @functools.cached_property
    def main_networks(self) -> list[ExperimentFacts]:
        """Of each task, the network that the report shows first."""
        by_task: dict[str, dict[str, ExperimentFacts]] = {}
        for network in self.networks:
            by_task.setdefault(network.settings.task.family, {})[network.name] = network
        return [
            by_name[self.inputs.main_experiment(by_name) or list(by_name)[-1]]
            for by_name in by_task.values()
        ]

    @property
    def network(self) -> ExperimentFacts | None:
        """The main network that segments, or else that of another task; None without any."""
        segmenting = [network for network in self.main_networks if network in self.segmentations]
        return next(iter(segmenting or self.main_networks), None)

    @property
    def main_name(self) -> str:
        """The name of `network`, or else of the first baseline."""
        return (self.network or self.experiments[0]).name

    @property
    def folds(self) -> list[int]:
        """The held-out folds of the experiment that has the fewest."""
        return min((experiment.folds for experiment in self.experiments), key=len)

    @property
    def seeds(self) -> list[int]:
        """The seeds of all runs."""
        return sorted(
            {record.run.seed for experiment in self.experiments for record in experiment.records}
        )

    @property
    def versions(self) -> dict[str, str]:
        """The versions of the packages that the first run was made with."""
        versions = self.experiments[0].records[0].made_by.get("versions")
        if not isinstance(versions, dict):
            return {}
        return {package: str(version) for package, version in versions.items() if version}

    @property
    def counts(self) -> str:
        """Such as `20 images of 10 patients`."""
        num_patients = len(set(self.samples.patient_id))
        return self.inputs.terms.count(self.data_kind, len(self.samples), num_patients)

    @functools.cached_property
    def parts(self) -> list[Part]:
        """The folds and the test set, without excluded samples."""
        samples = self.samples.table()
        part_of = self.tables["splits"].set_index("patient_id")["part"]
        parts = []
        for name, rows in samples.groupby(samples["patient_id"].map(part_of)):
            num_patients = rows["patient_id"].nunique()
            counts = self.inputs.terms.count(self.data_kind, len(rows), num_patients)
            labels = [label for joined in rows.get("class", ()) for label in str(joined).split("|")]
            parts.append(Part(name, num_patients, len(rows), counts, Counter(filter(None, labels))))
        return parts

    @property
    def classes(self) -> list[str]:
        """The samples' classes, if they have any."""
        return sorted({name for part in self.parts for name in part.classes})

    @property
    def has_test_set(self) -> bool:
        """Whether the split has one."""
        return any(part.name == TEST_PART for part in self.parts)

    @property
    def has_published_split(self) -> bool:
        """Whether the data set fixes its test set or its folds."""
        if "samples" not in self.tables:
            return False
        parts = self.tables["samples"]["published_part"].dropna()
        return any(part.startswith((TEST_PART, "fold")) for part in parts)

    @property
    def source_title(self) -> str:
        """The name of a public data set."""
        return self.study.source.title or self.study.source.kind

    @property
    def citation(self) -> str:
        """What to cite for the data, with their licence; empty for a user's own."""
        source = self.study.source
        name = LIDC_COLLECTION if source.is_lidc_nodules else source.downloaded_collection
        if collection := self.inputs.catalog.get(name or ""):
            doi = f" doi {collection.doi}." if collection.doi else ""
            return f"{collection.citation.strip()}{doi} {collection.licence}."
        return source.citation

    @property
    def spacing(self) -> str:
        """The samples' spacing with its unit; along y and x only in 2D."""
        steps = self.samples.spacing_zyx_mm
        shown = steps[1:] if self.samples.shape_vox[0] == 1 else steps
        return f"{' × '.join(f'{step:.3g}' for step in shown)} {self.inputs.terms.length}"

    @property
    def structures(self) -> str:
        """What was segmented."""
        return name_structures(self.inputs.structure_labels)

    @property
    def max_readers(self) -> int:
        """The most readers that a sample has."""
        return int(self.samples.num_readers.max())

    @property
    def cites_consensus(self) -> bool:
        """Whether models were scored against a consensus whose method has a source."""
        has_source = bool(self.inputs.consensus_method.source)
        return has_source and bool(self.segmentations) and self.max_readers > 1

    @property
    def is_explained(self) -> bool:
        """Whether heat maps were made and checked."""
        return len(self.tables.get("explanation_sanity", ())) > 0

    @property
    def data_label(self) -> DataLabel:
        """What the results must say of their images."""
        return label_of(self.data_kind)

    @property
    def images_label(self) -> str:
        """The kind of images as text."""
        return LIDC_TERMS.code_label("data_kind", self.data_kind)

    @property
    def exclusions(self) -> Counter[str]:
        """How many samples couldn't be made, by reason."""
        return Counter(row["reason"] for row in self._rows("dropped_samples"))

    @property
    def review(self) -> str:
        """What the user's review has changed in the labels, as a phrase; empty if nothing."""
        rows = self._rows("reviewed_labels")
        return count_review((row["state"], row["reader"]) for row in rows)

    @property
    def num_series(self) -> Counter[str]:
        """How many DICOM series were accepted, repaired or excluded."""
        return Counter(row["decision"] for row in self._rows("issues"))

    @property
    def attrition(self) -> list[Record]:
        """How many nodules each criterion of selection dropped."""
        return self._rows("attrition")

    @property
    def readers_dice(self) -> float | None:
        """The mean Dice of one reader with the majority of the others, on the images' own grid."""
        if self.samples.legend.object_kind:
            return None
        if "agreement" in self.tables:
            rows = self.tables["agreement"].query("kind == 'against_others'")
            dice = run_means(rows.assign(structure=NODULE), ["dice"])["dice"]
        else:
            dice = run_means(self.tables["structure_agreement"], ["others_dice"])["others_dice"]
        return float(dice.mean()) if dice.notna().any() else None

    @property
    def object_rules(self) -> str:
        """How instances or boxes were scored; "" for other data."""
        return self.inputs.lesion_rules if self.samples.legend.object_kind else ""

    @functools.cached_property
    def correction(self) -> str | None:
        """The correction for multiple tests; None if no experiments were compared."""
        return next((row["correction"] for row in self._rows("pairs")), None)

    @property
    def paired_tests(self) -> set[str]:
        """The kinds of test in the table `pairs`."""
        return {pair["test"] for pair in self.inputs.pairs}

    @property
    def test_scope(self) -> str:
        """Whether these tests are about methods or trained models, in a sentence or two."""
        return describe_test_scope(self.inputs)

    @property
    def subgroups(self) -> list[Record]:
        """The main experiment's rows of the table `performance`."""
        return self._main_rows("performance")

    @property
    def is_test_set_open(self) -> bool:
        """Whether the test set was predicted."""
        return self.study.judge_fifth_reader.opens_test_set

    @property
    def fifth_reader_result(self) -> str:
        """The result of the main experiment's fifth-reader test, in sentences; or "".

        It is the result on the test set if there is one, or else that of the cross-validation.
        """
        rows = self._main_rows("fifth_reader")
        rows = [row for row in rows if row["part"] == TEST_PART] or rows
        if not rows:
            return ""
        terms = self.inputs.terms
        part = terms.code_label("part", rows[0]["part"])
        model = terms.title_of(self.main_name)
        statements = Statement.by_structure(model, rows)
        if len(statements) > MAX_LISTED:
            return f"Fifth-reader test ({part}): {summarize_verdicts(model, rows)}"
        text = " ".join(
            f"Fifth-reader test ({', '.join(filter(None, [structure, part]))}): "
            f"{statement.paragraph()}"
            for structure, statement in statements.items()
        )
        if self.max_readers > 2 and (averaging := averaging_gain(rows)):
            text += (
                f" Averaging {terms.reader}s alone gains {format_number(averaging.gain)} in Dice: "
                f"one {terms.reader} has a Dice of {format_number(averaging.majority)} with the "
                f"majority of the others, but {format_number(averaging.pair)} with a single other "
                f"{terms.reader}."
            )
        return text

    def _main_rows(self, table: str) -> list[Record]:
        return [row for row in self._rows(table) if row["experiment"] == self.main_name]

    def _rows(self, table: str) -> list[Record]:
        return python_rows(self.tables[table]) if table in self.tables else []
