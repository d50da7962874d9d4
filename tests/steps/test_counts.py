"""No count is special: each goes from a folder through a shard and a training step to a result."""

import numpy as np
import pytest
import tifffile
from few_cases import study_of, train_on_all
from labelled_folders import save

from quorum.cases.case import MaskSource
from quorum.cases.label_files import read_labels
from quorum.core.errors import Dropped, InputError
from quorum.data.samples.shards import open_shards
from quorum.results.new_images.predictors import load_predictor

COUNTS = (*range(1, 10), 16, 17)
SHAPE = (4, 20, 24)
NETWORK = {"name": "strided_unet", "channels": [4, 8], "strides": [2]}
ONE_STEP = {"max_steps": 1, "batch_size": 2, "schedule": {"warmup_steps": 0}}


def image_of(case: int, num_channels: int = 1) -> np.ndarray:
    """Return noise (channel, z, y, x), which no two cases or channels share."""
    return np.random.default_rng(case).integers(0, 256, (num_channels, *SHAPE), np.uint8)


def row(number: int) -> np.ndarray:
    """Return a mask that overlaps with none of another number."""
    mask = np.zeros(SHAPE, bool)
    mask[1:3, number + 1, 2:20] = True
    return mask


def train(tmp_path, **training):
    """Train on the folder `data`; return its samples, and the result for its first image."""
    train_on_all(study_of(tmp_path / "data", train_model=ONE_STEP | training), tmp_path / "results")
    predictor = load_predictor(tmp_path / "results/train_model/unet")
    result = predictor.predict(next(tmp_path.glob("data/**/c0.nii.gz")))
    assert np.isfinite(result.probabilities).all()
    return open_shards(tmp_path / "results/shard00.h5"), result


def train_segmenter(tmp_path, masks: dict[str, np.ndarray], num_channels: int = 1):
    """Like `train`, for two cases that have the same mask of each reader."""
    lines = [",".join(["image", *(f"mask_{reader}" for reader in masks)])]
    for case in range(2):
        paths = [f"c{case}.nii.gz", *(f"c{case}_{reader}.nii.gz" for reader in masks)]
        for path, array in zip(paths, [image_of(case, num_channels), *masks.values()], strict=True):
            save(tmp_path / "data" / path, array)
        lines.append(",".join(paths))
    (tmp_path / "data/images.csv").write_text("\n".join(lines))
    return train(tmp_path, network=NETWORK)


@pytest.mark.parametrize(("count", "num_channels"), list(zip(COUNTS, COUNTS[::-1], strict=True)))
def test_any_number_of_structures_and_of_channels(tmp_path, count, num_channels):
    masks = np.array([row(number) for number in range(count)])
    labels = np.tensordot(np.arange(count) + 1, masks, 1).astype(np.uint8)
    samples, result = train_segmenter(tmp_path, {"ann": labels}, num_channels)
    assert np.array_equal(samples.image(0), image_of(0, num_channels))
    assert np.array_equal(samples.readers(0), masks)
    assert result.probabilities.shape == (count, *SHAPE)


@pytest.mark.parametrize("count", COUNTS)
def test_any_number_of_readers(tmp_path, count):
    widening = np.logical_or.accumulate([row(number) for number in range(count)])
    masks = {f"r{number:02d}": mask for number, mask in enumerate(widening)}
    samples, result = train_segmenter(tmp_path, masks)
    assert samples.num_readers.tolist() == [count, count]
    for number, mask in enumerate(masks.values()):
        assert np.array_equal(samples.readers(0)[0] >> number & 1, mask)
    assert result.probabilities.shape == (1, *SHAPE)


@pytest.mark.parametrize("count", COUNTS)
def test_any_number_of_classes(tmp_path, count):
    names = list("abcdefghijklmnopq"[:count])
    for case, name in enumerate(names):
        save(tmp_path / f"data/{name}/c{case}.nii.gz", image_of(case))
    (tmp_path / "data/quorum.yaml").write_text("images: '{class}/{case}.nii.gz'")
    training = {
        "task": {"name": "classification", "label": "class"},
        "network": {"name": "class_map"},
    }
    if count == 1:
        with pytest.raises(InputError, match="class"):
            train(tmp_path, **training)
        return
    samples, result = train(tmp_path, **training)
    assert samples.columns["class"].tolist() == names
    assert list(result.class_probabilities) == names
    assert result.probabilities.sum() == pytest.approx(1)


@pytest.mark.parametrize("count", [2, 3, 4])
def test_three_grey_channels_of_a_mask_are_no_more_colours_than_two_or_four(tmp_path, count):
    layers = np.array([row(number)[1] for number in range(count)], np.uint8)
    tifffile.imwrite(tmp_path / "mask.tif", layers, imagej=True, metadata={"axes": "CYX"})
    with pytest.raises(Dropped, match="4D mask"):
        read_labels(MaskSource(str(tmp_path / "mask.tif")))
