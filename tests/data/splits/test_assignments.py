"""A patient keeps their part of the split while a data set grows, shrinks and is renamed."""

from collections import Counter
from dataclasses import replace
from types import SimpleNamespace

import pytest

from quorum.config.cohort import SplitConfig
from quorum.core.errors import InputError
from quorum.core.pseudonyms import Pseudonyms, patient_digest
from quorum.core.tables import read_table
from quorum.data.samples.listing import write_listing
from quorum.data.samples.project_key import project_pseudonyms
from quorum.data.samples.pseudonyms import pseudonymize
from quorum.data.samples.sample import ListedSample
from quorum.data.splits.assignments import Assignments
from quorum.data.splits.earlier_parts import reassigned_digests
from quorum.data.splits.seen_patients import find_seen
from scripts.train.split_patients import split_patients


def cases(numbers) -> list[ListedSample]:
    return [ListedSample(f"case{k}", f"p{k}", {}, image_digest=f"digest{k}") for k in numbers]


def split(
    results, samples, needs_folds=True, earlier=None, others=(), is_lone=False, **settings
) -> dict[str, str]:
    """Split the samples once more in a results folder, and return each patient's part."""
    write_listing(samples, results / "samples.parquet")
    split_patients(
        samples=results / "samples.parquet",
        earlier_records=[earlier / "record.json"] if earlier else [],
        earlier_assignments=earlier and earlier / "assignments.json",
        other_assignments=[other / "assignments.json" for other in others],
        out_splits=results / "splits.csv",
        out_assignments=results / "assignments.json",
        needs_folds=needs_folds,
        holds_out_only_earlier=is_lone,
        config=SplitConfig(**settings),
    )
    return read_table(results / "splits.csv", "splits").set_index("patient_id")["part"].to_dict()


def locked(parts) -> set[str]:
    return {patient for patient, part in parts.items() if part == "test"}


def number_in(parts, part: str) -> int:
    """Return the number of a patient of this part."""
    return min(int(patient[1:]) for patient in parts if parts[patient] == part)


def test_added_patients_move_nobody_and_keep_the_parts_balanced(tmp_path, caplog):
    parts = split(tmp_path, cases(range(20)))
    for num_patients in (23, 50):
        earlier, parts = parts, split(tmp_path, cases(range(num_patients)))
        assert earlier.items() <= parts.items()
    assert sorted(Counter(parts.values()).values()) == [8, 8, 8, 8, 8, 10]
    assert "warning" not in caplog.text


def test_the_studies_of_a_growing_folder_agree_on_every_patient(tmp_path, caplog):
    first, full = tmp_path / "first", tmp_path / "full"
    split(first, cases(range(20)))
    early = split(first, cases(range(27)))
    assert not early.items() <= split(tmp_path / "alone", cases(range(41))).items()
    later = split(full, cases(range(41)), others=[first])
    assert early.items() <= later.items()
    assert later.items() <= split(first, cases(range(55)), others=[full]).items()
    assert "warning" not in caplog.text


def test_a_new_study_with_another_seed_keeps_only_the_test_set(tmp_path, caplog):
    first = split(tmp_path / "first", cases(range(30)))
    other = split(tmp_path / "other", cases(range(30)), others=[tmp_path / "first"], seed=1)
    assert other != first
    assert locked(other) == locked(first)
    assert "can't be compared with those of the study" in caplog.text


def test_a_new_study_may_lock_a_test_set_although_another_has_trained_on_all(tmp_path):
    split(tmp_path / "first", cases(range(30)), test_fraction=0)
    parts = split(
        tmp_path / "new", cases(range(30)), others=[tmp_path / "first"], test_fraction=0.2
    )
    assert len(locked(parts)) == 6


def test_removed_patients_leave_the_split_and_return_to_their_part(tmp_path):
    first = split(tmp_path, cases(range(40)))
    fewer = split(tmp_path, cases(range(8, 40)))
    assert fewer == {f"p{k}": first[f"p{k}"] for k in range(8, 40)}
    assert first.items() <= split(tmp_path, cases(range(60))).items()


def test_a_few_patients_are_trained_on_and_later_get_folds_but_never_enter_the_test_set(tmp_path):
    few = split(tmp_path, cases(range(4)), needs_folds=False, test_fraction=0.5)
    assert set(few.values()) == {"train"}
    grown = split(tmp_path, cases(range(10)), test_fraction=0.5)
    assert len(locked(grown)) == 5
    assert all(grown[patient].startswith("fold") for patient in few)


