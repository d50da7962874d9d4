"""The file of the rule extract_features: each sample's pooled features, by its id."""

from collections.abc import Mapping
from pathlib import Path

import numpy as np
import safetensors.numpy

from quorum.core.arrays import FloatArray
from quorum.core.errors import reading
from quorum.core.files import atomic_file
from quorum.data.samples.shards import SampleSet

FEATURES = "pooled_features"
"""The samples' column that holds them: float32 (n, feature, 1, 1, 1)."""


def write_features(features: Mapping[str, FloatArray], path: Path) -> None:
    """Write features by sample id, as safetensors."""
    with atomic_file(path) as temporary:
        temporary.write_bytes(safetensors.numpy.save(dict(features)))


def add_features(samples: SampleSet, path: Path | None) -> None:
    """Add the column `FEATURES` to the samples, if a file is given.

    Raises:
        InputError: If the file is damaged, or lacks a sample.
    """
    if path is None:
        return
    errors = (OSError, KeyError, ValueError, safetensors.SafetensorError)
    with (
        reading(
            path,
            "a file with the features that a pretrained network computed for every image",
            "compute them again, by running Snakemake with --forcerun extract_features",
            errors,
        ),
        safetensors.safe_open(path, "numpy") as file,
    ):
        row_type = np.dtype((np.float32, file.get_tensor(samples.sample_id[0]).shape))
        rows = map(file.get_tensor, samples.sample_id)
        samples.columns[FEATURES] = np.fromiter(rows, row_type, len(samples))
