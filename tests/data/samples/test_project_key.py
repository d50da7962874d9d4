"""The key of the pseudonyms outlasts `.snakemake`, and is never replaced silently."""

import stat
from pathlib import Path

import pytest

from quorum.core.errors import InputError
from quorum.core.files import write_text
from quorum.core.pseudonyms import Pseudonyms
from quorum.data.samples.project_key import PROJECT_KEY_FILE, project_pseudonyms, require_key_of

RESULTS = Path("results/studies/mine")


@pytest.fixture(autouse=True)
def in_a_new_project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write_names(pseudonym: str):
    write_text(RESULTS / "list_samples/names.csv", f"patient_id,original\n{pseudonym},4711\n")


def test_a_lost_key_is_only_replaced_once_the_user_has_put_its_tables_aside():
    write_names(project_pseudonyms().of("4711"))
    PROJECT_KEY_FILE.unlink()
    with pytest.raises(InputError, match=r"results/studies/mine were replaced.* is missing"):
        project_pseudonyms()
    assert not PROJECT_KEY_FILE.exists()
    (RESULTS / "list_samples").rename(RESULTS / "earlier_names")
    project_pseudonyms()
    assert stat.S_IMODE(PROJECT_KEY_FILE.stat().st_mode) == 0o600


def test_results_from_another_key_are_refused_even_after_an_interrupted_listing():
    project_pseudonyms()
    pseudonym = Pseudonyms(Path("colleague.key")).of("4711")
    (RESULTS / "list_samples").mkdir(parents=True)
    write_text(RESULTS / "split_patients/splits.csv", f"patient_id,part\n{pseudonym},fold0\n")
    with pytest.raises(InputError, match="is no longer the same"):
        require_key_of(RESULTS)


def test_ids_that_only_look_like_pseudonyms_need_no_key():
    write_text(RESULTS / "list_samples/names.csv", "patient_id,original\n")
    write_text(RESULTS / "split_patients/splits.csv", "patient_id,part\nPX3BNA-K7QD2MXA4F,fold0\n")
    assert project_pseudonyms().of("4711").startswith("P")


def test_a_key_gives_the_same_pseudonyms_as_in_version_3_1():
    Path("old.key").write_bytes(bytes(range(32)))
    pseudonyms = Pseudonyms(Path("old.key"))
    assert pseudonyms.of("4711") == "P2OFUE-NVC3P6EGFW"
    assert pseudonyms.uid("1.2.3") == "2.25.145089691861183396231624889591323225565"
