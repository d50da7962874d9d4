"""Classification: two or more exclusive classes, or several labels.

For nodules, the classes can be the radiologists' suspicion of malignancy, which is not a diagnosis.
The baseline is a logistic regression on the diameter, if samples have one; it is hard to beat.
"""

import numpy as np
import pandas as pd
import torch

from quorum.core.bootstrap import pairs_won
from quorum.core.errors import InputError, check_name
from quorum.core.table_schemas import column_names
from quorum.datasets.lidc.ratings import DROPPED, RATINGS, RULES, SUSPICIOUS, UNSUSPICIOUS
from quorum.tasks.classification.measures import calibrate, confuse, summarize
from quorum.training import task
from quorum.training.crops import cut_batch, middle_crops, training_crop

SOURCE = "Zhou 2016, class activation maps (arXiv 1512.04150), for pooling and head"
MAKES = ("answers",)
KEYS = {"label": "median_without_3", "cost": "cross_entropy"}
# Of the probabilities; or the perceptron's, which only counts wrong answers (Rosenblatt 1958).
COSTS = ("cross_entropy", "squared", "perceptron")
SEVERAL = "several"  # labels, not exclusive


class Task(task.Task):
    """One logit per class, or a single one for two classes; maps are averaged over the crop.

    `task.label` is a column of the samples whose values are the classes, a list of columns with 0
    or 1, or a rule that derives the suspicion from the ratings. `task.cost` is one of COSTS.
    """

    ARRAYS, COLUMNS = ("image", "coverage"), ("target",)

    def __init__(self, plan: dict):
        super().__init__(plan)
        self.cost = self.settings["task"].get("cost", COSTS[0])  # other tasks have no choice
        check_name(self.cost, COSTS, "cost", "correct task.cost")

    def select(self, samples, indices: list, where: str) -> list:
        """Return the samples with a label, after adding the column `target`."""
        classes, target = read_labels(samples, self.settings["task"]["label"])
        self.plan["classes"], samples.columns["target"] = classes, target
        if "diameter_mm" in samples.columns:
            self.COLUMNS = ("target", "diameter_mm")
        chosen = [k for k in indices if np.isfinite(target[k]).all()]
        if len(np.unique(target[chosen], axis=0)) < 2:
            counts = target[chosen].sum(0).astype(int).tolist()
            told = ", ".join(f"{n} {name}" for n, name in zip(counts, classes, strict=True))
            raise InputError(
                f"{where} has {len(chosen)} samples with a label, all of one class ({told})",
                "samples of several classes in every fold that a run uses",
                "use fewer folds, more patients, or another task.label",
            )
        return chosen

    @property
    def is_exclusive(self) -> bool:
        """Whether a sample has exactly one of several classes."""
        return isinstance(self.settings["task"]["label"], str) and self.num_outputs() > 1

    def num_outputs(self) -> int:
        """Return the number of classes, or 1 for two classes."""
        return len(self.plan.get("classes", ())) or 1

    def cut(self, store, draw) -> tuple:
        """Return inputs and targets: float32 (batch, channel, z, y, x) and (batch, classes)."""
        inputs, _, _ = cut_batch(store, draw, training_crop(self.settings), self.settings)
        return inputs, store.columns["target"][draw.sample].to(inputs.device)

    def loss(self, run, batch):
        """Return the cross-entropy, weighted by class."""
        inputs, target = batch
        return self.entropy(pooled(run.predict(inputs)), target, self.weights(run.stores[0]))

    def weights(self, store) -> torch.Tensor:
        """Return the weight of each class, so that rare classes count as much as the others."""
        target = store.columns["target"]
        if self.cost == "perceptron":
            return torch.ones(target.shape[1])
        counts = target.sum(0).clamp(min=1)
        return len(target) / len(counts) / counts if self.is_exclusive else len(target) / counts - 1

    def entropy(self, logits, target, weights):
        """Return the mean cost, by default the cross-entropy."""
        weights = weights.clamp(min=1e-3).to(logits)
        if self.cost == "squared":
            return ((logits.sigmoid() - target) ** 2 * (1 + target * (weights - 1))).mean()
        if self.cost == "perceptron":
            own = (logits * target).sum(1) if self.is_exclusive else logits * (2 * target - 1)
            return (logits.amax(1) - own if self.is_exclusive else torch.relu(-own)).mean()
        if self.is_exclusive:
            return torch.nn.functional.cross_entropy(logits, target, weight=weights)
        entropy = torch.nn.functional.binary_cross_entropy_with_logits
        return entropy(logits, target, pos_weight=weights)

    def shares(self, logits, weights) -> np.ndarray:
        """Return probabilities, with the effect of the class weights removed from the logits."""
        logits = logits - torch.as_tensor(weights).clamp(min=1e-3).log()
        if self.is_exclusive and self.cost != "squared":
            return logits.softmax(1).numpy().astype(float)
        found = logits.sigmoid().numpy().astype(float)
        return found / found.sum(1, keepdims=True) if self.is_exclusive else found

    def validate(self, predict, store) -> dict:
        """Return the loss and the mean AUROC over the classes."""
        logits, target = self.logits(predict, store), store.columns["target"]
        once = np.ones((1, len(target)))
        areas = [
            pairs_won(a, b > 0, once)[0] for a, b in zip(logits.T, target.T.numpy(), strict=True)
        ]
        loss = self.entropy(logits, target, self.weights(store))
        return {"loss": float(loss), "auroc": float(np.nanmean(areas))}

    def calibrate(self, predict, stores: tuple) -> tuple:
        """Return classes, class weights, thresholds and the diameter baseline."""
        train, validation = stores
        weights, target = self.weights(train), validation.columns["target"].numpy()
        shares = self.shares(self.logits(predict, validation), weights)
        thresholds = [choose_threshold(a, b) for a, b in zip(shares.T, target.T, strict=True)]
        found = {"classes": self.plan["classes"], "class_weights": weights.tolist()}
        found |= {"thresholds": thresholds, "diameter": []}
        if "diameter_mm" in train.columns:
            sizes = (store.columns["diameter_mm"].numpy() for store in stores)
            found["diameter"] = fit_diameter(*sizes, train.columns["target"].numpy(), target)
        return found, {"answer": {"thresholds": thresholds}}

    def score(self, predict, store, model: dict) -> pd.DataFrame:
        """Return one row per sample and class: label, prediction and baseline."""
        target = store.columns["target"].numpy() > 0
        shares = self.shares(self.logits(predict, store), model["class_weights"])
        called = shares >= model["thresholds"]
        if self.is_exclusive:
            called = np.arange(shares.shape[1]) == shares.argmax(1)[:, None]
        rows = []
        for k, name in enumerate(model["classes"]):
            answer = {"probability": shares[:, k], "threshold": model["thresholds"][k]}
            answer |= {"is_true": target[:, k], "is_called": called[:, k]}
            if model["diameter"]:
                fitted, size = model["diameter"][k], store.columns["diameter_mm"].numpy()
                alone = diameter_probability(size, fitted)
                answer |= {"diameter_mm": size, "diameter_probability": alone}
                answer["diameter_called"] = alone >= fitted["threshold"]
            rows.append(pd.DataFrame({"sample_id": store.sample_id, "class": name, **answer}))
        label = self.settings["task"]["label"]
        return pd.concat(rows).assign(label=label if isinstance(label, str) else SEVERAL)

    def explained(self, scores: pd.DataFrame) -> dict:
        """Return the most probable of each sample's predicted classes."""
        called = scores[scores["is_called"]].sort_values("probability", kind="stable")
        return called.set_index("sample_id")["class"].map(self.plan["classes"].index).to_dict()

    def summarize(self, scores: pd.DataFrame, *, resamples: int, seed: int) -> dict:
        """Return the scores, and measures, calibration and confusion over all runs."""
        shared = scores[["experiment", "label", "data_kind"]].iloc[0]
        is_exclusive = scores["class"].nunique() > 1 and shared["label"] != SEVERAL
        options = {"resamples": resamples, "seed": seed, "is_exclusive": is_exclusive}
        tables = {
            "classifier_summary": summarize(scores, **options),
            "classifier_calibration": calibrate(scores),
            "classifier_confusion": confuse(scores, is_exclusive),
        }
        tables = {name: table.assign(**shared) for name, table in tables.items()}
        # Only nodules have a diameter.
        scores = scores.reindex(columns=column_names("classifier_scores"))
        return {"classifier_scores": scores, **tables}

    def logits(self, predict, store) -> torch.Tensor:
        """Return the logits of the samples' central crops: float32 (n, classes), on the CPU."""
        crops = middle_crops(store, self.settings)
        return torch.cat([pooled(predict(inputs)).cpu() for _, inputs, *_ in crops])


