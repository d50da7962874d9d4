"""The report in a real browser, opened from the disk: pages open, tables sort, pictures load."""

import contextlib
import csv
import itertools
from collections.abc import Iterator
from pathlib import Path

import pytest
from browsers import BrowserLog, chromium
from needs import slow_except
from playwright.sync_api import Browser, Page
from report_inputs import make_digits, make_inputs

from scripts.report.write_report import write_report

DESKTOP = {"width": 1360, "height": 900}
PHONE = {"width": 390, "height": 844}
PAGE_NAMES = (
    "index",
    "models",
    "samples",
    "readers",
    "cohort",
    "data",
    "training",
    "papers",
    "provenance",
)
CARDS_PER_PAGE = 12
BACKGROUND_COLOUR = "getComputedStyle(document.body).backgroundColor"
DISPLAY = "element => getComputedStyle(element).display"


@pytest.fixture(scope="module")
def report(tmp_path_factory) -> Path:
    """A report on 30 phantoms: more than the gallery shows at first."""
    folder = tmp_path_factory.mktemp("browser")
    inputs = make_inputs(folder / "inputs", 30)
    write_report(**inputs, out_report=folder / "report")
    return folder / "report"


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with chromium("--disable-gpu") as browser:
        yield browser


@contextlib.contextmanager
def open_page(browser: Browser, report: Path, name: str, **options: object) -> Iterator[Page]:
    """Yield a page of a report, opened without a network. Any error in it fails the test."""
    context = browser.new_context(**{"viewport": DESKTOP, "offline": True, **options})
    with contextlib.closing(context):
        page = context.new_page()
        log = BrowserLog.of(page)
        page.goto((report / f"{name}.html").as_uri())
        yield page
    assert log.problems == []


@pytest.fixture
def gallery(browser, report) -> Iterator[Page]:
    """The page of samples, on a desktop."""
    with open_page(browser, report, "samples") as page:
        yield page


def wait_for_cards(page: Page, count: int) -> None:
    # A page that is still loading may have just that many.
    num_cards = "document.querySelectorAll('#gallery-cards .card').length"
    page.wait_for_function(f"document.readyState === 'complete' && {num_cards} === {count}")


@pytest.mark.parametrize("name", slow_except(PAGE_NAMES, PAGE_NAMES[0]))
def test_every_page_opens_on_both_screens_in_both_themes(browser, report, name):
    for viewport in (DESKTOP, PHONE):
        for scheme in ("light", "dark"):
            with open_page(browser, report, name, viewport=viewport, color_scheme=scheme) as page:
                # Nothing is wider than the screen, and the page has its heading.
                assert page.evaluate("document.documentElement.scrollWidth") <= viewport["width"]
                assert page.locator("h1").count() == 1
                assert page.locator("[aria-current=page]").count() == 1
                background = page.evaluate(BACKGROUND_COLOUR)
                channels = [int(value) for value in background.strip("rgb()").split(",")]
                is_dark = max(channels) < 80
                assert is_dark == (scheme == "dark")


@pytest.mark.slow
def test_the_result_fits_on_one_screen_and_the_models_page_shows_its_scores(browser, report):
    with open_page(browser, report, "index", viewport={"width": 1300, "height": 900}) as page:
        table = page.locator("#table-answer").bounding_box()
        assert table["y"] + table["height"] < 900
        frame = page.locator(".table:has(#table-answer)")
        assert frame.evaluate("e => e.scrollWidth <= e.clientWidth"), "the summary table is cut"
        page.goto((report / "models.html").as_uri())
        for name in ("structure-scores", "by-group", "failures"):
            assert page.locator(f"#table-{name}").is_visible()
        # Folded parts open with a click, or by their address.
        assert not page.locator("#table-summary").is_visible()
        page.locator("#measures summary").click()
        assert page.locator("#table-summary").is_visible()
        page.locator("#measures summary").click()
        page.goto((report / "models.html").as_uri() + "#definitions")
        page.wait_for_selector("#definitions", state="visible")


def test_the_phantom_warning_stays_visible_on_a_scrolled_phone(browser, report):
    with open_page(browser, report, "samples", viewport=PHONE) as page:
        page.evaluate("scrollTo(0, 2000)")
        box = page.locator(".banner.simulated").bounding_box()
        assert 0 <= box["y"] < PHONE["height"]
        page.locator("#table-samples [data-nodule]").first.click()
        page.locator("dialog[open] >> text=PHANTOM DATA").first.wait_for()


