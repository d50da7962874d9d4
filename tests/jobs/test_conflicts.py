"""Conflicts that the settings alone show are found as a study is loaded, all at once."""

import pytest
from own_folders import folder_per_class

from quorum.core.errors import InputError
from quorum.jobs.study import Study

SMALL_CUBE = {"make_samples": {"spacing_mm": [0.5] * 3, "shape_vox": [32] * 3}}
HARD_SHAPES = {"name": "segmentation", "favours_hard_shapes": True}


def refusal(**content) -> str:
    with pytest.raises(InputError) as caught:
        Study.from_config(content)
    return str(caught.value)


def test_a_small_cube_names_both_crops_once_and_their_correction_is_enough():
    message = refusal(**SMALL_CUBE)
    assert "in threshold, ball, crop_vox is [32, 64, 64] and training_crop_vox is" in message
    assert "in unet, crop_vox is" in message
    crops = {"crop_vox": [32] * 3, "training_crop_vox": [24] * 3}
    Study.from_config(SMALL_CUBE | {"train_model": crops})


def test_one_line_has_the_conflicts_of_all_blocks_and_experiments():
    message = refusal(
        run_folds=[9],
        group_annotations={"method": "by_reader"},
        experiments=["unet", "centre_map"],
        train_model={"crop_vox": [15, 32, 32], "training_crop_vox": [16, 32, 32]},
    )
    assert message.startswith("there are 5 problems")
    for phrase in ("don't exist: [9]", "by_reader", "training crop", "halved", "'nodules'"):
        assert phrase in message
    assert "\n" not in message


@pytest.mark.parametrize(
    ("experiment", "field"),
    [("centre_map", "nodules"), ("rating", "ratings"), ("suspicion", "ratings")],
)
def test_a_folder_has_no_boxes_and_no_ratings(experiment, field, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    folder_per_class(tmp_path / "mine")
    message = refusal(source={"kind": "folder", "root": "mine"}, experiments=[experiment])
    assert message.startswith(f"in {experiment}, the task ")
    assert f"needs '{field}'" in message


@pytest.mark.parametrize(
    ("content", "phrase"),
    [
        ({"make_samples": {"spacing_mm": [2, 1, 1]}}, "need isotropic voxels"),
        ({"make_samples": {"shape_vox": None}}, "shape_vox is empty"),
        ({"final_models": ["unet3"]}, "'unet3' is unknown"),
        ({"experiments": ["classes"]}, "needs 'class'"),
        ({"train_model": {"network": {"name": "class_map"}}}, "in unet, the network class_map is"),
        ({"train_model": {"start_from": {"weights": "experiment:unet3"}}}, "'unet3' is unknown"),
        ({"train_model": {"task": HARD_SHAPES, "batch_size": 1}}, "oversampling"),
    ],
)
def test_a_conflict_that_a_step_would_find_late_is_found_first(content, phrase):
    assert phrase in refusal(**content)
