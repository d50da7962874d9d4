"""Small valid shards of synthetic nodules with four readers, for all tests.

    from shard_factory import make_shard
    path = make_shard(tmp_path / "shard00.h5", num_nodules=6, seed=1)

Each nodule is a bright ball (about -100 HU in lung of -800 HU, with noise) near the cube's centre;
its readers' balls have slightly different radii and centres, so they overlap and disagree.
Patients have two nodules each. `first` makes patient ids, annotation ids and nodule ids unique.
"""

import functools
import hashlib
import sys
import tempfile
from pathlib import Path

import numpy as np

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "scripts"))

from quorum.datasets.lidc.cubes import FIELDS, LATENT
from quorum.datasets.lidc.ratings import RATINGS
from quorum.images.geometry import Axis, Geometry
from quorum.samples.consensus import TIE_RULE, level_mask
from quorum.samples.sample import Sample
from quorum.samples.shard_writer import ShardWriter
from quorum.samples.sample import MAX_READERS

SHAPE = (40, 80, 80)


def make_shard(
    path,
    num_nodules: int = 4,
    *,
    seed: int = 0,
    shape=SHAPE,
    num_readers: int = 4,
    data_kind: str = "phantom",
    first: int = 0,
    uncovered_slices: int = 0,
    radii_mm=None,
):
    """Write a shard and return its path.

    Parameters
    ----------
    path : str or Path
    num_nodules : int
        0 is valid.
    seed : int
    shape : tuple of int
        Cube in voxels (z, y, x), 1 mm each.
    num_readers : int
        1 to 8.
    data_kind : str
        phantom (has a latent surface), scan or cut_out.
    first : int
        Number of the first nodule; use different ones for the shards of a test.
    uncovered_slices : int
        Number of uncovered slices at each end in z.
    radii_mm : sequence of float, optional
        One per nodule, instead of 3 to 8 mm at random.
    """
    radii = None if radii_mm is None else tuple(radii_mm)
    rest = (seed, tuple(shape), num_readers, data_kind, first, uncovered_slices, radii)
    Path(path).write_bytes(shard_content(num_nodules, *rest))
    return path


@functools.lru_cache(maxsize=32)
def shard_content(
    num_nodules, seed, shape, num_readers, data_kind, first, uncovered_slices, radii_mm
) -> bytes:
    """Return a shard as bytes; kept, since many tests damage the same one."""
    attributes = {
        "spacing_mm": [1.0] * 3,
        "shape_vox": list(shape),
        "mask_rule": "synthetic balls",
        "image_kernel": "synthetic",
        "coverage_rule": "synthetic",
        "staple_rule": "the readers' share",
        "staple_padding_vox": 8,
        "tie_rule": TIE_RULE,
        "rating_names": list(RATINGS),
        "made_by": {"script": "shard_factory"},
    }
    fields = (*FIELDS, LATENT) if data_kind == "phantom" else FIELDS
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "shard00.h5")
        with ShardWriter(path, attributes, fields) as writer:
            for number in range(first, first + num_nodules):
                radius = None if radii_mm is None else radii_mm[number - first]
                cube = make_cube(
                    number, seed, shape, num_readers, data_kind, uncovered_slices, radius
                )
                writer.add(cube)
        return path.read_bytes()


def make_cube(
    number, seed, shape, num_readers, data_kind, uncovered_slices, radius_mm=None
) -> Sample:
    """Return one synthetic nodule."""
    generator = np.random.default_rng([seed, number])
    radius = generator.uniform(3, 8) if radius_mm is None else radius_mm
    middle = (np.array(shape) - 1) / 2 + generator.uniform(-0.5, 0.5, 3)
    latent = ball(shape, middle, radius)
    readers = np.zeros(shape, np.uint8)
    for k in range(num_readers):
        shifted = middle + generator.normal(0, 0.6, 3)
        readers |= ball(shape, shifted, radius * generator.uniform(0.85, 1.15)) << k
    image = np.where(latent, -100, -800) + generator.normal(0, 30, shape)
    coverage = np.ones(shape, np.uint8)
    if uncovered_slices:
        keep = slice(uncovered_slices, -uncovered_slices)
        coverage[:uncovered_slices] = coverage[-uncovered_slices:] = 0
        readers[:uncovered_slices] = readers[-uncovered_slices:] = 0
        image = np.pad(image[keep], ((uncovered_slices,) * 2, (0, 0), (0, 0)), mode="edge")
    marked = np.arange(MAX_READERS) < num_readers
    volumes = np.array([float((readers >> k & 1).sum()) for k in range(MAX_READERS)])
    ratings = generator.integers(1, 6, (len(RATINGS), MAX_READERS)).astype(float)
    if radius_mm is not None:
        ratings[RATINGS.index("malignancy")] = 5 if radius > 5 else 1
    uid = f"2.25.{10**9 + number // 2}"
    name = hashlib.sha256(f"{number}".encode()).hexdigest()
    labels = {
        "staple": (np.bitwise_count(readers) / num_readers).astype(np.float16),
        "center_lps_mm": np.zeros(3),
        "native_spacing_mm": np.array([2.5, 0.7, 0.7]),
        "volume_native_mm3": np.where(marked, volumes, np.nan),
        "consensus_native_mm3": float(level_mask(readers, num_readers, 0.5).sum()),
        "diameter_mm": 2 * radius,
        "is_truncated": False,
        "reader_status": marked.astype(np.uint8),
        "ratings": np.where(marked, ratings, np.nan),
        "images_uid": uid,
        "series_uid": uid if data_kind != "phantom" else f"1.3.6.1.{number // 2}",
        "annotation_ids": " ".join(str(10 * number + k) for k in range(num_readers)),
    }
    if data_kind == "phantom":
        labels["latent"] = latent
    axes = tuple(Axis.regular(length, 1.0) for length in shape)
    return Sample(
        sample_id=f"{name[:8]}-{name[8:16]}",
        patient_id=f"TEST-{number // 2:04d}",
        image=np.round(image).astype(np.int16)[None],
        readers=readers[None],
        num_readers=num_readers,
        coverage=coverage,
        geometry=Geometry(axes, -(np.array(shape[::-1]) - 1) / 2.0, np.eye(3)),
        data_kind=data_kind,
        labels=labels,
    )


def ball(shape, center, radius) -> np.ndarray:
    """Return a ball: uint8 (z, y, x), 1 inside."""
    axes = np.ogrid[tuple(slice(length) for length in shape)]
    distance = sum((axis - middle) ** 2 for axis, middle in zip(axes, center, strict=True))
    return (distance <= radius**2).astype(np.uint8)
