"""The report in a real browser, opened from the disk: pages open, tables sort, pictures load."""

import csv
import itertools
import shutil

import pytest
import write_report
from needs import quick_only, require
from report_inputs import make_digits, make_inputs

BROWSER = "/usr/bin/chromium"
# Tests may run as root in a container, where Chromium's sandbox can't start.
ARGUMENTS = ["--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage"]
DESKTOP = {"width": 1360, "height": 900}
PHONE = {"width": 390, "height": 844}
NAMES = (
    *("index", "models", "samples", "readers", "cohort", "data", "training", "papers"),
    "provenance",
)


@pytest.fixture(scope="module")
def report(tmp_path_factory):
    """A report on 30 phantoms: more than the gallery shows at first."""
    folder = tmp_path_factory.mktemp("browser")
    flags = make_inputs(folder / "inputs", 30)
    write_report.main([*flags, "--out-report", str(folder / "report")])
    return folder / "report"


@pytest.fixture(scope="module")
def browser():
    """Debian's Chromium, through Playwright."""
    require(shutil.which(BROWSER) is not None, f"{BROWSER} is missing (apt-get install chromium)")
    sync_api = pytest.importorskip("playwright.sync_api")
    with sync_api.sync_playwright() as playwright:
        chromium = playwright.chromium.launch(executable_path=BROWSER, args=ARGUMENTS)
        yield chromium
        chromium.close()


def opened(browser, report, name="index", **choices):
    """Return a page, opened from the disk without a network, and its list of errors."""
    context = browser.new_context(**{"viewport": DESKTOP, "offline": True, **choices})
    page, complaints = context.new_page(), []
    page.on(
        "console",
        lambda message: (
            complaints.append(message.text) if message.type in ("error", "warning") else None
        ),
    )
    page.on("pageerror", lambda error: complaints.append(str(error)))
    page.on("requestfailed", lambda request: complaints.append(request.url))
    page.goto((report / f"{name}.html").as_uri())
    return page, complaints


@pytest.fixture
def gallery(browser, report):
    """The page of images on a desktop; any browser error fails the test."""
    page, complaints = opened(browser, report, "samples")
    yield page
    page.context.close()
    assert complaints == []


@pytest.mark.parametrize("name", quick_only(NAMES, NAMES[0]))
def test_every_page_opens_in_every_shape(browser, report, name):
    for viewport in (DESKTOP, PHONE):
        for scheme in ("light", "dark"):
            page, complaints = opened(browser, report, name, viewport=viewport, color_scheme=scheme)
            # Nothing is wider than the screen, and the page has its heading.
            assert page.evaluate("document.documentElement.scrollWidth") <= viewport["width"]
            assert page.locator("h1").count() == 1
            assert page.locator("[aria-current=page]").count() == 1
            paper = page.evaluate("getComputedStyle(document.body).backgroundColor")
            brightness = [int(part) for part in paper.strip("rgb()").split(",")]
            assert (max(brightness) < 80) == (scheme == "dark")
            page.context.close()
            assert complaints == []


@pytest.mark.slow
def test_the_models_page_answers_in_one_screen(browser, report):
    page, complaints = opened(browser, report, "models", viewport={"width": 1300, "height": 900})
    table = page.locator("#table-answer").bounding_box()
    assert table["y"] + table["height"] < 900
    frame = page.locator(".table:has(#table-answer)")
    assert frame.evaluate("e => e.scrollWidth <= e.clientWidth"), "the headline table is cut"
    assert page.evaluate("document.documentElement.scrollHeight") < 1800
    # Collapsed parts open with a click, or by their address.
    assert not page.locator("#table-failures").is_visible()
    page.locator("#failures summary").click()
    assert page.locator("#table-failures").is_visible()
    page.goto((report / "models.html").as_uri() + "#definitions")
    page.wait_for_selector("#definitions", state="visible")
    page.context.close()
    assert complaints == []


def test_a_phantom_is_called_one_wherever_a_phone_is_scrolled(browser, report):
    page, _ = opened(browser, report, "samples", viewport=PHONE)
    page.evaluate("scrollTo(0, 2000)")
    box = page.locator(".banner.phantom").bounding_box()
    assert 0 <= box["y"] < PHONE["height"]
    page.locator("#table-samples [data-nodule]").first.click()
    page.locator("dialog[open] >> text=PHANTOM DATA").first.wait_for()
    page.context.close()


