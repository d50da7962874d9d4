"""Learn features without labels, and probe them: how much do few labels tell on them?

A probe is a linear model on the features of some labelled training patients. It is compared with
the same on the untrained network's features, and on the pixels.
"""

import functools

import numpy as np
import pandas as pd
import torch
from torch.nn.modules.batchnorm import _BatchNorm as BatchNorm

from quorum.cohort.split import among_first, patient_order
from quorum.core.bootstrap import chance_of, each_once, ends_of, weights_of
from quorum.core.logs import LOG
from quorum.core.table_schemas import column_names
from quorum.tasks.classification import task as classification
from quorum.training.crops import cut_batch, middle_crops, training_crop

SOURCE = "Alain 2016, Understanding intermediate layers using linear classifier probes (1610.01644)"
KEYS = {"label": "class", "num_labels": [100, 1000, None]}
LEARNED, UNTRAINED, PIXELS = KINDS = ("learned", "untrained", "pixels")
GAIN = f"{LEARNED} - {UNTRAINED}"
# ASSUME: which few patients have labels changes a probe as much as whom it is judged on; five draws
# show by how much (choice).
NUM_DRAWS = 5


class Task(classification.Task):
    """Trained by the network's own loss; `task.num_labels` lists the probes.

    Each is a number of labelled training patients, a fraction up to 1, or None for all.
    """

    MEASURE = "accuracy"

    def select(self, samples, indices: list, where: str) -> list:
        """Return all samples, after adding each patient's turn to be labelled, in each draw."""
        chosen = self.with_labels(samples, indices, where)
        owners = [samples.patient_id[k] for k in chosen]
        order, first = np.full((len(samples), NUM_DRAWS), np.inf), self.plan["seed"]
        for draw in range(NUM_DRAWS):
            order[chosen, draw] = patient_order(owners, first + 1000 * draw)
        samples.columns["patient_order"] = order
        self.COLUMNS = tuple(dict.fromkeys([*self.COLUMNS, "patient_order"]))
        return indices

    def with_labels(self, samples, indices: list, where: str) -> list:
        """Return the samples that have a label, if the usual column exists."""
        name = self.settings["task"]["label"]
        if name == KEYS["label"] and name not in samples.columns:
            self.COLUMNS = ()
            return []
        return super().select(samples, indices, where)

    def cut(self, store, draw):
        """Return the inputs of one batch."""
        return cut_batch(store, draw, training_crop(self.settings), self.settings)[0]

    def loss(self, run, batch):
        """Return the network's own loss at this stage of the training."""
        with run.speed.mixed():
            return run.network.own_loss(batch, run.state.step / self.settings["max_steps"])

    def validate(self, predict, store) -> dict:
        """Return the error of the reconstructed pixels."""
        errors = [((pixels - found) ** 2).mean(1) for _, pixels, found in self.seen(predict, store)]
        return {"loss": float(torch.cat(errors).mean())}

    def seen(self, predict, store):
        """Yield the features, pixels and reconstructed pixels of the samples, in batches."""
        flatten = self.build(0).flatten
        for part, inputs, masks, _ in middle_crops(store, self.settings):
            code, found = (one.cpu() for one in predict(inputs, *self.outlines(part, masks)))
            yield code, flatten(inputs.cpu()), found

    def outlines(self, part, masks) -> tuple:
        """Return where the features are looked up: nothing, which means the whole image."""
        return ()

    def untrained(self, store):
        """Return the untrained network, with the batch statistics of a store's images."""
        network = self.build(self.plan["seed"])
        norms = [one for one in network.modules() if isinstance(one, BatchNorm)]
        for norm in norms:
            norm.momentum = None  # the mean over all batches
        for part, inputs, masks, _ in middle_crops(store, self.settings) if norms else ():
            network(inputs.cpu(), *(one.cpu() for one in self.outlines(part, masks)))
        return network.eval()

    def features(self, predict, store, untrained) -> dict:
        """Return the samples' features by KINDS: float (n, ..)."""

        def on_cpu(*inputs):
            return untrained(*(one.cpu() for one in inputs))

        codes, pixels, _ = zip(*self.seen(predict, store), strict=True)
        before = zip(*self.seen(on_cpu, store), strict=True)
        parts = dict(zip(KINDS, (codes, next(before), pixels), strict=True))
        return {kind: torch.cat(part).double().numpy() for kind, part in parts.items()}

    def calibrate(self, predict, stores: tuple) -> tuple:
        """Return the probes: linear models by kind of features and number of labels."""
        order, probes = stores[0].columns["patient_order"].numpy(), []
        has_label = np.isfinite(order[:, 0])
        if not has_label.any():
            LOG.info("no sample has a label: the features aren't probed")
            return {"probes": []}, {}
        labels, untrained = self.labels(stores[0]), self.untrained(stores[0])
        found = self.features(predict, stores[0], untrained)
        found = {kind: values[has_label] for kind, values in found.items()}
        labels, order = labels[has_label], order[has_label]
        amounts = enumerate(self.settings["task"]["num_labels"])
        draws = [(*one, draw) for one in amounts for draw in range(NUM_DRAWS if one[1] else 1)]
        for number, amount, draw in draws:
            chosen = among_first(order[:, draw], amount)
            count = len(np.unique(order[chosen, draw]))
            if labels.ndim == 1 and len(np.unique(labels[chosen])) < 2:
                LOG.info("no probe with %d labelled patients: one class", count)
                continue
            for kind, values in found.items():
                # In units of their spread, so that the penalty doesn't depend on their scale, but
                # not of a spread near 0: few labels would make much of what hardly ever changes.
                mean, spread = values[chosen].mean(0), values[chosen].std(0)
                spread += 0.1 * spread.mean() + 1e-6
                weights, biases = self.fit((values[chosen] - mean) / spread, labels[chosen])
                weights = weights / spread
                fitted = {"weights": torch.tensor(weights)}
                fitted["biases"] = torch.tensor(biases - weights @ mean)
                names = {"features": kind, "probe": number, "draw": draw, "num_labels": count}
                probes.append({**names, **fitted})
        before = {"untrained": untrained.state_dict()}
        return {"classes": self.plan.get("classes", []), "probes": probes, **before}, {}

    def labels(self, store) -> np.ndarray:
        """Return the number of each sample's class."""
        target = store.columns["target"].numpy()
        return target.argmax(1) if target.shape[1] > 1 else (target[:, 0] > 0).astype(int)

    def fit(self, values, labels) -> tuple:
        """Return a logistic regression's weights (output, feature) and biases, for all classes."""
        from sklearn.linear_model import LogisticRegression

        # ASSUME: a penalty of 10 keeps a hundred labels from being learned by heart (choice).
        fitted = LogisticRegression(C=0.1, max_iter=1000).fit(values, labels)
        num_classes = len(self.plan["classes"])
        if num_classes == 1:
            return fitted.coef_, fitted.intercept_
        # Classes without a label are never the answer.
        weights, biases = np.zeros((num_classes, values.shape[1])), np.full(num_classes, -1e6)
        if len(fitted.classes_) == 2:
            weights[fitted.classes_[1]], biases[fitted.classes_] = fitted.coef_, 0.0
            biases[fitted.classes_[1]] = fitted.intercept_
        else:
            weights[fitted.classes_], biases[fitted.classes_] = fitted.coef_, fitted.intercept_
        return weights, biases

    def score(self, predict, store, model: dict) -> pd.DataFrame:
        """Return one row per sample and probe: the answer, and what it is judged by."""
        if not model["probes"]:
            return pd.DataFrame(columns=["sample_id", "features", "probe"])
        untrained = self.build(0)
        untrained.load_state_dict(model["untrained"])
        found, rows = self.features(predict, store, untrained.eval()), []
        has_label = np.isfinite(store.columns["patient_order"][:, 0].numpy())
        for probe in model["probes"]:
            answers = found[probe["features"]] @ probe["weights"].numpy().T
            names = {key: probe[key] for key in ("features", "probe", "draw", "num_labels")}
            judged = self.judge(answers + probe["biases"].numpy(), store)
            one = pd.DataFrame({"sample_id": store.sample_id, **names, **judged})
            rows.append(one[has_label])
        return pd.concat(rows, ignore_index=True)

    def judge(self, answers, store) -> dict:
        """Return whether each answer is the right class."""
        place = answers.argmax(1) if answers.shape[1] > 1 else (answers[:, 0] > 0).astype(int)
        return {"is_right": place == self.labels(store)}

    def measure(self, part: pd.DataFrame, weights) -> np.ndarray:
        """Return the accuracy for each row of the weights of `bootstrap.weights_of`."""
        return weights @ part["is_right"] / weights.sum(1)

    def summarize(self, scores: pd.DataFrame, *, resamples: int, seed: int) -> dict:
        """Return the measure of each probe over all runs, and the gain over the untrained network.

        Seeds and draws of labels are averaged, and resampled as the patients are.
        Source: Owen 2007, The pigeonhole bootstrap (10.1214/07-AOAS122).
        """
        rows, keys = [], ["experiment", "data_kind", "probe"]
        for names, part in scores.groupby(keys, sort=False):
            values = {}
            for kind, one in part.groupby("features", sort=False):
                draw = functools.partial(weights_of, resamples=resamples, seed=seed)
                runs = [run for whole in each_once(one) for _, run in whole.groupby("draw")]
                found = np.array([self.measure(run, draw(run["patient_id"])) for run in runs])
                picked = np.random.default_rng([seed, 1]).integers(len(runs), size=found.shape)
                picked[:, 0] = range(len(runs))
                values[kind] = np.take_along_axis(found, picked, axis=0).mean(0)
            values[GAIN] = values[LEARNED] - values[UNTRAINED]
            ids = {"num_samples": "sample_id", "num_patients": "patient_id"}
            counts = {name: part[column].nunique() for name, column in ids.items()}
            # With all labels, folds differ by a few.
            counts |= {"num_labels": part["num_labels"].min(), "measure": self.MEASURE}
            names = dict(zip(keys, names, strict=True)) | counts
            names["p_value"] = np.nan
            rows += [{**names, "features": k, **ends_of(v)} for k, v in values.items()]
            rows[-1]["p_value"] = chance_of(values[GAIN])
        # With few patients, several probes see all of them.
        found = pd.DataFrame(rows, columns=["probe", *column_names("probe_summary")])
        found = found.drop_duplicates(["experiment", "features", "num_labels"])
        return {"probe_summary": found.drop(columns="probe")}
