"""The examples in docstrings run, and print what they show."""

import doctest
import pkgutil

import numpy as np
import pytest
from labelled_folders import save
from model_factory import tiny_run_spec
from split_study import write_folds, write_nodules

import quorum
from quorum.images.legend import Channel, Legend, Structure
from quorum.learning.tasks.segmentation.calibration import WholeImageCalibration
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.task import create_task
from quorum.results.export.ensembles import export_ensemble
from quorum.results.prediction.ensembles import load_ensembles

WITH_EXAMPLES = [
    # A new public name needs an example too. Only that of read_scan needs a real CT.
    *(f"quorum:{name}" for name in quorum.__all__ if name != "read_scan"),
    "quorum.inference.predictor:Predictor.predict",
    "quorum.core.settings:Settings",
    "quorum.folders.files.channel_order:in_declared_order",
    "quorum.images.geometry:Geometry",
]


@pytest.fixture(scope="module")
def users_folder(tmp_path_factory):
    """A folder with the files that the examples name. Its models have random weights."""
    folder = tmp_path_factory.mktemp("examples")
    mask = np.zeros((10, 32, 32), np.uint8)
    mask[2:8, 10:20, 10:20] = 1
    for shift, name in enumerate(["my_readers/ann", "my_predictions", "my_readers/bob"]):
        for patient in ("p1", "p2"):
            save(folder / name / f"{patient}.nii.gz", np.roll(mask, shift))
    save(folder / "patient7.nii.gz", np.random.default_rng(0).normal(0, 100, mask.shape))

    results = folder / "results"
    results.mkdir()
    write_folds(results, write_nodules(results, shape=(20, 32, 32)))
    structures = (Structure("cavity", (1,), 1), Structure("myocardium", (2,), 2))
    heart = tiny_run_spec(target="consensus", activation="softmax").replace(
        structures=[structure.name for structure in structures],
        data_kind="scan",
        spacing_zyx_mm=(2, 1, 1),
        legend=Legend((Channel("CT", "HU"),), structures, has_spacing=True),
    )
    weights = create_task(heart).build_network(seed=0).state_dict()
    path = results / "train_model/unet/fold0_seed0/model.pt"
    TrainedModel(heart, weights, WholeImageCalibration(thresholds=None)).save(path)
    (ensemble,) = load_ensembles([path])
    export_ensemble(ensemble, folder).rename(folder / "heart.onnx")
    return folder


@pytest.mark.parametrize("name", WITH_EXAMPLES)
def test_an_example_prints_what_it_shows(name, users_folder, monkeypatch):
    monkeypatch.chdir(users_folder)
    run_examples(pkgutil.resolve_name(name))


@pytest.mark.slow
def test_the_example_of_read_scan_finds_a_real_nodule(real_data, tmp_path, monkeypatch):
    (tmp_path / "my_scan").symlink_to(real_data / "lidc-dicom" / "LIDC-IDRI-0001")
    monkeypatch.chdir(tmp_path)
    run_examples(quorum.read_scan)


def run_examples(documented):
    """Run an object's examples as after `import quorum`, and fail if it has none."""
    runner = doctest.DocTestRunner(verbose=False, optionflags=doctest.ELLIPSIS)
    names = {"quorum": quorum, documented.__name__: documented}
    for examples in doctest.DocTestFinder().find(documented, globs=names):
        runner.run(examples)
    assert runner.tries > 0
    assert runner.failures == 0
