"""The studies on LIDC-IDRI's nodules, each from real samples to its report, on the simulated GPU.

Most share one results folder, so that the samples of a few patients are made only once.
"""

import gzip
import shutil
from pathlib import Path

import numpy as np
import pytest
import yaml
from chest_factory import NODULE_LPS_MM, write_chest
from needs import RealData
from public_collections import list_series, public_collection, write_chests
from publisher import serve_folder
from workflow_copy import (
    FEW_STEPS,
    ON_SIMULATED_GPU,
    ON_SMALL_SIMULATED_GPU,
    QUICK,
    ROOT,
    SMALL_CROPS,
    assert_trained_on_gpu,
    change,
    copy_project,
    experiment_file,
    failed_logs,
    report_text,
    reuse_annotations,
    snakemake,
    study_file,
)

from quorum.config.experiment import experiment_paths
from quorum.core.files import sha256_file
from quorum.core.tables import read_table
from quorum.core.yaml_files import Block, load_yaml, merge
from quorum.datasets.lidc import pylidc_database
from quorum.download.catalog import read_series_list
from quorum.download.node21 import series_of
from quorum.evaluation.benchmark import LIDC_BENCHMARK, Benchmark
from quorum.jobs.call import study_paths
from quorum.report.sections.pretraining import Pretraining
from quorum.samples.shards import open_shards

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
# Of the flow that generates nodules. Each is a pass of the network for each nodule.
NUM_EULER_STEPS = 2
# Studies with many similar experiments, or with the same baselines as others, run only these.
# test_gpu_jobs.py tries every network.
FEWER_EXPERIMENTS = {
    "augmentations": ["augmented"],
    "ladder": ["encoder_autoencoder", "few_ratings", "few_nodule_masks"],
    "lidc": ["unet"],
    "lidc_first": ["unet"],
    "networks": ["coverage_threshold", "unet_coverage", "position_unet"],
    "synthetic_nodules": ["synthetic_nodules_gan", "synthetic_nodules"],
    "recipe2021": ["recipe2021"],
    "suspicion": ["suspicion", "suspicion_imagenet"],
}
# Whether a study's samples fit on its simulated GPU, or have to be streamed to it.
IN_MEMORY = ("networks", "ladder", "prototypes", "synthetic_nodules", "lidc_first")
STREAMED = ("augmentations", "rating", "suspicion", "recipe2021")
# Patients of LUNA16 and config/pretrained_series.csv. Simulated chests pose as their scans.
LUNG_PATIENTS = ("LIDC-IDRI-0028", "LIDC-IDRI-0293")
TWO_FOLDS = {"plan_shards": {"num_shards": 1}, "split_patients": {"num_folds": 2}}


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


def patients_with_cubes(folder: Path) -> list[str]:
    """Return the patients of whom a folder has NODE21's cubes, sorted."""
    series_uids = {series_of(path.name) for path in folder.glob("*.mha")}
    scans = pylidc_database.read_scans()
    return sorted(set(scans.loc[scans["series_uid"].isin(series_uids), "patient_id"]))


def short_study(name: str, real_data: RealData) -> Block:
    """Return a study's settings for a short run on the shared cohort."""
    source = {
        "kind": "local",
        "root": str(real_data.holding("lidc-vois")),
        "volumes": "lidc-vois/volumes.csv",
    }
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
    for name in ("position_unet", "unet_coverage", "augmented", "recipe2021"):
        change(experiment_file(project, name), SMALL_CROPS)
    # Two nodules of each batch are of the favoured kinds.
    change(experiment_file(project, "pretrained_segmentation"), {"batch_size": 3})
    # No setting has the number of generated nodules.
    rules = project / "workflow/extensions/generation/rules.smk"
    rules.write_text(rules.read_text().replace(" --out-volumes", " --count 16 --out-volumes"))
    return project


