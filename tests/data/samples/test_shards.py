"""Shards: schema, round trip, lazy and safe reading, refusal of other files."""

import hashlib
import multiprocessing
import pickle
from collections import Counter
from dataclasses import replace
from functools import partial

import h5py
import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from needs import require_dev_full
from shard_factory import CubeSpec, cube_fields, make_cube, make_shard

from quorum.chest.rating_scales import RATINGS
from quorum.core.errors import InputError
from quorum.core.files import atomic_file
from quorum.data.samples.fields import COMMON_FIELDS, GRID, TEXT, SampleField, box_field
from quorum.data.samples.sample import MAX_READERS, Sample
from quorum.data.samples.shard_writer import ShardWriter
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap

SMALL = (8, 12, 12)
SMALL_CUBE = make_cube(0, CubeSpec(shape=SMALL))
PHANTOM_FIELDS = {field.name: field for field in (*COMMON_FIELDS, *cube_fields())}
SPACING_MM = (3, 0.5, 0.5)
EXTRA_FIELDS = (
    SampleField("class", TEXT, meaning="what it shows"),
    SampleField("age", unit="years"),
    box_field("boxes"),
    SampleField("depth", "float32", GRID, "m"),
)

make_small = partial(make_shard, shape=SMALL)
cube_writer = partial(ShardWriter, spacing_mm=(1, 1, 1), shape_vox=SMALL, fields=cube_fields())


@st.composite
def sample_lists(draw):
    """Return samples of a random kind and various sizes, as from a data set."""
    rng = np.random.default_rng(draw(st.integers(0, 10**6)))
    is_flat = draw(st.booleans())
    num_readers = draw(st.integers(0, 8))
    num_channels = draw(st.integers(1, 4))
    num_structures = draw(st.integers(1, 3))
    dtype = draw(st.sampled_from(["uint8", "int16", "uint16", "float32"]))
    samples = []
    for number in range(draw(st.integers(0, 4))):
        shape = (1 if is_flat else rng.integers(1, 5), *rng.integers(1, 9, 2))
        direction = np.diag(rng.choice([-1.0, 1.0], 3))
        sample = Sample(
            sample_id=f"s{number}",
            patient_id=f"p{number}",
            image=(rng.random((num_channels, *shape)) * 100).astype(dtype),
            masks=LabelMap.from_readers(
                rng.integers(0, 2**num_readers, (num_structures, *shape), np.uint8)
            ),
            num_readers=num_readers,
            coverage=rng.integers(0, 2, shape) if draw(st.booleans()) else None,
            geometry=Geometry.regular(shape, SPACING_MM, rng.random(3), direction),
            labels={
                "class": rng.choice(["", "benign", "größer"]),
                "age": rng.choice([np.nan, 61.5]),
                "boxes": rng.random((rng.integers(0, 4), 6)),
                "depth": rng.random(shape, np.float32),
            },
        )
        samples.append(sample)
    return samples


def write_samples(path, samples, spacing_mm=SPACING_MM, shape_vox=None):
    """Write a shard of samples from `sample_lists`, and return its path."""
    structures = "abc"[: samples[0].masks.num_structures] if samples else ""
    with ShardWriter(
        path, spacing_mm=spacing_mm, shape_vox=shape_vox, structures=structures, fields=EXTRA_FIELDS
    ) as writer:
        for sample in samples:
            writer.add(sample)
    return path


def assert_same_arrays(stored, index, sample):
    coverage = np.ones(sample.shape_vox) if sample.coverage is None else sample.coverage
    assert np.array_equal(stored.coverage(index), coverage)
    assert stored.image(index).dtype == sample.image.dtype
    assert np.array_equal(stored.image(index), sample.image)
    assert np.array_equal(stored.readers(index), sample.readers)
    assert np.array_equal(stored.array("depth", index), sample.labels["depth"])


