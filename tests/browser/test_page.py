"""The page that reads chest CTs in a browser: the same findings as read_scan, and no connection."""

import base64
import shutil
import subprocess
import sys
import zipfile

import numpy as np
import pandas as pd
import pydicom
import pytest
import read_scan
import segment_images
import write_page
from browsers import chromium_page, firefox_page, read, wait_until_read
from dicom_factory import write_series
from image_folders import write
from needs import require
from scipy.special import logit
from workflow_copy import FEW_STEPS, call, change, copy_project, failed_logs

from quorum.core.errors import InputError
from quorum.core.model_files import READER, read_model, write_model
from quorum.core.tables import read_table
from quorum.datasets import folder
from quorum.images.geometry import Geometry
from quorum.images.image_files import read_image, write_volume
from quorum.sources.archives import is_archive, unpack

SHAPE, SPACING_MM = (64, 80, 100), (3.0, 2.5, 2.5)
# Centres (z, y, x) and diameters of the balls in the lungs, in mm.
BALLS_MM = (((90, 90, 60), 14), ((110, 110, 190), 20))


def chest() -> np.ndarray:
    """Return a body with two lungs that contain balls: int16 (z, y, x) [HU]."""
    places = np.indices(SHAPE) * np.reshape(SPACING_MM, (3, 1, 1, 1))

    def inside(center, radii):
        shifts = (places - np.reshape(center, (3, 1, 1, 1))) / np.reshape(radii, (3, 1, 1, 1))
        return (shifts**2).sum(0) <= 1

    hu = np.where(inside((95, 100, 125), (1000, 85, 115)), 40, -1000)
    for x in (70, 180):
        hu[inside((95, 100, x), (80, 60, 42))] = -850
    for center, diameter in BALLS_MM:
        hu[inside(center, [diameter / 2] * 3)] = 30
    noise = np.random.default_rng(0).normal(0, 20, SHAPE)
    return (hu + noise).round().astype(np.int16)


@pytest.fixture(scope="module")
def scan(tmp_path_factory):
    """The chest as a file."""
    path = tmp_path_factory.mktemp("chest") / "chest.nii.gz"
    write_volume(path, chest(), Geometry.regular(SHAPE, SPACING_MM, (-120, -95, 40)), "")
    return path


@pytest.fixture(scope="module")
def index(tmp_path_factory):
    """The page's file."""
    out = tmp_path_factory.mktemp("page") / "out"
    write_page.main(["--out-folder", str(out)])
    assert sum(path.stat().st_size for path in out.iterdir()) < 40e6
    return out / "index.html"


@pytest.fixture(scope="module")
def tab():
    with chromium_page() as page:
        yield page


@pytest.fixture
def page(tab, index):
    """The page in Chromium, opened from the disk. Nothing may leave it, and no script may fail."""
    if tab.url != index.as_uri():
        go_to(tab, index.as_uri())
    yield tab
    assert [url for url in tab.requests if not url.startswith(("file:", "blob:", "data:"))] == []
    assert tab.errors == []


@pytest.fixture(scope="module")
def in_python(scan):
    """The folder that read_scan writes for the chest."""
    return read_in_python(scan, scan.parent)


@pytest.fixture
def report(page, in_python):
    """read_scan's report, which shows the first finding in the middle of each plane."""
    go_to(page, (in_python / "report.html").as_uri())
    wait_until_read(page)
    return page


def go_to(page, url: str):
    page.goto("about:blank")
    page.goto(url)


def read_in_python(image, place):
    flags = ["--image", image, "--out-folder", place / "read", "--results", place, "--threads", 1]
    read_scan.main([str(word) for word in flags])
    return place / "read"


def after(page, action, words: str) -> list:
    """Return the findings once the page has answered an action with these words."""
    page.evaluate("document.querySelector('#status').textContent = ''")
    action()
    page.locator("#status", has_text=words).wait_for(timeout=60_000)
    return page.evaluate("window.quorum.findings")


def save(page, reader: str, place):
    """Save as this reader and unpack the archive into a folder; return the archive."""
    page.fill("#reader", reader)
    with page.expect_download() as download:
        page.click("#save")
    archive = place.parent / download.value.suggested_filename
    download.value.save_as(archive)
    with zipfile.ZipFile(archive) as files:
        files.extractall(place)
    return archive


def samples_in(place) -> list:
    source = {**folder.KEYS, "root": str(place)}
    return [folder.read_sample(source, r) for r in folder.list_samples(source).to_dict("records")]


