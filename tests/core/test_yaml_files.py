"""A fault in a user's YAML file is named with its line."""

import pytest

from quorum.cases.settings import FolderSettings
from quorum.core.errors import InputError


def read(tmp_path, content):
    (tmp_path / "quorum.yaml").write_bytes(content)
    return FolderSettings.read(tmp_path / "quorum.yaml")


@pytest.mark.parametrize(
    ("rest", "message"),
    [
        (b"structures:\n\tliver: 1\n", "line 3 is indented with a tab"),
        (b"masks: 'open\nboxes: true\n", "starts in line 2"),
        (b"masks: {case}.png\n", "line 2"),
        (b"masks: *.png\n", "line 2"),
        (b'masks: "masks\\{case}.png"\n', "line 2"),
        (b"boxes: true\n  lesions: []\n", "line 3"),
        (b"\npatient: 2020-13-01\n", "line 3: a value is malformed"),
        (b"\npatient: \x07\n", "line 3 has an invisible"),
        (b"\n# M\xf6ller\n", "line 3 isn't text in the encoding UTF-8"),
    ],
)
def test_an_error_names_its_line(tmp_path, rest, message):
    with pytest.raises(InputError, match=message):
        read(tmp_path, "images: 'größe/{case}.png'\n".encode() + rest)


@pytest.mark.parametrize("content", [b"", b"# images: 'images/{case}.png'\n"])
def test_a_file_of_only_comments_has_no_settings(tmp_path, content):
    assert read(tmp_path, content) == FolderSettings()
