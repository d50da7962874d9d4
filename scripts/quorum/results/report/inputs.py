"""Everything that the report reads: settings, tables, samples and predictions."""

import contextlib
import functools
import json
import math
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Annotated, NamedTuple, TypeAlias

from quorum.core.command_line import json_flag

import pandas as pd

from quorum.agreement.consensus import ConsensusMethod, consensus_method
from quorum.agreement.lesion_scores.display import describe_rules
from quorum.agreement.lesion_scores.summary import LesionScores
from quorum.config.experiment import Experiment
from quorum.config.network import REDUCED
from quorum.config.sweeps import SWEEP_SEPARATOR
from quorum.core.arrays import FloatArray
from quorum.core.data_kinds import label_of
from quorum.core.errors import InputError, reading
from quorum.core.tables import make_table, read_tables
from quorum.data.download.catalog import Collection
from quorum.data.samples.shards import MM, WHOLE_BOX, SampleSet
from quorum.data.splits.split import TRAINING_PART
from quorum.images.label_map import LabelMap
from quorum.images.legend import UNNAMED_STRUCTURE
from quorum.images.resampling import resample_all
from quorum.learning.networks.dinov2_probe import Dinov2ProbeConfig
from quorum.metrics.bootstrap import Bootstrap
from quorum.metrics.overlap import dice_of_counts
from quorum.metrics.scale import pixel_size_mm
from quorum.pages.formatting import Record, python_rows
from quorum.pages.private_names import PrivateNames
from quorum.results.evaluation.object_scores import object_summary_rows
from quorum.results.evaluation.summary import dice_on_test_set
from quorum.results.prediction.explanations.files import Explanations
from quorum.results.prediction.prediction_files import ENSEMBLE, Predictions
from quorum.results.report.labels import Terms
from quorum.study_config import StudyConfig

LIDC_COLLECTION = "lidc_idri"
"""LIDC-IDRI's entry in config/datasets.yaml."""

StudyFlag: TypeAlias = Annotated[
    StudyConfig, json_flag(lambda block: StudyConfig.parse(block, "--study"))
]
"""A step's parameter for all settings of a study, given as JSON on the command line."""

_READERS = "readers"  # in the column `experiment`, for the rows that are about no model
_METADATA_SUFFIX = "-metadata.json"
_NUM_CONTOUR_COLORS = 6  # the classes `tone0`, ... of contours.css
_VOXEL_TABLES = (
    *("scores", "distributions", "calibration", "offsets", "bland_altman", "reader_pairs"),
    *("pairs", "spread", "ranks", "by_group", "sample_results", "volumes"),
)
_VOXEL_COLUMNS = "^(volume_.*_mm3|(pairs|others|validation)_dice|round_trip_.*)$"


class TableOrigin(NamedTuple):
    """What made a table's file."""

    table: str
    script: str | None
    code_digest: str | None
    config_digest: str | None


class StudyTables(NamedTuple):
    """Tables by the name of their schema, and what made their files."""

    tables: dict[str, pd.DataFrame]
    origins: list[TableOrigin]


class Link(NamedTuple):
    """A link from the report to a document; the URL is relative."""

    label: str
    url: str