def assert_same(found: list, path):
    """Assert that a page lists the findings of a table."""
    table = pd.read_csv(path, dtype={"lung_rads": str})
    assert len(found) == len(table) > 0
    for one, other in zip(found, table.to_dict("records"), strict=True):
        center = [float(value) for value in other["center_lps_mm"].split()]
        assert np.linalg.norm(np.subtract(one["center_lps_mm"], center)) < 1
        assert one["probability"] == pytest.approx(other["probability"], abs=0.02)
        # Near 1, a probability hides even a large error.
        assert logit(one["probability"]) == pytest.approx(logit(other["probability"]), abs=0.1)
        assert (one["side"], one["is_outlined"]) == (other["side"], other["is_outlined"])
        if one["is_outlined"]:
            for name in ("volume_mm3", "tight_volume_mm3", "diameter_mm"):
                assert one[name] == pytest.approx(other[name], rel=0.03), name
            ratings = {name: other[name] for name in other if name.startswith("rating_")}
            assert len(ratings) == 2 * 9
            assert {name: one[name] for name in ratings} == pytest.approx(ratings, abs=0.05)
            assert one["lung_rads_rule"] == other["lung_rads_rule"]


def test_a_dropped_scan_gives_what_read_scan_gives(page, scan, in_python):
    drop = """(text) => {
        const dataTransfer = new DataTransfer();
        dataTransfer.items.add(new File([Uint8Array.from(atob(text), (c) => c.charCodeAt(0))],
                                        "chest.nii.gz"));
        document.body.dispatchEvent(new DragEvent("drop", { dataTransfer, bubbles: true }));
    }"""
    page.evaluate(drop, base64.b64encode(scan.read_bytes()).decode())
    found = wait_until_read(page)
    assert_same(found, in_python / "findings.csv")
    assert sorted(one["diameter_mm"] for one in found) == pytest.approx([14, 20], abs=2.5)
    assert "Thick slices, 3 mm apart" in page.text_content("#limits")
    listed = page.get_by_role("list", name="Findings").get_by_role("button", pressed=True)
    assert f"lung, {found[0]['diameter_mm']:.1f} mm" in listed.text_content()


def test_the_policy_forbids_connections(page):
    blocked = page.evaluate("""new Promise((resolve) => {
        document.onsecuritypolicyviolation = (event) => resolve(event.effectiveDirective);
        fetch("http://127.0.0.1:8/").catch(() => setTimeout(resolve, 1000));
    })""")
    assert blocked == "connect-src"


@pytest.mark.parametrize(
    ("name", "words"),
    [
        ("broken.nii.gz", "broken.nii.gz is incomplete or damaged"),
        ("broken.zip", "not a complete zip archive"),
        ("broken.dcm", "no complete CT series in broken.dcm"),
        ("photograph.png", "no complete CT series in photograph.png"),
        ("belly.nii", "no lungs were found"),
        ("head.nii", "no lungs were found"),
    ],
)
def test_what_is_no_chest_is_one_line(page, tmp_path, name, words):
    path = tmp_path / name
    path.write_bytes(b"\x1f\x8b no image")
    if name == "photograph.png":
        write(path, chest()[30] > 0)
    elif name.endswith(".nii"):  # a head has some air too
        write(path, chest().clip(-1000 * (name == "head.nii")), (1.0, 1.0, 1.0))
    assert read(page, path) == []
    assert page.get_attribute("body", "data-state") == "failed"
    assert words in page.text_content("#status")


@pytest.mark.slow
def test_dicom_files_are_saved_with_a_valid_segmentation(page, tmp_path):
    """Their rows and columns run backwards, as in twelve of LIDC-IDRI's series."""
    about = {"StudyInstanceUID": "1.2.3", "FrameOfReferenceUID": "1.2.4", "RescaleIntercept": 0}
    about |= {"PixelSpacing": [2.5, 2.5], "ImageOrientationPatient": [-1, 0, 0, 0, -1, 0]}
    paths = write_series(tmp_path / "ct", range(0, 3 * SHAPE[0], 3), chest(), **about)
    found = read(page, paths)
    save(page, "Zoë", tmp_path / "set")
    (seg,) = (tmp_path / "set" / "findings_Zoë").glob("*.seg.dcm")
    assert pydicom.dcmread(seg).StudyInstanceUID == "1.2.3"
    shutil.copy(seg, tmp_path / "ct")
    for place in ("ct", "set"):
        (sample,) = samples_in(tmp_path / place)
        inside = sample.readers.any(0)
        volume_mm3 = inside.sum() * np.prod(SPACING_MM)
        assert volume_mm3 == pytest.approx(sum(one["volume_mm3"] for one in found), rel=0.02)
        assert np.median(sample.image[0][inside]) > -100
    require(bool(shutil.which("dciodvfy")), "dciodvfy is missing (apt-get install dicom3tools)")
    told = subprocess.run(["dciodvfy", seg], capture_output=True, text=True).stderr
    assert [line for line in told.splitlines() if line.startswith("Error")] == []


