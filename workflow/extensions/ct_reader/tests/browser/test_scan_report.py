"""A scan's report: pictures at once and on one page; and everything that its viewer shows."""

import base64
import io
import re
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pytest
import SimpleITK as sitk
from browsers import BrowserLog, chromium_page
from chest_factory import NODULE_LPS_MM, write_chest
from PIL import Image
from playwright.sync_api import Page

from quorum.core.tables import read_table
from quorum_ct_reader.guidelines.risk import RiskFactors
from quorum_ct_reader.read_scan import read_scan
from quorum_ct_reader.settings import ReadingConfig

pytestmark = pytest.mark.slow

YELLOW = (255, 200, 0)
BLUE = (76, 194, 255)
RADIUS_MM = 13
EARLIER_RADIUS_MM = 9
MIN_TISSUE_GREY = 170
"""In the lung window, this lies half-way between lung and soft tissue."""


@pytest.fixture(scope="module")
def results(tmp_path_factory) -> Path:
    """The folder of a reading, whose nodule has grown since a scan at another table position."""
    folder = tmp_path_factory.mktemp("follow_up")
    read_scan(
        image=write_chest(folder / "now.nii.gz", radius_mm=RADIUS_MM),
        previous=[write_chest(folder / "before.nii.gz", radius_mm=EARLIER_RADIUS_MM, shift_mm=40)],
        patient=RiskFactors(age_years=65, sex="female", emphysema=False, lobes={1: "upper"}),
        point_lps_mm=[NODULE_LPS_MM],
        out_folder=folder / "out",
        config=ReadingConfig(),
        threads=1,
    )
    return folder / "out"


@pytest.fixture(scope="module")
def tab() -> Iterator[Page]:
    """A tab of Chromium, in which no script may fail."""
    with chromium_page() as page:
        log = BrowserLog.of(page)
        yield page
        assert not log.exceptions


@pytest.fixture
def opened(tab, results) -> Page:
    """The report of `results`, freshly loaded."""
    open_report(tab, results)
    return tab


def open_report(page: Page, folder: Path) -> None:
    """Load a reading's report, and show the axial plane."""
    page.goto((folder / "report.html").as_uri())
    page.select_option("#plane", "axial")


def drawn_pixels(page: Page, canvas_id: str = "scan") -> np.ndarray:
    """Return what a canvas shows once it is drawn: (y, x, RGB)."""
    to_url = """async (id) => {
        await new Promise(requestAnimationFrame);
        await new Promise(requestAnimationFrame);
        return document.getElementById(id).toDataURL();
    }"""
    png = base64.b64decode(page.evaluate(to_url, canvas_id).partition(",")[2])
    return np.asarray(Image.open(io.BytesIO(png)).convert("RGB"), int)


def contour_px(page: Page, colour: tuple[int, int, int]) -> np.ndarray:
    """Return where the viewer has a colour: (n, 2), down and to the right of its middle."""
    pixels = drawn_pixels(page)
    has_colour = np.abs(pixels - colour).max(axis=-1) < 60
    return np.argwhere(has_colour) - np.array(has_colour.shape) / 2


