"""What a network sees besides the image: the crop's position in the chest, and clinical data.

Clinical data are channels with constant values. The first is a has-image flag: 1, unless the image
is left out. A number has two channels (whether it is known, and its z-score over the training
samples), a text has one for each value in the training samples. Zeros mean unknown or left out.
"""

from collections.abc import Mapping, Sequence
from pathlib import Path

import numpy as np
import pandas as pd
import torch
from torch import Tensor

from quorum.chest.positions import sample_positions
from quorum.config.training import TrainingConfig
from quorum.core.arrays import Array, FloatArray
from quorum.core.errors import InputError, check_name
from quorum.core.tables import read_table
from quorum.data.samples.shards import SampleSet
from quorum.learning.training.batches import BatchSpec
from quorum.learning.training.copies import to_device
from quorum.learning.training.run_spec import CategoricalColumn, ClinicalColumn, NumericColumn
from quorum.learning.training.store import Store
from quorum.names.spellings import spelled_as
from quorum.spreadsheets.cells import known_cells


def add_positions(samples: SampleSet, settings: TrainingConfig, slices: Path | None) -> None:
    """Add the column `position` to the samples, if the settings use it as an input.

    Args:
        samples: The samples; every store made of them afterwards has the column.
        settings: The experiment's settings.
        slices: Table `slices`, which says where each series begins and ends.

    Raises:
        InputError: If the table is needed but missing, or lacks a series.
    """
    if settings.inputs != "position":
        return
    if slices is None:
        raise InputError(
            "the network is to get each nodule's position in the chest as an input, but there is "
            "no table of slices to compute it from",
            "the file list_series/slices.parquet from the results folder",
            "pass that file as --slices",
        )
    samples.columns["position"] = sample_positions(
        samples.columns["center_lps_mm"],
        [str(uid) for uid in samples.columns["series_uid"]],
        slices=read_table(slices, "slices"),
        spacing_mm=samples.spacing_mm,
    )


def crop_positions(
    position: Tensor, shape_vox: Sequence[int], spec: BatchSpec, crop_vox: Sequence[int]
) -> Tensor:
    """Return each crop's position, mirrored if it is flipped: float32 (batch, 3).

    Args:
        position: The samples' rows of `sample_positions`, (batch, 2, 3).
        shape_vox: Size of the samples.
        spec: Where the crops begin.
        crop_vox: Size of the crops.
    """
    size_difference = torch.tensor(crop_vox, dtype=torch.float32) - torch.tensor(shape_vox)
    # From the sample's centre to the crop's.
    offset_vox = spec.start + size_difference / 2
    sample_center, change_per_voxel = position.unbind(1)
    crop_center = sample_center + offset_vox * change_per_voxel
    return torch.where(spec.is_flipped, -crop_center, crop_center)


def fit_clinical(
    samples: SampleSet, names: Sequence[str], indices: Sequence[int]
) -> dict[str, ClinicalColumn]:
    """Return how each named column becomes channels, fitted on the training samples `indices`.

    Raises:
        InputError: If a name isn't that of a column with one value per sample.
    """
    scalar_columns = sorted(name for name, column in samples.columns.items() if column.ndim == 1)
    encodings: dict[str, ClinicalColumn] = {}
    for name in names:
        check_name(
            name,
            scalar_columns,
            "column of single values",
            "list only columns of your data, such as [age, sex], in the setting "
            "train_model.clinical",
        )
        encodings[name] = _fit_column(samples.columns[name][list(indices)])
    return encodings


def add_clinical(samples: SampleSet, clinical: Mapping[str, ClinicalColumn]) -> None:
    """Add the column `clinical` (sample, channel) to the samples, if a run uses clinical data.

    Channel 0 is the has-image flag, which is 1. The channels of the encoded columns follow.
    """
    if clinical:
        samples.columns["clinical"] = encode_clinical(samples.columns, clinical)


def encode_clinical(
    columns: Mapping[str, Array], clinical: Mapping[str, ClinicalColumn]
) -> FloatArray:
    """Return the channels of `add_clinical` for columns (n,): float32 (n, channel)."""
    encoded = [_encode_column(columns[name], encoding) for name, encoding in clinical.items()]
    has_image = np.ones((len(encoded[0]), 1))
    return np.concatenate([has_image, *encoded], 1).astype(np.float32)


def clinical_widths(clinical: Mapping[str, ClinicalColumn]) -> dict[str, int]:
    """Return the number of channels of each clinical input, in the order of the channels.

    The first entry, `image`, is the has-image flag. The others are the columns.
    """
    return {"image": 1} | {name: encoding.num_channels for name, encoding in clinical.items()}


def append_channels(
    images: Tensor, store: Store, spec: BatchSpec, crop_vox: Sequence[int]
) -> Tensor:
    """Return crops (batch, channel, z, y, x) with constant channels added, if the store has any.

    These are the crop's position, then the sample's clinical data.
    """
    values = []
    if "position" in store.columns:
        position = store.columns["position"][spec.sample]
        values.append(crop_positions(position, store.shape_vox, spec, crop_vox))
    if "clinical" in store.columns:
        values.append(store.columns["clinical"][spec.sample])
    if not values:
        return images
    channels = to_device(torch.cat(values, 1), images.device)[..., None, None, None]
    return torch.cat([images, channels.expand(-1, -1, *images.shape[2:])], 1)


def _fit_column(values: Array) -> ClinicalColumn:
    """Return the categories of a column (n,) of text, or the mean and spread of its numbers."""
    is_numeric = values.dtype.kind in "biuf"  # bool, int, unsigned or float
    if not is_numeric:
        categories = set(known_cells(pd.Series(values)).dropna())
        return CategoricalColumn(values=tuple(sorted(categories)))
    numbers = values.astype(float)
    mean = float(np.nan_to_num(np.nanmean(numbers)))
    spread = float(np.nan_to_num(np.nanstd(numbers)))
    return NumericColumn(mean=mean, spread=spread or 1.0)


def _encode_column(values: Array, encoding: ClinicalColumn) -> Array:
    """Return a column (n,) as channels (n, channel): one-hot, or "is known" and the z-score."""
    if isinstance(encoding, CategoricalColumn):
        texts, indices = np.unique(values.astype(str), return_inverse=True)
        categories = np.array([spelled_as(text, encoding.values) for text in texts], str)
        one_hot: Array = categories[indices, None] == np.array(encoding.values, str)
        return one_hot
    z_scores = (values.astype(float) - encoding.mean) / encoding.spread
    return np.stack([np.isfinite(z_scores), np.nan_to_num(z_scores)], 1)