@pytest.mark.parametrize("setting", [{"seed": 1}, {"num_folds": 3}])
def test_a_changed_setting_draws_new_folds_with_a_warning_and_keeps_the_test_set(
    tmp_path, caplog, setting
):
    first = split(tmp_path, cases(range(30)))
    second = split(tmp_path, cases(range(30)), **setting)
    assert locked(second) == locked(first)
    num_moved = sum(first[patient] != second[patient] for patient in first)
    assert f"move {num_moved} patients" in caplog.text


def test_an_emptied_fold_is_filled_with_a_warning(tmp_path, caplog):
    first = split(tmp_path, cases(range(6)), test_fraction=0)
    alone = min(set(first.values()), key=list(first.values()).count)
    remaining = cases(set(range(6)) - {number_in(first, alone)})
    assert len(set(split(tmp_path, remaining, test_fraction=0).values())) == 5
    assert "to another fold" in caplog.text


def test_a_forgotten_test_fraction_releases_nobody(tmp_path, caplog):
    first = split(tmp_path, cases(range(20)))
    assert split(tmp_path, cases(range(20)), test_fraction=0) == first
    assert "stay there" in caplog.text


def test_a_test_set_of_patients_who_were_trained_on_is_refused(tmp_path):
    split(tmp_path, cases(range(20)), test_fraction=0)
    with pytest.raises(InputError, match="deleting the folder split_patients"):
        split(tmp_path, cases(range(20)), test_fraction=0.2)


@pytest.mark.parametrize("link", [{"duplicate_group": 0}, {"patient_id": "both"}])
def test_a_link_between_parts_stops_for_the_test_set_and_warns_for_folds(tmp_path, caplog, link):
    first = split(tmp_path, cases(range(20)))

    def linked(*parts):
        numbers = [number_in(first, part) for part in parts]
        samples = enumerate(cases(range(20)))
        return [replace(sample, **link) if k in numbers else sample for k, sample in samples]

    with pytest.raises(InputError, match="locked test set and others into fold1"):
        split(tmp_path, linked("test", "fold1"))
    split(tmp_path, linked("fold0", "fold1"))
    assert "from fold1 to fold0" in caplog.text


def test_renamed_files_keep_their_parts(tmp_path):
    first = split(tmp_path, cases(range(20)))
    renamed = [
        replace(sample, sample_id=f"new{sample.sample_id}", patient_id=f"new{sample.patient_id}")
        for sample in cases(range(20))
    ]
    assert split(tmp_path, renamed) == {f"new{patient}": part for patient, part in first.items()}


def test_a_patient_who_leaves_the_folders_own_test_set_is_announced(tmp_path, caplog):
    published = [replace(sample, published_part="test") for sample in cases(range(2))]
    split(tmp_path, published + cases(range(2, 10)))
    assert locked(split(tmp_path, published[:1] + cases(range(1, 10)))) == {"p0"}
    assert "1 leave the test set" in caplog.text


def test_a_colleague_with_other_pseudonyms_gets_the_same_split_from_the_file(tmp_path):
    def parts_in(folder, numbers, **settings):
        private = [replace(sample, is_private=True) for sample in cases(numbers)]
        listed, _ = pseudonymize(private, Pseudonyms(folder / "key"))
        parts = split(folder, listed, **settings)
        return {sample.original_patient_id: parts[sample.patient_id] for sample in listed}

    parts_in(tmp_path / "mine", range(20))
    mine = parts_in(tmp_path / "mine", range(30))
    file = tmp_path / "mine/assignments.json"
    assert '"p1"' not in file.read_text()
    assert parts_in(tmp_path / "theirs", range(30), from_file=str(file)) == mine
    assert parts_in(tmp_path / "without", range(30)) != mine


def test_a_handed_split_says_whom_it_lacks_and_who_moves(tmp_path, caplog):
    theirs = split(tmp_path / "theirs", cases(range(10)), test_fraction=0)
    kept = [k for k in range(10) if theirs[f"p{k}"] != "fold0"]
    settings = {"from_file": str(tmp_path / "theirs/assignments.json"), "test_fraction": 0}
    split(tmp_path / "fewer", cases(kept), **settings)
    assert "can't be compared with those of split_patients.from_file" in caplog.text
    split(tmp_path / "more", cases(range(12)), **settings)
    assert "doesn't have 2 of your patients" in caplog.text


