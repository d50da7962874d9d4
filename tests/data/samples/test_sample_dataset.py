"""quorum.SampleDataset: shards in the user's own training loop."""

import subprocess
import sys

import numpy as np
import pytest
import torch
from monai.transforms import Compose, RandFlipd, RandSpatialCropd
from shard_factory import make_shard
from torch.utils.data import DataLoader
from torch.utils.data.distributed import DistributedSampler

import quorum
from quorum.core.errors import InputError


@pytest.fixture(scope="module")
def paths(tmp_path_factory):
    """Two shards with five nodules of 10 x 20 x 20 voxels."""
    folder = tmp_path_factory.mktemp("shards")
    return [
        make_shard(folder / "a.h5", 3, shape=(10, 20, 20)),
        make_shard(folder / "b.h5", 2, shape=(10, 20, 20), first=4),
    ]


def test_a_crop_is_the_middle_of_the_samples_and_the_label_the_readers_vote(paths):
    data = quorum.SampleDataset(paths, crop_vox=(8, 16, 16), columns=["diameter_mm"])
    item = data[4]
    samples = data.samples
    assert len(data) == 5
    assert item["image"].shape == item["label"].shape == (1, 8, 16, 16)
    reader_bits = samples.readers(4)[:, 1:9, 2:18, 2:18]  # the middle of 10 x 20 x 20
    has_two_votes = np.bitwise_count(reader_bits) >= 2
    assert torch.equal(item["label"].bool(), torch.from_numpy(has_two_votes))
    assert item["sample_id"] == samples.sample_id[4]
    assert item["diameter_mm"] == samples.columns["diameter_mm"][4]


def test_the_soft_target_is_the_share_of_the_readers_bits(paths):
    soft = quorum.SampleDataset(paths, target="soft")[0]["label"]
    bits = quorum.SampleDataset(paths, target="readers")[0]["label"]
    shares = sum((bits >> reader & 1).float() for reader in range(4)) / 4
    assert torch.equal(soft, shares)
    assert len(shares.unique()) > 2, "the readers disagree somewhere"


def test_distributed_loaders_with_workers_and_transforms_see_every_sample(paths):
    augment = Compose(
        [
            RandSpatialCropd(["image", "label"], (4, 8, 8), random_size=False),
            RandFlipd(["image", "label"], prob=0.5, spatial_axis=2),
        ]
    )
    data = quorum.SampleDataset(paths, transform=augment)
    data[0]  # opens a shard in this process, so that each worker must reopen it
    seen = []
    for rank in range(2):
        sampler = DistributedSampler(data, num_replicas=2, rank=rank)
        for batch in DataLoader(data, batch_size=3, sampler=sampler, num_workers=2):
            assert batch["image"].shape == (3, 1, 4, 8, 8)
            seen += batch["sample_id"]
    assert set(seen) == set(data.samples.sample_id)


def test_a_crop_beyond_the_samples_is_refused(paths):
    with pytest.raises(InputError, match=r"size, \(10, 20, 20\)"):
        quorum.SampleDataset(paths, crop_vox=(8, 32, 16))


def test_importing_quorum_does_not_import_torch(root):
    code = "import sys, quorum; sys.exit('torch' in sys.modules)"
    subprocess.run([sys.executable, "-c", code], cwd=root / "scripts", check=True)
