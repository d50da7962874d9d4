"""A folder's runs train on all other folds, and keep those of a splits_final.json."""

import json
import re
import shutil
from pathlib import Path

import pytest
import yaml
from labelled_folders import ORGAN, save_pairs
from own_folders import HOSPITAL_ID_PREFIX, series_with_segmentations
from sample_steps import make_single_shard, read_dropped

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.splits.split import run_samples
from quorum.jobs.results_folder import claim_results
from quorum.jobs.study import Study
from scripts.filter.list_samples import list_samples
from scripts.train.split_patients import split_patients

NAMES = [f"c{number}" for number in range(6)]
RESULTS = Path("results/studies/Dataset001")


@pytest.fixture
def data(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    root = tmp_path / "nnUNet_raw" / "Dataset001"
    save_pairs(root, [ORGAN] * len(NAMES))
    return root


def write_splits(path, *held_out, names=NAMES):
    path.parent.mkdir(parents=True, exist_ok=True)
    folds = [{"train": sorted(set(names) - set(val)), "val": val} for val in held_out]
    path.write_text(json.dumps(folds))


def cases_of_run(data, out, fold, **source) -> tuple[set[str], set[str]]:
    """Return the cases that a run learns from or chooses anything on, and those it is scored on."""
    source |= {"kind": "folder", "root": str(data)}
    study = Study.from_config({"source": source})
    samples = make_single_shard(out, **source)
    config = study.config.split_patients
    split_patients(samples=out / "listed.parquet", out_splits=out / "splits.csv", config=config)
    run = run_samples(
        samples,
        read_table(out / "splits.csv", "splits"),
        study.experiment("unet").settings,
        fold=fold,
        num_folds=config.num_folds,
        seed=0,
        select=lambda samples, indices, parts: indices,
    )
    return set(samples.sample_id[run.train + run.validate]), set(samples.sample_id[run.score])


def test_a_run_learns_from_every_case_outside_its_fold(data, tmp_path):
    seen, scored = cases_of_run(data, tmp_path / "out", fold=2)
    assert seen == set(NAMES) - scored
    assert len(scored) in (1, 2)


@pytest.mark.parametrize(("num_patients", "run_folds"), [(1, ()), (49, ()), (50, (0,))])
def test_a_fold_is_only_held_out_if_its_patients_give_an_interval(
    tmp_path, num_patients, run_folds
):
    for folder, num_files in (("images", 60), ("masks", num_patients)):
        (tmp_path / folder).mkdir()
        for number in range(num_files):
            for phase in ("ED", "ES"):
                (tmp_path / folder / f"patient{number}_{phase}.png").touch()
    patterns = {"images": "images/{patient}_{case}.png", "masks": "masks/{patient}_{case}.png"}
    study = Study.from_config({"source": {"kind": "folder", "root": str(tmp_path), **patterns}})
    assert study.config.run_folds == run_folds


def test_dicom_patients_are_counted_and_unlabelled_series_are_found(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    series_with_segmentations(tmp_path / "mine")
    (tmp_path / "mine/0.dcm").unlink()
    config = Study.from_config({"source": {"kind": "folder", "root": "mine"}}).config
    assert config.run_folds == ()
    (unlabelled,) = config.source.data_set.unlabelled
    assert unlabelled.images == (f"{HOSPITAL_ID_PREFIX}.1",)


@pytest.mark.parametrize("folder", ["nnUNet_raw", "nnUNet_preprocessed"])
def test_nnunets_folds_are_found_and_kept(data, tmp_path, folder):
    path = tmp_path / folder / data.name / "splits_final.json"
    write_splits(path, ["c0", "c5"], ["c1", "c2"], ["c3", "c4"])
    seen, scored = cases_of_run(data, tmp_path / "out", fold=2)
    assert (seen, scored) == ({"c0", "c1", "c2", "c5"}, {"c3", "c4"})


def test_a_single_fold_is_kept_and_a_case_outside_the_file_is_counted(data, tmp_path):
    write_splits(tmp_path / "mine.json", ["c1"], names=NAMES[:5])
    out = tmp_path / "out"
    seen, scored = cases_of_run(data, out, fold=0, splits=str(tmp_path / "mine.json"))
    assert (seen, scored) == ({"c0", "c2", "c3", "c4"}, {"c1"})
    dropped = read_dropped(out)
    assert dropped[["sample_id", "reason"]].to_numpy().tolist() == [["c5", "not in the split"]]


@pytest.mark.parametrize(
    ("folds", "message"),
    [
        ({"train": NAMES}, "can't be read"),
        ([{"train": NAMES, "val": ["c0"]}], "c0 is in both train and val"),
        ([{"train": NAMES[1:], "val": ["c0"]}] * 2, "c0 in the validation list"),
        ([{"train": NAMES, "val": ["other"]}], "cases that it lists for fold0"),
    ],
)
def test_a_file_that_is_no_split_of_this_folder_is_refused(data, tmp_path, folds, message):
    (data / "splits_final.json").write_text(json.dumps(folds))
    with pytest.raises(InputError, match=message):
        cases_of_run(data, tmp_path / "out", fold=0)


def test_a_file_that_divides_a_patient_is_refused(data, tmp_path):
    rows = [f"images/{name}.nii.gz,masks/{name}.nii.gz,p{k // 2}" for k, name in enumerate(NAMES)]
    (data / "images.csv").write_text("\n".join(["image,mask,patient", *rows]))
    write_splits(data / "splits_final.json", ["c0"])
    with pytest.raises(InputError, match="share a patient"):
        cases_of_run(data, tmp_path / "out", fold=0)


def run_split(data, name="", source=None, **split) -> dict[str, str]:
    """Return each patient's part after a study's first steps."""
    source = {"kind": "folder", "root": str(data), **(source or {})}
    config = Study.from_config({"source": source, "split_patients": split}, name=name).config
    claim_results(config.results, config.source)
    out = config.results / "split_patients"
    list_samples(
        out_samples=out / "listed.parquet",
        out_dropped=out / "dropped.csv",
        out_description=out / "description.json",
        out_names=out / "names.csv",
        source=config.source,
        config=config.make_samples,
    )
    split_patients(
        samples=out / "listed.parquet",
        out_splits=out / "splits.csv",
        out_nnunet_splits=out / "splits_final.json",
        out_assignments=out / "assignments.json",
        config=config.split_patients,
    )
    return read_table(out / "splits.csv", "splits").set_index("patient_id")["part"].to_dict()


def test_a_copy_of_the_studys_own_folds_keeps_its_test_set(data):
    parts = run_split(data, test_fraction=0.34, num_folds=2)
    shutil.copy(RESULTS / "split_patients/splits_final.json", data)
    assert list(parts.values()).count("test") == 2
    assert run_split(data) == parts
    assert run_split(data, name="other") == parts


def test_a_copy_of_the_studys_own_folds_lets_new_patients_in(data):
    parts = run_split(data)
    shutil.copy(RESULTS / "split_patients/splits_final.json", data)
    save_pairs(data, [ORGAN] * 7)
    assert run_split(data).items() > parts.items()


def test_a_study_keeps_following_its_file_until_that_loses_a_case(data):
    write_splits(data / "splits_final.json", ["c1"], names=NAMES[:5])
    parts = run_split(data)
    assert run_split(data) == parts
    write_splits(data / "splits_final.json", ["c1"], names=NAMES[:4])
    with pytest.raises(InputError, match=r"disagrees.*c4"):
        run_split(data)


def test_a_found_file_with_other_folds_asks_and_both_answers_work(data):
    parts = run_split(data)
    write_splits(data / "splits_final.json", ["c1"])
    with pytest.raises(InputError, match="disagrees") as question:
        run_split(data)
    keep, follow = map(yaml.safe_load, re.findall("'source=(.*?)'", question.value.fix))
    assert run_split(data, source=keep) == parts
    of_file = dict.fromkeys(NAMES, "train") | {"c1": "fold0"}
    assert run_split(data, source=follow) == of_file
    assert run_split(data) == of_file


def test_a_found_table_with_other_folds_asks(data):
    parts = run_split(data, test_fraction=0.34, num_folds=2)
    shutil.copy(RESULTS / "split_patients/splits.csv", data)
    assert run_split(data) == parts
    rows = (f"{name},fold{number % 2}" for number, name in enumerate(NAMES))
    (data / "splits.csv").write_text("\n".join(["patient_id,part", *rows]))
    with pytest.raises(InputError, match="disagree"):
        run_split(data)
    shutil.rmtree(RESULTS / "split_patients")
    assert run_split(data, num_folds=2)["c3"] == "fold1"


def test_a_found_file_does_not_replace_a_colleagues_split(data):
    parts = run_split(data, test_fraction=0.34, num_folds=2)
    shutil.move(RESULTS / "split_patients", "theirs")
    shutil.copy("theirs/splits_final.json", data)
    assert run_split(data, from_file="theirs/assignments.json", num_folds=2) == parts
