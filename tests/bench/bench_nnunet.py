"""The CPU time in which our defaults reach nnU-Net's final Dice, over nnU-Net's CPU time.

    make env-nnunet
    python tests/bench/bench_nnunet.py

Both train with one thread on NODE21's cubes in QUORUM_REAL_DATA, and are scored on the same fold
against the readers' majority. Ours is the study `nodules`, with three seeds. Its recipe was checked
on folds 0 and 1, so the default is fold 2. Until our mean Dice reaches nnU-Net's, our steps are
doubled; so the ratio is an upper bound.

A time covers everything from the samples to the scored masks, and other programs may run meanwhile.
nnU-Net has a whole but short schedule, since its own would take weeks. It gets the volumes without
the padding of our cubes, and computes in float32; ours uses bfloat16 if the CPU has it.

On the cubes, nnU-Net needs about four hours. `--cut-outs` takes the small volumes of `lidc-vois`
instead, on which it gets much further in an hour. Their size hints at the answer, to both alike.
"""

import argparse
import os
import shutil
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import pandas as pd
import yaml

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "scripts"), str(ROOT / "tests/helpers")]

from workflow_copy import copy_project, failed_logs, snakemake  # noqa: E402

from quorum.core.tables import read_table  # noqa: E402
from quorum.core.yaml_files import Block, load_yaml, merge  # noqa: E402
from quorum.metrics.bootstrap import Bootstrap  # noqa: E402

SEEDS = (0, 1, 2)
NNUNET_BATCHES_PER_EPOCH = 100


class Result(NamedTuple):
    """A finished run."""

    dice: pd.Series
    """By patient_id and sample_id."""
    cpu_s: float


@dataclass(frozen=True)
class Contest:
    """A copy of the project, in which both train on one fold."""

    project: Path
    settings: Block
    fold: int

    def run(self, experiment: str, seed: int, changes: Block) -> Result:
        """Train and score an experiment, with changes to the study."""
        scores = f"results/score_segmentations/{experiment}/fold{self.fold}_seed{seed}.csv"
        started_s = children_cpu_s()
        self.build(scores, changes)
        cpu_s = children_cpu_s() - started_s

        rows = read_table(self.project / scores, "scores")
        rows = rows[(rows["subject"] == "model") & (rows["reference"] == "consensus")]
        dice = rows.set_index(["patient_id", "sample_id"])["dice"].astype(float)
        print(f"{experiment}, seed {seed}: Dice {dice.mean():.3f}, {cpu_s:.0f} CPU s", flush=True)
        return Result(dice, cpu_s)

    def build(self, target: str, changes: Block) -> None:
        """Have Snakemake make a file, on one core, with changes to the study."""
        (self.project / "study.yaml").write_text(yaml.safe_dump(merge(self.settings, changes)))
        flags = ("--configfile", "study.yaml", "--cores", "1")
        result = snakemake(self.project, *flags, "--", target, QUORUM_DEVICE="cpu")
        if result.returncode:
            sys.exit(result.stdout[-3000:] + failed_logs(self.project))

    def run_ours(self, num_steps: int) -> Result:
        """Return the mean of our network's runs over the seeds."""
        name = f"steps{num_steps}"
        (self.project / f"config/experiments/{name}.yaml").write_text(f"max_steps: {num_steps}")
        changes = {"experiments": [name], "seeds": list(SEEDS)}
        runs = [self.run(name, seed, changes) for seed in SEEDS]
        return Result(
            dice=sum(run.dice for run in runs) / len(runs),
            cpu_s=sum(run.cpu_s for run in runs) / len(runs),
        )

    def run_nnunet(self, num_epochs: int) -> Result:
        """Train and score nnU-Net."""
        budget = {
            "schedules": ["small"],
            "epochs": num_epochs,
            "iterations_per_epoch": NNUNET_BATCHES_PER_EPOCH,
        }
        return self.run("nnunet_small", 0, {"train_nnunet": budget})


def children_cpu_s() -> float:
    """Return the CPU time of all finished subprocesses, with theirs."""
    times = os.times()
    return times.children_user + times.children_system


def prepare(arguments: argparse.Namespace) -> Contest:
    """Return the contest in a new copy of the project, which uses nnU-Net's environment."""
    shutil.rmtree(arguments.folder / "bench_nnunet", ignore_errors=True)
    project = copy_project(arguments.folder / "bench_nnunet")
    (project / ".venv-nnunet").symlink_to(arguments.nnunet.absolute())
    data = Path(os.environ["QUORUM_REAL_DATA"])
    changes: Block = {
        "pathvars": {"results": "results"},
        "source": {"root": str(data / "node21")},
        "select_nodules": {"num_patients": arguments.patients},
        "plan_shards": {"num_shards": 2},
        "predict_samples": {"click_offsets_mm": [0]},
        "run_folds": [arguments.fold],
    }
    study = merge(load_yaml(ROOT / "config/studies/nodules.yaml"), changes)
    if arguments.cut_outs:
        study["source"] = {"kind": "idc", "root": str(data), "volumes": "lidc-vois/volumes.csv"}
        study["select_nodules"]["min_annotations"] = 3
    return Contest(project, study, arguments.fold)


def main() -> None:
    """Train nnU-Net, then ours until it is as good or takes as long, and print the ratio."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--fold", type=int, default=2)
    parser.add_argument("--cut-outs", action="store_true", help="instead of the cubes")
    parser.add_argument("--epochs", type=int, default=20, help="nnU-Net's")
    parser.add_argument("--steps", type=int, help="ours at first; by default, the study's")
    parser.add_argument(
        "--patients", type=int, help="for a short trial, at least 30; by default all"
    )
    parser.add_argument("--folder", type=Path, default=ROOT / "build", help="where to work")
    parser.add_argument("--nnunet", type=Path, default=ROOT / ".venv-nnunet")
    arguments = parser.parse_args()
    contest = prepare(arguments)
    contest.build("results/accept_samples/accepted.csv", {})
    nnunet = contest.run_nnunet(arguments.epochs)

    num_steps = arguments.steps or contest.settings["train_model"]["max_steps"]
    while True:
        ours = contest.run_ours(num_steps)
        differences = ours.dice - nnunet.dice
        lead = Bootstrap().mean(differences, differences.index.get_level_values("patient_id"))
        ratio = ours.cpu_s / nnunet.cpu_s
        print(
            f"nnU-Net's Dice is {'reached' if lead.value >= 0 else 'not reached'} in {ratio:.2f} "
            f"of its CPU time: {lead.value:+.3f} ({lead.low:+.3f} to {lead.high:+.3f}) "
            f"on {lead.num_samples} nodules"
        )
        if lead.value >= 0 or ratio >= 1:
            return
        num_steps *= 2


if __name__ == "__main__":
    main()
