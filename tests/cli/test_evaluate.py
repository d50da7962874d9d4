"""`quorum evaluate`, with networks whose answers are known: whatever is bright is a lesion."""

import re
import shutil
from dataclasses import replace
from pathlib import Path

import nibabel
import numpy as np
import pydicom
import pytest
import torch
from dicom_factory import write_series
from labelled_folders import LESION, ORGAN, box, ct, made, save, save_labelled, save_pairs
from model_factory import tiny_run_spec
from pet_ct import PET_CT, TUMOUR_VOX, write_pet_ct
from PIL import Image
from sample_steps import make_single_shard
from score_factory import changed_plan

import quorum
from quorum.cli.evaluate import evaluate
from quorum.cli.export_onnx import export_onnx
from quorum.cli.predict import predict
from quorum.core.errors import InputError
from quorum.core.pseudonyms import patient_digest
from quorum.core.table_schemas import column_names
from quorum.core.tables import read_table, write_table
from quorum.data.splits.keyed_digests import keyed_digests
from quorum.folders.description import describe_folder
from quorum.images.legend import Channel, Legend, Structure
from quorum.inference.card import HeldOutScore
from quorum.inference.diagnostic_measures import score_table, summarize
from quorum.inference.domain import TrainingDomain
from quorum.learning.tasks.classification.calibration import ClassificationCalibration
from quorum.learning.tasks.segmentation.calibration import WholeImageCalibration
from quorum.learning.training.model_files import TrainedModel, load_model
from quorum.learning.training.task import create_task
from quorum.results.new_images.predictors import load_predictor
from quorum.results.prediction.networks import TorchNetworks

DARK, GREY, BRIGHT = 40, 150, 220
# Grey images have a probability above 0.5, but below this.
THRESHOLD = 0.7


@pytest.fixture(autouse=True)
def answer_with_brightness(monkeypatch, tmp_path):
    def predict(networks, crops):
        crops = torch.as_tensor(crops).float()
        yield (
            (crops > 50).float() if crops.shape[2] > 1 else crops.mean((2, 3, 4)).clip(0, 255) / 255
        )

    monkeypatch.setattr(TorchNetworks, "predict", predict)
    monkeypatch.chdir(tmp_path)


def image_2d(seed, level=GREY, side_px=32):
    texture = np.random.default_rng(seed).normal(level, 10, (24, 24)).astype(np.uint8)
    return np.asarray(Image.fromarray(texture).resize((side_px, side_px)))


def save_model(path, run, calibration, patients=()):
    weights = create_task(run).build_network(seed=0).state_dict()
    TrainedModel(run, weights, calibration, patients=tuple(map(patient_digest, patients))).save(
        path
    )
    return path


def save_classifier(path, patients=(), **fields):
    run = tiny_run_spec(
        task={"name": "classification", "label": "class"},
        network={"name": "class_map", "dimensions": 2},
        crop_vox=(1, 32, 32),
        max_shift_vox=(0, 0, 0),
    )
    legend = Legend((Channel("image", "8-bit"),), has_spacing=False)
    run = run.replace(classes=["malignant"], data_kind="scan", image_unit="", legend=legend)
    calibration = ClassificationCalibration(
        class_weights=[1], thresholds=[THRESHOLD], negative_class="benign"
    )
    return save_model(path, run.replace(**fields), calibration, patients)


def save_study(data, results):
    """Write the results of a classifier that has learned from all but the folder's last sample."""
    listed = results / "list_samples"
    samples = make_single_shard(listed, kind="folder", root=data)
    shutil.copy(listed / "listed.parquet", listed / "samples.parquet")
    shutil.copy(listed / "shard00.h5", made(results / "make_samples/shard00.h5"))
    path = results / "train_model/tiny/fold0_seed0/model.pt"
    save_classifier(
        path, samples.patient_id[:-1], legend=samples.legend, spacing_zyx_mm=samples.spacing_zyx_mm
    )
    return results


def score(folder, model, **flags):
    """Return the measures by site and name, and why cases weren't scored."""
    out = folder.parent / "out"
    flags.setdefault("has_new_patients", not model.is_dir())
    evaluate(folder=folder, models=[model], out_folder=out, max_cases=1, threads=1, **flags)
    summary = read_table(out / "summary.csv", "external_summary").fillna({"site": "all"})
    reasons = read_table(out / "cases.csv", "predicted_cases").set_index("image")["reason"]
    return summary.set_index(["site", "measure"])["value"].to_dict(), reasons.dropna().to_dict()


def paste_offered_line(folder, model):
    with pytest.raises(InputError, match="don't match the model's") as error:
        score(folder, model)
    with open(folder / "quorum.yaml", "a") as settings:
        settings.write("\n" + error.value.fix.split("`")[1])


def shown_cases(tmp_path):
    shown = re.findall("<figcaption><b>(.*?)</b>", (tmp_path / "out/index.html").read_text())
    script = (tmp_path / "out/names.js").read_text()
    return [re.search(f'"{pseudonym}": "(.*?)"', script)[1] for pseudonym in shown]


