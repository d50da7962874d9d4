"""Quorum beside other users and jobs: cores, locks, containers and patients' real IDs."""

import contextlib
import os
import pwd
import stat
import struct
import subprocess
import sys
import tempfile
from pathlib import Path

import numpy as np
import pytest
from dicom_factory import write_series
from workflow_copy import call_steps

from quorum.core import cpus
from quorum.core.errors import InputError
from quorum.core.files import atomic_file, write_text
from quorum.core.pseudonyms import Pseudonyms, as_private_as
from quorum.jobs import locks
from quorum.jobs.call import snakemake_environment

NOBODY = 65534
RUN = """\
import sys
from pathlib import Path
from quorum.jobs.locks import register_run
register_run([Path(sys.argv[1])])
print(flush=True)
input()
"""
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="acting as another user needs root")


@contextlib.contextmanager
def as_colleague():
    os.setresuid(NOBODY, NOBODY, 0)
    try:
        yield
    finally:
        os.setresuid(0, 0, 0)


@pytest.fixture
def shared():
    """A folder that other users can enter, unlike pytest's."""
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o755)
        yield Path(folder)


@pytest.mark.parametrize(
    ("variables", "allowed", "num_cpus", "num_threads"),
    [
        ({}, 16, 16, 16),
        ({"SLURM_CPUS_PER_TASK": "4", "SLURM_CPUS_ON_NODE": "8"}, 16, 4, 4),
        ({"NSLOTS": "many", "OMP_NUM_THREADS": "2"}, 3, 3, 2),
    ],
)
def test_the_tightest_limit_gives_the_cores(variables, allowed, num_cpus, num_threads, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr("loky.cpu_count", lambda: allowed)
        patch.setattr(os, "environ", variables)
        assert (cpus.num_allotted_cpus(), cpus.resolve_threads(0)) == (num_cpus, num_threads)


def test_a_command_keeps_the_libraries_to_its_cores(root):
    code = """
import os, quorum.cli
quorum.cli.main([])
import SimpleITK
print(SimpleITK.ProcessObject.GetGlobalDefaultNumberOfThreads(), os.environ["OMP_WAIT_POLICY"])
"""
    variables = {"SLURM_CPUS_PER_TASK": "1", "PYTHONPATH": str(root / "scripts")}
    printed = subprocess.check_output([sys.executable, "-c", code], env=variables, text=True)
    assert printed.splitlines()[-1] == "1 PASSIVE"


@needs_root
@pytest.mark.parametrize("umask", [0o022, 0o077])
def test_a_colleagues_run_counts_until_it_is_killed(umask, shared, root):
    home = shared / "home"
    home.mkdir()
    (home / "snakemake").write_text(RUN)
    results = shared / "results"
    results.mkdir()
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    variables = {"PYTHONPATH": str(root / "scripts")}
    argv = [sys.executable, "snakemake", results]
    with subprocess.Popen(argv, cwd=home, env=variables, umask=umask, **pipes) as run:
        run.stdout.readline()
        with as_colleague(), pytest.raises(InputError, match=f"process {run.pid}"):
            locks.refuse_other_writer(results)
        run.kill()
    assert (results / ".lock").is_file()
    with as_colleague():
        locks.refuse_other_writer(results)


def test_a_user_without_a_name_gets_one(monkeypatch):
    for variable in ("LOGNAME", "USER", "LNAME", "USERNAME"):
        monkeypatch.delenv(variable, raising=False)
    monkeypatch.setattr(pwd, "getpwuid", {}.__getitem__)
    assert snakemake_environment()["USER"] == str(os.getuid())


def test_a_user_without_a_home_is_told_what_to_set(monkeypatch):
    monkeypatch.delenv("XDG_CACHE_HOME", raising=False)
    monkeypatch.setenv("HOME", os.devnull)
    with pytest.raises(InputError, match="export HOME="):
        snakemake_environment()


@needs_root
def test_a_colleague_is_told_how_to_get_the_key(shared):
    Pseudonyms(shared / "key")
    with as_colleague(), pytest.raises(InputError, match=r"chmod g\+r .*key"):
        Pseudonyms(shared / "key")


@pytest.mark.parametrize("mode", [0o600, 0o640])
def test_a_table_of_real_ids_is_shared_with_the_key(mode, tmp_path):
    (tmp_path / "key").touch()
    (tmp_path / "key").chmod(mode)
    table = tmp_path / "names.csv"
    with as_private_as(tmp_path / "key", table):
        write_text(table, "real ID")
        assert stat.S_IMODE(table.stat().st_mode) == 0o600
    assert stat.S_IMODE(table.stat().st_mode) == mode


def test_a_default_acl_does_not_expose_a_table_while_it_is_written(tmp_path):
    # Linux's encoding of `setfacl -d -m u::rwx,g::rwx,o::rwx`.
    acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", tag, 7, -1) for tag in (1, 4, 32))
    try:
        os.setxattr(tmp_path, "system.posix_acl_default", acl)
    except AttributeError, OSError:
        pytest.skip("this file system has no POSIX ACLs")
    Pseudonyms(tmp_path / "key")
    table = tmp_path / "names.csv"
    with as_private_as(tmp_path / "key", table), atomic_file(table) as temporary:
        temporary.write_text("real ID")
        assert stat.S_IMODE(temporary.stat().st_mode) == 0o600


@pytest.mark.slow
def test_no_file_that_others_can_read_has_a_real_id(project):
    for number in range(4):
        pixels = np.random.default_rng(number).integers(0, 99, (4, 16, 16), np.int16)
        folder = project / "mine" / ("healthy", "ill")[number % 2] / f"SECRET{number}"
        ids = {"PatientID": f"SECRET{number}", "SeriesInstanceUID": f"2.25.{number + 1}"}
        write_series(folder, range(4), pixels, **ids)
    call_steps(project, "samples", "--data", "mine")
    written = [*project.glob("results/**/*"), *project.glob(".snakemake/**/*")]
    revealing = [path for path in written if path.is_file() and b"SECRET" in path.read_bytes()]
    assert {"names.csv", "samples.parquet"} <= {path.name for path in revealing}
    assert [path for path in revealing if path.stat().st_mode & 0o077] == []
