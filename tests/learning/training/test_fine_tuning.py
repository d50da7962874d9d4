"""`start_from.study`: what is inherited, how labels and channels are matched, who is held out."""

import dataclasses
import re
import shutil

import numpy as np
import pytest
import torch
import yaml
from few_cases import split_study, study_of, train_on_all
from labelled_folders import CORE, LABELS, ct, save, save_pairs
from sample_steps import make_data_set

from quorum.cases.settings import OpenQuestionError
from quorum.cli.evaluate import evaluate
from quorum.config.experiment import Experiment
from quorum.core.errors import InputError
from quorum.core.pseudonyms import Pseudonyms, patient_digest
from quorum.core.tables import read_table
from quorum.data.samples.listing import read_listing
from quorum.data.splits.assignments import Assignments
from quorum.data.splits.keyed_digests import keyed_digests, restored_patients
from quorum.data.splits.known_images import StudyImages
from quorum.folders.masks.channels import inherit_scaling
from quorum.images.legend import EIGHT_BIT, HU, RELATIVE, Channel
from quorum.jobs.inputs.runs import RunInputs
from quorum.learning.training.fine_tuning import load_start
from quorum.learning.training.model_files import load_model
from quorum.learning.training.records import load_record
from quorum.learning.training.task import create_task
from quorum.learning.training.transfer import check_unseen
from scripts.train.plan_experiment import plan_experiment

NETWORK = {"name": "compact_unet", "channels": [4, 8]}
SPACING_MM = (1.0, 1.5, 1.5)


@pytest.fixture(scope="module")
def first(tmp_path_factory):
    """A folder with two patients' images in `data`, and a study of them in `results`."""
    folder = tmp_path_factory.mktemp("first")
    save_pairs(folder / "data", [LABELS] * 2)
    (folder / "data/quorum.yaml").write_text("structures: {organ: 1, lesion: 2}")
    training = {"network": NETWORK, "max_steps": 3, "intensity_window": [-700, 300]}
    study = study_of(folder / "data", train_model=training, make_samples={"spacing_mm": SPACING_MM})
    train_on_all(study, folder / "results")
    return folder


def tuning(first, **settings):
    return {"start_from": {"study": str(first / "results")}, "max_steps": 1, **settings}


def test_a_study_inherits_the_recipe_and_never_holds_out_the_earlier_patients(first, tmp_path):
    data = shutil.copytree(first / "data", tmp_path / "data")
    for folder in ("images", "masks"):
        (data / folder / "c1.nii.gz").rename(data / folder / "renamed.nii.gz")
    save(data / "masks/renamed.nii.gz", LABELS[:, ::-1].copy())
    for number in range(2, 7):
        save(data / f"images/c{number}.nii.gz", ct(number))
        save(data / f"masks/c{number}.nii.gz", LABELS)
    model = train_on_all(study_of(data, train_model=tuning(first)), tmp_path / "results")

    assert model.run.spacing_zyx_mm == SPACING_MM
    assert model.settings.network.channels == (4, 8)
    assert model.settings.intensity_window == (-700, 300)
    splits = read_table(tmp_path / "results/split_patients/splits.csv", "splits")
    assert set(splits.query("part == 'train'")["patient_id"]) == {"c0", "renamed"}
    assert len(model.patients) == 8, "the seven patients here, and c1 under its earlier name"
    assert all(":" in digest for digest in model.patients), "each has a key"


def test_a_label_that_the_earlier_cases_lack_gets_a_question(first, tmp_path, monkeypatch):
    data = shutil.copytree(first / "data", tmp_path / "data")
    (data / "quorum.yaml").write_text("structures: {organ: 1, lesion: 2, core: 3}")
    save(data / "images/c2.nii.gz", ct(2))
    save(data / "masks/c2.nii.gz", np.where(CORE, 3, LABELS).astype(np.uint8))
    monkeypatch.chdir(tmp_path)

    def train(results):
        study = study_of(data, train_model=tuning(first))
        is_stated = "--states-absence True" in RunInputs(study).training_flags(None)
        return train_on_all(study, tmp_path / results, states_absence=is_stated)

    with pytest.raises(OpenQuestionError, match="2 cases has core") as question:
        train("unanswered")
    settings = (data / "quorum.yaml").read_text()
    for number, answer in enumerate(question.value.answers):
        (data / "quorum.yaml").write_text(f"{settings}\n{answer}")
        assert train(f"answered{number}").run.structures == ("organ", "lesion", "core")


