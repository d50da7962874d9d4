"""A user's own network and loss: how they train, when they train again, and who may import them."""

import json
import shlex
import shutil
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest
import torch
import yaml
from loss_values import total_loss
from model_factory import (
    history_of,
    make_photographs,
    tiny_run_spec,
    tiny_settings,
)
from tensorboard.backend.event_processing.event_accumulator import EventAccumulator

from quorum.config.experiment import Experiment
from quorum.config.training import TrainingConfig
from quorum.core.errors import InputError
from quorum.core.user_code import (
    CHANGED_CODE_VARIABLE,
    CLASSES_VARIABLE,
    allow_classes,
    import_class,
    read_user_code,
)
from quorum.jobs.earlier_study import EarlierStudy
from quorum.jobs.inputs.runs import RunInputs
from quorum.jobs.study import Study
from quorum.learning.training.model_files import load_model, pretrained_path
from quorum.learning.training.monitoring import extension_states
from quorum.learning.training.records import load_record
from quorum.results.prediction.explanations.heat_maps import PooledLogit, grad_cam
from quorum.study_config import StudyConfig
from scripts.train.plan_experiment import plan_experiment

MY_NET = """
import torch
from torch import nn
from my_parts.layers import convolution

open("imported", "w").close()

class MyNet(nn.Sequential):
    def __init__(self, spatial_dims, in_channels, out_channels, stride=1, bias=True, files=()):
        torch.ones(1).item()  # fails on the device `meta`
        super().__init__(convolution(spatial_dims)(in_channels, out_channels, 1, stride, bias=bias))

def function():
    open("called", "w").close()
"""
FILES = {
    "my_net.py": MY_NET,
    "my_parts/layers.py": "from .choice import convolution",
    "my_parts/choice.py": "from torch import nn\nconvolution = {2: nn.Conv2d, 3: nn.Conv3d}.get",
    "my_parts/unused.py": "",
}
NETWORK = {"class_path": "my_net.MyNet"}
BCE = {"class_path": "torch.nn.BCEWithLogitsLoss", "inputs": "logits"}
WITH_FILE = NETWORK | {"init_args": {"files": [{"encoder": "encoder.pt"}, "", "x" * 300]}}
LOSSES = {"mine": {"class_path": "my_loss.MyLoss", "inputs": "logits"}}
UNET = SimpleNamespace(experiment="unet")
OUT = Path("results/train_model/tiny/fold0_seed0")


@pytest.fixture(autouse=True)
def working_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv(CLASSES_VARIABLE, "")
    monkeypatch.setenv(CHANGED_CODE_VARIABLE, "")
    monkeypatch.setattr(sys, "meta_path", list(sys.meta_path))
    for name, text in FILES.items():
        write(name, text)
    yield
    forget_modules()


@pytest.fixture
def job(tmp_path):
    """Run train_model with a class that is given a file, and return the record."""
    cohort = make_photographs(tmp_path)
    experiment = cohort.write_experiment(
        network=WITH_FILE, losses=LOSSES, crop_vox=[1, 32, 32], max_shift_vox=[0, 4, 4], max_steps=1
    )
    write("encoder.pt", "first")
    write("my_loss.py", "from torch.nn import BCEWithLogitsLoss as MyLoss")
    allow_classes(["my_net.MyNet", "my_loss.MyLoss"])

    def run(**arguments):
        cohort.train(experiment, OUT, saved_models=Path("results/saved_models"), **arguments)
        return load_record(OUT / "record.json")

    return run


def start_workflow() -> RunInputs:
    return RunInputs(Study.from_config({"train_model": {"network": WITH_FILE, "losses": LOSSES}}))


def forget_modules():
    for name in [name for name in sys.modules if name.startswith("my_")]:
        del sys.modules[name]


def write(name: str, content: str | dict):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_text(content if isinstance(content, str) else yaml.safe_dump(content))


