r"""Compute heat maps for a few held-out nodules, with a sanity check on random weights.

Example:
    python scripts/evaluate/explain_predictions.py \
        --experiment results/plan_experiment/unet.yaml \
        --model results/train_model/unet/fold0_seed0/model.pt \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --out-maps out/maps.h5 \
        --out-sanity out/sanity.csv \
        --out-tests out/tests.csv \
        --out-evidence out/evidence.csv
"""

from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd
import torch
from torch import Tensor, nn

from quorum.config.evaluation import ExplanationConfig
from quorum.config.experiment import Experiment
from quorum.core.arrays import BoolArray, FloatArray, IntArray, paste
from quorum.core.command_line import run_step
from quorum.core.errors import InputError
from quorum.core.files import atomic_file
from quorum.core.logs import LOG, log_counts, progress
from quorum.core.provenance import current_provenance, step
from quorum.core.tables import Row, read_table, write_table
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.splits.split import fold_name, samples_of
from quorum.learning.tasks.classification.feature_files import add_features
from quorum.learning.training.added_inputs import add_clinical, add_positions
from quorum.learning.training.batches import fixed_spec
from quorum.learning.training.devices import choose_device
from quorum.learning.training.model_files import TrainedModel, load_models
from quorum.learning.training.store import StreamedStore, load_store
from quorum.learning.training.task import AnyTask
from quorum.results.prediction.explanations.files import (
    METHOD_LABELS,
    ExplanationAttributes,
    write_explanations,
)
from quorum.results.prediction.explanations.heat_maps import (
    ClassMap,
    HeatMaps,
    ListsEvidence,
    PooledLogit,
    check_sanity,
    resize_map,
)
from quorum.results.prediction.explanations.map_tests import measure_maps
from quorum.results.prediction.loading import load_predictor_for
from quorum.results.prediction.prediction_files import Predictions

# ASSUME: after shifts by up to a quarter of the crop, most nodules are still inside (choice).
_MAX_SHIFT_DIVISOR = 4
# Each patch takes a pass of the network: with small ones, a whole image takes minutes.
_MAX_PATCHES_PER_SIDE = 8
# If the mask is an input, finding it proves nothing: only these tests remain.
_TESTS_WITHOUT_MASK = ("deletion", "insertion")