@pytest.fixture(scope="module", params=[800, -1020], ids=["bright", "dark"])
def with_core(request, tmp_path_factory):
    """A folder's samples with a third structure beyond the first study's window, and its HU."""
    folder = tmp_path_factory.mktemp("with_core")
    labels = np.where(CORE, 3, LABELS).astype(np.uint8)
    core_hu = np.int16(request.param)
    save_pairs(folder / "data", [labels] * 2, lambda seed: np.where(CORE, core_hu, ct(seed)))
    (folder / "data/quorum.yaml").write_text("structures: {organ: 1, lesion: 2, core: 3}")
    make_data_set(folder, spacing_mm=(1, 1, 1), kind="folder", root=folder / "data")
    return folder, request.param


def planned_window(folder, training) -> tuple[float, float]:
    experiment = study_of(folder / "data", train_model=training).experiment("unet")
    plan = folder / "unet.yaml"
    fingerprint = folder / "fingerprint.yaml"
    plan_experiment(experiment=experiment, fingerprint=fingerprint, out_experiment=plan)
    return Experiment.read(plan).settings.intensity_window


@pytest.mark.parametrize("start", ["study", "file", "pretrained"])
def test_a_window_that_hides_a_structure_gets_a_question_with_both_windows(first, with_core, start):
    folder, core_hu = with_core
    training, unchosen = tuning(first), (-700, 300)
    own = planned_window(folder, {})
    assert own[0] <= core_hu <= own[1]
    if start != "study":
        model = first / "results/train_model/unet/fold5_seed0/model.pt"
        training = {"start_from": {"weights": str(model) if start == "file" else start}}
        assert planned_window(folder, training) == own
        # Without a planner, the window is the default.
        training, unchosen = training | {"budget": None}, (-1000, 400)

    with pytest.raises(InputError, match=rf"hides core \(median {core_hu}\),") as question:
        planned_window(folder, training)
    answers = map(yaml.safe_load, re.findall("'train_model=(.*?)'", str(question.value)))
    windows = [planned_window(folder, training | answer) for answer in answers]
    assert windows == [pytest.approx(own), unchosen]


def test_held_out_patients_are_checked_against_the_earlier_models_own(first, caplog):
    path = first / "results/train_model/unet/fold5_seed0/model.pt"
    seen = restored_patients(load_model(path).patients, path)
    check_unseen(["c7"], seen)
    assert not caplog.text
    with pytest.raises(InputError, match="1 of 2 held-out patients, such as c0"):
        check_unseen(["c0", "c7"], seen)


def test_no_id_follows_from_a_run_without_its_study(first, tmp_path, monkeypatch):
    run = shutil.copytree(first / "results/train_model/unet/fold5_seed0", tmp_path / "copy")
    guesses = {patient_digest("c0"), patient_digest("c1")}
    for path in (run / "model.pt", run / "record.json"):
        assert not any(guess.encode() in path.read_bytes() for guess in guesses)
    stored = load_model(run / "model.pt").patients

    monkeypatch.chdir(tmp_path)
    with pytest.raises(InputError, match="has_new_patients=true"):
        check_unseen(["c0"], restored_patients(stored, run / "model.pt"))
    monkeypatch.chdir(first)
    assert restored_patients(stored, run / "model.pt") == guesses


def test_weights_from_another_projects_pseudonyms_get_a_question(tmp_path, caplog):
    here, there = (Pseudonyms(tmp_path / name).of for name in ("here.key", "there.key"))
    seen = [patient_digest(there("4711"))]
    check_unseen([there("4712")], seen)
    with pytest.raises(InputError, match="has_new_patients=true"):
        check_unseen([here("4711")], seen)
    check_unseen([here("4712")], seen, has_new_patients=True)
    assert not caplog.text
    with pytest.raises(InputError, match="1 of 1 held-out patients"):
        check_unseen([there("4711")], seen, has_new_patients=True)


def test_the_patients_are_those_of_the_run_whose_weights_are_chosen(first, tmp_path):
    results = shutil.copytree(first / "results", tmp_path / "results")
    runs = [results / f"train_model/unet/fold5_seed{seed}" for seed in range(2)]
    shutil.copytree(*runs)
    with open(results / "list_runs/runs.csv", "w") as table:
        table.write("experiment,method,fold,seed\nunet,network,5,0\nunet,network,5,1\n")
    for weights, run in ((None, runs[0]), (str(runs[1] / "model.pt"), runs[1])):
        start_from = {"study": str(results), "weights": weights}
        study = study_of(first / "data", train_model={"start_from": start_from})
        assert study.earlier.records == [run / "record.json"]


