"""The tables of a comparison: those of its cases, and their summaries with intervals."""

import functools
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, NamedTuple

import pandas as pd

from quorum.agreement.fifth_reader.endpoints import PLANNED_BOOTSTRAP
from quorum.agreement.measurements import MEASUREMENTS
from quorum.agreement.measurements.groups import GROUP_DIFFERENCES, CaseGrouping
from quorum.agreement.measurements.quantities import list_quantities
from quorum.agreement.measurements.reliability import MEASUREMENT_AGREEMENT, agreement_rows
from quorum.agreement.measuring import PAIR_MEASURES
from quorum.agreement.model_differences import model_difference_rows
from quorum.agreement.model_tests import (
    comparison_criteria,
    describe_training,
    judge_models,
)
from quorum.agreement.objects import OBJECT_COUNTS, estimate_agreement
from quorum.agreement.ratings import compare_ratings, icc_statistics
from quorum.agreement.settings import ComparisonConfig
from quorum.agreement.subgroups import label_subgroups, list_subgroups
from quorum.agreement.summarizing import (
    BOOTSTRAP,
    estimate_group_means,
    estimate_mean,
    estimate_means,
    interval_columns,
    separate_absent_structures,
    summarize_cases,
)
from quorum.core.arrays import BoolArray
from quorum.core.errors import InputError, check_name
from quorum.core.tables import Row, make_table, round_table, write_table
from quorum.images.legend import ObjectKind
from quorum.metrics import reliability
from quorum.metrics.bootstrap import Estimate
from quorum.names.files import natural_order

_MASK_TABLES = ("pairs", "repeats", "scores", "votes", "masks", "lesions", "sides")
CASE_TABLES = (*_MASK_TABLES, "object_pairs", MEASUREMENTS, "cases", "skipped")
"""The tables whose rows come from single cases."""


COVARIATE_PREFIX = "covariate_"
"""In the table `cases`, it precedes the names of what else is known of a case."""

_SUMMARY_TABLES = (
    "objects",
    "structures",
    "readers",
    "summary",
    "subgroups",
    "fifth_reader",
    "sensitivity",
    "power",
    "ratings",
    "model_differences",
    MEASUREMENT_AGREEMENT,
    GROUP_DIFFERENCES,
)
_SHARED_TABLES = (MEASUREMENTS, MEASUREMENT_AGREEMENT, GROUP_DIFFERENCES)
_CASE = ["case", "patient_id"]
_LESION_COUNTS = ["num_lesions_found", "num_lesions_missed", "num_lesions_extra"]


class FolderLesions(NamedTuple):
    """The structures that a folder's description takes for lesions."""

    names: tuple[str, ...] = ()
    is_declared: bool = False
    """Whether the user listed them. A guess doesn't choose the fifth-reader test's questions."""
    object_kind: ObjectKind | None = None
    """If readers marked them one by one."""


