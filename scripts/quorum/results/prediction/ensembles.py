"""Find the runs of an experiment, to apply them together."""

import itertools
import json
import shlex
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from quorum.config.task import CHEST_READER
from quorum.core.data_kinds import label_of
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.tables import read_columns
from quorum.images.legend import HU
from quorum.inference.point_postprocessing import steps_of
from quorum.learning.tasks.segmentation.calibration import NoduleCalibration, WholeImageCalibration
from quorum.learning.training.lineage import study_of
from quorum.learning.training.model_files import TrainedModel, load_model
from quorum.learning.training.records import record_beside
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.saved_models import find_model_files
from quorum.results.prediction.prediction_files import Predictions

_KIND_BY_INFERER = {"segmenter": "masks", "classifier": "classes"}
_KIND_BY_CHEST_TASK = {"rating": "ratings", "detection": "boxes", "masses": "masses"}


@dataclass(frozen=True)
class Ensemble:
    """The runs of one experiment on one data set. They differ in fold or seed."""

    models: list[TrainedModel]
    files: list[Path]

    @property
    def run(self) -> RunSpec:
        """The first run, which stands for all."""
        return self.models[0].run

    @property
    def name(self) -> str:
        """The experiment's name."""
        return self.run.experiment.name

    @property
    def results_folder(self) -> Path | None:
        """The results of its study, unless its files were taken out of these."""
        return study_of(self.files[0].resolve().parent)

    @property
    def reads_chest_cts(self) -> bool:
        """Whether `quorum predict` applies it through the CT reader."""
        return is_for_nodules(self.models[0]) and not is_for_own_cubes(self.models[0])

    @property
    def inferer(self) -> str:
        """The name of its inferer and of its graph."""
        name = self.run.settings.task.inferer
        assert name is not None, "only applicable models form ensembles"
        return "point_segmenter" if segments_cubes(self.models[0]) else name

    @property
    def kind(self) -> str:
        """What it predicts."""
        kind = kind_of(self.models[0])
        assert kind is not None, "only applicable models form ensembles"
        return kind


def load_ensembles(locations: Sequence[Path]) -> list[Ensemble]:
    """Return at most one ensemble of each kind: all for whole images, or all for nodules.

    Args:
        locations: Each is a model.pt, or a folder. In folders, unsuitable models are skipped.

    Raises:
        InputError: If a named file is unsuitable, no model is left, or the choice is ambiguous.
    """
    models = []
    skipped = set()
    for location in locations:
        for path in _model_files(location):
            model = load_model(path)
            reason = why_not_applicable(model)
            if reason is None:
                models.append((path, model))
            elif location.is_dir():
                skipped.add(f"{model.run.experiment.name} {reason}")
            else:
                raise _unsuitable_error(f"the model {path} {reason}")
    if not models:
        raise _unsuitable_error(f"no model can be applied: {', '.join(sorted(skipped))}")
    for remark in sorted(skipped):
        LOG.warning("skipped: the model %s", remark)

    ensembles = group_runs(models, named=locations)
    is_mixed = len({(is_for_nodules(model), is_for_own_cubes(model)) for _, model in models}) > 1
    if is_mixed or len({ensemble.kind for ensemble in ensembles}) < len(ensembles):
        names = [ensemble.name for ensemble in ensembles]
        example = shlex.quote(str(_location_of(ensembles[-1])))
        raise InputError(
            f"the models come from {len(ensembles)} experiments ({', '.join(names)}) that can't "
            "be applied together",
            "at most one experiment per task (such as segmentation), and models that all take "
            "the same kind of input: whole images, crops of lung nodules, or crops of your own "
            "lesions",
            f"pass only the folder of the experiment that you want, as in --models {example}",
        )
    return ensembles