def test_the_page_names_no_test_or_training_patient(tmp_path):
    for folder, names in (("data", ("Yolanda", "Yves", "Yara")), ("other", ("Anna", "Ben"))):
        for number, name in enumerate(names):
            # Anna's image is Yolanda's.
            seed = number if folder == "data" else 10 * number
            for category, offset in (("benign", 0), ("malignant", 100)):
                path = tmp_path / folder / category / f"Zwicky {name} {offset}.png"
                save(path, image_2d(seed + offset))
    _, reasons = score(tmp_path / "other", save_study(tmp_path / "data", tmp_path / "results"))
    assert "learned in training" in reasons.values()
    assert "Zwicky" not in (tmp_path / "out/index.html").read_text()
    assert "Ben" in shown_cases(tmp_path)[0]


def test_the_shared_page_has_the_folders_warnings(tmp_path):
    for category, seeds in (("benign", (0, 1)), ("malignant", (0, 2))):
        for seed in seeds:
            save(tmp_path / "other" / category / f"Zwicky {category} {seed}.png", image_2d(seed))
    score(tmp_path / "other", save_classifier(tmp_path / "model.pt"))
    page = (tmp_path / "out/index.html").read_text()
    assert "duplicates have conflicting labels" in page
    assert "Zwicky" not in page


def test_the_page_counts_the_warnings_of_images_that_it_does_not_show(tmp_path):
    for seed, category in enumerate(("benign", "benign", "malignant")):
        larger_than_crop = np.tile(image_2d(seed), (3, 3))
        save(tmp_path / "other" / category / f"{seed}.png", larger_than_crop)
    save(tmp_path / "other/malignant/3.png", image_2d(3))
    crop = (1, 32, 32)
    domain = TrainingDomain(min_extent_mm=crop, max_extent_mm=crop, max_tilt_deg=0, channels=())
    score(tmp_path / "other", save_classifier(tmp_path / "model.pt", domain=domain))
    assert "has warnings about 3 of 4 images" in (tmp_path / "out/index.html").read_text()


@pytest.mark.parametrize("names", [("Benign", "MALIGNANT"), ("healthy", "cancer"), ("0", "1")])
def test_a_classifier_is_scored_at_its_own_threshold_and_by_site(tmp_path, names, caplog):
    folder, model = tmp_path / "other", save_classifier(tmp_path / "model.pt")
    levels = [BRIGHT, BRIGHT, DARK, GREY, DARK, DARK]
    columns = {"class": [names[k] for k in (1, 1, 0, 1, 0, 0)], "site": "aaabbb"}
    save_labelled(folder, columns, lambda number: image_2d(number, levels[number]))
    (folder / "images/c5.png").write_bytes(b"damaged")
    if names[0] != "Benign":
        paste_offered_line(folder, model)
    values, reasons = score(folder, model)
    assert values["all", "auroc"] == values["all", "specificity"] == 1
    assert [values[site, "sensitivity"] for site in ("all", "a", "b")] == [0.6667, 1, 0]
    assert list(reasons) == ["c5"]
    assert shown_cases(tmp_path) == ["c3"]
    assert "rests on your statement" in caplog.text


def test_a_missing_site_is_no_site_of_its_own(tmp_path):
    columns = {"class": ["malignant", "benign"] * 2, "site": ["a", "A", "n/a", ""]}
    save_labelled(tmp_path / "other", columns, lambda k: image_2d(k, DARK if k % 2 else BRIGHT))
    values, _ = score(tmp_path / "other", save_classifier(tmp_path / "model.pt"))
    assert {site for site, _ in values} == {"all", "a", "unknown"}


def save_levels(folder, levels_by_class):
    """Write an image for each grey level of each class."""
    pairs = [(name, level) for name, levels in levels_by_class.items() for level in levels]
    names, levels = zip(*pairs, strict=True)
    save_labelled(folder, {"class": names}, lambda number: image_2d(number, levels[number]))
    return folder


@pytest.fixture
def hospital(tmp_path):
    """Three cancers, of which the model's own threshold misses one, and five benign lesions."""
    levels = {"malignant": [GREY, BRIGHT, BRIGHT], "benign": [DARK] * 5}
    return save_levels(tmp_path / "other", levels)


def test_each_figure_stands_beside_its_own_count(tmp_path, hospital, capsys):
    values, _ = score(hospital, save_classifier(tmp_path / "model.pt"))
    assert values["all", "prevalence"] == 3 / 8
    summary = read_table(tmp_path / "out/summary.csv", "external_summary").set_index("measure")
    counts = {"sensitivity": 3, "specificity": 5, "ppv": 2, "npv": 6, "auroc": 8}
    assert summary.loc[list(counts), "num_patients"].to_dict() == counts
    assert re.search(r"sensitivity +3 +0\.67", capsys.readouterr().out)


def test_the_internal_figures_have_their_own_counts_too(tmp_path, hospital):
    model = save_classifier(tmp_path / "results/train_model/tiny/fold0_seed0/model.pt")
    is_true = np.arange(20)[:, None] < 9
    scores = score_table(
        list("abcdefghijklmnopqrst"), ["malignant"], is_true, 1.0 * is_true, is_true
    )
    run = {"experiment": "tiny", "label": "class", "data_kind": "scan"}
    scores = scores.assign(patient_id=scores["sample_id"], fold=0, seed=0, threshold=0.5, **run)
    summary = summarize(scores, resamples=20, seed=0).assign(**run)
    for name, table in {"classifier_scores": scores, "classifier_summary": summary}.items():
        path = tmp_path / f"results/score_other_tasks/tiny/{name}.csv"
        write_table(table.reindex(columns=column_names(name)), path, name)
    score(hospital, model)
    rows = read_table(tmp_path / "out/summary.csv", "external_summary").set_index("measure")
    assert rows.loc["prevalence", "internal"] == 9 / 20
    assert rows.loc[["sensitivity", "specificity"], "internal_patients"].tolist() == [9, 11]


