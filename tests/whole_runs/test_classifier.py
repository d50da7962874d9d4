"""A whole run of a classifier: PneumoniaMNIST's study, on generated images from a local server."""

import pytest
from learning import assert_loss_fell, held_out_auroc
from publisher import serve_folder, write_medmnist
from workflow_copy import (
    ON_SMALL_SIMULATED_GPU,
    assert_trained_on_gpu,
    change,
    failed_logs,
    report_text,
    snakemake,
    study_file,
)

from quorum.core.tables import read_table
from quorum_medmnist.datasets.medmnist.sets import SETS

IMAGES_PER_PART = 36


@pytest.mark.release
def test_a_classifier_learns_from_downloaded_images_that_are_streamed_to_the_gpu(project, tmp_path):
    md5 = write_medmnist(tmp_path, "pneumoniamnist", IMAGES_PER_PART)
    # The project's copy is made to expect the checksum of the generated file.
    sets = project / "workflow/extensions/medmnist/quorum_medmnist/datasets/medmnist/sets.py"
    sets.write_text(sets.read_text().replace(SETS["pneumoniamnist"].md5, md5))
    config = study_file(project, "medmnist_xray")
    training = {"max_steps": 80, "batch_size": 8}
    with serve_folder(tmp_path) as url:
        change(config, {"source": {"endpoint": url}, "train_model": training})
        change(config, {"explain_predictions": {"num_samples": 1}})
        flags = ("--cores", "2", "--configfile", config)
        run = snakemake(project, *flags, QUORUM_REAL_DATA="", **ON_SMALL_SIMULATED_GPU)
    assert run.returncode == 0, run.stdout[-3000:] + failed_logs(project)

    results = project / "results/studies/medmnist_xray"
    assert_loss_fell(results, "classes")
    assert held_out_auroc(results, "classes") > 0.9
    assert_trained_on_gpu(results)
    splits = read_table(results / "split_patients/splits.csv", "splits")
    # The test set is the published one; each of its images counts as a patient.
    locked = set(splits.loc[splits["part"] == "test", "patient_id"])
    assert locked == {f"test{number:06d}" for number in range(IMAGES_PER_PART)}
    assert "pneumonia" in report_text(results)
    assert (results / "explain_predictions/classes/fold0_seed0.h5").is_file()
