"""The rounds of docs/guides/few-cases.md, with the real commands."""

import shutil

import numpy as np
import pytest
from labelled_folders import LABELS, ct, save
from workflow_copy import failed_logs, quorum

from quorum.core.tables import read_table

pytestmark = pytest.mark.release

TRAINING = "train_model={network: {name: compact_unet, channels: [8, 8]}, max_steps: 60}"


def run(project, *argv) -> str:
    result = quorum(project, *argv)
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)
    return result.stdout


def train(project, data) -> str:
    return run(project, "train", "--data", data, "--cores", "1", "--config", TRAINING)


def test_a_second_round_learns_from_a_predicted_mask_and_from_skipped_slices(project, tmp_path):
    data = tmp_path / "mine"
    results = project / "results/studies/mine"
    model = results / "train_model/unet/fold5_seed0/model.pt"
    for number in range(8):
        save(data / f"images/c{number}.nii.gz", ct(number))
    for number in range(3):
        save(data / f"masks/c{number}.nii.gz", LABELS)

    printed = train(project, data)
    assert f"predictions for unlabelled images: {results / 'preview_masks/index.html'}" in printed
    assert "once 10 images are labelled" in printed
    assert "--config 'run_folds=[0, 1, 2, 3, 4]'" in printed
    assert "every image (3)" in printed
    assert "Dice" not in printed
    assert "to 3 training images (not a score)" in printed
    first_model = model.read_bytes()

    run(project, "predict", data / "images", "--models", results, "--out-folder", "predictions")
    shutil.copy(project / "predictions/masks/c3.nii.gz", data / "masks")
    is_labelled = np.arange(len(LABELS))[:, None, None] % 2
    save(data / "masks/c4.nii.gz", (LABELS * is_labelled).astype(np.uint8))
    (data / "quorum.yaml").write_text("empty_slices: not_drawn")

    printed = train(project, data)
    assert "every image (5)" in printed
    assert "such as scribbles, can't give a score" in printed
    assert "Dice" not in printed
    assert len(read_table(results / "split_patients/splits.csv", "splits")) == 5
    assert model.read_bytes() != first_model