def test_a_listed_threshold_gives_its_figures_when_it_is_set(tmp_path, hospital):
    model = save_classifier(tmp_path / "model.pt")
    score(hospital, model)
    table = read_table(tmp_path / "out/thresholds.csv", "external_thresholds")
    listed = table.pivot(index="threshold", columns="measure", values="value").round(2)
    assert listed.loc[[0.1, 0.5, THRESHOLD, 0.9]].to_numpy().tolist() == [
        [1, 0],
        [1, 1],
        [0.67, 1],
        [0, 1],
    ]
    assert "flatters" in (tmp_path / "out/index.html").read_text()
    values, _ = score(hospital, model, threshold=("0.1",))
    assert (values["all", "sensitivity"], values["all", "specificity"]) == (1, 0)


def test_predict_and_python_take_a_threshold(tmp_path, hospital):
    model, image = save_classifier(tmp_path / "model.pt"), hospital / "images/c0.png"
    predict(images=image, models=[model], threshold=("malignant=0.5",), threads=1)
    rows = read_table(tmp_path / "predictions/classes.csv", "classified_images")
    assert rows.query("is_called")[["class", "threshold"]].to_numpy().tolist() == [
        ["malignant", 0.5]
    ]
    with pytest.raises(InputError, match="another setting of --threshold"):
        predict(images=image, models=[model], threads=1)
    predictor = load_predictor(model)
    assert predictor.predict(image).classes == ("benign",)
    assert predictor.with_options(threshold=0).predict(image).classes == ("malignant",)


@pytest.mark.parametrize("flags", [["30"], ["nan"], ["0,3"], ["benign=0.3"], ["0.3", "0.4"]])
def test_a_wrong_threshold_is_refused(tmp_path, hospital, flags):
    with pytest.raises(InputError, match="threshold"):
        score(hospital, save_classifier(tmp_path / "model.pt"), threshold=flags)


@pytest.fixture
def three_classes(tmp_path, monkeypatch):
    """A model to which `malignant` is the most probable class of a grey image, with 0.4."""

    def predict(networks, crops):
        is_bright = torch.as_tensor(crops).float().mean() > (GREY + BRIGHT) / 2
        yield torch.tensor([[0.1, 0.8, 0.1] if is_bright else [0.35, 0.4, 0.25]])

    monkeypatch.setattr(TorchNetworks, "predict", predict)
    run = load_model(save_classifier(tmp_path / "binary.pt")).run
    run = run.replace(classes=["benign", "malignant", "normal"])
    calibration = ClassificationCalibration(class_weights=[1] * 3, thresholds=[THRESHOLD] * 3)
    return save_model(tmp_path / "model.pt", run, calibration)


def test_one_of_three_classes_can_have_a_threshold(three_classes):
    predictor = load_predictor(three_classes)
    for threshold, name in [({"malignant": 0.5}, "benign"), ({"normal": 0.2}, "normal")]:
        assert predictor.with_options(threshold=threshold).predict(image_2d(0)).classes == (name,)
    for threshold in (0.5, {"malignant": 0.5, "normal": 0.2}):
        with pytest.raises(InputError, match="threshold"):
            predictor.with_options(threshold=threshold)


def test_the_probabilities_of_merged_classes_are_added(tmp_path, three_classes):
    folder = save_levels(tmp_path / "other", {"other": [GREY] * 2, "malignant": [BRIGHT] * 2})
    paste_offered_line(folder, three_classes)
    values, _ = score(folder, three_classes)
    assert (values["all", "sensitivity"], values["all", "specificity"]) == (1, 1)
    rows = read_table(tmp_path / "out/classes.csv", "classified_images").query("image == 'c0'")
    assert rows.set_index("class")["probability"].to_dict() == {"other": 0.6, "malignant": 0.4}
    assert score(folder, three_classes, threshold=["0.3"])[0]["all", "specificity"] == 0


@pytest.mark.parametrize(
    "groups",
    ["{other: [benin]}", "{other: [benign, normal, malignant]}", "{a: [normal], b: [normal]}"],
)
def test_wrongly_merged_classes_are_refused(tmp_path, hospital, three_classes, groups):
    (hospital / "quorum.yaml").write_text(f"merged_classes: {groups}")
    with pytest.raises(InputError, match="correct `merged_classes`"):
        score(hospital, three_classes)


def test_unknown_findings_are_not_scored(tmp_path):
    columns = {"malignant": ["1", "0", "-1"], "cyst": "011"}
    save_labelled(tmp_path / "other", columns, lambda k: image_2d(k, (BRIGHT, DARK, BRIGHT)[k]))
    values, reasons = score(tmp_path / "other", save_classifier(tmp_path / "model.pt"))
    assert values["all", "accuracy"] == 1
    assert reasons == {"c2": "no reference"}


