"""The 3D viewer in a real browser, opened from the disk: what it draws, and its controls."""

import io
import json
import shutil

import numpy as np
import pytest
import write_report
from needs import require
from PIL import Image
from report_inputs import make_inputs, save

from quorum.prediction.explanation_files import write_explanations
from quorum.report import NIIVUE
from quorum.samples.shards import open_shards

pytestmark = pytest.mark.slow  # WebGL without a graphics card
BROWSER = "/usr/bin/chromium"
# Rendered on the CPU, because the test machine has no graphics card.
ARGUMENTS = [
    "--no-sandbox", "--disable-dev-shm-usage", "--ignore-gpu-blocklist",
    "--use-angle=swiftshader", "--enable-unsafe-swiftshader",
]  # fmt: skip
SCREEN = {"width": 1100, "height": 640}
PATIENCE_MS = 120_000
COLOURED = 35  # between the largest and the smallest channel; the image itself is grey


@pytest.fixture(scope="module")
def report(tmp_path_factory):
    """A report on 4 phantoms, 3 of which open in the viewer; the first one has explanations."""
    require(NIIVUE.is_file(), "NiiVue is not installed (make viewer)")
    folder = tmp_path_factory.mktemp("viewer")
    flags = make_inputs(folder / "inputs", 4)
    cubes = open_shards(flags[flags.index("--shards") + 1 : flags.index("--predictions")])
    # One map is 1 in the readers' union and 0 elsewhere, the other is 0 everywhere.
    values = np.stack([np.stack([cubes.readers(k)[0] > 0]) for k in range(4)]).astype(float)
    run = {"experiment": "unet3d", "fold": 0, "seed": 0, "data_kind": "phantom"}
    maps = folder / "maps.h5"
    write_explanations(
        maps, run | {"methods": ["grad_cam"], "made_by": {}},
        sample_id=list(cubes.sample_id), found={"map": values, "random": values * 0},
    )  # fmt: skip
    rows = [
        run | {"sample_id": name, "method": "grad_cam", "randomised_share": 1.0, "spearman": 0.1}
        for name in cubes.sample_id
    ]
    sanity = save(folder, "sanity", rows, "explanation_sanity")
    place = flags.index("--tables") + 1
    write_report.main([
        *flags[:place], sanity, *flags[place:], "--viewer", str(NIIVUE),
        "--max-viewer-nodules", "3", "--explanations", str(maps),
        "--out-report", str(folder / "report"),
    ])  # fmt: skip
    return folder / "report"


@pytest.fixture(scope="module")
def page(report):
    """The page of images with the first sample's viewer open; errors fail the last test."""
    require(shutil.which(BROWSER) is not None, f"{BROWSER} is missing (apt-get install chromium)")
    sync_api = pytest.importorskip("playwright.sync_api")
    with sync_api.sync_playwright() as playwright:
        chromium = playwright.chromium.launch(executable_path=BROWSER, args=ARGUMENTS)
        page = chromium.new_context(viewport=SCREEN, offline=True).new_page()
        page.set_default_timeout(PATIENCE_MS)
        complaints = page.complaints = []
        page.on(
            "console",
            lambda message: (
                complaints.append(message.text) if message.type in ("error", "warning") else None
            ),
        )
        page.on("pageerror", lambda error: complaints.append(str(error)))
        page.on("requestfailed", lambda request: complaints.append(request.url))
        page.goto((report / "samples.html").as_uri())
        page.locator("#gallery-cards [data-cube]").first.click()
        page.wait_for_selector("dialog.viewer[data-shown]")
        yield page
        chromium.close()


def drawn(page) -> np.ndarray:
    """Return the canvas as displayed: int (rows, columns, 3)."""
    picture = page.locator("dialog.viewer canvas").screenshot(timeout=PATIENCE_MS)
    return np.asarray(Image.open(io.BytesIO(picture)).convert("RGB")).astype(int)


def num_coloured(pixels) -> int:
    """Return the number of pixels that are not grey."""
    return int((np.ptp(pixels, axis=2) > COLOURED).sum())


def switch(page, label: str, is_on: bool):
    """Set a checkbox of the viewer."""
    box = page.locator("dialog.viewer").get_by_label(label, exact=True)
    box.set_checked(is_on)


def outlines_off(page):
    """Hide all outlines."""
    for box in page.locator("dialog.viewer fieldset:has-text('outlines') input").all():
        box.set_checked(False)


def test_three_planes_and_the_volume_are_drawn(page):
    pixels = drawn(page)
    rows, columns = pixels.shape[0] // 2, pixels.shape[1] // 2
    for part in (
        pixels[:rows, :columns], pixels[:rows, columns:],
        pixels[rows:, :columns], pixels[rows:, columns:],
    ):  # fmt: skip
        # Each quarter shows lung, the brighter nodule in it, and the outlines' colours.
        assert np.ptp(part.mean(axis=2)) > 60
        assert num_coloured(part) > 20


