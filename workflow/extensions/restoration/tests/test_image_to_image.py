"""From a folder of pairs to restored files, with trainings of a few steps."""

import nibabel
import numpy as np
import pandas as pd
import pydicom
import pytest
import SimpleITK as sitk
import torch
import yaml
from dicom_factory import write_series
from image_folders import write
from PIL import Image
from report_inputs import settings_for
from sample_steps import make_single_shard
from scipy import ndimage
from skimage.metrics import peak_signal_noise_ratio, structural_similarity

import quorum
from quorum.cli.export_onnx import export_onnx
from quorum.cli.predict import predict
from quorum.config.evaluation import BootstrapConfig
from quorum.config.experiment import Experiment
from quorum.config.network import NETWORKS
from quorum.config.training import TrainingConfig
from quorum.core.tables import read_table, write_table
from quorum.learning.planning.fingerprint import extract_fingerprint
from quorum.learning.training.experiments import complete_experiment
from quorum.learning.training.fit import train
from quorum.learning.training.runs import prepare_run
from quorum_restoration.measures import Reference
from quorum_restoration.tasks.image_to_image.restorer import Restorer, scales_of
from scripts.evaluate.score_other_tasks import score_other_tasks
from scripts.report.write_report import write_report

SHAPE = (3, 32, 40)
NUM_CASES = 4


def clean(seed, shape=SHAPE):
    """Return flat regions of the values 0 and 1."""
    field = ndimage.gaussian_filter(np.random.default_rng(seed).normal(size=shape), (0, 4, 4))
    return (field > 0).astype(np.float32)


def noisy(image, std):
    return image + np.random.default_rng(1).normal(0, std, image.shape).astype(np.float32)


def ct(seed):
    return 900 * clean(seed) - 850


def train_on(folder, pairs, suffix=".nii.gz", steps=2, masks=(), **settings):
    """Train on images with their targets, without the first; return the model and the split."""
    for number, (image, target) in enumerate(pairs):
        spacing_mm = (1 + number / 10, 1 + number / 10, 5)
        write(folder / f"data/images/c{number}{suffix}", image, spacing_mm)
        write(folder / f"data/targets/c{number}{suffix}", target, spacing_mm)
        for mask in masks[number : number + 1]:
            write(folder / f"data/masks/c{number}{suffix}", mask, spacing_mm)
    (folder / "data/quorum.yaml").write_text(f"targets: 'targets/{{case}}{suffix}'")
    samples = make_single_shard(folder, kind="folder", root=folder / "data")
    block = {"task": {"name": "image_to_image"}, "budget": 0.01, "has_validation_fold": False}
    block |= {"max_steps": steps, "batch_size": 4, "speed": {"is_compiled": False}} | settings
    experiment = complete_experiment(
        Experiment(name="a", consensus="majority", settings=TrainingConfig.parse(block, "test")),
        extract_fingerprint(samples, range(len(samples)), window=(0, 1)),
    )
    parts = ["fold0"] + ["fold1"] * (len(samples) - 1)
    splits = pd.DataFrame({"patient_id": sorted(samples.patient_id), "part": parts})
    splits = splits.assign(site=None, num_samples=1)
    task, data = prepare_run(experiment, samples, splits, fold=0, num_folds=2, seed=0)
    model = train(task, data).model
    model.save(folder / "model.pt")
    return model, splits


@pytest.fixture(scope="module")
def denoiser(tmp_path_factory):
    """Return the folder of a model that has learned to denoise CTs."""
    folder = tmp_path_factory.mktemp("denoiser")
    pairs = [(noisy(ct(seed), 60).astype("i2"), ct(seed).astype("i2")) for seed in range(NUM_CASES)]
    masks = [clean(seed).astype(np.uint8) for seed in range(NUM_CASES)]
    model, splits = train_on(folder, pairs, steps=150, masks=masks)
    return folder, model, splits


def test_the_measures_are_those_of_scikit_image():
    target = clean(0)
    image = noisy(target, 0.2)
    inside = np.zeros(SHAPE, bool)
    inside[:, 3:-3, 3:-3] = True
    measures = Reference(target[None], inside, inside & (target > 0)).compare(image[None])
    ssim = structural_similarity(target, image, data_range=1, channel_axis=0)
    assert measures["ssim"] == pytest.approx(ssim, abs=1e-5)
    psnr_db = peak_signal_noise_ratio(target[inside], image[inside], data_range=1)
    assert measures["psnr_db"] == pytest.approx(psnr_db, abs=1e-4)


def test_an_erased_lesion_shows_in_its_error_and_its_bias():
    target = clean(0)
    reference = Reference(target[None], np.ones(SHAPE, bool), target > 0)
    measures = reference.compare(np.zeros_like(target)[None])
    assert (measures["lesion_error"], measures["lesion_bias"]) == (1, -1)