def pooled(answer) -> torch.Tensor:
    """Return each sample's logits, averaged over the crop if they are maps: (n, classes)."""
    return answer.flatten(2).mean(2) if answer.ndim > 2 else answer


def fit_diameter(train_mm, validation_mm, train, validation) -> list:
    """Return the logistic regression of each class on the diameter alone, with its threshold."""
    from sklearn.linear_model import LogisticRegression

    found = []
    for k in range(train.shape[1]):
        # C: large enough for almost no regularisation.
        model = LogisticRegression(C=1e6).fit(train_mm[:, None], train[:, k])
        fitted = {"slope": float(model.coef_[0, 0]), "intercept": float(model.intercept_[0])}
        alone = diameter_probability(validation_mm, fitted)
        found.append({**fitted, "threshold": choose_threshold(alone, validation[:, k])})
    return found


def diameter_probability(diameter_mm, fitted: dict) -> np.ndarray:
    """Return the probability of a class by the diameter alone: float (n,)."""
    logit = fitted["slope"] * np.asarray(diameter_mm, float) + fitted["intercept"]
    return 1 / (1 + np.exp(-logit))


def choose_threshold(probability, targets) -> float:
    """Return the threshold with the highest accuracy; if tied, the one nearest to 0.5."""
    values = np.unique(probability)
    between = [0.0, *((values[1:] + values[:-1]) / 2), 1.0]
    accuracy = [np.mean((probability >= one) == targets) for one in between]
    order = np.lexsort((np.abs(np.array(between) - 0.5), -np.array(accuracy)))
    return float(between[order[0]])


