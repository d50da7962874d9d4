"""Snakemake's own report of a run."""

import pytest
from workflow_copy import snakemake, tiny


@pytest.mark.slow
def test_snakemakes_own_report_holds_tables_and_figures_and_says_phantom(tiny_copy):
    result = tiny(tiny_copy, "--report", "report.html")
    assert result.returncode == 0, result.stdout[-3000:]
    page = (tiny_copy / "report.html").read_text()
    for phrase in ("PHANTOM DATA", "cohort-flow.svg", "attrition.csv", "summary.csv", "checks.csv"):
        assert phrase in page


@pytest.mark.slow
def test_a_report_before_any_result_fails_and_names_a_missing_file(project):
    result = snakemake(project, "--report", "report.html")
    assert result.returncode != 0
    (sentence,) = [line for line in result.stdout.splitlines() if "marked for report" in line]
    assert sentence.endswith("does not exist.")
    assert not (project / "report.html").exists()