def edit(name: str, line: str = "WIDTH = 2"):
    """Add a line to a file, and let Quorum see it as a new process would."""
    write(name, f"{Path(name).read_text()}\n{line}")
    read_user_code.cache_clear()


def plan(settings: TrainingConfig) -> Experiment:
    """Plan for volumes with two structures."""
    sizes = {name: [41, 70, 70] for name in ("median_vox", "large_vox", "largest_vox")}
    facts = {"num_cases": 9, "spacing_mm": [1, 1, 1], "window": [0, 1], "num_structures": 2}
    write("data.yaml", sizes | facts)
    allow_classes(settings.class_paths())
    experiment = Experiment(name="mine", consensus="majority", settings=settings)
    plan_experiment(experiment=experiment, fingerprint=Path("data.yaml"), out_experiment=Path("p"))
    return Experiment.read("p")


@pytest.mark.parametrize("activation", ["sigmoid", "softmax"])
def test_classes_train_are_recorded_and_load_only_once_they_are_named(activation, tmp_path):
    cohort = make_photographs(tmp_path)
    experiment = cohort.write_experiment(
        network=NETWORK,
        losses={"mine": BCE, "dice": 0.5},
        activation=activation,
        crop_vox=[1, 32, 32],
        max_shift_vox=[0, 4, 4],
    )
    with pytest.raises(InputError, match=CLASSES_VARIABLE):
        cohort.train(experiment, tmp_path)
    assert not Path("imported").exists()
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(CLASSES_VARIABLE, "my_net.MyNet,torch.nn.BCEWithLogitsLoss")
        path = cohort.train(experiment, tmp_path, out_tensorboard=tmp_path / "board")

    history = history_of(tmp_path)
    assert list(history["loss_mine"] + history["loss_dice"]) == pytest.approx(list(history["loss"]))
    board = EventAccumulator("board").Reload()
    assert {"loss_mine", "loss_dice"} < set(board.Tags()["scalars"])
    (picture,) = board.Images("augmented_batch")
    # Two crops, each with three channels and the target.
    assert (picture.width, picture.height) == (2 * 32, 4 * 32)

    forget_modules()
    code = load_record("record.json").user_code
    assert list(code) == ["my_net", "my_parts.choice", "my_parts.layers"]
    assert code["my_net"] == MY_NET
    with pytest.raises(InputError, match=r"--class-path my_net\.MyNet"):
        load_model(path).load_network()
    assert "my_net" not in sys.modules
    allow_classes(["my_net.MyNet"])
    assert load_model(path).load_network()(torch.ones(1, 3, 1, 8, 8)).shape == (1, 2, 1, 8, 8)


def test_the_planner_plans_for_a_class_whose_arguments_came_as_text():
    network = NETWORK | {"init_args": {"stride": "1", "bias": "false"}}
    experiment = plan(TrainingConfig(budget=1, network=network))
    assert experiment.plan.num_weights == 2
    assert all(side % 16 == 0 for side in experiment.settings.crop_vox)


@pytest.mark.parametrize(
    ("network", "message"),
    [
        ({"init_args": {"stride": 2}}, r"returns \(2, 2, 8, 16, 16\) .* \(2, 1, 16, 32, 32\)"),
        ({"init_args": {"in_channels": 3}}, r"can't take .* \(2, 1, 16, 32, 32\)"),
        ({"init_args": {"strid": 2}}, "'strid'.*stride"),
        ({"class_path": "my_net.function"}, "isn't a subclass"),
        ({"class_path": "my_net.Missing"}, "can't be imported"),
    ],
)
def test_an_unsuitable_network_fails_in_the_plan(network, message):
    with pytest.raises(InputError, match=message):
        plan(tiny_settings(network=NETWORK | network))
    assert not Path("called").exists()


