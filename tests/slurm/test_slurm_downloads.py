"""Downloads on a cluster whose compute nodes have no network."""

import time
from urllib.parse import urlsplit

import fake_series
import pytest
from annotation_factory import real_tables
from s3_server import s3_server
from slurm_runs import (
    PATIENCE_S,
    shards_on_disk,
    submitting,
    wait_for_success,
)
from workflow_copy import copy_project, tiny

from quorum.core.tables import read_table

pytestmark = pytest.mark.release

# One patient per shard, with thin slabs.
PATIENTS = ["LIDC-IDRI-0037", "LIDC-IDRI-0504"]
TARGETS = [f"results/make_samples/shard0{number}.h5" for number in range(len(PATIENTS))]
CONFIG = """\
source: {{kind: idc, endpoint: "{endpoint}", index: "{index}", concurrent_shards: 1}}
select_nodules: {{num_patients: null, patients: {patients}}}
plan_shards: {{num_shards: 2}}
"""
# Python runs this as it starts. Jobs of the partition cpu then fail to reach the S3 server.
NO_NETWORK = """\
import os, sys

def refuse(event, arguments):
    if event == "socket.connect" and arguments[1][-1] == {port}:
        raise OSError("this node has no network")

if os.environ.get("SLURM_JOB_PARTITION") == "cpu":
    sys.addaudithook(refuse)
"""
# The test cluster's third partition serves as the one for transfers.
ON_TRANSFER_NODE = (
    *("--groups", "download_images=download_{shard}"),
    *("check_images={shard}", "make_samples={shard}"),
    *("--set-resources", "download_images:slurm_partition=urgent"),
)


@pytest.mark.parametrize("flags", [(), ON_TRANSFER_NODE], ids=["head", "transfer"])
def test_shards_are_downloaded_one_at_a_time_on_the_head_node_or_a_transfer_node(
    cluster, tmp_path, flags
):
    """While a run gets its images from a local bucket, the shards on the disk are counted."""
    tables = real_tables()
    series = read_table(tables["series"], "series")
    folders = fake_series.write_slabs(
        tmp_path / "drawn", series[series["patient_id"].isin(PATIENTS)], tables
    )
    index = tmp_path / "index.parquet"
    fake_series.write_index(index, folders)
    project = copy_project(tmp_path / "project")

    shard_counts = set()
    with s3_server() as endpoint:
        no_network = NO_NETWORK.format(port=urlsplit(endpoint).port)
        (tmp_path / "sitecustomize.py").write_text(no_network)
        fake_series.move_to_server(endpoint, folders)
        config = CONFIG.format(endpoint=endpoint, index=index, patients=PATIENTS)
        (project / "config" / "tiny.yaml").write_text(config)
        assert tiny(project, "results/plan_shards/shards.csv").returncode == 0
        with submitting(project, *TARGETS, *flags, PYTHONPATH=str(tmp_path)) as process:
            deadline = time.monotonic() + PATIENCE_S
            while process.poll() is None and time.monotonic() < deadline:
                shard_counts.add(len(shards_on_disk(project)))
                time.sleep(0.05)
            wait_for_success(process, project)

    output = (project / "submit.txt").read_text()
    # Without flags, the download is a local rule: it runs on the head node.
    assert ("localrule download_images:" in output) == (not flags)
    assert "localrule make_samples" not in output
    assert max(shard_counts) == 1
    assert all((project / target).is_file() for target in TARGETS)
    assert not shards_on_disk(project)
