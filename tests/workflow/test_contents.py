"""Contents decide whether a model is trained again."""

import os
import shutil

import pytest
from image_folders import write
from own_folders import ANN_WIDTH_VOX, make_case
from workflow_copy import failed_logs, quorum

from quorum.core.content_digests import content_digest
from quorum.core.errors import InputError
from quorum.data.samples.source import DATASETS
from quorum.jobs.results_folder import claim_results, refuse_other_results

MODEL = "results/studies/data/train_model/unet/fold5_seed0/model.pt"
LOG = "results/studies/data/logs/train_model/unet/fold5_seed0.log"


def write_cases(folder, numbers):
    for number in numbers:
        for name, values in zip(("images", "masks"), make_case(number), strict=True):
            write(folder / name / f"{number}.nii", values)
    return DATASETS.parse({"kind": "folder", "root": str(folder)})


def is_trained(project, data="data") -> bool:
    flags = ["--data", data, "--cores", "1", "--config", "plan_shards={num_shards: 1}"]
    flags.append("train_model={budget: 0.01, max_steps: 1}")
    log = project / LOG
    log.unlink(missing_ok=True)
    result = quorum(project, "train", MODEL, *flags)
    assert result.returncode == 0, result.stdout + failed_logs(project)
    return log.is_file() and "restored" not in log.read_text()


@pytest.mark.slow
def test_only_a_changed_case_repeats_the_training(project, tmp_path):
    write_cases(project / "data", range(3))
    assert is_trained(project)

    project = project.rename(tmp_path / "renamed")
    backup = (project / "data").rename(tmp_path / "backup")
    shutil.copytree(backup, project / "data", copy_function=shutil.copy)
    assert not is_trained(project)

    # The samples are even made again, as they are after the data have moved.
    (project / "data/notes.txt").write_text("ask Ann about case 2")
    shutil.rmtree(project / "results/studies/data/make_samples")
    assert not is_trained(project)

    mask = project / "data/masks/0.nii"
    before = mask.stat()
    write(mask, make_case(0, width=ANN_WIDTH_VOX + 1)[1])
    os.utime(mask, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert mask.stat().st_size == before.st_size
    assert is_trained(project)


def test_moved_data_keep_their_results_but_a_namesake_does_not_get_them(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / ".snakemake").mkdir()
    results = tmp_path / "results"
    liver = write_cases(tmp_path / "liver/data", [0])
    claim_results(results, liver)
    (tmp_path / "liver").rename("moved")
    refuse_other_results(results, DATASETS.parse({"kind": "folder", "root": "moved/data"}))
    with pytest.raises(InputError, match="contains results of the source"):
        refuse_other_results(results, write_cases(tmp_path / "kidney/data", [1]))


def test_a_file_that_a_table_names_outside_the_folder_is_watched(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_cases(tmp_path / "archive", [0])
    (tmp_path / "data").mkdir()
    rows = ["path,role,case", "../archive/images/0.nii,image,a", "../archive/masks/0.nii,mask,a"]
    (tmp_path / "data/files.csv").write_text("\n".join(rows))
    watched = DATASETS.parse({"kind": "folder", "root": "data"}).watched_folders()
    before = content_digest(watched)
    write(tmp_path / "archive/masks/0.nii", make_case(0, width=ANN_WIDTH_VOX + 1)[1])
    assert content_digest(watched) != before


def test_a_large_unused_file_moves_no_case_to_another_shard(tmp_path):
    source = write_cases(tmp_path, range(3))
    with open(tmp_path / "backup.zip", "wb") as sparse:
        sparse.truncate(10**10)
    assert source.study_defaults()["plan_shards"] == {"num_shards": 2}
