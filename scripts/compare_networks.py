"""List every available network with its source, parameters and multiply-adds.

Reads
    --settings     JSON: the block train_model, which all experiments start from
    --experiments  the files of config/experiments
Method
    Each network is built on torch's meta device and run on one crop of the experiment's crop_vox,
    which computes only shapes. torch counts the operations of convolutions and matrix products; a
    multiply-add is two of them. As usual, normalisation, activation and interpolation don't count.
    A probabilistic network's posterior counts as parameters but isn't used for inference.
Source
    torch.utils.flop_counter.FlopCounterMode.
"""

import json
from pathlib import Path

import torch
from torch.utils.flop_counter import FlopCounterMode

from quorum.core.command import make_parser, run_command
from quorum.core.config import experiment_settings
from quorum.core.logs import log_counts, progress
from quorum.core.plugs import NETWORKS
from quorum.core.sweeps import sweep_points
from quorum.core.yaml_files import load_yaml
from quorum.networks import build_network, count_inputs
from quorum.tasks import make_plan
from quorum.tasks.segmentation.targets import num_heads
from quorum.training.auto_settings import AUTO
from quorum.training.crops import training_crop


def count_network(settings: dict) -> dict:
    """Return a network's learned parameters and 10^9 multiply-adds for one crop of crop_vox."""
    num_inputs = count_inputs(settings["inputs"])
    network = build_network(settings["network"], num_inputs, num_heads(settings["target"]))
    crop = torch.empty(1, num_inputs, *settings["crop_vox"], device="meta")
    with FlopCounterMode(display=False) as counter:
        network.to("meta").eval()(crop)
    return {
        "num_parameters": sum(p.numel() for p in network.parameters() if p.requires_grad),
        "multiply_adds_g": counter.get_total_flops() / 2 / 1e9,
    }


def describe_experiment(name: str, settings: dict) -> dict:
    """Return one experiment's row."""
    # What would be chosen from the samples has its default here.
    network = {key: value for key, value in settings["network"].items() if value != AUTO}
    plan = make_plan(name, {**settings, "network": network}, "majority")["settings"]
    return {
        "experiment": name,
        "network": plan["network"]["name"],
        "source": NETWORKS.constants(plan["network"]["name"])["SOURCE"],
        **count_network(plan),
        "crop_vox": " ".join(map(str, plan["crop_vox"])),
        "training_crop_vox": " ".join(map(str, training_crop(plan))),
        "inputs": plan["inputs"],
        "target": plan["target"],
    }


def main(argv=None):
    """Count every network and write the table."""
    args = make_parser(__doc__, "settings experiments+", writes="networks").parse_args(argv)
    config = {"train_model": json.loads(args.settings)}
    files = {Path(path).stem: load_yaml(path) or {} for path in sorted(args.experiments)}
    names = [name for stem, content in files.items() for name in sweep_points(stem, content)]
    catalogue = {name: experiment_settings(config, name) for name in names}
    networks = {name: s for name, s in catalogue.items() if s["method"] == "network"}
    rows = [describe_experiment(n, s) for n, s in progress(list(networks.items()), "networks")]
    args.write(__file__, networks=rows)
    others = {"no network": len(catalogue) - len(networks)}
    log_counts("experiments", came_in=len(catalogue), dropped=others, went_out=len(rows))


if __name__ == "__main__":
    run_command(main)
