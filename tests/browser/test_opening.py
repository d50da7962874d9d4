"""The page opens every kind of export as Python does: the same voxels, the same sentences."""

import base64
import gzip
import json
import shutil
import subprocess
import zipfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import pydicom
import pytest
from browsers import chromium_page
from hospital_exports import EXPORTS, write_slices
from needs import require
from playwright.sync_api import Page

from quorum.core.npm import fetch_packages
from quorum.core.paths import PAGE
from quorum.images.geometry import flip_array
from quorum.images.scans import Scan
from quorum.screening.outputs.page_bundle import bundle_script
from quorum.screening.outputs.page_constants import shared_constants
from quorum.screening.series.opening import open_series

pytestmark = pytest.mark.slow

FORMAT_LIBRARIES = ("dicom", "dcmjs", "fflate")
MAX_UNPACKED_BYTES = 4_000_000
OPEN_CHOSEN_FILES = """async (input) => {
    try {
        const { openScan } = modules.open_scan;
        const { scan, remarks, repairs } = await openScan([...input.files], assets);
        const reader = new FileReader();
        reader.readAsDataURL(new Blob([scan.data]));
        await new Promise((resolve) => (reader.onload = resolve));
        return { ...scan, data: reader.result.split(",")[1], remarks, repairs };
    } catch (error) {
        return { error: error.message };
    }
}"""
WRITE_SEG = """async (input) => {
    const { scan, headers } = await modules.open_scan.openScan([...input.files], assets);
    const mask = { start: [3, 4, 5], shape: [2, 2, 2], data: new Uint8Array(8).fill(1) };
    const finding = { columns: { probability: 0.9 }, mask };
    return [...modules.dicom_seg.writeDicomSeg(scan, [finding], headers, "me")];
}"""
DEFINE_ASSETS = """window.assets = {};
for (const [name, base64] of Object.entries(files)) {
    const bytes = Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
    assets[name] = new Blob([bytes], { type: "text/javascript" });
}"""


def write_opener(path: Path) -> None:
    """Write a page with only the modules that open a scan, and two inputs for files."""
    constants = shared_constants() | {"MODELS": {}, "IS_TRAINED_ON_SIMULATIONS": False}
    constants["MAX_UNPACKED_BYTES"] = MAX_UNPACKED_BYTES
    libraries = fetch_packages(PAGE / "packages.yaml")
    files = {file.name: file.read_bytes() for file in libraries if file.stem in FORMAT_LIBRARIES}
    files["dicom_worker.js"] = bundle_script("dicom_worker", constants).encode()
    encoded = {name: base64.b64encode(content).decode() for name, content in files.items()}
    path.write_text(
        '<meta charset="utf-8"><input type="file" id="file">'
        '<input type="file" id="folder" webkitdirectory>'
        f"<script>{bundle_script('open_scan', constants)}</script>"
        f"<script>const files = {json.dumps(encoded)}; {DEFINE_ASSETS}</script>",
        encoding="utf-8",
    )


@pytest.fixture(scope="module")
def opener(tmp_path_factory) -> Iterator[Page]:
    """A tab of Chromium with the page of `write_opener`."""
    path = tmp_path_factory.mktemp("opener") / "index.html"
    write_opener(path)
    with chromium_page() as page:
        page.goto(path.as_uri())
        yield page


def open_in_page(page: Page, path: Path) -> dict[str, Any]:
    """Return the page's `Scan` of a file or folder with its sentences, or else its `error`."""
    file_input = page.locator("#folder" if path.is_dir() else "#file")
    file_input.set_input_files(path)
    return file_input.evaluate(OPEN_CHOSEN_FILES)


def assert_same_scan(opened: dict[str, Any], scan: Scan) -> None:
    """Assert that the page's scan has Python's grid and voxels; halves may be rounded otherwise."""
    grid = scan.geometry.canonical()
    assert tuple(opened["shape"]) == grid.shape
    assert opened["spacingMm"] == pytest.approx(grid.spacing_mm, abs=1e-5)
    assert opened["originLpsMm"] == pytest.approx(grid.origin_lps_mm, abs=1e-3)
    assert np.allclose(opened["axes"], [grid.vector(axis) for axis in range(3)], atol=1e-5)
    page_hu = np.frombuffer(base64.b64decode(opened["data"]), np.int16).reshape(grid.shape)
    python_hu = flip_array(scan.voxels, scan.geometry.canonical_flips())
    assert np.abs(page_hu - python_hu).max() <= 1


