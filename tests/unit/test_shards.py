"""Shards: schema, round trip, lazy and safe reading, refusal of other files."""

import hashlib
import json
import multiprocessing
import pickle
from dataclasses import replace
from functools import partial

import h5py
import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from shard_factory import make_cube, make_shard

from quorum.core.errors import InputError
from quorum.core.files import write_whole
from quorum.datasets.lidc.cubes import FIELDS, LATENT
from quorum.images.geometry import Axis, Geometry, flip_array
from quorum.samples.sample import BOXES, GRID, TEXT, Field, Sample
from quorum.samples.sample import FIELDS as COMMON
from quorum.samples.shard_writer import ShardWriter
from quorum.samples.shards import open_shards

SMALL = (8, 12, 12)
make_small = partial(make_shard, shape=SMALL)
ALL = {field.name: field for field in (*COMMON, *FIELDS, LATENT)}


EXTRA = (
    Field("class", TEXT, meaning="what it shows"),
    Field("age", unit="years"),
    Field("boxes", shape=BOXES, unit="voxel"),
    Field("depth", "float32", GRID, "m"),
)


@st.composite
def sample_lists(draw):
    """Return samples of a random kind and various sizes, as from a data set."""
    random = np.random.default_rng(draw(st.integers(0, 10**6)))
    is_flat, num_readers = draw(st.booleans()), draw(st.integers(0, 8))
    num_channels, num_structures = draw(st.integers(1, 4)), draw(st.integers(1, 3))
    dtype = draw(st.sampled_from(["uint8", "int16", "uint16", "float32"]))
    samples = []
    for number in range(draw(st.integers(0, 4))):
        shape = (1 if is_flat else random.integers(1, 5), *random.integers(1, 9, 2))
        readers = random.integers(0, 2**num_readers, (num_structures, *shape), np.uint8)
        labels = {
            "class": random.choice(["", "benign", "größer"]),
            "age": random.choice([np.nan, 61.5]),
            "boxes": random.random((random.integers(0, 4), 6)),
            "depth": random.random(shape, np.float32),
        }
        image = (random.random((num_channels, *shape)) * 100).astype(dtype)
        axes = [Axis.regular(n, by) for n, by in zip(shape, (3, 0.5, 0.5), strict=True)]
        geometry = Geometry(tuple(axes), random.random(3), np.diag(random.choice([-1.0, 1.0], 3)))
        coverage = random.integers(0, 2, shape) if draw(st.booleans()) else None
        samples.append(
            Sample(
                f"s{number}", f"p{number}", image, readers, num_readers, coverage,
                geometry=geometry, labels=labels,
            )
        )  # fmt: skip
    return samples


def write_samples(path, samples, **attributes):
    """Write a shard of samples from `sample_lists`, and return its path."""
    attributes = {"spacing_mm": (3, 0.5, 0.5), "made_by": {}, **attributes}
    with ShardWriter(path, attributes, EXTRA) as writer:
        for sample in samples:
            writer.add(sample)
    return path


