"""No command overwrites or deletes what it reads."""

import sys
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

import quorum
from quorum import cli
from quorum.core.errors import InputError
from quorum.core.files import write_text
from quorum.core.output_folders import fill_folder
from quorum.core.protected_inputs import protects_inputs


def write_masks(*, out_folder: Path, sources: tuple[Path, ...] = (), text: str = "first") -> None:
    """Stands in for a command that knows nothing of the rule."""
    with fill_folder(out_folder) as folder:
        write_text(folder / "masks/a.txt", text)


@pytest.fixture
def out(tmp_path, monkeypatch) -> Path:
    monkeypatch.chdir(tmp_path)
    write_masks(out_folder=Path("out"))
    Path("link").symlink_to("out/masks/a.txt")
    Path("out/mine.txt").touch()
    return tmp_path / "out"


@pytest.mark.parametrize("source", ["out/masks/a.txt", "out/masks", "out", "link", "out/../link"])
def test_an_earlier_output_that_is_an_input_stays(out, source):
    with pytest.raises(InputError, match="is an input of this command"):
        protects_inputs(write_masks)(out_folder=out, sources=(Path(source),), text="second")
    assert (out / "masks/a.txt").read_text() == "first"


@pytest.mark.parametrize("source", [".", "out/mine.txt", "missing"])
def test_an_input_that_the_outputs_leave_alone_may_lie_beside_them(out, source):
    protects_inputs(write_masks)(out_folder=out, sources=(Path(source),), text="second")
    assert (out / "masks/a.txt").read_text() == "second"


def test_any_command_of_the_command_line_is_checked(out, monkeypatch, capsys):
    monkeypatch.setitem(sys.modules, "new_command", sys.modules[__name__])
    monkeypatch.setitem(cli._OWN_SUBCOMMANDS, "new", cli.Subcommand("", "new_command:write_masks"))
    with pytest.raises(SystemExit):
        cli.main(["new", "--sources", "link", "--out-folder", "out", "--text", "second"])
    assert "is an input of this command" in capsys.readouterr().err
    assert (out / "masks/a.txt").read_text() == "first"


def test_a_single_output_file_is_not_an_input(tmp_path):
    from quorum.cli.score_detections import score_detections

    table = tmp_path / "marks.csv"
    table.write_text("mine")
    inputs = dict.fromkeys(["submission", "annotations", "excluded", "series"], table)
    with pytest.raises(InputError, match="is an input of this command"):
        score_detections(**inputs, out_froc=table)
    assert table.read_text() == "mine"


def test_a_file_that_a_folder_only_links_to_stays(tmp_path):
    for reader, width in (("ann", 5), ("bob", 7)):
        (tmp_path / "readers" / reader).mkdir(parents=True)
        mask = np.pad(np.full((6, width), 255, np.uint8), [(4, 4), (4, 12 - width)])
        Image.fromarray(mask).save(tmp_path / "readers" / reader / "p1.png")
    quorum.compare(tmp_path / "readers", tmp_path / "out")
    consensus = min((tmp_path / "out").glob("**/consensus/**/p1.png"))
    with pytest.raises(InputError, match="is an input of this command"):
        quorum.compare(tmp_path / "readers", tmp_path / "out", models={"a": str(consensus.parent)})
    (tmp_path / "readers/eve").mkdir()
    (tmp_path / "readers/eve/p1.png").symlink_to(consensus)
    with pytest.raises(InputError, match="is an input of this command"):
        quorum.compare(tmp_path / "readers", tmp_path / "out")