def grey_in_middle(page: Page, canvas_id: str) -> int:
    """Return the grey value, from 0 to 255, in the middle of a canvas once it is drawn."""
    pixels = drawn_pixels(page, canvas_id)
    return pixels[pixels.shape[0] // 2, pixels.shape[1] // 2, 0]


def press_often(page: Page, key: str, count: int) -> None:
    for _ in range(count):
        page.press("#scan", key)


def test_key_images_are_shown_without_scripts(opened, results):
    with opened.context.browser.new_page(java_script_enabled=False) as page:
        page.goto((results / "report.html").as_uri())
        assert page.locator("#summary img:visible").count() == 2
        assert "beyond the error" in page.inner_text("#summary figcaption")


def test_key_images_are_shown_before_the_scan_has_loaded(tab, results):
    html = (results / "report.html").read_text(encoding="utf-8")
    before_scan = html[: html.index('<script type="text/plain"')]
    with tab.context.browser.new_page() as page:
        page.set_content(before_scan)
        images = page.locator("#summary img:visible").all()
        assert len(images) == 2
        assert all(image.evaluate("(image) => image.naturalWidth") for image in images)


def test_the_list_keeps_the_category_and_the_risk_of_the_table(opened, results):
    (row,) = read_table(results / "details.csv", "scan_findings").to_dict("records")
    assert "growing" in row["lung_rads_rule"]
    assert row["lung_rads_rule"] in opened.inner_text("#details")
    # The rating model is uncertain whether a ball of such coarse voxels is spiculated.
    assert row["brock_unknown"] == ["family_history", "spiculation"]
    assert f"{100 * row['brock_risk_high']:.0f} %" in opened.inner_text("#details")


def test_the_report_prints_on_one_page(opened):
    pdf = opened.pdf(format="A4")
    assert len(re.findall(rb"/Type /Page\b", pdf)) == 1
    assert b"/Subtype /Image" in pdf


def test_both_scans_scroll_together_and_a_mip_shows_a_nodule_outside_the_slice(opened):
    opened.uncheck("#show-masks")
    opened.click("#list button")
    assert grey_in_middle(opened, "scan") > MIN_TISSUE_GREY
    assert grey_in_middle(opened, "earlier-scan") > MIN_TISSUE_GREY

    # Two slices of 5 mm further up, only the grown nodule is left.
    press_often(opened, "PageUp", 2)
    assert grey_in_middle(opened, "scan") > MIN_TISSUE_GREY
    assert grey_in_middle(opened, "earlier-scan") < MIN_TISSUE_GREY
    # One more slice is above the nodule, but a MIP over a slab of 15 mm still reaches it.
    press_often(opened, "PageUp", 1)
    assert grey_in_middle(opened, "scan") < MIN_TISSUE_GREY
    opened.select_option("#slab", "15")
    assert grey_in_middle(opened, "scan") > MIN_TISSUE_GREY


def test_the_ruler_measures_millimetres(opened):
    opened.select_option("#tool", "ruler")
    opened.press("#scan", " ")
    # The space bar sets both ends. With voxels of 5 mm, they are 5 * hypot(3, 4) mm apart.
    press_often(opened, "ArrowRight", 3)
    press_often(opened, "ArrowDown", 4)
    opened.press("#scan", " ")
    assert opened.inner_text("#status") == "Ruler: 25.0 mm."


def test_the_contour_surrounds_the_nodule_as_a_dragged_ruler_shows(opened):
    contour = contour_px(opened, YELLOW)
    left_px, right_px = contour[:, 1].min(), contour[:, 1].max()
    assert left_px == pytest.approx(-right_px, abs=2)

    opened.select_option("#tool", "ruler")
    canvas = opened.locator("#scan")
    middle_px = canvas.bounding_box()["width"] / 2
    canvas.drag_to(
        canvas,
        source_position={"x": middle_px + left_px, "y": 100},
        target_position={"x": middle_px + right_px, "y": 100},
    )
    length_mm = float(opened.inner_text("#status").split()[1])
    assert length_mm == pytest.approx(2 * RADIUS_MM, abs=2)

    opened.uncheck("#show-masks")
    assert len(contour_px(opened, YELLOW)) == 0


@pytest.mark.parametrize(("window", "grey"), [("lung", 235), ("soft tissue", 121), ("bone", 82)])
def test_each_window_gives_the_nodule_of_30_hu_its_grey(opened, window, grey):
    opened.select_option("#window", label=window)
    assert grey_in_middle(opened, "scan") == grey
    assert grey_in_middle(opened, "earlier-scan") == pytest.approx(grey, abs=2)


def test_the_security_policy_forbids_connections(opened):
    violated_directive = opened.evaluate("""new Promise((resolve) => {
        document.onsecuritypolicyviolation = (event) => resolve(event.effectiveDirective);
        fetch("http://127.0.0.1:8/").catch(() => setTimeout(resolve, 1000));
    })""")
    assert violated_directive == "connect-src"


@pytest.mark.keep_in_ci
def test_the_list_leads_to_each_finding_on_its_side_of_a_scan_stored_backwards(tab, tmp_path):
    path = write_chest(tmp_path / "chest.nii.gz", radius_mm=RADIUS_MM)
    image = sitk.ReadImage(path)
    image[20:23, 29:32, 19:22] = 30  # a smaller nodule, in the right lung
    sitk.WriteImage(sitk.DICOMOrient(image, "RAI"), path)
    clicks_lps_mm = [NODULE_LPS_MM, (-70, 0, 0)]
    out = tmp_path / "out"
    read_scan(image=path, point_lps_mm=clicks_lps_mm, out_folder=out, config=ReadingConfig())
    rows = read_table(out / "details.csv", "scan_findings").set_index("side")
    open_report(tab, out)

    # The patient's left is on the screen's right.
    for side, towards_other in {"right": 1, "left": -1}.items():
        tab.get_by_role("button", name=f"{side} lung").click()
        selected = tab.get_by_role("button", pressed=True).inner_text()
        assert f"{rows.diameter_mm[side]:.1f} mm" in selected
        assert f"{rows.volume_mm3[side]:,.0f} mm³" in tab.locator("dl:visible").inner_text()
        assert grey_in_middle(tab, "scan") > MIN_TISSUE_GREY
        assert contour_px(tab, YELLOW).mean(axis=0) == pytest.approx([0, 0], abs=15)
        tab.fill("#zoom", "1")
        assert towards_other * contour_px(tab, BLUE)[:, 1].mean() > 100
