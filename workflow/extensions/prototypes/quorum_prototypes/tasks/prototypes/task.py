"""Classification into two classes by similarity to training samples (XProtoNet).

The network is trained like any classifier, with additional losses for its prototypes. Afterwards,
each prototype is replaced by the features of the most similar training sample, with no patient
twice per class, and only the last layer is fitted again. So a prediction is a sum over training
samples that can be shown.
"""

import numpy as np
import torch
from scipy import optimize, special

from quorum.core.errors import InputError
from quorum.tasks.classification import task
from quorum.training.crops import middle_crops

SOURCE = "Kim 2021, XProtoNet (arXiv 2103.10663); Chen 2019, ProtoPNet (arXiv 1806.10574)"
MAKES = ("answers",)
KEYS = {"label": "median_without_3"}

# Weights of the losses besides the cross-entropy. The first two are ProtoPNet's.
WEIGHTS = {
    "cluster": 0.8,  # each image is similar to a prototype of its class
    "separation": 0.08,  # and dissimilar to those of the other class
    "flipped": 0.5,  # a flipped image has flipped maps
    "size": 0.05,  # maps are small
    "alike": 0.1,  # prototypes of a class are dissimilar
}


class Task(task.Task):
    """Classification by a network with a method `evidence` (networks/xprotonet.py)."""

    def __init__(self, plan: dict):
        super().__init__(plan)
        name = self.settings["network"]["name"]
        if name != "xprotonet":
            raise InputError(
                f"the network {name} has no prototypes", "xprotonet", "change network.name"
            )
        if self.settings["clinical"]:
            raise InputError(
                "the task prototypes doesn't support clinical data",
                "no train_model.clinical",
                "remove it, or use the task classification",
            )

    def select(self, samples, indices: list, where: str) -> list:
        """Return the samples with a label, after adding the column `patient_number`."""
        chosen = super().select(samples, indices, where)
        if self.num_outputs() > 1:
            raise InputError(
                f"the label has the classes {', '.join(self.plan['classes'])}",
                "two classes for the task prototypes",
                "choose another task.label, or use the task classification",
            )
        numbers = np.unique(samples.patient_id.astype(str), return_inverse=True)[1]
        samples.columns["patient_number"] = numbers
        self.COLUMNS = (*self.COLUMNS, "patient_number")
        return chosen

    def loss(self, run, batch):
        """Return the cross-entropy with the losses on the prototypes."""
        inputs, target = batch
        with run.speed.mixed():
            maps, _, alike = run.network.evidence(inputs)
            flipped = run.network.evidence(inputs.flip(4))[0]
        logits, is_own = run.network.last(alike.float()), own_prototypes(target, alike)
        own, other = (alike.float().masked_fill(~one, -1).amax(1) for one in (is_own, ~is_own))
        directions = torch.nn.functional.normalize(run.network.prototypes, dim=1)
        halves = directions.reshape(2, -1, directions.shape[1])
        pairs = (halves @ halves.mT).triu(1)
        parts = {
            "cluster": -own.mean(),
            "separation": other.mean(),
            "flipped": (flipped.flip(4) - maps).abs().float().mean(),
            "size": maps.float().mean(),
            "alike": pairs.clamp(min=0).mean(),
        }
        entropy = self.entropy(logits, target, self.weights(run.stores[0]))
        return entropy + sum(WEIGHTS[name] * value for name, value in parts.items())

    def finish(self, network, stores: tuple) -> dict:
        """Replace prototypes by training samples and refit the last layer; return their ids."""
        store = stores[0]
        target = store.columns["target"]
        found, alike = self.evidence(network, store)
        chosen = nearest_samples(alike, target, store.columns["patient_number"])
        network.prototypes.copy_(found[chosen, torch.arange(len(chosen))])
        alike = self.evidence(network, store)[1]
        network.last.weight.copy_(torch.from_numpy(fit_weights(alike, target)))
        return {"prototypes": [store.sample_id[k] for k in chosen.tolist()]}

    def evidence(self, network, store) -> tuple:
        """Return features and similarities of the samples' central crops, on the CPU."""
        crops = middle_crops(store, self.settings)
        found = [network.evidence(inputs)[1:] for _, inputs, *_ in crops]
        return tuple(torch.cat(parts).float().cpu() for parts in zip(*found, strict=True))


def fit_weights(alike, target) -> np.ndarray:
    """Return each prototype's weight for its own class, by balanced logistic regression."""
    signs = np.repeat([-1.0, 1.0], alike.shape[1] // 2)
    terms, label = alike.numpy() * signs, target[:, 0].numpy() * 2.0 - 1
    balance = len(label) / 2 / np.where(label > 0, (label > 0).sum(), (label < 0).sum())

    def cost(weights):
        margin = label * (terms @ weights)
        slope = terms.T @ (balance * label * special.expit(-margin))
        entropy = balance @ np.logaddexp(0, -margin)
        return entropy + weights @ weights / 2, weights - slope

    bounds = [(0, None)] * len(signs)
    return optimize.minimize(cost, np.ones(len(signs)), jac=True, bounds=bounds).x * signs


def own_prototypes(target, alike):
    """Return which prototypes belong to each image's class: bool (batch, prototype)."""
    is_for = torch.arange(alike.shape[1], device=alike.device) >= alike.shape[1] // 2
    return is_for[None] == (target > 0)


def nearest_samples(alike, target, patients) -> torch.Tensor:
    """Return each prototype's most similar training sample, of different patients if possible."""
    may_be, chosen = own_prototypes(target, alike), []
    for column in range(alike.shape[1]):
        half = column // (alike.shape[1] // 2) * (alike.shape[1] // 2)
        is_used = torch.isin(patients, patients[chosen[half:]])
        is_free = may_be[:, column] & ~is_used
        is_free = is_free if is_free.any() else may_be[:, column]
        chosen.append(int(alike[:, column].masked_fill(~is_free, -2).argmax()))
    return torch.tensor(chosen)
