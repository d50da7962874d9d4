"""Ready-made studies: the commands in their files, and locations for results."""

import os
import re
import shlex

import pytest
from needs import quick_only
from workflow_copy import (
    FEW_STEPS,
    ROOT,
    change,
    failed_logs,
    planned_jobs,
    snakemake,
)

from quorum.config.experiment import experiment_paths
from quorum.core.tables import read_table
from quorum.core.yaml_files import load_yaml
from quorum.jobs.launch import study_paths
from quorum.samples.shards import open_shards

COMMANDS = [
    (name, command)
    for name, path in study_paths().items()
    for command in re.findall(r'^#   make run ARGS="?(.*?)"?$', path.read_text(), re.M)
]


def study_file(project, name):
    """Return a study's configuration in a copy of the project."""
    return project / study_paths()[name].relative_to(ROOT)


def experiment_file(project, name):
    return project / experiment_paths()[name].relative_to(ROOT)


@pytest.fixture
def real_files(tmp_path) -> str:
    """A folder with all files, empty, that studies of real images name."""
    for name in (
        "lidc-vois/volumes.csv",
        "lidc-xml/tcia-lidc-xml.tar.xz",
        "lidc-xml/tcia-diagnosis-data-2012-04-20.xls",
    ):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).touch()
    for path in study_paths().values():
        root = str(load_yaml(path).get("source", {}).get("root"))
        if root.startswith("$QUORUM_REAL_DATA/"):
            (tmp_path / root.partition("/")[2]).mkdir(exist_ok=True)
    return str(tmp_path)


@pytest.mark.parametrize(("name", "command"), quick_only(COMMANDS, *COMMANDS[::15]))
def test_the_command_at_the_head_of_a_configuration_runs_after_the_default(
    project, real_files, name, command
):
    (project / "results").mkdir()
    (project / "results/source.json").write_text(
        '{"kind": "phantom", "root": null, "volumes": null}'
    )
    result = snakemake(project, "-n", *shlex.split(command), QUORUM_REAL_DATA=real_files)
    assert planned_jobs(result)
    if f"/{name}.yaml" in command and name != "config":
        assert load_yaml(study_paths()[name])["pathvars"]["results"] == f"results/studies/{name}"


@pytest.mark.slow
def test_one_patients_samples_alone_outside_the_clone_without_an_activated_environment(
    project, tmp_path
):
    """The results are behind a link to another disk, if there is one."""
    (tmp_path / "scratch").symlink_to(tmp_path / "disk")
    (tmp_path / "disk").mkdir()
    results = tmp_path / "scratch" / "results"
    settings = ("select_nodules={num_patients: 1}", "plan_shards={num_shards: 1}")
    flags = ("--cores", "2", "--config", f"pathvars={{results: {results}}}", *settings)
    result = snakemake(project, "samples", *flags, PATH=os.defpath)
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)
    assert len(open_shards([results / "make_samples" / "shard00.h5"])) > 0
    assert not (project / "results").exists()


@pytest.mark.slow
@pytest.mark.parametrize("study", ["chest_xray", "fundus", "skin", "ultrasound"])
def test_a_study_of_real_images_runs_to_its_report(study, project, real_data):
    """With few steps, on the few files of each collection."""
    config = study_file(project, study)
    change(config, {"train_model": FEW_STEPS, "run_folds": [0]})
    for name in load_yaml(config)["experiments"]:
        change(experiment_file(project, name), FEW_STEPS)
    flags = ("--configfile", config, "--cores", "2")
    result = snakemake(project, *flags, QUORUM_REAL_DATA=str(real_data))
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)
    page = (project / "results/studies" / study / "write_report/index.html").read_text()
    units_by_study = {"fundus": ["children"], "skin": ["lesions"], "ultrasound": ["images"]}
    assert re.findall(r"Too few (\w+) for conclusions", page) == units_by_study.get(study, [])


@pytest.mark.slow
def test_networks_of_three_manufacturers_meet_in_one_report(project, real_data):
    """With some of the patients and few steps."""
    config = study_file(project, "sites")
    change(config, {"train_model": FEW_STEPS, "select_nodules": {"num_patients": 80}})
    for name in load_yaml(config)["experiments"]:
        path = experiment_file(project, name)
        change(path, FEW_STEPS)
        if "rounds" in load_yaml(path).get("strategy", {}):
            change(path, {"strategy": {"rounds": 2}})
    flags = ("--configfile", config, "--cores", "2")
    result = snakemake(project, *flags, QUORUM_REAL_DATA=str(real_data))
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)
    page = (project / "results/studies/sites/write_report/models.html").read_text()
    for phrase in ("Who trained on whom", "GE, Siemens, Philips, federated", "per patient, delta"):
        assert phrase in page


@pytest.mark.slow
@pytest.mark.parametrize(
    ("study", "changes", "phrase"),
    [
        ("detection", {"source": {"num_scans": 6}}, "How many nodules does a network find?"),
        ("low_dose", {"source": {"num_scans": 4}}, "What do restored images give back"),
        (
            "digits",
            {"experiments": ["perceptron", "convolutions", "dbm"]},
            "logic gates, but not XOR",
        ),
        ("waveforms", {}, "What networks learned"),
    ],
)
def test_a_study_without_files_runs_to_its_report(study, changes, phrase, project):
    config = study_file(project, study)
    change(config, {"train_model": FEW_STEPS, "run_folds": [0], **changes})
    for name in load_yaml(config)["experiments"]:
        change(experiment_file(project, name), FEW_STEPS)
    result = snakemake(project, "--configfile", config, "--cores", "2")
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)
    pages = (project / "results/studies" / study / "write_report").glob("*.html")
    assert any(phrase in page.read_text() for page in pages)


@pytest.mark.slow
def test_digits_are_read_as_well_as_by_scikit_learn(project):
    """Five folds; the RBM's features are probed with a linear model on all labels."""
    # Measured with scikit-learn's own estimators on the same digits, also in five folds.
    known = {"perceptron": 0.934, "softmax": 0.969, "hidden_units": 0.978, "rbm": 0.954}
    config = study_file(project, "digits")
    change(config, {"run_folds": [0, 1, 2, 3, 4], "experiments": list(known)})
    change(experiment_file(project, "hidden_units"), {"network": {"dense": [64]}})
    targets = [f"results/studies/digits/score_experiment/{name}" for name in known]
    flags = ("--configfile", config, "--cores", "2", "--", *targets)
    result = snakemake(project, *flags)
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)
    accuracy = {}
    for name, path in zip(known, targets, strict=True):
        table = "probe_summary" if name == "rbm" else "classifier_summary"
        rows = read_table(project / path / f"{table}.csv", table).query("measure == 'accuracy'")
        if name == "rbm":
            rows = rows[rows["features"] == "learned"].nlargest(1, "num_labels")
        else:
            rows = rows[rows["fold"].isna() & (rows["class"] == "all")]
        (accuracy[name],) = rows["value"]
    # Five folds of 1797 digits: an accuracy of 0.95 has a standard error of 0.005.
    assert all(accuracy[name] > known[name] - 0.015 for name in known), (
        f"{accuracy}, known: {known}"
    )
