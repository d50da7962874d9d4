"""A case whose second sequence is all zeros is named."""

from labelled_folders import ORGAN, ct, describe, save
from sample_steps import make_single_shard

from quorum.data.samples.checks import check_content, summarize_content
from quorum.folders.summary import summarize


def test_a_blank_channel_is_named_by_inspect_and_by_the_checks(tmp_path):
    root = tmp_path / "data"
    for case in range(3):
        save(root / f"imagesTr/p{case}_0000.nii.gz", abs(ct(case)))
        save(root / f"imagesTr/p{case}_0001.nii.gz", abs(ct(case + 3)) * (case != 2))
        save(root / f"labelsTr/p{case}.nii.gz", ORGAN)
    (root / "dataset.json").write_text('{"channel_names": {"0": "T1", "1": "T2"}}')
    assert "T2 is blank in 1 of 3 cases, such as p2" in str(summarize(describe(root)))

    samples = make_single_shard(tmp_path / "out", kind="folder", root=str(root))
    checks = check_content(samples, "all", [summarize_content(samples, k) for k in range(3)])
    assert all(check.is_passed for check in checks)
    assert [check.value for check in checks if "T2 of p2" in check.detail] == [1]
