"""The same odd tables and masks give one answer in every command that takes them."""

import shutil
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import torch
from labelled_folders import made, save
from model_factory import tiny_run_spec
from PIL import Image
from sample_steps import make_single_shard
from scipy import ndimage

import quorum
from quorum.cli.evaluate import evaluate
from quorum.cli.inspect_folder import inspect_folder
from quorum.cli.predict import predict
from quorum.cli.register import register_images
from quorum.data.samples.listing import read_listing
from quorum.images.legend import Channel, Legend, Structure
from quorum.inference.description import ModelDescription
from quorum.inference.listing import list_images
from quorum.jobs.study import Study
from quorum.learning.tasks.segmentation.calibration import WholeImageCalibration
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.task import create_task
from quorum.results.prediction.networks import TorchNetworks

GROUPS = {f"p{number}": "control" if number <= 3 else "drug" for number in range(1, 7)} | {"p7": ""}
NAMES = ("p{}", "P{}", "p{}.png", "P00{}", "p-{}", "P_0{}.PNG", " p{} ", "p\u200b{}")
CELLS = {
    "control": ("Control", "CONTROL ", "control."),
    "drug": ("Drug", "DRUG"),
    "": ("NA", "n/a", "#N/A", "?", ""),
}
# A mask's suffix, its values, and the quorum.yaml that it needs.
ENCODINGS = (
    (".png", lambda mask: mask.astype(np.uint8), ""),
    (".jpg", lambda mask: np.uint8(255) * mask, ""),
    (".png", lambda mask: np.uint8(255) * np.dstack([mask] * 3), ""),
    (".tif", lambda mask: np.float32(0.7 * mask + 0.3 * ndimage.uniform_filter(1.0 * mask)), ""),
    (".png", lambda mask: np.where(mask, 80, 10).astype(np.uint8), "scale_of: {reader: 100}"),
)


def square(number):
    mask = np.zeros((32, 32), bool)
    mask[8 : 15 + number, 6:20] = True
    return mask


def odd_table(path, random, header, cells_of):
    """Write a row per case, in any order. All but the first name are misspelled."""
    names = ["p1", *(random.choice(NAMES).format(number) for number in range(2, len(GROUPS) + 1))]
    rows = [[name, *cells_of(case)] for name, case in zip(names, GROUPS, strict=True)]
    lines = [header, *random.permutation(rows).tolist(), []]
    path.write_text("\n".join(map(random.choice(list(",;\t")).join, lines)), encoding="utf-8")
    return path


@pytest.fixture(params=range(len(ENCODINGS)))
def odd(request, tmp_path, monkeypatch):
    """A folder whose masks are bright in their images, and its random generator."""
    monkeypatch.chdir(tmp_path)
    random = np.random.default_rng(request.param)
    suffix, encode, settings = ENCODINGS[request.param]
    for number, case in enumerate(GROUPS):
        image = random.integers(0, 40, (32, 32)) + 200 * square(number)
        save(tmp_path / f"data/images/{case}.png", image.astype(np.uint8))
        Image.fromarray(encode(square(number))).save(made(tmp_path / f"data/masks/{case}{suffix}"))
    (tmp_path / "data/quorum.yaml").write_text(settings)

    def group(case):
        is_odd = case in ("p3", "p6", "p7")
        return [random.choice(CELLS[GROUPS[case]]) if is_odd else GROUPS[case]]

    odd_table(tmp_path / "data/labels.csv", random, ["Case", "Class"], group)
    odd_table(tmp_path / "groups.csv", random, ["Case", "Arm"], group)
    return tmp_path / "data", random


def areas_in_samples(folder, data, **settings):
    samples = make_single_shard(folder, kind="folder", root=data, **settings)
    maps = (samples.native_masks(index).consensus_map("majority") for index in range(len(samples)))
    return dict(zip(samples.sample_id, (each.mask(0).num_voxels for each in maps), strict=True))


