"""More readers than a byte has bits: from their files to the targets of training."""

import numpy as np
import pytest
import torch
from PIL import Image
from sample_steps import make_data_set
from shard_factory import make_consensus

from quorum.agreement.voting import leave_one_out_mask
from quorum.core.errors import InputError
from quorum.data.datasets.folder.samples import read_case
from quorum.data.samples.grid import to_grid
from quorum.data.samples.shard_writer import ShardWriter
from quorum.data.samples.shards import open_shards
from quorum.folders.description import describe_folder
from quorum.images.scans import ScanIndex
from quorum.learning.tasks.segmentation.targets import make_targets
from quorum.learning.training.store import load_store
from quorum.study_config import StudyConfig


@pytest.mark.parametrize("num_readers", [8, 9, 16, 63])
def test_every_reader_counts_in_every_target(tmp_path, num_readers):
    rng = np.random.default_rng(0)
    masks = np.hypot(*np.ogrid[-8:8, -8:8]) < rng.uniform(2, 8, (num_readers, 16, 16))
    files = {f"masks_reader{k:02}": mask for k, mask in enumerate(masks)}
    files["images"] = rng.integers(0, 255, (16, 16), np.uint8)
    for name, pixels in files.items():
        (tmp_path / name).mkdir()
        Image.fromarray(pixels).save(tmp_path / name / "case.png")
    (case,) = describe_folder(tmp_path).cases
    sample = read_case(case, tmp_path, ScanIndex())
    assert to_grid(sample, (1, 2, 2)).readers.max() >> (num_readers - 1) == 1

    path = tmp_path / "shard.h5"
    with ShardWriter(path, spacing_mm=(1, 1, 1), structures=["roi"], legend=case.legend) as writer:
        writer.add(sample)
    samples = open_shards(path, make_consensus([path]))
    others = leave_one_out_mask(samples.readers(0), num_readers, num_readers - 1)
    np.testing.assert_array_equal(others.squeeze(), masks[:-1].mean(axis=0) >= 0.5)

    np.testing.assert_array_equal(samples.consensus(0, "majority")[0, 0], masks.mean(axis=0) >= 0.5)

    store = load_store(samples, [0])
    expected = {
        "soft": masks.mean(axis=0),
        "random_reader": masks[-1],
        "per_reader": masks,
    }
    for name, values in expected.items():
        targets = make_targets(
            name,
            store.readers[:, 0],
            present=store.drawn_by[:, 0],
            sampled_reader=torch.tensor([num_readers - 1]),
            num_readers=num_readers,
        )
        np.testing.assert_allclose(targets.values.squeeze(), values, atol=1e-5, err_msg=name)
        assert targets.has_reader.all()


def test_a_collections_named_readers_keep_their_bits_in_a_shard_that_lacks_one(tmp_path):
    names = [f"reader{number}" for number in range(1, 12)]
    root = tmp_path / "shard"
    root.mkdir()
    distances = np.hypot(*np.ogrid[-16:16, -16:16])
    Image.fromarray(distances.astype(np.uint8) * 10).save(root / "case.png")
    for radius, name in enumerate(names[1:], start=2):
        Image.fromarray(distances < radius).save(root / f"case_{name}.png")
    source = {"kind": "collection", "root": root, "structures": {"roi": None}}
    for too_few in ([], names[:-1]):
        with pytest.raises(InputError, match=r"source\.readers: .*reader11"):
            make_data_set(tmp_path, **source, readers=too_few)

    samples, _ = make_data_set(tmp_path, **source, readers=names)
    assert samples.legend.reader_name(9) == "reader10"
    consensus = StudyConfig.parse({"consensus": "reader10"}, "a test").consensus
    np.testing.assert_array_equal(samples.consensus(0, consensus).squeeze(), distances < 10)