def renumbered(images) -> list[ListedSample]:
    """Return cases that are numbered from 0, and have the images of these earlier numbers."""
    pairs = zip(cases(range(len(images))), images, strict=True)
    return [replace(sample, image_digest=f"digest{image}") for sample, image in pairs]


def test_renumbered_images_keep_their_parts_even_after_an_absence(tmp_path):
    first = split(tmp_path, cases(range(20)))
    for images in ([99, *range(20)], range(8, 20), range(20)):
        parts = split(tmp_path, renumbered(images))
        by_image = {f"p{image}": parts[f"p{k}"] for k, image in enumerate(images) if image < 20}
        assert by_image.items() <= first.items()


def test_trained_patients_never_enter_the_test_set(tmp_path):
    mine = tmp_path / "mine"
    first = split(mine, cases(range(20)))
    (moved,) = cases([number_in(first, "fold0")])
    others = [sample for sample in cases(range(20)) if sample != moved]
    with pytest.raises(InputError, match="would enter the test set"):
        split(mine, [*others, replace(moved, published_part="test")])
    split(tmp_path / "theirs", cases(range(20)), seed=1)
    with pytest.raises(InputError, match="deleting the folder split_patients"):
        split(mine, cases(range(20)), from_file=str(tmp_path / "theirs/assignments.json"))
    assert split(mine, cases(range(20))) == first


@pytest.fixture
def earlier(tmp_path, monkeypatch):
    """The folder and the parts of a study whose model has learned from all its folds."""
    parts = split(tmp_path / "earlier", cases(range(20)))
    learned = list(map(patient_digest, parts.keys() - locked(parts)))
    record = SimpleNamespace(patients=learned, run=SimpleNamespace(fold=5))
    monkeypatch.setattr("scripts.train.split_patients.load_record", lambda path: record)
    (tmp_path / "earlier/record.json").touch()
    return tmp_path / "earlier", parts


def test_fine_tuning_keeps_the_earlier_test_set_locked(tmp_path, earlier):
    folder, parts = earlier
    tuned = split(tmp_path, cases(range(20)), needs_folds=False, earlier=folder, test_fraction=0)
    assert locked(tuned) == locked(parts)


@pytest.mark.parametrize("num_new", [0, 3, 60])
@pytest.mark.parametrize("name", ["p{same}", "other{same}", "p{shifted}"])
def test_held_out_patients_stay_so_under_any_name_without_a_warning(
    tmp_path, monkeypatch, caplog, name, num_new
):
    parts = split(tmp_path / "earlier", cases(range(60)))
    learned = [patient_digest(each) for each in parts if parts[each] not in ("fold2", "test")]
    record = SimpleNamespace(patients=learned, run=SimpleNamespace(fold=2))
    monkeypatch.setattr("scripts.train.split_patients.load_record", lambda path: record)
    (tmp_path / "earlier/record.json").touch()
    names = [name.format(same=k, shifted=(k + 7) % (60 + num_new)) for k in range(60 + num_new)]
    samples = [
        replace(sample, sample_id=names[k].replace("p", "case"), patient_id=names[k])
        for k, sample in enumerate(cases(range(60 + num_new)))
    ]
    results = tmp_path / "split_patients"
    tuned = split(results, samples, earlier=tmp_path / "earlier", is_lone=True)
    kept = {"fold2": "fold0", "test": "test"}
    assert [tuned[each] for each in names[:60]] == [
        kept.get(parts[f"p{k}"], "train") for k in range(60)
    ]
    assert "warning" not in caplog.text
    held_out = [patient for patient, part in tuned.items() if part != "train"]
    assert not find_seen(held_out, set(learned) - reassigned_digests(tmp_path)).patient_ids