def test_a_segmenters_structures_are_matched_by_name_and_not_by_label(tmp_path):
    legend = Legend((Channel("CT", "HU"),), (Structure("liver", (1,), 1),), has_spacing=True)
    run = tiny_run_spec(crop_vox=(8, 32, 32), target="consensus")
    run = run.replace(structures=["liver"], data_kind="scan", legend=legend)
    model = save_model(tmp_path / "model.pt", run, WholeImageCalibration(thresholds=[0.5]))
    folder = tmp_path / "other"
    save_pairs(folder, [np.uint8(5) * ORGAN, np.uint8(5) * np.roll(ORGAN, 7, axis=2)])
    (folder / "quorum.yaml").write_text("structures: {hepar: 5}")
    paste_offered_line(folder, model)
    values, _ = score(folder, model)
    # The second mask is shifted by half of the organ's width.
    assert values["all", "dice"] == (1 + 0.5) / 2
    assert values["all", "hd95_mm"] == (0 + 7) / 2
    assert shown_cases(tmp_path) == ["c1"]


@pytest.mark.parametrize(("side_px", "suffix"), [(32, "bmp"), (64, "jpg")])
def test_learned_images_are_excluded_and_namesakes_only_warn(tmp_path, caplog, side_px, suffix):
    classes = {"class": ["benign", "malignant", "benign"]}
    save_labelled(tmp_path / "data", classes, lambda number: image_2d(number, side_px=side_px))
    results = save_study(tmp_path / "data", tmp_path / "results")
    for name, seed in {"benign/renamed": 0, "benign/held_out": 2, "malignant/c1": 9}.items():
        save(tmp_path / f"other/{name}.{suffix}", image_2d(seed, side_px=side_px))
    assert score(tmp_path / "other", results)[1] == {"renamed": "learned in training"}
    assert "name as one in the training data, such as c1" in caplog.text
    assert "rests on your statement" not in caplog.text


@pytest.fixture
def study_and_other(tmp_path):
    """A study, and a folder with a renamed training image, a training patient and a new one."""
    classes = {"class": ["benign", "malignant", "benign"]}
    save_labelled(tmp_path / "data", classes | {"patient": ["A10", "A11", "A12"]}, image_2d)
    patients = {"patient": ["B7", "a-11", "B8"]}
    save_labelled(tmp_path / "other", classes | patients, lambda number: image_2d(10 * number))
    return save_study(tmp_path / "data", tmp_path / "results/studies/data"), tmp_path / "other"


def take_model(results, kind):
    if kind == "onnx":
        export_onnx(models=[results], out_folder=Path("taken"))
        return next(Path("taken").glob("*.onnx"))
    return Path(shutil.copy(next(results.rglob("model.pt")), made(Path("taken/model.pt"))))


@pytest.mark.parametrize("kind", ["copy", pytest.param("onnx", marks=pytest.mark.slow)])
def test_a_model_outside_its_study_is_checked_against_it_or_stops(study_and_other, kind):
    results, other = study_and_other
    model = take_model(results, kind)
    known = {"c0": "learned in training", "c1": "patient seen in training"}
    assert score(other, model, has_new_patients=False)[1] == known
    assert score(other, model, has_new_patients=True)[1] == known

    # A study of the same name, with another model, says nothing about this one.
    shutil.rmtree("out")
    save_classifier(next(results.rglob("model.pt")), ["A12"])
    with pytest.raises(InputError, match="--has-new-patients"):
        score(other, model, has_new_patients=False)
    assert not Path("out").exists()
    by_id = {"c1": "patient seen in training"} if kind == "copy" else {}
    assert score(other, model, has_new_patients=True)[1] == by_id


@pytest.mark.parametrize("has_names", [True, False])
def test_keyed_patients_are_recognised_in_their_study(study_and_other, has_names):
    results, other = study_and_other
    names = results / "list_samples/names.csv"
    path = next(results.rglob("model.pt"))
    replace(load_model(path), patients=keyed_digests(["A10", "A11"], names)).save(path)
    if not has_names:
        names.unlink()
        parts = {"A10": "fold0", "A11": "fold1", "A12": "test"}
        rows = [
            {"patient_id": patient, "part": part, "num_samples": 1}
            for patient, part in parts.items()
        ]
        write_table(rows, results / "split_patients/splits.csv", "splits")
    assert score(other, results)[1] == {
        "c0": "learned in training",
        "c1": "patient seen in training",
    }


def test_a_study_without_its_images_and_samples_needs_the_statement(tmp_path, study_and_other):
    results, other = study_and_other
    shutil.rmtree(tmp_path / "data")
    shutil.rmtree(results / "make_samples")
    with pytest.raises(InputError, match="--has-new-patients"):
        score(other, results)
    assert score(other, results, has_new_patients=True)[1] == {"c1": "patient seen in training"}


def test_the_patients_of_the_starting_weights_are_known_by_their_ids(study_and_other):
    results, other = study_and_other
    path = next(results.rglob("model.pt"))
    model = load_model(path)
    replace(model, patients=(*model.patients, patient_digest("B8"))).save(path)
    save_labelled(
        other.with_name("third"),
        {"class": ["benign", "malignant"], "patient": ["b8", "B9"]},
        lambda number: image_2d(30 + number),
    )
    assert score(other.with_name("third"), results)[1] == {"c0": "patient seen in training"}