def assert_boxes_keep_their_place_in_lps(stored, index, sample):
    """Check that a sample's stored boxes have the same place in LPS as those that it was given."""
    direction = stored.direction[index].reshape(3, 3)
    boxes = stored.columns["boxes"][index]
    is_filler = np.isnan(boxes).all(axis=1)
    # Two corners (z, y, x) each. Boxes count from a voxel's edge, and indices from its centre.
    corners = boxes[~is_filler].reshape(-1, 2, 3) - 0.5
    after_mm = (
        stored.origin_lps_mm[index] + (corners * stored.spacing_zyx_mm)[..., ::-1] @ direction.T
    )
    given_corners = sample.labels["boxes"].reshape(-1, 3) - 0.5
    before_mm = [sample.geometry.index_to_lps(corner) for corner in given_corners]
    before_mm = np.reshape(before_mm, (-1, 2, 3))
    assert np.allclose(after_mm, before_mm)


@settings(deadline=None, max_examples=40)
@given(samples=sample_lists(), num_first=st.integers(0, 4))
@pytest.mark.slow
def test_samples_of_any_kind_and_size_are_read_as_they_were_written(
    tmp_path_factory, samples, num_first
):
    largest = tuple(np.max([sample.shape_vox for sample in samples] or [(1, 1, 1)], axis=0))
    folder = tmp_path_factory.mktemp("any")
    first = write_samples(folder / "a.h5", samples[:num_first])
    second = write_samples(folder / "b.h5", samples[num_first:])

    stored = open_shards([first, second])
    assert len(stored) == len(samples)
    assert stored.shape_vox == largest
    for index, sample in enumerate(samples):
        assert_same_arrays(stored, index, sample)
        assert np.array_equal(stored.direction[index].reshape(3, 3), sample.geometry.direction)
        assert stored.columns["class"][index] == sample.labels["class"]
        assert np.array_equal(stored.columns["age"][index], sample.labels["age"], equal_nan=True)
        assert_boxes_keep_their_place_in_lps(stored, index, sample)


def checksum(cubes, index):
    return int(cubes.image(index).astype(np.int64).sum())


def test_what_is_written_is_read(tmp_path):
    cubes = open_shards(make_small(tmp_path / "a.h5", 3, seed=5))
    for index in range(3):
        cube = make_cube(index, CubeSpec(seed=5, shape=SMALL))
        expected = {
            **vars(cube),
            **cube.labels,
            "label_map": cube.masks.values,
            "label_table": cube.masks.table,
            "coverage_box": [0, 0, 0, *SMALL],
            "size_vox": SMALL,
            "origin_lps_mm": cube.geometry.origin_lps_mm,
            "direction": np.eye(3).ravel(),
        }
        arrays = [expected[name] for name, field in PHANTOM_FIELDS.items() if field.is_array]
        expected["sha256"] = list(
            hashlib.sha256(b"".join(map(bytes, [*arrays, cube.masks.table]))).digest()
        )
        for name, field in PHANTOM_FIELDS.items():
            stored = cubes.array(name, index) if field.is_array else cubes.columns[name][index]
            if name == "label_table":
                assert np.array_equal(np.trim_zeros(stored[:, 0], "b"), expected[name][:, 0])
            elif isinstance(expected[name], str):
                assert stored == expected[name]
            else:
                assert np.array_equal(stored, expected[name], equal_nan=True), name


def test_several_shards_are_one_sequence(tmp_path):
    paths = [
        make_small(tmp_path / "a.h5", 2),
        make_small(tmp_path / "empty.h5", 0),
        make_small(tmp_path / "b.h5", 3, first=2),
    ]
    cubes = open_shards(paths)
    whole = open_shards(make_small(tmp_path / "all.h5", 5))
    assert len(cubes) == 5
    assert cubes.sample_id.tolist() == whole.sample_id.tolist()
    assert [checksum(cubes, k) for k in range(5)] == [checksum(whole, k) for k in range(5)]
    assert cubes.table()["shard"].tolist() == [str(paths[0])] * 2 + [str(paths[2])] * 3