@dataclass(frozen=True)
class ReportInputs:
    """The results of a study. All are optional.

    Attributes:
        study: Its settings.
        tables: Its tables by schema. Several files of one schema are one table. With instances or
            boxes, the tables and columns that compare voxels are left out.
        origins: What made each of these files.
        samples: The images and masks.
        predictions: One file per run.
        suspect_masks: The model's masks of the first cases in the table `suspects`.
        explanations: The heat maps, one file per run.
        catalog: The public collections of config/datasets.yaml.
        links: To the cards.
        names: The pseudonyms that the results have, from `pseudonyms.with_pseudonyms`.
        names_url: The private script that shows the real names, relative to the report.
        volumes_url: The private folder of the viewer's volumes, relative to the report.
        benchmarks: The folder of Snakemake's benchmarks.
        niivue: The script of the 3D viewer.
        max_viewer_samples: Maximum number of samples in the viewer; 0 for as many as fit.
        linked_samples: The samples that the sections so far refer to. The gallery draws them too.
    """

    study: StudyConfig = field(default_factory=StudyConfig)
    tables: Mapping[str, pd.DataFrame] = field(default_factory=dict)
    origins: Sequence[TableOrigin] = ()
    samples: SampleSet | None = None
    predictions: Sequence[Predictions] = ()
    suspect_masks: Predictions | None = None
    explanations: Sequence[Explanations] = ()
    catalog: Mapping[str, Collection] = field(default_factory=dict)
    links: Sequence[Link] = ()
    names: PrivateNames = field(default_factory=lambda: PrivateNames({}))
    names_url: str | None = None
    volumes_url: str | None = None
    benchmarks: Path | None = None
    niivue: Path | None = None
    max_viewer_samples: int = 0
    linked_samples: set[str] = field(default_factory=set)

    def __post_init__(self) -> None:
        if self.samples and self.samples.legend.object_kind:
            tables = {
                name: table.drop(columns=table.filter(regex=_VOXEL_COLUMNS).columns)
                for name, table in self.tables.items()
                if name not in _VOXEL_TABLES
            }
            object.__setattr__(self, "tables", tables)

    # The data.

    @functools.cached_property
    def data_kind(self) -> str:
        """The kind of images, such as `scan`; `empty` if there are none."""
        return next(iter(self._data_kinds()), "empty")

    @functools.cached_property
    def terms(self) -> Terms:
        """What this data set's samples, patients and readers are called, and its unit."""
        source = self.study.source
        # Only a study of LIDC-IDRI's nodules has the table `nodules`.
        is_lidc = "nodules" in self.tables
        has_nodules = is_lidc or "detections" in self.tables
        sample = "nodule" if is_lidc else source.sample_noun
        if self.samples and self.samples.has_own_lesions:
            sample = "lesion"
        patient = label_of(self.data_kind).patient_noun or source.owner_noun
        if self.samples is not None and (self.samples.sample_id == self.samples.patient_id).all():
            patient = sample  # the data set names no patients: each sample is its own
        return Terms(
            sample=sample,
            patient=patient,
            nodule="nodule" if has_nodules else sample,
            reader="radiologist" if has_nodules else "reader",
            length_unit=MM if self.samples is None else self.samples.length_unit,
            pixel_mm=1.0 if self.samples is None else pixel_size_mm(self.samples.spacing_zyx_mm),
            model_titles=self._model_titles(),
            object_kind=self.samples.legend.object_kind if self.samples else None,
        )

    @functools.cached_property
    def structure_labels(self) -> list[str]:
        """What the readers segmented; empty if the samples have no masks."""
        if not self.samples or not self.samples.num_readers.any():
            return []
        return [self.structure_label(name) for name in self.samples.structures]

    def structure_label(self, name: str) -> str:
        """Return what to call a structure of the samples."""
        unnamed = "objects" if self.terms.object_kind else "the region of interest"
        labels = {UNNAMED_STRUCTURE: unnamed, **self.study.source.structure_labels}
        return labels.get(name, name.replace("_", " "))

    def require_samples(self) -> SampleSet:
        """Return `samples`, for a section that shows images.

        Raises:
            InputError: If there are none.
        """
        if self.samples is None:
            raise InputError(
                "the report was given results for individual images, but no shards (the HDF5 "
                "files of preprocessed images)",
                "the shards that these results were computed from",
                "pass the .h5 files in the results' folder make_samples as --shards",
            )
        return self.samples

    @property
    def consensus_method(self) -> ConsensusMethod:
        """What the study's setting `consensus` chooses."""
        max_readers = 0 if self.samples is None else int(self.samples.num_readers.max())
        return consensus_method(self.study.consensus).for_readers(max_readers)

    def consensus_masks(self, index: int) -> LabelMap:
        """Return a sample's reference by the study's consensus."""
        return self.require_samples().consensus_map(index, self.study.consensus)

    @property
    def has_private_volumes(self) -> bool:
        """Whether whole scans must stay out of the report: a face can be rendered from one."""
        return self.study.source.has_private_names

    def picture_title(self, text: str) -> str:
        """Return a picture's title, which starts with a warning if the images aren't real."""
        warning = label_of(self.data_kind).tag
        return f"{warning}. {text}" if warning else text

    # The experiments.

    @functools.cached_property
    def experiments(self) -> list[str]:
        """The experiments that have results, in the order of the study's configuration."""
        names = [run.experiment for run in self.predictions]
        for table in self.tables.values():
            if "experiment" in table:
                names += table["experiment"].dropna().unique().tolist()
        ordered_names = dict.fromkeys([*self.study.experiments, *names])
        return [name for name in ordered_names if name in names and name != _READERS]

    def main_experiment(self, candidates: Iterable[str]) -> str:
        """Return the experiment among the candidates that the report shows first; "" for none.

        It prefers, in this order: experiments that were scored on the test set as the analysis plan
        says, networks that see the images, the reference, and networks outside a sweep. Of those
        that remain, the last in the configuration is chosen. Scores play no part.
        """
        candidate_names = set(candidates)
        names = [name for name in self.experiments if name in candidate_names]
        # Each preference narrows the choice, unless it would leave nothing.
        names = [name for name in names if name in self._planned_experiments()] or names
        names = [name for name in names if name in self._image_networks] or names
        if self.reference_experiment in names:
            return self.reference_experiment
        single_networks = [
            name for name in names if name in self._image_networks and SWEEP_SEPARATOR not in name
        ]
        names = single_networks or names
        return names[-1] if names else ""

    @functools.cached_property
    def compared_methods(self) -> list[str]:
        """The experiments that have a Dice, with the baselines last; none if only one has."""
        if "summary" not in self.tables:
            return []
        names = self.ordered("summary").query("measure == 'dice'")["experiment"].unique()
        return list(names) if len(names) > 1 else []

    @functools.cached_property
    def pairs(self) -> list[Record]:
        """The tests between experiments: the rows of the table `pairs`, if there is one."""
        return python_rows(self.tables.get("pairs", pd.DataFrame()))

    @functools.cached_property
    def reference_experiment(self) -> str:
        """The experiment that all others were tested against; "" if there is none."""
        return next((pair["experiment_b"] for pair in self.pairs), "")

    @functools.cached_property
    def shown_experiment(self) -> str:
        """The experiment whose masks are shown first."""
        with_masks = [run.experiment for run in self.predictions]
        return self.main_experiment(with_masks or self.experiments)

    def architecture_of(self, experiment: str) -> str | None:
        """Return the name of an experiment's network, such as `2D U-Net`; None if it has none."""
        runs = self.tables.get("runs")
        if runs is None or "architecture" not in runs:
            return None
        names = runs.loc[runs["experiment"] == experiment, "architecture"].dropna()
        return str(names.iloc[0]) if len(names) else None

    def is_reduced(self, experiment: str) -> bool:
        """Return whether an experiment's network is smaller than its paper's."""
        return (self.architecture_of(experiment) or "").startswith(REDUCED)

    def method_name(self, experiment: str) -> str:
        """Return what a comparison calls an experiment, such as `unet` or `hrnet (reduced)`."""
        return f"{experiment} ({REDUCED})" if self.is_reduced(experiment) else experiment

    def is_linear_probe(self, experiment: str) -> bool:
        """Return whether an experiment's runs are linear probes, which can't train longer."""
        return Dinov2ProbeConfig.title in (self.architecture_of(experiment) or "")

    def configured(self, name: str) -> Experiment:
        """Return an experiment before planning. One without a file has the study's settings."""
        with contextlib.suppress(InputError):
            return self.study.experiment(name)
        return Experiment(
            name=name, consensus=self.study.consensus, settings=self.study.train_model
        )

    def display_name(self, experiment: str) -> str:
        """Return what a sentence calls an experiment, such as `the 2D U-Net`."""
        title = self.terms.title_of(experiment)
        return title if title == self.method_name(experiment) else f"the {title}"

    def training_minutes(self, experiment: str) -> float | None:
        """Return the mean training time of an experiment's runs; None if it isn't known."""
        runs = self.tables.get("runs")
        if runs is None:
            return None
        times_s = runs.loc[runs["experiment"] == experiment, "training_s"].dropna()
        return float(times_s.mean()) / 60 if len(times_s) else None

    def ordered(self, table: str) -> pd.DataFrame:
        """Return a table with its rows in the order of `experiments`, but the baselines last."""
        positions = {name: k for k, name in enumerate([_READERS, *self._networks_first])}
        return self.tables[table].sort_values(
            "experiment", key=lambda names: names.map(positions), kind="stable"
        )

    def chart_color(self, experiment: str) -> int:
        """Return the number of an experiment's colour in charts."""
        return self._networks_first.index(experiment)

    @functools.cached_property
    def contour_colors(self) -> dict[str, int]:
        """The number of each experiment's colour in pictures; `shown_experiment` has the first."""
        names = sorted(self.experiments, key=lambda name: name != self.shown_experiment)
        return {name: position % _NUM_CONTOUR_COLORS for position, name in enumerate(names)}

    def lesion_scores(self, experiment: str) -> dict[str, LesionScores]:
        """Return an experiment's `LesionScores.by_structure` on the folds, if it has any."""
        if "lesion_counts" not in self.tables:
            return {}
        scores = self._lesion_scores.where("experiment", [experiment])
        return scores.where("seed", set(scores.counts["seed"]) - {ENSEMBLE}).by_structure()

    @functools.cached_property
    def test_set_summary(self) -> pd.DataFrame:
        """The table `summary` of instances or boxes on the test set; empty if that is locked."""
        scores = self._lesion_scores.where("seed", [ENSEMBLE])
        return make_table(object_summary_rows(scores), "summary")

    @functools.cached_property
    def test_set_dice(self) -> list[Record]:
        """The masks' `dice_on_test_set`; empty if that is locked."""
        if "sample_results" not in self.tables:
            return []
        bootstrap = Bootstrap(self.study.compare_experiments.bootstrap_resamples)
        return dice_on_test_set(self.tables["sample_results"], bootstrap)

    @property
    def lesion_rules(self) -> str:
        """How the lesions, instances or boxes were scored; "" if there are no such scores."""
        return describe_rules(self._lesion_scores) if "lesion_counts" in self.tables else ""

    def object_f1(self, experiment: str) -> pd.Series:
        """Return the F1 of each held-out sample that has instances or boxes, true or predicted."""
        if not (self.terms.object_kind and "lesion_counts" in self.tables):
            return pd.Series(dtype=float)
        images = self._lesion_scores.where("experiment", [experiment]).images
        sums = images[images["seed"] != ENSEMBLE].groupby("sample_id").sum(numeric_only=True)
        num_objects = sums["num_lesions"] + sums["num_predicted"]
        f1 = dice_of_counts(sums["num_found"], num_objects, if_empty=math.nan)
        return pd.Series(f1, sums.index).dropna()

    def shown_run(self, experiment: str, sample_id: str) -> Predictions | None:
        """Return the run whose mask of a sample the report shows: the first seed's, or None."""
        return self._shown_runs.get((experiment, sample_id))

    @functools.cached_property
    def shown_fits(self) -> dict[str, float]:
        """The mean fit of each training case whose predicted masks are shown, by sample id."""
        fits = self.tables.get("training_fit")
        if fits is None or not any(run.part == TRAINING_PART for run in self.predictions):
            return {}
        shown = fits[fits["experiment"] == self.shown_experiment]
        return dict(shown.groupby("sample_id")["fit"].mean())

    def predicted_masks(
        self, run: Predictions, sample_id: str, box: tuple[slice, ...] = WHOLE_BOX
    ) -> LabelMap:
        """Return a run's masks at the centres of a sample's voxels in a box (z, y, x)."""
        samples = self.require_samples()
        index = samples.index_of[sample_id]
        grid = samples.prediction_grid(index)
        centers_mm = grid.positions_of(samples.geometry(index))
        sides = zip(grid.axes, centers_mm, box, strict=True)
        nearest = [axis.nearest(mm[side]) for axis, mm, side in sides]
        native_box = tuple(slice(voxels.min(), voxels.max() + 1) for voxels in nearest)
        masks = run.label_map(sample_id, native_box)
        values = masks.values
        for axis, voxels in enumerate(nearest):
            values = values.take(voxels - voxels.min(), axis)
        return LabelMap(values, masks.table)

    def predicted_probability(self, run: Predictions, sample_id: str) -> FloatArray:
        """Return a run's probability (z, y, x) of the first structure, on a sample's grid."""
        samples = self.require_samples()
        index = samples.index_of[sample_id]
        probability = run.probability(sample_id, run.central[0])
        return resample_all(probability, samples.prediction_grid(index), samples.geometry(index))

    def check(self) -> None:
        """Check that the results belong together.

        Raises:
            InputError: If they are of two kinds of images, or of samples that the shards lack.
        """
        data_kinds = self._data_kinds()
        if len(data_kinds) > 1:
            raise InputError(
                "the report can't be written, because its results come from different kinds of "
                f"images: {sorted(data_kinds)}",
                "results that are all from one data set",
                "run the whole pipeline again, with a separate results folder for each data set",
            )
        if self.samples is None:
            return
        sample_ids = {str(run.path): set(run.sample_id) for run in self.predictions}
        for name, table in self.tables.items():
            if {"sample_id", "experiment"} <= set(table):
                sample_ids[f"the table {name}"] = set(table["sample_id"].unique())
        for origin, ids in sample_ids.items():
            if unknown_ids := sorted(ids - self.samples.index_of.keys()):
                raise InputError(
                    f"{origin} contains {len(unknown_ids)} samples that are not in the shards "
                    f"(the preprocessed images), such as {unknown_ids[0]}",
                    "results that were computed for the current selection of cases",
                    "run the whole pipeline again, so that it updates the outdated results",
                )

    @property
    def _lesion_scores(self) -> LesionScores:
        return LesionScores(self.tables["lesion_scores"], self.tables["lesion_counts"])

    def _data_kinds(self) -> set[str]:
        data_kinds: set[str] = {run.data_kind for run in self.predictions}
        if self.samples:
            data_kinds.add(self.samples.data_kind)
        for table in self.tables.values():
            table_kinds = (
                set(table["data_kind"].dropna().unique()) if "data_kind" in table else set()
            )
            if "pasted" in table_kinds:
                table_kinds.discard("scan")  # a study of pasted nodules also has plain scans
            data_kinds |= table_kinds
        return data_kinds - {"empty"}  # the kind of shards without any sample

    def _model_titles(self) -> dict[str, str]:
        """Return each trained model's title. A shared title is followed by the experiment.

        Networks whose masks are compared with each other keep the user's names.
        """
        compared = [name for name in self.compared_methods if name in self._image_networks]
        runs = self.tables.get("runs", pd.DataFrame())
        titles = {}
        for run in python_rows(runs):
            method = run.get("method", "network")
            if len(compared) > 1 and run["experiment"] in compared:
                titles[run["experiment"]] = self.method_name(run["experiment"])
            elif method != "network":
                titles[run["experiment"]] = f"{method.replace('_', ' ')} baseline"
            elif architecture := run.get("architecture"):
                titles[run["experiment"]] = architecture
        counts = Counter(titles.values())
        return {
            name: title if counts[title] == 1 else f"{title} ({name})"
            for name, title in titles.items()
        }

    def _planned_experiments(self) -> set[str]:
        """Return the experiments that were scored on the test set as the analysis plan says."""
        accesses = self.tables.get("test_set_accesses")
        if accesses is None:
            return set()
        return set(accesses.loc[accesses["is_exploratory"].eq(False), "experiment"])

    @functools.cached_property
    def _networks_first(self) -> list[str]:
        return sorted(self.experiments, key=lambda name: name not in self._image_networks)

    @functools.cached_property
    def _image_networks(self) -> set[str]:
        """The names of the experiments that train a network on the images.

        This excludes baselines, and control networks that see only the coverage.
        """
        names = {run.experiment for run in self.predictions if run.method == "network"}
        names.update(self.study.external_models)
        runs = self.tables.get("runs")
        if runs is None:
            return names
        is_control = runs["diff"].map(lambda diff: json.loads(diff).get("inputs") == "coverage")
        names |= set(runs.loc[runs["method"] == "network", "experiment"])
        return names - set(runs.loc[is_control, "experiment"])

    @functools.cached_property
    def _shown_runs(self) -> dict[tuple[str, str], Predictions]:
        """The run with the lowest seed that predicted a sample, by experiment and sample id."""
        runs: dict[tuple[str, str], Predictions] = {}
        for run in sorted(self.predictions, key=lambda run: (run.seed, run.fold)):
            for sample_id in run.sample_id:
                runs.setdefault((run.experiment, sample_id), run)
        return runs


