"""Commands and objects that extensions add."""

import sys

import pytest

from quorum.cli import main
from quorum.core.entry_points import load_object
from quorum.core.errors import InputError

COUNT = '[commands.count]\nsummary = "count boxes"\nfunction = "quorum_counter:count"\n'


@pytest.fixture
def extension(tmp_path, monkeypatch):
    folder = tmp_path / "counter"
    (folder / "quorum_counter").mkdir(parents=True)
    code = "def count(*, boxes: int) -> None:\n    print(boxes + 1)\n"
    (folder / "quorum_counter/__init__.py").write_text(code)
    monkeypatch.setenv("QUORUM_EXTENSIONS", str(folder))
    monkeypatch.setattr(sys, "path", list(sys.path))
    return folder


def test_an_extensions_command_is_listed_and_runs(extension, capsys):
    (extension / "entry_points.toml").write_text(COUNT)
    main([])
    assert "count boxes" in capsys.readouterr().out
    main(["count", "--boxes", "41"])
    assert capsys.readouterr().out == "42\n"


@pytest.mark.parametrize("text", ["[commands", COUNT.replace("summary", "sumary")])
def test_a_wrong_declaration_gets_one_line_that_names_its_file(extension, text):
    (extension / "entry_points.toml").write_text(text)
    with pytest.raises(SystemExit, match=r"entry_points\.toml"):
        main(["count"])


def test_an_object_that_no_extension_has_is_named():
    with pytest.raises(InputError, match="needs read_mri, which no extension provides"):
        load_object("read_mri")
