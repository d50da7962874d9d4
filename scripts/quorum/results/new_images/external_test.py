"""Set up `quorum evaluate`: the models, the matching of labels, and the cases to score."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from quorum.agreement.consensus import consensus_method
from quorum.agreement.rules import ScoringRules
from quorum.cases.data_set import StatedDataSet
from quorum.cases.given_archives import unpacked
from quorum.cases.settings import SETTINGS_FILE, FolderSettings
from quorum.core.errors import InputError
from quorum.core.facts import joined
from quorum.core.files import sha256_text
from quorum.core.paths import find_config_file
from quorum.folders.door import state
from quorum.folders.purposes.evaluation import ForEvaluation
from quorum.inference.batch import Batch
from quorum.inference.class_thresholds import Threshold
from quorum.inference.external_test.matching import (
    match_classes,
    match_lesions,
    match_object_kind,
    match_structures,
)
from quorum.inference.external_test.merged_classes import with_merged_classes
from quorum.inference.external_test.scoring import Scorer, length_unit
from quorum.inference.heat_map_scores import reference_structures
from quorum.inference.image_result import Outputs
from quorum.inference.inferers import Options
from quorum.inference.inferers.point_segmenter import PointInferer
from quorum.inference.listing import (
    model_input,
    with_registration_of,
)
from quorum.inference.page import NO_DETECTION
from quorum.inference.predictor import Predictor
from quorum.inference.records import current_recipe
from quorum.inference.scale import Scale
from quorum.results.evaluation.analysis_plan import AnalysisPlan, read_frozen_plan
from quorum.results.new_images.new_patients import without_training_cases
from quorum.results.new_images.predictors import (
    find_models,
    open_predictor,
)

if TYPE_CHECKING:
    from quorum.results.prediction.ensembles import Ensemble


class ModelsUnderTest(NamedTuple):
    """A predictor with its runs, unless it was read from exported files."""

    predictor: Predictor
    ensembles: Sequence[Ensemble] = ()

    @property
    def at_points(self) -> PointInferer | None:
        """Its inferer, if that segments cubes."""
        first = self.predictor.inferers[0]
        return first if isinstance(first, PointInferer) else None


class ExternalTest(NamedTuple):
    """The models that a folder can score, the batch that scores them, and what to keep in mind."""

    predictor: Predictor
    batch: Batch
    warnings: Sequence[str]
    notes: Sequence[str]


def load_models(
    locations: Sequence[Path], threads: int, *, keep_all: bool = False, scale: Scale = "auto"
) -> ModelsUnderTest:
    """Open exported files or a study's results. torch is imported only for the latter.

    The options are those of `Predictor.with_options`.

    Raises:
        InputError: If they hold neither models of whole images nor one segmenter of cubes.
    """
    files, ensembles = find_models(locations, threads)
    predictor = open_predictor(files, ensembles, threads)
    models = ModelsUnderTest(predictor.with_options(keep_all=keep_all, scale=scale), ensembles)
    if not (predictor.segmenter or predictor.classifier or models.at_points):
        raise InputError(
            f"the model {predictor.models[0].name} gives neither masks nor classes",
            "a segmenter or a classifier",
            "apply this model with quorum predict, and find its scores in its study's report",
        )
    return models


def state_for(
    models: ModelsUnderTest, root: Path, settings: FolderSettings, threads: int
) -> StatedDataSet:
    """State a folder as the models' study would. Cubes need CTs, and join numbered lesions.

    Raises:
        InputError: If its files leave something open, or it has no usable case.
    """
    predictor, at_points = models.predictor, models.at_points
    segmenter = predictor.segmenter.model if predictor.segmenter else None
    purpose = ForEvaluation(
        model_input(predictor.models[0]),
        mask_legend=segmenter.legend if segmenter else None,
        model_name=segmenter.name if segmenter else "",
        cube_structure=at_points.model.structures[0] if at_points else None,
    )
    settings = with_registration_of(predictor.models, settings)
    return state(unpacked(root), purpose, settings, threads)


def choose_plan(models: ModelsUnderTest, path: Path | None) -> AnalysisPlan:
    """Return the plan in a file; by default that of the models' study, or else of a new study."""
    results = models.ensembles[0].results_folder if models.ensembles else None
    if path is None and results and (frozen := results / "freeze_plan" / "plan.json").is_file():
        return read_frozen_plan(frozen).plan
    return AnalysisPlan.read(path or find_config_file("config/analysis_plan.yaml"))


