"""The report says how two readers' masks were combined."""

from types import SimpleNamespace

import nibabel
import numpy as np
from sample_steps import make_single_shard
from shard_factory import ball, make_shard

from quorum.data.samples.shards import open_shards
from quorum.results.report.sections.two_readers import TwoReaders

SHAPE = (24, 24, 24)


def build(samples, consensus="majority"):
    inputs = SimpleNamespace(
        study=SimpleNamespace(consensus=consensus),
        samples=samples,
        tables={},
        terms=SimpleNamespace(object_kind=None),
    )
    return TwoReaders(inputs).build()


def labels(offset):
    """Return a ball, and a thin line whose middle is `offset` voxels to the side."""
    values = ball(SHAPE, (14, 14, 10 + offset / 2), 6).astype(np.uint8)
    values[1:3, 2:4, 1:8] = values[1:3, 2:4, 16:23] = values[1:3, 2 + offset : 4 + offset, 7:17] = 2
    values[1:3, 2 : 4 + offset, [7, 16]] = 2
    return values


def test_the_page_and_the_console_name_the_structures_that_have_the_union(tmp_path):
    root = tmp_path / "data"
    for case, offset in enumerate([0, 4, 4]):
        image = np.random.default_rng(case).normal(100, 20, SHAPE).astype(np.int16)
        files = {"images": image, "masks_ann": labels(0), "masks_bob": labels(offset)}
        for folder, values in files.items():
            (root / folder).mkdir(parents=True, exist_ok=True)
            nibabel.save(nibabel.Nifti1Image(values, np.eye(4)), root / folder / f"p{case}.nii.gz")
    (root / "quorum.yaml").write_text("structures: {tumour: 1, vessel: 2}")
    content = build(make_single_shard(tmp_path, kind="folder", root=root))
    (lines,) = content.files
    assert "vessel in 2 of 3 cases" in content.values["note"]
    assert "tumour" not in content.values["note"]
    assert lines.content.strip() == content.values["note"]


def test_only_the_default_consensus_of_two_readers_has_a_note(tmp_path):
    pairs = open_shards(make_shard(tmp_path / "two.h5", 2, shape=SHAPE, num_readers=2))
    assert "shape-based average" in build(pairs).values["note"]
    assert build(pairs, "staple") is None
    assert build(open_shards(make_shard(tmp_path / "four.h5", 2, shape=SHAPE))) is None
