"""Everything the report reads: tables identified by schema, samples, predictions, settings."""

import functools
import json
import os
import re
from dataclasses import dataclass, field
from pathlib import Path

import pandas as pd

from quorum.core.errors import InputError, reading
from quorum.core.plugs import DATA_SETS
from quorum.core.tables import read_tables
from quorum.datasets import NAMES
from quorum.prediction.explanation_files import Explanations
from quorum.prediction.prediction_files import Predictions
from quorum.report.svg import MARKS
from quorum.report.words import WORDS, count_words, plural
from quorum.samples.shards import PIXEL, SampleSet, open_shards
from quorum.sources.catalog import read_catalog

NUM_TONES = 6  # colours for outlines in pictures


@dataclass(frozen=True)
class Inputs:
    """The report's inputs; all except the settings are optional."""

    settings: dict  # the run's configuration without its paths
    tables: dict = field(default_factory=dict)  # by schema; several files of one form one table
    origins: list = field(default_factory=list)  # each file's table and provenance
    samples: SampleSet | None = None
    predictions: list = field(default_factory=list)
    explanations: list = field(default_factory=list)
    datasets: dict = field(default_factory=dict)  # the register of public collections
    links: list = field(default_factory=list)  # to cards and summary: words, link
    benchmarks: str = ""  # their folder
    viewer_bundle: str = ""
    max_viewer_nodules: int | None = None

    @functools.cached_property
    def data_kind(self) -> str:
        """Return the kind of images: phantom, scan, cut_out, .. or `empty` if there are none."""
        return next(iter(data_kinds(self)), "empty")

    @property
    def mark(self) -> str:
        """What the title of each picture starts with."""
        return f"{MARKS[self.data_kind]}. " if self.data_kind in MARKS else ""

    @functools.cached_property
    def names(self) -> tuple:
        """What the data set calls a sample and its owner."""
        kind = self.settings.get("source", {}).get("kind")
        data_set = DATA_SETS.load(kind) if kind in DATA_SETS.files() else None
        known = getattr(data_set, "NAMES", NAMES)
        return ("nodule", known[1]) if "nodules" in self.tables else known

    @property
    def noun(self) -> str:
        """The word for a sample."""
        return self.names[0]

    @functools.cached_property
    def owner(self) -> str:
        """The word for whom samples belong to: only patients are called patients."""
        samples = self.samples
        if samples is not None and (samples.sample_id == samples.patient_id).all():
            return self.noun  # nobody knows whose they are
        return "phantom" if self.data_kind == "phantom" else self.names[1]

    @property
    def owners(self) -> str:
        """The plural of `owner`."""
        return plural(self.owner)

    def named(self, text: str) -> str:
        """Return text or HTML with the data set's own words for samples and patients."""
        words = {"sample": self.noun, "patient": self.owner}
        if not {"nodules", "detections"} & set(self.tables):
            words |= {"nodule": self.noun, "radiologist": self.reader}
        # Not in a link's address, and phantoms say nothing about patients.
        whole = rf"(?<!about )(?<![\w/\"=-])({'|'.join(words)})(s?)(?![\w/\"=-])"
        found = re.sub(whole, lambda m: plural(words[m[1]]) if m[2] else words[m[1]], text)
        return type(text)(found)  # HTML stays HTML

    def measured(self, text: str) -> str:
        """Return text or HTML about measures; photographs have no physical size, only pixels."""
        if self.samples is None or self.samples.length_unit != PIXEL:
            return text
        return type(text)(re.sub(r"\bmm(³|\b)", "pixels", text.replace("1 mm", "1 pixel")))

    def count(self, num_samples, num_owners=None) -> str:
        """Return for example `121 simulated nodules of 60 phantoms`."""
        kind = WORDS["samples"].get(self.data_kind, "")
        words = count_words(num_samples, kind + self.noun)
        if num_owners is None or self.owner == self.noun:
            return words
        return f"{words} of {count_words(num_owners, self.owner)}"

    @property
    def reader(self) -> str:
        """The word for a human reader."""
        return "radiologist" if "nodules" in self.tables else "reader"

    @functools.cached_property
    def experiments(self) -> list:
        """The experiments with results in this run, in the configuration's order."""
        found = [run.experiment for run in self.predictions]
        for frame in self.tables.values():
            found += frame["experiment"].dropna().unique().tolist() if "experiment" in frame else []
        order = [*self.settings.get("experiments", []), *found]
        return [name for name in dict.fromkeys(order) if name in found and name != "readers"]

    @functools.cached_property
    def networks(self) -> set:
        """The networks that see the images: others only show what these have to beat."""
        found = {run.experiment for run in self.predictions if run.method == "network"}
        if "runs" not in self.tables:
            return found
        runs = self.tables["runs"]
        is_control = runs["diff"].str.contains('"inputs": "coverage"', regex=False)
        found |= set(runs.loc[runs["method"] == "network", "experiment"])
        return found - set(runs.loc[is_control, "experiment"])

    def main(self, names) -> str | None:
        """Return the experiment to show first: the last network, if possible not of a sweep.

        This follows the configuration's order, where networks come after baselines, not the scores.
        Once the test set was used, it is the network named in the analysis plan.
        """
        names = [name for name in self.experiments if name in set(names)]
        if "looks" in self.tables:
            looks = self.tables["looks"]
            planned = set(looks.loc[looks["is_exploratory"] == False, "experiment"])  # noqa: E712
            names = [name for name in names if name in planned] or names
        networks = [name for name in names if name in self.networks]
        single = [name for name in networks if "~" not in name]
        return (single or networks or names or [None])[-1]

    @functools.cached_property
    def shown_experiment(self) -> str | None:
        """The experiment whose outlines are shown first."""
        return self.main([run.experiment for run in self.predictions] or self.experiments)

    @functools.cached_property
    def drawn_runs(self) -> dict:
        """The run whose prediction is drawn, by (experiment, sample): that of the first seed."""
        found = {}
        for run in sorted(self.predictions, key=lambda run: (run.seed, run.fold)):
            for name in run.sample_id:
                found.setdefault((run.experiment, name), run)
        return found

    @functools.cached_property
    def outline_tones(self) -> dict:
        """Each experiment's colour in pictures; the one shown first gets the first colour."""
        ordered = sorted(self.experiments, key=lambda name: name != self.shown_experiment)
        return {name: place % NUM_TONES for place, name in enumerate(ordered)}

    @property
    def is_hu(self) -> bool:
        """Whether the images are CT, in Hounsfield units."""
        return self.samples.attributes["image_unit"] == "HU"

    def consensus_masks(self, index: int) -> list:
        """Return a sample's reference masks by the configured consensus, one per structure."""
        return list(self.samples.consensus(index, self.settings.get("consensus", "majority")))

    def tone(self, experiment: str) -> int:
        """Return the index of an experiment's colour in charts."""
        return self.experiments.index(experiment)

    def ordered(self, table: str) -> pd.DataFrame:
        """Return a table with its experiments in the configuration's order."""
        frame = self.tables[table]
        place = {name: k for k, name in enumerate(["readers", *self.experiments])}
        return frame.sort_values("experiment", key=lambda names: names.map(place), kind="stable")


