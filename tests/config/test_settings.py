"""A study's settings: what is refused, and with which message."""

import copy
import shlex
from pathlib import Path

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st
from image_folders import write
from PIL import Image
from pydantic import BaseModel
from texts import CHARACTERS

from quorum.config.experiment import ExperimentFile, experiment_paths
from quorum.config.training import TrainingConfig
from quorum.core.errors import InputError
from quorum.core.settings import Settings
from quorum.core.yaml_files import load_yaml, merge, parse_yaml
from quorum.data.samples.source import DATASETS
from quorum.jobs.call import study_paths
from quorum.jobs.results_folder import claim_results, refuse_other_results
from quorum.jobs.study import Study
from quorum.study_config import PathVariables, StudyConfig

PHANTOM = DATASETS.parse({"kind": "phantom"})


def parse(**content) -> StudyConfig:
    return StudyConfig.parse(content, origin="the configuration")


@pytest.fixture
def experiments(tmp_path, monkeypatch) -> Path:
    """The folder for experiments in a new working directory."""
    monkeypatch.chdir(tmp_path)
    folder = tmp_path / "config" / "experiments"
    folder.mkdir(parents=True)
    return folder


@pytest.mark.parametrize("name", study_paths())
def test_each_bundled_study_and_its_experiments_are_valid(name):
    config = StudyConfig.parse(load_yaml(study_paths()[name]), origin=name)
    names = config.experiment_names()
    assert [config.experiment(point).name for point in names] == names


def test_each_bundled_experiment_is_valid():
    config = parse(experiments=list(experiment_paths()))
    names = config.experiment_names()
    assert len(names) >= len(experiment_paths())
    assert [config.experiment(name).name for name in names] == names


@pytest.mark.parametrize(
    ("content", "phrases"),
    [
        ({"selct_nodules": {}}, ["'selct_nodules'", "'select_nodules', the closest"]),
        ({"select_nodules": {"num_patient": 3}}, ["at select_nodules", "'num_patients'"]),
        ({"train_model": {"optimizer": {"rate": 1}}}, ["at train_model.optimizer", "'rate'"]),
        ({"source": {"kind": "phantm"}}, ["'phantm' is unknown", "'phantom', the closest"]),
        ({"consensus": "majorty"}, ["'majorty' is unknown", "'majority', the closest"]),
        ({"consensus": "reader0"}, ["'reader0' is unknown"]),
        ({"train_model": {"target": "staple"}}, ["target", "consensus"]),
        ({"consensus": 0}, ["0 at consensus"]),
        ({"seeds": "[0..4]"}, ["'[0..4]' at seeds", "list"]),
        ({"seeds": [1, 1]}, ["at seeds", "only once"]),
        ({"experiments": ["unet3"]}, ["'unet3'", "'unet'"]),
        ({"experiments": ["zzzzz"]}, ["'zzzzz'", "a name such as"]),
        ({"run_folds": [5]}, ["[5]", "folds from 0 to 4"]),
        (
            {"experiments": ["ball"], "judge_fifth_reader": {"opens_test_set": True}},
            ["names unet as the network to be judged", "in your config: ball"],
        ),
        ({"select_nodules": {"min_annotations": 5}}, ["min_annotations is 5"]),
        (
            {"select_nodules": {"min_diameter_mm": 9, "max_diameter_mm": 8}},
            ["min_diameter_mm is 9", "max_diameter_mm is only 8"],
        ),
        ({"train_model": {"crop_vox": [48, 64, 64]}}, ["[48, 64, 64]", "[40, 80, 80]"]),
        ({"train_model": {"method": "auto"}}, ["'auto' at train_model.method"]),
        ({"select_nodules": 3}, ["3 at select_nodules", "inclusion criteria"]),
        ({"select_nodules": {"patients": ["0001"]}}, ["'0001' at select_nodules.patients"]),
        ({"select_nodules": {"seed": "null"}}, ["'null' at select_nodules.seed"]),
        ({"source": {"kind": "local"}}, ["source.root is empty"]),
        ({"source": {"kind": "local", "root": "/nowhere/at/all"}}, ["which doesn't exist"]),
        (
            {"papers": ["recipe2021"], "pathvars": {"results": "results/studies/recipe2021"}},
            ["both write to results"],
        ),
    ],
)
def test_a_wrong_value_is_named_with_what_was_expected(content, phrases):
    with pytest.raises(InputError) as refusal:
        Study.from_config(content)
    for phrase in phrases:
        assert phrase in str(refusal.value)
    assert "\n" not in str(refusal.value)


def test_a_missing_key_is_named_with_its_meaning():
    with pytest.raises(InputError, match=r"lacks the key 'name' .* the file's name"):
        ExperimentFile.parse({"changes": {}}, origin="a file")


