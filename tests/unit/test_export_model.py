"""Bundles predict the same as the run itself, and ONNX the same as PyTorch."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import export_model
import numpy as np
import pandas as pd
import pytest
import SimpleITK as sitk
import torch
import train_model
from model_factory import make_cohort
from needs import ROOT
from scipy.special import expit
from test_network_catalogue import CLASSIFYING, SEGMENTING

from quorum.core.errors import InputError
from quorum.core.plugs import NETWORKS
from quorum.export.onnx import export_onnx
from quorum.networks import build_network, count_inputs
from quorum.prediction.predict import fitted_network
from quorum.samples.shards import open_shards

# Largest difference of a logit between onnxruntime and PyTorch, from the order of float32 sums.
# highresnet's logits are largest; measured 1.7e-4.
MOST_DIFFERENCE = 1e-3
WITHOUT_ONNX = dict.fromkeys(("alexnet", "dense", "lenet", "pspnet"), "_adaptive_avg_pool3d")
# Unpooling by indices is discontinuous if two voxels of a window are equal except for rounding.
JUMPS = {"segnet"}
CROP_VOX = (32, 64, 64)  # every network accepts it


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    """A results folder with one trained tiny network and a baseline."""
    folder = tmp_path_factory.mktemp("export")
    cohort = make_cohort(folder)
    for name, changes in (("tiny", {}), ("threshold", {"method": "threshold"})):
        out = folder / "results" / "train_model" / name / "fold0_seed0"
        out.mkdir(parents=True)
        train_model.main(cohort.train_flags(cohort.plan(name, **changes), out))
    return cohort


@pytest.fixture(scope="module")
def bundle(run):
    """The tiny network's bundle."""
    path = run.folder / "bundle"
    export_model.main([*flags(run.folder / "results", "tiny"), "--out-bundle", str(path)])
    return path


def flags(results, experiment, *more) -> list:
    """Return the script's flags."""
    return ["--results", str(results), "--experiment", experiment, *more]


def run_bundle(bundle: Path, image: Path, point, out: Path) -> Path:
    """Run a bundle as its README says, in a process without this project."""
    words = [sys.executable, "-m", "monai.bundle", "run"]
    words += ["--config_file", "configs/inference.json", "--image", str(image)]
    words += ["--point_lps_mm", json.dumps(list(point)), "--output_dir", str(out)]
    environment = {k: v for k, v in os.environ.items() if k != "PYTHONPATH"}
    result = subprocess.run(
        words, cwd=bundle, env=environment, capture_output=True, text=True, check=False
    )
    if result.returncode:
        raise RuntimeError(result.stderr.splitlines()[-1])
    return next(out.glob("*.nii.gz"))


def test_onnx_gives_the_probability_that_the_threshold_was_chosen_for(bundle):
    import onnxruntime

    settings = json.loads((bundle / "configs" / "inference.json").read_text())
    temperature = settings["network_def"]["temperature"]
    session = onnxruntime.InferenceSession(bundle / "models" / "model.onnx")
    image = np.random.default_rng(0).uniform(-1, 1, session.get_inputs()[0].shape)
    logits, share = session.run(None, {"image": image.astype(np.float32)})
    assert temperature != 1
    np.testing.assert_allclose(share, expit(logits / temperature), atol=1e-5)


def test_a_bundle_holds_its_parts_and_says_what_it_was_trained_on(bundle):
    names = {str(p.relative_to(bundle)) for p in bundle.rglob("*") if p.is_file()}
    assert {
        "configs/inference.json",
        "configs/metadata.json",
        "models/model.pt",
        "models/model.onnx",
        "docs/README.md",
        "docs/onnx.json",
        "scripts/quorum/networks/unet3d.py",
        "LICENSE",
    } <= names
    assert not any("vnet" in name for name in names)
    notes = json.loads((bundle / "configs" / "metadata.json").read_text())
    assert "PHANTOM" in notes["name"]
    assert "PHANTOM" in (bundle / "docs" / "README.md").read_text()
    # Who gets it needn't know where it was made.
    places = [str(ROOT).encode(), sys.prefix.encode(), str(bundle.parent).encode()]
    contents = [path.read_bytes() for path in bundle.rglob("*") if path.is_file()]
    assert not [place for place in places for content in contents if place in content]
    onnx = json.loads((bundle / "docs" / "onnx.json").read_text())
    assert 0 < onnx["max_difference_logit"] < MOST_DIFFERENCE
    assert onnx["speed_ratio"] > 0


