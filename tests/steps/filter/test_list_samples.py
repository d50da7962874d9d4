"""list_samples: a sample's entry changes if, and only if, the content of its files does."""

import os
from pathlib import Path

import numpy as np
import pytest
from dicom_factory import write_series
from image_folders import make_seg, write

from quorum.config.samples import SamplesConfig
from quorum.data.samples.listing import read_listing
from quorum.data.samples.source import DATASETS
from scripts.filter.list_samples import list_samples

SHAPE = (4, 12, 10)


@pytest.fixture
def root(tmp_path) -> Path:
    return tmp_path / "mine"


def box_mask(width: int) -> np.ndarray:
    mask = np.zeros(SHAPE, np.uint8)
    mask[1:3, 2:8, 2 : 2 + width] = 1
    return mask


def digests(root: Path, kind: str = "folder", **source: object) -> dict[str, str | None]:
    """List the samples in `root`, and return each one's `files_digest` by its id."""
    out = root.parent / "listed"
    list_samples(
        out_samples=out / "samples.parquet",
        out_dropped=out / "dropped.csv",
        out_description=out / "description.json",
        out_names=out / "names.csv",
        source=DATASETS.parse({"kind": kind, "root": str(root), **source}),
        config=SamplesConfig(spacing_mm=(2, 2, 2), shape_vox=None),
    )
    listed = read_listing(out / "samples.parquet")
    return {sample.sample_id: sample.files_digest for sample in listed}


def changed(before: dict[str, str | None], after: dict[str, str | None]) -> list[str]:
    assert before.keys() == after.keys()
    return [sample_id for sample_id in before if before[sample_id] != after[sample_id]]


def write_two_cases(root: Path, suffix: str = ".nii.gz") -> None:
    for name in ("a", "b"):
        write(root / "images" / f"{name}{suffix}", box_mask(3).astype(np.int16) * 100)
        write(root / "masks" / f"{name}{suffix}", box_mask(3))


# Of a .mhd, only the file beside it changes.
@pytest.mark.parametrize("suffix", [".nii.gz", ".mhd"])
@pytest.mark.parametrize("folder", ["images", "masks"])
def test_a_corrected_volume_changes_only_its_own_sample(root, folder, suffix):
    write_two_cases(root, suffix)
    before = digests(root)
    dtype = np.int16 if folder == "images" else np.uint8
    write(root / folder / f"b{suffix}", box_mask(4).astype(dtype))
    assert changed(before, digests(root)) == ["b"]


def test_newer_files_of_the_same_content_and_stray_ones_change_nothing(root):
    write_two_cases(root)
    before = digests(root)
    os.utime(root / "masks" / "a.nii.gz", (2e9, 2e9))
    (root / "masks" / ".DS_Store").write_bytes(b"Finder")
    assert changed(before, digests(root)) == []


def test_without_editable_files_any_change_in_the_root_changes_all_samples(root, monkeypatch):
    monkeypatch.setattr("quorum.data.datasets.folder.FolderSource.editable_files", lambda *_: [])
    write_two_cases(root)
    before = digests(root)
    write(root / "masks/b.nii.gz", box_mask(4))
    assert changed(before, digests(root)) == ["a", "b"]


def test_a_corrected_dicom_segmentation_changes_only_its_own_sample(root, monkeypatch):
    monkeypatch.chdir(root.parent)
    for number in (1, 2):
        uid = f"1.2.826.77.{number}"
        tags = {"SeriesInstanceUID": uid, "PatientID": uid, "FrameOfReferenceUID": "1.2.4"}
        paths = write_series(root / uid, range(0, 12, 3), np.zeros(SHAPE, np.int16), **tags)
        make_seg(paths, box_mask(3), f"1.2.5.{number}").save_as(root / f"{number}.dcm")
    # Users often name their folder by a relative path.
    before = digests(Path(root.name))
    make_seg(paths, box_mask(4), "1.2.5.2").save_as(root / "2.dcm")
    after = digests(Path(root.name))
    assert len(changed(before, after)) == 1

    write_series(root / uid, range(0, 12, 3), np.ones(SHAPE, np.int16), **tags)
    assert changed(after, digests(Path(root.name))) == changed(before, after)


def test_a_corrected_cut_out_changes_the_copies_but_not_the_scan(root, tmp_path):
    write(root / "series" / "scan.nii.gz", np.zeros(SHAPE, np.int16))
    cut_outs = tmp_path / "cut_outs"
    write_two_cases(cut_outs)
    (cut_outs / "volumes.csv").write_text("file,patient_id,annotation_ids\na.nii.gz,p,1\n")
    source = {"lungs": "series/*", "cut_outs": str(cut_outs), "copies": 2}
    before = digests(root, "pasted_nodules", **source)
    write(cut_outs / "masks" / "a.nii.gz", box_mask(4))
    assert changed(before, digests(root, "pasted_nodules", **source)) == ["scan_000", "scan_001"]