def test_a_phantom_is_called_one_however_far_a_phone_is_scrolled(page):
    page.set_viewport_size({"width": 390, "height": 700})
    viewer = page.locator("dialog.viewer")
    viewer.evaluate("e => e.scrollTo(0, e.scrollHeight)")
    assert 0 <= viewer.get_by_text("PHANTOM DATA").bounding_box()["y"] < 100
    page.set_viewport_size(SCREEN)


def test_outlines_switch_off_and_on(page):
    # From here on only one plane, because rendering the volume takes a second on a CPU.
    page.locator("dialog.viewer").get_by_label("show").select_option(label="axial")
    outlines_off(page)
    assert num_coloured(drawn(page)) == 0
    switch(page, "reader 1", True)
    one = drawn(page)
    assert num_coloured(one) > 50
    # Reader 1 is drawn in #4cc2ff: blue above red.
    coloured = one[np.ptp(one, axis=2) > COLOURED]
    assert (coloured[:, 2] > coloured[:, 0]).mean() > 0.95
    switch(page, "reader 1", False)
    assert num_coloured(drawn(page)) == 0


def test_consensus_and_prediction_are_layers_of_their_own(page):
    outlines_off(page)
    plain = drawn(page)
    switch(page, "consensus", True)
    white = drawn(page)
    assert num_coloured(white) == 0
    assert (white - plain).max() > 100
    switch(page, "consensus", False)
    switch(page, "unet3d", True)
    coloured = drawn(page)
    coloured = coloured[np.ptp(coloured, axis=2) > COLOURED]
    # #ffe83d: red above blue.
    assert len(coloured) > 50
    assert (coloured[:, 0] > coloured[:, 2]).mean() > 0.95
    switch(page, "unet3d", False)


def test_maps_switch_on_and_off(page):
    outlines_off(page)
    for label in ("probability, unet3d", "uncertainty (entropy, bits), unet3d", "Grad-CAM, unet3d"):
        switch(page, label, True)
        assert num_coloured(drawn(page)) > 50, label
        switch(page, label, False)
        assert num_coloured(drawn(page)) == 0, label
    # With randomised weights, the map is 0 everywhere.
    switch(page, "Grad-CAM, unet3d, randomised weights", True)
    assert num_coloured(drawn(page)) == 0
    switch(page, "Grad-CAM, unet3d, randomised weights", False)


def test_windows_change_the_brightness_and_sliders_the_plane(page):
    outlines_off(page)
    viewer = page.locator("dialog.viewer")
    before = drawn(page).mean()
    viewer.get_by_label("window").select_option(label="mediastinum (−160 to 240 HU)")
    assert drawn(page).mean() < before - 5
    viewer.get_by_label("window").select_option(index=0)
    first = drawn(page)
    slider = viewer.locator("input[type=range]").first
    text = viewer.locator(".stage output").text_content()
    slider.focus()
    page.keyboard.press("ArrowRight")
    assert viewer.locator(".stage output").text_content() != text
    assert np.abs(drawn(page) - first).max() > 40


def test_the_planes_meet_in_the_nodule_at_its_own_brightness(page):
    # The factory's nodules are balls of about -100 HU in lung of -800 HU near the centre.
    page.locator("dialog.viewer").get_by_label("whole cube").check()
    page.wait_for_selector("dialog.viewer[data-shown]")
    words = page.locator("dialog.viewer .stage output").text_content()
    value = int(words.split(":")[1].removesuffix(" HU"))
    assert -250 < value < 50
    places = [int(part.split()[1]) for part in words.split(":")[0].split(", ")]
    assert [abs(a - b) <= 3 for a, b in zip(places, (20, 40, 40), strict=True)] == [True] * 3


def test_only_the_first_cubes_can_be_opened_and_the_page_says_so(page, report):
    assert page.locator("#gallery-cards [data-cube]").count() == 3
    assert "3 of 4 samples can be opened in 3D" in page.locator("#samples").text_content()
    names = {path.stem for path in (report / "assets" / "viewer").glob("*-*.js")}
    assert len(names) == 3
    assert "BSD 2-Clause" in (report / "assets" / "viewer" / "LICENSE.niivue.txt").read_text()


def test_a_cube_that_is_missing_is_one_sentence_and_escape_closes(page, report):
    page.keyboard.press("Escape")
    assert not page.locator("dialog.viewer").is_visible()
    page.evaluate(
        "document.querySelector('[data-cube]').dataset.cube = " + json.dumps("no-such-cube")
    )
    page.locator("#gallery-cards [data-cube]").first.click()
    words = page.locator("dialog.viewer .stage output")
    words.wait_for()
    page.wait_for_function(
        "document.querySelector('dialog.viewer .stage output').textContent.includes('not in this')"
    )
    page.keyboard.press("Escape")
    # The browser reports an error for the file that this test requested, and no others.
    assert [text for text in page.complaints if "no-such-cube" not in text
            and "ERR_FILE_NOT_FOUND" not in text] == []  # fmt: skip


def test_the_page_of_explanations_shows_maps_and_their_check(page, report):
    page.goto((report / "explanations.html").as_uri())
    assert page.locator(".card .sample image").count() == 8
    assert page.locator("#table-explanation-sanity tbody tr").count() == 1
