"""A format's content doesn't change without a new version."""

import re

import pytest
from format_contents import FORMATS, describe, recorded
from needs import ROOT

from quorum.core.formats import MODEL_FORMAT

CASES = [
    pytest.param(each, id=each.name, marks=[pytest.mark.slow] if each is MODEL_FORMAT else [])
    for each in FORMATS
]


@pytest.mark.parametrize("stored_format", CASES)
def test_a_format_holds_what_is_recorded_for_its_version(stored_format):
    assert describe(stored_format) == recorded(stored_format), (
        f"{stored_format.name} differs from the record of version {stored_format.version}; see "
        "'Change a format' in docs/explanations/stored-formats.md"
    )


def test_the_manual_lists_each_format_with_its_version():
    page = (ROOT / "docs/explanations/stored-formats.md").read_text()
    rows = re.findall(r"^\| `([a-z-]+)` \| .+? \| (\d+) \|", page, re.MULTILINE)
    assert dict(rows) == {each.name: str(each.version) for each in FORMATS}
