"""The last lines of a run name all that was left out, whatever its target."""

import json
import os
from pathlib import Path

import pytest

from quorum.config.cohort import INSIDE_LOCAL_VOLUME, IS_LOCAL_SERIES
from quorum.jobs.console import outcome_lines


def write_csv(path: Path, *lines: str) -> Path:
    path.parent.mkdir(exist_ok=True)
    path.write_text("".join(f"{line}\n" for line in lines))
    return path


def test_nodules_that_a_local_copy_lacks_are_counted_but_not_those_of_other_criteria(tmp_path):
    path = tmp_path / "select_nodules" / "attrition.csv"
    by_choice = ["criterion,num_dropped", "marked by four readers,1740"]
    write_csv(path, *by_choice, f"{IS_LOCAL_SERIES},0")
    assert outcome_lines(tmp_path) == []
    write_csv(path, *by_choice, f"{IS_LOCAL_SERIES},440", f"{INSIDE_LOCAL_VOLUME},7")
    assert outcome_lines(tmp_path) == [f"source.root lacks the images of 447 nodules: see {path}"]


def test_a_case_that_was_dropped_since_the_last_full_run_is_counted(tmp_path):
    """A new image without a mask changes no shard, so only the listing is newer."""
    earlier = [
        write_csv(tmp_path / "plan_shards" / "shards.csv", "shard", "shard00"),
        write_csv(tmp_path / "make_samples" / "shard00.samples.csv", "sample_id", "a", "b"),
        write_csv(tmp_path / "check_samples" / "samples.csv", "sample_id", "a", "b"),
        write_csv(tmp_path / "check_samples" / "dropped.csv", "sample_id"),
    ]
    for path in earlier:
        os.utime(path, (100, 100))
    dropped = write_csv(tmp_path / "list_samples" / "dropped.csv", "sample_id", "c")
    assert outcome_lines(tmp_path) == [
        f"2 of 3 cases used; 1 excluded, for the reasons in {dropped}"
    ]


def test_cases_without_a_label_are_counted_if_others_have_one(tmp_path):
    path = tmp_path / "check_samples" / "samples.csv"
    header = "sample_id,class,num_readers"
    write_csv(path, header, "a,,1", "b,,2")
    assert outcome_lines(tmp_path) == ["2 of 2 cases used"]
    write_csv(path, header, "a,ill,1", "b,,0", "c,,1")
    assert outcome_lines(tmp_path) == [
        "3 of 3 cases used",
        "cases without a mask: 1; tasks that need a mask skip them",
        "cases without a class: 2; tasks that need a class skip them",
    ]


def test_a_folders_lesions_are_counted_apart_from_its_dropped_scans(tmp_path):
    write_csv(tmp_path / "list_samples" / "description.json", '{"shape_vox": [40, 40, 40]}')
    write_csv(tmp_path / "check_samples" / "samples.csv", "sample_id", "a_lesion1")
    rows = ["a_lesion2,empty consensus", "b,whole scan: no mask", "c,whole scan: no lesion"]
    dropped = write_csv(tmp_path / "check_samples" / "dropped.csv", "sample_id,reason", *rows)
    assert outcome_lines(tmp_path) == [
        f"1 of 2 lesions used; 1 excluded, and 2 of the scans as a whole, "
        f"for the reasons in {dropped}"
    ]


@pytest.mark.parametrize(
    ("gpu", "budget", "is_named"), [("H200", 1, True), (None, 1, False), ("H200", 6000, False)]
)
def test_a_folders_first_run_on_a_gpu_names_the_study_gpu(tmp_path, gpu, budget, is_named):
    write_csv(tmp_path / "list_samples" / "quorum.yaml", "# cases: 3", "", "channels: [CT]")
    settings = {"task": {"name": "segmentation"}, "budget": budget}
    run = {"structures": ["liver"], "experiment": {"settings": settings}}
    folder = tmp_path / "train_model" / "unet" / "fold0_seed0"
    folder.mkdir(parents=True)
    (folder / "record.json").write_text(json.dumps({"run": run, "hardware": {"gpu": gpu}}))
    assert any("--study gpu" in line for line in outcome_lines(tmp_path)) == is_named