def save_segmenter(path, monkeypatch):
    """Write a model that marks whatever is bright."""
    monkeypatch.setattr(
        TorchNetworks, "predict", lambda _, crops: iter([(torch.as_tensor(crops) > 120).float()])
    )
    run = tiny_run_spec(
        network={"name": "compact_unet", "dimensions": 2},
        crop_vox=(1, 32, 32),
        max_shift_vox=(0, 0, 0),
        target="consensus",
    )
    legend = Legend((Channel("image", "8-bit"),), (Structure("square"),), has_spacing=False)
    run = run.replace(structures=["square"], data_kind="scan", image_unit="", legend=legend)
    weights = create_task(run).build_network(seed=0).state_dict()
    TrainedModel(run, weights, WholeImageCalibration(thresholds=[0.5])).save(path)
    return path


@pytest.mark.slow
def test_every_command_reads_the_same_masks(odd, tmp_path, monkeypatch, capsys):
    data, _ = odd
    areas = {case: square(number).sum() for number, case in enumerate(GROUPS)}

    inspect_folder(folder=data, out_folder=tmp_path / "inspected", max_cases=1)
    assert "cases: 7 " in capsys.readouterr().out

    assert areas_in_samples(tmp_path / "study", data) == areas

    measured = quorum.compare(data).measurements
    assert measured.groupby("image")["total_size"].first().to_dict() == areas

    model = save_segmenter(tmp_path / "model.pt", monkeypatch)
    evaluate(folder=data, models=[model], has_new_patients=True, max_cases=0, threads=1)
    scores = pd.read_csv("external/structure_scores.csv")
    assert scores.set_index("image")["dice"].to_dict() == dict.fromkeys(GROUPS, 1)

    image = data / "images/p1.png"
    register_images(image, image, masks=(data / "masks",), method="rigid")
    warped = {path.stem: Image.open(path) for path in tmp_path.glob("registered/masks/*")}
    assert {case: np.count_nonzero(mask) for case, mask in warped.items()} == areas


@pytest.mark.slow
@pytest.mark.parametrize("odd", [len(ENCODINGS) - 1], indirect=True)
@pytest.mark.parametrize("kind", ["zip", "gztar"])
def test_every_command_reads_an_archive(odd, kind, tmp_path, monkeypatch, capsys):
    data, _ = odd

    def packed(path):
        return Path(shutil.make_archive(path.stem, kind, path.parent, path.name))

    # The masks can only be read with the quorum.yaml that is packed with them.
    archive, images, image = map(packed, (data, data / "images", data / "images/p1.png"))
    areas = {case: square(number).sum() for number, case in enumerate(GROUPS)}

    inspect_folder(folder=archive, out_folder=tmp_path / "inspected", max_cases=1)
    assert "cases: 7 " in capsys.readouterr().out

    measured = quorum.compare(archive).measurements
    assert measured.groupby("image")["total_size"].first().to_dict() == areas

    model = save_segmenter(tmp_path / "model.pt", monkeypatch)
    evaluate(folder=archive, models=[model], has_new_patients=True, max_cases=0, threads=1)
    scores = pd.read_csv("external/structure_scores.csv")
    assert scores.set_index("image")["dice"].to_dict() == dict.fromkeys(GROUPS, 1)

    predict(images=images, models=[model], out_folder=tmp_path / "new", max_cases=0, threads=1)
    assert pd.read_csv("new/structures.csv").set_index("image")["num_voxels"].to_dict() == areas
    assert quorum.load_predictor(model).predict(image).mask("square").sum() == areas["p1"]

    masks = packed(data / "masks")
    models = {f"net{k}": shutil.copy(masks, f"{k}_{masks.name}") for k in range(5)}
    scales = {"scale_of": dict.fromkeys(["reader", *models], 100)}
    assert set(quorum.compare(archive, models=models, description=scales).pairs["dice"]) == {1}

    save(tmp_path / "square.png", square(0).astype(np.uint8))
    register_images(image, image, masks=(packed(tmp_path / "square.png"),), method="rigid")
    assert np.array_equal(Image.open("registered/warped.png"), Image.open(data / "images/p1.png"))
    assert np.count_nonzero(Image.open("registered/masks/square.png")) == areas["p1"]

    config = Study.from_config({"source": {"kind": "folder", "root": str(archive)}}).config
    assert config.results == Path("results/studies/data")
    assert areas_in_samples(tmp_path / "study", config.source.root) == areas


