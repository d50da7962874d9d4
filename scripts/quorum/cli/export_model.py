"""The step of the command `quorum export model`."""

from pathlib import Path

from quorum.config.user_class import UserClass
from quorum.core.code_digest import code_digest
from quorum.core.errors import InputError
from quorum.core.extensions import find_script
from quorum.core.logs import LOG
from quorum.core.output_folders import fill_folder
from quorum.learning.training.model_files import load_model
from quorum.learning.training.records import RunRecord, load_record
from quorum.results.export.bundle import write_bundle
from quorum.results.export.chest_models import require_suitable
from quorum.results.export.results_folder import ResultsFolder


def export_model(
    *,
    out_bundle: Path,
    results: Path = Path("results"),
    experiment: str = "unet",
    fold: int = 0,
    seed: int = 0,
    other_code: bool = False,
) -> None:
    """Export a trained network as a self-contained MONAI bundle, and as ONNX.

    The bundle holds the weights (models), the network's code (scripts), its
    configuration (configs), and docs/README.md, which says how to run it.

    The bundle is one run. For the ensemble, use `quorum export onnx`.

    Source: the MONAI bundle specification, https://docs.monai.io.

    Args:
        out_bundle: The folder to write.
        results: The results folder, with that of train_model.
        experiment: The run's experiment.
        fold: Its held-out fold.
        seed: Its seed.
        other_code: Accept a model that was trained with another version of the code.

    Raises:
        InputError: If the run doesn't exist, was trained with other code, or isn't a network that
            segments nodules from the CT alone.
    """
    run_folder = ResultsFolder(results).trained_run(experiment, fold, seed)
    model = load_model(run_folder / "model.pt", task="segmentation")
    require_suitable(model)
    if model.run.encoder is not None:
        raise InputError(
            f"the network of {experiment} takes a separate encoder's features as an extra input, "
            "so it can't be exported",
            "a network that needs only the image",
            "choose a model that was trained without a separate encoder, with --experiment NAME",
        )
    if isinstance(model.settings.network, UserClass):
        raise InputError(
            f"the network of {experiment} is a class of your own, which a MONAI bundle can't hold",
            "a network of Quorum or of an extension",
            "export it with `quorum export onnx` instead",
        )
    if not other_code:
        _require_same_code(load_record(run_folder / "record.json"))

    LOG.info("device: cpu (models are always exported there)")
    with fill_folder(out_bundle) as folder:
        write_bundle(model, folder)
    LOG.info("bundle of %s: %s", experiment, out_bundle)


def _require_same_code(record: RunRecord) -> None:
    trained_digest = record.made_by.get("code_digest")
    current_digest = code_digest(find_script("train_model"))
    if trained_digest != current_digest:
        raise InputError(
            "the model was trained with different code than is installed now (the code's hash was "
            f"{trained_digest}, and is now {current_digest})",
            "the code that trained the model, so that its network is the same",
            "if the network's code hasn't changed, export it all the same by adding --other-code "
            "True. Otherwise, repeat your training command with --forcerun train_model",
        )