def test_an_empty_shard_is_valid(tmp_path):
    cubes = open_shards(make_small(tmp_path / "a.h5", 0))
    assert len(cubes) == 0
    assert cubes.data_kind == "empty"
    assert len(cubes.table()) == 0
    assert cubes.columns["ratings"].shape == (0, len(RATINGS), MAX_READERS)


def bright_sample(name, shape):
    """Return a sample with an image of 1 to 99, in a grid of 1 mm that begins at 0.

    Its label `locations` is a box around its first voxel.
    """
    image = np.random.default_rng(len(name)).integers(1, 100, (1, *shape)).astype(np.int16)
    geometry = Geometry.regular(shape, (1, 1, 1))
    locations = np.array([[0, 0, 0, 1, 1, 1.0]])
    return Sample(name, name, image, geometry=geometry, labels={"places": locations})


@pytest.fixture(scope="module")
def uneven(tmp_path_factory):
    """A large sample, a small one and a flat one in two shards, and their paths."""
    large = bright_sample("large", (70, 90, 100))
    small = bright_sample("small", (30, 40, 50))
    flat = bright_sample("flat", (1, 60, 100))
    folder = tmp_path_factory.mktemp("uneven")
    shards = {folder / "a.h5": [large, small], folder / "b.h5": [flat]}
    fields = [box_field("places")]
    for path, samples in shards.items():
        with ShardWriter(path, spacing_mm=(1, 1, 1), fields=fields) as writer:
            for sample in samples:
                writer.add(sample)
    return [large, small, flat], list(shards)


@pytest.mark.parametrize("shape", [(None, 6), (6,), SMALL])
def test_a_column_is_stored_as_it_is_though_it_has_the_shape_of_boxes_or_arrays(tmp_path, shape):
    values = np.random.default_rng(0).random([length or 2 for length in shape])
    sample = Sample("a", "a", np.ones((1, *SMALL)), labels={"values": values})
    with cube_writer(tmp_path / "a.h5", fields=[SampleField("values", shape=shape)]) as writer:
        writer.add(sample)
    assert np.array_equal(open_shards(tmp_path / "a.h5").columns["values"], [values])


def test_plain_h5py_reads_samples_of_any_size(uneven):
    samples, paths = uneven
    with h5py.File(paths[0]) as shard:
        for row, sample in enumerate(samples[:2]):
            z, y, x = shard["size_vox"][row]
            assert np.array_equal(shard["image"][row, :, :z, :y, :x], sample.image)


def test_a_sample_takes_only_the_chunks_that_cover_it(uneven):
    """The first shard's samples have 70 x 90 x 100 and 30 x 40 x 50 voxels."""
    _, paths = uneven
    with h5py.File(paths[0]) as shard:
        storage = shard["image"].id
        chunks = map(storage.get_chunk_info, range(storage.get_num_chunks()))
        chunks_per_row = Counter(chunk.chunk_offset[0] for chunk in chunks)
        assert shard["image"].chunks == (1, 1, 24, 24, 24)
        # Each factor is one side of the sample over 24, rounded up.
        assert chunks_per_row == {0: 3 * 4 * 5, 1: 2 * 2 * 3}


@pytest.mark.parametrize("index", range(3))
def test_a_crop_is_that_part_of_the_whole_and_repeats_its_edges(uneven, index):
    samples, paths = uneven
    sample = samples[index]
    stored = open_shards(paths)
    # Expected: the sample with a margin, for crops beyond it.
    margin = 100
    image = np.pad(sample.image, [(0, 0), *[(margin, margin)] * 3], mode="edge")
    coverage = np.pad(np.ones(sample.shape_vox, np.uint8), margin)
    for start, stop in [
        ((0, 0, 0), stored.shape_vox),
        ((0, 0, 0), (3, 4, 5)),
        ((20, 30, 40), (52, 62, 72)),
        ((-9, 5, 95), (-2, 9, 120)),
    ]:
        box = list(map(slice, np.add(start, margin), np.add(stop, margin)))
        assert np.array_equal(stored.crop("image", index, start, stop), image[:, *box])
        assert np.array_equal(stored.crop("coverage", index, start, stop), coverage[*box])


