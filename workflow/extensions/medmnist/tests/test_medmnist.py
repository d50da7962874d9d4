"""MedMNIST: its download, its files' axes, and its samples."""

import dataclasses
from collections import Counter
from pathlib import Path

import numpy as np
import pytest
from publisher import serve_folder, write_medmnist

from quorum.config.downloads import PublishedFiles
from quorum.core.errors import InputError
from quorum.data.samples.context import ReadContext
from quorum.data.samples.sample import ListedSample
from quorum_medmnist.datasets.medmnist import MedMnistSource
from quorum_medmnist.datasets.medmnist.files import read_part
from quorum_medmnist.datasets.medmnist.sets import SETS
from scripts.download.download_files import download_files

pytestmark = pytest.mark.keep_in_ci

IMAGES_PER_PART = 4


def download_and_list(source: MedMnistSource, folder: Path) -> list[ListedSample]:
    """Get a set's file into a new folder, and return its samples."""
    files = PublishedFiles(downloads=[source.download])
    download_files(
        files=files, copy=source.root_folder, copy_setting="source.root", out_folder=folder
    )
    return source.list_samples({"files": folder})


@pytest.mark.parametrize(
    ("name", "shape", "second_class"),
    [
        ("pneumoniamnist", (1, 1, 28, 28), "pneumonia"),
        ("dermamnist", (3, 1, 28, 28), "basal cell carcinoma"),
        ("chestmnist", (1, 1, 28, 28), "cardiomegaly"),
        ("nodulemnist3d", (1, 28, 28, 28), "malignant"),
    ],
)
def test_each_kind_of_set_is_downloaded_and_read(name, shape, second_class, tmp_path, monkeypatch):
    md5 = write_medmnist(tmp_path, name, IMAGES_PER_PART)
    monkeypatch.setitem(SETS, name, dataclasses.replace(SETS[name], md5=md5))
    with serve_folder(tmp_path) as url:
        source = MedMnistSource(kind="medmnist", set=name, endpoint=url)
        listed = download_and_list(source, tmp_path / "out")

    parts = Counter(sample.published_part for sample in listed)
    assert parts == dict.fromkeys(("train", "val", "test"), IMAGES_PER_PART)
    sample = source.read_sample(listed[1], ReadContext())
    assert sample.image.shape == shape
    assert sample.shape_vox == source.measure(listed[1]).shape_vox
    assert sample.labels["class"] == listed[1].category == second_class
    assert list(sample.labels) == [field.name for field in source.sample_fields()]


def test_a_pixel_keeps_its_row_column_and_colour(tmp_path):
    write_medmnist(tmp_path, "retinamnist", IMAGES_PER_PART)
    path = tmp_path / "retinamnist.npz"
    with np.load(path) as archive:
        red = archive["val_images"][..., 0]
    images = read_part(path, SETS["retinamnist"], "val").images  # (image, channel, z, y, x)
    assert np.array_equal(images[:, 0, 0], red)


def test_a_file_with_another_checksum_is_refused(tmp_path):
    write_medmnist(tmp_path, "breastmnist", IMAGES_PER_PART)
    source = MedMnistSource(kind="medmnist", root=str(tmp_path))
    with pytest.raises(InputError, match=r"have the MD5.*source\.root"):
        download_and_list(source, tmp_path / "out")
    assert not (tmp_path / "out").exists()


def test_a_wrong_name_suggests_the_right_one():
    with pytest.raises(InputError, match="breastmnist"):
        MedMnistSource(kind="medmnist", set="brestmnist")


def test_the_real_breastmnist_has_the_stated_checksum_and_split(real_data, tmp_path):
    source = MedMnistSource(kind="medmnist", root=str(real_data / "medmnist"))
    listed = download_and_list(source, tmp_path / "out")
    parts = Counter(sample.published_part for sample in listed)
    assert tuple(parts.values()) == (546, 78, 156)
    # BUSI has 210 malignant images, 437 benign and 133 normal ones.
    classes = Counter(sample.category for sample in listed)
    assert classes == {"malignant": 210, "benign or normal": 437 + 133}