@dataclass(frozen=True, repr=False)
class ReaderComparison:
    """The result of `quorum.compare`. The table `pairs` has the schema `compared_pairs`, and so on.

    Attributes:
        pairs: Overlap and distances, per case, structure and pair of readers.
        repeats: The same between the readings of a reader who drew a case several times.
        masks: Each mask's volume, and the lesions that it found and missed.
        lesions: Who marked each lesion, and who missed it.
        sides: The distance between readers on each side of a case's structure.
        cases: The conformity index, and the volume of each consensus.
        object_pairs: The matches of instances or boxes, per case, class and pair of readers.
        objects: Their F1, mean IoU and panoptic quality, with intervals over patients.
        skipped: What couldn't be compared, and why.
        readers: Means per structure and reader or model, with intervals over patients.
        summary: Each model's means against the majority and beside a reader, as in a study.
        structures: Means per structure, and the ICC of volumes, likewise.
        subgroups: The readers' Dice in each subgroup of the cases.
        fifth_reader: Each model's test and its verdict.
        sensitivity: That test without each reader, without suspicious cases, and in subgroups.
        power: The chance that a model as good as a reader passes, by the number of patients.
        ratings: Kappa, AC1, alpha and the ICC of classes and ratings.
        model_differences: The paired differences between models.
        measurements: Counts, sizes and intensities, per case, structure and reader or model.
        measurement_agreement: Their ICC, and each reader's and model's bias.
        group_differences: Their differences between the groups of `subgroups`, by each source.
        charted: The structures that get charts and a power analysis: those with least agreement.
        training_cases: By each model's name, the cases that it is known to have learned from.
        object_kind: What readers marked one by one, if anything. For instances, the masks are the
            unions of each class. For boxes, the tables of masks are empty.
        min_iou: The IoU at which two of them match.
    """

    pairs: pd.DataFrame
    repeats: pd.DataFrame
    masks: pd.DataFrame
    lesions: pd.DataFrame
    sides: pd.DataFrame
    cases: pd.DataFrame
    object_pairs: pd.DataFrame
    objects: pd.DataFrame
    skipped: pd.DataFrame
    readers: pd.DataFrame
    summary: pd.DataFrame
    structures: pd.DataFrame
    subgroups: pd.DataFrame
    fifth_reader: pd.DataFrame
    sensitivity: pd.DataFrame
    power: pd.DataFrame
    ratings: pd.DataFrame
    model_differences: pd.DataFrame
    measurements: pd.DataFrame
    measurement_agreement: pd.DataFrame
    group_differences: pd.DataFrame
    charted: Sequence[str]
    training_cases: Mapping[str, Collection[str]]
    object_kind: ObjectKind | None
    min_iou: float

    def filled_tables(self) -> dict[str, pd.DataFrame]:
        """Return the tables that have rows, by name. Boxes lack the volumes of `cases`."""
        tables = self._tables()
        if self.object_kind == "boxes":
            del tables["cases"]
        return {name: table for name, table in tables.items() if len(table)}

    def write(self, folder: Path) -> None:
        """Write each table that has rows as `<name>.csv`."""
        for name, table in self.filled_tables().items():
            write_table(round_table(table), folder / f"{name}.csv", _schema_of(name))

    def of_structure(self, structure: str) -> ReaderComparison:
        """Return it with only one structure's rows, in the tables that name structures."""
        rows: dict[str, Any] = self._by_structure.rows_of(structure)
        return replace(self, **rows)

    @functools.cached_property
    def _by_structure(self) -> _TablesByStructure:
        return _TablesByStructure(self._tables())

    def _tables(self) -> dict[str, pd.DataFrame]:
        return {name: each for name, each in vars(self).items() if isinstance(each, pd.DataFrame)}


def as_tables(rows: Mapping[str, Sequence[Row]]) -> dict[str, pd.DataFrame]:
    """Return rows as tables with their schemas' columns, named as in `ReaderComparison`."""
    return {name: make_table(records, _schema_of(name)) for name, records in rows.items()}


