"""The cluster for the tests on SLURM."""

import pytest
from needs import require
from slurm_cluster import GPU_SERVER, MARK, missing_reason, start_cluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """A running cluster of one node with a declared GPU."""
    reason = missing_reason()
    require(not reason, reason)
    with start_cluster(tmp_path_factory.mktemp(MARK)) as running:
        yield running


@pytest.fixture(scope="module")
def two_nodes(tmp_path_factory):
    """A running cluster of two nodes with four declared GPUs each, both on this machine."""
    reason = missing_reason()
    require(not reason, reason)
    with start_cluster(tmp_path_factory.mktemp(MARK), num_nodes=2, node=GPU_SERVER) as running:
        yield running
