"""Benchmark of reading a crop of 128^3 voxels from a stored chest CT of 300 x 512 x 512.

    python tests/bench/bench_shards.py

Prints the file's size, and the processor time per crop: from a shard, from an image in one chunk,
and from the same chunks in Blosc2, if `pip install hdf5plugin` was run. Required: 60 ms per crop.

Blosc2 (Zstandard, as in nnU-Net) takes a third of the time for a file of the same size, but
`h5py` alone can't read it. As gzip is fast enough, shards can be opened with any HDF5 tool.
"""

import statistics
import tempfile
import time
from pathlib import Path

import h5py
import numpy as np

from quorum.data.samples.sample import Sample
from quorum.data.samples.shard_writer import ShardWriter
from quorum.data.samples.shards import open_shards
from quorum.images.geometry import Geometry

SHAPE = (300, 512, 512)
CROP_SIDE = 128
NUM_CROPS = 20


def main():
    """Write the image in each way, read crops, and print the comparison."""
    image = make_image()
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "shard.h5")
        with ShardWriter(path, spacing_mm=(1, 1, 1)) as writer:
            writer.add(Sample("ct", "ct", image[None], geometry=Geometry.regular(SHAPE, (1, 1, 1))))
        samples = open_shards(path)
        shard_ms = time_crops(lambda start, stop: samples.crop("image", 0, start, stop))
        print(f"shard: {path.stat().st_size / 1e6:.0f} MB, {shard_ms:.0f} ms per crop")

        for name, options in other_layouts().items():
            path = Path(folder, "other.h5")
            other_ms = time_layout(path, image, options)
            size_mb = path.stat().st_size / 1e6
            print(f"{name}: {size_mb:.0f} MB, {other_ms:.0f} ms, {other_ms / shard_ms:.2f} times")


def make_image() -> np.ndarray:
    """Return a body of 40 HU with lungs of -850 HU, and the noise of a CT: int16 (z, y, x)."""
    z, y, x = np.ix_(*(np.linspace(-1, 1, side, dtype=np.float32) for side in SHAPE))
    is_body = (y / 0.7) ** 2 + (x / 0.9) ** 2 < 1
    is_lung = (z / 0.9) ** 2 + (y / 0.5) ** 2 + (abs(x) - 0.4) ** 2 / 0.1 < 1
    image = np.where(is_body, np.where(is_lung, -850, 40), -1000)
    noise = np.random.default_rng(0).normal(0, 12, SHAPE).astype(np.float32)
    return (image + noise).astype(np.int16)


def other_layouts() -> dict[str, dict[str, object]]:
    """Return the options of `create_dataset` to compare with, by name."""
    layouts = {"one chunk": {"chunks": SHAPE, "compression": "gzip", "shuffle": True}}
    try:
        from hdf5plugin import Blosc2
    except ImportError:
        print("Blosc2 is left out, because hdf5plugin isn't installed")
        return layouts
    blosc = Blosc2(cname="zstd", clevel=5, filters=Blosc2.SHUFFLE)
    return layouts | {"Blosc2": {"chunks": (24, 24, 24), **blosc}}


def time_layout(path, image, options) -> float:
    """Store an image (z, y, x) with h5py's `options`; return the time to read a crop [ms]."""
    with h5py.File(path, "w") as file:
        dataset = file.create_dataset("image", data=image, **options)
        return time_crops(lambda start, stop: dataset[*map(slice, start, stop)])


def time_crops(read) -> float:
    """Return the median processor time of `read(start, stop)` for random crops [ms]."""
    rng = np.random.default_rng(0)
    seconds = []
    for _ in range(NUM_CROPS):
        start = rng.integers(0, np.subtract(SHAPE, CROP_SIDE))
        before = time.process_time()
        read(start, start + CROP_SIDE)
        seconds.append(time.process_time() - before)
    return statistics.median(seconds) * 1e3


if __name__ == "__main__":
    main()