@pytest.mark.parametrize("index", range(3))
def test_no_sample_is_padded_to_the_largest(uneven, index):
    samples, paths = uneven
    stored = open_shards(paths)
    assert np.array_equal(stored.image(index), samples[index].image)
    assert stored.geometry(index).shape == samples[index].shape_vox
    assert stored.origin_lps_mm[index] == pytest.approx(0)
    assert stored.columns["places"][index].tolist() == [[0, 0, 0, 1, 1, 1]]


def write_label_maps(path, labels_of_samples, num_structures):
    """Write a shard with a sample for each label map (z, y, x) of one reader."""
    names = [f"s{number}" for number in range(num_structures)]
    with ShardWriter(path, spacing_mm=(1, 1, 1), structures=names) as writer:
        for number, labels in enumerate(labels_of_samples):
            masks = LabelMap.from_readers(
                labels == np.arange(1, num_structures + 1)[:, None, None, None]
            )
            image = labels[None].astype(np.int16)
            writer.add(Sample(f"{path.stem}{number}", "p", image, masks, num_readers=1))
    return path


def test_a_sample_may_have_more_labels_than_those_before_it(tmp_path):
    few = np.arange(24).reshape(2, 3, 4) % 3
    many = np.arange(320).reshape(4, 8, 10) % 301
    first = write_label_maps(tmp_path / "a.h5", [few], 300)
    second = write_label_maps(tmp_path / "b.h5", [few, many, few], 300)
    stored = open_shards([first, second])
    for index, labels in enumerate([few, few, many, few]):
        assert np.array_equal(np.tensordot(np.arange(1, 301), stored.readers(index), 1), labels)
        assert stored.array("label_map", index).dtype == np.int16
    assert stored.has_exclusive_labels


def test_a_structures_size_and_box_are_known_without_its_array(tmp_path):
    labels = np.zeros((4, 5, 6), int)
    labels[1:3, 2:5, 0:4] = 2
    stored = open_shards(write_label_maps(tmp_path / "a.h5", [labels], 2))
    assert stored.columns["structure_vox"].tolist() == [[0, 24]]
    assert stored.columns["structure_box"].tolist() == [[[0] * 6, [1, 2, 0, 3, 5, 4]]]


def test_a_structure_that_resampling_has_lost_is_not_absent(tmp_path):
    def sample(labels, step_mm):
        masks = LabelMap.from_readers(labels == np.arange(1, 4)[:, None, None, None])
        geometry = Geometry.regular(labels.shape, [step_mm] * 3)
        image = np.zeros((1, *labels.shape), np.int16)
        return Sample("a", "a", image, masks=masks, num_readers=1, geometry=geometry)

    labels = np.ones((4, 4, 4), int)
    labels[1, 1, 1] = 2
    structures = ["kept", "lost", "absent"]
    with ShardWriter(tmp_path / "a.h5", spacing_mm=(2, 2, 2), structures=structures) as writer:
        writer.add(sample(labels[::2, ::2, ::2], 2), native=sample(labels, 1))

    assert open_shards(tmp_path / "a.h5").is_absent.tolist() == [[False, False, True]]


def test_a_label_beyond_its_table_is_refused(tmp_path):
    path = write_label_maps(tmp_path / "a.h5", [np.ones((2, 2, 2), int)], 1)
    with h5py.File(path, "r+") as shard:
        shard["label_map"][0, 0] = 9
    with pytest.raises(InputError, match="invalid label values"):
        open_shards(path).label_map(0)


