"""quorum report: what the user knows of the patient reaches the reading."""

from unittest import mock

import pytest

from quorum.cli import report
from quorum.core.command_line import call_with_flags
from quorum.screening.guidelines.risk import RiskFactors
from quorum.screening.settings import CohortReadingConfig


@pytest.fixture
def read_scan(monkeypatch) -> mock.Mock:
    """A substitute for the reading, in a cohort of one patient with one scan."""
    scans = mock.create_autospec(report._CohortScans)
    scans.return_value.settings_of.return_value = CohortReadingConfig()
    mocked = mock.create_autospec(report.read_scan)
    monkeypatch.setattr(report, "_find_patient", lambda *_: ("P1", "patient"))
    monkeypatch.setattr(report, "_read_series_until", lambda *_: ["1.2.3"])
    monkeypatch.setattr(report, "_CohortScans", scans)
    monkeypatch.setattr(report, "read_scan", mocked)
    return mocked


@pytest.mark.parametrize(
    ("flags", "family_history"),
    [(["--family-history", "True"], True), (["--family-history", "False"], False), ([], None)],
)
def test_the_family_history_is_passed_on(read_scan, flags, family_history):
    call_with_flags(report.report, ["--patient", "P1", *flags])
    assert read_scan.call_args.kwargs["patient"] == RiskFactors(family_history=family_history)