def group_runs(
    models: Iterable[tuple[Path, TrainedModel]], named: Sequence[Path] = ()
) -> list[Ensemble]:
    """Return the ensemble of each experiment, given models with their files.

    A linear probe that has learned from all folds stands for its experiment alone.

    Args:
        models: Each with its file.
        named: The user's paths. A file among them may be from an earlier state of its study.

    Raises:
        InputError: If a run comes twice, or runs of one name have other settings or data.
    """
    ensembles: dict[str, Ensemble] = {}
    for path, model in models:
        name = model.run.experiment.name
        ensemble = ensembles.setdefault(name, Ensemble([], []))
        for other in ensemble.models:
            is_alike = is_same_experiment(model.run, other.run)
            is_repeated = (other.run.fold, other.run.seed) == (model.run.fold, model.run.seed)
            if is_repeated or not is_alike:
                fault = (
                    "include the same run twice" if is_alike else "have different settings or data"
                )
                raise InputError(
                    f"the models can't be averaged as an ensemble, because the runs of {name} "
                    f"(its trained models) {fault}",
                    "models from one results folder, with each fold and seed only once",
                    "pass one results folder as --models, or the individual model.pt files that "
                    "you want",
                )
        ensemble.models.append(_as_scored(model, path))
        ensemble.files.append(path)
    chosen = list(map(_final_probe_alone, ensembles.values()))
    for ensemble in chosen:
        _refuse_mixed_runs([path for path in ensemble.files if path not in named])
    return chosen


def without_flips(model: TrainedModel) -> TrainedModel:
    """Return a model as it is applied if `predict_samples.flips` is false; maybe the same."""
    match model.calibration:
        case NoduleCalibration() as calibration:
            return replace(model, calibration=calibration.replace(flipped=None))
        case WholeImageCalibration(is_flipped=True) as calibration:
            return replace(model, calibration=calibration.replace(is_flipped=False))
    return model


def _location_of(ensemble: Ensemble) -> Path:
    """Return its experiment's folder in a study or, for a copied model, its first file."""
    folder = ensemble.files[0].parent.parent
    return folder if folder.parent.name == "train_model" else ensemble.files[0]


def _as_scored(model: TrainedModel, path: Path) -> TrainedModel:
    """Return a model `without_flips` if the study that its file is in scored it so."""
    experiment = path.resolve().parent.parent
    folder = experiment.parent.parent / "predict_samples" / experiment.name
    scored = min(folder.glob("fold*.h5"), default=None)
    unflipped = without_flips(model)
    if scored is None or unflipped is model:
        return model
    flags = json.loads(Predictions(scored).attributes["made_by"]).get("flags", {})
    return model if flags.get("flips", True) else unflipped


def _refuse_mixed_runs(model_files: Sequence[Path]) -> None:
    records = {path.parent: record for path in model_files if (record := record_beside(path))}
    for first, second in itertools.combinations(records, 2):
        if difference := records[first].describe_mismatch(records[second]):
            raise InputError(
                f"the models {first} and {second} don't form an ensemble: {difference}",
                "the models of all folds and seeds to come from the same data, settings and code",
                "run the pipeline again for both folds or seeds so that both are up to date, or "
                "pass only the model.pt files that you want as --models",
            )


def _final_probe_alone(ensemble: Ensemble) -> Ensemble:
    for model, path in zip(ensemble.models, ensemble.files, strict=True):
        if model.run.is_final_probe:
            return Ensemble([model], [path])
    return ensemble


def why_not_applicable(model: TrainedModel) -> str | None:
    """Return why a model can't be applied to new images, if so."""
    run = model.run
    if model.is_baseline:
        return "is a baseline without a network"
    if kind_of(model) is None:
        return f"has learned the task {model.settings.task.name}"
    if label_of(run.data_kind).is_simulated:
        return f"was trained on {run.data_kind} data"
    if model.settings.inputs == "coverage":
        return "uses coverage, not the image"
    sees_one_nodule = is_for_nodules(model) and kind_of(model) not in ("boxes", "masses")
    if model.settings.inputs == "position" and not sees_one_nodule:
        return "uses position, which only a crop around a lesion has"
    is_for_ct_volumes = model.settings.network.dimensions == 3 and run.num_channels == 1
    if is_for_nodules(model) and kind_of(model) != "classes" and not is_for_ct_volumes:
        return "is for cubes, but uses 2D images or several channels"
    return None


