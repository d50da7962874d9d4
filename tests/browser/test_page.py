"""The page that reads scans in a browser: the same findings as read_scan, and no connection."""

import base64
import dataclasses
import shutil
import subprocess
import zipfile
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

import numpy as np
import pandas as pd
import pydicom
import pytest
from browsers import (
    BrowserLog,
    PageFinding,
    chromium_page,
    firefox_page,
    listed_findings,
    read_in_chromium,
    wait_for_findings,
)
from dicom_factory import write_series
from image_folders import write
from needs import require
from numpy.typing import NDArray
from playwright.sync_api import Page
from scipy.special import logit
from workflow_copy import call_steps, change, copy_project

from quorum.chest.rating_scales import CATEGORIES, SCALE_ENDS
from quorum.cli.export_onnx import export_onnx
from quorum.cli.predict import predict
from quorum.cli.read_scan import read_scan
from quorum.cli.write_page import write_page
from quorum.core.archives import unpack
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.samples.context import ReadContext
from quorum.data.samples.sample import Sample
from quorum.data.samples.source import DATASETS
from quorum.images.geometry import Geometry
from quorum.images.image_files import read_image, write_volume
from quorum.learning.training.model_files import load_model, pretrained_path
from quorum.results.export.screening_models import export_screening_model
from quorum.screening.settings import ReadingConfig

SHAPE = (64, 80, 100)
SPACING_MM = (3.0, 2.5, 2.5)
VOXEL_MM3 = np.prod(SPACING_MM)
NODULE_CENTERS_ZYX_MM = ((90, 90, 60), (110, 110, 190))
NODULE_DIAMETERS_MM = (14, 20)
LEFT_LUNG_MM = ((95, 100, 180), (80, 60, 42))
"""Its centre and its radii, along z, y and x."""
MAX_PAGE_BYTES = 40e6
# A nodule, and a tumour.
REAL_SCANS = (
    "lidc-dicom/LIDC-IDRI-0001",
    pytest.param("qin-lung-ct/QIN-LSC-0064.tar.xz", marks=pytest.mark.release),
)


def ellipsoid(center_mm: Sequence[float], radii_mm: Sequence[float]) -> NDArray[np.bool_]:
    """Return a mask on the chest's grid; centre and radii are z, y, x."""
    positions_mm = np.moveaxis(np.indices(SHAPE), 0, -1) * SPACING_MM
    return (((positions_mm - center_mm) / radii_mm) ** 2).sum(axis=-1) <= 1


def make_chest() -> NDArray[np.int16]:
    """Return a body with two lungs and a ball in each: (z, y, x) in HU."""
    hu = np.full(SHAPE, -1000)
    hu[ellipsoid((95, 100, 125), (1000, 85, 115))] = 40  # the body, far longer than the scan
    for x_mm in (70, 180):  # the right and the left lung
        hu[ellipsoid((95, 100, x_mm), (80, 60, 42))] = -850
    for center_mm, diameter_mm in zip(NODULE_CENTERS_ZYX_MM, NODULE_DIAMETERS_MM, strict=True):
        hu[ellipsoid(center_mm, [diameter_mm / 2] * 3)] = 30
    noise = np.random.default_rng(0).normal(0, 20, SHAPE)
    return (hu + noise).round().astype(np.int16)


def make_mr_case(shape: Sequence[int], seed: int) -> tuple[NDArray[np.float32], NDArray[np.uint8]]:
    """Return an image (z, y, x) with two boxes of different brightness, and its label map."""
    labels = np.zeros(shape, np.uint8)
    labels[3:11, 4:14, 4 + seed : 14 + seed] = 1
    labels[5:13, 18:28, 12:24] = 2
    image = np.random.default_rng(seed).normal(0.3 * labels, 0.03)
    return image.astype(np.float32), labels


def make_page(out_folder: Path, models: Path | None = None) -> Path:
    """Run write_page, and return the page's file."""
    write_page(models=models, out_folder=out_folder)
    return out_folder / "index.html"


def read_in_python(image: Path, out_folder: Path, models: Path | None = None) -> Path:
    """Run read_scan, and return the folder that it wrote."""
    read_scan(image=image, models=models, out_folder=out_folder, config=ReadingConfig(), threads=1)
    return out_folder