def prepare_test(
    models: ModelsUnderTest,
    folder: StatedDataSet,
    rules: ScoringRules,
    threads: int,
    threshold: Threshold | None = None,
    *,
    has_new_patients: bool = False,
) -> ExternalTest:
    """Return the test of some models on a folder. Call it within a command.

    The threshold is as in `Predictor.with_options`, for the classes that are left after merging.
    `has_new_patients` is as in `without_training_cases`.

    Raises:
        InputError: If the folder lacks the models' labels or their clinical data, the threshold
            doesn't suit a classifier, or the images may be those of the training.
    """
    if models.at_points:
        inferer = models.at_points.with_options(Options(threshold=threshold))
        return _prepare_test_at_points(inferer, models, folder, rules, threads, has_new_patients)
    merged = with_merged_classes(models.predictor, folder)
    predictor = _with_references(merged, folder).with_options(threshold=threshold)
    _require_clinical_data(predictor, folder)
    classifier = predictor.classifier.model if predictor.classifier else None
    segmenter = predictor.segmenter.model if predictor.segmenter else None
    object_kind = match_object_kind(folder, segmenter) if segmenter else None
    structures = match_structures(folder, segmenter) if segmenter else {}
    lesions = match_lesions(folder, segmenter, structures) if segmenter else ()
    predictor = _with_confidences(
        predictor, {key for name in lesions for key in structures[name].outputs}
    )
    scorer = Scorer(
        read_image=partial(predictor.read_case, outputs=Outputs()),
        classifier=classifier,
        classes=match_classes(folder, classifier) if classifier else {},
        structures=structures,
        rules=replace(rules, consensus="majority") if object_kind else rules,
        lesions=lesions,
        unit=length_unit(folder),
        object_kind=object_kind,
        model_name=predictor.models[0].name,
        heat_references=_heat_references(predictor, folder),
    )
    cases = folder.all_cases
    cases, warnings, search_notes = without_training_cases(
        cases, folder, predictor, models.ensembles, threads, has_new_patients=has_new_patients
    )
    warnings += _caveats(merged, scorer, folder)
    notes = [*_describe_matches(scorer, folder), *search_notes]
    notes += _describe_decisions(predictor, folder)
    if object_kind and segmenter and segmenter.legend.object_kind != folder.legend.object_kind:
        whose = "folder's" if folder.legend.object_kind == "instances" else "model's"
        notes.append(f"the {whose} instances are scored as their bounding boxes")
    batch = predictor.batch(cases, folder.root, Outputs())
    matches = sha256_text(
        ascii(
            (
                scorer.classes,
                scorer.structures,
                scorer.rules,
                scorer.heat_references,
                lesions,
                object_kind,
                folder.settings.merged_classes,
            )
        )
    )
    batch = replace(batch, read=scorer.read_case, recipe={**batch.recipe, "other labels": matches})
    return ExternalTest(predictor, batch, warnings, notes)


def _prepare_test_at_points(
    inferer: PointInferer,
    models: ModelsUnderTest,
    folder: StatedDataSet,
    rules: ScoringRules,
    threads: int,
    has_new_patients: bool,
) -> ExternalTest:
    from quorum.results.new_images.point_scoring import PointScorer

    predictor, model = models.predictor, inferer.model
    _require_clinical_data(predictor, folder)
    match_object_kind(folder, model)
    matches = list(match_structures(folder, model).values())
    if not matches:
        what = (
            f"none of the structures in {folder.root} is matched with the model's structure "
            f"{model.structures[0]}"
        )
        raise InputError(
            what,
            "reference masks of that structure, to score the model against",
            "say which of your structures it is, under `structures_of` in the file "
            f"{SETTINGS_FILE} in that folder",
        )
    reference, *others = matches[0].references
    if others:
        what = (
            f"the folder's structures {joined([reference, *others])} are all matched with the "
            f"model's structure {model.structures[0]}"
        )
        raise InputError(
            what,
            "one reference structure to score the model against",
            f"merge them into one, under `structures` in the file {SETTINGS_FILE} in that folder",
        )
    scorer = PointScorer(predictor, reference, rules, inferer.card.min_readers)
    cases = folder.all_cases
    cases, warnings, search_notes = without_training_cases(
        cases, folder, predictor, models.ensembles, threads, has_new_patients=has_new_patients
    )
    cases, counts = scorer.with_points(cases, folder.root)
    note = f"the reference is the folder's structure {reference}"
    if len(folder.legend.readers) > 1:
        note += f", by the consensus `{rules.consensus}` of the readers who marked each lesion"
    notes = [NO_DETECTION, *counts, note, *search_notes]
    recipe = {**current_recipe([model], predictor.files), "other labels": ascii((reference, rules))}
    batch = Batch(cases, folder.root, scorer.read_case, recipe)
    return ExternalTest(predictor, batch, warnings, notes)


def _with_references(predictor: Predictor, folder: StatedDataSet) -> Predictor:
    """Return a predictor with only the models that a folder has references for."""
    has_classes = folder.legend.findings or any(case.category for case in folder.all_cases)
    segmenter = predictor.segmenter if folder.legend.structures else None
    classifier = predictor.classifier if has_classes else None
    inferers = [inferer for inferer in (segmenter, classifier) if inferer]
    if not inferers:
        lacking, fix = "masks", "give the pattern of their paths with --masks"
        if predictor.classifier:
            lacking, fix = "classes", f"set `class_column` or `findings` in its {SETTINGS_FILE}"
        raise InputError(
            f"the model can't be evaluated, because {folder.root} has no {lacking}",
            f"reference {lacking} (the ground truth) to compare the predictions with",
            fix,
        )
    return replace(predictor, inferers=inferers)


