"""What a run repeats after Quorum was upgraded."""

import re
import sys

import numpy as np
import pytest
import yaml
from dicom_factory import COLUMNS, ROWS, write_series
from image_folders import make_seg
from public_collections import public_collection
from script_files import script_files
from workflow_copy import call, change, failed_logs, quorum, snakemake

from quorum import __version__
from quorum.data.samples.shards import open_shards

pytestmark = pytest.mark.release


@pytest.fixture
def server(project, tmp_path):
    """A context in which a public collection of one segmented series is served."""
    change(project / "config/datasets.yaml", {"rider_lung_ct": {"modality": ["CT", "SEG"]}})
    uid = "1.2.826.6.1"
    study = {"StudyInstanceUID": f"{uid}.1"}
    tags = {"PatientID": "P1", "FrameOfReferenceUID": "1.2.4", "SeriesInstanceUID": uid}
    paths = write_series(tmp_path / "made" / uid, [0.0, 1.0, 2.0], **tags, **study)
    mask = np.zeros((3, ROWS, COLUMNS), np.uint8)
    mask[1:, 10:20, 5:15] = 1
    masks = tmp_path / "made" / f"{uid}.9"
    masks.mkdir()
    make_seg(paths, mask, masks.name, **study).save_as(masks / "a.dcm", enforce_file_format=True)
    return public_collection(tmp_path / "made", "rider_lung_ct")


def make_samples(project, source, *flags) -> str:
    """Run the target `samples` on the served collection, and return what was printed."""
    collection = {"kind": "collection", "collection": "rider_lung_ct", "structures": {"spot": "."}}
    settings = {"source": source | collection, "plan_shards": {"num_shards": 1}}
    settings["make_samples"] = {"spacing_mm": [3, 2, 2]}
    (project / "served.yaml").write_text(yaml.safe_dump(settings))
    study = ("--study", "lung_tumours", "--configfile", "served.yaml")
    result = quorum(project, "train", "samples", *study, *flags)
    assert result.returncode == 0, result.stdout + failed_logs(project)
    return result.stdout


def edit(project, module: str, old: str, new: str):
    path = project / "scripts" / "quorum" / module
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new))


def code_digests(project) -> dict[str, str]:
    """Return the digest of each step, and of the modules in the key of a training's checkpoints."""
    modules = {name: f"Path('{path}')" for name, path in script_files(project).items()}
    modules["fit"] = "'quorum.learning.training.fit'"
    modules["task"] = "'quorum.learning.tasks.segmentation.task'"
    code = (
        "from pathlib import Path; from quorum.core.code_digest import code_digest; "
        f"print(*map(code_digest, [{', '.join(modules.values())}]))"
    )
    printed = call(project, sys.executable, "-c", code, PYTHONPATH="scripts").stdout
    return dict(zip(modules, printed.split(), strict=True))


def test_a_new_measure_scores_again_and_trains_nothing(project):
    before = code_digests(project)
    listed = "_COMMON_MEASURES = ("
    edit(project, "agreement/measures.py", listed, listed + 'replace(DICE, name="recall"),')
    after = code_digests(project)
    changed = {module for module in before if after[module] != before[module]}
    assert {"score_segmentations", "measure_agreement"} <= changed
    assert not changed & {"list_samples", "make_samples", "check_samples", "split_patients"}
    assert not changed & {"plan_experiment", "train_model", "fit", "task", "predict_samples"}


def test_another_consensus_needs_no_server(project, server):
    with server as source:
        make_samples(project, source)

    for _ in range(2):
        # The first run has another method, and the second an edit of it.
        printed = make_samples(project, source, "--config", "consensus=staple")
        assert re.search(r"steps done.*: build_consensus$", printed, re.M)
        assert "--forcerun" not in printed
        edit(project, "agreement/consensus/methods/staple.py", "_CONVERGED = ", "_CONVERGED = 2 * ")


def test_a_new_version_and_new_wording_keep_all_steps_and_checkpoints(project):
    before = code_digests(project)
    edit(project, "__init__.py", __version__, "99.0")
    edit(project, "core/tables.py", "exactly the columns", "just the columns")
    edit(project, "learning/training/checkpoints.py", "is corrupt", "is damaged")
    assert code_digests(project) == before

    edit(project, "learning/training/checkpoints.py", "_NUM_KEPT = 2", "_NUM_KEPT = 3")
    after = code_digests(project)
    changed = {module for module in before if after[module] != before[module]}
    assert {"train_model", "fit"} <= changed
    assert not {"make_samples", "write_report"} & changed


def test_an_upgrade_repeats_what_it_changes_and_needs_no_server(project, server):
    with server as source:
        assert "--forcerun" not in make_samples(project, source)

    edit(project, "__init__.py", __version__, "99.0")
    edit(project, "core/errors.py", "is unknown", "isn't known")
    edit(project, "core/errors.py", "to fix it, ", "remedy: ")
    assert "Nothing to be done" in make_samples(project, source)
    study = ("--configfile", "config/studies/lung_tumours.yaml", "served.yaml")
    assert "Nothing to be done" in snakemake(project, "samples", "--dry-run", *study).stdout

    for step in ("list_dataset", "plan_shards", "download_images", "make_samples"):
        edit(project, script_files(project)[step], "@step", "NEW = 1\n@step")
    edit(project, "images/settings.py", "    max_tilt_deg:", "    new: int = 1\n    max_tilt_deg:")
    printed = make_samples(project, source)
    assert re.search(r"steps done.*: list_dataset$", printed, re.M)
    assert "--forcerun check_images" in printed


def test_streamed_samples_are_made_again_if_a_budget_changes_their_voxel_size(project, server):
    title = "    title = "
    typical = "    typical_spacing_mm = (1, 1, 1)\n"
    edit(project, "data/datasets/collection/__init__.py", title, typical + title)
    shard = project / "results/studies/lung_tumours/make_samples/shard00.h5"

    def spacing_mm(source, budget):
        planned = ("make_samples={spacing_mm: null}", f"train_model={{budget: {budget}}}")
        make_samples(project, source, "--config", *planned)
        return open_shards(shard).spacing_mm

    with server as source:
        assert spacing_mm(source, budget=1) > spacing_mm(source, budget=6) > 1


def test_a_repeated_download_keeps_its_verified_files(project, server):
    def modification_times():
        return {
            path: path.stat().st_mtime_ns for path in project.glob("results/**/shard00/*/*.dcm")
        }

    with server as source:
        make_samples(project, source | {"keep_dicom": True})
        before = modification_times()
        printed = make_samples(project, source | {"keep_dicom": True}, "-R", "download_images")
    assert re.search(r"steps done.*: download_images$", printed, re.M)
    assert before
    assert modification_times() == before