def train_on(dataset: Path, num_steps: int) -> Path:
    """Call the steps of `quorum train --data`, and return the folder of its results."""
    project = copy_project(dataset.parent / "project")
    training = {
        "max_steps": num_steps,
        "validate_every_steps": num_steps,
        "schedule": {"warmup_steps": 1},
    }
    held_out = {"run_folds": [0], "split_patients": {"num_folds": 2}}
    change(project / "config/folder.yaml", {"train_model": training, **held_out})
    call_steps(project, "--data", dataset)
    return project / "results" / "studies" / dataset.name


def read_only_sample(dataset: Path) -> Sample:
    """Return the sample in a folder, as the pipeline reads it."""
    source = DATASETS.parse({"kind": "folder", "root": str(dataset)})
    (listed,) = source.list_samples({})
    return source.read_sample(listed, ReadContext())


def load(page: Page, url: str) -> None:
    """Load a page anew, even if the tab shows it already."""
    page.goto("about:blank")
    page.goto(url)


def findings_after(page: Page, action: Callable[[], object], status: str) -> list[PageFinding]:
    """Do something, and return the findings once the page answers with a status."""
    page.evaluate("document.querySelector('#status').textContent = ''")
    action()
    page.locator("#status", has_text=status).wait_for()
    return listed_findings(page)


def press(page: Page, key: str, status: str) -> list[PageFinding]:
    """Press a key in the viewer, and return the findings once the page answers with a status."""
    return findings_after(page, lambda: page.press("#scan", key), status)


def undo(page: Page) -> list[PageFinding]:
    """Undo the last change, and return the findings afterwards."""
    return press(page, "Control+z", "Undone")


def save_and_unpack(page: Page, reader: str, dataset: Path) -> Path:
    """Save under a reader's name, unpack the archive into a folder, and return the archive."""
    page.fill("#reader", reader)
    with page.expect_download() as download:
        page.click("#save")
    archive = dataset.parent / download.value.suggested_filename
    download.value.save_as(archive)
    with zipfile.ZipFile(archive) as files:
        files.extractall(dataset)
    return archive


def total_volume_mm3(findings: Sequence[PageFinding]) -> float:
    return sum(finding["volume_mm3"] for finding in findings)


def assert_same_findings(findings: Sequence[PageFinding], csv_path: Path) -> None:
    """Assert that the page's findings are those of a table."""
    expected_rows = pd.read_csv(csv_path, dtype={"lung_rads": str}).to_dict("records")
    assert len(findings) == len(expected_rows) > 0
    for actual, expected in zip(findings, expected_rows, strict=True):
        expected_center = [float(mm) for mm in expected["center_lps_mm"].split()]
        assert np.linalg.norm(np.subtract(actual["center_lps_mm"], expected_center)) < 1
        assert actual["probability"] == pytest.approx(expected["probability"], abs=0.02)
        # Near 1, a probability hides even a large error.
        expected_logit = logit(expected["probability"])
        assert logit(actual["probability"]) == pytest.approx(expected_logit, abs=0.1)
        assert actual["kind"] == expected["kind"]
        assert actual["side"] == expected["side"]
        assert actual["is_segmented"] == expected["is_segmented"]
        if actual["is_segmented"]:
            assert_same_nodule(actual, expected)


def assert_same_nodule(actual: PageFinding, expected: PageFinding) -> None:
    for column in ("volume_mm3", "tight_volume_mm3", "diameter_mm"):
        assert actual[column] == pytest.approx(expected[column], rel=0.03), column
    if expected["kind"] == "indeterminate opacity":
        for column in ("lung_rads", "fleischner", "texture"):
            assert actual.get(column) is None, column
            assert pd.isna(expected[column]), column
        return
    means_and_spreads = [column for column in expected if column.startswith("rating_")]
    assert len(means_and_spreads) == 2 * len(SCALE_ENDS)
    for column in means_and_spreads:
        assert actual[column] == pytest.approx(expected[column], abs=0.05), column
    for column in (*CATEGORIES, "lung_rads_rule"):
        assert actual[column] == expected[column], column


@pytest.fixture(scope="module")
def chest_file(tmp_path_factory) -> Path:
    path = tmp_path_factory.mktemp("chest") / "chest.nii.gz"
    write_volume(path, make_chest(), Geometry.regular(SHAPE, SPACING_MM, (-120, -95, 40)), "")
    return path


