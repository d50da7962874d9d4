"""Search BiX-Net's skip connections on the training folds, and write them as an experiment.

Writes
    --out-architecture  YAML of an experiment; copy it to config/experiments to train it
Method
    A supernet contains all candidates: each decoder level takes features from any encoder level,
    and in the next iteration each encoder level from any decoder level. First, its weights and a
    relaxed selection (Gumbel softmax) are learned together, and each node keeps its two best
    inputs. Then training continues on random subsets, and an evolutionary search scores subsets by
    Dice on validation nodules with the shared weights. Among those within 0.002 of the best, the
    one with the fewest skips wins. The held-out fold and the test set are never used.
Source
    Wang 2021, BiX-NAS (arXiv 2106.14033), scaled down to a CPU.
"""

import numpy as np
import torch
import yaml

from quorum.cohort.split import run_parts, samples_of
from quorum.core.command import make_parser, run_command
from quorum.core.errors import InputError
from quorum.core.files import write_text
from quorum.core.logs import LOG, log_counts
from quorum.samples.shards import open_shards
from quorum.tasks import make_task, read_plan
from quorum.tasks.segmentation.skip_search import search
from quorum.training.crops import check_size
from quorum.training.store import load_store

HEAD = """\
# BiX-Net with skip connections found by a search on {data} (Wang 2021, BiX-NAS).
# Made by search_skips: {train} nodules for training, {validation} for validation (fold {fold} of
# {num_folds} never used), {steps} steps of {batch} crops per phase, population {population},
# {generations} generations, seed {seed}; validation Dice {dice:.3f} with the shared weights.
"""
SCORED = 2  # distinguishes the draw of validation nodules from the search's own, which is 1
DATA = {"scan": "real scans", "cut_out": "real nodules", "phantom": "phantom nodules"}


def drawn(nodules: list, count: int, *, seed: int) -> list:
    """Return at most `count` of the nodules, drawn without replacement."""
    chance = np.random.default_rng([seed, SCORED])
    return sorted(chance.choice(nodules, min(count, len(nodules)), replace=False).tolist())


def main(argv=None):
    """Run the search and write the architecture."""
    files = {"reads": "plan splits shards+", "writes": "tried=tried_skips"}
    flags = "fold num-folds steps population generations num-scored seed threads=1"
    args = make_parser(__doc__, flags, outputs="architecture", **files).parse_args(argv)
    torch.set_num_threads(args.threads)
    plan = read_plan(args.plan)
    settings = plan["settings"]
    if settings["network"]["name"] != "bixnas":
        raise InputError(
            f"the plan {plan['name']} has the network {settings['network']['name']}",
            "a plan whose network is bixnas",
            "pass the plan of the experiment bixnas",
        )
    cubes, splits = open_shards(args.shards), args.read()
    check_size(settings, cubes.shape_vox)
    parts = run_parts(args.fold, args.num_folds)
    arrays = make_task(plan).ARRAYS
    train = load_store(cubes, samples_of(cubes, splits, parts["train"]), arrays=arrays)
    scored = drawn(samples_of(cubes, splits, parts["validate"]), args.num_scored, seed=args.seed)
    validation = load_store(cubes, scored, arrays=arrays)
    evolution = {"population": args.population, "generations": args.generations}
    chosen, dice, rows = search(
        plan, (train, validation), steps=args.steps, seed=args.seed, evolution=evolution
    )
    network = {"name": "bixnas", "channels": settings["network"]["channels"], **chosen}
    sizes = {"train": len(train), "validation": len(validation), "batch": settings["batch_size"]}
    head = HEAD.format(data=DATA[cubes.data_kind], dice=dice, **sizes, **vars(args))
    text = yaml.safe_dump({"network": network}, sort_keys=False, default_flow_style=None)
    write_text(args.out_architecture, head + text)
    args.write(__file__, tried=[row | {"data_kind": cubes.data_kind} for row in rows])
    LOG.info("chosen: %s", chosen)
    log_counts("architectures", came_in=len(rows), went_out=len(rows))


if __name__ == "__main__":
    run_command(main)
