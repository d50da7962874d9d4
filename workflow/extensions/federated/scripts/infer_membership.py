r"""Try to tell from a segmentation network which patients it was trained on.

Example:
    PYTHONPATH=workflow/extensions/federated \
    python workflow/extensions/federated/scripts/infer_membership.py \
        --experiment results/plan_experiment/unet.yaml \
        --models results/train_model/unet/fold0_seed0/model.pt \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --consensus-files results/build_consensus/*.h5 \
        --out-membership out/membership.csv
"""

from collections.abc import Sequence
from pathlib import Path

from quorum.core.command_line import run_step

import numpy as np
import pandas as pd
import torch

from quorum.config.evaluation import BootstrapConfig
from quorum.config.experiment import Experiment
from quorum.core.arrays import FloatArray
from quorum.core.logs import log_counts, progress
from quorum.core.provenance import step
from quorum.core.tables import Row, read_table, write_table
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.splits.split import run_samples, with_values
from quorum.learning.tasks.segmentation.loss import output_levels
from quorum.learning.training.added_inputs import add_positions
from quorum.learning.training.batches import fixed_spec
from quorum.learning.training.model_files import TrainedModel, load_models
from quorum.learning.training.store import load_store
from quorum.learning.training.task import AnyTask
from quorum.metrics.bootstrap import Bootstrap
from quorum.metrics.intervals import estimate_auc
from quorum.results.prediction.loading import load_predictor_for
from quorum_federated.strategies.private import epsilon_of


@step
def infer_membership(
    *,
    experiment: Path,
    models: list[Path],
    splits: Path,
    shards: list[Path],
    consensus_files: Sequence[Path] = (),
    slices: Path | None = None,
    out_membership: Path,
    config: BootstrapConfig,
    threads: int = 1,
) -> None:
    """Try to tell from a segmentation network which patients it was trained on.

    Networks know their training samples better than others. The attack sorts all samples by the
    model's loss on them, and counts how often a training sample comes before one of the held-out
    fold: 0.5 is chance, 1 a perfect attack. The 95 % intervals are bootstrapped over patients.

    Source: Yeom 2018, Privacy risk in machine learning (arXiv 1709.01604).

    Args:
        experiment: The file of plan_experiment.
        models: Its runs.
        splits: Table `splits`.
        shards: The samples.
        consensus_files: Their consensus, from build_consensus.
        slices: Table `slices`; only needed if the position is an input.
        out_membership: Table `membership` to write, one row per run.
        config: The bootstrap.
        threads: Number of threads.

    Raises:
        InputError: If a model isn't a run of the experiment on this kind of samples.
    """
    torch.set_num_threads(threads)
    planned = Experiment.read(experiment)
    samples = open_shards(shards, consensus_files)
    add_positions(samples, planned.settings, slices)
    trained = load_models(models, planned, samples.data_kind, task="segmentation")
    split_table = read_table(splits, "splits")
    bootstrap = Bootstrap(config.bootstrap_resamples)
    with torch.inference_mode():
        rows = [
            _attack(model, samples, split_table, bootstrap) for model in progress(trained, "models")
        ]
    write_table(rows, out_membership, "membership")
    log_counts("models", came_in=len(models), went_out=len(rows))


def _attack(
    model: TrainedModel, samples: SampleSet, splits: pd.DataFrame, bootstrap: Bootstrap
) -> Row:
    """Return a run's row of the table `membership`.

    Its value is the AUROC with which a low loss tells training samples from held-out ones.
    """
    run = model.run
    task = model.create_task()
    parts = run_samples(
        samples,
        splits,
        run.settings,
        fold=run.fold,
        num_folds=run.num_folds,
        seed=run.seed,
        select=task.select,
    )
    # Non-members come from the members' sites, or the attack could tell scanners apart instead.
    non_members = with_values(samples, parts.score, run.settings.training_samples)
    indices = parts.train + non_members
    is_member = np.arange(len(indices)) < len(parts.train)

    losses = _central_losses(model, task, samples, indices)
    patients = [str(samples.patient_id[index]) for index in indices]
    auc = estimate_auc(-losses, is_member, patients, bootstrap)
    return {
        "experiment": run.experiment.name,
        "fold": run.fold,
        "seed": run.seed,
        "data_kind": run.data_kind,
        "epsilon": epsilon_of(run.settings),
        "num_known": len(parts.train),
        "num_others": len(non_members),
        **auc.as_row(),
    }


def _central_losses(
    model: TrainedModel, task: AnyTask, samples: SampleSet, indices: Sequence[int]
) -> FloatArray:
    """Return the model's loss on the training crop in the middle of each sample."""
    settings = model.settings
    predict, device = load_predictor_for(model, samples)
    losses = []
    for index in indices:
        store = load_store(
            samples, [index], arrays=task.arrays, columns=task.columns, device=device
        )
        start = (samples.size_vox[index] - settings.train_crop_vox) // 2
        batch = task.make_batch(store, fixed_spec([0], start))  # row 0, the store's only sample
        loss = batch.loss(settings.losses, output_levels(predict(batch.inputs)), progress=1)
        losses.append(float(loss.total))
    return np.array(losses)


if __name__ == "__main__":
    run_step(infer_membership)
