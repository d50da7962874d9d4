"""NODE21's cubes arrive verified, in one archive that all studies share."""

import hashlib
import zipfile

import pandas as pd
import pytest
from publisher import serve_folder

from quorum.core.errors import InputError
from quorum.data.download.node21 import COMMIT
from scripts.download import download_cubes as step

CUBES = {"1.1_dcm_0.mha": b"first", "1.1_dcm_1.mha": b"second", "1.2_dcm_0.mha": b"not selected"}
FIRST, SECOND, THIRD = CUBES


def publish(folder, cubes: dict[str, bytes]) -> None:
    """Write the archive as GitHub lays it out."""
    with zipfile.ZipFile(folder / f"{COMMIT}.zip", "w") as archive:
        archive.writestr(f"repository-{COMMIT}/README.md", "unwanted")
        for name, content in cubes.items():
            archive.writestr(f"repository-{COMMIT}/nodule_patches/{name}", content)


@pytest.fixture
def download(tmp_path, monkeypatch):
    """A function that gets one series' cubes for a study, and returns their contents by name."""
    checksums = [hashlib.sha256(content).hexdigest() for content in CUBES.values()]
    pd.DataFrame({"file": list(CUBES), "sha256": checksums}).to_csv(tmp_path / "cubes.csv")
    (tmp_path / "nodules.csv").touch()

    def run(series_uid="1.1", study="out"):
        monkeypatch.setattr(step, "read_table", lambda *_: {"series_uid": [series_uid]})
        with serve_folder(tmp_path) as endpoint:
            step.download_cubes(
                nodules=tmp_path / "nodules.csv",
                checksums=tmp_path / "cubes.csv",
                endpoint=endpoint,
                out_folder=tmp_path / study,
            )
        return {path.name: path.read_bytes() for path in (tmp_path / study).glob("*.mha")}

    return run


def test_another_study_takes_other_cubes_without_a_download(download, tmp_path):
    publish(tmp_path, CUBES)
    assert download() == {FIRST: b"first", SECOND: b"second"}
    (tmp_path / f"{COMMIT}.zip").unlink()
    assert download("1.2", study="other") == {THIRD: CUBES[THIRD]}


@pytest.mark.parametrize("cubes", [CUBES | {SECOND: b"sec"}, {FIRST: b"first"}])
def test_a_damaged_or_missing_cube_is_named_and_nothing_is_kept(
    download, cubes, download_cache, tmp_path
):
    publish(tmp_path, cubes)
    with pytest.raises(InputError, match=f"^{SECOND} is missing or damaged.*source.root.*$"):
        download()
    assert not (tmp_path / "out").exists()
    assert not list(download_cache.rglob("*.zip"))


def test_an_archive_that_was_damaged_in_the_cache_is_downloaded_again(
    download, download_cache, tmp_path
):
    publish(tmp_path, CUBES)
    download()
    next(download_cache.rglob("*.zip")).write_bytes(b"PK")
    assert download()[FIRST] == b"first"