@pytest.mark.parametrize(("reduction", "share"), [("none", 1), ("mean", 0.25)])
def test_ignored_voxels_add_no_loss_and_get_no_gradient(reduction, share):
    allow_classes([BCE["class_path"]])
    logits = torch.randn(2, 1, 4, 4, 4, requires_grad=True)
    target = torch.rand_like(logits)
    counted = torch.zeros_like(logits)
    counted[..., 0] = 1
    terms = {"mine": BCE | {"init_args": {"reduction": reduction}}}
    loss = total_loss(terms, logits, target, counted)
    expected = torch.nn.BCEWithLogitsLoss()(logits[..., 0], target[..., 0])
    torch.testing.assert_close(loss, share * expected)
    loss.backward()
    assert torch.equal(logits.grad != 0, counted > 0)


def test_a_network_that_works_in_place_gets_the_grad_cam_of_one_that_does_not():
    from monai.visualize import GradCAM

    nn = torch.nn
    network = nn.Sequential(nn.Conv3d(1, 8, 2, 2), nn.ReLU(True), nn.ConvTranspose3d(8, 1, 2, 2))
    inputs = 10 * torch.randn(1, 1, 8, 8, 8)
    mask = (inputs[0, 0] > 0).numpy()
    heat_map = grad_cam(network, inputs, mask)
    network[1].inplace = False
    monai = GradCAM(PooledLogit(network, mask), "network.0", postprocessing=lambda values: values)
    assert heat_map.any()
    assert heat_map == pytest.approx(monai(inputs, class_idx=0)[0, 0].numpy(force=True), abs=1e-7)


def test_losses_replace_the_defaults_and_the_studys_and_can_be_swept():
    sweep = {"losses.focal.gamma": [0]}
    write("config/experiments/mine.yaml", {"losses": {"focal": 0.5}, "sweep": sweep})
    study = StudyConfig(train_model={"losses": {"tversky": 1}})
    assert list(study.experiment("unet").settings.losses) == ["tversky"]
    swept = study.experiment("mine~gamma=0").settings.losses
    maps = (*torch.rand(2, 1, 1, 4, 4, 4), torch.ones(1, 1, 4, 4, 4))
    torch.testing.assert_close(total_loss(swept, *maps), total_loss({"cross_entropy": 0.5}, *maps))
    assert load_model(pretrained_path("segmentation")).settings.losses == TrainingConfig().losses


@pytest.mark.parametrize("name", FILES)
def test_an_edit_changes_the_digest_of_only_the_experiments_that_import_it(name):
    settings = tiny_settings(network=NETWORK)
    before = settings.user_code().digest
    edit(name)
    assert (settings.user_code().digest == before) == ("unused" in name)
    assert tiny_settings(losses={"mine": BCE}).user_code().digest == ""
    assert not Path("imported").exists()


def test_a_file_that_init_args_names_counts_by_its_content(job):
    first, param = job(), start_workflow().plugins_code(UNET)
    write("encoder.pt", "second")
    assert start_workflow().plugins_code(UNET) != param
    assert job(keep_models=True).key.differences(first.key) == ["named_files"]
    write("encoder.pt", "first")
    assert job() == first


def test_a_model_runs_in_a_changed_network_only_on_request(job, caplog):
    job()
    path = shutil.copy(OUT / "model.pt", "alone.pt")
    edit("my_net.py", "# A comment")
    edit("my_loss.py")
    load_model(path).load_network()

    edit("my_parts/choice.py")
    with pytest.raises(InputError, match=r"my_parts\.choice .*record\.json.*--allow-changed-code"):
        load_model(path).load_network()
    allow_classes([], allow_changed_code=True)
    load_model(path).load_network()
    assert "my_parts.choice changed" in caplog.text


def test_a_model_needs_permission_if_a_file_of_its_network_has_changed(job, caplog):
    job()
    load_model(OUT / "model.pt").load_network()
    assert "init_args" not in caplog.text
    edit("encoder.pt")
    with pytest.raises(InputError, match=r"init_args names.*--allow-changed-code"):
        load_model(OUT / "model.pt").load_network()
    allow_classes([], allow_changed_code=True)
    load_model(OUT / "model.pt").load_network()
    assert "a file that init_args names" in caplog.text


