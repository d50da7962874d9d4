"""The 3D viewer in a real browser, opened from the disk: what it draws, and its controls."""

import io
import re
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pytest
from browsers import ACTION_TIMEOUT_MS, BrowserLog, chromium
from needs import require
from numpy.typing import NDArray
from PIL import Image
from playwright.sync_api import Page
from report_inputs import make_inputs, save

from quorum.config.evaluation import ReportConfig
from quorum.data.samples.shards import open_shards
from quorum.results.prediction.explanations.files import write_explanations
from quorum.results.report import NIIVUE
from scripts.report.write_report import write_report

pytestmark = pytest.mark.slow  # WebGL without a graphics card
SOFTWARE_WEBGL = (
    "--ignore-gpu-blocklist",
    "--use-angle=swiftshader",
    "--enable-unsafe-swiftshader",
)
SCREEN = {"width": 1100, "height": 640}
MIN_COLOUR_SPREAD = 35
"""Between a coloured pixel's largest and smallest channel. The image itself is grey."""
RED = 0
BLUE = 2


@pytest.fixture(scope="module")
def report(tmp_path_factory) -> Path:
    """A report on 4 phantoms with heat maps; 3 of them open in the viewer."""
    require(NIIVUE.is_file(), "NiiVue is not installed (quorum fetch)")
    folder = tmp_path_factory.mktemp("viewer")
    inputs = make_inputs(folder / "inputs", 4)
    cubes = open_shards(inputs["shards"])
    # (samples, methods, z, y, x). The trained network's map is 1 in the readers' union and 0
    # elsewhere; the randomised one's is 0 everywhere.
    values = np.stack([np.stack([cubes.readers(k)[0] > 0]) for k in range(4)]).astype(float)
    run = {"experiment": "unet", "fold": 0, "seed": 0, "data_kind": "phantom"}
    maps = folder / "maps.h5"
    write_explanations(
        maps,
        run | {"methods": ["grad_cam"], "made_by": {}},
        sample_id=list(cubes.sample_id),
        trained=values,
        randomised=values * 0,
    )
    rows = [
        run | {"sample_id": name, "method": "grad_cam", "randomised_share": 1.0, "spearman": 0.1}
        for name in cubes.sample_id
    ]
    sanity = save(folder, "sanity", rows, "explanation_sanity")
    inputs["tables"].append(sanity)
    inputs.update(viewer=NIIVUE, explanations=[maps], config=ReportConfig(max_viewer_nodules=3))
    write_report(**inputs, out_report=folder / "report")
    return folder / "report"


@pytest.fixture(scope="module")
def tab(report) -> Iterator[tuple[Page, BrowserLog]]:
    """The page of samples, with the first one open in the viewer. The tests share it, in order."""
    with chromium(*SOFTWARE_WEBGL) as browser:
        page = browser.new_page(viewport=SCREEN, offline=True)
        page.set_default_timeout(ACTION_TIMEOUT_MS)
        log = BrowserLog.of(page)
        page.goto((report / "samples.html").as_uri())
        page.locator("#gallery-cards [data-cube]").first.click()
        page.wait_for_selector("dialog.viewer[data-shown]")
        yield page, log


@pytest.fixture
def page(tab) -> Page:
    page, _ = tab
    return page


def screenshot(page: Page) -> NDArray[np.int64]:
    """Return the viewer's canvas: (rows, columns, RGB)."""
    png = page.locator("dialog.viewer canvas").screenshot()
    return np.asarray(Image.open(io.BytesIO(png)).convert("RGB")).astype(np.int64)


def coloured_pixels(pixels: NDArray[np.int64]) -> NDArray[np.int64]:
    """Return the pixels that aren't grey: (pixels, RGB)."""
    return pixels[np.ptp(pixels, axis=2) > MIN_COLOUR_SPREAD]


def num_coloured(pixels: NDArray[np.int64]) -> int:
    return len(coloured_pixels(pixels))


def set_checkbox(page: Page, label: str, is_checked: bool) -> None:
    page.locator("dialog.viewer").get_by_label(label, exact=True).set_checked(is_checked)


def hide_contours(page: Page) -> None:
    for checkbox in page.locator("dialog.viewer fieldset:has-text('contours') input").all():
        checkbox.set_checked(False)


def test_three_planes_and_the_volume_are_drawn(page):
    pixels = screenshot(page)
    halves = np.array_split(pixels, 2, axis=0)
    quarters = [quarter for half in halves for quarter in np.array_split(half, 2, axis=1)]
    for quarter in quarters:
        # Each quarter shows lung, the brighter nodule in it, and the contours' colours.
        assert np.ptp(quarter.mean(axis=2)) > 60
        assert num_coloured(quarter) > 20


def test_the_phantom_warning_stays_visible_on_a_scrolled_phone(page):
    page.set_viewport_size({"width": 390, "height": 700})
    viewer = page.locator("dialog.viewer")
    viewer.evaluate("e => e.scrollTo(0, e.scrollHeight)")
    assert 0 <= viewer.get_by_text("PHANTOM DATA").bounding_box()["y"] < 100
    page.set_viewport_size(SCREEN)


