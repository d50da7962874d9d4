"""Nothing expensive is done twice, and nothing is stale: a local server counts the downloads.

If this fails, users would download up to hundreds of GB, or train for days, again.

study_of_3_3.tar.gz has `results` and `.snakemake` as release 3.3.0 left them after `run_served`.
"""

import shutil
import tarfile
from pathlib import Path

import pytest
from served_study import MODEL, RESULTS, run_served, served_study
from workflow_copy import call_steps, quorum

from quorum import __version__
from quorum.core.store import SAVED_SHARDS, ResultStore
from quorum.jobs.edited_files import EDITED

pytestmark = pytest.mark.slow

SECOND = RESULTS.with_name("second")
SHARD = "make_samples/shard00.h5"


@pytest.fixture
def work(project, tmp_path):
    """Run the study, and return whether it sent requests, and whether it trained."""
    with served_study(project, tmp_path / "scans") as server:

        def run(*flags, results=RESULTS, target=MODEL) -> tuple[bool, bool]:
            server.log.clear()
            log = project / results / "logs/train_model/unet/fold3_seed0.log"
            log.unlink(missing_ok=True)
            run.printed = run_served(project, *flags, results=results, target=target)
            return bool(server.log), log.is_file() and "restored" not in log.read_text()

        yield run


def edit(project, path: str, old: str, new: str):
    file = project / "scripts" / path
    assert old in file.read_text()
    file.write_text(file.read_text().replace(old, new))


def test_a_study_of_3_3_keeps_its_model_and_its_shard_and_shares_that(project, work):
    with tarfile.open(Path(__file__).with_name("study_of_3_3.tar.gz")) as archive:
        archive.extractall(project, filter="data")
    outputs = [project / RESULTS / name for name in (SHARD, MODEL)]
    before = list(map(Path.read_bytes, outputs))
    saved_folder = next((project / RESULTS).glob("saved_models/unet-*/*"))

    assert work() == (False, False)
    assert "--forcerun make_samples" in work.printed, "its code has changed since 3.3"
    assert list(map(Path.read_bytes, outputs)) == before
    assert outputs[1].samefile(saved_folder / "model.pt")
    assert [entry.label for entry in ResultStore(project / RESULTS / SAVED_SHARDS).own()] == [
        "downloaded"
    ]

    study = ("--configfile", "served.yaml", "--config", f"pathvars={{results: {SECOND}}}")
    call_steps(project, str(SECOND / SHARD), *study)
    assert outputs[0].samefile(project / SECOND / SHARD)


@pytest.mark.release
@pytest.mark.timeout(3600)
def test_only_a_change_repeats_a_download_or_a_training(project, work):
    assert work() == (True, True)

    shutil.rmtree(project / ".snakemake")
    assert work() == (False, False)
    assert not (project / RESULTS / EDITED).exists()

    # Alone, in another place, without its dates, and even without its store.
    moved = Path("elsewhere")
    without_store = shutil.ignore_patterns("saved_*")
    shutil.copytree(
        project / RESULTS, project / moved, ignore=without_store, copy_function=shutil.copy
    )
    shutil.rmtree(project / "results")
    assert work(results=moved) == (False, False)

    assert work(results=SECOND) == (False, False)
    assert (project / SECOND / SHARD).samefile(project / moved / SHARD)
    work("--dry-run", results=moved)
    assert "Nothing to be done" in work.printed
    shutil.rmtree(project / moved)
    assert quorum(project, "clean", "--earlier-models", "--earlier-shards").returncode == 0

    edit(project, "quorum/__init__.py", __version__, "99.0")
    for script in ("train/train_model.py", "samples/make_samples.py"):
        edit(project, script, "@step", "NEW = 1\n@step")
    assert work(results=SECOND) == (False, False)
    assert "--forcerun make_samples" in work.printed

    edit(project, "train/train_model.py", "NEW = 1", "NEW = 2")
    assert work(results=SECOND) == (False, True)
    assert work("--forcerun", "train_model", results=SECOND) == (False, True)
    assert work("--forcerun", "make_samples", results=SECOND) == (True, False)

    shutil.rmtree(project / ".snakemake")
    assert work("make_samples={spacing_mm: [1, 2, 2]}", results=SECOND) == (True, True)
    assert work(results=SECOND) == (False, False)


@pytest.mark.release
def test_kept_scans_need_no_server_even_after_cleaning(project, work):
    kept = "source={keep_dicom: true}"
    assert work(kept, target=SHARD) == (True, False)
    assert quorum(project, "clean").returncode == 0
    assert work(kept, "make_samples={spacing_mm: [1, 2, 2]}", target=SHARD) == (False, False)
    assert any((project / RESULTS).glob("download_images/shard00/*/*.dcm"))
    assert work(results=SECOND, target=SHARD) == (False, False)
