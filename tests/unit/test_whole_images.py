"""Whole images: segmented everywhere by structure, and scored like nodules."""

import numpy as np
import pytest
import torch
from compare_experiments import main as compare
from model_factory import ROOT, make_images
from predict_samples import main as predict
from score_predictions import main as score
from train_model import main as train

from quorum.core.tables import read_table, read_tables
from quorum.images.geometry import Geometry
from quorum.prediction import prediction_files
from quorum.prediction.prediction_files import Predictions, PredictionsWriter, open_predictions
from quorum.samples.grid import choose_spacing, to_grid
from quorum.samples.sample import Sample
from quorum.samples.shards import open_shards
from quorum.tasks.segmentation import whole
from quorum.training.batches import plain_draw
from quorum.training.store import load_store

SETTINGS = {"crop_vox": [8, 16, 16], "inputs": "image", "hu_window": [0.0, 255.0]}
TABLES = ("scores", "distributions", "calibration")


def see_both(inputs):
    """Return a logit for the liver and one for the tumour, which is brighter."""
    mean = inputs.mean(1, keepdim=True)
    return torch.cat([mean + 0.1, mean - 0.4], 1) * 50


@pytest.fixture(scope="module")
def images(tmp_path_factory):
    """Five volumes with a liver and, except for the last, a tumour."""
    return make_images(tmp_path_factory.mktemp("images"))


@pytest.fixture(scope="module")
def store(images):
    """The same as a store."""
    return load_store(open_shards(images.shards), range(5), columns=("places",))


def scored(images, folder, change=lambda masks: masks) -> dict:
    """Score the first reader's masks as predictions of five runs; return the tables' paths."""
    samples, paths = open_shards(images.shards), {name: [] for name in TABLES}
    run = {"experiment": "reader", "seed": 0, "data_kind": "scan", "method": "x", "made_by": {}}
    shape = {"structures": samples.structures, "cube_vox": samples.shape_vox}
    for fold in range(5):
        own = run | {"fold": fold, "part": f"fold{fold}", "threshold": [0.5, 0.4]}
        with PredictionsWriter(folder / "p.h5", own, sample_id=[f"case{fold}"], **shape) as writer:
            for column, mask in enumerate(change(samples.readers(fold) & 1)):
                box = [0, 0, 0, *samples.shape_vox]
                writer.put(0, column, click=np.nan, box=box, probability=mask * 0.9)
        flags = ["--predictions", str(folder / "p.h5"), "--shards", *images.shards]
        flags += ["--splits", str(images.splits), "--consensus", "reader1"]
        for name in TABLES:
            paths[name].append(str(folder / f"{name}{fold}.csv"))
            flags += [f"--out-{name}", paths[name][-1]]
        score(flags)
    return paths


def test_model_and_readers_are_compared_by_structure(images, tmp_path):
    table = read_tables(scored(images, tmp_path)["scores"], "scores")
    model = table[table["subject"] == "model"].set_index(["reference", "structure"])["dice"]
    assert (model["reader1"].dropna() == 1).all()
    assert model["consensus", "tumour"].isna().sum() == 1, "nothing to find, nothing found"
    # The second reader left out four of 16 rows of the liver.
    assert model["others1", "liver"].to_numpy() == pytest.approx(2 * 12 / (16 + 12))
    readers = table[table["subject"] == "reader2"].set_index(["reference", "structure"])["dice"]
    assert readers["others2", "liver"].to_numpy() == pytest.approx(2 * 12 / (16 + 12))
    liver = table[(table["subject"] == "reader1") & (table["reference"] == "reader2")]
    assert liver["hd95_mm"].max() == 4 * 1.5, "pixels of 1.5 mm"
    assert liver["volume_error_mm3"].max() == 6 * 4 * 18 * 3 * 1.5**2


@pytest.mark.slow
def test_each_structure_has_a_row_in_the_summary(images, tmp_path):
    paths = scored(images, tmp_path, lambda masks: masks * [[[[1]]], [[[0]]]])
    outputs = ("summary", "offsets", "pairs", "spread", "ranks", "bland-altman", "calibration")
    outs = [word for name in outputs for word in (f"--out-{name}", str(tmp_path / f"{name}.csv"))]
    outs += ["--plan", str(ROOT / "config" / "analysis_plan.yaml")]
    compare([
        *("--scores", *paths["scores"], "--distributions", *paths["distributions"]),
        *("--calibrations", *paths["calibration"], "--resamples", "50", "--seed", "0"), *outs,
    ])  # fmt: skip
    table = read_table(tmp_path / "summary.csv", "summary")
    dice = table[table["measure"] == "dice"].set_index(["reference", "subset"])["value"]
    assert dice["consensus"].to_dict() == {"whole": 0.6, "liver": 1, "tumour": 0}
    # With two readers, each is compared with the other one.
    readers = table[table["measure"] == "reader_dice"].set_index(["reference", "subset"])["value"]
    assert readers["others", "liver"] == pytest.approx(6 / 7)
    assert (table["num_nodules"] <= 5).all()


