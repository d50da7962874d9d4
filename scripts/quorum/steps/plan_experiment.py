"""The step of the rule plan_experiment."""

from pathlib import Path
from typing import Annotated

import yaml

from quorum.config.experiment import Experiment
from quorum.core.command_line import json_flag
from quorum.core.files import write_text
from quorum.core.provenance import step
from quorum.core.tables import read_table
from quorum.training.auto_settings import SampleStatistics
from quorum.training.experiments import complete_experiment


def _parse_experiment(content: object) -> Experiment:
    return Experiment.parse(content, origin="the experiment")


@step
def plan_experiment(
    *,
    experiment: Annotated[Experiment, json_flag(_parse_experiment)],
    grid: Path | None = None,
    out_experiment: Path,
) -> None:
    """Write an experiment's full settings, checked before any training.

    Settings that are `auto` are chosen from the samples: a crop with equal sides in mm, no pooling
    across thick slices, a batch size for a CPU, and the intensity range inside the masks.

    Source: settings written as data before training, as in nnU-Net (Isensee 2021,
    10.1038/s41592-020-01008-z).

    Args:
        experiment: Its name, consensus, settings and changes.
        grid: Table `grid`; only needed if a setting is `auto`.
        out_experiment: YAML file to write, with every default filled in.

    Raises:
        InputError: If the settings contradict each other, such as a crop that the network can't
            halve often enough.
    """
    samples = SampleStatistics.from_table(read_table(grid, "grid")) if grid else None
    complete = complete_experiment(experiment, samples)
    write_text(out_experiment, yaml.safe_dump(complete.to_dict(), sort_keys=True))
