"""Samples in memory and streamed: the same batches, the same digest, and errors that name them."""

import os
import shutil
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import h5py
import numpy as np
import pytest
import torch
from model_factory import QUICK, SHAPE, assert_same_run, tiny_task
from needs import ROOT
from shard_factory import make_consensus, make_shard

from quorum.core.errors import InputError
from quorum.data.samples.sample import Sample
from quorum.data.samples.shard_writer import ShardWriter
from quorum.data.samples.shards import open_shards
from quorum.images.label_map import LabelMap
from quorum.learning.training import local_copies, memory, processes
from quorum.learning.training import store as store_module
from quorum.learning.training.batches import clip_starts, fixed_spec
from quorum.learning.training.crops import crop_batch, read_crops
from quorum.learning.training.hardware import Hardware
from quorum.learning.training.local_copies import copy_to_local_disk
from quorum.learning.training.records import load_record
from quorum.learning.training.step_sequence import Steps
from quorum.learning.training.store import (
    StreamedStore,
    fits_memory,
    load_store,
    store_digest,
)

STREAMING = Hardware(loading="workers")


def has_read_whole_samples(store: StreamedStore) -> bool:
    """Return whether the cached property `arrays`, which reads them, has been used."""
    return "arrays" in vars(store)


def test_streamed_cubes_give_the_very_same_run(cohort, tmp_path):
    experiment = cohort.write_experiment(
        max_steps=4, accumulate_batches=2, target="consensus", consensus="shape", **QUICK
    )
    files = make_consensus(cohort.shards, "shape")
    digests = set()
    for loading in ("memory", "workers"):
        hardware = Hardware(loading=loading)
        cohort.train(experiment, tmp_path / loading, consensus_files=files, hardware=hardware)
        digests.add(load_record(tmp_path / loading / "record.json").training.data_sha256)
    assert_same_run(tmp_path / "memory", tmp_path / "workers")
    assert len(digests) == 1


@pytest.mark.slow
def test_workers_that_are_spawned_as_on_macos_give_the_same_run(cohort, tmp_path, monkeypatch):
    experiment = cohort.write_experiment(max_steps=4)
    for method in ("fork", "spawn"):
        monkeypatch.setattr(processes, "START_METHOD", method)
        cohort.train(experiment, tmp_path / method, hardware=STREAMING)
    assert_same_run(tmp_path / "fork", tmp_path / "spawn")


@pytest.mark.parametrize("displacement_vox", [0.0, 3.5])
def test_streamed_batches_equal_those_in_memory_and_read_only_crops(cohort, displacement_vox):
    """The tiny task has six steps, and crops of at most 32 voxels a side."""
    cubes = open_shards(cohort.shards)
    indices = [3, 1, 8, 20]
    elastic = {"max_displacement_vox": displacement_vox, "grid_vox": 8}
    task = tiny_task(elastic=elastic, max_hidden_end_slices=4, flip_axes=["z", "x"])
    in_memory = Steps(task, load_store(cubes, indices), seed=0)
    streamed = StreamedStore(cubes, indices)
    assert len(Steps(task, streamed, seed=0, first=2)) == 6 - 2

    for number in range(6):
        # A streamed step brings a store of its own, with only what its crops need.
        step = Steps(task, streamed, seed=0, first=number)[0]
        ((store, spec),) = step.specs
        assert step.number == number
        assert max(store.arrays["image"].shape[2:]) <= 32 + 2 * np.ceil(displacement_vox)
        ((whole_store, whole_spec),) = in_memory[number].specs
        expected = task.make_batch(whole_store, whole_spec)
        torch.testing.assert_close(task.make_batch(store, spec), expected, rtol=0, atol=0)
    assert not has_read_whole_samples(streamed)


def test_parts_of_a_streamed_store_keep_changed_arrays(cohort):
    store = StreamedStore(open_shards(cohort.shards), [0, 1])
    store.arrays["image"] = torch.zeros_like(store.arrays["image"])
    assert not store.part(first=1, stop=2).arrays["image"].any()


def test_the_digest_depends_on_the_images_and_their_order_but_reads_none(cohort, tmp_path):
    cubes = open_shards(cohort.shards)
    other_cubes = open_shards(make_shard(tmp_path / "other.h5", 12, shape=SHAPE))
    streamed = StreamedStore(cubes, [0, 1])
    with_other_images = StreamedStore(other_cubes, [0, 1])
    in_other_order = StreamedStore(cubes, [1, 0])
    digests = {store_digest(store) for store in (streamed, with_other_images, in_other_order)}
    assert len(digests) == 3
    assert store_digest(streamed) == store_digest(load_store(cubes, [0, 1]))
    assert not has_read_whole_samples(streamed)


