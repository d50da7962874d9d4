"""The studies on LIDC-IDRI's nodules, each from real samples to its report, on the simulated GPU.

They share one results folder, so that the samples of a few patients are made only once.
"""

from pathlib import Path

import pytest
import yaml
from workflow_copy import (
    FEW_STEPS,
    ON_SIMULATED_GPU,
    ON_SMALL_SIMULATED_GPU,
    ROOT,
    assert_trained_on_gpu,
    copy_project,
    failed_logs,
    snakemake,
)

from quorum.config.experiment import experiment_paths
from quorum.core.tables import read_table
from quorum.core.yaml_files import Block, load_yaml, merge
from quorum.jobs.launch import study_paths

pytestmark = pytest.mark.slow

RESULTS = "results/studies/nodules"
COHORT = {
    "pathvars": {"results": RESULTS},
    "select_nodules": {"min_annotations": 3, "num_patients": 30},
    "label_malignancy": {},
    "plan_shards": {"num_shards": 1},
    "split_patients": {"test_fraction": 0.0, "num_folds": 3},
    "run_folds": [0],
    "seeds": [0],
}
QUICK = {
    "train_model": FEW_STEPS,
    "predict_samples": {"click_offsets_mm": [0], "flips": False},
    "explain_predictions": {"num_nodules": 1, "patch_vox": [16, 16, 16]},
    "compare_experiments": {"bootstrap_resamples": 100},
    "write_report": {"max_viewer_nodules": 2},
}
# Of the flow that generates nodules. Each is a pass of the network for each of hundreds of nodules.
NUM_EULER_STEPS = 2
# Studies with many similar experiments, or with the same baselines as others, run only these.
# test_gpu_jobs.py tries every network.
FEWER_EXPERIMENTS = {
    "augmentations": ["augmented"],
    "ladder": ["encoder_autoencoder", "few_ratings", "few_nodule_masks"],
    "lidc": ["unet3d"],
    "lidc_first": ["unet3d"],
    "networks": ["coverage_threshold", "unet3d_coverage", "position_unet"],
    "painted_nodules": ["painted_nodules_gan", "painted_nodules"],
    "recipe2021": ["recipe2021"],
    "suspicion": ["suspicion", "suspicion_imagenet"],
}
# Whether a study's samples fit on its simulated GPU, or have to be streamed to it.
IN_MEMORY = ("sample", "networks", "ladder", "prototypes", "painted_nodules", "lidc_first")
STREAMED = ("augmentations", "rating", "suspicion", "recipe2021")


def shorten_experiment(path: Path) -> None:
    """Change an experiment's file to a few steps, one seed, and the first point of its sweep."""
    content = merge(load_yaml(path) or {}, FEW_STEPS)
    content.pop("seeds", None)
    if content.get("task", {}).get("name") == "generation":
        content["task"]["num_steps"] = NUM_EULER_STEPS
    sweep = content.get("sweep")
    if isinstance(sweep, dict):
        content["sweep"] = {key: values[:1] for key, values in sweep.items()}
    elif sweep:
        content["sweep"] = sweep[:1]
    path.write_text(yaml.safe_dump(content))


def short_study(name: str, real_data: Path) -> Block:
    """Return a study's settings for a short run on the shared cohort."""
    source = {"kind": "local", "root": str(real_data), "volumes": "lidc-vois/volumes.csv"}
    settings = merge(load_yaml(study_paths()[name]), QUICK) | COHORT | {"source": source}
    if name in FEWER_EXPERIMENTS:
        settings["experiments"] = FEWER_EXPERIMENTS[name]
    return settings


@pytest.fixture(scope="module")
def shared_project(tmp_path_factory) -> Path:
    """A copy of the project in which every experiment is short."""
    project = copy_project(tmp_path_factory.mktemp("nodule_studies"))
    for path in experiment_paths().values():
        shorten_experiment(project / path.relative_to(ROOT))
    return project


def run_to_report(project: Path, settings: Block, gpu: dict[str, str]) -> Path:
    """Run a study, check that it trained and reported its experiments, and return its results."""
    (project / "study.yaml").write_text(yaml.safe_dump(settings))
    result = snakemake(project, "--cores", "2", "--configfile", "study.yaml", **gpu)
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)

    results = project / settings["pathvars"]["results"]
    assert_trained_on_gpu(results)
    runs = read_table(results / "list_runs/runs.csv", "runs")
    # The experiments of a sweep have a suffix that starts with ~.
    trained = {name.partition("~")[0] for name in runs["experiment"]}
    assert trained >= set(settings["experiments"])
    pages = "".join(page.read_text() for page in results.glob("write_report/*.html"))
    assert settings["experiments"][-1] in pages
    return results


@pytest.mark.parametrize("study", [*IN_MEMORY, *STREAMED])
def test_a_study_runs_to_its_report(study, shared_project, real_data):
    gpu = ON_SMALL_SIMULATED_GPU if study in STREAMED else ON_SIMULATED_GPU
    run_to_report(shared_project, short_study(study, real_data), gpu)


def test_the_study_lidc_scores_the_ensemble_of_its_runs_on_the_test_set(shared_project, real_data):
    """With two folds of a few patients. Its test set needs a results folder of its own."""
    changes = {
        "pathvars": {"results": "results/studies/lidc"},
        "select_nodules": {"min_annotations": 4, "num_patients": 12},
        "split_patients": {"test_fraction": 0.25},
        "run_folds": [0, 1],
        "train_model": {"batch_size": 2},
        "compare_with_readers": {"opens_test_set": True},
    }
    settings = merge(short_study("lidc", real_data), changes)
    results = run_to_report(shared_project, settings, ON_SIMULATED_GPU)

    log = (results / "logs/predict_samples/unet3d/ensemble.log").read_text()
    assert "device: cuda (simulated GPU" in log
    splits = read_table(results / "split_patients/splits.csv", "splits")
    locked = set(splits.loc[splits["part"] == "test", "patient_id"])
    scores = read_table(results / "score_predictions/unet3d/ensemble.csv", "scores")
    assert locked
    assert set(scores["patient_id"]) == locked