def column_keys(page: Page, name: str) -> list[str]:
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
    heading = gallery.locator("#table-samples th[data-name='dice_unet']")
    for direction in ("ascending", "descending"):
        heading.locator("button").click()
        assert heading.get_attribute("aria-sort") == direction
        keys = column_keys(gallery, "dice_unet")
        numbers = [float(key) for key in keys if key]
        # Of the 30 nodules, the last patient's two have no prediction.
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
    # Each patient has two nodules, and the test set is one patient.
    box.fill("TEST-0003")
    assert rows.count() == 2
    assert gallery.text_content("input[data-search='table-samples'] + output") == "2 of 30"
    diameters = sorted(float(key) for key in column_keys(gallery, "diameter_mm"))
    limit = diameters[20]  # any that leaves some larger ones
    box.fill(f"diameter>{limit}")
    assert rows.count() == sum(value > limit for value in diameters) > 0
    box.fill("part=test")
    assert rows.count() == 2
    box.fill("")
    assert rows.count() == 30


def test_the_rows_that_match_a_search_can_be_saved_as_csv(gallery):
    button = gallery.locator("[data-save='table-samples']")
    assert not button.is_visible()
    gallery.locator("input[data-search='table-samples']").last.fill("TEST-0003")
    with gallery.expect_download() as download:
        button.click()
    with open(download.value.path(), newline="") as stream:
        rows = list(csv.DictReader(stream))
    assert [row["patient_id"] for row in rows] == ["TEST-0003", "TEST-0003"]
    assert float(rows[0]["diameter_mm"]) > 1


def test_layers_switch_contours_on_and_off(gallery):
    contour = gallery.locator(".sample path.reader2").first
    assert contour.evaluate(DISPLAY) == "inline"
    gallery.locator("fieldset input[data-layer='by2']").uncheck()
    assert contour.evaluate(DISPLAY) == "none"
    # The phantom's true surface and the other experiments are hidden by default.
    latent = gallery.locator(".sample path.latent").first
    assert latent.evaluate(DISPLAY) == "none"
    gallery.locator("fieldset input[data-layer='latent']").check()
    assert latent.evaluate(DISPLAY) == "inline"


def gallery_ids(page: Page) -> list[str]:
    """Return the nodules on the gallery's cards."""
    return page.locator("#gallery-cards .card code").all_text_contents()


def table_ids(page: Page) -> list[str]:
    """Return the nodules in the table's visible rows."""
    return page.locator("#table-samples tbody tr:visible [data-nodule]").all_text_contents()


@pytest.mark.slow
def test_the_gallery_expands_to_all_cards_and_sorts_like_the_table_by_any_column(gallery):
    # Each click adds `CARDS_PER_PAGE` cards, until all 30 are shown.
    for expected in (24, 30):
        gallery.locator("#gallery-more").click()
        wait_for_cards(gallery, expected)
    assert not gallery.locator("#gallery-more").is_visible()
    num_columns = gallery.locator("#gallery-order option").count()
    assert num_columns == gallery.locator("#table-samples th").count() > 10
    for column in range(num_columns):
        gallery.select_option("#gallery-order", str(column))
        wait_for_cards(gallery, CARDS_PER_PAGE)
        heading = gallery.locator("#table-samples th").nth(column)
        assert heading.get_attribute("aria-sort") == "ascending"
        assert gallery_ids(gallery) == table_ids(gallery)[:CARDS_PER_PAGE]
    # This button reverses the order.
    gallery.locator("#gallery-reverse").click()
    wait_for_cards(gallery, CARDS_PER_PAGE)
    assert gallery_ids(gallery) == table_ids(gallery)[:CARDS_PER_PAGE]


def test_the_gallery_follows_the_search(gallery):
    gallery.locator("#gallery-search").fill("TEST-0003")
    wait_for_cards(gallery, 2)
    assert gallery_ids(gallery) == table_ids(gallery)


def test_the_keyboard_opens_a_nodule_goes_to_the_next_and_closes_the_dialog(gallery):
    links = gallery.locator("#table-samples [data-nodule]")
    names = links.all_text_contents()
    row = 20  # beyond the cards that the gallery shows at first
    links.nth(row).focus()
    gallery.keyboard.press("Enter")
    gallery.wait_for_selector("dialog[open] .card")
    name = gallery.locator("#dialog-card .card code")
    assert name.text_content() == names[row]
    gallery.keyboard.press("ArrowRight")
    gallery.wait_for_function(
        "id => document.querySelector('#dialog-card code').textContent === id", arg=names[row + 1]
    )
    gallery.keyboard.press("Escape")
    assert not gallery.locator("dialog").is_visible()


