"""Which tests are those of `make test-side-topics`."""

import re

import pytest
from needs import ROOT

from quorum.core.extensions import extension_files

# Some of the pipeline's tests try every network, task or study, as their parameter `name`.
_NAMES_IN_EXTENSIONS = [
    path.stem
    for pattern in ("quorum_*/networks/*", "quorum_*/tasks/*", "config/studies/*")
    for path in extension_files(pattern)
]
# CI tries these all the same, because they take the pipeline beyond labelled CT.
_NAMES_IN_CI = re.compile("medmnist_.*|brain|chest_xray|fundus|skin|ultrasound|features")


def is_side_topic(test: pytest.Item) -> bool:
    """Return whether CI leaves a test out. It keeps all quick tests, and each `keep_in_ci`."""
    marks = {mark.name for mark in test.iter_markers()}
    if "keep_in_ci" in marks or not marks & {"slow", "integration"}:
        return False
    name = test.callspec.params.get("name") if hasattr(test, "callspec") else None
    if name in _NAMES_IN_EXTENSIONS and not _NAMES_IN_CI.fullmatch(name):
        return True
    return test.path.is_relative_to(ROOT / "workflow" / "extensions")
