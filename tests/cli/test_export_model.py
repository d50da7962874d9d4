"""A bundle holds a run's model, runs by itself, and predicts the same as the run."""

import dataclasses
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
import SimpleITK as sitk
import torch
from failing_disk import assert_survives_failing_writes
from model_factory import Cohort, make_cohort
from needs import ROOT

from quorum.cli.export_model import export_model
from quorum.core.arrays import paste
from quorum.core.errors import InputError
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.inference.point_postprocessing import probability_to_mask
from quorum.learning.tasks.segmentation.calibration import NoduleCalibration
from quorum.learning.training.batches import fixed_spec
from quorum.learning.training.crops import crop_batch
from quorum.learning.training.model_files import TrainedModel, load_model
from quorum.learning.training.records import load_record
from quorum.learning.training.store import load_store
from quorum.results.prediction.describing import describe_runs
from quorum.results.prediction.graphs.point_segmenter import PointGraph

pytestmark = pytest.mark.integration

TINY_RUN = "train_model/tiny/fold0_seed0"


@pytest.fixture(scope="module")
def cohort(tmp_path_factory) -> Cohort:
    return make_cohort(tmp_path_factory.mktemp("export"))


@pytest.fixture(scope="module")
def results(cohort) -> Path:
    """A results folder with a tiny network that averages over flips, and a baseline."""
    folder = cohort.folder / "results"
    cohort.train(cohort.write_experiment("tiny"), folder / TINY_RUN)
    trained = load_model(folder / TINY_RUN / "model.pt")
    calibration = trained.calibration_as(NoduleCalibration)
    flipped = calibration.plain.replace(is_flipped=True, threshold=0.75, validation_dice=1)
    with_flips = dataclasses.replace(
        trained, calibration=calibration.replace(flipped=flipped, temperature=1.5)
    )
    with_flips.save(folder / TINY_RUN / "model.pt")
    baseline = cohort.write_experiment("threshold", method="threshold")
    cohort.train(baseline, folder / "train_model/threshold/fold0_seed0")
    return folder


@pytest.fixture(scope="module")
def model(results) -> TrainedModel:
    return load_model(results / TINY_RUN / "model.pt")


@pytest.fixture(scope="module")
def bundle(results) -> Path:
    """The tiny network's bundle."""
    path = results.parent / "bundle"
    export_model(results=results, experiment="tiny", out_bundle=path)
    return path


def read_json(path: Path):
    return json.loads(path.read_text(encoding="utf-8"))


def run_bundle(bundle: Path, image: Path, point_lps_mm, out: Path) -> Path:
    """Run a bundle as its README says, and return its mask's file."""
    command = [sys.executable, "-m", "monai.bundle", "run"]
    command += ["--config_file", "configs/inference.json", "--image", image]
    command += ["--point_lps_mm", json.dumps(list(point_lps_mm)), "--output_dir", out]
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    result = subprocess.run(command, cwd=bundle, env=environment, capture_output=True, text=True)
    if result.returncode:
        raise RuntimeError(result.stderr.splitlines()[-1])
    return next(out.glob("*.nii.gz"))


def segment_first_cube(model: TrainedModel, cubes: SampleSet, click_vox):
    """Return the mask (z, y, x) that Quorum predicts for the first cube.

    The network sees a crop that is centred on `click_vox` (z, y, x).
    """
    calibration = model.calibration_as(NoduleCalibration)
    operating_point = calibration.operating_point()
    start = np.round(click_vox - (np.array(model.settings.crop_vox) - 1) / 2).astype(int)
    settings = model.settings
    spec = fixed_spec([0], [start.tolist()])
    inputs = crop_batch(load_store(cubes, [0]), spec, settings.crop_vox, settings).inputs
    graph = PointGraph(model, describe_runs([model.run]))
    hu = np.interp(inputs, (-1, 1), settings.intensity_window)
    probabilities = graph(torch.tensor(hu, dtype=torch.float32)).detach()[:, 0]
    mask = probability_to_mask(
        probabilities[0].numpy(),
        inputs[0, 0].numpy(),
        choice=operating_point.postprocess,
        threshold=operating_point.threshold,
        point=click_vox - start,
    )
    return paste(mask, start, cubes.shape_vox)


def test_a_bundle_holds_its_files_and_no_code_of_other_networks(bundle):
    names = {path.relative_to(bundle).as_posix() for path in bundle.rglob("*")}
    assert names >= {
        "configs/inference.json",
        "configs/metadata.json",
        "models/model.pt",
        "models/segmentation.onnx",
        "docs/README.md",
        "scripts/quorum/learning/networks/strided_unet.py",
        "LICENSE",
    }
    assert not any("segresnet" in name for name in names)