def test_training_images_are_the_last_to_check(tmp_path):
    save_labelled(tmp_path / "data", {"class": ["benign", "malignant", "benign"]}, image_2d)
    results = save_study(tmp_path / "data", tmp_path / "results")
    (tmp_path / "new").mkdir()
    for name, case in {"a_learned": "c0", "b_held_out": "c2"}.items():
        (original,) = (tmp_path / "data").rglob(f"{case}.*")
        shutil.copy(original, tmp_path / "new" / f"{name}{original.suffix}")
    predict(images=tmp_path / "new", models=[results], out_folder=tmp_path / "out", threads=1)
    cases = read_table(tmp_path / "out/cases.csv", "predicted_cases")
    assert cases["image"].tolist() == ["b_held_out", "a_learned"]
    assert cases["is_training_image"].tolist() == [False, True]


@pytest.mark.parametrize("has_samples", [True, False])
def test_a_new_image_of_a_training_patient_is_not_scored(tmp_path, has_samples):
    classes = {"class": ["benign", "malignant", "benign"]}
    save_labelled(tmp_path / "data", classes | {"patient": ["A10", "A11", "A12"]}, image_2d)
    results = save_study(tmp_path / "data", tmp_path / "results")
    if not has_samples:
        shutil.rmtree(results / "make_samples")
    patients = {"patient": ["B7", "a-10", "B8"]}
    save_labelled(tmp_path / "other", classes | patients, lambda number: image_2d(10 + number))
    assert score(tmp_path / "other", results)[1] == {"c1": "patient seen in training"}
    (tmp_path / "other/quorum.yaml").write_text("names_in_parts: different_patients")
    assert score(tmp_path / "other", results)[1] == {}


def test_a_learned_series_is_known_by_its_uid(tmp_path):
    for folder, numbers, first_seed in (("data", (1, 2, 3), 0), ("other", (1, 7, 8), 10)):
        rows = ["patient,name,diagnosis"]
        for seed, number in enumerate(numbers, first_seed):
            tags = {"SeriesInstanceUID": f"1.2.{number}", "PatientID": f"P{seed}"}
            write_series(
                tmp_path / folder / f"s{seed}", range(8), ct(seed), **tags, Manufacturer="X"
            )
            rows.append(f"P{seed},Mrs Secret,{('benign', 'malignant')[seed % 2]}")
        (tmp_path / folder / "patients.csv").write_text("\n".join(rows))
    described = describe_folder(tmp_path / "data")
    assert "Secret" not in repr(described.cases)
    assert {survey.scanner for survey in described.surveys.values()} == {"X"}
    results = save_study(tmp_path / "data", tmp_path / "results")
    assert score(tmp_path / "other", results)[1] == {"1.2.1": "learned in training"}


RIGHT = ORGAN & ~np.roll(ORGAN, 7, axis=2)
LEFT = ORGAN & ~RIGHT


def kidney_ct(seed):
    """Return a CT whose right kidney is brighter than its left."""
    return ct(seed) + np.int16(500) * RIGHT


def save_segmenter(path, names, consensus="majority", **postprocessing):
    structures = tuple(Structure(name, (label,), label) for label, name in enumerate(names, 1))
    run = tiny_run_spec(crop_vox=(8, 32, 32), target="consensus")
    run = run.replace(
        structures=names,
        data_kind="scan",
        legend=Legend((Channel("CT", "HU"),), structures, has_spacing=True),
        experiment=run.experiment.replace(consensus=consensus),
    )
    calibration = WholeImageCalibration(thresholds=[0.5] * len(names), **postprocessing)
    return save_model(path, run, calibration)


@pytest.fixture
def kidney_model(tmp_path, monkeypatch):
    def predict(networks, crops):
        crops = torch.as_tensor(crops)
        yield torch.cat([crops > 400, (crops > 50) & (crops <= 400)], 1).float()

    monkeypatch.setattr(TorchNetworks, "predict", predict)
    return save_segmenter(tmp_path / "model.pt", ["kidney_right", "kidney_left"])


def save_kidneys(folder, structures):
    """Write a case with the label 1 for its left kidney, and 2 for its right."""
    save_pairs(folder, [(LEFT + 2 * RIGHT).astype(np.uint8)], kidney_ct)
    (folder / "quorum.yaml").write_text(f"structures: {structures}")
    return folder


def dice_by_structure(folder, model):
    score(folder, model)
    rows = read_table(folder.parent / "out/structure_scores.csv", "evaluated_structures")
    return rows.set_index("structure")["dice"].to_dict()


def test_sides_are_matched_by_name_whatever_their_labels(tmp_path, kidney_model):
    folder = save_kidneys(tmp_path / "other", "{Left Kidney: 1, Right Kidney: 2}")
    assert dice_by_structure(folder, kidney_model) == {"kidney_right": 1, "kidney_left": 1}
    page = (tmp_path / "out/index.html").read_text()
    colours = {name: tone for tone, name in re.findall(r'--tone: (#\w+)"><title>(\w+)', page)}
    assert colours["reference"] != colours["prediction"]
    assert '<path class="halo"' in page
    assert "by lesion" not in page