@step
def explain_predictions(
    *,
    experiment: Path,
    model: Path,
    predictions: Path | None = None,
    splits: Path,
    shards: list[Path],
    slices: Path | None = None,
    features: Path | None = None,
    out_maps: Path,
    out_sanity: Path,
    out_tests: Path,
    out_evidence: Path,
    config: ExplanationConfig,
    threads: int = 1,
) -> None:
    """Compute heat maps for a few held-out nodules, with a sanity check on random weights.

    For a segmenter, every method explains the mean logit over its mask, at the click nearest to the
    centre; nodules with an empty mask are left out. For a classifier, it explains the logit of
    nodules that are predicted positive. Their crops are shifted at random, because any map can
    guess a nodule in the centre.

    The sanity check randomises the last quarter, half, three quarters and all of the layers, and
    repeats the maps. A map that doesn't change explains the image, not the network.

    Source: Selvaraju 2017 (doi 10.1109/ICCV.2017.74); the sanity check, Adebayo 2018 (arXiv
    1810.03292).

    Args:
        experiment: The file of plan_experiment.
        model: The `model.pt` of one of its runs.
        predictions: For a segmenter, the run's file of predict_samples.
        splits: Table `splits`.
        shards: The samples, from make_samples.
        slices: Table `slices`; only needed if the position is an input.
        features: For a linear probe, the file of extract_features.
        out_maps: HDF5 file to write; `quorum.results.prediction.explanations.files` has its layout.
        out_sanity: Table `explanation_sanity` to write.
        out_tests: Table `explanation_tests` to write; only classifiers have rows.
        out_evidence: The table to write in which a task lists what its predictions are made of. For
            most tasks, it is the empty table `explanation_evidence`.
        config: Which methods, and how many nodules.
        threads: Number of threads.

    Raises:
        InputError: If the model is a baseline, or the files belong to different runs.
    """
    torch.set_num_threads(threads)
    planned = Experiment.read(experiment)
    samples = open_shards(shards)
    (trained,) = load_models([model], planned, samples.data_kind, planned.settings.task.name)
    if trained.is_baseline:
        what = f"{planned.name} is not a network"
        raise InputError(what, "a network", "explain another experiment")
    add_positions(samples, planned.settings, slices)
    add_features(samples, features)
    add_clinical(samples, trained.run.clinical)

    if planned.settings.is_linear_probe and "cam" in config.methods:
        # Only its last layer has gradients, where Grad-CAM would repeat CAM.
        config = config.replace(methods=[name for name in config.methods if name != "grad_cam"])

    task = trained.create_task()
    # A segmenter's predictions come from its file; a classifier is run here.
    if predictions:
        targets, num_left_out = _segmented_nodules(Predictions(predictions), trained, config)
    else:
        parts = read_table(splits, "splits")
        targets, num_left_out = _positive_nodules(trained, task, samples, parts, config)
    explainer = _Explainer(trained, task, samples, config, choose_device())
    results = [explainer.explain(target) for target in progress(targets, "samples")]

    _write_maps(out_maps, results, trained, samples, config)
    evidence_table = "explanation_evidence"
    if isinstance(task, ListsEvidence):
        evidence_table = task.evidence_table
    sanity = [row for result in results for row in result.sanity]
    tests = [row for result in results for row in result.tests]
    evidence = [row for result in results for row in result.evidence]
    write_table(sanity, out_sanity, "explanation_sanity")
    write_table(tests, out_tests, "explanation_tests")
    write_table(evidence, out_evidence, evidence_table)
    dropped = {"empty prediction": num_left_out}
    came_in = len(targets) + num_left_out
    log_counts("samples", came_in=came_in, dropped=dropped, went_out=len(targets))


class _Target(NamedTuple):
    """A prediction to explain."""

    sample_id: str
    start: IntArray
    """The crop's first voxel, (z, y, x)."""
    mask: BoolArray
    """The voxels of the network's input over which the logit is averaged."""
    output: int | None = None
    """The index of the classifier's output to explain; None for a segmenter."""


class _Explanation(NamedTuple):
    """A nodule's maps on its cube's grid, and its rows of the three tables."""

    sample_id: str
    trained: HeatMaps
    randomised: HeatMaps
    sanity: list[Row]
    tests: list[Row]
    evidence: list[Row]


def _segmented_nodules(
    predictions: Predictions, model: TrainedModel, config: ExplanationConfig
) -> tuple[list[_Target], int]:
    """Choose nodules at random, and return a segmenter's predictions of them as targets.

    Those with an empty predicted mask are left out; their number is returned too.
    """
    run = model.run
    predicted_by = _run_label(predictions.experiment, predictions.fold, predictions.seed)
    model_label = _run_label(run.experiment.name, run.fold, run.seed)
    if predicted_by != model_label:
        raise InputError(
            f"{predictions.path} belongs to {predicted_by}",
            f"predictions of {model_label}",
            "pass the model and predictions of the same run",
        )
    central_click = predictions.central[0]
    chosen_ids = _choose_nodules(predictions.sample_id, config)
    targets = []
    for sample_id in chosen_ids:
        box = predictions.read("inside_crop", sample_id, central_click).astype(int)
        start, stop = box.reshape(2, 3)  # each is (z, y, x)
        mask = predictions.masks(sample_id, central_click)[*map(slice, start, stop)]
        if mask.any():
            targets.append(_Target(sample_id, start, mask))
    return targets, len(chosen_ids) - len(targets)