def test_plain_h5py_finds_every_field_and_one_compressed_chunk_per_nodule(tmp_path):
    with h5py.File(make_small(tmp_path / "a.h5", 2)) as shard:
        assert set(shard) == set(PHANTOM_FIELDS)
        for name in (name for name, field in PHANTOM_FIELDS.items() if field.is_array):
            assert shard[name].chunks == (1, *shard[name].shape[1:])
            assert shard[name].compression == "gzip"
            assert shard[name].shuffle
        assert shard["image"].attrs["unit"] == "HU"
        assert shard["sample_id"].asstr()[0] == SMALL_CUBE.sample_id


def test_real_images_have_no_latent_surface(tmp_path):
    cubes = open_shards(make_small(tmp_path / "a.h5", 1, data_kind="scan"))
    assert "latent" not in cubes.arrays
    with pytest.raises(KeyError, match="latent"):
        cubes.array("latent", 0)


def test_opened_shards_can_be_pickled_and_read_in_other_processes(tmp_path):
    cubes = open_shards(make_small(tmp_path / "a.h5", 2))
    expected = checksum(cubes, 1)
    assert checksum(pickle.loads(pickle.dumps(cubes)), 1) == expected
    # Only forked processes could share an open file, so only of those does it take two.
    for method, num_processes in (("fork", 2), ("spawn", 1)):
        with multiprocessing.get_context(method).Pool(num_processes) as pool:
            # Not `checksum`: each new process would import this module for it.
            images = pool.starmap(SampleSet.image, [(cubes, 1)] * 4)
        np.testing.assert_array_equal(images, [cubes.image(1)] * 4)


def test_closed_shards_reopen_when_they_are_read(tmp_path):
    cubes = open_shards(make_small(tmp_path / "a.h5", 1))
    expected = checksum(cubes, 0)
    cubes.close()
    assert checksum(cubes, 0) == expected


@pytest.mark.parametrize("share", [0.0, 0.1, 0.5, 0.95])
def test_a_truncated_file_is_named(tmp_path, share):
    path = make_small(tmp_path / "cut.h5", 2)
    content = path.read_bytes()
    path.write_bytes(content[: int(len(content) * share)])
    with pytest.raises(InputError, match=r"cut\.h5"):
        open_shards(path)


def test_damaged_voxels_are_named_when_they_are_read(tmp_path):
    path = make_small(tmp_path / "bad.h5", 1)
    with h5py.File(path) as shard:
        chunk = shard["image"].id.get_chunk_info(0)
    content = bytearray(path.read_bytes())
    content[chunk.byte_offset : chunk.byte_offset + chunk.size] = bytes(chunk.size)
    path.write_bytes(content)
    with pytest.raises(InputError, match=r"bad\.h5"):
        open_shards(path).image(0)


def test_a_missing_file_is_named(tmp_path):
    with pytest.raises(InputError, match=r"none\.h5"):
        open_shards(tmp_path / "none.h5")


def test_a_foreign_file_is_refused(tmp_path):
    with h5py.File(tmp_path / "other.h5", "w") as file:
        file["image"] = np.zeros(3)
    with pytest.raises(InputError, match="quorum-shard"):
        open_shards(tmp_path / "other.h5")


def test_another_version_is_refused(tmp_path):
    path = make_small(tmp_path / "a.h5", 1)
    with h5py.File(path, "a") as file:
        file.attrs["schema_version"] = 99
    with pytest.raises(InputError, match="version 99"):
        open_shards(path)


def link_outside(file):
    """Damage an open shard: a dataset becomes a link to another file."""
    del file["ratings"]
    file["ratings"] = h5py.ExternalLink("/etc/passwd", "/")


def link_image_outside(file):
    del file["image"]
    file["image"] = h5py.ExternalLink("/etc/passwd", "/")


def store_outside(file):
    """Damage an open shard: a dataset's values are stored in another file."""
    del file["num_readers"]
    file.create_dataset("num_readers", (2,), "uint8", external=[("/etc/passwd", 0, 2)])


