"""Find the models that read a scan: the pretrained ones, unless others are named."""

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


def newest_models(place: str | None, data_kind: str) -> dict[str, Path | None]:
    """Return the path of the model for each part; None where there is none.

    Args:
        place: A model.pt or a folder that the user named, whose newest fitting models are taken.
            For patients' scans, the pretrained models stand in for all other parts.
        data_kind: That of the scan: phantom or scan.

    Raises:
        InputError: If the named place holds no fitting model, or if nothing outlines nodules.
    """
    is_phantom = data_kind == "phantom"
    paths: dict[str, Path | None] = dict.fromkeys(PARTS.values())
    for part, path, model in trained_models(place) if place else ():
        is_same = (model["data_kind"] == "phantom") == is_phantom
        if part in paths and not paths[part] and is_same:
            paths[part] = path
    if place and not any(paths.values()):
        raise InputError(
            f"no network in {place} has learned from {'phantoms' if is_phantom else 'patients'}",
            "a model that finds, outlines or rates nodules in this kind of scan",
            "name another folder, or none to use the pretrained models",
        )
    for part, path in paths.items():
        pretrained = READER / f"{part}.pt"
        if not path and not is_phantom and pretrained.is_file():
            paths[part] = pretrained
        LOG.info("model for %s: %s", part, paths[part] or "none")
    if not paths["outline"] and is_phantom:
        raise InputError(
            "this scan is a phantom, and no network that outlines phantoms was named",
            "a scan of a patient, which the pretrained models can read",
            "choose another scan, or run `make run` and add MODELS=results",
        )
    if not paths["outline"]:
        raise InputError(
            "no network that outlines nodules was found",
            f"the pretrained models, in {READER}",
            "get that folder again, or name a model with --outline-model",
        )
    return paths
