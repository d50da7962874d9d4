"""A scan's report: pictures at once and on one page; MIP, ruler and the earlier scan."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from browsers import BrowserLog, chromium_page, first_picture_s, wait_for_findings
from chest_factory import NODULE_LPS_MM, write_chest
from playwright.sync_api import Page

from quorum.cli.read_scan import read_scan
from quorum.core.tables import read_table
from quorum.screening.guidelines.risk import RiskFactors
from quorum.screening.settings import ReadingConfig

pytestmark = pytest.mark.slow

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
def opened(results) -> Iterator[Page]:
    """The scan's report in Chromium, in the axial plane. It must raise no exception."""
    with chromium_page() as page:
        log = BrowserLog.of(page)
        page.goto((results / "report.html").as_uri())
        wait_for_findings(page)
        page.locator("#earlier-scan").wait_for()
        page.select_option("#plane", "axial")
        yield page
        assert not log.exceptions


def grey_in_middle(page: Page, canvas_id: str) -> int:
    """Return the grey value, from 0 to 255, in the middle of a canvas once it is drawn."""
    read_pixel = """async (id) => {
        await new Promise(requestAnimationFrame);
        const canvas = document.getElementById(id);
        const context = canvas.getContext("2d");
        return context.getImageData(canvas.width / 2, canvas.height / 2, 1, 1).data[0];
    }"""
    return page.evaluate(read_pixel, canvas_id)


def press_often(page: Page, key: str, count: int) -> None:
    for _ in range(count):
        page.press("#scan", key)


def test_key_images_are_shown_without_scripts(opened, results):
    with opened.context.browser.new_page(java_script_enabled=False) as page:
        page.goto((results / "report.html").as_uri())
        assert page.locator("#summary img:visible").count() == 2
        assert "beyond the error" in page.inner_text("#summary figcaption")


def test_the_first_picture_is_painted_before_the_page_has_loaded_or_within_a_second(opened):
    loaded_s = opened.evaluate("performance.getEntriesByType('navigation')[0].loadEventEnd") / 1000
    assert first_picture_s(opened) < max(loaded_s, 1)


def test_the_list_keeps_the_category_and_the_risk_of_the_table(opened, results):
    (listed,) = wait_for_findings(opened)
    (row,) = read_table(results / "details.csv", "scan_findings").to_dict("records")
    assert "growing" in row["lung_rads_rule"]
    assert listed["lung_rads_rule"] == row["lung_rads_rule"]
    # The rating model is uncertain whether a ball of such coarse voxels is spiculated.
    assert row["brock_unknown"] == ["family_history", "spiculation"]
    assert f"{100 * row['brock_risk_high']:.1f} %" in opened.inner_text("#details")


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
    opened.select_option("#slab", "0")


def test_the_ruler_measures_millimetres(opened):
    opened.select_option("#tool", "ruler")
    opened.press("#scan", " ")
    # The space bar sets both ends. With voxels of 5 mm, they are 5 * hypot(3, 4) mm apart.
    press_often(opened, "ArrowRight", 3)
    press_often(opened, "ArrowDown", 4)
    opened.press("#scan", " ")
    assert opened.inner_text("#status") == "Ruler: 25.0 mm."