@pytest.mark.keep_in_ci
def test_a_new_ct_is_denoised_on_its_own_grid_also_from_onnx(denoiser, tmp_path):
    folder, *_ = denoiser
    truth = 900 * clean(9, (2, 70, 45)) - 850
    image = noisy(truth, 60).astype(np.int16)
    image[:, :2] = -3024
    write(tmp_path / "new/x.nii.gz", image, (0.7, 0.7, 3), origin=(5, 6, 7))
    predict(images=tmp_path / "new", models=[folder / "model.pt"], out_folder=tmp_path / "out")

    original = nibabel.load(tmp_path / "new/x.nii.gz")
    restored = nibabel.load(tmp_path / "out/restored/x.nii.gz")
    values = np.asarray(restored.dataobj).T
    assert np.array_equal(restored.affine, original.affine)
    assert restored.header["descrip"].item().startswith(b"DERIVED")
    assert values.dtype == np.int16
    assert (values[:, :2] == -3024).all()
    assert np.abs(values - truth)[:, 2:].mean() < 0.7 * np.abs(image - truth)[:, 2:].mean()

    export_onnx(models=[folder / "model.pt"], out_folder=tmp_path / "exported")
    predictor = quorum.load_predictor(tmp_path / "exported/a_ensemble.onnx")
    from_onnx = predictor.predict(tmp_path / "new/x.nii.gz").images["restored"]
    assert np.abs(from_onnx - values).max() <= 1


@pytest.mark.parametrize("std", [20, 200])
def test_noise_of_a_level_that_was_never_seen_is_removed(denoiser, std):
    folder, *_ = denoiser
    image = noisy(ct(9), std)
    result = quorum.load_predictor(folder / "model.pt").predict(image, (5, 1, 1))
    assert np.abs(result.images["restored"] - ct(9)).mean() < 0.8 * np.abs(image - ct(9)).mean()


def test_a_model_that_was_stored_with_fixed_scales_keeps_them():
    network = torch.nn.Conv3d(2, 1, 1)
    restorer = Restorer(
        network, (-1, 1), scales_of(["HU"]), scales_of(["HU"]), is_same_contrast=True
    )
    weights = restorer.state_dict() | {"correction_gain": torch.tensor(1 / 8)}
    del weights["is_relative_to_noise"]
    restorer.load_state_dict(weights)
    # The middle of the usual values has neither contrast nor detail, so only the bias is added.
    image = torch.full((1, 1, 1, 8, 8), -250.0)
    torch.testing.assert_close(restorer(image), image + 500 * 0.1 / 8 * network.bias)


def test_a_dicom_series_becomes_a_derived_series(denoiser, tmp_path):
    folder, *_ = denoiser
    stored = (noisy(ct(9), 60) + 1024).astype(np.int16)
    paths = write_series(tmp_path / "new", [0, 2, 4], stored, Rows=SHAPE[1], Columns=SHAPE[2])
    predict(images=tmp_path / "new", models=[folder / "model.pt"], out_folder=tmp_path / "out")
    (volume,) = tmp_path.glob("out/restored/*.nii.gz")
    slices = map(pydicom.dcmread, sorted(tmp_path.glob("out/restored/*/*.dcm")))
    planes = np.asarray(nibabel.load(volume).dataobj).T
    for derived, path, plane in zip(slices, paths, planes, strict=True):
        original = pydicom.dcmread(path)
        assert derived.ImageType[:2] == ["DERIVED", "SECONDARY"]
        assert derived.SeriesInstanceUID != original.SeriesInstanceUID
        assert derived.SourceImageSequence[0].ReferencedSOPInstanceUID == original.SOPInstanceUID
        assert derived.ImagePositionPatient == original.ImagePositionPatient
        assert np.abs(derived.pixel_array + float(derived.RescaleIntercept) - plane).max() <= 0.5


def test_the_report_compares_with_the_filter_and_inside_the_masks(denoiser, tmp_path):
    folder, model, splits = denoiser
    (tmp_path / "experiment.yaml").write_text(yaml.safe_dump(model.run.experiment.to_dict()))
    write_table(splits, tmp_path / "splits.csv", "splits")
    score_other_tasks(
        experiment=tmp_path / "experiment.yaml",
        models=[folder / "model.pt"],
        splits=tmp_path / "splits.csv",
        shards=[folder / "shard00.h5"],
        out_tables=tmp_path / "tables",
        config=BootstrapConfig(),
    )
    scores = read_table(tmp_path / "tables/restoration_scores.csv", "restoration_scores")
    errors = scores.set_index("version")["lesion_error"]
    assert errors["unchanged"] == pytest.approx(60 * np.sqrt(2 / np.pi), rel=0.1)
    assert errors["restored"] < errors["unchanged"]
    tables = sorted(tmp_path.glob("tables/restoration_*.csv"))
    write_report(**settings_for(), tables=tables, out_report=tmp_path / "report")
    page = (tmp_path / "report/index.html").read_text()
    assert "error in the masks, HU" in page
    assert "Their differences from the target" in page