@pytest.mark.slow
def test_in_the_report_a_finding_is_removed_outlined_again_and_brought_back(report, in_python):
    found = report.evaluate("window.quorum.findings")
    assert_same(found, in_python / "findings.csv")
    scan = report.locator("#scan")
    report.select_option("#plane", "axial")
    ways = [("move", lambda: scan.press("Enter")), ("move", scan.dblclick), ("add", scan.tap)]
    for tool, click in ways:
        report.select_option("#tool", tool)
        assert len(after(report, lambda: scan.press("Delete"), "Removed")) == len(found) - 1
        added = after(report, click, "Outlined")[-1]
        assert added["volume_mm3"] == pytest.approx(found[0]["volume_mm3"], rel=0.1)
        assert added["texture"] == "solid"
    assert report.is_visible("#outdated")
    for _ in range(2 * len(ways)):
        back = after(report, lambda: scan.press("Control+z"), "Undone")
    assert back == found
    assert len(after(report, lambda: report.click("#redo"), "Redone")) == len(found) - 1


@pytest.mark.slow
def test_brush_and_eraser_work_in_three_planes(report):
    first, scan = report.evaluate("window.quorum.findings[0]"), report.locator("#scan")
    scan.scroll_into_view_if_needed()

    def stroke():
        box = scan.bounding_box()
        x, y = box["x"] + box["width"] / 2, box["y"] + box["height"] / 2
        report.mouse.move(x, y)
        report.mouse.down()
        report.mouse.move(x + 150, y - 150, steps=3)
        report.mouse.up()

    # To the right and up is, in LPS: left and forward, left and to the head, back and to the head.
    for plane, way in enumerate([(1, -1, 0), (1, 0, 1), (0, 1, 1)]):
        report.select_option("#plane", ("axial", "coronal", "sagittal")[plane])
        report.select_option("#tool", "brush")
        more = after(report, stroke, "Corrected")[0]
        moved = np.subtract(more["center_lps_mm"], first["center_lps_mm"])
        assert moved @ way / np.linalg.norm(moved) / 2**0.5 > 0.85
        report.select_option("#tool", "eraser")
        less = after(report, stroke, "Corrected")[0]
        assert less["volume_mm3"] < first["volume_mm3"] < more["volume_mm3"]
        for _ in range(2):
            after(report, lambda: scan.press("Control+z"), "Undone")
    for touch in (scan.tap, lambda: scan.press("Space")):
        assert after(report, touch, "Corrected")[0]["volume_mm3"] < first["volume_mm3"]
        after(report, lambda: scan.press("Control+z"), "Undone")


@pytest.mark.slow
def test_two_peoples_corrections_are_two_readers_and_a_session_goes_on(report, index, tmp_path):
    found = report.evaluate("window.quorum.findings")
    archive = save(report, "Müller", tmp_path / "set")
    assert_same(found, tmp_path / "set" / "findings_Müller" / "chest.csv")
    go_to(report, index.as_uri())
    assert read(report, archive) == found
    after(report, lambda: report.click("#remove"), "Removed")
    save(report, "Möller", tmp_path / "set")
    (sample,) = samples_in(tmp_path / "set")
    assert sample.shape_vox == SHAPE
    volumes_mm3 = [(sample.readers >> k & 1).sum() * np.prod(SPACING_MM) for k in range(2)]
    expected = [sum(one["volume_mm3"] for one in kept) for kept in (found[1:], found)]
    assert volumes_mm3 == pytest.approx(expected, rel=0.02)


def test_results_without_a_network_are_refused(tmp_path):
    with pytest.raises(InputError, match="holds no network"):
        write_page.main(["--models", str(tmp_path), "--out-folder", str(tmp_path / "page")])


