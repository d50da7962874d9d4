"""Checkpoint files: atomic, identified by a key, and corrupt ones are skipped."""

import pytest
import torch

from quorum.core.errors import InputError
from quorum.learning.training.checkpoints import (
    describe_differences,
    find_checkpoint,
    list_checkpoints,
    load_newest,
    make_folder,
    remove_folder,
    save_checkpoint,
)

KEY = {"experiment": {"name": "tiny"}, "run": [0, 5, 0]}


def saved_steps(folder) -> list[str]:
    """Return the start of each checkpoint's name, such as step00000010, the newest first."""
    return [path.name.partition("-")[0] for path in list_checkpoints(folder)]


def test_the_newest_two_are_kept_and_the_newest_is_loaded(tmp_path):
    folder = make_folder(tmp_path, KEY)
    assert load_newest(folder) is None
    for step in (2, 9, 10):
        save_checkpoint(folder, step, {"step": step, "weights": {"a": torch.full((3,), step)}})
    assert saved_steps(folder) == ["step00000010", "step00000009"]
    assert load_newest(folder)["step"] == 10
    assert not list(folder.glob("*.tmp*"))


def test_a_checkpoint_after_a_validation_replaces_the_one_of_the_same_step(tmp_path):
    folder = make_folder(tmp_path, KEY)
    # Each step is saved twice: before its validation, without a Dice, and after it.
    for step, dice in ((1, None), (1, 0.1), (2, None), (2, 0.2), (3, None), (3, 0.3)):
        save_checkpoint(folder, step, {"step": step, "dice": dice})
        assert load_newest(folder) == {"step": step, "dice": dice}
    assert saved_steps(folder) == ["step00000003", "step00000002"]


@pytest.mark.parametrize("damage", ["cut", "flipped", "empty"])
def test_a_torn_checkpoint_falls_back_to_the_one_before(tmp_path, damage, caplog):
    folder = make_folder(tmp_path, KEY)
    for step in (1, 2):
        save_checkpoint(folder, step, {"step": step, "values": torch.arange(1000)})
    newest = list_checkpoints(folder)[0]
    content = newest.read_bytes()
    flipped = bytearray(content)
    flipped[len(content) // 2] ^= 1
    newest.write_bytes({"cut": content[:-10], "flipped": flipped, "empty": b""}[damage])
    assert load_newest(folder)["step"] == 1
    assert newest.name in caplog.text


def test_another_experiment_has_another_folder_and_is_refused_when_named(tmp_path):
    other_key = KEY | {"experiment": {"name": "other"}}
    folder = make_folder(tmp_path, KEY)
    save_checkpoint(folder, 1, {"step": 1})
    other_folder, checkpoint = find_checkpoint(tmp_path, other_key)
    assert other_folder != folder
    assert checkpoint is None

    assert find_checkpoint(tmp_path, KEY, resume=folder) == (folder, {"step": 1})
    with pytest.raises(InputError, match=r"another run: experiment\.name was tiny and is other;"):
        find_checkpoint(tmp_path, other_key, resume=folder)


def test_resuming_from_a_folder_without_a_key_is_refused(tmp_path):
    with pytest.raises(InputError, match=r"key\.json"):
        find_checkpoint(tmp_path, KEY, resume=tmp_path / "nowhere")


def test_differences_are_named_by_their_dotted_keys():
    before = {"a": {"b": [1], "c": 2}, "d": 3}
    after = {"a": {"b": [2], "c": 2}}
    assert describe_differences(before, after) == ["a.b was [1] and is [2]", "d was 3 and is None"]


def test_removal_leaves_other_runs_alone_and_the_last_one_removes_the_parent(tmp_path):
    mine = make_folder(tmp_path, KEY)
    other = make_folder(tmp_path, {"experiment": 1})
    remove_folder(mine)
    assert not mine.exists()
    assert other.exists()
    remove_folder(other)
    assert not tmp_path.exists()