@pytest.mark.parametrize(
    "sides", ["Left Kidney: 1, Right Kidney: 2", "Right Kidney: 1, Left Kidney: 2"]
)
def test_a_model_gets_a_warning_only_if_its_masks_are_poor(tmp_path, kidney_model, capsys, sides):
    score(save_kidneys(tmp_path / "other", f"{{{sides}}}"), kidney_model)
    for text in (capsys.readouterr().out, (tmp_path / "out/index.html").read_text()):
        assert ("is poor, with a Dice below 0.5" in text) == sides.startswith("Right")


def test_labels_without_names_are_those_of_the_training(tmp_path, kidney_model, capsys):
    save_pairs(tmp_path / "other", [(RIGHT + 2 * LEFT).astype(np.uint8)], kidney_ct)
    scores = dice_by_structure(tmp_path / "other", kidney_model)
    assert scores == {"kidney_right": 1, "kidney_left": 1}
    assert "the ones that the model was trained on" in capsys.readouterr().out


def test_a_folders_names_fit_a_model_that_only_knows_their_labels(tmp_path, kidney_model):
    model = save_segmenter(tmp_path / "unnamed.pt", ["label 1", "label 2"])
    save_pairs(tmp_path / "other", [(RIGHT + 2 * LEFT).astype(np.uint8)], kidney_ct)
    (tmp_path / "other/quorum.yaml").write_text("structures: {right: 1, left: 2}")
    assert list(dice_by_structure(tmp_path / "other", model).values()) == [1, 1]


def test_other_labels_than_those_of_the_training_are_asked_about(tmp_path, kidney_model):
    save_pairs(tmp_path / "other", [(RIGHT + 3 * LEFT).astype(np.uint8)], kidney_ct)
    with pytest.raises(InputError, match="don't match the model's"):
        score(tmp_path / "other", kidney_model)


@pytest.mark.parametrize("method", ["majority", "shape"])
def test_two_readers_adjacent_labels_have_the_reference_that_compare_writes(
    tmp_path, kidney_model, method
):
    """The readers' borders lie two voxels to either side of the model's."""
    folder = tmp_path / "other"
    save(folder / "images/c0.nii.gz", kidney_ct(0))
    for reader, width in [("ann", 5), ("bob", 9)]:
        right = ORGAN & ~np.roll(ORGAN, width, axis=2)
        save(folder / f"{reader}/c0.nii.gz", ORGAN.astype(np.uint8) + right)
    (folder / "quorum.yaml").write_text(
        "images: images/{case}.nii.gz\nmasks: '{reader}/{case}.nii.gz'\n"
        "structures: {Left Kidney: 1, Right Kidney: 2}"
    )
    quorum.compare(folder, tmp_path / "compared", num_pictures=0)
    written = nibabel.load(tmp_path / f"compared/consensus/{method}/c0.nii.gz").get_fdata().T
    assert np.array_equal(written, LEFT + 2 * RIGHT)
    model = save_segmenter(kidney_model, ["kidney_right", "kidney_left"], method)
    assert dice_by_structure(folder, model) == {"kidney_right": 1, "kidney_left": 1}


def test_of_many_structures_the_console_has_only_the_worst(tmp_path, monkeypatch, capsys):
    names = [f"gyrus_{letter}" for letter in "abcdefghijklmnop"]

    def find_only_the_first(networks, crops):
        is_bright = torch.as_tensor(crops) > 50
        yield torch.cat([is_bright, *[torch.zeros_like(is_bright)] * 15], 1).float()

    monkeypatch.setattr(TorchNetworks, "predict", find_only_the_first)
    labels = ORGAN.astype(np.uint8)
    labels[0, 0, :15] = range(2, 17)
    save_pairs(tmp_path / "other", [labels], ct)
    structures = {name: label for label, name in enumerate(names, 1)}
    (tmp_path / "other/quorum.yaml").write_text(f"structures: {structures}\nlesions: []")
    score(tmp_path / "other", save_segmenter(tmp_path / "model.pt", names))
    description, result = capsys.readouterr().out.split("result:")
    assert "gyrus_o and 1 more" in description
    assert re.findall(r"gyrus_\w", result) == names[1:6]
    page = (tmp_path / "out/index.html").read_text()
    assert "over 16 structures; lowest: gyrus_b 0.00" in page
    assert all(f"<td>{name}</td>" in page for name in names)


@pytest.mark.parametrize("min_confidences", [{}, {"tumour": 0.1}])
def test_a_model_that_knows_no_lesions_is_scored_by_the_folders(tmp_path, capsys, min_confidences):
    """The model marks the bright organ and a bright spot, but not the dark lesion."""
    spot = box(*np.s_[1:4, 24:28, 2:6])
    masks = [(ORGAN | LESION).astype(np.uint8)] * 2
    save_pairs(tmp_path / "other", masks, lambda seed: ct(seed) + np.int16(1200) * spot)
    (tmp_path / "other/quorum.yaml").write_text("structures: {tumour: 1}")
    model = save_segmenter(tmp_path / "model.pt", ["tumour"], min_confidences=min_confidences)
    score(tmp_path / "other", model)
    printed = capsys.readouterr().out
    assert re.search(
        r"sensitivity by lesion +2 +0.50\n +false positives per image +2 +1.00", printed
    )
    assert "2 of 4 lesions found, with 2 false positives in 2 images" in printed
    rows = read_table(tmp_path / "out/lesion_scores.csv", "evaluated_lesions")
    assert rows["outcome"].tolist() == ["found", "missed", "false_positive"] * 2
    page = (tmp_path / "out/index.html").read_text()
    assert page.count("<b>missed</b>") == page.count("<b>false positive</b>") == 1
    assert ("No FROC curve" in page) == bool(min_confidences)