def needs_crf(model: TrainedModel) -> bool:
    """Return whether a model's validation fold chose a CRF to refine its masks."""
    if not isinstance(model.calibration, NoduleCalibration):
        return False
    return "crf" in steps_of(model.calibration.operating_point().postprocess)


def kind_of(model: TrainedModel) -> str | None:
    """Return what a model predicts; None if its task has no inferer, as for learning features."""
    task = model.settings.task
    if task.inferer == CHEST_READER:
        return _KIND_BY_CHEST_TASK.get(task.family)
    return task.inferer and _KIND_BY_INFERER.get(task.inferer, task.inferer)


def is_for_nodules(model: TrainedModel) -> bool:
    """Return whether a model searches lungs or looks at one nodule, instead of a whole image."""
    run = model.run
    match kind_of(model):
        case "masks":
            return not run.structures
        case "classes":
            # Cubes around nodules are CT, and name neither structures nor channels.
            return run.image_unit == HU and not run.structures and not run.legend.channels
    return model.settings.task.inferer == CHEST_READER


def segments_cubes(model: TrainedModel) -> bool:
    """Return whether a model segments a nodule or another lesion at a point."""
    return kind_of(model) == "masks" and is_for_nodules(model)


def is_for_own_cubes(model: TrainedModel) -> bool:
    """Return whether a model segments the cubes of a user's folder, which needn't show lungs."""
    return segments_cubes(model) and bool(model.run.legend.structures)


def is_same_experiment(run: RunSpec, other: RunSpec) -> bool:
    """Return whether two runs differ only in their fold and seed, and what follows from these."""
    aligned = other.replace(fold=run.fold, seed=run.seed)
    has_same_name = other.experiment.name == run.experiment.name
    return has_same_name and aligned.effective_values() == run.effective_values()


def _model_files(location: Path) -> list[Path]:
    if not location.is_dir():
        return [location]
    # The results of other studies may be in further folders.
    trained = location / "train_model"
    paths = find_model_files(trained if trained.is_dir() else location)
    if not paths:
        raise InputError(
            f"there is no model.pt (a trained model) in {location}",
            "the results folder of a finished training, such as results/studies/my_folder",
            "pass such a folder as --models, or train a model first",
        )
    return without_outdated(paths)


def without_outdated(paths: list[Path]) -> list[Path]:
    """Return a folder's model files, and warn of those that are skipped for `is_outdated`."""
    outdated = list(filter(is_outdated, paths))
    if outdated == paths:
        # The user has named their folder.
        return paths
    for path in outdated:
        LOG.warning(
            "skipped: %s, an outdated model that is left over from before the split of the "
            "patients or the training settings changed",
            path,
        )
    return [path for path in paths if path not in outdated]


def is_outdated(model_file: Path) -> bool:
    """Return whether its study was split or planned anew since, and now has other runs instead."""
    run_folder = model_file.resolve().parent
    results = run_folder.parent.parent.parent
    splits = results / "split_patients" / "splits.csv"
    listed = results / "list_runs" / "runs.csv"
    if not (splits.is_file() and listed.is_file()):
        return False
    runs = read_columns(listed, "experiment", "fold", "seed")
    runs = runs[runs["experiment"] == run_folder.parent.name]
    names = {f"fold{run.fold}_seed{run.seed}" for run in runs.itertuples()}
    is_replaced = bool(names) and run_folder.name not in names
    plan = results / "plan_experiment" / f"{run_folder.parent.name}.yaml"
    changed_s = max(path.stat().st_mtime for path in (splits, plan) if path.is_file())
    return is_replaced and model_file.stat().st_mtime < changed_s


def _unsuitable_error(what: str) -> InputError:
    return InputError(
        what,
        "a trained network that predicts masks, classes, ratings or boxes",
        "pass the results folder or the model.pt of such a network as --models",
    )
