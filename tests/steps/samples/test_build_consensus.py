"""build_consensus: what it stores, and that training and scoring get their references there."""

import h5py
import numpy as np
import pandas as pd
import pytest
import SimpleITK as sitk
from model_factory import QUICK, make_cohort
from shard_factory import ball, make_consensus, make_shard

from quorum.agreement.rules import ScoringRules
from quorum.agreement.staple import PADDING_VOX
from quorum.agreement.structure import StructureMasks, consensus_of, staple_of
from quorum.core.errors import InputError
from quorum.data.samples.sample import Sample
from quorum.data.samples.shard_writer import ShardWriter
from quorum.data.samples.shards import open_shards
from quorum.images.cropping import crop_with_margin
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap
from quorum.learning.training.records import load_record
from quorum.results.evaluation.scores import ScoredSample

SMALL = (16, 24, 24)


@pytest.fixture
def shard(tmp_path):
    """Two cubes with four readers. STAPLE's padding extends beyond both."""
    return make_shard(tmp_path / "shard00.h5", 2, shape=SMALL)


def itk_staple(readers: np.ndarray, num_readers: int) -> np.ndarray:
    """Return SimpleITK's probability in the padded box, for the voxels that any reader drew."""
    padded, _ = crop_with_margin(readers, (0, 0, 0), PADDING_VOX)
    masks = [sitk.GetImageFromArray(padded >> reader & 1) for reader in range(num_readers)]
    return sitk.GetArrayFromImage(sitk.STAPLE(masks))[padded > 0]


def write_volume(path, centers):
    """Write a whole image with a ball of three readers at each centre, as its structures."""
    readers = np.zeros((len(centers), *SMALL), np.uint8)
    for structure, center in enumerate(centers):
        for reader, radius in enumerate((3, 4, 5)):
            readers[structure] |= ball(SMALL, np.add(center, (0, reader, 0)), radius) << reader
    sample = Sample(
        sample_id=path.stem,
        patient_id="patient",
        image=np.zeros((1, *SMALL), np.int16),
        masks=LabelMap.from_readers(readers),
        num_readers=3,
        geometry=Geometry.regular(SMALL, (1, 1, 1)),
        data_kind="scan",
    )
    with ShardWriter(path, spacing_mm=(1, 1, 1), structures=["left", "right"]) as writer:
        writer.add(sample)
    return path


def store_the_union(consensus_files, shards, name):
    """Replace a stored mask of all cubes by the voxels that any reader drew."""
    for path, shard in zip(consensus_files, shards, strict=True):
        cubes = open_shards(shard)
        with h5py.File(path, "r+") as file:
            for index, sample_id in enumerate(cubes.sample_id):
                file[sample_id][name][...] = cubes.readers(index)[0] > 0


@pytest.mark.parametrize("rule", ["majority", "staple", 0.75, "reader2"])
def test_a_cubes_consensus_is_plain_arrays(shard, rule):
    (path,) = make_consensus([shard], rule)
    cubes = open_shards(shard, [path])
    readers = cubes.readers(1)[0]
    with h5py.File(path) as file:
        stored = {name: array[()] for name, array in file[cubes.sample_id[1]].items()}
    expected = {
        "majority": np.bitwise_count(readers) >= 2,
        "staple": stored["staple"] >= 0.5,
        0.75: np.bitwise_count(readers) >= 3,
        "reader2": readers >> 1 & 1,
    }
    np.testing.assert_array_equal(stored["majority"], expected["majority"])
    np.testing.assert_array_equal(stored["consensus"], expected[rule])
    np.testing.assert_allclose(stored["staple"][readers > 0], itk_staple(readers, 4), atol=1e-4)
    for other_rule, mask in expected.items():
        np.testing.assert_array_equal(cubes.consensus(1, other_rule)[0], mask)


