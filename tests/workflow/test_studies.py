"""Ready-made studies: their plans, their results folders, and whole runs."""

import os
import re
from pathlib import Path

import pytest
from needs import quick_only
from workflow_copy import (
    FEW_STEPS,
    ON_SIMULATED_GPU,
    ON_SMALL_SIMULATED_GPU,
    QUICK,
    SMALL_CROPS,
    assert_trained_on_gpu,
    change,
    experiment_file,
    failed_logs,
    planned_jobs,
    reuse_annotations,
    snakemake,
    study_file,
)

from quorum.core.tables import read_table
from quorum.core.yaml_files import load_yaml
from quorum.jobs.call import study_paths
from quorum.samples.shards import open_shards
from quorum_federated.privacy import MIN_BATCH_SIZE

# These run on a GPU that is too small for their samples.
STREAMED = ("detection", "ultrasound")


def run_on_simulated_gpu(project: Path, study: str) -> None:
    """Run a study to its report on the simulated GPU, and check that it was trained there."""
    gpu = ON_SMALL_SIMULATED_GPU if study in STREAMED else ON_SIMULATED_GPU
    result = snakemake(project, "--configfile", study_file(project, study), "--cores", "2", **gpu)
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)
    assert_trained_on_gpu(project / "results/studies" / study)


def paths_to_provide(name: str) -> list[str]:
    """Return the folders and files below `data` that a study's settings name."""
    return re.findall(r"^ +\w+: (data/\S+)$", study_paths()[name].read_text(), re.M)


def provide_empty_data(project: Path) -> None:
    """Create all that studies expect below `data`, without content."""
    for name in study_paths():
        for path in paths_to_provide(name):
            (project / path).parent.mkdir(parents=True, exist_ok=True)
            if Path(path).suffix:
                (project / path).touch()
            else:
                (project / path).mkdir(exist_ok=True)


STUDIES_WITH_FILES = [name for name in study_paths() if paths_to_provide(name)]
STUDIES_WITH_NEEDS = [name for name, path in study_paths().items() if "needs" in load_yaml(path)]
# `full` has no data of its own.
SELF_CONTAINED = [name for name in study_paths() if name not in (*STUDIES_WITH_FILES, "full")]


@pytest.mark.parametrize("name", quick_only(SELF_CONTAINED, "nlst501"))
def test_a_study_that_gets_its_own_data_plans_beside_the_default_run(project, name):
    flags = ("-n", "--configfile", study_file(project, name))
    # As after the default run: `results` belongs to the phantoms, and other sources are refused.
    (project / "results").mkdir()
    (project / "results/source.json").write_text(
        '{"kind": "phantom", "root": null, "volumes": null}'
    )
    last_rule = "write_comparison" if name == "interobserver" else "write_report"
    assert last_rule in planned_jobs(snakemake(project, *flags, QUORUM_REAL_DATA=""))


@pytest.mark.parametrize("name", quick_only(["skin", "readers"], "skin"))
def test_a_study_without_its_files_says_where_to_get_them(project, name):
    result = snakemake(project, "-n", "--configfile", study_file(project, name))
    assert re.search("^error: .*data/.* at https://", result.stdout, re.M), result.stdout


@pytest.mark.parametrize("name", quick_only(STUDIES_WITH_NEEDS, "few_nodules"))
def test_a_study_plans_the_training_of_the_study_that_it_needs(project, name):
    provide_empty_data(project)
    result = snakemake(project, "-n", "--configfile", study_file(project, name))
    assert any(job.startswith("needed_train_model:") for job in planned_jobs(result))


@pytest.mark.parametrize("name", sorted(study_paths().keys() - {"config", "full"}))
def test_a_study_has_a_results_folder_of_its_own(name):
    assert load_yaml(study_paths()[name])["pathvars"]["results"] == f"results/studies/{name}"


@pytest.mark.slow
def test_samples_are_made_outside_the_clone_without_an_activated_environment(project, tmp_path):
    """The results are behind a symbolic link, and PATH has only the system's folders."""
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
@pytest.mark.parametrize("study", ["chest_xray", "skin", "ultrasound"])
def test_a_study_of_real_images_runs_to_its_report(study, project, real_data):
    """With few steps, on the few files of each collection."""
    config = study_file(project, study)
    change(config, QUICK)
    for name in load_yaml(config)["experiments"]:
        change(experiment_file(project, name), FEW_STEPS)
    collection = Path(paths_to_provide(study)[0]).name
    (project / "data").symlink_to(real_data.holding(collection))
    run_on_simulated_gpu(project, study)
    page = (project / "results/studies" / study / "write_report/index.html").read_text()
    # The report warns of a small sample, in the study's own unit; for chest_xray it doesn't.
    units_by_study = {"skin": ["lesions"], "ultrasound": ["images"]}
    assert re.findall(r"Too few (\w+) for conclusions", page) == units_by_study.get(study, [])


@pytest.mark.slow
def test_the_study_of_sites_reports_on_three_manufacturers_and_federated_training(
    project, real_data
):
    """With some of the patients and few steps."""
    config = study_file(project, "sites")
    change(config, QUICK | {"select_nodules": {"num_patients": 80}})
    for name in load_yaml(config)["experiments"]:
        path = experiment_file(project, name)
        change(path, FEW_STEPS | SMALL_CROPS)
        if name == "sites_private":
            change(path, {"batch_size": MIN_BATCH_SIZE})
        if "rounds" in load_yaml(path).get("strategy", {}):
            change(path, {"strategy": {"rounds": 2}})
    volumes = {"root": str(real_data.holding("lidc-vois")), "volumes": "lidc-vois/volumes.csv"}
    change(config, {"source": {"kind": "local", **volumes}, "plan_shards": {"num_shards": 2}})
    reuse_annotations(project / "results/studies/sites")
    run_on_simulated_gpu(project, "sites")
    page = (project / "results/studies/sites/write_report/models.html").read_text()
    federated = "GE, Siemens, Philips, at each site apart (federated)"
    for phrase in ("Who trained on whom", federated, "per patient, delta"):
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
def test_a_study_that_needs_no_data_folder_runs_to_its_report(study, changes, phrase, project):
    config = study_file(project, study)
    change(config, QUICK | changes)
    for name in load_yaml(config)["experiments"]:
        change(experiment_file(project, name), FEW_STEPS)
    run_on_simulated_gpu(project, study)
    pages = (project / "results/studies" / study / "write_report").glob("*.html")
    assert any(phrase in page.read_text() for page in pages)


@pytest.mark.slow
def test_digits_are_classified_as_accurately_as_by_scikit_learn(project):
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
            # The row without a fold summarises all folds.
            rows = rows[rows["fold"].isna() & (rows["class"] == "all")]
        (accuracy[name],) = rows["value"]
    # Five folds of 1797 digits: an accuracy of 0.95 has a standard error of 0.005. Allow three.
    assert all(accuracy[name] > known[name] - 0.015 for name in known), (
        f"{accuracy}, known: {known}"
    )