def summarize(
    tables: Mapping[str, pd.DataFrame],
    models: Mapping[str, Collection[str]],
    ratings: pd.DataFrame | None,
    groupings: Sequence[CaseGrouping],
    config: ComparisonConfig,
    lesions: FolderLesions,
) -> ReaderComparison:
    """Add the summaries to the `CASE_TABLES`, and the agreement on the `ratings`.

    Each of the `models` is tested on each structure, even if it has no mask of it; one that has
    learned from some of the cases gets no verdict. Subgroups come from the folder's columns, and
    from the `groupings`. The folder's `lesions` count unless the settings name others.

    Raises:
        InputError: If all cases were skipped, 2D and 3D are mixed, or a rating is unusable.
    """
    skipped = tables["skipped"]
    if tables["cases"].empty and len(skipped):
        example = ": ".join(skipped.iloc[0].dropna())
        raise InputError(
            f"all cases were skipped, so there is nothing to compare (for example, {example})",
            "at least one case with usable masks",
            "correct the masks for the reason given, and run `quorum inspect FOLDER` to see how "
            "Quorum reads them",
        )
    cases = tables["cases"].drop_duplicates("case").set_index("case")
    patients = dict(zip(cases.index, cases["patient_id"], strict=True))
    covariates = cases.filter(like=COVARIATE_PREFIX)
    subgroups = list_subgroups(
        covariates.rename(columns=lambda name: name[len(COVARIATE_PREFIX) :]), patients
    )
    subgroups |= label_subgroups({grouping.name: grouping.cases for grouping in groupings})
    structures = list(tables["cases"]["structure"].unique())
    for name in config.lesions:
        check_name(
            name,
            ["auto", "all", "none", *structures],
            "structure",
            "after --lesions, name structures that your masks contain, or write all, none or auto",
        )
    criteria = comparison_criteria(config, has_objects=bool(lesions.object_kind))
    if lesions.is_declared and not config.lesions:
        criteria = criteria.with_declared_lesions(lesions.names)
    named = {*criteria.lesions, *(lesions.names if "auto" in criteria.lesions else ())}

    rows: dict[str, list[Row]] = {name: [] for name in _SUMMARY_TABLES}
    rows["objects"] += _object_summaries(tables["object_pairs"], subgroups, lesions.object_kind)
    for structure in _structures_with_masks(tables):
        is_lesion = "all" in named or structure.key["structure"] in named
        rows["structures"].append(structure.summary() | {"is_lesion": is_lesion})
        rows["readers"] += map(structure.reader_summary, structure.names())
        rows["summary"] += structure.model_summaries()
        rows["subgroups"] += structure.subgroup_summaries(subgroups)
    learned = {name: set(patients).intersection(its_cases) for name, its_cases in models.items()}
    obstacles = {name: describe_training(names) for name, names in learned.items()}
    pairs, score = ("object_pairs", "f1") if lesions.object_kind else ("pairs", "dice")
    agreement = tables[pairs].groupby("structure")[score].mean().reindex(structures)
    charted = list(agreement.sort_values(kind="stable").index[: config.num_charted])
    for table, row in judge_models(tables["votes"], obstacles, criteria, subgroups, charted):
        rows[table].append(row)
    counted = [name for name in structures if named & {"all", name}]
    rows["model_differences"] += model_difference_rows(tables, learned, counted)
    for quantity in list_quantities(tables[MEASUREMENTS]):
        rows[MEASUREMENT_AGREEMENT] += agreement_rows(quantity)
        for grouping in groupings:
            rows[GROUP_DIFFERENCES] += grouping.difference_rows(quantity)
    if ratings is not None:
        patients = cases["patient_id"].to_dict()
        rows["ratings"] = compare_ratings(ratings, patients, BOOTSTRAP, config.scale, subgroups)
    # These only serve the summary and the test.
    shown = {name: table for name, table in tables.items() if name not in ("scores", "votes")}
    return ReaderComparison(
        **shown,
        **as_tables(rows),
        charted=charted,
        training_cases=learned,
        object_kind=lesions.object_kind,
        min_iou=config.min_iou,
    )


def mean_columns(rows: pd.DataFrame, columns: Iterable[str]) -> Row:
    """Return each column's `estimate_mean`, as `<column>`, `<column>_low` and `_high`."""
    return _as_columns(estimate_means(rows, columns))


def both_ways(pairs: pd.DataFrame) -> pd.DataFrame:
    """Return the table `pairs` with each pair of readers in both orders. Models stay `reader_a`."""
    swaps = {
        "reader_a": "reader_b",
        "volume_a_mm3": "volume_b_mm3",
        "added_path_length_mm": "added_path_length_back_mm",
    }
    swaps |= {second: first for first, second in swaps.items()}
    return pd.concat([pairs, _of_readers(pairs).rename(columns=swaps)], ignore_index=True)


def where_present(pairs: pd.DataFrame) -> pd.DataFrame:
    """Return rows of `pairs` without the cases that no reader marked, as in a study."""
    is_marked = (pairs["volume_b_mm3"] > 0) | ((pairs["volume_a_mm3"] > 0) & ~pairs["is_model"])
    return pairs[_is_among(pairs, pairs[is_marked])]


class _TablesByStructure:
    """Tables that are divided once, since a search for each structure takes quadratic time."""

    def __init__(self, tables: Mapping[str, pd.DataFrame]) -> None:
        named = {name: table for name, table in tables.items() if "structure" in table}
        self._empty = {name: table.iloc[:0] for name, table in named.items()}
        self._rows: dict[object, dict[str, pd.DataFrame]] = {}
        for name, table in named.items():
            for structure, rows in table.groupby("structure", sort=False):
                self._rows.setdefault(structure, {})[name] = rows

    def rows_of(self, structure: str) -> dict[str, pd.DataFrame]:
        """Return a structure's rows of each table that has the column `structure`."""
        return self._empty | self._rows.get(structure, {})