@pytest.fixture(scope="module")
def python_results(chest_file) -> Path:
    """The folder that read_scan writes for the chest."""
    return read_in_python(chest_file, chest_file.parent / "read")


@pytest.fixture(scope="module")
def page_file(tmp_path_factory) -> Path:
    """The page with the pretrained models."""
    return make_page(tmp_path_factory.mktemp("page") / "out")


@pytest.fixture(scope="module")
def tab() -> Iterator[tuple[Page, BrowserLog]]:
    """A page in Chromium, and the log of what happens in it."""
    with chromium_page() as page:
        yield page, BrowserLog.of(page)


@pytest.fixture
def page(tab, page_file) -> Iterator[Page]:
    """The page in Chromium, opened from the disk. Nothing may leave it, and no script may fail."""
    page, log = tab
    if page.url != page_file.as_uri():
        load(page, page_file.as_uri())
    yield page
    assert [url for url in log.requests if not url.startswith(("file:", "blob:", "data:"))] == []
    assert log.exceptions == []


@pytest.fixture
def report(page, python_results) -> Page:
    """read_scan's report, which shows the first finding in the middle of each plane."""
    load(page, (python_results / "report.html").as_uri())
    wait_for_findings(page)
    return page


def test_the_page_stays_below_its_size_limit(page_file):
    assert sum(path.stat().st_size for path in page_file.parent.iterdir()) < MAX_PAGE_BYTES


def test_a_dropped_scan_gives_what_read_scan_gives(page, chest_file, python_results):
    drop_file = """(base64) => {
        const bytes = Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
        const dataTransfer = new DataTransfer();
        dataTransfer.items.add(new File([bytes], "chest.nii.gz"));
        document.body.dispatchEvent(new DragEvent("drop", { dataTransfer, bubbles: true }));
    }"""
    page.evaluate(drop_file, base64.b64encode(chest_file.read_bytes()).decode())
    findings = wait_for_findings(page)

    assert_same_findings(findings, python_results / "details.csv")
    diameters_mm = sorted(finding["diameter_mm"] for finding in findings)
    assert diameters_mm == pytest.approx(NODULE_DIAMETERS_MM, abs=2.5)
    assert "Thick slices, 3 mm apart" in page.text_content("#limits")
    selected = page.get_by_role("list", name="Findings").get_by_role("button", pressed=True)
    assert f"lung, {findings[0]['diameter_mm']:.1f} mm" in selected.text_content()


def test_the_page_reports_the_limit_of_candidates(page, chest_file, tmp_path, monkeypatch):
    monkeypatch.setattr("quorum.chest.peaks.MAX_CANDIDATES", 1)
    load(page, make_page(tmp_path / "page").as_uri())
    read_in_chromium(page, chest_file)
    assert "reached its limit of candidates" in page.text_content("#limits")


def test_the_security_policy_forbids_connections(page):
    violated_directive = page.evaluate("""new Promise((resolve) => {
        document.onsecuritypolicyviolation = (event) => resolve(event.effectiveDirective);
        fetch("http://127.0.0.1:8/").catch(() => setTimeout(resolve, 1000));
    })""")
    assert violated_directive == "connect-src"


def assert_refused(page: Page, path: Path, message: str) -> None:
    assert read_in_chromium(page, path) == []
    assert page.get_attribute("body", "data-state") == "failed"
    assert message in page.text_content("#status")


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("broken.nii.gz", "broken.nii.gz is incomplete or damaged"),
        ("broken.zip", "not a complete zip archive"),
        ("broken.dcm", "no complete CT series in broken.dcm"),
    ],
)
def test_a_damaged_file_is_refused(page, tmp_path, name, message):
    path = tmp_path / name
    path.write_bytes(b"\x1f\x8b no image")  # begins like gzip
    assert_refused(page, path, message)


def test_a_photograph_is_refused(page, tmp_path):
    path = tmp_path / "photograph.png"
    write(path, make_chest()[30] > 0)
    assert_refused(page, path, "no complete CT series in photograph.png")


