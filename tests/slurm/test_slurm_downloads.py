"""Downloads beside a cluster whose jobs have no network, with one shard on the disk at a time."""

import re
import time

import pytest
import stand_ins
from annotation_factory import real_tables
from s3_server import s3_server
from slurm_runs import PATIENCE_S, cluster, end_well, submitting  # noqa: F401
from workflow_copy import copy_project

from quorum.core.tables import read_table
from quorum.jobs.profiles import SLURM_PROFILE, Profile
from quorum.jobs.readiness import Level, check_partitions

pytestmark = pytest.mark.slow

# One patient per shard, with thin slabs.
PATIENTS = ["LIDC-IDRI-0037", "LIDC-IDRI-0504"]
TARGETS = [f"results/make_samples/shard0{number}.h5" for number in range(len(PATIENTS))]
CONFIG = """\
source: {{kind: idc, endpoint: "{endpoint}", index: "{index}", concurrent_shards: 1}}
select_nodules: {{num_patients: null, patients: {patients}}}
plan_shards: {{num_shards: 2}}
"""
# Python runs this as it starts. In a SLURM job, any connection to the S3 server fails.
NO_NETWORK = """\
import os, sys

def refuse(event, arguments):
    if event == "socket.connect" and arguments[1][-1] == {port}:
        raise OSError("this node has no network")

if "SLURM_JOB_ID" in os.environ:
    sys.addaudithook(refuse)
"""
PORT = 5811


def shards_on_disk(project) -> set[str]:
    patterns = ("results/download_images/shard0?", "results/.partial/shard0?")
    return {path.name for pattern in patterns for path in project.glob(pattern)}


def test_the_head_node_downloads_within_the_bound(cluster, tmp_path):  # noqa: F811
    tables = real_tables()
    series = read_table(tables["series"], "series")
    folders = stand_ins.draw(
        tmp_path / "drawn", series[series["patient_id"].isin(PATIENTS)], tables
    )
    index = tmp_path / "index.parquet"
    stand_ins.write_index(index, folders)
    project = copy_project(tmp_path / "project")
    (tmp_path / "sitecustomize.py").write_text(NO_NETWORK.format(port=PORT))

    counts = set()
    with s3_server(PORT) as endpoint:
        stand_ins.store(endpoint, folders)
        config = CONFIG.format(endpoint=endpoint, index=index, patients=PATIENTS)
        (project / "config" / "tiny.yaml").write_text(config)
        with submitting(project, *TARGETS, PYTHONPATH=str(tmp_path)) as process:
            deadline = time.monotonic() + PATIENCE_S
            while process.poll() is None and time.monotonic() < deadline:
                counts.add(len(shards_on_disk(project)))
                time.sleep(0.05)
            end_well(process, project)

    output = (project / "submit.txt").read_text()
    assert len(re.findall(r"^localrule download_images:", output, re.MULTILINE)) == len(PATIENTS)
    assert "localrule make_samples" not in output
    assert max(counts) == 1
    assert all((project / target).is_file() for target in TARGETS)
    assert not shards_on_disk(project)


def test_the_doctor_reads_a_real_sinfo(cluster):  # noqa: F811
    (check,) = check_partitions(Profile.find(SLURM_PROFILE), is_used=True)
    assert check.level == Level.OK, check