def read_labels(samples, label) -> tuple:
    """Return the predicted classes (of two, the second), and the labels (n, classes), or nan."""
    columns = {name for name, values in samples.columns.items() if values.ndim == 1}
    names = [label] if isinstance(label, str) else list(label)
    rules = set(RULES) if "ratings" in samples.columns and names == [label] else set()
    for name in names:
        check_name(name, sorted(columns | rules), "label", "correct task.label")
    if not isinstance(label, str):
        return names, np.stack([samples.columns[name] for name in names], 1).astype(np.float32)
    if label in columns:
        values = np.array([text_of(value) for value in samples.columns[label]])
        classes = sorted(
            {str(value) for value in values if value}, key=lambda v: (len(v) * v.isdigit(), v)
        )
        missing = values == ""
    else:
        ratings = samples.ratings[:, RATINGS.index("malignancy")]
        values = np.array([RULES[label](one) for one in ratings])
        classes, missing = [UNSUSPICIOUS, SUSPICIOUS], values == DROPPED
    outputs = classes[1:] if len(classes) == 2 else classes
    target = (values[:, None] == outputs).astype(np.float32)
    target[missing] = np.nan
    return outputs, target


def text_of(value) -> str:
    """Return a class as text: whole numbers without a point, missing ones empty."""
    if isinstance(value, float | np.floating):
        return "" if np.isnan(value) else f"{value:g}"
    return str(value)