@pytest.mark.parametrize("lowest_hu", [0, -1000], ids=["belly", "head with some air"])
def test_a_ct_without_lungs_is_shown_with_a_warning(page, tmp_path, lowest_hu):
    path = tmp_path / "no_chest.nii"
    # Clipped at 0 HU, the chest has no air. With voxels of only 1 mm, its air is too little for
    # lungs.
    write(path, make_chest().clip(min=lowest_hu), (1.0, 1.0, 1.0))
    assert read_in_chromium(page, path) == []
    assert "No lungs found" in page.text_content("#limits")


def test_a_nodule_can_be_segmented_by_hand_where_no_lungs_are_found(page, tmp_path):
    path = tmp_path / "cut_out.nii"
    # A box of about 40 mm around the first nodule, whose centre is the voxel (30, 36, 24).
    write(path, make_chest()[24:37, 28:45, 16:33], SPACING_MM[::-1])
    assert read_in_chromium(page, path) == []
    assert "No lungs found" in page.text_content("#limits")
    # Enter segments at the cursor, which starts in the middle of the scan.
    (finding,) = press(page, "Enter", "Segmented")
    assert finding["diameter_mm"] == pytest.approx(NODULE_DIAMETERS_MM[0], abs=2.5)


@pytest.mark.slow
def test_the_page_finds_the_same_mass_as_read_scan(page, tmp_path):
    """A mass fills the whole width of the left lung; the right lung keeps its nodule."""
    hu = make_chest()
    disc_wider_than_lung = ellipsoid((100, 100, 180), (22, 70, 50))
    is_aerated = hu < -500
    hu[disc_wider_than_lung & is_aerated & ellipsoid(*LEFT_LUNG_MM)] = 35
    path = tmp_path / "mass.nii.gz"
    write_volume(path, hu, Geometry.regular(SHAPE, SPACING_MM), "")
    findings = read_in_chromium(page, path)
    assert_same_findings(findings, read_in_python(path, tmp_path / "read") / "details.csv")
    assert [finding["side"] for finding in findings] == ["left", "right"]
    assert findings[0]["diameter_mm"] > 60


def test_the_page_does_not_search_the_throat(page, tmp_path):
    """The trachea leads to a mouth far above the lungs, which holds a ball like a nodule."""
    chest = make_chest()
    head = np.repeat(chest[-1:], len(chest), axis=0)
    chest[ellipsoid((150, 100, 125), (6, 6, 60))] = -1000  # the main bronchi
    chest[ellipsoid((250, 100, 125), (100, 8, 8))] = -1000  # the trachea
    head[ellipsoid((0, 100, 125), (160, 6, 6))] = -1000  # the throat
    head[ellipsoid((140, 100, 125), (24, 26, 26))] = -850  # the mouth
    head[ellipsoid((140, 100, 125), (7, 7, 7))] = 30
    path = tmp_path / "head_and_chest.nii"
    write(path, np.concatenate([chest, head]), SPACING_MM[::-1])
    assert len(read_in_chromium(page, path)) == len(NODULE_CENTERS_ZYX_MM)


def test_results_without_a_network_are_refused(tmp_path):
    with pytest.raises(InputError, match="holds no network"):
        make_page(tmp_path / "page", models=tmp_path)


@pytest.mark.slow
def test_dicom_files_are_saved_with_a_valid_segmentation(page, tmp_path):
    series = tmp_path / "series"
    dataset = tmp_path / "dataset"
    paths = write_series(
        series,
        range(0, 3 * SHAPE[0], 3),
        make_chest(),
        StudyInstanceUID="1.2.3",
        FrameOfReferenceUID="1.2.4",
        RescaleIntercept=0,
        PixelSpacing=[2.5, 2.5],
        # Rows and columns run backwards, as in twelve of LIDC-IDRI's series.
        ImageOrientationPatient=[-1, 0, 0, 0, -1, 0],
    )
    findings = read_in_chromium(page, paths)
    save_and_unpack(page, "Zoë", dataset)
    (segmentation,) = (dataset / "findings_Zoë").glob("*.seg.dcm")
    assert pydicom.dcmread(segmentation).StudyInstanceUID == "1.2.3"

    # The pipeline finds the nodules both in the DICOM SEG and in the NIfTI mask.
    shutil.copy(segmentation, series)
    for folder in (series, dataset):
        sample = read_only_sample(folder)
        mask = sample.readers.any(axis=0)
        assert mask.sum() * VOXEL_MM3 == pytest.approx(total_volume_mm3(findings), rel=0.02)
        # The mask lies on soft tissue, not on lung.
        assert np.median(sample.image[0][mask]) > -100

    require(bool(shutil.which("dciodvfy")), "dciodvfy is missing (apt-get install dicom3tools)")
    validation = subprocess.run(["dciodvfy", segmentation], capture_output=True, text=True)
    assert [line for line in validation.stderr.splitlines() if line.startswith("Error")] == []


