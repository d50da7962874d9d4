"""`make test-data` gives the files that the tests read, and tests without theirs are skipped."""

import hashlib
import itertools
import zipfile

import numpy as np
import pandas as pd
import pytest
import yaml
from download_test_data import SOURCES, DataOrigins, download_test_data
from needs import RealData
from public_collections import public_collection, write_chests
from publisher import serve_folder

from quorum.chest.series.opening import open_series
from quorum.core.errors import InputError
from quorum.core.files import sha256_file, sha256_text
from quorum.data.download.idc_index import index_path, series_by_uid

UID = "1.2.826.7.0"


def download(folder, sources, **options):
    (folder / "sources.yaml").write_text(yaml.safe_dump(sources))
    download_test_data(out_folder=folder / "out", sources=folder / "sources.yaml", **options)


@pytest.mark.slow
def test_a_series_arrives_as_a_folder_an_archive_and_a_volume(tmp_path):
    write_chests(tmp_path / "public", {"P0": UID})
    original = open_series(tmp_path / "public")
    series = {"a/ct": {".": [UID]}, "ct.tar.xz": {"P0/ct": [UID]}, "ct.nii.gz": {".": [UID]}}
    with public_collection(tmp_path / "public", "lidc_idri") as source:
        download(tmp_path, {"series": series}, index=source["index"], endpoint=source["endpoint"])
    for name in series:
        np.testing.assert_array_equal(open_series(tmp_path / "out" / name).voxels, original.voxels)


def test_a_wrong_checksum_leaves_no_file_and_stops_no_other_download(tmp_path):
    with zipfile.ZipFile(tmp_path / "all.zip", "w") as archive:
        archive.writestr("inner/a.csv", "text")
    with serve_folder(tmp_path) as server:
        whole = {"url": f"{server}/all.zip", "sha256": sha256_file(tmp_path / "all.zip")}
        part = whole | {"names": ["a.csv"], "sha256": sha256_text("text")}
        wrong = whole | {"sha256": sha256_text("other")}
        sources = {"files": {"a.csv": part}, "archives": {"bad": wrong, "good": whole}}
        with pytest.raises(InputError, match=r"^the test data bad couldn't"):
            download(tmp_path, sources)
    assert {path.name for path in tmp_path.glob("out/*")} == {"a.csv", "good"}
    assert (tmp_path / "out/a.csv").read_text() == "text"
    assert (tmp_path / "out/good/inner/a.csv").read_text() == "text"


def test_only_the_listed_files_of_an_archive_are_kept(tmp_path):
    busi = DataOrigins.read(SOURCES).archives["busi"]
    with zipfile.ZipFile(tmp_path / "all.zip", "w") as archive:
        for name, number in itertools.product(("benign", "malignant", "normal"), range(1, 160)):
            archive.writestr(f"{busi.root}/{name}/{name} ({number}).png", "")
    with serve_folder(tmp_path) as server:
        served = busi.replace(url=f"{server}/all.zip", sha256=sha256_file(tmp_path / "all.zip"))
        download(tmp_path, {"archives": {"busi": served.to_dict()}})
    assert len(list(tmp_path.glob("out/busi/*/*.png"))) == 3 * 7


def test_nodules_volumes_are_verified_and_placed_in_their_series(real_data, tmp_path):
    real = real_data / "lidc-vois"
    (tmp_path / "image").symlink_to(real / "images")
    (tmp_path / "nodule_mask").symlink_to(real / "masks")
    content = b"".join(path.read_bytes() for path in sorted(real.glob("*/*-0001_R_1.nii.gz")))
    with serve_folder(tmp_path) as server:
        good = {
            "url": server,
            "sha256": hashlib.sha256(content).hexdigest(),
            "nodules": ["0001_R_1"],
        }
        with pytest.raises(InputError, match=r"^the test data bad couldn't"):
            download(tmp_path, {"volumes": {"bad": good | {"nodules": ["0004_R_1"]}, "good": good}})

    (volume,) = pd.read_csv(tmp_path / "out/good/volumes.csv").itertuples()
    assert volume.annotation_ids == "84 85 86 87"
    # From the series' DICOM files.
    assert (volume.series_origin_x_mm, volume.series_origin_y_mm) == (-166.0, -171.7)


@pytest.mark.slow
def test_all_listed_series_are_public():
    folders = DataOrigins.read(SOURCES).series.values()
    uids = [uid for folder in folders for uid in itertools.chain(*folder.values())]
    assert set(series_by_uid(index_path(), uids)["series_uid"]) == set(uids)


def test_a_missing_file_skips_its_test_but_fails_in_ci(tmp_path, monkeypatch):
    monkeypatch.delenv("CI", raising=False)
    with pytest.raises(pytest.skip.Exception, match="busi"):
        RealData(tmp_path) / "busi"
    monkeypatch.setenv("CI", "true")
    with pytest.raises(pytest.fail.Exception, match="busi"):
        RealData(tmp_path) / "busi"