def _positive_nodules(
    model: TrainedModel,
    task: AnyTask,
    samples: SampleSet,
    splits: pd.DataFrame,
    config: ExplanationConfig,
) -> tuple[list[_Target], int]:
    """Return targets for some held-out nodules that a classifier predicts as positive.

    Each crop is shifted from the centre at random. The number of the fold's nodules that are
    predicted as negative is returned too.
    """
    part = fold_name(model.run.fold)
    indices = task.select(samples, samples_of(samples, splits, [part]), part)
    predict, device = load_predictor_for(model, samples)
    store = StreamedStore(samples, indices, arrays=task.arrays, columns=task.columns, device=device)
    with torch.inference_mode():
        output_by_sample_id = task.outputs_to_explain(task.score(predict, store, model.calibration))

    crop_vox = np.array(model.settings.crop_vox)
    generator = np.random.default_rng(0)
    everywhere = np.ones(model.settings.task.input_vox(model.settings.crop_vox), bool)
    targets = []
    positives = [str(name) for name in samples.sample_id[indices] if name in output_by_sample_id]
    for sample_id in _choose_nodules(positives, config):
        central_start = (samples.size_vox[samples.index_of[sample_id]] - crop_vox) // 2
        # A crop moves by at most a fraction of its size, and never beyond the sample's cube.
        max_shift = np.clip(central_start, 0, crop_vox // _MAX_SHIFT_DIVISOR)
        start = central_start + generator.integers(-max_shift, max_shift + 1)
        targets.append(_Target(sample_id, start, everywhere, output_by_sample_id[sample_id]))
    return targets, len(indices) - len(output_by_sample_id)


def _choose_nodules(sample_ids: Sequence[str], config: ExplanationConfig) -> list[str]:
    """Return at most `config.num_samples` of the samples, chosen at random."""
    order = np.random.default_rng(0).permutation(len(sample_ids))
    return [sample_ids[index] for index in order[: config.num_samples]]


def _run_label(experiment: str, fold: int, seed: int) -> str:
    return f"{experiment}, fold {fold}, seed {seed}"


class _Explainer:
    """Explains the predictions of one model, nodule by nodule."""

    def __init__(
        self,
        model: TrainedModel,
        task: AnyTask,
        samples: SampleSet,
        config: ExplanationConfig,
        device: torch.device,
    ) -> None:
        self._model = model
        self._samples = samples
        self._config = config
        self._device = device
        # Whole crops, cut as the task cuts them to train.
        self._task = task.with_settings(training_crop_vox=None)
        self._network = model.load_network(device)
        # Random weights for the sanity check; their seed differs from that of the training.
        untrained = task.build_network(model.run.seed + 1, device.type)
        self._untrained = untrained.to(device).eval()

    def explain(self, target: _Target) -> _Explanation:
        """Return a prediction's heat maps, their sanity check, and a classifier's tests."""
        index = self._samples.index_of[target.sample_id]
        inputs = self._crop(index, target.start)
        network = self._network
        untrained = self._untrained
        # Only a classifier's target names an output. ClassMap lets it be explained as a segmenter.
        if target.output is not None:
            network = ClassMap(network, target.output)
            untrained = ClassMap(untrained, target.output)
        min_patch_vox = np.array(target.mask.shape) // _MAX_PATCHES_PER_SIDE
        check = check_sanity(
            network,
            untrained,
            inputs,
            target.mask,
            methods=self._config.methods,
            patch_vox=np.maximum(self._config.patch_vox, min_patch_vox).tolist(),
        )
        tests = []
        settings = self._model.settings
        # The tests take about a hundred passes: through all slices of a volume, that is too slow.
        is_slice_by_slice = settings.is_linear_probe and settings.network.dimensions == 3
        if target.output is not None and not is_slice_by_slice:
            tests = self._test_maps(network, inputs, check.trained, target)
        evidence = []
        if isinstance(self._task, ListsEvidence):
            evidence = self._task.list_evidence(self._model, self._network, inputs)

        sample_columns: Row = {
            **self._model.run.id_columns,
            "data_kind": self._samples.data_kind,
            "sample_id": target.sample_id,
        }
        patient_columns = sample_columns | {"patient_id": str(self._samples.patient_id[index])}
        return _Explanation(
            target.sample_id,
            trained=self._on_cube(check.trained, target.start),
            randomised=self._on_cube(check.randomised, target.start),
            sanity=[sample_columns | row for row in check.rows],
            tests=[patient_columns | row for row in tests],
            evidence=[patient_columns | row for row in evidence],
        )

    def _crop(self, index: int, start: IntArray) -> Tensor:
        """Return a sample's crop from the voxel `start` (z, y, x) on: (1, channel, z, y, x)."""
        task = self._task
        store = load_store(self._samples, [index], arrays=task.arrays, columns=task.columns)
        inputs: Tensor = task.make_batch(store, fixed_spec([0], [start.tolist()])).inputs
        return inputs.to(self._device)

    def _test_maps(
        self, network: nn.Module, inputs: Tensor, maps: HeatMaps, target: _Target
    ) -> list[Row]:
        """Return the rows of `measure_maps` for a crop's heat maps, against the readers' mask.

        `inputs` is the crop: (1, channel, z, y, x). If the network is given a mask, only
        `_TESTS_WITHOUT_MASK` are kept.
        """
        index = self._samples.index_of[target.sample_id]
        consensus = self._samples.consensus(index, self._model.run.consensus)[0]
        # Seen from the crop, the whole cube starts at minus the crop's start.
        in_crop = paste(consensus, -target.start, self._model.settings.crop_vox)
        in_input = resize_map(in_crop.astype(np.float32), target.mask.shape) > 0
        classifier = PooledLogit(network, target.mask)
        rows = measure_maps(classifier, inputs, maps, in_input, seed=0)
        is_mask_an_input = self._task.num_inputs() > self._task.num_image_channels()
        return [row for row in rows if not is_mask_an_input or row["test"] in _TESTS_WITHOUT_MASK]

    def _on_cube(self, maps: HeatMaps, start: IntArray) -> HeatMaps:
        """Return a crop's maps (z, y, x) at `start` in the whole cube, with zeros around them."""
        shape_vox = self._samples.shape_vox
        crop_vox = self._model.settings.crop_vox
        return {
            method: paste(resize_map(heat_map, crop_vox), start, shape_vox)
            for method, heat_map in maps.items()
        }


def _write_maps(
    path: Path,
    results: Sequence[_Explanation],
    model: TrainedModel,
    samples: SampleSet,
    config: ExplanationConfig,
) -> None:
    """Write all nodules' heat maps to one file, for the methods that the network supports."""
    run = model.run
    methods = []
    for method in config.methods:
        if all(method in result.trained for result in results):
            methods.append(method)
        else:
            LOG.info("%s: not supported by %s", METHOD_LABELS[method], run.experiment.name)

    def stack(maps_by_nodule: list[HeatMaps]) -> FloatArray:
        """Return the maps as one array: (nodule, method, z, y, x)."""
        nested = [[maps[method] for method in methods] for maps in maps_by_nodule]
        return np.reshape(nested, (len(results), len(methods), *samples.shape_vox))

    attributes = ExplanationAttributes(
        experiment=run.experiment.name,
        fold=run.fold,
        seed=run.seed,
        data_kind=samples.data_kind,
        methods=methods,
        made_by=current_provenance(),
    )
    with atomic_file(path) as temporary:
        write_explanations(
            temporary,
            attributes,
            sample_id=[result.sample_id for result in results],
            trained=stack([result.trained for result in results]),
            randomised=stack([result.randomised for result in results]),
        )


if __name__ == "__main__":
    run_step(explain_predictions)