def test_only_new_patients_count_towards_a_scored_run(first, monkeypatch):
    monkeypatch.setattr("quorum.data.datasets.folder.study._MIN_PATIENTS_TO_HOLD_OUT", 2)
    assert study_of(first / "data").config.run_folds == (0,)
    assert study_of(first / "data", train_model=tuning(first)).config.run_folds == ()


def test_the_earlier_held_out_patients_give_a_score_unless_the_user_wants_none(first, tmp_path):
    results = shutil.copytree(first / "results", tmp_path / "results")
    data = shutil.copytree(first / "data", tmp_path / "data")
    for number in (2, 3):
        save(data / f"images/c{number}.nii.gz", ct(number))
        save(data / f"masks/c{number}.nii.gz", LABELS)
    # As if the model had held out c2 as its fold.
    path = results / "split_patients/assignments.json"
    record = Assignments.read(path)
    record.model_copy(update={"parts": record.parts | {"c2": "fold5"}}).save(path)

    study = study_of(data, train_model=tuning(tmp_path))
    assert (study.config.run_folds, study.holds_out_only_earlier) == ((0,), True)
    assert not study_of(data, train_model=tuning(tmp_path), run_folds=[]).holds_out_only_earlier
    assert study_of(first / "data", train_model=tuning(tmp_path)).config.run_folds == ()


@pytest.mark.parametrize("keeps_files", [True, False])
def test_earlier_images_are_known_under_other_names_and_formats(
    first, tmp_path, monkeypatch, keeps_files
):
    monkeypatch.chdir(tmp_path)
    results = shutil.copytree(first / "results", tmp_path / "results")
    # As if the model had held out c1.
    path = results / "split_patients/assignments.json"
    Assignments.read(path).model_copy(update={"parts": {"c0": "train", "c1": "fold5"}}).save(path)
    path = next(results.rglob("record.json"))
    patients = keyed_digests(["c0"], results / "list_samples/names.csv")
    load_record(path).model_copy(update={"patients": patients}).save(path)
    if not keeps_files:
        monkeypatch.setattr(StudyImages, "file_hashes", lambda *_: {})
    data = tmp_path / "data"
    for number, name in enumerate(["learned", "held", "new"]):
        save(data / f"images/{name}.nii", ct(number))
        save(data / f"masks/{name}.nii", LABELS)
    shutil.copy(first / "data/quorum.yaml", data)

    study = study_of(data, train_model=tuning(tmp_path))
    assert (study.config.run_folds, study.holds_out_only_earlier) == ((0,), True)
    parts = read_table(split_study(study, tmp_path / "tuned"), "splits").set_index("patient_id")
    assert parts["part"].to_dict() == {"learned": "train", "held": "fold0", "new": "train"}
    (ancestor,) = Assignments.read(tmp_path / "tuned/split_patients/assignments.json").ancestors
    listed = read_listing(tmp_path / "tuned/listed.parquet")
    assert ancestor.known_by_image(listed) == {"learned", "held"}


def test_evaluate_knows_the_images_of_the_starting_weights(first, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    results = shutil.copytree(first / "results", tmp_path / "earlier/results")
    data = shutil.copytree(first / "data", tmp_path / "data")
    # Other people with the same names, so that the model's list of patients gives no hint.
    for number in range(2):
        save(data / f"images/c{number}.nii.gz", ct(10 + number))
    study = study_of(data, train_model=tuning(results.parent))
    train_on_all(study, tmp_path / "tuned")

    arguments = {"folder": first / "data", "models": [tmp_path / "tuned"], "threads": 1}
    with pytest.raises(InputError, match="has learned from all 2"):
        evaluate(**arguments, out_folder=tmp_path / "out")
    shutil.rmtree(results)
    with pytest.raises(InputError, match="--has-new-patients"):
        evaluate(**arguments, out_folder=tmp_path / "out")


def test_what_the_user_sets_is_not_inherited(first):
    training = tuning(first, network={"name": "vnet"}, intensity_window="auto")
    study = study_of(first / "data", train_model=training, make_samples={"spacing_mm": [2, 2, 2]})
    settings = study.experiment("unet").settings
    assert study.config.make_samples.spacing_mm == (2, 2, 2)
    assert settings.network.name == "vnet"
    assert {"intensity_window", "crop_vox"} <= set(settings.auto)


def test_one_changed_key_of_the_network_leaves_the_others_inherited(first):
    study = study_of(first / "data", train_model=tuning(first, network={"dimensions": 2}))
    network = study.experiment("unet").settings.network
    assert (list(network.channels), network.dimensions) == (NETWORK["channels"], 2)


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        (lambda first: {"pathvars": {"results": str(first / "results")}}, "would overwrite"),
        (lambda first: {"experiments": ["classes"]}, "no network for classification"),
        (lambda first: {"train_model": {"start_from": {"study": str(first)}}}, "finished training"),
    ],
)
def test_an_unusable_earlier_study_is_refused(first, settings, message):
    with pytest.raises(InputError, match=message):
        study_of(first / "data", **{"train_model": tuning(first)} | settings(first))