def test_no_side_is_offered_for_a_name_that_isnt_understood(tmp_path, kidney_model):
    folder = save_kidneys(tmp_path / "other", "{Niere links: 1, Niere rechts: 2}")
    with pytest.raises(InputError, match="don't match the model's") as error:
        score(folder, kidney_model)
    assert "kidney" not in error.value.fix


def test_one_line_scores_a_union_of_the_models_structures(tmp_path, kidney_model):
    folder = save_kidneys(tmp_path / "other", "{kidneys: [1, 2]}")
    paste_offered_line(folder, kidney_model)
    assert dice_by_structure(folder, kidney_model) == {"kidneys": 1}


def test_one_line_scores_a_union_of_the_folders_structures(tmp_path):
    folder = save_kidneys(tmp_path / "other", "{Kidney_L: 1, Kidney_R: 2}")
    model = save_segmenter(tmp_path / "model.pt", ["kidney"])
    paste_offered_line(folder, model)
    assert dice_by_structure(folder, model) == {"kidney": 1}


@pytest.mark.parametrize("rule", ["kidny", "[1, 3]"])
def test_a_rule_for_a_structure_that_the_model_lacks_is_refused(tmp_path, kidney_model, rule):
    folder = save_kidneys(
        tmp_path / "other", f"{{both: [1, 2]}}\nstructures_of: {{tiny: {{both: {rule}}}}}"
    )
    with pytest.raises(InputError, match="that the model doesn't have"):
        score(folder, kidney_model)


@pytest.mark.parametrize(
    ("consensus", "dice"), [("majority", 1), ("staple", 1), (1.0, 0.6667), ("reader2", 0.6667)]
)
def test_the_reference_is_the_studys_consensus(tmp_path, consensus, dice):
    folder = tmp_path / "other"
    save(folder / "images/c0.nii.gz", ct(0))
    for reader, mask in {"ann": ORGAN, "bob": LEFT, "cem": ORGAN}.items():
        save(folder / f"masks/{reader}/c0.nii.gz", mask.astype(np.uint8))
    patterns = "images: images/{case}.nii.gz\nmasks: masks/{reader}/{case}.nii.gz"
    (folder / "quorum.yaml").write_text(patterns)
    model = save_segmenter(tmp_path / "model.pt", ["liver"], consensus)
    assert dice_by_structure(folder, model) == {"liver": dice}


def test_flags_replace_the_models_consensus_and_plan(tmp_path):
    """The model marks the organ. Two readers marked half of it, with a Dice of 2/3."""
    folder = tmp_path / "other"
    save(folder / "images/c0.nii.gz", ct(0))
    for reader, mask in {"ann": ORGAN, "bob": LEFT, "cem": LEFT}.items():
        save(folder / f"masks_{reader}/c0.nii.gz", mask)
    model = save_segmenter(tmp_path / "model.pt", ["liver"])
    plan = changed_plan(tmp_path, margin_dice=0.1)
    score(folder, model, consensus="0.3", analysis_plan=plan)
    summary = read_table(tmp_path / "out/summary.csv", "external_summary")
    dice = summary.query("measure == 'dice'").set_index("reference")["value"]
    assert dice["consensus"] == 1
    test = read_table(tmp_path / "out/fifth_reader.csv", "compared_fifth_reader")
    assert test["margin"][0] == 0.1
    with pytest.raises(InputError, match="consensus 'most' is unknown"):
        score(folder, model, consensus="most")


def test_tiny_probabilities_keep_their_order(tmp_path, monkeypatch):
    def predict(networks, crops):
        yield torch.as_tensor(crops).float().mean((2, 3, 4)) * 1e-8

    monkeypatch.setattr(TorchNetworks, "predict", predict)
    classes = {"class": ["benign", "malignant"] * 2}
    save_labelled(tmp_path / "other", classes, lambda k: image_2d(k, (DARK, BRIGHT)[k % 2]))
    values, _ = score(tmp_path / "other", save_classifier(tmp_path / "model.pt"))
    assert values["all", "auroc"] == 1


def test_a_finding_that_nobody_labelled_gets_no_figure(tmp_path, monkeypatch):
    monkeypatch.setattr(TorchNetworks, "predict", lambda *_: [torch.ones(1, 2)])
    run = load_model(save_classifier(tmp_path / "binary.pt")).run
    run = run.replace(classes=["effusion", "pneumonia"], has_findings=True)
    calibration = ClassificationCalibration(class_weights=[1, 1], thresholds=[THRESHOLD] * 2)
    save_labelled(tmp_path / "other", {"class": ["normal", "pneumonia"] * 2}, image_2d)
    score(tmp_path / "other", save_model(tmp_path / "model.pt", run, calibration))
    assert set(read_table(tmp_path / "out/summary.csv", "external_summary")["of"]) == {"pneumonia"}


