"""Snakemake's own report of a run."""

import pytest
from workflow_copy import tiny


@pytest.mark.slow
def test_snakemakes_own_report_holds_tables_and_figures_and_says_phantom(tiny_copy):
    result = tiny(tiny_copy, "--report", "report.html")
    assert result.returncode == 0, result.stdout[-3000:]
    page = (tiny_copy / "report.html").read_text()
    for phrase in ("PHANTOM DATA", "cohort-flow.svg", "attrition.csv", "summary.csv", "checks.csv"):
        assert phrase in page
