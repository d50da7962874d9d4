"""A whole run of the study `lidc`: simulated series, streamed from a local server through SLURM."""

import time
from pathlib import Path

import fake_series
import pytest
from annotation_factory import real_tables
from learning import assert_segmenter_learned
from s3_server import s3_server
from simulated_series import annotated_series, write_simulated_series
from slurm_runs import shards_on_disk, submitting, wait_for_success
from workflow_copy import (
    ON_SIMULATED_GPU,
    TINY_TRAINING,
    assert_trained_on_gpu,
    change,
    report_text,
    study_file,
)

from quorum.core.tables import read_table

NUM_PATIENTS = 6
SHORTER = {
    "pathvars": {"results": "results"},
    "plan_shards": {"num_shards": 2},
    "split_patients": {"test_fraction": 0.0, "num_folds": 3},
    "train_model": TINY_TRAINING,
    "predict_samples": {"click_offsets_mm": [0], "flips": False},
    "explain_predictions": {"methods": []},
    "compare_experiments": {"bootstrap_resamples": 100},
    "experiments": ["unet"],
    "run_folds": [0],
    "seeds": [0],
}


def simulate_series(folder: Path) -> tuple[dict[str, Path], list[str]]:
    """Write scans with one nodule of four readers each; return their folders, and the patients."""
    tables = real_tables()
    nodules = read_table(tables["nodules"], "nodules").drop_duplicates("patient_id", keep=False)
    nodules = nodules.query("num_annotations == 4 and 10 < diameter_mm < 20").head(NUM_PATIENTS)
    folders = {}
    for series in annotated_series(nodules, tables):
        folders[series.row.series_uid] = folder / series.row.series_uid
        write_simulated_series(folders[series.row.series_uid], series)
    return folders, nodules["patient_id"].tolist()


@pytest.mark.slow
@pytest.mark.timeout(2400)  # it mostly waits for the queue
def test_a_network_learns_from_series_that_are_on_the_disk_one_shard_at_a_time(
    cluster, project, tmp_path
):
    folders, patients = simulate_series(tmp_path / "series")
    index = tmp_path / "index.parquet"
    fake_series.write_index(index, folders)
    # `submitting` runs this file.
    config = study_file(project, "lidc").rename(project / "config/tiny.yaml")
    change(config, SHORTER | {"select_nodules": {"patients": patients}})

    shard_counts = set()
    partitions = {}  # by job; SLURM forgets a job soon after its end
    with s3_server() as endpoint:
        fake_series.move_to_server(endpoint, folders)
        source = {"endpoint": endpoint, "index": str(index), "concurrent_shards": 1}
        change(config, {"source": source})
        # The profile alone decides which jobs get the GPU.
        variables = {"QUORUM_DEVICE": "", "PYTHONPATH": ON_SIMULATED_GPU["PYTHONPATH"]}
        with submitting(project, **variables) as process:
            while process.poll() is None:
                shard_counts.add(len(shards_on_disk(project)))
                partitions |= {job.id: job.partition for job in cluster.jobs()}
                time.sleep(0.5)
            wait_for_success(process, project)

    results = project / "results"
    assert_segmenter_learned(results, "unet")
    assert_trained_on_gpu(results)
    assert len(read_table(results / "check_samples/samples.csv", "samples")) == NUM_PATIENTS
    assert "unet" in report_text(results)
    assert max(shard_counts) == 1
    assert not list(results.rglob("*.dcm"))
    # Only the head node needs a network, and only the network's jobs get a GPU.
    assert "localrule download_images:" in (project / "submit.txt").read_text()
    assert set(partitions.values()) == {"cpu", "gpu"}
    assert list(partitions.values()).count("gpu") == 2, "training and prediction"