@pytest.mark.parametrize("name", [name for name in EXPORTS if EXPORTS[name].refusal])
def test_the_page_refuses_an_unusable_export_with_the_reason(opener, tmp_path, name):
    export = EXPORTS[name]
    opened = open_in_page(opener, export.write(tmp_path / name))
    assert export.refusal in opened["error"]


@pytest.mark.parametrize("name", [name for name in EXPORTS if not EXPORTS[name].refusal])
def test_the_page_opens_an_export_as_python_does(opener, tmp_path, name):
    export = EXPORTS[name]
    path = export.write(tmp_path / name)
    opened = open_in_page(opener, path)
    scan = open_series(path)
    assert opened.get("error") is None
    assert_same_scan(opened, scan)
    assert opened["isSideKnown"] == scan.is_side_known
    assert opened["repairs"] == ([f"About the series: {scan.repairs}."] if scan.repairs else [])
    assert opened["remarks"] == list(scan.remarks)


def test_the_page_refuses_a_truncated_rle_frame(opener, tmp_path):
    path = write_slices(tmp_path / "CT")[20]
    dataset = pydicom.dcmread(path)
    dataset.compress(pydicom.uid.RLELossless)
    (frame,) = pydicom.encaps.generate_frames(dataset.PixelData, number_of_frames=1)
    dataset.PixelData = pydicom.encaps.encapsulate([frame[:-4]])
    dataset.save_as(path)
    assert "truncated" in open_in_page(opener, tmp_path / "CT")["error"]


def test_archives_inside_an_archive_share_its_budget(opener, tmp_path):
    with zipfile.ZipFile(tmp_path / "export.zip", "w", zipfile.ZIP_DEFLATED) as archive:
        for path in write_slices(tmp_path / "CT"):
            archive.write(path, path.name)
        for name in ("first.gz", "second.gz"):
            archive.writestr(name, gzip.compress(bytes(MAX_UNPACKED_BYTES // 2)))
    opened = open_in_page(opener, tmp_path / "export.zip")
    assert opened["remarks"] == ["Unreadable files were skipped: 1."]


@pytest.mark.parametrize("start", [0, 132], ids=["preamble", "no preamble"])
def test_a_deflated_file_that_inflates_beyond_the_limit_is_skipped(opener, tmp_path, start):
    *_, path = write_slices(tmp_path / "CT")
    dataset = pydicom.dcmread(path)
    dataset.EncapsulatedDocument = bytes(2 * MAX_UNPACKED_BYTES)
    dataset.file_meta.TransferSyntaxUID = pydicom.uid.DeflatedExplicitVRLittleEndian
    bomb = path.with_name("bomb.dcm")
    dataset.save_as(bomb)
    bomb.write_bytes(bomb.read_bytes()[start:])
    opened = open_in_page(opener, tmp_path / "CT")
    assert opened["remarks"] == ["Unreadable files were skipped: 1."]


def write_odd_series(folder: Path) -> None:
    """Write slices with header values that hospital systems write, and DICOM doesn't allow."""
    write_slices(folder, PatientSex="U", SliceThickness=None, PatientBirthDate="00000000")


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("write", [write_odd_series, EXPORTS["enhanced_multi_frame"].write])
def test_the_page_saves_a_valid_seg(opener, tmp_path, write):
    require(bool(shutil.which("dciodvfy")), "dciodvfy is missing (apt-get install dicom3tools)")
    write(tmp_path / "series")
    file_input = opener.locator("#folder")
    file_input.set_input_files(tmp_path / "series")
    seg = tmp_path / "seg.dcm"
    seg.write_bytes(bytes(file_input.evaluate(WRITE_SEG)))
    lines = subprocess.run(["dciodvfy", seg], capture_output=True, text=True).stderr.splitlines()
    # The validator names the kind of DICOM object that it has recognised.
    assert "Segmentation" in lines
    assert [line for line in lines if line.startswith("Error")] == []