def read_inputs(args) -> Inputs:
    """Read the files named by the script's flags, and check that they belong together."""
    tables, origins = tables_by_schema(args.tables)
    inputs = Inputs(
        settings=json.loads(args.settings),
        tables=tables,
        origins=origins,
        samples=open_shards(args.shards) if args.shards else None,
        predictions=[Predictions(path) for path in args.predictions],
        explanations=[Explanations(path) for path in args.explanations],
        datasets=read_catalog(args.datasets) if args.datasets else {},
        links=find_links(args.handed, args.out_report),
        benchmarks=args.benchmarks,
        viewer_bundle=args.viewer,
        max_viewer_nodules=args.max_viewer_nodules,
    )
    check_inputs(inputs)
    return inputs


def tables_by_schema(paths) -> tuple:
    """Return tables by schema name, and each file's provenance.

    From folders, all tables with metadata are read. Files of one schema, for example one per run,
    are combined.
    """
    files = []
    for path in map(Path, paths):
        beside = sorted(path.rglob("*.csv-metadata.json"))
        files += [Path(str(one).removesuffix("-metadata.json")) for one in beside] or [path]
    by_schema, origins = {}, []
    for file in dict.fromkeys(files):
        beside = Path(f"{file}-metadata.json")
        expected = f"a table of the pipeline with {beside.name} in the same folder"
        with reading(f"the metadata of {file}", expected, "run Snakemake, which creates both"):
            metadata = json.loads(beside.read_text(encoding="utf-8"))
        by_schema.setdefault(metadata["table"], []).append(file)
        origins.append({"table": metadata["table"], **metadata["made_by"]})
    return {name: read_tables(paths, name) for name, paths in by_schema.items()}, origins


def data_kinds(inputs: Inputs) -> set:
    """Return all kinds of images that samples, predictions and tables refer to."""
    kinds = {run.data_kind for run in inputs.predictions}
    kinds |= {inputs.samples.data_kind} if inputs.samples else set()
    for frame in inputs.tables.values():
        found = set(frame["data_kind"].dropna()) if "data_kind" in frame else set()
        # A study of pasted nodules also has its scans as they are.
        kinds |= found - {"scan"} if "pasted" in found else found
    return kinds - {"empty"}


def check_inputs(inputs: Inputs):
    """Refuse files from different runs: two kinds of images, or samples missing in the shards."""
    kinds = data_kinds(inputs)
    if len(kinds) > 1:
        raise InputError(
            f"the results come from different kinds of images: {sorted(kinds)}",
            "results of a single source",
            "run Snakemake again, to make everything from one source",
        )
    if inputs.samples is None:
        return
    named = {run.path: run.sample_id for run in inputs.predictions}
    for name, frame in inputs.tables.items():
        if {"sample_id", "experiment"} <= set(frame):
            named[f"the table {name}"] = frame["sample_id"]
    for where, names in named.items():
        if strangers := sorted(set(names) - inputs.samples.index_of.keys()):
            raise InputError(
                f"{where} contains {len(strangers)} samples that are not in the shards, such as "
                f"{strangers[0]}",
                "results of the same cohort",
                "run Snakemake again, to make everything from one cohort",
            )


def find_links(paths, report) -> list:
    """Return links from the report to the files for users, in the order of words.yaml."""
    by_name = {Path(path).name: Path(path) for path in paths}
    missing = [str(path) for path in by_name.values() if not path.is_file()]
    if missing:
        raise InputError(
            f"{missing[0]}, which the report links to, is missing",
            "a file that write_cards or write_summary made",
            "make it with that rule, or remove it from --handed",
        )
    return [
        {"words": words, "link": os.path.relpath(by_name[name].resolve(), Path(report).resolve())}
        for name, words in WORDS["links"].items()
        if name in by_name
    ]