def test_whole_images_have_tables_and_their_padding_continues_beyond_the_border(tmp_path):
    # The overlapping balls have the longer table.
    shards = [
        write_volume(tmp_path / "apart.h5", [(2, 5, 5), (8, 16, 17)]),
        write_volume(tmp_path / "overlapping.h5", [(8, 10, 10), (8, 10, 13)]),
    ]
    paths = make_consensus(shards, "staple")
    with h5py.File(paths[0]) as file, h5py.File(shards[0]) as first:
        assert {table.shape for table in file["apart"].values()} == {first["label_table"].shape[1:]}

    samples = open_shards(shards, paths)
    for index, structure in np.ndindex(2, 2):
        masks = samples.label_map(index)
        readers = masks.to_readers()[structure]
        staple = samples.staple_table(index)[masks.values, structure]
        np.testing.assert_allclose(staple[readers > 0], itk_staple(readers, 3), atol=1e-4)

        # `quorum compare` and `quorum evaluate` have no shards, and must agree.
        readings = {name: masks.mask(structure, reader) for reader, name in enumerate("abc")}
        compared = StructureMasks(readings, {}, samples.geometry(index))
        np.testing.assert_allclose(staple_of(compared)[compared.votes > 0], staple[readers > 0])
        consensus = compared.uncropped(consensus_of(compared, "staple")).to_array()
        np.testing.assert_array_equal(samples.consensus(index, "staple")[structure], consensus)


@pytest.mark.parametrize("num_samples", [0, 2])
def test_one_readers_masks_are_not_copied(tmp_path, num_samples):
    shard = make_shard(tmp_path / "shard00.h5", num_samples, shape=SMALL, num_readers=1)
    (path,) = make_consensus([shard], "staple")
    with h5py.File(path) as file:
        assert len(file) == 0
    cubes = open_shards(shard, [path])
    for index in range(num_samples):
        np.testing.assert_array_equal(cubes.consensus(index, "staple"), cubes.readers(index))


def test_no_image_is_read(shard):
    with h5py.File(shard, "r+") as file:
        file["image"].id.write_direct_chunk((0, 0, 0, 0, 0), b"damaged")
    cubes = open_shards(shard, make_consensus([shard], "staple"))
    assert cubes.consensus(0, "staple").any()
    with pytest.raises(InputError):
        cubes.image(0)


def test_scores_are_against_the_stored_consensus(shard):
    paths = make_consensus([shard])
    store_the_union(paths, [shard], "consensus")
    cubes = open_shards(shard, paths)
    union = cubes.readers(0) > 0
    np.testing.assert_array_equal(cubes.consensus(0, "majority"), union)
    np.testing.assert_array_equal(
        cubes.native_masks(0).consensus_map("majority").to_readers(), union
    )
    masks = ScoredSample(cubes, 0).masks(0, {}, ScoringRules("majority"))
    assert consensus_of(masks, "majority").num_voxels == union.sum()


def test_a_model_is_trained_anew_only_if_its_targets_change(tmp_path):
    cohort = make_cohort(tmp_path)
    experiment = cohort.write_experiment(max_steps=1, target="staple", **QUICK)

    def train(paths):
        out = tmp_path / "run"
        cohort.train(experiment, out, consensus_files=paths, saved_models=tmp_path / "saved")
        return load_record(out / "record.json"), pd.read_csv(out / "history.csv")["loss"][0]

    first, first_loss = train(make_consensus(cohort.shards))
    paths = make_consensus(cohort.shards)
    store_the_union(paths, cohort.shards, "majority")  # which this run doesn't use
    assert train(paths) == (first, first_loss)

    store_the_union(paths, cohort.shards, "staple")
    second, second_loss = train(paths)
    assert second.digests.data != first.digests.data
    assert second_loss != first_loss


def test_staple_needs_the_consensus_files(shard):
    with pytest.raises(InputError, match="--consensus-files"):
        open_shards(shard).consensus(0, "staple")


def test_another_shards_consensus_is_refused(shard, tmp_path):
    other = make_shard(tmp_path / "shard01.h5", 2, shape=SMALL, seed=1)
    with pytest.raises(InputError, match="don't belong to these shards"):
        open_shards([shard, other], make_consensus([other, shard]))


def test_a_damaged_consensus_is_refused(shard):
    (path,) = make_consensus([shard])
    first, second = open_shards(shard).sample_id
    with h5py.File(path, "r+") as file:
        file[first]["consensus"][0, 0, 0] = 1
        del file[second]
    cubes = open_shards(shard, [path])
    for index, complaint in enumerate(["same votes", "is missing"]):
        with pytest.raises(InputError, match=complaint):
            cubes.consensus(index, "majority")
