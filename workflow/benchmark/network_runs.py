"""The runs of networks.yaml."""

from pathlib import Path
from typing import Any, NamedTuple

import yaml

_CONTENT = yaml.safe_load(Path(__file__).with_name("networks.yaml").read_text(encoding="utf-8"))

NETWORK_SETS: dict[str, dict[str, Any]] = _CONTENT["sets"]
"""Each set's title, measure and sources."""


class NetworkRun(NamedTuple):
    """One experiment on one set."""

    data_set: str
    settings: dict[str, Any] | None
    """The content of the experiment's file; None for a bundled experiment."""


def _read_runs(group: str) -> dict[str, NetworkRun]:
    return {
        name: NetworkRun(data_set, settings)
        for data_set, experiments in _CONTENT[group].items()
        for name, settings in experiments.items()
    }


FIRST_RUNS = _read_runs("first_runs")
PAIRED_RUNS = _read_runs("pairs")
SITE_RUNS = _read_runs("sites")
PRIVATE_RUNS = _read_runs("privacy")
RESTORATION_RUNS = _read_runs("restoration")
CLINICAL_RUNS = _read_runs("clinical")
NETWORK_RUNS = (
    FIRST_RUNS | PAIRED_RUNS | SITE_RUNS | PRIVATE_RUNS | RESTORATION_RUNS | CLINICAL_RUNS
)
NODULE_RUNS = [name for name, run in NETWORK_RUNS.items() if run.data_set == "nodules"]
"""These run in the study `nodules`, and must be bundled experiments."""
CLINICAL_ALONE = "clinical_alone"
"""The run that sees no image."""
FOLDER_RUNS = [name for name in NETWORK_RUNS if name not in (*NODULE_RUNS, CLINICAL_ALONE)]
"""These train on a folder that lay_out.py makes."""