def train_on(place, steps: int):
    """Return the results of `make run DATA=place`."""
    project = copy_project(place.parent / "project")
    few = FEW_STEPS | dict.fromkeys(("max_steps", "validate_every_steps"), steps)
    change(project / "config" / "folder.yaml", {"train_model": few})
    result = call(project, sys.executable, "scripts/run_workflow.py", "--data", place)
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)
    return project / "results" / "studies" / place.name


@pytest.mark.slow
def test_saved_scans_train_a_network_that_starts_from_the_reader(page, scan, tmp_path):
    for name in ("a", "b"):
        read(page, shutil.copy(scan, tmp_path / f"{name}.nii.gz"))
        for reader in ("ann", "bob"):
            save(page, reader, tmp_path / "set")
    results = train_on(tmp_path / "set", 40)
    log = (results / "logs/train_model/from_reader/fold0_seed0.log").read_text()
    assert "weights in reader" in log
    scores = read_table(results / "score_predictions/from_reader/fold0_seed0.csv", "scores")
    assert {"reader1", "reader2"} <= set(scores["subject"])
    assert scores.query("subject == 'model'")["dice"].min() > 0.5


@pytest.mark.slow
def test_a_page_with_an_own_network_for_mr_gives_what_segment_images_gives(page, tmp_path):
    def case(shape, seed):
        mask = np.zeros(shape, np.uint8)
        mask[3:11, 4:14, 4 + seed : 14 + seed], mask[5:13, 18:28, 12:24] = 1, 2
        return np.random.default_rng(seed).normal(0.3 * mask, 0.03).astype(np.float32), mask

    for k in range(5):
        for name, values in zip(("images", "masks"), case((16, 32, 32), k), strict=True):
            write(tmp_path / "mr" / name / f"{k}.nii.gz", values, (1.0, 1.0, 2.0))
    (model,) = train_on(tmp_path / "mr", 60).rglob("model.pt")
    new = tmp_path / "new" / "new.nii.gz"
    write(new, case((14, 40, 44), 3)[0], (1.1, 1.1, 1.8), (5.0, -7.0, 30.0))
    flags = ["--models", model, "--images", new.parent, "--out-folder", tmp_path / "masks"]
    segment_images.main([str(word) for word in flags])
    write_page.main(["--models", str(model.parents[3]), "--out-folder", str(tmp_path / "page")])
    go_to(page, (tmp_path / "page" / "index.html").as_uri())
    assert [one["structure"] for one in read(page, new)] == ["label 1", "label 2"]
    save(page, "me", tmp_path / "set")
    ours, theirs = (read_image(tmp_path / one / new.name)[0] for one in ("set/masks_me", "masks"))
    assert set(np.unique(theirs)) == {0, 1, 2}
    assert np.count_nonzero(ours != theirs) <= 0.01 * np.count_nonzero(theirs)


@pytest.mark.slow
def test_firefox_finds_the_same(index, scan, in_python):
    with firefox_page(index.as_uri()) as read_there:
        assert_same(read_there([scan]), in_python / "findings.csv")


@pytest.mark.slow
def test_webgpu_finds_the_same(page, scan, tmp_path):
    """Without a graphics card, Chromium runs the shaders slowly: one pass over few voxels."""
    model = read_model(READER / "detection.pt", "detection")
    model["settings"]["flip_axes"], model["spacing_mm"] = [], [4.0] * 3
    write_model(tmp_path / "model.pt", model)
    write_page.main(["--models", str(tmp_path), "--out-folder", str(tmp_path / "page")])
    go_to(page, f"{(tmp_path / 'page' / 'index.html').as_uri()}#gpu")
    assert_same(read(page, scan), read_in_python(scan, tmp_path) / "findings.csv")
    assert page.get_attribute("body", "data-device") == "gpu"


@pytest.mark.slow
@pytest.mark.parametrize("name", [
    "lidc-dicom/LIDC-IDRI-0001", "lidc-dicom/LIDC-IDRI-0002.tar.xz",
    "qin-lung-ct/QIN-LSC-0064.tar.xz", "chest-ct/QIN-LSC-0028.nii.gz",
    "chest-ct/QIN-LUNG-01-0007.nii.gz", "chest-ct/LCTSC-Test-S1-101.nii.gz",
])  # fmt: skip
def test_a_real_scan_gives_what_read_scan_gives(page, real_data, tmp_path, name):
    path = real_data / name
    if path.is_dir():
        found = read(page, shutil.make_archive(tmp_path / "series", "zip", path))
    else:
        found = read(page, unpack(path), "#folder") if is_archive(path) else read(page, path)
    assert_same(found, read_in_python(path, tmp_path) / "findings.csv")