def read_study_tables(paths: Iterable[Path]) -> StudyTables:
    """Read any CSV tables of the pipeline, or folders of them. Their metadata name their schemas.

    Raises:
        InputError: If a table has no metadata, or doesn't fit its schema.
    """
    files = [file for path in paths for file in _table_files(path)]
    files_by_schema: dict[str, list[Path]] = {}
    origins = []
    for file in dict.fromkeys(files):
        origin = _read_origin(file)
        files_by_schema.setdefault(origin.table, []).append(file)
        origins.append(origin)
    tables = {schema: read_tables(group, schema) for schema, group in files_by_schema.items()}
    return StudyTables(tables, origins)


def _table_files(path: Path) -> list[Path]:
    """Return all CSV files below a folder that have a metadata file.

    If there are none, as when `path` is itself a file, return just `path`.
    """
    metadata_files = sorted(path.rglob(f"*.csv{_METADATA_SUFFIX}"))
    files = [file.with_name(file.name.removesuffix(_METADATA_SUFFIX)) for file in metadata_files]
    return files or [path]


def _read_origin(file: Path) -> TableOrigin:
    metadata_file = file.with_name(file.name + _METADATA_SUFFIX)
    expected = (
        f"the file {metadata_file.name}, which describes the table's columns, in the same folder "
        "as the table"
    )
    with reading(
        f"the metadata of {file}",
        expected,
        "copy that file along with the table, or delete the table and run the pipeline again, "
        "which writes both",
    ):
        metadata = json.loads(metadata_file.read_text(encoding="utf-8"))
    made_by = metadata["made_by"]
    return TableOrigin(
        table=metadata["table"],
        script=made_by.get("script"),
        code_digest=made_by.get("code_digest"),
        config_digest=made_by.get("config_digest"),
    )