@pytest.mark.parametrize(("num_new", "is_lone"), [(0, True), (3, True), (9, True), (60, False)])
def test_fine_tuning_keeps_the_earlier_fold_held_out(tmp_path, monkeypatch, num_new, is_lone):
    parts = split(tmp_path / "earlier", cases(range(30)), test_fraction=0)
    held_out = {patient for patient, part in parts.items() if part == "fold2"}
    learned = list(map(patient_digest, parts.keys() - held_out))
    record = SimpleNamespace(patients=learned, run=SimpleNamespace(fold=2))
    monkeypatch.setattr("scripts.train.split_patients.load_record", lambda path: record)
    (tmp_path / "earlier/record.json").touch()
    samples = cases(range(30 + num_new))
    tuned = split(tmp_path, samples, earlier=tmp_path / "earlier", is_lone=is_lone, test_fraction=0)
    if is_lone:
        assert tuned == {name: "fold0" if name in held_out else "train" for name in tuned}
    else:
        assert {tuned[patient] for patient in held_out} == {"fold2"}
        assert len({tuned[patient] for patient in tuned.keys() - parts.keys()}) == 5


def test_a_chain_of_fine_tunings_remembers_the_first_studys_images(tmp_path, earlier):
    folder, parts = earlier
    split(tmp_path / "second", cases(range(30, 33)), needs_folds=False, earlier=folder)
    (tmp_path / "second/record.json").touch()
    renamed = [ListedSample(f"n{k}", f"new_p{k}", {}, image_digest=f"digest{k}") for k in range(20)]
    third = split(tmp_path, renamed, needs_folds=False, earlier=tmp_path / "second")
    expected = {patient: "test" if part == "test" else "train" for patient, part in parts.items()}
    assert third == {f"new_{patient}": part for patient, part in expected.items()}


@pytest.mark.parametrize("part", ["test", "fold0"])
def test_a_renamed_patient_of_the_earlier_model_is_not_scored(tmp_path, earlier, part):
    folder, parts = earlier
    digest = f"digest{number_in(parts, 'fold0')}"
    renamed = ListedSample("new", "new", {}, image_digest=digest, published_part=part)
    samples = [renamed, *cases(range(30, 40))]
    # A later run may ask for the folds without splitting again.
    with pytest.raises(InputError, match="has learned from the patient new"):
        split(tmp_path, samples, needs_folds=False, earlier=folder, num_folds=1)


def test_fine_tuning_stops_if_all_patients_are_locked(tmp_path, earlier):
    folder, parts = earlier
    samples = [sample for sample in cases(range(20)) if sample.patient_id in locked(parts)]
    with pytest.raises(InputError, match="patients to train on"):
        split(tmp_path, samples, needs_folds=False, earlier=folder)


def test_names_that_the_earlier_model_knows_do_not_unlock_the_test_set(tmp_path, earlier):
    samples = renumbered(range(100, 120))
    first = split(tmp_path, samples, seed=1)
    with pytest.raises(InputError, match="of your locked test set"):
        split(tmp_path, samples, needs_folds=False, earlier=earlier[0], seed=1)
    assert split(tmp_path, samples, seed=1) == first


def respelled(numbers) -> list[ListedSample]:
    """Return new images of the patients of `cases`, whose IDs are written in another way."""
    return [ListedSample(f"new{k}", f"P-{k:03d}", {}, image_digest=f"new{k}") for k in numbers]


@pytest.mark.parametrize("is_private", [False, True])
def test_a_patient_keeps_their_part_under_another_spelling(tmp_path, monkeypatch, is_private):
    monkeypatch.chdir(tmp_path)
    key = project_pseudonyms()
    name = key.of if is_private else str

    def parts_of(samples):
        marked = [replace(sample, is_private=is_private) for sample in samples]
        return split(tmp_path, pseudonymize(marked, key)[0])

    first, later = parts_of(cases(range(20))), parts_of(respelled(range(5, 40)))
    assert all(later[name(f"P-{k:03d}")] == first[name(f"p{k}")] for k in range(5, 20))


@pytest.mark.parametrize("has_record", [True, False])
def test_fine_tuning_scores_no_training_patient_under_another_spelling(
    tmp_path, earlier, has_record
):
    folder, parts = earlier
    if not has_record:
        Assignments(config=SplitConfig()).save(folder / "assignments.json")
    tuned = split(tmp_path, respelled(range(40)), earlier=folder)
    trained = {f"P-{int(patient[1:]):03d}" for patient in parts.keys() - locked(parts)}
    assert {patient for patient, part in tuned.items() if part == "train"} == trained