def _heat_references(predictor: Predictor, folder: StatedDataSet) -> dict[str, list[str]]:
    """Return `reference_structures`, if there is a classifier that gives heat maps."""
    classifier = predictor.classifier
    if classifier and (classifier.model.has_lesion_maps or classifier.networks.has_heat_maps):
        return reference_structures(classifier.model, folder.legend.structures)
    return {}


def _with_confidences(predictor: Predictor, outputs: set[str]) -> Predictor:
    """Return a predictor with the same masks that lists the lesions of some outputs, if it can.

    Its study may have taken them for organs. With a threshold per structure, they must
    stay so: its lesions are scored too, but they have no confidences for a FROC curve.
    """
    if predictor.segmenter is None:
        return predictor
    model = predictor.segmenter.model
    added = sorted(
        name for name in outputs - {*model.legend.lesions} if not model.min_confidences.get(name)
    )
    structures = tuple(
        replace(each, is_lesion=each.is_lesion or each.name in added)
        for each in model.legend.structures
    )
    legend = replace(model.legend, structures=structures)
    model = model.replace(legend=legend, keeps_specks=(*model.keeps_specks, *added))
    return predictor.with_inferer(predictor.segmenter.with_model(model))


def _require_clinical_data(predictor: Predictor, folder: StatedDataSet) -> None:
    needed = {name for model in predictor.models for name in model.clinical}
    if missing := sorted(needed - folder.all_cases[0].labels.keys()):
        raise InputError(
            f"the model needs clinical data, but no table in {folder.root} has {joined(missing)}",
            "a table of labels that also has these columns, since the model was trained with them",
            "add the columns to your table; leave a cell empty if its value is unknown",
        )


def _caveats(predictor: Predictor, scorer: Scorer, folder: StatedDataSet) -> Iterator[str]:
    classes = predictor.classifier.model.classes if predictor.classifier else ()
    lacking = [name for name in classes if name not in scorer.classes]
    outputs = {name for match in scorer.structures.values() for name in match.outputs}
    lacking += [name for name in predictor.contour_names(Outputs()) if name not in outputs]
    if lacking:
        yield f"the folder lacks some of the model's labels: {joined(lacking)}"
    if scorer.structures:
        yield from _mask_caveats(scorer, folder)
    for card in predictor.cards:
        if card.shortcuts and card.shortcuts.warning:
            yield f"the training data of {card.experiment} had a {card.shortcuts.warning}"
    shortcuts = folder.issues.shortcuts
    if scorer.classifier and shortcuts and shortcuts.warning:
        yield f"this folder has a {shortcuts.warning}"


def _mask_caveats(scorer: Scorer, folder: StatedDataSet) -> Iterator[str]:
    scored = {name for match in scorer.structures.values() for name in match.references}
    if unscored := [
        structure.name for structure in folder.legend.structures if structure.name not in scored
    ]:
        yield f"some of the folder's structures aren't scored: {joined(unscored)}"
    unnamed = {
        structure.name for structure in folder.legend.structures if not structure.has_own_name
    }
    if len(unnamed & scorer.structures.keys()) > 1:
        yield "the labels have no names, so they are assumed to be numbered as in training"


def _describe_decisions(predictor: Predictor, folder: StatedDataSet) -> Iterator[str]:
    """Yield the ways in which a classifier decides otherwise than in its own study."""
    if predictor.classifier is None:
        return
    changes = [
        f"the probability of {name} is the sum of the model's probabilities for {joined(members)}"
        for name, members in (folder.settings.merged_classes or {}).items()
    ]
    changes += [
        f"{name} is predicted if its probability reaches your threshold of {threshold:.12g}"
        for name, threshold in predictor.classifier.user_thresholds.items()
    ]
    yield from changes
    if changes and predictor.classifier.card.held_out:
        yield (
            "the internal figures, from the model's own study, are still for its original classes "
            "and thresholds"
        )


def _describe_matches(scorer: Scorer, folder: StatedDataSet) -> Iterator[str]:
    pairs = [
        f"{' + '.join(match.references)} = {' + '.join(match.outputs)}"
        for match in scorer.structures.values()
        if match.references != match.outputs
    ]
    pairs += [f"{name} = {output}" for output, name in scorer.classes.items() if name != output]
    if pairs:
        yield f"the folder's labels are matched with the model's: {', '.join(pairs)}"
    if scorer.structures and len(readers := folder.legend.readers) > 1:
        method = consensus_method(scorer.rules.consensus).for_readers(len(readers))
        yield (
            f"the reference is the consensus `{method.setting}` of {joined(readers)}, made by "
            f"{method.title}. {method.definition.removesuffix('.')}"
        )