def all_keys(settings: BaseModel, path=()):
    """Yield the path of every setting, nested ones too, such as `("train_model", "max_steps")`."""
    for name, value in settings:
        yield (*path, name)
        if isinstance(value, BaseModel):
            yield from all_keys(value, (*path, name))


@given(st.sampled_from(sorted(all_keys(StudyConfig()))), st.data())
def test_any_misspelled_key_is_refused(key, data):
    *block_names, name = key
    position = data.draw(st.integers(0, len(name) - 1))
    wrong_name = name[:position] + name[position + 1 :] + "q"  # one letter dropped, one added
    content = StudyConfig().to_dict()
    block = content
    for block_name in block_names:
        block = block[block_name]
    block[wrong_name] = copy.deepcopy(block[name])
    with pytest.raises(InputError) as refusal:
        parse(**content)
    assert repr(wrong_name) in str(refusal.value)


def test_an_experiment_changes_only_what_its_file_lists(experiments):
    (experiments / "small.yaml").write_text("optimizer: {learning_rate: 0.5}\n")
    config = parse(train_model={"optimizer": {"name": "sgd"}})
    optimizer = config.experiment("small").settings.optimizer
    assert (optimizer.name, optimizer.learning_rate) == ("sgd", 0.5)
    assert config.train_model.optimizer.learning_rate != 0.5


def test_an_experiment_inherits_network_settings_only_if_it_keeps_the_studys_network(experiments):
    (experiments / "other.yaml").write_text("network: {name: vnet}\n")
    (experiments / "same.yaml").write_text("network: {channels: [4, 8]}\n")
    config = parse(train_model={"network": {"strides": [1, 2]}})
    # Pydantic's model_fields_set has the fields that were given, not left at their defaults.
    assert config.experiment("other").settings.network.model_fields_set == {"name"}
    expected = config.train_model.network.replace(channels=(4, 8))
    assert config.experiment("same").settings.network == expected


def test_auto_is_kept_until_an_experiment_sets_the_value():
    written = {"batch_size": "auto", "intensity": {"noise_std": "auto"}}
    settings = TrainingConfig.parse(written, origin="a study")
    assert set(settings.auto) == {"batch_size", "intensity.noise_std"}
    changed = settings.with_changes({"batch_size": 3}, origin="an experiment")
    assert (changed.batch_size, changed.auto) == (3, ("intensity.noise_std",))


@pytest.mark.parametrize(
    ("content", "pattern"),
    [
        ("network: {name: strided_une}", r"'strided_une'.*'strided_unet'"),
        ("max_step: 3", r"small\.yaml has .* 'max_step'.*'max_steps'"),
    ],
)
def test_a_misspelling_in_an_experiment_is_named_with_the_nearest(experiments, content, pattern):
    (experiments / "small.yaml").write_text(content)
    with pytest.raises(InputError, match=pattern):
        Study.from_config({"experiments": ["small"]})


YAML = st.recursive(
    st.one_of(st.none(), st.integers(), st.text(CHARACTERS, max_size=3)),
    lambda inner: st.dictionaries(st.text(CHARACTERS, max_size=2), inner, max_size=3),
    max_leaves=8,
)
BLOCK = st.dictionaries(st.text(CHARACTERS, max_size=2), YAML, max_size=3)


@given(BLOCK, BLOCK)
def test_merging_the_same_changes_again_or_no_changes_has_no_effect(base, changes):
    merged = merge(base, changes)
    assert merge(merged, changes) == merged
    assert merge(base, {}) == base


@given(BLOCK, BLOCK)
def test_merging_does_not_modify_its_arguments(base, changes):
    before = copy.deepcopy((base, changes))
    merge(base, changes)
    assert (base, changes) == before


def test_the_root_may_start_with_an_environment_variable(tmp_path, monkeypatch):
    (tmp_path / "ct").mkdir()
    source = DATASETS.parse({"kind": "local", "root": "$MY_DATA/ct", "volumes": "$HOME/a.csv"})
    monkeypatch.setenv("MY_DATA", str(tmp_path))
    assert source.root_folder == tmp_path / "ct"
    assert source.volumes == "$HOME/a.csv"  # the setting itself stays as it was written
    monkeypatch.delenv("MY_DATA")
    with pytest.raises(InputError, match="MY_DATA, which is not set"):
        source.require_root()


def test_a_folders_defaults_replace_the_declared_ones_but_not_what_a_run_sets(tmp_path):
    for name in ("ill", "well"):
        write(tmp_path / name / "1.png", np.zeros((8, 8), np.uint8))
    overrides = {
        "source": {"kind": "folder", "root": str(tmp_path)},
        "train_model": {"max_steps": 7},
    }
    config = Study.from_config(overrides).config
    # For one subfolder of images per class, the default is the experiment "classes".
    assert config.experiments == ("classes",)
    assert config.train_model.max_steps == 7