def column_keys(page, name):
    """Return the sorting keys of a column in the samples' table, in the displayed order."""
    return page.evaluate(
        """name => {
          const table = document.querySelector("#table-samples");
          const heads = [...table.tHead.rows[0].cells];
          const column = heads.findIndex(head => head.dataset.name === name);
          return [...table.tBodies[0].rows].map(row => row.cells[column].dataset.key);
        }""",
        name,
    )


def test_tables_sort_both_ways_and_keep_missing_last(gallery):
    heading = gallery.locator("#table-samples th[data-name='dice_unet3d']")
    for direction in ("ascending", "descending"):
        heading.locator("button").click()
        assert heading.get_attribute("aria-sort") == direction
        keys = column_keys(gallery, "dice_unet3d")
        numbers = [float(key) for key in keys if key]
        assert len(numbers) == 28
        assert numbers == sorted(numbers, reverse=direction == "descending")
        assert keys[-2:] == ["", ""]


def test_tables_sort_by_keyboard(gallery):
    gallery.locator("#table-samples th[data-name='diameter_mm'] button").focus()
    gallery.keyboard.press("Enter")
    numbers = [float(key) for key in column_keys(gallery, "diameter_mm")]
    assert numbers == sorted(numbers)


def test_search_takes_words_and_comparisons(gallery):
    box = gallery.locator("input[data-search='table-samples']").last
    rows = gallery.locator("#table-samples tbody tr:visible")
    box.fill("TEST-0003")
    assert rows.count() == 2
    assert (
        gallery.locator("input[data-search='table-samples'] + output").text_content() == "2 of 30"
    )
    diameters = sorted(float(key) for key in column_keys(gallery, "diameter_mm"))
    limit = diameters[20]
    box.fill(f"diameter>{limit}")
    assert rows.count() == sum(value > limit for value in diameters) > 0
    box.fill("part=test")
    assert rows.count() == 2
    box.fill("")
    assert rows.count() == 30


def test_what_a_search_left_can_be_saved(gallery):
    button = gallery.locator("[data-save='table-samples']")
    assert not button.is_visible()
    gallery.locator("input[data-search='table-samples']").last.fill("TEST-0003")
    with gallery.expect_download() as download:
        button.click()
    with open(download.value.path(), newline="") as stream:
        rows = list(csv.DictReader(stream))
    assert [row["patient_id"] for row in rows] == ["TEST-0003", "TEST-0003"]
    assert float(rows[0]["diameter_mm"]) > 1


def test_layers_switch_outlines_on_and_off(gallery):
    outline = gallery.locator(".sample path.reader2").first
    before = outline.evaluate("e => getComputedStyle(e).display")
    gallery.locator("fieldset input[data-layer='reader2']").uncheck()
    after = outline.evaluate("e => getComputedStyle(e).display")
    assert (before, after) == ("inline", "none")
    # The phantom's true surface and the other experiments are hidden by default.
    latent = gallery.locator(".sample path.latent").first
    assert latent.evaluate("e => getComputedStyle(e).display") == "none"
    gallery.locator("fieldset input[data-layer='latent']").check()
    assert latent.evaluate("e => getComputedStyle(e).display") == "inline"


def shown_ids(page):
    """Return the nodules on the gallery's cards."""
    return page.locator("#gallery-cards .card code").all_text_contents()


def table_ids(page):
    """Return the nodules in the table's visible rows."""
    return page.locator("#table-samples tbody tr:visible [data-nodule]").all_text_contents()


@pytest.mark.slow
def test_the_gallery_shows_all_and_follows_any_column(gallery):
    for expected in (24, 30):
        gallery.locator("#gallery-more").click()
        gallery.wait_for_function(
            f"document.querySelectorAll('#gallery-cards .card').length === {expected}"
        )
    assert not gallery.locator("#gallery-more").is_visible()
    choices = gallery.locator("#gallery-order option").count()
    assert choices == gallery.locator("#table-samples th").count() > 10
    for column in range(choices):
        gallery.select_option("#gallery-order", str(column))
        gallery.wait_for_function("document.querySelectorAll('#gallery-cards .card').length === 12")
        heading = gallery.locator("#table-samples th").nth(column)
        assert heading.get_attribute("aria-sort") == "ascending"
        assert shown_ids(gallery) == table_ids(gallery)[:12]
    gallery.locator("#gallery-turn").click()
    gallery.wait_for_function("document.querySelectorAll('#gallery-cards .card').length === 12")
    assert shown_ids(gallery) == table_ids(gallery)[:12]


def test_the_gallery_follows_the_search(gallery):
    gallery.locator("#gallery-search").fill("TEST-0003")
    gallery.wait_for_function("document.querySelectorAll('#gallery-cards .card').length === 2")
    assert shown_ids(gallery) == table_ids(gallery)