def test_an_mr_comes_back_with_its_own_brightness(tmp_path):
    images = [10**seed * (1 + clean(seed)) for seed in range(NUM_CASES)]
    train_on(tmp_path, [(noisy(image, image.max() / 40), image) for image in images])
    image = noisy(0.01 * (1 + clean(9)), 0.0005)
    result = quorum.load_predictor(tmp_path / "model.pt").predict(image, (5, 1, 1))
    assert result.images["restored"] == pytest.approx(image, abs=0.001)


def cells(seed, brightness):
    """Return the light of round cells on a faint background, and where they are."""
    y, x = np.indices((64, 64))
    centres = np.random.default_rng(seed).uniform(8, 56, (3, 2))
    is_cell = np.any([np.hypot(y - row, x - column) < 8 for row, column in centres], axis=0)
    return 20 + 200 * brightness * ndimage.gaussian_filter(1.0 * is_cell, 1)[None], is_cell[None]


def short_exposure(light):
    return (100 + np.random.default_rng(1).poisson(light / 4)).astype(np.uint16)


@pytest.mark.parametrize(
    ("to_target", "steps", "unit"),
    [
        (lambda light: 100 + 10 * light, 30, "relative"),
        (lambda light: light**2 / 20, 200, "absolute"),
    ],
    ids=["a longer exposure", "another contrast"],
)
def test_dim_cells_stay_dim_and_an_empty_field_stays_empty(tmp_path, to_target, steps, unit):
    lights = [cells(seed, brightness)[0] for seed, brightness in enumerate([1, 0.5, 1.5] * 3)]
    pairs = [(short_exposure(light), to_target(light).astype(np.uint16)) for light in lights]
    model, _ = train_on(tmp_path, pairs, steps=steps)
    assert model.run.classes == (unit,)
    export_onnx(models=[tmp_path / "model.pt"], out_folder=tmp_path / "exported")
    predictor = quorum.load_predictor(tmp_path / "exported/a_ensemble.onnx")

    def restore(light):
        return predictor.predict(short_exposure(light), (5, 1, 1)).images["restored"]

    for brightness in (0.7, 1.4):
        light, is_cell = cells(30, brightness)
        expected = to_target(light)[is_cell].mean()
        assert restore(light)[is_cell].mean() == pytest.approx(expected, rel=0.15)
    background = cells(30, 0)[0]
    assert np.abs(restore(background) - to_target(background)).mean() < 0.04 * expected

    image = np.where(is_cell, np.nan, short_exposure(light))
    restored = predictor.predict(image, (5, 1, 1)).images["restored"]
    assert np.array_equal(np.isnan(restored), is_cell)


def test_unknown_voxels_of_a_ct_are_no_water_in_any_program(denoiser, tmp_path):
    folder, *_ = denoiser
    image = noisy(ct(9), 60)
    image[1, 10:18, 10:18] = np.nan
    write(tmp_path / "new/x.nrrd", image, (1, 1, 5))
    predict(images=tmp_path / "new", models=[folder / "model.pt"], out_folder=tmp_path / "out")
    path = tmp_path / "out/restored/x.nii.gz"
    values = nibabel.load(path).get_fdata().T
    assert np.array_equal(np.isnan(values), np.isnan(image))
    assert np.nanmean(np.abs(values - ct(9))) < 40
    by_itk = sitk.GetArrayFromImage(sitk.ReadImage(path))
    assert by_itk == pytest.approx(np.nan_to_num(values, nan=-3024), abs=0.01)


def test_colour_images_get_a_grey_target_with_a_critic(tmp_path):
    shape = (3, 32, 32)
    images = [
        np.moveaxis(100 + 100 * noisy(clean(n, shape), 0.05), 0, -1) for n in range(NUM_CASES)
    ]
    task = {"name": "image_to_image", "adversarial_weight": 0.1}
    model, _ = train_on(
        tmp_path, [(each, 255 - each[..., 1]) for each in images], ".png", task=task
    )
    assert any(name.startswith("critic.") for name in model.weights)
    predict(
        images=tmp_path / "data/images", models=[tmp_path / "model.pt"], out_folder=tmp_path / "out"
    )
    restored = Image.open(tmp_path / "out/restored/c0.png")
    assert (restored.mode, restored.size) == ("L", (32, 32))
    assert restored.info["Description"].startswith("DERIVED")


def test_red_cnn_has_the_weights_of_its_paper():
    network = NETWORKS.parse({"name": "red_cnn", "dimensions": 2}).build(1, 1)
    assert sum(weight.numel() for weight in network.parameters()) == 1_848_865
    assert network(torch.zeros(1, 1, 1, 24, 30)).shape == (1, 1, 1, 24, 30)
