r"""Compute heat maps for a few held-out nodules, with a sanity check on random weights.

Example:
    python scripts/evaluate/explain_predictions.py \
        --experiment results/plan_experiment/unet.yaml \
        --model results/train_model/unet/fold0_seed0/model.pt \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --consensus-files results/build_consensus/*.h5 \
        --out-maps out/maps.h5 \
        --out-sanity out/sanity.csv \
        --out-tests out/tests.csv \
        --out-evidence out/evidence.csv
"""

from collections.abc import Sequence
from pathlib import Path

from quorum.core.command_line import run_step

import torch

from quorum.config.evaluation import ExplanationConfig
from quorum.config.experiment import Experiment
from quorum.core.errors import InputError
from quorum.core.logs import log_counts, progress
from quorum.core.provenance import step
from quorum.core.tables import read_table, write_table
from quorum.data.samples.shards import open_shards
from quorum.data.splits.split import fold_name, samples_of
from quorum.learning.networks.dinov2_probe import has_lesion_map
from quorum.learning.tasks.classification.feature_files import add_features_for
from quorum.learning.training.added_inputs import add_clinical, add_positions
from quorum.learning.training.devices import choose_device
from quorum.learning.training.model_files import load_models
from quorum.results.prediction.explaining import Explainer, write_maps
from quorum.results.prediction.explanation_targets import (
    positive_nodules,
    segmented_nodules,
)
from quorum.results.prediction.explanations.heat_maps import (
    ListsEvidence,
)
from quorum.results.prediction.prediction_files import Predictions


@step
def explain_predictions(
    *,
    experiment: Path,
    model: Path,
    predictions: Path | None = None,
    splits: Path,
    shards: list[Path],
    consensus_files: Sequence[Path] = (),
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
        consensus_files: Their consensus, from build_consensus.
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
    samples = open_shards(shards, consensus_files)
    (trained,) = load_models([model], planned, samples.data_kind, planned.settings.task.name)
    if trained.is_baseline:
        what = (
            f"heat maps were requested for {planned.name}, which is a simple baseline method, not "
            "a network"
        )
        raise InputError(
            what,
            "a trained neural network, since a heat map shows where a network looks",
            "pass the files of a network, such as unet, as --model and --experiment",
        )
    add_positions(samples, trained.settings, slices)
    add_clinical(samples, trained.run.clinical)

    if samples.is_whole and not trained.settings.network.has_heat_maps:
        config = config.replace(methods=[])
    elif has_lesion_map(trained.settings.network):
        # The last layer's map would explain only a part of its logit, and misses the lesions.
        methods = ["intrinsic" if name in ("cam", "grad_cam") else name for name in config.methods]
        config = config.replace(methods=list(dict.fromkeys(methods)))
    elif trained.settings.is_linear_probe and "cam" in config.methods:
        # Only its last layer has gradients, where Grad-CAM would repeat CAM.
        config = config.replace(methods=[name for name in config.methods if name != "grad_cam"])

    task = trained.create_task()

    # Choose what to explain. A segmenter's predictions come from its file; a classifier is run.
    if predictions:
        targets, num_left_out = segmented_nodules(Predictions(predictions), trained, config)
    else:
        parts = read_table(splits, "splits")
        if features:
            held_out = samples_of(samples, parts, [fold_name(trained.run.fold)])
            add_features_for(trained.load_network(), samples, held_out, features)
        targets, num_left_out = positive_nodules(trained, task, samples, parts, config)

    # Compute each one's maps, repeat them with random weights, and test a classifier's.
    explainer = Explainer(trained, task, samples, config, choose_device())
    results = [explainer.explain(target) for target in progress(targets, "samples")]

    write_maps(out_maps, results, trained, samples, config)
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


if __name__ == "__main__":
    run_step(explain_predictions)