class _GroupMeans:
    """The means with intervals in the table `structures` or `readers`, for all of its rows at once.

    Args:
        keys: The columns that name a group: its `structure`, and perhaps its `reader`.
        pairs: In both orders. They count for `reader_a`.
        *others: Further rows, each with the columns to average.
    """

    def __init__(
        self, keys: list[str], pairs: pd.DataFrame, *others: tuple[pd.DataFrame, Sequence[str]]
    ) -> None:
        pairs = pairs.rename(columns={"reader_a": "reader"})
        is_penalized = (pairs["volume_a_mm3"] == 0) != (pairs["volume_b_mm3"] == 0)
        self._num_penalized = pairs[is_penalized].groupby(keys)["case"].nunique().to_dict()
        averaged = [(pairs, PAIR_MEASURES), *others]
        self._means = [estimate_group_means(rows, keys, columns) for rows, columns in averaged]

    def columns(self, group: Hashable) -> Row:
        """Return a group's means, and its number of cases with a penalty as a distance."""
        row: Row = {"num_penalized": self._num_penalized.get(group, 0)}
        for by_group in self._means:
            row |= _as_columns(by_group[group])
        return row


class _StructureTables:
    """The rows of one structure in the `CASE_TABLES`."""

    def __init__(
        self,
        structure: str,
        tables: Mapping[str, pd.DataFrame],
        structure_means: _GroupMeans,
        reader_means: _GroupMeans,
    ) -> None:
        self._name = structure
        self._structure_means = structure_means
        self._reader_means = reader_means
        self.pairs = tables["pairs"]
        self.masks = tables["masks"]
        self.scores = tables["scores"]
        self.lesions = tables["lesions"]
        kinds = tables["cases"].drop_duplicates("is_2d")
        if len(kinds) > 1:
            raise InputError(
                f"the cases {' and '.join(kinds['case'])} mix 2D with 3D images",
                "only 2D or only 3D cases, because areas and volumes can't be averaged together",
                "put the 2D and the 3D cases into separate folders, and compare each folder by "
                "itself",
            )
        self.key: Row = {"structure": structure, "unit": kinds["unit"].iloc[0]}

    def names(self) -> list[str]:
        """Return the names of the readers, and then those of the models."""
        is_model = dict(zip(self.masks["reader"], self.masks["is_model"], strict=True))
        return sorted(is_model, key=lambda name: (is_model[name], natural_order(name)))

    def summary(self) -> Row:
        """Return the row of the table `structures`. Models have no part in it."""
        masks = _of_readers(self.masks)
        volumes = masks.pivot(index=_CASE, columns="reader", values="volume_mm3")
        volumes = volumes.dropna(thresh=2).dropna(axis="columns", how="all")
        patients = volumes.index.get_level_values("patient_id")
        row = {
            **self.key,
            "num_readers": masks["reader"].nunique(),
            "num_cases": len(volumes),
            "num_patients": patients.nunique(),
            "num_empty_masks": (masks["volume_mm3"] == 0).sum(),
            **self._structure_means.columns(self._name),
        }
        for statistic in icc_statistics(volumes.to_numpy(float)):
            icc = reliability.allowing_for_skew(statistic.estimate(patients, BOOTSTRAP))
            row |= interval_columns(f"volume_{statistic.name}", icc)

        lesions = self.lesions[self.lesions["num_readers"] > 1]
        terms = reliability.marking_pairs(lesions["num_marking"], lesions["num_readers"])
        function = reliability.share_both_marked
        share = reliability.estimate(terms, lesions["patient_id"], function, BOOTSTRAP)
        return row | interval_columns("lesion_agreement", share)

    def reader_summary(self, name: str) -> Row:
        """Return a reader's or model's row of the table `readers`."""
        masks = self.masks[self.masks["reader"] == name]
        return {
            **self.key,
            "reader": name,
            "is_model": masks["is_model"].iloc[0],
            "num_cases": len(masks),
            "num_patients": masks["patient_id"].nunique(),
            "num_empty_masks": (masks["volume_mm3"] == 0).sum(),
            **{column: masks[column].sum(min_count=1) for column in _LESION_COUNTS},
            **self._reader_means.columns((self._name, name)),
        }

    def model_summaries(self) -> Iterator[Row]:
        """Yield its rows of the table `summary`."""
        for name, scores in self.scores.groupby("name", sort=False):
            for row in summarize_cases(
                separate_absent_structures(scores), planned=PLANNED_BOOTSTRAP
            ):
                yield {**self.key, "name": name, **row}

    def subgroup_summaries(self, subgroups: Mapping[str, list[str]]) -> Iterator[Row]:
        """Yield its rows of the table `subgroups`."""
        pairs = _of_readers(self.pairs)
        for label, cases in subgroups.items():
            dice = estimate_mean(pairs[pairs["case"].isin(cases)], "dice")
            if dice.num_samples:
                counts = {"num_cases": dice.num_samples, "num_patients": dice.num_patients}
                yield {**self.key, "subgroup": label, **interval_columns("dice", dice), **counts}


