"""An ensemble's card, from the results of the study that its files are in."""

from collections.abc import Sequence
from pathlib import Path

import pandas as pd

from quorum.agreement.lesion_scores.summary import LesionScores
from quorum.agreement.measures import MEASURES
from quorum.agreement.presence import PRESENCE_MEASURES
from quorum.cases.shortcut_baseline import ShortcutBaseline
from quorum.core.files import sha256_file
from quorum.core.output_folders import updated_at
from quorum.core.provenance import installed_versions
from quorum.core.tables import read_table, read_tables
from quorum.core.yaml_files import load_yaml
from quorum.data.datasets.folder import FolderSource
from quorum.data.samples.description import read_description
from quorum.inference.card import HeldOutScore, ModelCard
from quorum.inference.diagnostic_measures import with_own_counts
from quorum.learning.tasks.classification import ClassificationConfig
from quorum.learning.training.records import load_record
from quorum.learning.training.run_spec import RunSpec
from quorum.metrics.risk_coverage import describe_ranking
from quorum.results.prediction.ensembles import (
    Ensemble,
    is_for_own_cubes,
    is_outdated,
)
from quorum.results.prediction.quality import ensemble_digest

_ALL = "all"


def make_card(ensemble: Ensemble) -> ModelCard:
    """Return an ensemble's data, its study's scores of it, and the installed versions."""
    run = ensemble.run
    files = ensemble.files
    return ModelCard(
        experiment=run.experiment.name,
        network=run.settings.network.name,
        title=run.settings.network.display_name(),
        consensus=run.consensus,
        min_readers=_min_readers(ensemble),
        data_kind=run.data_kind,
        channels=tuple(f"{channel.name} [{channel.unit}]" for channel in run.legend.channels),
        num_training_patients=_num_training_patients(files),
        runs=tuple(_describe_run(model.run) for model in ensemble.models),
        model_digests=tuple(map(sha256_file, files)),
        held_out=tuple(_held_out_scores(run, files)),
        shortcuts=_shortcuts(ensemble),
        ranking=_ranking_verdict(ensemble),
        versions={name: version for name, version in installed_versions().items() if version},
    )


def _describe_run(run: RunSpec) -> str:
    held_out = f"fold {run.fold} of {run.num_folds}" if run.fold < run.num_folds else "no fold"
    return f"{held_out} held out, seed {run.seed}"


def _min_readers(ensemble: Ensemble) -> int | None:
    results = ensemble.results_folder
    if results and is_for_own_cubes(ensemble.models[0]):
        source = read_description(results / "list_samples" / "description.json").source
        if isinstance(source, FolderSource) and source.cubes:
            return source.cubes.min_readers
    return None


def _num_training_patients(files: Sequence[Path]) -> int | None:
    records = [path.with_name("record.json") for path in files]
    if not all(map(Path.is_file, records)):
        return None
    return round(sum(load_record(path).num_patients for path in records) / len(records))


def _held_out_scores(run: RunSpec, files: Sequence[Path]) -> list[HeldOutScore]:
    """Return the study's scores, unless they are of other runs, or older than these."""
    experiment = run.experiment.name
    resolved = {path.resolve() for path in files}
    runs_folder = files[0].resolve().parent.parent
    scored = {path for path in runs_folder.glob("*/model.pt") if not is_outdated(path)}
    if runs_folder.name != experiment or not (scored == resolved or run.is_final_probe):
        return []
    results = runs_folder.parent.parent
    trained_s = max(path.stat().st_mtime for path in files)

    def is_current(path: Path) -> bool:
        return path.is_file() and updated_at(path) >= trained_s

    if is_current(path := results / "score_other_tasks" / experiment / "classifier_summary.csv"):
        scores = read_table(path.with_name("classifier_scores.csv"), "classifier_scores")
        return _scores(with_own_counts(read_table(path, "classifier_summary"), scores), "class")
    if is_current(path := results / "compare_experiments" / "summary.csv"):
        rows = read_table(path, "summary").replace({"subset": {"whole": _ALL}})
        rows = rows[(rows["experiment"] == experiment) & (rows["reference"] == "consensus")]
        if run.legend.object_kind:
            return _scores(rows, "subset")
        measures = [*MEASURES, *PRESENCE_MEASURES]
        stems = [results / "score_segmentations" / experiment / file.parent.name for file in files]
        return _scores(rows[rows["measure"].isin(measures)], "subset") + _lesion_scores(run, stems)
    return []


def _lesion_scores(run: RunSpec, stems: Sequence[Path]) -> list[HeldOutScore]:
    """Return the scores by lesion in the runs' tables, given their paths without the suffixes."""
    stems = [stem for stem in stems if stem.with_suffix(".lesion_counts.csv").is_file()]
    if not (stems and run.legend.lesions):
        return []
    scores = LesionScores(
        read_tables([stem.with_suffix(".lesions.csv") for stem in stems], "lesion_scores"),
        read_tables([stem.with_suffix(".lesion_counts.csv") for stem in stems], "lesion_counts"),
    )
    rows = [
        {"of": name if len(run.structures) > 1 else _ALL, "measure": measure, **estimate.as_row()}
        for name in scores.counts["structure"].unique()
        for measure, estimate in scores.where("structure", [name]).measures().items()
    ]
    return _scores(pd.DataFrame(rows), "of") if rows else []


def _scores(rows: pd.DataFrame, subject_column: str) -> list[HeldOutScore]:
    rows = rows.dropna(subset="value").round(3)
    return [
        HeldOutScore(
            measure=row["measure"],
            of=row[subject_column],
            value=row["value"],
            interval=None if pd.isna(row["low"]) else (row["low"], row["high"]),
            num_patients=row["num_patients"],
        )
        for row in rows.to_dict("records")
    ]


def _shortcuts(ensemble: Ensemble) -> ShortcutBaseline | None:
    task = ensemble.run.settings.task
    results = ensemble.results_folder
    if not (results and isinstance(task, ClassificationConfig) and task.label == "class"):
        return None
    path = results / "check_samples" / "shortcuts.json"
    content = load_yaml(path) if path.is_file() else None
    return ShortcutBaseline.parse(content, origin=str(path)) if content else None


def _ranking_verdict(ensemble: Ensemble) -> str:
    """Return how well exactly these runs ranked their study's test set, if that was measured."""
    for folder in ensemble.files[0].resolve().parents:
        path = folder / "score_ranking" / ensemble.name / "rankings.csv"
        if path.is_file():
            rankings = read_table(path, "rankings")
            if set(rankings["models_sha256"]) == {ensemble_digest(ensemble.files)}:
                return describe_ranking(rankings)
    verdict = "How well that ranking works wasn't measured for these models."
    if ensemble.kind != "masses" and not ensemble.run.legend.object_kind:
        verdict += " A study measures it with the setting judge_fifth_reader.opens_test_set."
    return verdict