@pytest.mark.slow
def test_a_nodule_opens_from_the_models_page_and_by_its_address(browser, report):
    with open_page(browser, report, "models") as page:
        link = page.locator("#table-worst [data-nodule]").first
        nodule = link.text_content()
        link.click()
        page.wait_for_selector("dialog[open] .card")
        assert page.locator("#dialog-card .card code").text_content() == nodule
        page.goto((report / "samples.html").as_uri() + f"#sample-{nodule}")
        page.wait_for_selector("dialog[open] .card")
        assert page.locator("#dialog-card .card code").text_content() == nodule


def test_an_address_with_a_stray_percent_sign_is_searched_as_it_is(browser, report):
    with open_page(browser, report, "index") as page:
        page.goto((report / "samples.html").as_uri() + "#find=50%")
        searches = page.locator("input[type=search]").all()
        assert "50%" in [search.input_value() for search in searches]


def test_the_legends_of_the_dialog_and_the_page_agree(gallery):
    gallery.locator("#table-samples [data-nodule]").first.click()
    gallery.wait_for_selector("dialog[open] .card")
    box = gallery.locator("dialog input[data-layer='by1']")
    assert box.is_checked()
    box.uncheck()
    contour = gallery.locator("dialog path.reader1").first
    assert contour.evaluate(DISPLAY) == "none"
    assert not gallery.locator("fieldset input[data-layer='by1']").is_checked()


@pytest.mark.slow
def test_a_cell_of_the_confusion_matrix_leads_to_its_images(browser, tmp_path):
    """One of the four zeros was taken for a 2. The arrow key leads to that cell from the first."""
    write_report(**make_digits(tmp_path), out_report=tmp_path / "report")
    with open_page(browser, tmp_path / "report", "index") as page:
        page.locator(".chart a").first.focus()
        page.keyboard.press("ArrowRight")
        label = page.evaluate("document.activeElement.getAttribute('aria-label')")
        assert label == "0, predicted as 2: 1 of 4"
        page.keyboard.press("Enter")
        wait_for_cards(page, 1)
        assert gallery_ids(page) == ["digit0"]


@pytest.mark.slow
def test_the_theme_is_kept_from_page_to_page(browser, report):
    with open_page(browser, report, "index") as page:
        before = page.evaluate(BACKGROUND_COLOUR)
        page.locator("#theme").click()
        after = page.evaluate(BACKGROUND_COLOUR)
        assert after != before
        page.locator("nav a", has_text="Readers").click()
        page.wait_for_selector("#readers")
        assert page.evaluate(BACKGROUND_COLOUR) == after


def test_the_first_tab_stop_skips_the_list_of_pages(gallery):
    gallery.keyboard.press("Tab")
    assert gallery.evaluate("document.activeElement.textContent") == "Skip to the report"
    gallery.keyboard.press("Enter")
    assert gallery.evaluate("document.activeElement.id") == "main"


@pytest.mark.slow
def test_controls_have_accessible_names_and_headings_skip_no_level(browser, report):
    for name in PAGE_NAMES:
        with open_page(browser, report, name) as page:
            unnamed = page.evaluate(
                """[...document.querySelectorAll("a, button, input, select, svg[role=img], img")]
                  .filter(e => !(e.textContent.trim() || e.getAttribute("aria-label") || e.alt
                    || e.getAttribute("aria-labelledby") || e.labels?.length))
                  .map(e => e.outerHTML.slice(0, 100))"""
            )
            assert unnamed == [], name
            headings = page.locator("main h1, main h2, main h3")
            levels = headings.evaluate_all("all => all.map(({ tagName }) => Number(tagName[1]))")
            assert levels[0] == 1
            assert all(level <= previous + 1 for previous, level in itertools.pairwise(levels)), (
                name
            )


def test_the_gallery_and_the_table_are_shown_without_javascript(browser, report):
    with open_page(browser, report, "samples", java_script_enabled=False) as page:
        assert page.locator("#gallery-cards .card").count() == CARDS_PER_PAGE
        assert page.locator("#table-samples tbody tr").count() == 30