@pytest.mark.slow
def test_a_bundle_runs_by_itself_and_draws_what_the_model_draws(run, bundle, tmp_path):
    """The cube is on the bundle's own grid; stored from right to left, its mask is the same."""
    from quorum.core.model_files import read_model
    from quorum.tasks.segmentation.calibrate import crop_probability, flip_sets
    from quorum.tasks.segmentation.postprocessing import finish_share
    from quorum.training.store import load_store

    model = read_model(run.folder / "results" / "train_model" / "tiny" / "fold0_seed0" / "model.pt")
    cubes = open_shards(run.shards)
    settings, middle = model["settings"], np.array([9.5, 19.5, 19.5])
    store = load_store(cubes, [0])
    start = np.round(middle - (np.array(settings["crop_vox"]) - 1) / 2).astype(int)
    share, seen = crop_probability(
        fitted_network(model),
        store,
        starts=start[None],
        settings=settings,
        flips=flip_sets([]),
        temperature=model.get("temperature", 1.0),
    )
    words = {"choice": model["postprocess"], "threshold": model["threshold"]}
    share = finish_share(share[0].numpy(), seen[0].numpy(), point=middle - start, **words)
    expected = np.zeros(cubes.shape_vox, bool)
    window = tuple(slice(a, a + n) for a, n in zip(start, share.shape, strict=True))
    expected[window] = share >= model["threshold"]
    assert 0 < expected.sum() < expected.size / 2

    image = sitk.GetImageFromArray(cubes.image(0)[0])
    image.SetOrigin(cubes.origin_lps_mm[0])
    point = cubes.origin_lps_mm[0] + middle[::-1]
    flipped = sitk.Flip(image, (True, True, False))
    sitk.WriteImage(flipped, str(tmp_path / "patient.nii.gz"))
    with pytest.raises(RuntimeError, match=r"^error: the weights were trained on phantom images"):
        run_bundle(bundle, tmp_path / "patient.nii.gz", point, tmp_path / "out")
    flipped.SetMetaData("ITK_FileNotes", "PHANTOM image")
    sitk.WriteImage(flipped, str(tmp_path / "scan.nii.gz"))
    path = run_bundle(bundle, tmp_path / "scan.nii.gz", point, tmp_path / "out")
    mask = sitk.Resample(
        sitk.ReadImage(str(path)), image, sitk.Transform(), sitk.sitkNearestNeighbor
    )
    mask = sitk.GetArrayFromImage(mask) > 0
    assert (mask != expected).mean() < 1e-4


def test_the_weights_of_a_bundle_are_those_of_the_run(run, bundle):
    weights = torch.load(bundle / "models" / "model.pt", weights_only=True)
    path = run.folder / "results" / "train_model" / "tiny" / "fold0_seed0" / "model.pt"
    model = torch.load(path, weights_only=True)["weights"]
    assert {f"network.{name}" for name in model} == set(weights)
    assert all(torch.equal(weights[f"network.{name}"], value) for name, value in model.items())


@pytest.mark.parametrize(
    ("experiment", "more", "phrase"),
    [
        ("unet", (), "has no experiment 'unet'; expected one of ['threshold', 'tiny']"),
        ("tiny", ("--fold", "3"), "there are ['fold0_seed0']"),
        ("threshold", (), "is the baseline threshold"),
    ],
)
def test_what_is_missing_is_said(run, tmp_path, experiment, more, phrase):
    with pytest.raises(InputError) as error:
        words = flags(run.folder / "results", experiment, *more)
        export_model.main([*words, "--out-bundle", str(tmp_path / "b")])
    assert phrase in str(error.value)
    assert not (tmp_path / "b").exists()


def test_a_model_of_other_code_or_another_network_is_refused(run, tmp_path):
    results = tmp_path / "results"
    shutil.copytree(run.folder / "results", results)
    out = results / "train_model" / "tiny" / "fold0_seed0"
    record = json.loads((out / "record.json").read_text())
    record["made_by"]["code_digest"] = "0" * 16
    (out / "record.json").write_text(json.dumps(record))
    words = [*flags(results, "tiny"), "--out-bundle", str(tmp_path / "b")]
    with pytest.raises(InputError, match="trained with different code"):
        export_model.main(words)
    model = torch.load(out / "model.pt", weights_only=True)
    model["weights"].popitem()
    torch.save(model, out / "model.pt")
    with pytest.raises(InputError, match="weights don't fit the network unet3d"):
        export_model.main([*words, "--other-code"])


def fresh_network(name: str):
    """Return a network with random weights in evaluation mode, and its inputs."""
    torch.manual_seed(0)
    num_inputs = count_inputs(getattr(NETWORKS.load(name), "INPUTS", "image"))
    return build_network({"name": name}, num_inputs, 1).eval(), num_inputs


def catalogue(names, tmp_path) -> pd.DataFrame:
    """Return how the export of each of these networks went."""
    rows = {}
    for name in names:
        network, num_inputs = fresh_network(name)
        path = tmp_path / f"{name}.onnx"
        rows[name] = export_onnx(network, path, (num_inputs, *CROP_VOX), 1)
        assert path.exists() == rows[name]["is_exported"]
    return pd.DataFrame.from_dict(rows, orient="index")


def largest_jump(name: str) -> float:
    """Return how much PyTorch's own logits change, plus 10 %, if the input changes by 2e-6."""
    network, num_inputs = fresh_network(name)
    generator = torch.Generator().manual_seed(0)
    image, moved = torch.randn(1, num_inputs, *CROP_VOX, generator=generator), []
    with torch.inference_mode():
        for _ in range(8):
            other = image + 2e-6 * torch.randn(image.shape, generator=generator)
            moved.append(float((network(other) - network(image)).abs().max()))
    return 1.1 * max(moved)


def check_exports(table):
    """Check that each network's ONNX export is equivalent, or known to fail."""
    for name, row in table.iterrows():
        if name in WITHOUT_ONNX:
            assert not row["is_exported"]
            assert WITHOUT_ONNX[name] in row["reason"]
        else:
            assert row["is_exported"], row["reason"]
            most = largest_jump(name) if name in JUMPS else MOST_DIFFERENCE
            assert row["max_difference_logit"] < most
            assert row["max_difference_probability"] < most
            assert row["speed_ratio"] > 0


@pytest.mark.slow
def test_networks_go_to_onnx_or_say_why_not(tmp_path):
    table = catalogue(["fcn", "pspnet"], tmp_path)
    check_exports(table)
    assert list(table["is_exported"]) == [True, False]


@pytest.mark.slow
def test_the_whole_catalogue_goes_to_onnx_or_says_why_not(tmp_path):
    names = [*SEGMENTING, *CLASSIFYING]
    table = catalogue(names, tmp_path)
    check_exports(table)
    # Classifiers can agree to the last digit.
    assert (table["max_difference_logit"] > 0).mean() > 0.5
