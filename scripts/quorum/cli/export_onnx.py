"""The command `quorum export onnx`."""

from collections.abc import Iterator
from pathlib import Path

import tyro

from quorum.config.sweeps import SWEEP_SEPARATOR
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.output_folders import open_output
from quorum.core.terminal import say
from quorum.core.user_code import allow_classes
from quorum.learning.training.model_files import TrainedModel, load_model
from quorum.learning.training.saved_models import find_model_files
from quorum.results.export.chest_models import chest_exporter, why_unsuitable
from quorum.results.export.ensembles import export_ensemble, is_for_ct_reader
from quorum.results.prediction.ensembles import (
    group_runs,
    is_same_experiment,
    needs_crf,
    why_not_applicable,
    without_outdated,
)


def export_onnx(
    *,
    models: list[Path],
    out_folder: Path,
    class_path: tyro.conf.UseAppendAction[tuple[str, ...]] = (),
    allow_changed_code: bool = False,
) -> None:
    """Export your trained models as ONNX, to run them without PyTorch.

    An ensemble that segments or classifies whole images becomes one file, for `quorum predict`,
    `quorum.load_predictor` and other programs. For models of nodules, `quorum read` takes
    the folder as `--models`.

    An ensemble that segments cubes becomes one file too, for `quorum predict --points`.

    Args:
        models: Each is a model.pt, or a folder of results. Of a folder, the newest model for each
            role is exported, except those of sweeps and of training on fewer patients.
        class_path: The class of your own network, such as `my_net.MyNet`, to allow its import.
        allow_changed_code: Go on even if your network's code has changed since the training.
        out_folder: It gets one file with all runs of an experiment, such as unet_ensemble.onnx.
            The CT reader gets a file per role: detection.onnx, masses.onnx, segmentation.onnx and
            rating.onnx.

    Raises:
        InputError: If there is no model, one can't be exported, or a file of yours is in the way.
    """
    allow_classes(class_path, allow_changed_code=allow_changed_code)
    with open_output(out_folder, kind="export onnx") as output:
        origins = dict(_export(models, output.staging))
        # The CT reader's models may come from several studies, so those of other names stay.
        output.commit(kept=output.own_files)
    for path, origin in origins.items():
        say(f"{out_folder / path.name}: {origin}")


def _export(models: list[Path], folder: Path) -> Iterator[tuple[Path, str]]:
    """Write the ONNX files into a folder, and yield each with what to say about it."""
    by_role: dict[str, TrainedModel] = {}
    members = []
    for location in models:
        candidates = (
            _newest_first(location) if location.is_dir() else [(location, load_model(location))]
        )
        for path, model in candidates:
            is_applicable = why_not_applicable(model) is None
            if is_applicable and _may_lack_role(model):
                members.append((path, model))
                if not is_for_ct_reader(model):
                    continue
                if reason := "needs a CRF" if needs_crf(model) else why_unsuitable(model):
                    LOG.warning(
                        "warning: quorum read can't use %s to analyse chest CTs: it %s",
                        path,
                        reason,
                    )
                    continue
            role = chest_exporter().role(model)
            if role not in by_role:
                by_role[role] = model
                yield chest_exporter().export(model, folder), f"from {path}"
            if not is_same_experiment(model.run, by_role[role].run):
                LOG.info("skipped %s for %s.onnx, which has a model", path, role)
            elif is_applicable and not _may_lack_role(model):
                members.append((path, model))
    for ensemble in group_runs(sorted(members, key=lambda member: member[0]), named=models):
        if len(ensemble.models) > 1 or _may_lack_role(ensemble.models[0]):
            folds = ", ".join(str(model.run.fold) for model in ensemble.models)
            is_final = ensemble.run.fold == ensemble.run.num_folds
            origin = "trained on all folds" if is_final else f"from the folds {folds}"
            if patterns := ensemble.run.legend.image_patterns:
                origin += f". Check that its patterns name no patient: {', '.join(patterns)}"
            yield export_ensemble(ensemble, folder), origin
    if not by_role and not members:
        raise InputError(
            f"{', '.join(map(str, models))} holds no network that can be exported",
            "a network for nodules, or one that segments or classifies whole images",
            "pass the results folder of a finished training, or one of its model.pt files, as "
            "--models",
        )


def _may_lack_role(model: TrainedModel) -> bool:
    """Return whether the CT reader may be unable to use some runs of a model's experiment."""
    tries_crf = "crf" in model.settings.postprocess
    return not is_for_ct_reader(model) or tries_crf or why_unsuitable(model) is not None


def _newest_first(folder: Path) -> Iterator[tuple[Path, TrainedModel]]:
    """Yield the models below a folder that can be applied to new scans, with their paths."""
    paths = without_outdated(find_model_files(folder))
    for path in sorted(paths, key=lambda path: path.stat().st_mtime, reverse=True):
        try:
            model = load_model(path)
        except InputError as error:
            LOG.warning("skipped: %s", error.what)
            continue
        reason = why_unsuitable(model)
        if reason and why_not_applicable(model):
            LOG.info("skipped %s: it %s", path, reason)
        elif SWEEP_SEPARATOR in model.run.experiment.name or model.settings.training_patients:
            LOG.info("skipped %s: it was trained only for comparison", path)
        else:
            yield path, model