def started(first, network=NETWORK, **changes):
    """Return the earlier network, and one that starts from it in a run with these changes."""
    path = first / "results/train_model/unet/fold5_seed0/model.pt"
    model = load_model(path)
    start_from = {"study": str(first / "results"), "weights": str(path)}
    # Without a softmax, each output can be compared by itself.
    run = model.run.with_settings(activation="sigmoid")
    earlier = create_task(run).build_network(seed=0)
    earlier.load_state_dict(model.weights)
    run = run.with_settings(start_from=start_from, network=network).replace(**changes)
    tuned = create_task(run).build_network(seed=1)
    load_start(tuned, run)
    return earlier.eval(), tuned.eval()


def test_a_changed_network_gets_the_layers_that_still_fit(first, caplog):
    wider = NETWORK | {"channels": [*NETWORK["channels"][:-1], 24]}
    earlier, tuned = started(first, wider)
    assert torch.equal(next(tuned.parameters()), next(earlier.parameters()))
    assert "tensors start from random values" in caplog.text
    with pytest.raises(InputError, match=r"remove train_model\.network"):
        started(first, {"name": "strided_unet", "channels": [4, 8], "strides": [2]})


def test_labels_keep_their_outputs_when_one_is_added_and_their_order_changes(first):
    earlier, network = started(first, structures=("lesion", "cyst", "Organ"))
    image = torch.randn(1, 1, 8, 16, 16)
    torch.testing.assert_close(network(image)[:, [2, 0]], earlier(image))


def test_labels_keep_their_outputs_in_another_word_order(first, monkeypatch):
    model = load_model(first / "results/train_model/unet/fold5_seed0/model.pt")
    renamed = dataclasses.replace(
        model, run=model.run.replace(structures=("kidney_right", "kidney_left"))
    )
    monkeypatch.setattr("quorum.learning.training.fine_tuning.load_model", lambda _: renamed)
    earlier, network = started(first, structures=("Left Kidney", "Right Kidney"))
    image = torch.randn(1, 1, 8, 16, 16)
    torch.testing.assert_close(network(image)[:, [1, 0]], earlier(image))


def test_a_warning_says_if_no_label_keeps_its_output(first, caplog):
    started(first, structures=("liver", "kidney"))
    assert "a label of the model that you are fine-tuning (organ, lesion)" in caplog.text


def test_labels_without_names_are_matched_by_their_values(first):
    structures = [{"name": f"label {label}", "label": label} for label in (2, 3, 1)]
    names = tuple(structure["name"] for structure in structures)
    legend = {"channels": [{"name": "image", "unit": HU}], "structures": structures}
    earlier, network = started(first, structures=names, legend=legend)
    image = torch.randn(1, 1, 8, 16, 16)
    torch.testing.assert_close(network(image)[:, [2, 0]], earlier(image))


def test_a_known_channel_keeps_its_weights_and_a_new_one_has_no_effect_at_first(first):
    legend = {"channels": [{"name": "PET", "unit": "SUV"}, {"name": "image", "unit": HU}]}
    earlier, network = started(first, num_channels=2, legend=legend)
    image = torch.randn(1, 2, 8, 16, 16)
    torch.testing.assert_close(network(image), earlier(image[:, 1:]))


def test_the_window_of_a_ct_is_not_applied_to_mr(first, tmp_path):
    save_pairs(tmp_path / "data", [LABELS] * 2, lambda seed: ct(seed) + 1100)
    (tmp_path / "data/quorum.yaml").write_text("channels: {T2: relative}")
    make_data_set(tmp_path, spacing_mm=(1, 1, 1), kind="folder", root=tmp_path / "data")
    with pytest.raises(InputError, match=r"unit of T2 is `relative` .* was `HU`"):
        planned_window(tmp_path, tuning(first))


def test_channels_are_scaled_like_their_namesakes_but_a_ct_stays_one():
    earlier = [Channel("t2", RELATIVE), Channel("PET", "SUV", 10), Channel("CT", RELATIVE)]
    new_channels = [Channel("PET", "SUV", 100), Channel("T2", EIGHT_BIT), Channel("CT", HU)]
    expected = (Channel("PET", "SUV", 10), Channel("T2", RELATIVE), Channel("CT", HU))
    assert inherit_scaling(new_channels, earlier) == expected