def test_a_nodule_opens_by_keyboard_turns_and_closes(gallery):
    links = gallery.locator("#table-samples [data-nodule]")
    names = links.all_text_contents()
    links.nth(20).focus()
    gallery.keyboard.press("Enter")
    gallery.wait_for_selector("dialog[open] .card")
    name = gallery.locator("#dialog-card .card code")
    assert name.text_content() == names[20]
    gallery.keyboard.press("ArrowRight")
    gallery.wait_for_function(
        "id => document.querySelector('#dialog-card code').textContent === id", arg=names[21]
    )
    gallery.keyboard.press("Escape")
    assert not gallery.locator("dialog").is_visible()


@pytest.mark.slow
def test_a_nodule_opens_from_the_models_page_and_by_its_address(browser, report):
    page, complaints = opened(browser, report, "models")
    page.locator("#failures summary").click()
    link = page.locator("#table-worst [data-nodule]").first
    nodule = link.text_content()
    link.click()
    page.wait_for_selector("dialog[open] .card")
    assert page.locator("#dialog-card .card code").text_content() == nodule
    page.goto((report / "samples.html").as_uri() + f"#sample-{nodule}")
    page.wait_for_selector("dialog[open] .card")
    assert page.locator("#dialog-card .card code").text_content() == nodule
    page.context.close()
    assert complaints == []


def test_layers_of_the_dialog_and_the_page_are_one(gallery):
    gallery.locator("#table-samples [data-nodule]").first.click()
    gallery.wait_for_selector("dialog[open] .card")
    box = gallery.locator("dialog input[data-layer='reader1']")
    assert box.is_checked()
    box.uncheck()
    outline = gallery.locator("dialog path.reader1").first
    assert outline.evaluate("e => getComputedStyle(e).display") == "none"
    assert not gallery.locator("fieldset input[data-layer='reader1']").is_checked()


@pytest.mark.slow
def test_a_field_of_the_confusion_matrix_leads_to_its_images(browser, tmp_path):
    """With the keyboard: a 0 that was taken for a 2 is two fields to the right of the first."""
    write_report.main([*make_digits(tmp_path), "--out-report", str(tmp_path / "report")])
    page, complaints = opened(browser, tmp_path / "report")
    page.locator(".chart a").first.focus()
    page.keyboard.press("ArrowRight")
    label = page.evaluate("document.activeElement.getAttribute('aria-label')")
    assert label == "0, predicted as 2: 1 of 4"
    page.keyboard.press("Enter")
    page.wait_for_function("document.querySelectorAll('#gallery-cards .card').length === 1")
    assert shown_ids(page) == ["digit0"]
    page.context.close()
    assert complaints == []


@pytest.mark.slow
def test_the_theme_is_kept_from_page_to_page(browser, report):
    page, complaints = opened(browser, report)
    paper = "getComputedStyle(document.body).backgroundColor"
    before = page.evaluate(paper)
    page.locator("#theme").click()
    after = page.evaluate(paper)
    assert after != before
    page.locator("nav a", has_text="Readers").click()
    page.wait_for_selector("#readers")
    assert page.evaluate(paper) == after
    page.context.close()
    assert complaints == []


def test_the_first_stop_of_the_keyboard_skips_the_list_of_pages(gallery):
    gallery.keyboard.press("Tab")
    assert gallery.evaluate("document.activeElement.textContent") == "Skip to the report"
    gallery.keyboard.press("Enter")
    assert gallery.evaluate("document.activeElement.id") == "main"


@pytest.mark.slow
def test_everything_that_is_seen_has_a_name(browser, report):
    for name in NAMES:
        page, _ = opened(browser, report, name)
        unnamed = page.evaluate(
            """[...document.querySelectorAll("a, button, input, select, svg[role=img], img")]
              .filter(e => !(e.textContent.trim() || e.getAttribute("aria-label") || e.alt
                || e.getAttribute("aria-labelledby") || e.labels?.length))
              .map(e => e.outerHTML.slice(0, 100))"""
        )
        assert unnamed == [], name
        levels = page.evaluate(
            "[...document.querySelectorAll('main h1, main h2, main h3')].map(e => +e.tagName[1])"
        )
        assert levels[0] == 1
        assert all(b - a <= 1 for a, b in itertools.pairwise(levels)), name
        page.context.close()


def test_works_without_script(browser, report):
    page, complaints = opened(browser, report, "samples", java_script_enabled=False)
    assert page.locator("#gallery-cards .card").count() == 12
    assert page.locator("#table-samples tbody tr").count() == 30
    page.context.close()
    assert complaints == []
