"""The tables of a comparison: those of its cases, and their summaries with intervals."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import pandas as pd

from quorum.agreement.measurements import MEASUREMENTS
from quorum.agreement.measurements.groups import GROUP_DIFFERENCES, CaseGrouping
from quorum.agreement.measurements.quantities import list_quantities
from quorum.agreement.measurements.reliability import MEASUREMENT_AGREEMENT, agreement_rows
from quorum.agreement.measuring import PAIR_MEASURES
from quorum.agreement.model_differences import model_difference_rows
from quorum.agreement.model_tests import (
    PLANNED_BOOTSTRAP,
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
    estimate_mean,
    estimate_means,
    interval_columns,
    separate_absent_structures,
    summarize_cases,
)
from quorum.core.errors import InputError, check_name
from quorum.core.tables import Row, make_table, round_table, write_table
from quorum.folders.names import natural_order
from quorum.images.legend import ObjectKind
from quorum.metrics import reliability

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
        tables = {name: each for name, each in vars(self).items() if isinstance(each, pd.DataFrame)}
        if self.object_kind == "boxes":
            del tables["cases"]
        return {name: table for name, table in tables.items() if len(table)}

    def write(self, folder: Path) -> None:
        """Write each table that has rows as `<name>.csv`."""
        for name, table in self.filled_tables().items():
            write_table(round_table(table), folder / f"{name}.csv", _schema_of(name))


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
    """Add the summaries to the `CASE_TABLES`, and the agreement on the table of `read_ratings`.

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
    with_masks = tables["masks"]["structure"].unique()
    for structure in (_StructureTables(name, tables) for name in with_masks):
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
    means: Row = {}
    for column, mean in estimate_means(rows, columns).items():
        means |= interval_columns(column, mean)
    return means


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
    """Return a structure's `pairs` without the cases that no reader marked, as in a study."""
    present = both_ways(pairs).query("volume_b_mm3 > 0")["case"]
    return pairs[pairs["case"].isin(present)]


class _StructureTables:
    """The rows of one structure in the `CASE_TABLES`."""

    def __init__(self, structure: str, tables: Mapping[str, pd.DataFrame]) -> None:
        def rows_of(name: str) -> pd.DataFrame:
            return tables[name][tables[name]["structure"] == structure]

        self.pairs = both_ways(where_present(rows_of("pairs")))
        masks = rows_of("masks")
        is_present = masks["case"].isin(self.pairs["case"])
        self.masks = masks.assign(dice_others=masks["dice_others"].where(is_present))
        self.scores = rows_of("scores")
        self.repeats = rows_of("repeats")
        self.lesions = rows_of("lesions")
        self.cases = rows_of("cases")
        kinds = self.cases.drop_duplicates("is_2d")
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
            **_pair_means(_of_readers(self.pairs)),
            **mean_columns(self.cases, ["conformity_index"]),
            **mean_columns(masks, ["dice_others"]),
            **interval_columns("dice_within", estimate_mean(self.repeats, "dice")),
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
        repeats = self.repeats[self.repeats["reader"] == name]
        return {
            **self.key,
            "reader": name,
            "is_model": masks["is_model"].iloc[0],
            "num_cases": len(masks),
            "num_patients": masks["patient_id"].nunique(),
            "num_empty_masks": (masks["volume_mm3"] == 0).sum(),
            **masks[_LESION_COUNTS].sum(min_count=1),
            **_pair_means(self.pairs[self.pairs["reader_a"] == name]),
            **interval_columns("dice_within", estimate_mean(repeats, "dice")),
            **mean_columns(masks, ["dice_others", "volume_mm3", "volume_bias"]),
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


def _pair_means(pairs: pd.DataFrame) -> Row:
    """Return the means of `PAIR_MEASURES`, and the number of cases with a penalty as a distance."""
    is_penalized = (pairs["volume_a_mm3"] == 0) != (pairs["volume_b_mm3"] == 0)
    return {
        **mean_columns(pairs, PAIR_MEASURES),
        "num_penalized": pairs.loc[is_penalized, "case"].nunique(),
    }


def _of_readers(rows: pd.DataFrame) -> pd.DataFrame:
    return rows[~rows["is_model"]]
