"""The Decathlon's hippocampus: its download, and nnU-Net's folds."""

import hashlib
import json
import tarfile

import numpy as np
import pytest
from image_folders import write
from publisher import serve_folder

from quorum.config.downloads import PublishedFiles
from quorum.core.errors import InputError
from quorum.data.datasets import hippocampus
from quorum.data.datasets.hippocampus import HippocampusSource
from quorum.data.samples.context import ReadContext
from quorum.jobs.study import Study
from scripts.download.download_files import download_files

TASK = "Task04_Hippocampus"
NAMES = [f"hippocampus_{number:03d}" for number in range(10)]


@pytest.fixture
def published(tmp_path):
    """A folder with a small archive in the Decathlon's layout, with one image to predict."""
    root = tmp_path / "published" / TASK
    labels = np.zeros((6, 8, 7), np.uint8)
    labels[2:4, 1:4, 2:5] = 1
    labels[2:4, 4:7, 2:5] = 2
    images = np.random.default_rng(0).uniform(0, 900, (len(NAMES) + 1, *labels.shape))
    for name, image in zip(NAMES, images, strict=False):
        write(root / f"imagesTr/{name}.nii.gz", image.astype(np.float32))
        write(root / f"labelsTr/{name}.nii.gz", labels)
    write(root / "imagesTs/hippocampus_999.nii.gz", images[-1].astype(np.float32))
    names = {"0": "background", "1": "Anterior", "2": "Posterior"}
    (root / "dataset.json").write_text(json.dumps({"modality": {"0": "MRI"}, "labels": names}))
    with tarfile.open(root.with_suffix(".tar"), "w") as archive:
        archive.add(root, TASK)
    return root.parent


def download(published, out) -> HippocampusSource:
    with serve_folder(published) as url:
        source = HippocampusSource(kind="hippocampus", endpoint=url)
        download_files(files=PublishedFiles(downloads=[source.download]), out_folder=out)
    return source


def test_the_downloaded_cases_get_nnunets_folds(published, tmp_path, monkeypatch):
    md5 = hashlib.md5((published / f"{TASK}.tar").read_bytes()).hexdigest()
    monkeypatch.setattr(hippocampus, "_MD5", md5)
    source = download(published, tmp_path / "files")
    listed = source.list_samples({"files": tmp_path / "files"})

    # nnU-Net's KFold cuts the shuffled names into equal runs.
    shuffled = np.random.RandomState(12345).permutation(NAMES)
    expected = {name: f"fold{position // 2}" for position, name in enumerate(shuffled)}
    assert {sample.sample_id: sample.published_part for sample in listed} == expected
    assert source.structure_names() == ("Anterior", "Posterior")
    assert source.read_sample(listed[0], ReadContext()).image.shape == (1, 6, 8, 7)


def test_an_archive_with_another_checksum_is_not_unpacked(published, tmp_path):
    with pytest.raises(InputError, match="MD5"):
        download(published, tmp_path / "files")
    assert not (tmp_path / "files").exists()


def test_its_recipe_is_that_of_an_own_folder(published):
    folder_config = Study.from_config(
        {"source": {"kind": "folder", "root": str(published / TASK)}}
    ).config
    bundled = Study.from_config({"source": {"kind": "hippocampus"}}).config
    assert (bundled.train_model, bundled.make_samples) == (
        folder_config.train_model,
        folder_config.make_samples,
    )
