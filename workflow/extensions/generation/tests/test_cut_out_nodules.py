"""cut_out_nodules: cubes become the small volumes that the data set pasted_nodules pastes."""

import numpy as np
import pytest
from model_factory import make_cohort, make_images
from shard_factory import make_shard

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.samples.shards import open_shards
from quorum.images.image_files import read_image
from quorum.jobs.console import outcome_lines
from quorum_generation.datasets.pasted_nodules.donors import Donor
from quorum_generation.datasets.pasted_nodules.patches import make_patch
from scripts.cut_out_nodules import cut_out_nodules


@pytest.fixture
def cubes(tmp_path):
    """Three nodules, which are also cut out into the folder `volumes`."""
    shards = [make_shard(tmp_path / "shard00.h5", num_samples=3)]
    cut_out_nodules(shards=shards, out_volumes=tmp_path / "volumes")
    return open_shards(shards)


def test_each_volume_holds_what_any_reader_marked_in_its_place(tmp_path, cubes):
    table = read_table(tmp_path / "volumes/volumes.csv", "cut_outs")
    for column in ("sample_id", "patient_id", "annotation_ids"):
        assert table[column].tolist() == list(cubes.columns[column])
    for index, name in enumerate(table["file"]):
        (image_hu,), geometry = read_image(tmp_path / "volumes/images" / name)
        (mask,), _ = read_image(tmp_path / "volumes/masks" / name)
        union = cubes.readers(index)[0] > 0
        assert mask.size < union.size
        np.testing.assert_array_equal(image_hu[mask > 0], cubes.image(index)[0][union])
        np.testing.assert_allclose(
            geometry.index_to_lps(np.argwhere(mask).mean(axis=0)),
            cubes.geometry(index).index_to_lps(np.argwhere(union).mean(axis=0)),
            atol=1e-3,
        )


def test_a_cut_out_keeps_its_volume_when_it_is_pasted(tmp_path, cubes):
    donor = Donor(tmp_path / "volumes/images/nodule_00000.nii.gz", texture=5)
    patch = make_patch(donor, np.random.default_rng(0))
    volume_mm3 = np.count_nonzero(cubes.readers(0)) * cubes.spacing_mm**3
    assert patch.soft_mask.sum() * 2**3 == pytest.approx(volume_mm3, rel=0.02)


def test_a_nodule_that_its_cube_cuts_off_is_left_out_and_counted(tmp_path, caplog):
    caplog.set_level("INFO", "quorum")
    shard = make_shard(tmp_path / "shard00.h5", num_samples=2, shape=(16, 40, 40), radii_mm=[3, 12])
    folder = tmp_path / "cut_out_nodules" / "volumes"
    cut_out_nodules(shards=[shard], out_volumes=folder)
    table = read_table(folder / "volumes.csv", "cut_outs")
    assert table["sample_id"].tolist() == [open_shards([shard]).sample_id[0]]
    assert "reaches its cube's border" in caplog.text
    dropped = folder / "dropped.csv"
    left_out = read_table(dropped, "dropped_samples")["sample_id"].tolist()
    assert left_out == [open_shards([shard]).sample_id[1]]
    line = f"samples that cut_out_nodules left out: 1; see {dropped}"
    assert outcome_lines(tmp_path) == [line]


def test_the_test_set_is_not_cut_out(tmp_path):
    cohort = make_cohort(tmp_path)
    splits = read_table(cohort.splits, "splits")
    splits.loc[0, "part"] = "test"
    splits.to_csv(tmp_path / "locked.csv", index=False)
    cut_out_nodules(
        shards=cohort.shards, splits=tmp_path / "locked.csv", out_volumes=tmp_path / "v"
    )
    written = read_table(tmp_path / "v/volumes.csv", "cut_outs")["patient_id"]
    assert set(written) == set(splits.query("part != 'test'")["patient_id"])


def test_other_samples_than_nodules_are_refused(tmp_path):
    with pytest.raises(InputError, match="no annotations of LIDC-IDRI"):
        cut_out_nodules(shards=make_images(tmp_path).shards, out_volumes=tmp_path / "volumes")
    assert not (tmp_path / "volumes").exists()
