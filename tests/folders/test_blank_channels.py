"""A case whose second sequence is all zeros is left out, unless that is usual."""

import pytest
from labelled_folders import ORGAN, ct, describe, save
from sample_steps import make_single_shard

from quorum.data.samples.checks import check_content, summarize_content
from quorum.folders.summary import summarize


def save_cases(root, without_t2):
    for case in range(3):
        save(root / f"imagesTr/p{case}_0000.nii.gz", abs(ct(case)))
        save(root / f"imagesTr/p{case}_0001.nii.gz", abs(ct(case + 3)) * (case not in without_t2))
        save(root / f"labelsTr/p{case}.nii.gz", ORGAN)
    (root / "dataset.json").write_text('{"channel_names": {"0": "T1", "1": "T2"}}')
    return root


def test_a_case_with_a_blank_channel_is_named_and_left_out(tmp_path):
    root = save_cases(tmp_path / "data", without_t2=[2])
    assert "T2 is blank in 1 of 3 cases, such as p2" in str(summarize(describe(root)))
    samples = make_single_shard(tmp_path / "out", kind="folder", root=str(root))
    assert list(samples.sample_id) == ["p0", "p1"]


@pytest.mark.parametrize("without_t2", [[1, 2], [0, 1, 2]])
def test_a_channel_that_most_cases_lack_is_optional(tmp_path, without_t2):
    root = save_cases(tmp_path / "data", without_t2)
    samples = make_single_shard(tmp_path / "out", kind="folder", root=str(root))
    checks = check_content(samples, "all", [summarize_content(samples, k) for k in range(3)])
    assert all(check.is_passed for check in checks)
    assert [check.value for check in checks if "T2 of p2" in check.detail] == [len(without_t2)]