def test_path_variables_are_filled_in():
    path = PathVariables(results="/tmp/other").resolve("<benchmarks>/{shard}.tsv")
    assert path == "/tmp/other/benchmarks/{shard}.tsv"


def test_path_variables_that_refer_to_each_other_are_refused():
    # By default, <logs> is a folder in <results>.
    with pytest.raises(InputError, match="in a circle"):
        PathVariables(results="<logs>").resolve("<benchmarks>")


@pytest.fixture
def results(tmp_path, monkeypatch) -> Path:
    """The results folder in a new working directory."""
    monkeypatch.chdir(tmp_path)
    Path(".snakemake").mkdir()
    return Path("results")


def test_results_of_another_source_are_refused(results):
    refuse_other_results(results, PHANTOM)  # accepted: the folder is new
    claim_results(results, PHANTOM)
    refuse_other_results(results, PHANTOM.replace(keep_dicom=True))  # accepted: the same images
    with pytest.raises(InputError, match="contains results of the source"):
        refuse_other_results(results, DATASETS.parse({"kind": "idc"}))


def test_a_later_run_may_add_a_pattern_for_patient_ids_but_not_drop_it(results):
    """Without the pattern, one patient's images could be in both training and test data."""
    for path in (Path("data/images/p1.png"), Path("data/masks/p1.png")):
        path.parent.mkdir(parents=True)
        Image.new("L", (8, 8)).save(path)
    without_pattern = DATASETS.parse({"kind": "folder", "root": "data"})
    with_pattern = without_pattern.replace(patient=r"[a-z]\d{1,3}")
    claim_results(results, without_pattern)
    refuse_other_results(results, with_pattern)  # accepted: the pattern is added
    claim_results(results, with_pattern)
    refuse_other_results(results, with_pattern)  # accepted: the pattern is kept
    with pytest.raises(InputError, match="counts each image as a patient"):
        refuse_other_results(results, without_pattern)
    with pytest.raises(InputError, match="counts each image as a patient") as refusal:
        refuse_other_results(Path("results_of_a_new_study"), without_pattern)
    _, _, pasted = shlex.split(refusal.value.fix.partition(", or remove")[0])
    assert parse_yaml(pasted.removeprefix("source=")) == {"patient": with_pattern.patient}


def test_a_truncated_source_json_is_refused_with_its_name(tmp_path):
    (tmp_path / "source.json").write_text('{"kind": "pha')
    with pytest.raises(InputError, match=r"source\.json"):
        refuse_other_results(tmp_path, PHANTOM)


@pytest.mark.parametrize("is_absolute", [True, False])
def test_shareable_settings_reveal_no_local_folders(tmp_path, monkeypatch, is_absolute):
    root = tmp_path / "jane" / "patients"
    root.mkdir(parents=True)
    monkeypatch.chdir(tmp_path)
    root = root if is_absolute else root.relative_to(tmp_path)
    content = {
        "source": {"kind": "local", "root": str(root)},
        "label_malignancy": {"diagnosis": "~/secret/diagnosis.xls"},
        "read_annotations": {"xml": "$MY_DATA/xml"},
    }
    shareable = Study.from_config(content).shareable_config()
    assert shareable["source"]["root"] == "patients"
    assert shareable["read_annotations"]["xml"] == "$MY_DATA/xml"
    assert not [word for word in ("jane", "secret", "pathvars") if word in str(shareable)]


def test_values_from_the_command_line_get_their_types():
    """Snakemake passes `--config block={key: 8}` as text."""
    config = parse(
        select_nodules={"num_patients": "8", "patients": ["LIDC-IDRI-0001"]},
        run_folds=["0", "1"],
        source={"kind": "phantom", "root": "null", "keep_dicom": "true"},
        train_model={"network": {"channels": ["4", "8"]}, "max_gradient_norm": "null"},
    )
    assert config.select_nodules.num_patients == 8
    assert config.select_nodules.patients == ("LIDC-IDRI-0001",)
    assert config.run_folds == (0, 1)
    assert config.source.root is None
    assert config.source.keep_dicom is True
    assert config.train_model.network.channels == (4, 8)
    assert config.train_model.max_gradient_norm is None


@pytest.mark.parametrize("name", ["config", "nodules", "lidc"])
def test_settings_survive_a_round_trip_through_a_dict(name):
    config = StudyConfig.read(study_paths()[name])
    assert parse(**config.to_dict()).to_dict() == config.to_dict()