@pytest.mark.slow
def test_in_the_report_a_finding_is_removed_segmented_again_and_restored(report, python_results):
    """The first finding is in the middle of the canvas, where each way of adding segments it."""
    original = listed_findings(report)
    assert_same_findings(original, python_results / "details.csv")
    canvas = report.locator("#scan")
    report.select_option("#plane", "axial")
    ways_to_add = [
        ("move", lambda: canvas.press("Enter")),
        ("move", canvas.dblclick),
        ("add", canvas.tap),
    ]
    for tool, add in ways_to_add:
        report.select_option("#tool", tool)
        assert len(press(report, "Delete", "Removed")) == len(original) - 1
        added = findings_after(report, add, "Segmented")[-1]
        assert added["volume_mm3"] == pytest.approx(original[0]["volume_mm3"], rel=0.1)
        assert added["texture"] == "solid"
    # After an edit, the report warns that parts of it are outdated.
    assert report.is_visible("#outdated")

    # Each way made two changes: a removal and an addition.
    for _ in range(2 * len(ways_to_add)):
        undo(report)
    assert listed_findings(report) == original
    redone = findings_after(report, lambda: report.click("#redo"), "Redone")
    assert len(redone) == len(original) - 1


@pytest.mark.slow
def test_brush_and_eraser_work_in_three_planes(report):
    """A stroke to the upper right moves the mask's centre that way, in each plane's own axes."""
    original = listed_findings(report)[0]
    canvas = report.locator("#scan")
    canvas.scroll_into_view_if_needed()

    def drag_right_and_up() -> None:
        box = canvas.bounding_box()
        center_x = box["x"] + box["width"] / 2
        center_y = box["y"] + box["height"] / 2
        report.mouse.move(center_x, center_y)
        report.mouse.down()
        report.mouse.move(center_x + 150, center_y - 150, steps=3)
        report.mouse.up()

    right_and_up_lps = {"axial": (1, -1, 0), "coronal": (1, 0, 1), "sagittal": (0, 1, 1)}
    for plane, direction in right_and_up_lps.items():
        report.select_option("#plane", plane)
        report.select_option("#tool", "brush")
        painted = findings_after(report, drag_right_and_up, "Corrected")[0]
        shift = np.subtract(painted["center_lps_mm"], original["center_lps_mm"])
        cosine = shift @ direction / (np.linalg.norm(shift) * np.linalg.norm(direction))
        assert cosine > 0.85

        report.select_option("#tool", "eraser")
        erased = findings_after(report, drag_right_and_up, "Corrected")[0]
        assert erased["volume_mm3"] < original["volume_mm3"] < painted["volume_mm3"]
        undo(report)
        undo(report)

    for erase_at_center in (canvas.tap, lambda: canvas.press("Space")):
        erased = findings_after(report, erase_at_center, "Corrected")[0]
        assert erased["volume_mm3"] < original["volume_mm3"]
        undo(report)


@pytest.mark.slow
def test_a_saved_reading_is_resumed_and_two_people_are_two_readers(report, page_file, tmp_path):
    dataset = tmp_path / "dataset"
    findings = listed_findings(report)
    archive = save_and_unpack(report, "Müller", dataset)
    assert_same_findings(findings, dataset / "findings_Müller" / "chest.csv")

    load(report, page_file.as_uri())
    assert read_in_chromium(report, archive) == findings
    findings_after(report, lambda: report.click("#remove"), "Removed")
    save_and_unpack(report, "Möller", dataset)

    # Readers are bits, in the order of their names: Möller, who removed a finding, is the first.
    sample = read_only_sample(dataset)
    assert sample.shape_vox == SHAPE
    for bit, kept in enumerate([findings[1:], findings]):
        mask = (sample.readers >> bit) & 1
        assert mask.sum() * VOXEL_MM3 == pytest.approx(total_volume_mm3(kept), rel=0.02)


