"""A whole run of a detector: the study `detection`, on simulated lungs."""

import pytest
from learning import assert_loss_fell
from workflow_copy import change, experiment_file, failed_logs, report_text, snakemake, study_file

from quorum.core.tables import read_table

TRAINING = {
    "network": {"channels": [8, 16]},
    "crop_vox": [24, 24, 24],
    "max_steps": 150,
    "validate_every_steps": 150,
    "optimizer": {"learning_rate": 0.02},
}


@pytest.mark.release
def test_a_detector_learns_to_find_the_nodules_of_held_out_scans(project):
    config = study_file(project, "detection")
    change(config, {"source": {"num_scans": 9}})
    change(experiment_file(project, "centre_map"), TRAINING)
    run = snakemake(project, "--cores", "2", "--configfile", config)
    assert run.returncode == 0, run.stdout[-3000:] + failed_logs(project)

    results = project / "results/studies/detection"
    assert_loss_fell(results, "centre_map")
    froc = read_table(results / "score_other_tasks/centre_map/detection_froc.csv", "detection_froc")
    sensitivity = froc.set_index(["subject", "false_positives_per_scan"])["sensitivity"]
    # Half of the ten nodules are too small or too large for so short a training. By chance, eight
    # candidates in a whole lung would hit none.
    assert sensitivity["network", 8] >= 0.2
    assert "detector (experiment “centre_map”)" in report_text(results)