@pytest.mark.parametrize("workers", [0, 1])
def test_a_damaged_cube_is_named_by_worker_processes_too(cohort, tmp_path, monkeypatch, workers):
    bad = tmp_path / "bad.h5"
    shutil.copyfile(cohort.shards[0], bad)
    # Overwrite the start of one compressed chunk of the images.
    with h5py.File(bad) as file:
        offset = file["image"].id.get_chunk_info(3).byte_offset
    with bad.open("r+b") as file:
        file.seek(offset)
        file.write(b"\xff" * 64)
    monkeypatch.setattr(store_module, "_MIN_SAMPLES_FOR_WORKERS", 1)
    with pytest.raises(InputError, match=r"bad\.h5"):
        load_store(open_shards(bad), range(6), workers=workers)


def test_an_input_error_in_a_streaming_worker_keeps_its_message(cohort, tmp_path, monkeypatch):
    def fail(*_):
        raise InputError("the shard bad.h5 is damaged", "a whole shard", "make it again")

    monkeypatch.setattr(StreamedStore, "read_boxes", fail)
    with pytest.raises(InputError, match=r"^the shard bad\.h5 is damaged; expected a whole shard"):
        cohort.train(cohort.write_experiment(), tmp_path, hardware=STREAMING)


def test_loading_with_two_workers_gives_the_same_arrays(cohort, monkeypatch):
    cubes = open_shards(cohort.shards)
    indices = [5, 2, 17, 9]
    alone = load_store(cubes, indices, arrays=("label_map", "latent"))
    monkeypatch.setattr(store_module, "_MIN_SAMPLES_FOR_WORKERS", 1)
    together = load_store(cubes, indices, arrays=("label_map", "latent"), workers=2)
    torch.testing.assert_close(together.arrays, alone.arrays, rtol=0, atol=0)


def test_samples_may_take_half_of_the_free_memory(monkeypatch):
    """With their masks, 897 of these cubes take 1.6 GB."""
    cube_vox = 40 * 80 * 80
    monkeypatch.setattr(memory, "used_mb", lambda: 0)
    assert fits_memory(100 * cube_vox, device="cpu", memory_mb=3000)
    assert not fits_memory(897 * cube_vox, device="cpu", memory_mb=2000)
    # `mem_get_info` returns the GPU's free bytes, and its total, which doesn't matter here.
    monkeypatch.setattr(torch.cuda, "mem_get_info", lambda: (3000 * 10**6, 0))
    assert not fits_memory(897 * cube_vox, device="cuda")
    monkeypatch.setattr(torch.cuda, "mem_get_info", lambda: (4000 * 10**6, 0))
    assert fits_memory(897 * cube_vox, device="cuda")


@pytest.mark.parametrize(("used_mb", "fits"), [(300, True), (2000, False)])
def test_what_the_process_holds_counts_against_the_jobs_memory(monkeypatch, used_mb, fits):
    """The samples take 1.6 GB: less than half of the job's memory."""
    monkeypatch.setattr(memory, "device_memory", lambda _: memory.DeviceMemory(80_000, 80_000))
    monkeypatch.setattr(memory, "used_mb", lambda: used_mb)
    assert fits_memory(897 * 40 * 80 * 80, device="cuda", memory_mb=3500) is fits


@pytest.mark.parametrize(
    ("gpu_mb", "job_mb", "num_processes", "fits"),
    [
        (80_000, 3_500, 1, False),
        (80_000, 64_000, 1, True),
        (80_000, 64_000, 4, False),
        (16_000, 64_000, 1, False),
    ],
)
def test_samples_must_fit_both_the_job_and_the_gpu(
    monkeypatch, gpu_mb, job_mb, num_processes, fits
):
    memories = {
        "cpu": memory.DeviceMemory(500_000, 500_000),
        "cuda": memory.DeviceMemory(gpu_mb, gpu_mb),
    }
    monkeypatch.setattr(memory, "device_memory", memories.get)
    limits = {"device": "cuda", "memory_mb": job_mb, "num_processes": num_processes}
    # These scans take 14 GB.
    assert fits_memory(500 * 160**3, **limits) is fits


@pytest.fixture
def local_disk(tmp_path, monkeypatch, caplog) -> Path:
    """A node's local folder, as $TMPDIR."""
    caplog.set_level("INFO", logger="quorum")
    folder = tmp_path / "node"
    folder.mkdir()
    monkeypatch.setenv("TMPDIR", str(folder))
    return folder


def test_local_copies_equal_the_shards_and_are_shared_until_the_last_process_ends(
    cohort, local_disk, monkeypatch, caplog
):
    at_exit = []

    def register(function, *args, **kwargs):
        at_exit.append(lambda: function(*args, **kwargs))

    monkeypatch.setattr(local_copies.atexit, "register", register)
    cubes = open_shards(cohort.shards)
    copies = copy_to_local_disk(cubes)
    assert len(copies.paths) == len(cohort.shards)
    assert all(path.startswith(str(local_disk)) for path in copies.paths)
    for index in (0, len(cubes) - 1):
        np.testing.assert_array_equal(copies.image(index), cubes.image(index))
        np.testing.assert_array_equal(copies.readers(index), cubes.readers(index))
    assert cubes.paths == [str(path) for path in cohort.shards]
    (message,) = caplog.messages
    assert message.startswith("2 shards, ")

    # Another process finds the copies, and keeps them after the first has ended.
    assert copy_to_local_disk(cubes).paths == copies.paths
    assert caplog.messages[-1].startswith("0 shards, ")
    end_first, end_second = at_exit
    end_first()
    assert all(map(os.path.exists, copies.paths))
    end_second()
    assert list(local_disk.iterdir()) == []


