"""A publisher's web server, and small files in the formats of MedMNIST and of Kohl's crops."""

import contextlib
import functools
import hashlib
import io
import tarfile
import threading
from collections.abc import Iterator
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import numpy as np
from PIL import Image

from quorum_lidc_papers.papers.protocols.probabilistic_unet.settings import RELEASED_PX
from quorum_medmnist.datasets.medmnist.sets import PARTS, SETS

LESION_RADII_PX = (20, 16, 12, 0)
"""Of the four readers' masks in each of Kohl's crops. The last reader saw no lesion."""


@contextlib.contextmanager
def serve_folder(folder: Path) -> Iterator[str]:
    """Yield the address of a local server with the files of a folder."""
    handler = functools.partial(SimpleHTTPRequestHandler, directory=folder)
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        poll_interval_s = 0.01
        threading.Thread(target=server.serve_forever, args=(poll_interval_s,), daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()


def write_medmnist(folder: Path, name: str, images_per_part: int) -> str:
    """Write a set's file, and return its MD5.

    The images are noise. Their classes take turns, and each class is brighter than the one before.
    """
    entry = SETS[name]
    shape = entry.shape_vox if entry.dimensions == 3 else entry.shape_vox[1:]
    if entry.num_channels > 1:
        shape = (*shape, entry.num_channels)
    classes = np.arange(images_per_part) % len(entry.classes)
    labels = np.eye(len(entry.classes))[classes] if entry.is_multi_label else classes[:, None]
    grey_step = 256 // len(entry.classes)

    generator = np.random.default_rng(0)
    arrays = {}
    for part in PARTS:
        images = [
            number * grey_step + generator.integers(grey_step, size=shape) for number in classes
        ]
        arrays[f"{part}_images"] = np.array(images, np.uint8)
        arrays[f"{part}_labels"] = labels.astype(np.uint8)
    path = folder / entry.file_name
    np.savez_compressed(path, **arrays)
    return hashlib.md5(path.read_bytes()).hexdigest()


def disc(radius_px: int) -> np.ndarray:
    """Return a round mask (y, x) in the middle of one of Kohl's crops; empty for a radius of 0."""
    y, x = np.indices((RELEASED_PX, RELEASED_PX)) - (RELEASED_PX - 1) / 2
    return np.hypot(y, x) < radius_px


def kohl_images(part: str, num_patients: int) -> dict[str, np.ndarray]:
    """Return the images (y, x) of one part by their paths. Each patient has two crops."""
    images = {}
    for number in range(num_patients):
        for crop in ("z-105.0_c0", "z-107.5_c1"):
            name = f"LIDC-IDRI-{number:04d}/{crop}"
            images[f"{part}/images/{name}.png"] = np.uint8(255) * disc(LESION_RADII_PX[0])
            for reader, radius_px in enumerate(LESION_RADII_PX):
                images[f"{part}/gt/{name}_l{reader}.png"] = np.uint8(255) * disc(radius_px)
    return images


def write_png_archive(path: Path, images: dict[str, np.ndarray]) -> None:
    """Write images by their paths into a tar archive, compressed if its name ends in `.gz`."""
    with tarfile.open(path, "w:gz" if path.suffix == ".gz" else "w") as archive:
        for name, pixels in images.items():
            stream = io.BytesIO()
            Image.fromarray(pixels).save(stream, "PNG")
            member = tarfile.TarInfo(name)
            member.size = stream.tell()
            archive.addfile(member, io.BytesIO(stream.getvalue()))
