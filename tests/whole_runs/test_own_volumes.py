"""A whole run on a user's folder of volumes with two readers, from `quorum train --data`."""

import numpy as np
import pytest
from learning import assert_segmenter_learned
from own_folders import (
    ANN_WIDTH_VOX,
    BOB_WIDTH_VOX,
    RESULTS,
    assert_report_hides_paths_and_ids,
    table_of_two_readers,
)
from workflow_copy import ON_SIMULATED_GPU, assert_trained_on_gpu, failed_logs, quorum

from quorum.core.tables import read_table

SETTINGS = (
    "experiments=[unet]",
    "run_folds=[0]",
    "train_model={max_steps: 60}",
    "plan_shards={num_shards: 2}",
)


@pytest.mark.slow
def test_a_network_learns_from_a_folder_and_is_compared_with_its_readers(project, tmp_path):
    table_of_two_readers(tmp_path / "mine")
    flags = ("--data", tmp_path / "mine", "--cores", "2", "--config", *SETTINGS)
    run = quorum(project, "train", *flags, **ON_SIMULATED_GPU)
    assert run.returncode == 0, run.stdout[-3000:] + failed_logs(project)

    results = project / RESULTS
    assert_segmenter_learned(results, "unet")
    assert_trained_on_gpu(results)
    assert "8 of 8 cases used" in run.stdout
    _, _, result = run.stdout.partition("\nresult: ")
    assert "reaches a Dice of" in result
    assert "An interval needs" in result
    assert result.splitlines()[-1].startswith("report: ")
    assert f"{RESULTS}/write_report/index.html" in run.stdout
    assert_report_hides_paths_and_ids(results, private_folder=tmp_path)

    scores = read_table(results / "score_segmentations/unet/fold0_seed0.csv", "scores")
    between_readers = scores.query("subject == 'reader1' and reference == 'reader2'")["dice"]
    assert len(between_readers) > 0
    np.testing.assert_allclose(between_readers, 2 * BOB_WIDTH_VOX / (ANN_WIDTH_VOX + BOB_WIDTH_VOX))