@pytest.mark.parametrize("name", ["my_parts/choice.py", "my_loss.py", "encoder.pt"])
def test_an_edit_during_a_workflow_stops_its_later_trainings(name, job, monkeypatch):
    runs = start_workflow()
    flag = runs.code_flag(UNET)
    digests = json.loads(shlex.split(flag)[1])
    job(expected_digests=digests)
    edit(name)
    assert runs.code_flag(UNET) == flag
    with pytest.raises(InputError, match="changed while the workflow was running"):
        job(seed=1, expected_digests=digests)
    # A cluster's job reads the Snakefile again.
    monkeypatch.setattr("quorum.core.saved_listings.IN_JOB.is_set", lambda: True)
    assert start_workflow().code_flag(UNET) == flag


@pytest.mark.parametrize(("name", "reason"), [("my_loss.py", "code"), ("encoder.pt", "init_args")])
def test_runs_from_before_and_after_an_edit_form_no_ensemble(name, reason, job):
    first = job()
    edit(name)
    assert reason in job(seed=1).describe_mismatch(first)


def test_other_files_of_the_working_directory_stay_out_of_reach():
    write("my_download.py", "")
    write("torch.py", "")
    allow_classes(NETWORK.values())
    import_class("my_net.MyNet")
    with pytest.raises(ModuleNotFoundError):
        __import__("my_download")
    assert "torch" not in tiny_settings(network=NETWORK).user_code().sources


@pytest.mark.parametrize("module", ["my_installed", "my_lab.net", "my_wrapper"])
def test_an_installed_module_imports_nothing_from_the_working_directory(module, monkeypatch):
    optional_import = "try:\n import my_download\nexcept ImportError:\n pass\nNet = 1"
    write("installed/my_installed.py", optional_import)
    write("installed/my_lab/net.py", optional_import)
    write("my_wrapper.py", "from my_installed import Net")
    for name in ("my_download.py", "my_lab.py"):
        write(name, "open('ran', 'w').close()")
    monkeypatch.syspath_prepend(Path("installed").resolve())
    allow_classes([f"{module}.Net"])
    assert import_class(f"{module}.Net") == 1
    assert not Path("ran").exists()


def test_only_the_experiments_that_the_user_asks_for_name_classes():
    start = {"start_from": {"weights": "experiment:other"}}
    write("config/experiments/unet.yaml", {"network": NETWORK} | start)
    write("config/experiments/other.yaml", {"network": NETWORK})
    write("config/experiments/tuned.yaml", start)
    default = Study.from_config({})
    assert default.named_classes() == set()
    target = "results/train_model/other/fold0_seed0/model.pt"
    assert default.named_classes([target]) == {"my_net.MyNet"}
    assert Study.from_config({"experiments": ["tuned"]}).named_classes() == {"my_net.MyNet"}


def test_a_study_to_start_from_names_no_class(monkeypatch):
    earlier = EarlierStudy(Path("earlier"), {Path("run"): tiny_run_spec(network=NETWORK)})
    monkeypatch.setattr(EarlierStudy, "read", lambda *_: earlier)
    study = Study.from_config({"train_model": {"start_from": {"study": "earlier"}}})
    assert study.experiment("unet").settings.class_paths() == ["my_net.MyNet"]
    assert study.named_classes() == set()


def test_a_new_file_is_an_uncommitted_change_of_an_extension(monkeypatch):
    monkeypatch.setenv("QUORUM_EXTENSIONS", "my_parts")
    git = ["git", "-c", "user.name=A", "-c", "user.email=a@example.org"]
    for command in ("init -q", "add my_parts", "commit -qm start"):
        subprocess.run([*git, *command.split()], check=True)
    subprocess.run([*git, "config", "core.fsmonitor", "touch ran"], check=True)
    write("my_parts/__pycache__/layers.pyc", "")
    assert not extension_states()["my_parts"].is_changed
    write("my_parts/new.py", "")
    assert extension_states()["my_parts"].is_changed
    assert not Path("ran").exists()