def run_to_report(project: Path, settings: Block, gpu: dict[str, str]) -> Path:
    """Run a study, check that it trained and reported its experiments, and return its results."""
    results = project / settings["pathvars"]["results"]
    reuse_annotations(results)
    (project / "study.yaml").write_text(yaml.safe_dump(settings))
    result = snakemake(project, "--cores", "2", "--configfile", "study.yaml", **gpu)
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)

    assert_trained_on_gpu(results)
    runs = read_table(results / "list_runs/runs.csv", "runs")
    # The experiments of a sweep have a suffix that starts with ~.
    trained = {name.partition("~")[0] for name in runs["experiment"]}
    assert trained >= set(settings["experiments"])
    assert settings["experiments"][-1] in report_text(results)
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
        "experiments": ["unet", "rating"],
        "train_model": SMALL_CROPS,
        "compare_with_readers": {"opens_test_set": True},
    }
    settings = merge(short_study("lidc", real_data), changes)
    results = run_to_report(shared_project, settings, ON_SIMULATED_GPU)

    log = (results / "logs/predict_samples/unet/ensemble.log").read_text()
    assert "device: cuda (simulated GPU" in log
    splits = read_table(results / "split_patients/splits.csv", "splits")
    locked = set(splits.loc[splits["part"] == "test", "patient_id"])
    scores = read_table(results / "score_predictions/unet/ensemble.csv", "scores")
    assert locked
    assert set(scores["patient_id"]) == locked
    for experiment in changes["experiments"]:
        ranked = read_table(results / f"score_ranking/{experiment}/cases.csv", "ranked_cases")
        assert set(ranked["patient_id"]) == locked
        assert f"Risk and coverage of {experiment}" in report_text(results)


def copy_luna16(project: Path, real_data: RealData, folder: Path) -> None:
    """Copy LUNA16's tables and DeepLung's candidates, and make them the files of that paper."""
    folder.mkdir()
    for name in ("annotations.csv", "annotations_excluded.csv", "seriesuids.csv"):
        shutil.copy(real_data / "luna16" / name, folder)
    packed = (real_data / "luna16/submission_deeplung.csv.gz").read_bytes()
    (folder / "dpn26bs32.csv").write_bytes(gzip.decompress(packed))
    downloads = [
        {
            "url": f"https://example.org/{path.name}",
            "names": [path.name],
            "sha256": sha256_file(path),
        }
        for path in sorted(folder.iterdir())
    ]
    protocol = {"separator": ",", "series_numbers": None}
    changes = {"files": {"downloads": downloads}, "protocol": protocol}
    change(project / "config/papers/zhu2018.yaml", changes)


@pytest.fixture(scope="module")
def pasting_project(shared_project, real_data, real_cubes) -> Path:
    """The shared project with data/pasting: two simulated chests.

    The studies that read them, and those that these need, are made short in their own files.
    """
    root = shared_project / "data/pasting"
    (root / "series").mkdir(parents=True)
    listed = read_series_list(ROOT / "config/datasets.yaml", "pretrained_series")
    for series_uid in listed.loc[listed["patient_id"].isin(LUNG_PATIENTS), "series_uid"]:
        write_chest(root / "series" / f"{series_uid}.nii.gz")

    known = {patient: [[*NODULE_LPS_MM, 18]] for patient in LUNG_PATIENTS}
    one_copy = {"copies": 1, "num_nodules": 4}
    cubes = {"root": str(real_cubes)}
    made_by_synthetic_nodules = {
        "cut_outs": f"{RESULTS}/cut_out_nodules/volumes",
        "generated": f"{RESULTS}/generate_nodules/synthetic_few/fold0_seed0",
    }
    (root / "cubes").mkdir()
    for path in sorted(real_cubes.glob("*_dcm_*.mha"))[:12]:
        shutil.copy(path, root / "cubes")
    copy_luna16(shared_project, real_data, root / "luna16")
    changes_by_study = {
        "pretrained_detector": {
            "source": {"root": str(root / "series"), "cubes": str(root / "cubes")},
            "fetch_paper_files": {"copies": {"zhu2018": str(root / "luna16")}},
            "run_folds": [0, 1],
        },
        "pretrained_lungs": {
            "source": {"root": str(root / "series"), "known": known},
            "run_folds": [0],
        },
        "pretrained": {
            "source": cubes,
            "select_nodules": {"patients": patients_with_cubes(real_cubes)[:20]},
            "run_folds": [0, 1],
        },
        "from_pretrained": {
            "source": cubes,
            "run_folds": [0],
        },
        "few_nodules": {"source": one_copy | made_by_synthetic_nodules},
    }
    for name, changes in changes_by_study.items():
        change(study_file(shared_project, name), QUICK | TWO_FOLDS | changes)
    synthetic_nodules = short_study("synthetic_nodules", real_data) | {
        "experiments": ["synthetic_few"]
    }
    study_file(shared_project, "synthetic_nodules").write_text(yaml.safe_dump(synthetic_nodules))
    return shared_project


