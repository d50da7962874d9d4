"""Learn features without labels, and probe them: how much do few labels achieve with them?

A *probe* is a linear model on the features of some labelled training patients. It is compared with
the same on the untrained network's features, and on the pixels.
"""

from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import ClassVar, NamedTuple

import numpy as np
import pandas as pd
import torch
from pydantic import Field
from torch import Tensor, nn
from torch.nn.modules.batchnorm import _BatchNorm

from quorum.core.arrays import Array, FloatArray, IntArray
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.table_schemas import column_names
from quorum.core.tables import Row
from quorum.data.samples.shards import SampleSet
from quorum.data.splits.split import among_first, patient_order
from quorum.learning.networks import SelfSupervised
from quorum.learning.tasks.classification.linear_models import LinearModel, Standardisation
from quorum.learning.training.batches import BatchSpec
from quorum.learning.training.crops import center_crops, crop_batch
from quorum.learning.training.precision import Predict
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import Store, Stores
from quorum.learning.training.task import Calibration, Metrics, Task, TrainingContext
from quorum.metrics.bootstrap import Bootstrap, Difference, split_repeats
from quorum.metrics.intervals import bounded_estimate
from quorum_self_supervised.tasks.features import GAIN, LEARNED, PIXELS, UNTRAINED, LabelBudget

# ASSUME: which few patients have labels changes a probe as much as whom it is judged on; five draws
# show by how much (choice).
NUM_DRAWS = 5
# Keeps the draws of runs with neighbouring seeds apart.
_SEEDS_PER_DRAW = 1000


class Probe(Calibration):
    """A linear model on one kind of features, fitted with the labels of some patients."""

    features: str
    """`learned`, `untrained` or `pixels`."""
    probe: int
    """Its index in `task.num_labels`, from 0."""
    draw: int
    """Which draw of the labelled patients it got, from 0."""
    num_labels: int
    """Number of labelled patients."""
    weights: Tensor
    """float64 (outputs, features)."""
    biases: Tensor
    """float64 (outputs,)."""


class ProbeCalibration(Calibration):
    """The probes of an encoder."""

    probes: tuple[Probe, ...] = ()
    """Empty if no sample has a label."""
    untrained: dict[str, Tensor] = Field(default_factory=dict)
    """The state of the untrained network whose features were probed."""


class _Encoded(NamedTuple):
    """A batch after an encoder, on the CPU. Each is (batch, n)."""

    code: Tensor
    pixels: Tensor
    reconstruction: Tensor