@pytest.mark.slow
@pytest.mark.parametrize("odd", [0], indirect=True)
@pytest.mark.parametrize("name", ["chosen.csv", "chosen.xlsx"])
def test_every_command_takes_a_table_and_only_its_images(odd, name, tmp_path, monkeypatch):
    data, _ = odd
    areas = {f"p{number + 1}": square(number).sum() for number in (0, 1, 4)}
    rows = pd.DataFrame(
        {kind: [f"{kind}s/{case}.png" for case in areas] for kind in ("image", "mask")}
    )
    table = data / name
    (rows.to_csv if table.suffix == ".csv" else rows.to_excel)(table, index=False)
    (data / "others.csv").write_text("image,mask\nimages/p3.png,masks/p3.png")

    inspect_folder(folder=table, out_folder=tmp_path / "inspected", max_cases=1)
    files = pd.read_csv(tmp_path / "inspected/files.csv").query("role == 'image'")
    assert dict(zip(files["case"], files["class"], strict=True)) == {k: GROUPS[k] for k in areas}

    source = Study.from_config({"source": {"kind": "folder", "root": str(table)}}).config.source
    assert areas_in_samples(tmp_path / "study", source.root, files=source.files) == areas

    measured = quorum.compare(table).measurements
    assert measured.groupby("image")["total_size"].first().to_dict() == areas

    model = save_segmenter(tmp_path / "model.pt", monkeypatch)
    evaluate(folder=table, models=[model], has_new_patients=True, max_cases=0, threads=1)
    scores = pd.read_csv("external/structure_scores.csv")
    assert scores.set_index("image")["dice"].to_dict() == dict.fromkeys(areas, 1)

    predict(images=table, models=[model], out_folder=tmp_path / "new", max_cases=0, threads=1)
    assert pd.read_csv("new/structures.csv").set_index("image")["num_voxels"].to_dict() == areas
    listed = list_images(table, quorum.load_predictor(model).models[0])
    assert [case.name for case in listed] == list(areas)


def test_every_command_joins_the_same_rows(odd, tmp_path):
    data, random = odd
    known = {case: group for case, group in GROUPS.items() if group}

    inspect_folder(folder=data, out_folder=tmp_path / "inspected", max_cases=1)
    files = pd.read_csv(tmp_path / "inspected/files.csv").dropna(subset="class")
    assert dict(zip(files["case"], files["class"], strict=True)) == known

    make_single_shard(tmp_path / "study", kind="folder", root=data)
    listed = read_listing(tmp_path / "study/listed.parquet")
    assert {each.sample_id: each.category for each in listed if each.category} == known

    def readings(readers):
        path = tmp_path / "part.csv"
        header = ["case", "reader", "grade"]
        odd_table(path, random, header, lambda case: [random.choice(readers), case[1]])
        return pd.read_csv(path, sep=None, engine="python", dtype=str)

    ratings = pd.concat([readings(["Ann", "ann", "ANN"]), readings(["bob", "Bob "])])
    ratings.to_csv("ratings.csv", index=False)
    compared = quorum.compare(data, ratings="ratings.csv", subgroups="groups.csv")
    agreement = compared.ratings.query("statistic == 'observed_agreement'")
    by_group = agreement.fillna({"subgroup": "all"}).set_index("subgroup")
    labels = ["Arm: control", "Arm: drug", "class: control", "class: drug"]
    assert by_group["num_cases"].to_dict() == {"all": 7} | dict.fromkeys(labels, 3)
    assert set(zip(agreement["value"], agreement["num_readers"], strict=True)) == {(1, 2)}
    row = compared.group_differences.query("measure == 'total_size'").iloc[0]
    assert [row["control"], row["group"], row["difference"]] == ["control", "drug", 3 * 14]

    header = ["image", "x_lps_mm", "y_lps_mm", "z_lps_mm"]
    points = odd_table(tmp_path / "points.csv", random, header, lambda case: [case[1], "0", "0"])
    odd_table(data / "images/ages.csv", random, ["case", "age"], lambda case: [f"6{case[1]}"])
    model = ModelDescription.model_construct(legend=Legend(), num_channels=1, crop_vox=(8, 8, 8))
    new = list_images(data / "images", model, clinical=["age"], points=points)
    assert {case.name: (case.labels["age"], case.points_lps_mm) for case in new} == {
        case: (f"6{case[1]}", ((int(case[1]), 0, 0),)) for case in GROUPS
    }