def _structures_with_masks(tables: Mapping[str, pd.DataFrame]) -> Iterator[_StructureTables]:
    """Yield each one's rows. Its pairs are in both orders, and only those `where_present`."""
    if tables["masks"].empty:
        return
    pairs = both_ways(where_present(tables["pairs"]))
    repeats = tables["repeats"].rename(columns={"dice": "dice_within"})
    masks = tables["masks"]
    masks = masks.assign(dice_others=masks["dice_others"].where(_is_among(masks, pairs)))
    structure_means = _GroupMeans(
        ["structure"],
        _of_readers(pairs),
        (tables["cases"], ["conformity_index"]),
        (_of_readers(masks), ["dice_others"]),
        (repeats, ["dice_within"]),
    )
    reader_means = _GroupMeans(
        ["structure", "reader"],
        pairs,
        (repeats, ["dice_within"]),
        (masks, ["dice_others", "volume_mm3", "volume_bias"]),
    )
    by_structure = _TablesByStructure({**tables, "pairs": pairs})
    for name in masks["structure"].unique():
        yield _StructureTables(name, by_structure.rows_of(name), structure_means, reader_means)


def _object_summaries(
    object_pairs: pd.DataFrame, subgroups: Mapping[str, list[str]], kind: ObjectKind | None
) -> Iterator[Row]:
    """Yield the rows of the table `objects`: all readers, each model, each pair, each subgroup."""
    for structure, pairs in object_pairs.groupby("structure", sort=False):
        of_readers = _of_readers(pairs)
        parts: list[tuple[Row, pd.DataFrame]] = [({}, of_readers)]
        for model, rows in pairs[pairs["is_model"]].groupby("reader_a"):
            parts.append(({"reader_a": model}, rows))
        for (a, b), rows in pairs.groupby(["reader_a", "reader_b"], sort=False):
            parts.append(({"reader_a": a, "reader_b": b}, rows))
        for label, cases in subgroups.items():
            parts.append(({"subgroup": label}, of_readers[of_readers["case"].isin(cases)]))
        for row, rows in parts:
            if rows.empty:
                continue
            for name, estimate in estimate_agreement(rows, BOOTSTRAP).items():
                if kind == "instances" or name != "panoptic_quality":
                    row.update(interval_columns(name, estimate))
            counts = {"num_cases": rows["case"].nunique(), **rows[OBJECT_COUNTS].sum()}
            yield {"structure": structure, **row, **counts}


def _schema_of(name: str) -> str:
    return name if name in _SHARED_TABLES else f"compared_{name}"


def _as_columns(means: Mapping[str, Estimate]) -> Row:
    row: Row = {}
    for column, mean in means.items():
        row |= interval_columns(column, mean)
    return row


def _is_among(rows: pd.DataFrame, others: pd.DataFrame) -> BoolArray:
    """Return which rows are of a case and a structure that some other rows have too."""
    keys = ["case", "structure"]
    known = pd.MultiIndex.from_frame(others[keys])
    is_among: BoolArray = pd.MultiIndex.from_frame(rows[keys]).isin(known)
    return is_among


def _of_readers(rows: pd.DataFrame) -> pd.DataFrame:
    return rows[~rows["is_model"]]