def test_of_large_images_only_masks_are_kept_with_the_same_scores(images, tmp_path, monkeypatch):
    small, large = tmp_path / "small", tmp_path / "large"
    for folder, most in ((small, prediction_files.MOST_VOXELS), (large, 1)):
        folder.mkdir()
        monkeypatch.setattr(prediction_files, "MOST_VOXELS", most)
        paths = scored(images, folder)
        tables = [read_tables(paths[name], name) for name in TABLES]
        with open_predictions(folder / "p.h5") as file:
            assert ("masks" in file) == (most == 1)
        if folder == small:
            expected = tables
    assert tables[0].equals(expected[0])
    assert tables[1]["brier_band"].isna().all()
    assert tables[1]["ged_squared"].equals(expected[1]["ged_squared"])


@pytest.mark.parametrize("is_flat", [False, True])
def test_a_network_segments_whole_images(is_flat, tmp_path):
    images = make_images(tmp_path, is_flat=is_flat, num_channels=3)
    network = {"name": "unet3d", "channels": [4, 8], "strides": [2], "num_res_units": 0}
    crop = {"crop_vox": [1, 32, 32] if is_flat else [8, 16, 16], "max_shift_vox": [0, 2, 2]}
    plan = images.plan("tiny", network=network, hu_window=[0.0, 255.0], postprocess=[], **crop)
    train(images.train_flags(plan, tmp_path / "run"))
    predict(images.predict_flags(plan, tmp_path / "run"))
    found = Predictions(tmp_path / "run" / "predictions.h5")
    assert found.sample_id == ["case0"]
    assert found.structure.tolist() == ["liver", "tumour"]
    assert len(found.attributes["threshold"]) == len(found.masks("case0")) == 2


def test_each_structure_has_a_threshold_of_its_own(store):
    plan = {"settings": SETTINGS, "consensus": "majority"}
    found = whole.choose_thresholds(see_both, store, plan, [0.3, 0.5])
    assert len(found["thresholds"]) == 2
    assert found["validation_dice"] > 0.9
    share = whole.whole_shares(see_both, store.part(0, 1), SETTINGS)
    truth = store.arrays["readers"][0].numpy() > 0
    assert share.shape == truth.shape
    assert ((share > 0.5) == truth).mean() > 0.97


def test_a_third_of_the_crops_lies_on_something_marked(store):
    draw = plain_draw([0] * 6, [[0, 0, 0]] * 6)
    whole.move_to_marks(draw, store, (4, 8, 8), [0])
    is_moved = (draw.start > 0).any(1)
    assert is_moved.tolist() == [True, True, False, False, False, False]
    for start in draw.start[:2].tolist():
        window = [slice(a, a + n) for a, n in zip(start, (4, 8, 8), strict=True)]
        assert store.arrays["readers"][0, :, *window].any()


@pytest.mark.parametrize("spacing_mm", [2.0, 4.0])
def test_a_part_of_a_grid_stays_in_its_place(spacing_mm):
    """Lungs are cut out of their scan."""
    part = Geometry.regular((20, 20, 20), (2, 2, 2), (5, 6, 7)).part([(2, 10), (4, 12), (6, 14)])
    sample = to_grid(Sample("a", "a", np.ones((1, 8, 8, 8)), geometry=part), (spacing_mm,) * 3)
    middle = sample.geometry.index_to_lps((np.array(sample.shape_vox) - 1) / 2)
    assert middle == pytest.approx([24, 21, 18])


def test_a_first_run_makes_large_images_coarser_and_says_so():
    chest = (400, 500, 500), (1.0, 1.0, 1.0)
    spacing_mm, why = choose_spacing([chest] * 8, 100)
    assert spacing_mm == (2.0, 2.0, 2.0)
    assert "first run" in why
    assert choose_spacing([chest], 100)[0] == choose_spacing([chest] * 8)[0] == chest[1]