def run_study(project: Path, name: str) -> Path:
    """Run a study to its report on the simulated GPU, after those it needs; return its results."""
    flags = ("--cores", "2", "--configfile", study_file(project, name))
    result = snakemake(project, *flags, **ON_SIMULATED_GPU)
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)
    results = project / "results/studies" / name
    assert_trained_on_gpu(results)
    return results


def test_pretrained_runs_to_its_report_and_packages_four_models_with_their_card(pasting_project):
    results = run_study(pasting_project, "pretrained")
    assert "pretrained_segmentation" in report_text(results)
    models = {path.stem for path in results.glob("export_pretrained/*.pt")}
    assert models == {"detection", "masses", "rating", "segmentation"}
    card = (results / "export_pretrained/card.md").read_text()
    assert "on 2 scans of 2 patients" in card
    assert "two_stage_detector, 2 steps on 14 cubes and scans" in card


def test_from_pretrained_compares_its_two_starts_on_patients_that_were_held_out(pasting_project):
    both_starts = load_yaml(experiment_paths()["forty"])["sweep"]
    change(experiment_file(pasting_project, "forty"), {"sweep": both_starts})
    results = run_study(pasting_project, "from_pretrained")
    assert Pretraining.title in report_text(results)
    patients = read_table(results / "split_patients/splits.csv", "splits")["patient_id"]
    earlier = read_table(results.with_name("pretrained") / "split_patients/splits.csv", "splits")
    assert set(patients) == set(earlier.query("part == 'fold0'")["patient_id"])


def test_few_nodules_gets_its_own_scans_and_nodules_and_runs_to_its_report(
    pasting_project, tmp_path
):
    """Two simulated chests are downloaded, each in a shard of its own."""
    listed = {"P0": "1.2.826.7.0", "P3": "1.2.826.7.3"}
    write_chests(tmp_path / "made", listed)
    list_series(pasting_project / "config/pasting_series.csv", listed)
    with_generated = {"training_samples.nodules_from": ["generated"]}
    change(experiment_file(pasting_project, "few_nodules"), {"sweep": with_generated})
    with public_collection(tmp_path / "made", "lidc_idri", 5789) as source:
        changes = {"source": source, "plan_shards": {"num_shards": 2}}
        change(study_file(pasting_project, "few_nodules"), changes)
        results = run_study(pasting_project, "few_nodules")
    assert "few_nodules~" in report_text(results)

    for path in sorted(results.glob("make_samples/*.h5")):
        samples = open_shards([path])
        assert len(set(samples.patient_id)) == 1
        assert set(samples.columns["nodules_from"]) == {"all", "few", "generated"}
        # The chests have no marked nodule of their own, so each box is that of a pasted one.
        has_nodule = np.isfinite(samples.columns["nodules"]).any(axis=(1, 2))
        assert set(samples.columns["nodules_from"][has_nodule]) == {"all", "few", "generated"}


def test_the_study_nodules_downloads_its_cubes_and_runs_to_its_report(shared_project, real_cubes):
    """On two patients of each part of the benchmark's split."""
    available = patients_with_cubes(real_cubes)
    frozen = Benchmark.read(LIDC_BENCHMARK).nodules.drop_duplicates("patient_id")
    chosen = frozen[frozen["patient_id"].isin(available)].groupby("part").tail(2)
    with serve_folder(real_cubes) as endpoint:
        changes = {
            "pathvars": {"results": "results/studies/cubes"},
            "source": {"endpoint": endpoint},
            "select_nodules": {"patients": chosen["patient_id"].tolist()},
            "experiments": ["unet"],
        }
        settings = merge(load_yaml(study_paths()["nodules"]), QUICK | changes)
        results = run_to_report(shared_project, settings, ON_SIMULATED_GPU)
    splits = read_table(results / "split_patients/splits.csv", "splits")
    assert len(splits.merge(chosen, on=["patient_id", "part"])) == len(splits)