def test_a_sweep_over_model_files_names_each_by_the_experiment_that_trained_it():
    # forty.yaml sweeps start_from.weights: .../pretrained_segmentation/<run>/model.pt, and null.
    names = parse(experiments=["forty"]).experiment_names()
    assert names == ["forty~weights=pretrained_segmentation", "forty~weights=none"]


@pytest.fixture
def study_with_sweep(experiments) -> StudyConfig:
    """A study of "plain", which changes nothing, and "rates", a sweep over a grid of 2 x 2."""
    grid = "sweep: {optimizer.learning_rate: [0.001, 0.00001], losses.dice: [1, 0.5]}\n"
    (experiments / "rates.yaml").write_text(f"{grid}seeds: [3, 4]\nbatch_size: 2\n")
    (experiments / "plain.yaml").write_text("")
    return parse(experiments=["plain", "rates"])


def test_a_sweep_expands_to_one_experiment_per_combination(study_with_sweep):
    assert study_with_sweep.experiment_names() == [
        "plain",
        "rates~dice=1~learning_rate=0.001",
        "rates~dice=0.5~learning_rate=0.001",
        "rates~dice=1~learning_rate=1e-05",
        "rates~dice=0.5~learning_rate=1e-05",
    ]


def test_an_experiment_of_a_sweep_has_its_own_values_and_the_files_other_settings(study_with_sweep):
    settings = study_with_sweep.experiment("rates~dice=0.5~learning_rate=1e-05").settings
    assert (settings.optimizer.learning_rate, settings.losses["dice"].weight) == (1e-5, 0.5)
    assert settings.batch_size == 2
    changes = study_with_sweep.experiment("rates~dice=1~learning_rate=0.001").changes
    assert changes["losses"] == {"dice": 1}


def test_the_seeds_in_a_sweeps_file_apply_only_to_its_experiments(study_with_sweep):
    assert study_with_sweep.seeds_of("rates~dice=0.5~learning_rate=1e-05") == (3, 4)
    assert study_with_sweep.seeds_of("plain") == study_with_sweep.seeds


def test_a_study_may_list_the_experiments_of_a_sweep_by_their_names(study_with_sweep):
    names = study_with_sweep.experiment_names()
    assert parse(experiments=names).experiment_names() == names


def test_a_sweep_over_a_whole_block_is_refused_since_it_gives_no_valid_name(experiments):
    config = parse(experiments=["some"])
    (experiments / "some.yaml").write_text("sweep: [{network: {name: vnet}}, {batch_size: 2}]")
    with pytest.raises(InputError, match="which is not a valid name"):
        config.experiment_names()


def test_a_sweep_given_as_a_list_has_one_experiment_per_entry(experiments):
    config = parse(experiments=["some"])
    (experiments / "some.yaml").write_text("sweep: [{batch_size: 2}, {network.name: dynunet}]")
    assert config.experiment_names() == ["some~batch_size=2", "some~name=dynunet"]
    assert config.experiment("some~name=dynunet").settings.network.name == "dynunet"


@pytest.mark.parametrize(
    ("content", "name", "phrase"),
    [
        ("sweep: {batch_size: 2}", "bad", "correctly: {'batch_size': 2}"),
        ("sweep: []", "bad", "correctly: []"),
        ("sweep: {batch_size: [2, 2]}", "bad", "'bad~batch_size=2' twice"),
        ("sweep: {batch_sise: [2]}", "bad", "'batch_size', the closest"),
        ("sweep: {batch_size: [2]}", "bad~batch_size=3", "'bad~batch_size=2', the closest"),
        ("seeds: 3", "bad", "seeds"),
        ("- a list", "bad", "isn't a block of settings"),
        ("", "bed~batch_size=3", "'bad', the closest"),
    ],
)
def test_an_invalid_experiment_file_or_name_is_refused(experiments, content, name, phrase):
    (experiments / "bad.yaml").write_text(content)
    with pytest.raises(InputError) as refusal:
        Study.from_config({"experiments": [name]})
    assert phrase in str(refusal.value)


@pytest.mark.parametrize("changes", [{"network": {"dropuot": 0.1}}, {"max_step": 3}])
def test_the_error_for_a_misspelled_setting_names_its_file_once_and_the_reference_page(changes):
    with pytest.raises(InputError) as caught:
        StudyConfig().train_model.with_changes(changes, origin="mine.yaml")
    assert str(caught.value).count("mine.yaml") == 1
    assert "docs/reference/settings.md" in caught.value.fix


@pytest.mark.parametrize("block", [{"widht": 8}, {"width": "wide"}])
def test_a_wrong_setting_of_an_extension_points_to_its_class(block):
    class OwnConfig(Settings):
        """Settings that Quorum's reference doesn't list."""

        width: int = 8

    with pytest.raises(InputError, match="OwnConfig lists every key"):
        OwnConfig.parse(block, origin="mine.yaml")
