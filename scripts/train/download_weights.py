r"""Download and check the weights that an experiment starts from.

Example:
    python scripts/train/download_weights.py \
        --weights timm/resnet18.a1_in1k \
        --sha256 80c49dee3da4822c009c5a7fe591e9223c5a2cfcf95a4067ca4dfb5a7b89c612 \
        --out-weights out/resnet18.weights
"""

import re
from pathlib import Path

from quorum.core.command_line import run_step

from quorum.config.experiment import Experiment
from quorum.config.start_from import PretrainedConfig
from quorum.core.files import sha256_file, write_text
from quorum.core.logs import LOG
from quorum.core.provenance import step
from quorum.data.download.weights import fetch_from_hub, fetch_weights

_ENDS_IN_COMMIT = re.compile("@[0-9a-f]{40}$")


@step
def download_weights(
    *,
    experiment: Path | None = None,
    weights: str | None = None,
    sha256: str | None = None,
    out_weights: Path,
) -> None:
    """Download and check the weights that an experiment starts from.

    It is a job of its own, since a cluster's compute nodes are often offline.

    Args:
        experiment: The file of plan_experiment, if the planner has chosen the weights.
        weights: Otherwise, a name on the Hugging Face hub, such as `timm/resnet18.a1_in1k`, several
            of them joined by ` + `, or a URL.
        sha256: The file's SHA-256. Without one, only a safetensors file is accepted.
        out_weights: The file to write, as it is published; empty if the plan starts from scratch.

    Raises:
        InputError: If the transfer fails, or the file is damaged, too large or has another digest.
    """
    start = PretrainedConfig(weights=weights, sha256=sha256)
    if experiment:
        start = Experiment.read(experiment).settings.start_from
    if start.weights is None:
        write_text(out_weights, "")
        return

    if start.hub_names:
        fetch_from_hub(start.hub_names, start.sha256, out_weights)
    else:
        fetch_weights(start.weights, start.sha256, out_weights)
    are_commits = start.hub_names and all(map(_ENDS_IN_COMMIT.search, start.hub_names))
    if start.sha256 is None and not are_commits:
        LOG.warning(
            "warning: the pretrained weights at %s can be changed by their publisher; to make "
            "sure that you always get the same ones, add their checksum to your training "
            "settings, as start_from.sha256: %s",
            start.weights,
            sha256_file(out_weights),
        )


if __name__ == "__main__":
    run_step(download_weights)
