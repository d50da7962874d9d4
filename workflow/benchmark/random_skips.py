"""Architectures of BiX-Net to compare with the one that `search_skips` has chosen."""

from pathlib import Path

import numpy as np
import yaml

from quorum.core.extensions import find_extensions
from quorum.core.files import write_text

NUM_RANDOM = 3
# The search keeps as many.
MAX_INPUTS = 3


def write_compared_skips(study: Path) -> None:
    """Write the experiment `searched_skips`, and random ones with as many skips.

    The first gets a seed for each of the others, so that both sides have as many trainings.
    """
    searched = study / "results/studies/skips/search_skips/fold0_seed0.yaml"
    network = yaml.safe_load(searched.read_text(encoding="utf-8"))["network"]
    experiments = {"searched_skips": {"network": network, "seeds": list(range(NUM_RANDOM))}}
    for seed in range(NUM_RANDOM):
        skips = _draw_skips(len(network["skips"]), np.random.default_rng(seed))
        experiments[f"random_skips{seed}"] = {
            "network": network | {"skips": skips},
            "seeds": [seed],
        }
    for name, settings in experiments.items():
        write_text(study / f"config/experiments/{name}.yaml", yaml.safe_dump(settings))


def _draw_skips(count: int, random: np.random.Generator) -> list[list[str]]:
    """Give each block random inputs, until `count` of these skips lead to the head."""
    for extension in find_extensions():
        extension.make_importable()
    from quorum_architecture_search.networks.bixnas.skips import BLOCKS, Skip, live_skips

    while True:
        share = random.random()
        skips = set()
        for block in BLOCKS:
            sources = random.permutation(block.possible_sources())
            num_inputs = 1 + random.binomial(MAX_INPUTS - 1, share)
            skips |= {Skip(str(source), block.name) for source in sources[:num_inputs]}
        if len(live := live_skips(skips)) == count:
            return [list(skip) for skip in live]