def test_a_bundle_says_that_it_was_trained_on_phantoms(bundle):
    assert "PHANTOM" in read_json(bundle / "configs/metadata.json")["name"]
    assert "PHANTOM" in (bundle / "docs/README.md").read_text(encoding="utf-8")


def test_a_bundle_contains_no_local_paths(bundle):
    for path in filter(Path.is_file, bundle.rglob("*")):
        for folder in (ROOT, sys.prefix, bundle.parent):
            assert str(folder).encode() not in path.read_bytes(), path


def test_the_weights_of_a_bundle_are_those_of_the_run(model, bundle):
    weights = torch.load(bundle / "models/model.pt", weights_only=True)
    expected = {f"network.{name}": weight for name, weight in model.weights.items()}
    torch.testing.assert_close(dict(weights), expected, rtol=0, atol=0)


@pytest.mark.slow
def test_a_bundle_runs_by_itself_and_segments_as_the_model_does(cohort, model, bundle, tmp_path):
    """The cube is on the bundle's own grid; stored from right to left, its mask is the same."""
    cubes = open_shards(cohort.shards)
    click_vox = np.array([9.5, 19.5, 19.5])
    expected = segment_first_cube(model, cubes, click_vox)
    # An empty or full mask would make the comparison trivial.
    assert 0 < expected.sum() < expected.size / 2

    image = sitk.GetImageFromArray(cubes.image(0)[0])
    image.SetOrigin(cubes.origin_lps_mm[0])
    click_lps_mm = cubes.origin_lps_mm[0] + click_vox[::-1]  # voxels of 1 mm; zyx to xyz
    flipped = sitk.Flip(image, (True, True, False))
    sitk.WriteImage(flipped, tmp_path / "patient.nii.gz")
    # A bundle that was trained on phantoms accepts only images that are labelled as phantoms.
    with pytest.raises(RuntimeError, match=r"^error: the weights were trained on simulated images"):
        run_bundle(bundle, tmp_path / "patient.nii.gz", click_lps_mm, tmp_path / "out")

    flipped.SetMetaData("ITK_FileNotes", "PHANTOM image")
    sitk.WriteImage(flipped, tmp_path / "scan.nii.gz")
    path = run_bundle(bundle, tmp_path / "scan.nii.gz", click_lps_mm, tmp_path / "out")
    on_cube = sitk.Resample(sitk.ReadImage(path), image, sitk.Transform(), sitk.sitkNearestNeighbor)
    mask = sitk.GetArrayFromImage(on_cube) > 0
    assert (mask != expected).mean() < 1e-4


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"experiment": "unet"}, "has no experiment 'unet'; expected one of ['threshold', 'tiny']"),
        ({"experiment": "tiny", "fold": 3}, "there are ['fold0_seed0']"),
        ({"experiment": "threshold"}, "is a baseline"),
    ],
)
def test_an_unknown_run_or_a_baseline_is_refused(results, tmp_path, arguments, message):
    with pytest.raises(InputError) as error:
        export_model(results=results, out_bundle=tmp_path / "bundle", **arguments)
    assert message in str(error.value)
    assert not (tmp_path / "bundle").exists()


def test_a_model_of_other_code_or_another_network_is_refused(results, model, tmp_path):
    changed = shutil.copytree(results, tmp_path / "results")
    arguments = {"results": changed, "experiment": "tiny", "out_bundle": tmp_path / "bundle"}

    record_path = changed / TINY_RUN / "record.json"
    load_record(record_path).replace(made_by={"code_digest": "0" * 16}).save(record_path)
    with pytest.raises(InputError, match="trained with different code"):
        export_model(**arguments)

    fewer_weights = dict(model.weights)
    fewer_weights.popitem()
    dataclasses.replace(model, weights=fewer_weights).save(changed / TINY_RUN / "model.pt")
    # `other_code` accepts the record that was changed above, so that the weights are checked.
    with pytest.raises(InputError, match="weights don't fit the network strided_unet"):
        export_model(**arguments, other_code=True)


def test_after_failing_writes_a_repeated_command_gives_the_usual_result(results, tmp_path):
    out = tmp_path / "out"
    assert_survives_failing_writes(
        lambda: export_model(results=results, experiment="tiny", out_bundle=out), out
    )