@settings(deadline=None, max_examples=40)
@given(samples=sample_lists(), is_size_given=st.booleans(), num_first=st.integers(0, 4))
@pytest.mark.slow
def test_samples_of_any_kind_and_size_come_back(
    tmp_path_factory, samples, is_size_given, num_first
):
    whole = tuple(np.max([sample.shape_vox for sample in samples] or [(1, 1, 1)], axis=0))
    shared, folder = {"shape_vox": whole} if is_size_given else {}, tmp_path_factory.mktemp("any")
    parts = {"a.h5": samples[:num_first], "b.h5": samples[num_first:]}
    paths = [write_samples(folder / name, part, **shared) for name, part in parts.items()]
    found = open_shards(paths)
    assert len(found) == len(samples)
    assert found.shape_vox == whole
    for k, sample in enumerate(samples):
        start, flips = np.subtract(whole, sample.shape_vox) // 2, sample.geometry.canonical_flips()
        own = tuple(slice(a, a + n) for a, n in zip(start, sample.shape_vox, strict=True))

        def back(array, own=own, flips=flips):
            return flip_array(array[..., *own], flips)

        coverage = found.coverage(k)
        wanted = np.ones(sample.shape_vox) if sample.coverage is None else sample.coverage
        assert np.array_equal(back(coverage), wanted)
        assert coverage.sum() == np.sum(wanted)
        assert found.image(k).dtype == sample.image.dtype
        assert np.array_equal(back(found.image(k)), sample.image)
        assert np.array_equal(back(found.readers(k)), sample.readers)
        assert np.array_equal(back(found.array("depth", k)), sample.labels["depth"])
        assert found.readers(k).sum(dtype=int) == sample.readers.sum(dtype=int)
        assert found.columns["class"][k] == sample.labels["class"]
        assert np.array_equal(found.age[k], sample.labels["age"], equal_nan=True)
        # A box and a voxel keep their position in the patient.
        steps = np.array(found.spacing_zyx_mm)[::-1]
        direction, origin = found.direction[k].reshape(3, 3), found.origin_lps_mm[k]
        assert np.array_equal(direction, np.eye(3))
        boxes = found.boxes[k][~np.isnan(found.boxes[k]).all(axis=1)].reshape(-1, 2, 3) - 0.5
        places = origin + boxes[..., ::-1] * steps
        corners = sample.labels["boxes"].reshape(-1, 2, 3) - 0.5
        before = [[sample.geometry.index_to_lps(end) for end in box] for box in corners]
        before = np.reshape(before, (-1, 2, 3))
        assert np.allclose(places.min(1), before.min(1))
        assert np.allclose(places.max(1), before.max(1))


def checksum(cubes, index):
    return int(cubes.image(index).astype(np.int64).sum())


def test_what_is_written_is_read(tmp_path):
    cubes = open_shards(make_small(tmp_path / "a.h5", 3, seed=5))
    for index in range(3):
        wanted = make_cube(index, 5, SMALL, 4, "phantom", 0)
        geometry, box = wanted.geometry, [0, 0, 0, *SMALL]
        values = {**vars(wanted), **wanted.labels, "coverage_box": box, "size_vox": SMALL}
        values |= {"origin_lps_mm": geometry.origin_lps_mm, "direction": np.eye(3).ravel()}
        arrays = [values[name] for name, field in ALL.items() if field.is_array]
        values["sha256"] = list(hashlib.sha256(b"".join(map(bytes, arrays))).digest())
        for name, field in ALL.items():
            found = cubes.array(name, index) if field.is_array else cubes.columns[name][index]
            if isinstance(values[name], str):
                assert found == values[name]
            else:
                assert np.array_equal(found, values[name], equal_nan=True), name


def test_several_shards_are_one_sequence(tmp_path):
    paths = [
        make_small(tmp_path / "a.h5", 2),
        make_small(tmp_path / "empty.h5", 0),
        make_small(tmp_path / "b.h5", 3, first=2),
    ]
    cubes, whole = open_shards(paths), open_shards(make_small(tmp_path / "all.h5", 5))
    assert len(cubes) == 5
    assert cubes.sample_id.tolist() == whole.sample_id.tolist()
    assert [checksum(cubes, k) for k in range(5)] == [checksum(whole, k) for k in range(5)]
    assert cubes.table()["shard"].tolist() == [str(paths[0])] * 2 + [str(paths[2])] * 3


def test_an_empty_shard_is_valid(tmp_path):
    cubes = open_shards(make_small(tmp_path / "a.h5", 0))
    assert len(cubes) == 0
    assert cubes.data_kind == "empty"
    assert len(cubes.table()) == 0
    assert cubes.ratings.shape == (0, 9, 8)


def bright_sample(name, shape):
    """Return a sample with an image of 1 to 99, in a grid of 1 mm that begins at 0."""
    image = np.random.default_rng(len(name)).integers(1, 100, (1, *shape)).astype(np.int16)
    geometry = Geometry.regular(shape, (1, 1, 1))
    places = np.array([[0, 0, 0, 1, 1, 1.0]])
    return Sample(name, name, image, geometry=geometry, labels={"places": places})