class ProbingTask(Task[Tensor, ProbeCalibration], ABC):
    """Train an encoder by its own loss, and then fit probes. A subclass says what they predict.

    Attributes:
        measure_name: What `measure` computes, for the table `probe_summary`.
    """

    measure_name: ClassVar[str]

    def __init__(self, run: RunSpec, num_labels: Sequence[LabelBudget]) -> None:
        super().__init__(run)
        self.num_labels = num_labels

    @abstractmethod
    def select_labelled(self, samples: SampleSet, indices: list[int], part_name: str) -> list[int]:
        """Return those of the samples that have a label; the arguments are those of `select`."""

    @abstractmethod
    def labels(self, store: Store) -> Array:
        """Return what the probes learn from, with one row per sample."""

    @abstractmethod
    def fit_probe(self, features: FloatArray, labels: Array) -> LinearModel:
        """Fit a linear model to standardised features (n, features)."""

    @abstractmethod
    def score_probe(self, outputs: FloatArray, store: Store) -> dict[str, Array]:
        """Return the columns that `measure` needs, from a probe's outputs (n, outputs)."""

    @abstractmethod
    def measure(self, scores: pd.DataFrame, weights: IntArray) -> FloatArray:
        """Return how good one probe is, in the data and in each resample: (1 + resamples,).

        Args:
            scores: One row per sample, with the columns of `score_probe`.
            weights: From `Bootstrap.weights`: (1 + resamples, samples).
        """

    def can_fit(self, labels: Array) -> bool:
        """Return whether a probe can learn from these labels."""
        return True

    def regions(self, store: Store, masks: Mapping[str, Tensor]) -> tuple[Tensor, ...]:
        """Return the masks to pass to the network beside the image; by default there are none.

        With a mask, the features describe that region. Without one, they describe the whole crop.
        """
        return ()

    def select(self, samples: SampleSet, indices: list[int], part_name: str) -> list[int]:
        """Return all samples, after adding the column `patient_order`: (samples, `NUM_DRAWS`).

        Probes get the labels of only the first patients in a random order. The column has the
        position of a sample's patient in each such order, or infinity if the sample has no label.
        """
        labelled = self.select_labelled(samples, indices, part_name)
        patients = [samples.patient_id[index] for index in labelled]
        order = np.full((len(samples), NUM_DRAWS), np.inf)
        for draw in range(NUM_DRAWS):
            order[labelled, draw] = patient_order(patients, self.run.seed + _SEEDS_PER_DRAW * draw)
        samples.columns["patient_order"] = order
        if "patient_order" not in self.columns:
            self.columns = (*self.columns, "patient_order")
        return indices

    def make_batch(self, store: Store, spec: BatchSpec) -> Tensor:
        """Return the crops of a batch: float32 (batch, channels, z, y, x)."""
        return crop_batch(store, spec, self.settings.train_crop_vox, self.settings).inputs

    def loss(self, trainer: TrainingContext, batch: Tensor) -> Tensor:
        """Return the network's self-supervised loss of crops (batch, channel, z, y, x)."""
        progress = trainer.step / self.settings.max_steps
        with trainer.speed.autocast():
            return self._as_encoder(trainer.network).self_supervised_loss(batch, progress)

    def validate(self, predict: Predict, store: Store) -> Metrics:
        """Return the mean squared error of the reconstructed pixels."""
        errors = [
            ((batch.pixels - batch.reconstruction) ** 2).mean(1)
            for batch in self._encode(predict, store)
        ]
        return {"loss": float(torch.cat(errors).mean())}

    def calibration_type(self) -> type[ProbeCalibration]:
        """Return the class of what `calibrate` returns."""
        return ProbeCalibration

    def calibrate(self, predict: Predict, stores: Stores) -> ProbeCalibration:
        """Fit a probe for each budget in `num_labels`, draw of patients, and kind of features."""
        order = stores.train.columns["patient_order"].numpy()
        has_label = np.isfinite(order[:, 0])  # `select` gives the others the position infinity
        if not has_label.any():
            LOG.info("no sample has a label: the features aren't probed")
            return ProbeCalibration()
        untrained = self.untrained_network(stores.train)
        all_features = self.features(predict, stores.train, untrained)
        features = {kind: values[has_label] for kind, values in all_features.items()}
        labels = self.labels(stores.train)[has_label]

        probes = []
        for probe, budget in enumerate(self.num_labels):
            num_draws = 1 if budget is None else NUM_DRAWS
            for draw in range(num_draws):
                positions = order[has_label, draw]
                probes += self._fit_probes(features, labels, positions, probe=probe, draw=draw)
        return ProbeCalibration(probes=tuple(probes), untrained=untrained.state_dict())

    def untrained_network(self, store: Store) -> nn.Module:
        """Return the network with its initial weights, as the baseline for the learned features.

        The running statistics of its batch normalisation are estimated from the store's images.
        """
        network = self.build_network(self.run.seed)
        norms = [module for module in network.modules() if isinstance(module, _BatchNorm)]
        if norms:
            for norm in norms:
                norm.momentum = None  # the mean over all batches
            for part, inputs, masks, _ in center_crops(store, self.settings):
                network(inputs.cpu(), *(mask.cpu() for mask in self.regions(part, masks)))
        return network.eval()

    def features(
        self, predict: Predict, store: Store, untrained: nn.Module
    ) -> dict[str, FloatArray]:
        """Return each kind of the samples' features: float64 (n, features)."""
        trained_batches = list(self._encode(predict, store))
        untrained_batches = list(self._encode(_on_cpu(untrained), store))
        batches_by_kind = {
            LEARNED: [batch.code for batch in trained_batches],
            UNTRAINED: [batch.code for batch in untrained_batches],
            PIXELS: [batch.pixels for batch in trained_batches],
        }
        return {kind: torch.cat(parts).double().numpy() for kind, parts in batches_by_kind.items()}

    def score(self, predict: Predict, store: Store, calibration: ProbeCalibration) -> pd.DataFrame:
        """Return one row per labelled sample and probe, with the columns of `score_probe`."""
        if not calibration.probes:
            return pd.DataFrame(columns=["sample_id", "features", "probe"])
        untrained = self.build_network(seed=0)
        untrained.load_state_dict(calibration.untrained)
        features = self.features(predict, store, untrained.eval())
        # `select` gives samples without a label the position infinity.
        has_label = np.isfinite(store.columns["patient_order"][:, 0].numpy())

        tables = []
        for probe in calibration.probes:
            outputs = features[probe.features] @ probe.weights.numpy().T + probe.biases.numpy()
            table = pd.DataFrame(
                {
                    "sample_id": store.sample_id,
                    "features": probe.features,
                    "probe": probe.probe,
                    "draw": probe.draw,
                    "num_labels": probe.num_labels,
                    **self.score_probe(outputs, store),
                }
            )
            tables.append(table[has_label])
        return pd.concat(tables, ignore_index=True)

    def summarize(
        self, scores: pd.DataFrame, *, resamples: int, seed: int
    ) -> dict[str, pd.DataFrame]:
        """Return each probe's measure over all runs, and the gain over the untrained network."""
        rows = []
        for _, probe_scores in scores.groupby(["experiment", "data_kind", "probe"], sort=False):
            rows += self._summarize_probe(probe_scores, Bootstrap(resamples, seed))
        summary = pd.DataFrame(rows, columns=column_names("probe_summary"))
        # With few patients, several budgets of labels amount to all of them; one row is kept.
        return {"probe_summary": summary.drop_duplicates(["experiment", "features", "num_labels"])}

    def _as_encoder(self, network: nn.Module) -> SelfSupervised:
        if not isinstance(network, SelfSupervised):
            raise InputError(
                f"the network {self.settings.network.name} can't learn without labels",
                f"a self-supervised encoder, which the task {self.settings.task.name} needs",
                "set network.name in the experiment's YAML file to such an encoder, as the "
                "bundled experiment encoder_contrastive does",
            )
        return network

    def _encode(self, predict: Predict, store: Store) -> Iterator[_Encoded]:
        """Yield the codes, coarse pixels and reconstructions of a store's samples, in batches."""
        # This new network only supplies `coarse_pixels`, which doesn't depend on the weights.
        encoder = self._as_encoder(self.build_network(seed=0))
        for part, inputs, masks, _ in center_crops(store, self.settings):
            code, reconstruction = predict(inputs, *self.regions(part, masks))
            yield _Encoded(code.cpu(), encoder.coarse_pixels(inputs.cpu()), reconstruction.cpu())

    def _fit_probes(
        self,
        features: Mapping[str, FloatArray],
        labels: Array,
        positions: Array,
        *,
        probe: int,
        draw: int,
    ) -> list[Probe]:
        """Return one probe per kind of features, fitted on the first patients of a random order.

        There are none if these patients are all of one class.

        Args:
            features: (samples, features) of each kind.
            labels: One row per sample.
            positions: Of each sample's patient in the order: (samples,).
            probe: The index in `num_labels`, which says how many patients to use.
            draw: The number of the order.
        """
        is_used = among_first(positions, self.num_labels[probe])
        num_patients = len(np.unique(positions[is_used]))
        if not self.can_fit(labels[is_used]):
            LOG.info("no probe with %d labelled patients: one class", num_patients)
            return []
        probes = []
        for kind, values in features.items():
            model = self._fit_standardised(values[is_used], labels[is_used])
            probes.append(
                Probe(
                    features=kind,
                    probe=probe,
                    draw=draw,
                    num_labels=num_patients,
                    weights=torch.tensor(model.weights),
                    biases=torch.tensor(model.biases),
                )
            )
        return probes

    def _fit_standardised(self, features: FloatArray, labels: Array) -> LinearModel:
        """Fit a probe to z-scores of features (samples, features), and return it for the raw ones.

        With z-scores, the regularisation doesn't depend on the features' scales. The scaling is
        then folded into the weights and biases.
        """
        standardisation = Standardisation.fit(features)
        model = self.fit_probe(standardisation.apply(features), labels)
        weights = model.weights / standardisation.spread
        return LinearModel(weights, model.biases - weights @ standardisation.mean)

    def _summarize_probe(self, scores: pd.DataFrame, bootstrap: Bootstrap) -> list[Row]:
        """Return rows of `probe_summary` for one number of labels: each kind, and the gain."""
        values = {
            str(kind): self._resample_runs(kind_scores, bootstrap)
            for kind, kind_scores in scores.groupby("features", sort=False)
        }
        patients = [scores["patient_id"]]
        estimates = {
            kind: bounded_estimate(resampled, patients) for kind, resampled in values.items()
        }
        estimates[GAIN] = Difference.from_resamples(values[LEARNED] - values[UNTRAINED])
        shared_columns = {
            "experiment": scores["experiment"].iloc[0],
            "data_kind": scores["data_kind"].iloc[0],
            "measure": self.measure_name,
            "num_samples": scores["sample_id"].nunique(),
            "num_patients": scores["patient_id"].nunique(),
            # With all labels, folds differ by a few.
            "num_labels": scores["num_labels"].min(),
        }
        return [
            {**shared_columns, "features": kind, **estimate.as_row()}
            for kind, estimate in estimates.items()
        ]

    def _resample_runs(self, scores: pd.DataFrame, bootstrap: Bootstrap) -> FloatArray:
        """Return the mean measure over seeds and draws of labels: (1 + resamples,).

        A run is one seed with one draw of labels. The first value is that of the data as they are.
        For each of the others, both the patients and the runs are resampled.
        Source: Owen 2007, The pigeonhole bootstrap (10.1214/07-AOAS122).
        """
        by_run = []
        for seed_scores in split_repeats(scores):
            for _, run_scores in seed_scores.groupby("draw"):
                measure = partial(self.measure, run_scores)
                by_run.append(bootstrap.resample(measure, run_scores["patient_id"]))
        values = np.array(by_run)  # (run, 1 + resamples)
        # Another stream of random numbers than that of the patients.
        generator = np.random.default_rng([bootstrap.seed, 1])
        # Each column is a resample, and lists the runs that it averages.
        resampled_runs = generator.integers(len(values), size=values.shape)
        resampled_runs[:, 0] = range(len(values))  # the data have each run once
        means: FloatArray = np.take_along_axis(values, resampled_runs, axis=0).mean(0)
        return means


def _on_cpu(network: nn.Module) -> Predict:
    """Return a function that runs a network on the CPU, wherever its inputs are."""
    return lambda *inputs: network(*(tensor.cpu() for tensor in inputs))