def test_contours_switch_off_and_on(page):
    # From here on only one plane, because rendering the volume takes a second on a CPU.
    page.locator("dialog.viewer").get_by_label("show").select_option(label="axial")
    hide_contours(page)
    assert num_coloured(screenshot(page)) == 0
    set_checkbox(page, "reader 1", True)
    coloured = coloured_pixels(screenshot(page))
    assert len(coloured) > 50
    # Reader 1 is drawn in #4cc2ff.
    assert (coloured[:, BLUE] > coloured[:, RED]).mean() > 0.95
    set_checkbox(page, "reader 1", False)
    assert num_coloured(screenshot(page)) == 0


def test_consensus_and_prediction_are_layers_of_their_own(page):
    hide_contours(page)
    without_layers = screenshot(page)
    set_checkbox(page, "consensus", True)
    white = screenshot(page)
    # The consensus is drawn in white: it adds brightness, but no colour.
    assert num_coloured(white) == 0
    assert (white - without_layers).max() > 100
    set_checkbox(page, "consensus", False)
    set_checkbox(page, "unet", True)
    coloured = coloured_pixels(screenshot(page))
    assert len(coloured) > 50
    # The model is drawn in #ffe83d.
    assert (coloured[:, RED] > coloured[:, BLUE]).mean() > 0.95
    set_checkbox(page, "unet", False)


def test_heat_maps_switch_on_and_off(page):
    hide_contours(page)
    for label in ("probability, unet", "uncertainty (entropy, bits), unet", "Grad-CAM, unet"):
        set_checkbox(page, label, True)
        assert num_coloured(screenshot(page)) > 50, label
        set_checkbox(page, label, False)
        assert num_coloured(screenshot(page)) == 0, label
    # With randomised weights, the map is 0 everywhere.
    set_checkbox(page, "Grad-CAM, unet, randomised weights", True)
    assert num_coloured(screenshot(page)) == 0
    set_checkbox(page, "Grad-CAM, unet, randomised weights", False)


def test_windows_change_the_brightness_and_sliders_the_plane(page):
    hide_contours(page)
    viewer = page.locator("dialog.viewer")
    before = screenshot(page).mean()
    viewer.get_by_label("window").select_option(label="mediastinum (−160 to 240 HU)")
    assert screenshot(page).mean() < before - 5
    # Back in the first window, a step of a slider changes the caption and the picture.
    viewer.get_by_label("window").select_option(index=0)
    first = screenshot(page)
    slider = viewer.locator("input[type=range]").first
    text = viewer.locator(".stage output").text_content()
    slider.focus()
    page.keyboard.press("ArrowRight")
    assert viewer.locator(".stage output").text_content() != text
    assert np.abs(screenshot(page) - first).max() > 40


def test_the_planes_cross_in_the_nodule_and_the_caption_gives_its_hu(page):
    # The factory's nodules are balls of about -100 HU in lung of -800 HU near the centre.
    page.locator("dialog.viewer").get_by_label("whole cube").check()
    page.wait_for_selector("dialog.viewer[data-shown]")
    caption = page.text_content("dialog.viewer .stage output")
    match = re.fullmatch(r"slice (\d+), row (\d+), column (\d+): (-?\d+) HU", caption)
    *voxel, hu = (int(number) for number in match.groups())
    assert -250 < hu < 50
    # The centre of a cube of 40 x 80 x 80 voxels.
    assert voxel == pytest.approx([20, 40, 40], abs=3)


def test_only_the_first_cubes_can_be_opened_and_the_page_says_so(page, report):
    assert page.locator("#gallery-cards [data-cube]").count() == 3
    assert "3 of 4 samples can be opened in 3D" in page.locator("#samples").text_content()
    names = {path.stem for path in (report / "assets" / "viewer").glob("*-*.js")}
    assert len(names) == 3


def test_the_report_includes_the_viewers_licence(report):
    assert "BSD 2-Clause" in (report / "assets" / "viewer" / "LICENSE.niivue.txt").read_text()


def test_escape_closes_the_viewer_and_a_missing_cube_shows_a_message(tab):
    page, log = tab
    page.keyboard.press("Escape")
    assert not page.locator("dialog.viewer").is_visible()
    page.evaluate("document.querySelector('[data-cube]').dataset.cube = 'no-such-cube'")
    page.locator("#gallery-cards [data-cube]").first.click()
    page.locator("dialog.viewer .stage output", has_text="not in this report").wait_for()
    page.keyboard.press("Escape")

    # In all tests so far, the browser has complained only about that file.
    expected = re.compile("no-such-cube|ERR_FILE_NOT_FOUND")
    assert [problem for problem in log.problems if not expected.search(problem)] == []


def test_the_page_of_explanations_shows_maps_and_their_check(page, report):
    page.goto((report / "explanations.html").as_uri())
    # Four nodules, each with the trained and the randomised network's map.
    assert page.locator(".card .sample image").count() == 8
    assert page.locator("#table-explanation-sanity tbody tr").count() == 1