@pytest.mark.parametrize("is_data_removed", [False, True])
def test_a_learned_image_or_its_crop_excludes_the_whole_patient(
    tmp_path, monkeypatch, caplog, is_data_removed
):
    def image(seed):
        return image_2d(seed, side_px=128)

    save_labelled(tmp_path / "data", {"class": ["benign", "malignant", "benign"]}, image)
    results = save_study(Path("data"), tmp_path / "results")
    monkeypatch.chdir(results)
    if is_data_removed:
        shutil.rmtree(tmp_path / "data")
    images = [image(0) if is_data_removed else image(0)[9:, 14:], *map(image, (7, 8, 9))]
    columns = {"class": ["benign"] * 3 + ["malignant"], "patient": "XXYZ"}
    save_labelled(tmp_path / "other", columns, images.__getitem__)
    _, reasons = score(tmp_path / "other", results)
    assert reasons == {"c0": "learned in training", "c1": "patient seen in training"}
    assert ("images can't be found" in caplog.text) == is_data_removed


def test_duplicates_within_the_folder_count_as_one_patient(tmp_path):
    classes = {"class": ["benign", "malignant"] * 6}
    save_labelled(tmp_path / "other", classes, lambda number: image_2d(number % 4))
    score(tmp_path / "other", save_classifier(tmp_path / "model.pt"))
    summary = read_table(tmp_path / "out/summary.csv", "external_summary")
    assert summary.set_index("measure").loc["auroc", "num_patients"] == 4
    assert summary["low"].isna().all()


@pytest.mark.parametrize(("further", "has_mean"), [([], True), (["tumour"], False)])
def test_the_internal_mean_is_only_quoted_for_the_same_labels(
    tmp_path, kidney_model, monkeypatch, further, has_mean
):
    scores = [
        HeldOutScore(measure="dice", of=name, value=0.9, interval=None, num_patients=9)
        for name in ["all", "kidney_right", "kidney_left", *further]
    ]
    monkeypatch.setattr(
        "quorum.results.evaluation.ensemble_cards._held_out_scores", lambda *_: scores
    )
    score(save_kidneys(tmp_path / "other", "{kidney_left: 1, kidney_right: 2}"), kidney_model)
    dice = read_table(tmp_path / "out/summary.csv", "external_summary").query("measure == 'dice'")
    assert dice["internal"].notna().tolist() == [has_mean, True, True]


def save_pet_model(path, monkeypatch, channels, **legend):
    """Save a segmenter of 4 mm that marks what is bright in its last channel."""

    def predict(networks, crops):
        last = torch.as_tensor(crops)[:, -1:].float()
        yield (last > last.max() / 2).float()

    monkeypatch.setattr(TorchNetworks, "predict", predict)
    run = tiny_run_spec(crop_vox=(16, 16, 16), target="consensus").replace(
        structures=["tumour"],
        data_kind="scan",
        num_channels=len(channels),
        spacing_zyx_mm=(4, 4, 4),
        legend=Legend(channels, (Structure("tumour"),), has_spacing=True, **legend),
    )
    return save_model(path, run, WholeImageCalibration(thresholds=[0.5]))


def test_a_models_channels_join_the_series_to_predict_and_to_score(tmp_path, monkeypatch):
    data = tmp_path / "data"
    first, _, moved = write_pet_ct(data, range(3))
    moved.write_series("CT", FrameOfReferenceUID="1.9")
    model = save_pet_model(tmp_path / "model.pt", monkeypatch, PET_CT, grid_channel="PET")
    values, reasons = score(data, model)
    assert values["all", "dice"] == 1
    assert list(reasons.values()) == ["other frame of reference"]

    out = tmp_path / "predictions"
    predict(images=data, models=[model], out_folder=out, threads=1)
    columns = ["count", "total_size", "mean_intensity_PET", "max_suv"]
    for folder, num_rows in ((out, 2), (tmp_path / "out", 4)):
        measured = read_table(folder / "measurements.csv", "measurements")[columns]
        assert measured.to_numpy().tolist() == [[1, TUMOUR_VOX["PET"] * 4**3, 9, 9]] * num_rows
    cases = read_table(out / "cases.csv", "predicted_cases").set_index("image")
    assert cases["reason"].dropna().to_dict() == {"p2": "other frame of reference"}
    seg = pydicom.dcmread(out / "dicom/p0.dcm")
    assert seg.ReferencedSeriesSequence[0].SeriesInstanceUID == first.uid("PET")
    assert seg.pixel_array.sum() == TUMOUR_VOX["PET"]


def test_a_model_of_pet_alone_is_only_scored_by_masks_of_the_pet(tmp_path, monkeypatch):
    data = tmp_path / "data"
    write_pet_ct(data, [0, 1], seg_on="PET")
    write_pet_ct(data, [2], seg_on="CT")
    model = save_pet_model(tmp_path / "model.pt", monkeypatch, (Channel("PT", "relative"),))
    values, reasons = score(data, model, images=("{case}/{channel}/*.dcm",))
    assert values["all", "dice"] == 1
    assert reasons == {"p2": "other channels"}