@pytest.fixture(scope="module")
def uneven(tmp_path_factory):
    """A large sample, a small one and a flat one in two shards, and their paths."""
    samples = [bright_sample(*one) for one in (
        ("large", (70, 90, 100)), ("small", (30, 40, 50)), ("flat", (1, 60, 100))
    )]  # fmt: skip
    folder, attributes = tmp_path_factory.mktemp("uneven"), {"spacing_mm": (1, 1, 1), "made_by": {}}
    for path, part in ((folder / "a.h5", samples[:2]), (folder / "b.h5", samples[2:])):
        with ShardWriter(path, attributes, [Field("places", shape=BOXES, unit="voxel")]) as writer:
            for sample in part:
                writer.add(sample)
    return samples, [folder / "a.h5", folder / "b.h5"]


def test_plain_h5py_reads_samples_of_any_size_which_take_no_more_space(uneven):
    samples, paths = uneven
    with h5py.File(paths[0]) as shard:
        for row, sample in enumerate(samples[:2]):
            z, y, x = shard["size_vox"][row]
            assert np.array_equal(shard["image"][row, :, :z, :y, :x], sample.image)
        stored, rows = shard["image"].id, [0, 0]
        for number in range(stored.get_num_chunks()):
            rows[stored.get_chunk_info(number).chunk_offset[0]] += 1
        assert shard["image"].chunks == (1, 1, 24, 24, 24)
        assert rows == [3 * 4 * 5, 2 * 2 * 3]


