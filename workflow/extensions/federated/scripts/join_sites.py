r"""Train as one site of a federated training that serve_sites leads. No image leaves the site.

Example:
    .venv-federated/bin/python workflow/extensions/federated/scripts/join_sites.py \
        --experiment results/plan_experiment/sites_federated.yaml \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --consensus-files results/build_consensus/*.h5 \
        --fold 0 \
        --num-folds 5 \
        --seed 0 \
        --server 127.0.0.1:8765 \
        --sites north.pem=66 \
        --certificate north.pem \
        --server-certificate server.pem \
        --out-model out/model.pt \
        --out-history out/history.csv \
        --out-record out/record.json
"""

import time
from collections.abc import Sequence
from pathlib import Path

from quorum.core.command_line import run_step

import torch

from quorum.config.experiment import Experiment
from quorum.core.errors import check_name
from quorum.core.provenance import step
from quorum.core.tables import read_table
from quorum.data.samples.shards import open_shards
from quorum.learning.training.determinism import set_determinism
from quorum.learning.training.fit import TrainingResult, must_stream, open_stores
from quorum.learning.training.hardware import Hardware
from quorum.learning.training.processes import ProcessGroup, launch, preempted_by_sigterm
from quorum.learning.training.runs import prepare_run, write_run
from quorum.learning.training.saved_models import RunFiles
from quorum.learning.training.store import Stores
from quorum.learning.training.task import AnyTask
from quorum.learning.training.transfer import with_start_file
from quorum_federated.site_list import parse_sites
from quorum_federated.sites import SiteTrainer, site_task
from quorum_federated.strategies.federated import FederatedConfig


@step
def join_sites(
    *,
    experiment: Path,
    splits: Path,
    shards: list[Path],
    consensus_files: Sequence[Path] = (),
    slices: Path | None = None,
    start: Path | None = None,
    out_model: Path,
    out_history: Path,
    out_record: Path,
    fold: int,
    num_folds: int,
    seed: int,
    server: str,
    sites: list[str],
    certificate: Path,
    server_certificate: Path,
    hardware: Hardware = Hardware(),  # noqa: B008 (it is frozen)
) -> None:
    """Train as one site of a federated training that serve_sites leads. No image leaves the site.

    It runs on Flower, in the environment of `make env-federated`.

    Args:
        experiment: The file of plan_experiment; all sites have the same.
        splits: Table `splits` of this site.
        shards: This site's samples.
        consensus_files: Their consensus, from build_consensus.
        slices: Table `slices`; only needed if the position is an input.
        start: The file of download_weights, if the experiment starts from published weights.
        out_model: `model.pt` to write: the global weights, calibrated here.
        out_history: Table `history` to write.
        out_record: `record.json` to write.
        fold: The held-out fold, from 0.
        num_folds: Number of folds in `splits`.
        seed: Seed of the weights and batches; all sites have the same.
        server: `host:port` of serve_sites.
        sites: The agreed `--sites` of serve_sites, such as `north.pem=120 south.pem=80`. They
            weight the sites. The other sites' certificates aren't needed.
        certificate: This site's certificate (name.pem), with its key beside it (name.key).
        server_certificate: The server's certificate.
        hardware: What the job may use.

    Raises:
        InputError: If the server can't be joined, or ends the training.
    """
    started_s = time.monotonic()
    counts = {name: site.num_samples for name, site in parse_sites(sites).items()}
    check_name(certificate.stem, counts, "site", "add this site's certificate to --sites")
    with preempted_by_sigterm():
        torch.set_num_threads(hardware.threads)
        planned = _for_one_site(Experiment.read(experiment))
        FederatedConfig.of(planned.settings).check(planned.settings)
        task, data = prepare_run(
            with_start_file(planned, start),
            open_shards(shards, consensus_files),
            read_table(splits, "splits"),
            fold=fold,
            num_folds=num_folds,
            seed=seed,
            slices=slices,
        )
        set_determinism(task.settings)
        group = launch()
        is_streamed = must_stream(task, data, hardware, group.device.type)
        stores = open_stores(task, data, is_streamed=is_streamed, workers=hardware.threads)

        result = _train_as_site(
            task, stores, group, counts, server, certificate, server_certificate
        )
        write_run(
            result,
            data,
            experiment=planned,
            duration_s=time.monotonic() - started_s,
            outputs=RunFiles(out_model, out_history, out_record, tensorboard=None),
        )


def _for_one_site(experiment: Experiment) -> Experiment:
    """Return the experiment without its filter of training samples by `site`.

    All samples on this machine count as one site, whatever their column `site` says.
    """
    filters = dict(experiment.settings.training_samples)
    filters.pop("site", None)
    return experiment.replace(settings=experiment.settings.replace(training_samples=filters))


def _train_as_site(
    task: AnyTask,
    stores: Stores,
    group: ProcessGroup,
    counts: dict[str, int],
    server: str,
    certificate: Path,
    server_certificate: Path,
) -> TrainingResult:
    """Join the server, train in all its rounds, and return the global weights, calibrated here."""
    # Imported here, so that --help works without Flower.
    from quorum_federated.flower.client import take_part
    from quorum_federated.flower.messages import Assignment, Greeting
    from quorum_federated.flower.supernode import SuperNode

    agreed = Assignment(site=certificate.stem, counts=counts)

    def start_training() -> SiteTrainer:
        return SiteTrainer(site_task(task, agreed.site, counts), stores, group)

    greeting = Greeting(
        num_samples=len(stores.train), seed=task.run.seed, settings=task.settings.to_dict()
    )
    num_rounds = FederatedConfig.of(task.settings).rounds
    with SuperNode(server, certificate, server_certificate) as node:
        trainer, final_weights = take_part(node, agreed, greeting, num_rounds, start_training)
    return trainer.finish(final_weights)


if __name__ == "__main__":
    run_step(join_sites)
