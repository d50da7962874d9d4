"""Find the models that read a scan: the newest in the results, or the reader in the box."""

from pathlib import Path

from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.model_files import PARTS, READER, read_model
from quorum.prediction.regions import why_unfit


def trained_models(place):
    """Yield part, path and content of the usable models in a folder or a file, the newest first.

    The part `whole` segments whole 3D images.
    """
    is_file = Path(place).is_file()
    paths = [Path(place)] if is_file else Path(place).rglob("model.pt")
    for path in sorted(paths, key=lambda path: path.stat().st_mtime, reverse=True):
        try:
            model = read_model(path, None)
        except InputError as error:
            LOG.warning("not used: %s", error.what)
            continue
        part = PARTS.get(model["settings"]["task"]["name"])
        part = "whole" if part == "outline" and model["structures"] else part
        # Models of a sweep, or of few patients, are there to be compared.
        is_trial = "~" in model["experiment"] or model["settings"]["training_patients"]
        if part and (is_file or not is_trial) and not why_unfit(model, part == "whole"):
            yield part, path, model


def newest_models(results, data_kind: str) -> dict:
    """Return the path of the newest fitting model for each part; None where there is none.

    For patients' scans, the reader in the box stands in for what wasn't trained here. InputError if
    nothing outlines nodules. `data_kind` is that of the scan: phantom or scan.
    """
    found = dict.fromkeys(PARTS.values())
    for part, path, model in trained_models(results) if results else ():
        is_same = (model["data_kind"] == "phantom") == (data_kind == "phantom")
        if part in found and not found[part] and is_same:
            found[part] = path
    for part, path in found.items():
        boxed = READER / f"{part}.pt"
        if not path and data_kind != "phantom" and boxed.is_file():
            found[part] = boxed
        LOG.info("model for %s: %s", part, found[part] or "none")
    if not found["outline"] and data_kind == "phantom":
        raise InputError(
            f"this scan is a phantom, and no network in {results} has learned from phantoms",
            "a scan of a patient, which the reader in the box can read",
            "choose another scan, or first run: make run",
        )
    if not found["outline"]:
        raise InputError(
            f"no network in {results} has learned to outline nodules on scans of patients",
            f"the reader in the box, in {READER}",
            "get that folder again, or name a model with --outline-model",
        )
    return found
