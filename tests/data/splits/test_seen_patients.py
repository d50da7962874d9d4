"""A check for seen patients finds them, or says that it can't know."""

from quorum.core.pseudonyms import Pseudonyms, patient_digest
from quorum.data.splits.seen_patients import find_seen


def test_seen_patients_are_found_by_their_ids_and_by_pseudonyms_of_one_key(tmp_path):
    for name in (str, Pseudonyms(tmp_path / "key").of):
        assert find_seen([name("a"), name("b")], [patient_digest(name("a"))]) == ({name("a")}, None)


def test_a_check_that_cannot_know_says_so(tmp_path):
    here = Pseudonyms(tmp_path / "here").of("a")
    there = Pseudonyms(tmp_path / "there").of("a")
    assert "key" in find_seen([here], [patient_digest(there)]).doubt
    assert "key" in find_seen([here], [patient_digest("a")]).doubt
    assert "key" in find_seen(["a"], [patient_digest(there)]).doubt
    assert "doesn't list" in find_seen(["a"], []).doubt


def test_a_digest_is_recognised_by_the_common_spellings_of_its_id():
    digests = [patient_digest(name) for name in ("P10", "Lung_Case_007", "1_21", "01")]
    same = {"p10", "P010", "p-0010", "lung-case-7", "01_021"}
    assert find_seen([*same, "P100", "P1", "12_1", "121", "1"], digests).patient_ids == same
