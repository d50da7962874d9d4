"""A report shows its cases' real names where it was written, and a copy of it doesn't."""

import shutil

import pytest
from browsers import BrowserLog, chromium_page
from playwright.sync_api import expect
from report_inputs import make_inputs

from quorum.data.samples.pseudonyms import read_names, write_names
from quorum.data.samples.shards import open_shards
from scripts.report.write_report import write_report


@pytest.mark.slow
def test_only_the_report_in_its_study_shows_and_finds_real_names(tmp_path):
    study = tmp_path / "my study #1"
    inputs = make_inputs(study, 16)
    samples = open_shards(inputs["shards"])
    table = study / "list_samples/names.csv"
    write_names(dict(zip(samples.sample_id, samples.patient_id, strict=True)), table)
    report = study / "write_report"
    write_report(**inputs, names=table, out_report=report, out_names=table.with_suffix(".js"))
    copy = shutil.copytree(report, tmp_path / "copy")
    name = samples.sample_id[-1]
    pseudonym = read_names(table).of(name)

    with chromium_page() as page:
        log = BrowserLog.of(page)
        page.goto((report / "samples.html").as_uri())
        page.locator("input[data-search=table-samples]").first.fill(name)
        cards = page.locator("#gallery-cards h4")
        expect(cards).to_have_text([name])
        page.evaluate("dispatchEvent(new Event('beforeprint'))")
        expect(cards).to_have_text([pseudonym])
        page.evaluate("dispatchEvent(new Event('afterprint'))")
        expect(cards).to_have_text([name])
        page.locator("#real-names").click()
        assert name not in page.content()
        assert log.problems == []

        page.goto((copy / "samples.html").as_uri())
        page.locator("input[data-search=table-samples]").first.fill(pseudonym)
        expect(cards).to_have_text([pseudonym])
        assert name not in page.content()
        assert log.exceptions == []