def test_nothing_is_copied_if_tmpdir_is_the_default_missing_or_unset(cohort, monkeypatch, tmp_path):
    cubes = open_shards(cohort.shards)
    for value in ("/tmp", "/tmp/", str(tmp_path / "missing")):
        monkeypatch.setenv("TMPDIR", value)
        assert copy_to_local_disk(cubes) is cubes
    monkeypatch.delenv("TMPDIR")
    assert copy_to_local_disk(cubes) is cubes


def test_nothing_is_copied_to_a_disk_with_only_5_percent_to_spare(
    cohort, local_disk, monkeypatch, caplog
):
    cubes = open_shards(cohort.shards)
    size = sum(path.stat().st_size for path in cohort.shards)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=size * 1.05))
    assert copy_to_local_disk(cubes) is cubes
    assert list(local_disk.iterdir()) == []
    assert "are free in" in caplog.text


@pytest.mark.slow
@pytest.mark.parametrize("name", ["node", "a_path_too_long_for_a_socket_" * 4])
def test_a_training_that_streams_reads_the_copies_and_leaves_none(cohort, tmp_path, name):
    node = tmp_path / name
    node.mkdir()
    # This network spares the process the import of MONAI, which takes seconds.
    network = {"name": "compact_unet", "channels": [4, 8]}
    experiment = cohort.write_experiment(network=network, max_steps=1)
    flags = cohort.train_flags(experiment, tmp_path / "run")
    result = subprocess.run(
        [sys.executable, ROOT / "scripts/train/train_model.py", *flags, "--loading", "workers"],
        env=os.environ | {"TMPDIR": str(node)},
        capture_output=True,
        text=True,
        check=False,
        timeout=300,
    )
    assert result.returncode == 0, result.stderr
    assert f"copied to {node}" in result.stderr
    assert (tmp_path / "run" / "model.pt").is_file()
    assert not list(node.glob("quorum_shards_*"))


def test_samples_of_several_sizes_give_the_same_crops_from_memory_as_alone(tmp_path):
    """Each is smaller than the crop along some axis, and larger along another."""
    rng = np.random.default_rng(0)
    with ShardWriter(tmp_path / "a.h5", spacing_mm=(1, 1, 1), structures=["a", "b"]) as writer:
        for number, shape in enumerate([(6, 30, 12), (20, 9, 25)]):
            masks = LabelMap.from_readers(rng.integers(0, 4, (2, *shape), np.uint8))
            image = rng.integers(-900, 300, (1, *shape), np.int16)
            writer.add(Sample(f"case{number}", "p", image, masks, num_readers=2))
    samples = open_shards(tmp_path / "a.h5")
    alone = [load_store(samples, [index]) for index in range(2)]
    store = StreamedStore(samples, [0, 1])
    store.keep_in_memory()
    samples.close()
    (tmp_path / "a.h5").unlink()

    crop_vox = (8, 16, 16)
    settings = tiny_task().settings
    starts = clip_starts(3, samples.size_vox, crop_vox)
    crops = crop_batch(*read_crops(store, fixed_spec([0, 1], starts), crop_vox), crop_vox, settings)
    assert crops.is_valid.sum((1, 2, 3)).tolist() == [6 * 16 * 12, 8 * 9 * 16]
    for row, single_sample in enumerate(alone):
        expected = crop_batch(single_sample, fixed_spec([0], starts[row]), crop_vox, settings)
        assert torch.equal(crops.inputs[row], expected.inputs[0])
        assert torch.equal(crops.labels.readers[row], expected.labels.readers[0])


def test_padded_samples_give_the_same_warped_crops_as_streamed_ones(tmp_path):
    rng = np.random.default_rng(0)
    with ShardWriter(tmp_path / "a.h5", spacing_mm=(1, 1, 1), structures=["a", "b"]) as writer:
        for number, shape in enumerate([(6, 30, 12), (20, 9, 45), (18, 40, 40)]):
            masks = LabelMap.from_readers(rng.integers(0, 4, (2, *shape), np.uint8))
            image = rng.integers(-900, 300, (1, *shape), np.int16)
            writer.add(Sample(f"case{number}", "p", image, masks, num_readers=2))
    streamed = StreamedStore(open_shards(tmp_path / "a.h5"), range(3))
    always = {"probability": 1.0}
    task = tiny_task(rotation=always, scaling=always, elastic={"max_displacement_vox": 2})
    crop_vox = task.settings.train_crop_vox
    for number in range(5):
        streamed_crops, padded_crops = (
            crop_batch(*Steps(task, store, seed=0)[number].specs[0], crop_vox, task.settings)
            for store in (streamed, streamed.padded("cpu"))
        )
        torch.testing.assert_close(padded_crops, streamed_crops, rtol=0, atol=0)
