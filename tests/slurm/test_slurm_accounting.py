"""A cluster with accounting: job states from `sacct`, and the user's account."""

import shutil

import pytest
from needs import require
from slurm_cluster import ACCOUNT, DATABASE_PROGRAMS, MARK, missing_reason, start_cluster
from slurm_runs import ACCEPTED, TOO_LITTLE_MEMORY, submissions, submitting, wait_for_success

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def accounting(tmp_path_factory):
    """A cluster of one node with slurmdbd on MariaDB."""
    reason = missing_reason(DATABASE_PROGRAMS)
    require(not reason, reason)
    with start_cluster(tmp_path_factory.mktemp(MARK), has_accounting=True) as running:
        yield running


def test_with_sacct_a_failed_job_is_retried_and_both_are_charged_to_the_account(
    accounting, tiny_copy
):
    """A failed job is submitted again, and the end of the second one is detected."""
    # Without their results, these rules must run again.
    for rule in ("check_samples", "accept_samples"):
        shutil.rmtree(tiny_copy / "results" / rule)
    with submitting(tiny_copy, ACCEPTED, *TOO_LITTLE_MEMORY, has_accounting=True) as process:
        wait_for_success(process, tiny_copy)
    # One line per job, without a header: its id, state and account, separated by |.
    argv = ("sacct", "-n", "-X", "-P", "-o", "JobID,State,Account", "-j")
    lines = accounting.run(*argv, ",".join(submissions(tiny_copy))).stdout.splitlines()
    rows = [line.split("|") for line in lines]
    states = [row[1].split()[0] for row in rows]
    assert states == ["FAILED", "COMPLETED"]
    accounts = {row[2] for row in rows}
    assert accounts == {ACCOUNT}