def make_endless(file):
    """Damage an open shard: a column claims terabytes, which compress to nothing."""
    del file["diameter_mm"]
    file.create_dataset(
        "diameter_mm", (2, 1 << 40), "float32", chunks=(1, 1024), compression="gzip"
    )


def lose_a_sample(file):
    file["image"].resize(1, axis=0)


def shrink_an_array(file):
    """Cut the images of an open shard to five rows, which is fewer than it states."""
    file["image"].resize(5, axis=3)


def overstate_a_size(file):
    file["size_vox"][0] = 999


def name_a_parent_folder(file):
    file["patient_id"][0] = "../../.ssh"  # where exports would write


@pytest.mark.parametrize(
    "change",
    [
        link_outside,
        store_outside,
        make_endless,
        lose_a_sample,
        shrink_an_array,
        overstate_a_size,
        name_a_parent_folder,
    ],
)
def test_a_malicious_or_inconsistent_shard_is_refused(tmp_path, change):
    path = make_small(tmp_path / "a.h5", 2)
    with h5py.File(path, "a") as file:
        change(file)
    with pytest.raises(InputError, match="not a valid shard"):
        open_shards(path)


@pytest.mark.parametrize("change", [link_image_outside, lose_a_sample, shrink_an_array])
def test_arrays_that_change_after_opening_are_refused_when_they_are_read(tmp_path, change):
    path = make_small(tmp_path / "a.h5", 2)
    cubes = open_shards(path)
    with h5py.File(path, "a") as file:
        change(file)
    with pytest.raises(InputError, match="not a valid shard"):
        cubes.image(0)


def test_shards_of_different_spacings_are_refused(tmp_path):
    paths = [write_samples(tmp_path / f"{mm}.h5", [], spacing_mm=(mm, 1, 1)) for mm in (1, 2)]
    with pytest.raises(InputError, match="spacing_mm"):
        open_shards(paths)


def test_phantoms_beside_real_images_are_refused(tmp_path):
    paths = [
        make_small(tmp_path / "a.h5", 1),
        make_small(tmp_path / "b.h5", 1, data_kind="scan", first=1),
    ]
    with pytest.raises(InputError, match="mix simulated and real"):
        open_shards(paths)


def test_shards_of_scans_and_of_cut_outs_together_count_as_cut_outs(tmp_path):
    paths = [
        make_small(tmp_path / "a.h5", 1, data_kind="scan"),
        make_small(tmp_path / "b.h5", 1, data_kind="cut_out", first=1),
    ]
    assert open_shards(paths).data_kind == "cut_out"


WITHOUT_RATINGS = {name: value for name, value in SMALL_CUBE.labels.items() if name != "ratings"}


@pytest.mark.parametrize(
    ("changes", "complaint"),
    [
        ({"labels": WITHOUT_RATINGS}, "ratings"),
        ({"labels": SMALL_CUBE.labels | {"more": 1}}, "more"),
        ({"coverage": SMALL_CUBE.coverage[1:]}, "coverage"),
        ({"geometry": Geometry.regular(SMALL, (2, 1, 1))}, "mm"),
        ({"num_readers": 9}, "9 readers"),
    ],
)
def test_the_writer_refuses_a_sample_that_breaks_the_schema(tmp_path, changes, complaint):
    with (
        pytest.raises(InputError, match=rf"{SMALL_CUBE.sample_id} has .*{complaint}"),
        atomic_file(tmp_path / "a.h5") as temporary,
        cube_writer(temporary) as writer,
    ):
        writer.add(replace(SMALL_CUBE, **changes))
    assert not (tmp_path / "a.h5").exists()


def test_a_full_disk_leaves_nothing_behind(tmp_path):
    require_dev_full()
    with (
        pytest.raises(InputError, match="disk filled up"),
        atomic_file(tmp_path / "b.h5"),
        cube_writer("/dev/full") as writer,
    ):
        writer.add(SMALL_CUBE)
    assert not list(tmp_path.iterdir())