@pytest.mark.release
def test_saved_scans_fine_tune_the_pretrained_model(page, chest_file, tmp_path):
    dataset = tmp_path / "dataset"
    for name in ("a", "b"):
        read_in_chromium(page, shutil.copy(chest_file, tmp_path / f"{name}.nii.gz"))
        for reader in ("ann", "bob"):
            save_and_unpack(page, reader, dataset)
    (dataset / "quorum.yaml").write_text("joins_copies: false")
    results = train_on(dataset, num_steps=40)

    model = load_model(results / "train_model/from_pretrained/fold0_seed0/model.pt")
    assert "pretrained" in model.settings.start_from.weights
    scores = read_table(results / "score_segmentations/from_pretrained/fold0_seed0.csv", "scores")
    assert {"reader1", "reader2"} <= set(scores["subject"])
    assert scores.query("subject == 'model'")["dice"].min() > 0.5


@pytest.mark.slow
def test_a_page_with_a_users_network_for_mr_gives_what_predict_gives(page, tmp_path):
    for seed in range(5):
        image, labels = make_mr_case((16, 32, 32), seed)
        write(tmp_path / "mr" / "images" / f"{seed}.nii.gz", image, (1.0, 1.0, 2.0))
        write(tmp_path / "mr" / "masks" / f"{seed}.nii.gz", labels, (1.0, 1.0, 2.0))
    results = train_on(tmp_path / "mr", num_steps=60)
    (model,) = results.rglob("model.pt")
    new_image = tmp_path / "new" / "new.nii.gz"
    image, _ = make_mr_case((14, 40, 44), seed=3)
    write(new_image, image, (1.1, 1.1, 1.8), (5.0, -7.0, 30.0))

    predict(images=new_image.parent, models=[model], out_folder=tmp_path / "out")
    python_labels = read_image(tmp_path / "out" / "masks" / new_image.name)[0]
    assert set(np.unique(python_labels)) == {0, 1, 2}

    export_onnx(models=[results], out_folder=tmp_path / "models")
    load(page, make_page(tmp_path / "page", models=tmp_path / "models").as_uri())
    findings = read_in_chromium(page, new_image)
    assert [finding["structure"] for finding in findings] == ["label 1", "label 2"]
    save_and_unpack(page, "me", tmp_path / "dataset")
    page_labels = read_image(tmp_path / "dataset" / "masks_me" / new_image.name)[0]
    num_different = np.count_nonzero(page_labels != python_labels)
    assert num_different <= 0.01 * np.count_nonzero(python_labels)


@pytest.mark.release
def test_firefox_gives_the_findings_of_read_scan(page_file, chest_file, python_results):
    with firefox_page(page_file.as_uri()) as firefox:
        assert_same_findings(firefox.read([chest_file]), python_results / "details.csv")


@pytest.mark.release
def test_webgpu_gives_the_findings_of_read_scan(page, chest_file, tmp_path):
    # Without a GPU, Chromium runs the shaders slowly: so one pass, over few voxels.
    detector = load_model(pretrained_path("detection"))
    run = detector.run.with_settings(flip_axes=()).replace(spacing_zyx_mm=(4.0, 4.0, 4.0))
    export_screening_model(dataclasses.replace(detector, run=run), tmp_path)

    load(page, make_page(tmp_path / "page", models=tmp_path).as_uri() + "#gpu")
    findings = read_in_chromium(page, chest_file)
    results = read_in_python(chest_file, tmp_path / "read", models=tmp_path)
    assert_same_findings(findings, results / "details.csv")
    assert page.get_attribute("body", "data-device") == "gpu"


@pytest.mark.slow
@pytest.mark.parametrize("name", REAL_SCANS)
@pytest.mark.keep_in_ci
def test_a_real_scan_gives_what_read_scan_gives(page, real_data, tmp_path, name):
    """One scan arrives as a zip, and the other as a folder."""
    path = real_data / name
    if path.is_dir():
        archive = Path(shutil.make_archive(str(tmp_path / "series"), "zip", path))
        findings = read_in_chromium(page, archive)
    else:
        findings = read_in_chromium(page, unpack(path).folder, "#folder")
    assert_same_findings(findings, read_in_python(path, tmp_path / "read") / "details.csv")