@pytest.mark.parametrize("index", range(3))
def test_a_crop_is_that_part_of_the_whole_and_repeats_its_edges(uneven, index):
    sample, found = uneven[0][index], open_shards(uneven[1])
    spare = np.subtract(found.shape_vox, sample.shape_vox)
    widths = [(n // 2 + 30, n - n // 2 + 30) for n in spare]
    image = np.pad(sample.image, [(0, 0), *widths], mode="edge")
    coverage = np.pad(np.ones(sample.shape_vox), widths)
    boxes = ((0, 0, 0), (3, 4, 5)), ((20, 30, 40), (52, 62, 72)), ((-9, 5, 95), (-2, 9, 120))
    for start, stop in (((0, 0, 0), found.shape_vox), *boxes):
        box = [slice(a + 30, b + 30) for a, b in zip(start, stop, strict=True)]
        assert np.array_equal(found.crop("image", index, start, stop), image[:, *box])
        assert np.array_equal(found.crop("coverage", index, start, stop), coverage[*box])
    # The sample's first voxel is marked, and lies at 0 mm.
    assert found.origin_lps_mm[index] + found.places[index][0, 2::-1] == pytest.approx(0)


def test_plain_h5py_reads_it_one_chunk_a_nodule(tmp_path):
    with h5py.File(make_small(tmp_path / "a.h5", 2)) as shard:
        assert set(shard) == set(ALL)
        for name in (name for name, field in ALL.items() if field.is_array):
            assert shard[name].chunks == (1, *shard[name].shape[1:])
            assert shard[name].compression == "gzip"
            assert shard[name].shuffle
        assert shard["image"].attrs["unit"] == "HU"
        assert shard["sample_id"].asstr()[0] == make_cube(0, 0, SMALL, 4, "phantom", 0).sample_id


def test_real_images_have_no_latent_surface(tmp_path):
    cubes = open_shards(make_small(tmp_path / "a.h5", 1, data_kind="scan"))
    assert "latent" not in cubes.arrays
    with pytest.raises(KeyError, match="latent"):
        cubes.array("latent", 0)


def test_it_travels_to_another_process_without_open_files(tmp_path):
    cubes = open_shards(make_small(tmp_path / "a.h5", 2))
    wanted = checksum(cubes, 1)
    assert checksum(pickle.loads(pickle.dumps(cubes)), 1) == wanted
    for method in ("fork", "spawn"):
        with multiprocessing.get_context(method).Pool(2) as pool:
            assert pool.starmap(checksum, [(cubes, 1)] * 4) == [wanted] * 4


def test_it_reopens_after_close(tmp_path):
    cubes = open_shards(make_small(tmp_path / "a.h5", 1))
    wanted = checksum(cubes, 0)
    cubes.close()
    assert checksum(cubes, 0) == wanted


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


def external(file):
    del file["ratings"]
    file["ratings"] = h5py.ExternalLink("/etc/passwd", "/")


def raw_file(file):
    del file["num_readers"]
    file.create_dataset("num_readers", (2,), "uint8", external=[("/etc/passwd", 0, 2)])


def endless(file):
    del file["diameter_mm"]
    file.create_dataset(
        "diameter_mm", (2, 1 << 40), "float32", chunks=(1, 1024), compression="gzip"
    )


def shorter(file):
    file["image"].resize(1, axis=0)


def smaller(file):
    file["image"].resize(5, axis=3)


def wider(file):
    file["size_vox"][0] = 999


def elsewhere(file):
    file["patient_id"][0] = "../../.ssh"  # where exports would write


CHANGES = (external, raw_file, endless, shorter, smaller, wider, elsewhere)


@pytest.mark.parametrize("change", CHANGES)
def test_a_strangers_shard_reads_no_other_file_and_no_endless_data(tmp_path, change):
    path = make_small(tmp_path / "a.h5", 2)
    with h5py.File(path, "a") as file:
        change(file)
    with pytest.raises(InputError, match="not a valid shard"):
        open_shards(path)


def test_shards_of_different_spacings_are_refused(tmp_path):
    paths = [write_samples(tmp_path / f"{by}.h5", [], spacing_mm=(by, 1, 1)) for by in (1, 2)]
    with pytest.raises(InputError, match="spacing_mm"):
        open_shards(paths)


def test_phantoms_beside_real_images_are_refused(tmp_path):
    paths = [
        make_small(tmp_path / "a.h5", 1),
        make_small(tmp_path / "b.h5", 1, data_kind="scan", first=1),
    ]
    with pytest.raises(InputError, match="mix phantoms"):
        open_shards(paths)


def test_a_cut_out_among_scans_makes_the_set_cut_out(tmp_path):
    paths = [
        make_small(tmp_path / "a.h5", 1, data_kind="scan"),
        make_small(tmp_path / "b.h5", 1, data_kind="cut_out", first=1),
    ]
    assert open_shards(paths).data_kind == "cut_out"


def attributes_of(path):
    found = open_shards(path).attributes
    return {**found, "made_by": json.loads(found["made_by"])}


@pytest.mark.parametrize("change", ["missing", "unknown", "shape", "size", "readers"])
def test_the_writer_refuses_a_sample_that_breaks_the_schema(tmp_path, change):
    attributes = attributes_of(make_small(tmp_path / "a.h5", 1))
    cube = make_cube(0, 0, SMALL, 4, "phantom", 0)
    if change == "missing":
        del cube.labels["staple"]
    elif change == "unknown":
        cube.labels["more"] = 1
    elif change == "shape":
        cube.coverage = cube.coverage[1:]
    elif change == "size":
        cube.geometry = cube.geometry.part([(0, 8), (0, 12), (0, 12)])
        cube.geometry = replace(cube.geometry, axes=(Axis.regular(8, 2.0), *cube.geometry.axes[1:]))
    else:
        cube.num_readers = 9
    with (
        pytest.raises(
            InputError, match=rf"{cube.sample_id} has .*(staple|more|coverage|mm|9 read)"
        ),
        write_whole(tmp_path / "b.h5") as temporary,
        ShardWriter(temporary, attributes, (*FIELDS, LATENT)) as writer,
    ):
        writer.add(cube)
    assert not (tmp_path / "b.h5").exists()


def test_a_full_disk_leaves_nothing_behind(tmp_path):
    attributes = attributes_of(make_small(tmp_path / "a.h5", 1))
    # /dev/full responds to every write with "no space left on device".
    with (
        pytest.raises(InputError, match="disk filled up"),
        write_whole(tmp_path / "b.h5"),
        ShardWriter("/dev/full", attributes, (*FIELDS, LATENT)) as writer,
    ):
        writer.add(make_cube(0, 0, SMALL, 4, "phantom", 0))
    assert sorted(path.name for path in tmp_path.iterdir()) == ["a.h5"]


def test_the_page_of_the_schema_tells_every_dataset(root):
    page = (root / "workflow" / "schemas" / "shard.md").read_text()
    for name in ALL:
        assert f"| `{name}` |" in page
