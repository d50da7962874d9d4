"""Other experiments' models that judge what a network makes, on patients that they never saw."""

import numpy as np
import torch

from quorum.core.errors import InputError
from quorum.core.model_files import read_model, refuse_other_kind
from quorum.prediction.predict import ready_network
from quorum.tasks import make_task
from quorum.tasks.rating.rows import SUSPICION
from quorum.tasks.rating.steps import moments
from quorum.tasks.restoration import FIELD_MM
from quorum.training.augmentation import normalise


def judge_of(task: str, paths, model: dict, samples):
    """Return the judge that a task asks for, of the same held-out fold as the `model` to be judged.

    It is a `reader_of_ratings`, or a function from a store of whole scans to a detector's rows.
    """
    judges = [read_model(path, task) for path in paths]
    same = [one for one in judges if one["fold"] == model["fold"]]
    names = ("crop_vox", "hu_window") if task == "rating" else ("hu_window",)
    if not same or any(same[0]["settings"][key] != model["settings"][key] for key in names):
        raise InputError(
            f"no judge has the held-out fold {model['fold']} and the same {' and '.join(names)}",
            f"an experiment for {task} on the same folds",
            "change task.judge, or the settings of one of them",
        )
    refuse_other_kind(same[0], model["data_kind"])
    if task == "rating":
        return reader_of_ratings(same[0])
    detection, (network, _) = make_task(same[0]), ready_network(same[0])
    detection.select(samples, range(len(samples)), "the samples")
    return lambda store: detection.score(network, store, same[0])


def rater_of(path, data_kind: str):
    """Return a function from nodules at 1 mm [HU] and their outlines to their suspicion, 1 to 5."""
    judge = read_model(path, "rating")
    refuse_other_kind(judge, data_kind)
    read, settings = reader_of_ratings(judge), judge["settings"]
    if max(settings["crop_vox"]) > FIELD_MM:
        raise InputError(f"{path} sees crops of {settings['crop_vox']}", f"up to {FIELD_MM} voxels",
                         "name another network as task.rater")  # fmt: skip

    def rate(hu, outline):
        start = np.subtract(hu.shape[1:], settings["crop_vox"]) // 2
        middle = tuple(slice(a, a + n) for a, n in zip(start, settings["crop_vox"], strict=True))
        image, inside = (torch.tensor(one[:, *middle]) for one in (hu, outline))
        return read(normalise(image[:, None], settings["hu_window"]), inside)[:, SUSPICION]

    return rate


def reader_of_ratings(judge: dict):
    """Return a function from images (n, 1, z, y, x) and outlines (n, z, y, x) to ratings (n, 9).

    The images are as the network sees them, from -1 to 1.
    """
    network, device = ready_network(judge)

    def read(image, outline):
        inputs = torch.cat([image, outline[:, None].float() * 2 - 1], 1).to(device)
        with torch.inference_mode():
            return moments(torch.sigmoid(network(inputs)).cpu().numpy())[0]

    return read
