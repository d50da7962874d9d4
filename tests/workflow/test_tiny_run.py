"""The complete pipeline on four patients: its outputs, and what reruns after a change."""

import json
import re
import shutil
from pathlib import Path

import pandas as pd
import pytest
import torch
from learning import assert_segmenter_learned
from script_files import script_files
from workflow_copy import failed_logs, planned_jobs, tiny

from quorum.core.output_folders import MANIFEST_NAME
from quorum.core.store import SAVED_SHARDS, ResultStore
from quorum.jobs.console import outcome_lines
from quorum.jobs.params import step_code
from quorum.learning.training.model_files import load_model

# Reading its first byte fails even for root, whom permissions don't stop.
UNREADABLE_FILE = Path("/proc/self/mem")
RUN = Path("results/train_model/unet/fold0_seed0")
SHARDS = ("shard00", "shard01")
TRAININGS = {"fit_baseline:ball", "train_model:unet"}
SCORES = {"score_segmentations:ball", "score_segmentations:unet"}
MODELS = TRAININGS | {"predict_baseline:ball", "predict_samples:unet"} | SCORES
EXPERIMENTS = {"plan_experiment:ball", "plan_experiment:unet"}
CHECKS = {"check_samples", "check_masks", "accept_samples"}
CONSENSUS = {f"build_consensus:{shard}" for shard in SHARDS}
PAGES = {"write_report"}
AFTER_SCORES = {"compare_experiments", "describe_splits", "judge_fifth_reader"} | PAGES
AFTER_PREDICTIONS = AFTER_SCORES | {"explain_predictions:unet"}
AFTER_TRAINING = AFTER_PREDICTIONS | {"list_runs"}


def results_of(folder: Path) -> list[Path]:
    """Return the files of a results folder, except logs, benchmarks and the store."""
    results = folder / "results"
    others = ("logs", "benchmarks", "saved_models", "saved_shards")
    return [
        path
        for path in sorted(results.rglob("*"))
        if path.is_file() and path.relative_to(results).parts[0] not in others
    ]


def dry_run(folder: Path, *flags) -> set[str]:
    """Return the jobs that would run in `folder`."""
    return planned_jobs(tiny(folder, "-n", *flags))


def add_a_constant(path: Path):
    """Change a file's code without changing its behaviour."""
    path.write_text(path.read_text() + "\nNEVER_USED = 1\n")


def test_the_network_has_learned(tiny_run):
    assert_segmenter_learned(tiny_run / "results", "unet")


def test_the_main_rules_left_a_log_and_a_benchmark(tiny_run):
    for folder in ("logs", "benchmarks"):
        rules = {path.name for path in (tiny_run / "results" / folder).iterdir()}
        assert {"list_series", "make_samples", "train_model", "write_report"} <= rules


def test_no_temporary_file_dicom_file_or_checkpoint_is_left(tiny_run):
    stray = [
        path
        for path in results_of(tiny_run)
        if path.name.startswith(".") or ".tmp" in path.name or path.suffix in (".dcm", ".ckpt")
    ]
    # Snakemake's marker for output folders, and the lock of the folder's runs.
    assert {path.name for path in stray} <= {".snakemake_timestamp", ".lock", MANIFEST_NAME}
    assert [path for path in tiny_run.glob("results/.checkpoints/**/*") if path.is_file()] == []


def test_each_tables_metadata_names_its_script_and_its_columns(tiny_run):
    # The report's downloadable copies aren't tables of the pipeline.
    tables = [p for p in results_of(tiny_run) if p.suffix == ".csv" and "assets" not in p.parts]
    assert len(tables) > 15
    for path in tables:
        metadata = json.loads(path.with_name(f"{path.name}-metadata.json").read_text())
        rule_folder = path.relative_to(tiny_run / "results").parts[0]
        assert metadata["made_by"]["script"] == rule_folder.replace("write_cards", "write_report")
        header = list(pd.read_csv(path, nrows=0).columns)
        assert [column["name"] for column in metadata["columns"]] == header


def test_the_results_folder_records_its_source(tiny_run):
    owner = json.loads((tiny_run / "results" / "source.json").read_text())
    assert owner["kind"] == "phantom"


def test_all_scores_are_marked_as_the_phantoms(tiny_run):
    paths = sorted((tiny_run / "results" / "score_segmentations").rglob("*.csv"))
    assert {path.parent.name for path in paths} == {"ball", "unet"}
    for path in paths:
        # A nodule's cube isn't scored by lesion, so those tables are empty.
        expected = set() if ".lesion" in path.name else {"phantom"}
        assert set(pd.read_csv(path)["data_kind"]) == expected


def test_no_nodule_is_lost(tiny_run):
    results = tiny_run / "results"
    selected = set(pd.read_csv(results / "select_nodules" / "nodules.csv")["sample_id"])
    planned = [
        pd.read_parquet(path)["sample_id"] for path in (results / "plan_shards").glob("*.parquet")
    ]
    assert sorted(pd.concat(planned)) == sorted(selected)
    # The table `volumes` has rows for every nodule that became a sample.
    in_shards = set(pd.read_csv(results / "check_samples" / "volumes.csv")["sample_id"])
    dropped = [
        pd.read_csv(path)["sample_id"] for path in (results / "make_samples").glob("*.dropped.csv")
    ]
    assert in_shards | set(pd.concat(dropped)) == selected
    assert len(selected) > 0


def test_the_report_says_that_its_data_are_phantoms(tiny_run):
    page = (tiny_run / "results" / "write_report" / "index.html").read_text()
    assert re.search("phantom", page, re.I)


def test_the_report_opens_without_network(tiny_run):
    folder = tiny_run / "results" / "write_report"
    page = (folder / "index.html").read_text()
    # What the page loads by itself, such as the a.svg of <img src="a.svg">.
    loaded = re.findall(r'<(?:script|img|link|iframe)[^>]*?(?:src|href)="([^"]+)"', page)
    for target in loaded:
        assert not re.match(r"(https?:)?//", target), target
        if not target.startswith("data:"):
            assert (folder / target).exists(), target


def test_a_second_run_finds_nothing_to_do(tiny_run):
    assert dry_run(tiny_run) == set()


@pytest.mark.slow
def test_touched_files_and_edited_comments_rerun_at_most_the_report(tiny_copy):
    for path in (tiny_copy / "scripts").rglob("*.py"):
        path.write_text("# A comment.\n" + path.read_text())
    for path in (tiny_copy / "workflow" / "rules").rglob("*.smk"):
        path.write_text("# A comment.\n" + path.read_text())
    for path in (tiny_copy / "config").rglob("*.yaml"):
        path.touch()
    published = {"write_report"}  # config/published is an input of the report
    assert dry_run(tiny_copy) <= published


@pytest.mark.integration
@pytest.mark.parametrize(
    ("script", "jobs"),
    [
        ("compare_experiments", {"compare_experiments"} | PAGES),
        ("split_patients", {"split_patients"} | CHECKS | MODELS | AFTER_TRAINING),
        ("build_consensus", CONSENSUS | MODELS | AFTER_TRAINING),
        ("measure_agreement", {"measure_agreement", "summarize_agreement"} | SCORES | AFTER_SCORES),
    ],
)
def test_changed_code_reruns_its_rule_and_what_follows(tiny_copy, script, jobs):
    add_a_constant(script_files(tiny_copy)[script])
    assert dry_run(tiny_copy) == jobs


def test_a_job_records_the_digest_that_the_snakefile_has_for_its_script(tiny_run):
    record = json.loads((tiny_run / RUN / "record.json").read_text())
    assert step_code("train_model")(None).endswith(record["made_by"]["code_digest"])


@pytest.mark.slow
def test_an_edit_of_the_training_loop_trains_anew_but_one_of_a_comment_does_not(tiny_copy):
    def is_trained() -> bool:
        # Without its outputs, the job has to decide between restoring and training.
        shutil.rmtree(tiny_copy / RUN)
        result = tiny(tiny_copy, RUN / "model.pt")
        assert result.returncode == 0, result.stdout[-4000:] + failed_logs(tiny_copy)
        return (
            "restored"
            not in (tiny_copy / "results/logs/train_model/unet/fold0_seed0.log").read_text()
        )

    loop = tiny_copy / "scripts/quorum/learning/training/step.py"
    loop.write_text(f"# A comment.\n{loop.read_text()}")
    assert dry_run(tiny_copy) == set()
    assert not is_trained()
    loop.write_text(loop.read_text().replace("optimizer.zero_grad()", "optimizer.zero_grad(False)"))
    assert "train_model:unet" in dry_run(tiny_copy)
    assert is_trained()


@pytest.mark.slow
def test_touched_results_still_end_with_their_report(tiny_copy):
    shutil.rmtree(tiny_copy / ".snakemake")
    result = tiny(tiny_copy, "--touch", "--forceall")
    assert result.returncode == 0, result.stdout[-4000:]
    assert dry_run(tiny_copy) == set()
    assert any(line.startswith("report: ") for line in outcome_lines(tiny_copy / "results"))


@pytest.mark.slow
def test_replaced_starting_weights_rerun_the_training(tiny_copy):
    model = "results/train_model/unet/fold0_seed0/model.pt"
    start = tiny_copy / "start.pt"
    torch.save(load_model(tiny_copy / model).weights, start)
    flags = (model, "--config", "train_model={start_from: {weights: start.pt}}")
    result = tiny(tiny_copy, *flags)
    assert result.returncode == 0, result.stdout[-4000:]
    start.touch()
    assert dry_run(tiny_copy, *flags) == set()

    # The model has been trained further since, so these are other weights.
    torch.save(load_model(tiny_copy / model).weights, start)
    assert dry_run(tiny_copy, *flags) == {"train_model:unet"}


@pytest.mark.integration
@pytest.mark.skipif(not UNREADABLE_FILE.exists(), reason="needs Linux")
def test_unreadable_starting_weights_are_reported_by_the_training(tiny_copy):
    model = "results/train_model/unet/fold0_seed0/model.pt"
    (tiny_copy / "start.pt").symlink_to(UNREADABLE_FILE)
    flags = (model, "--config", "train_model={start_from: {weights: start.pt}}")
    result = tiny(tiny_copy, *flags)
    assert result.returncode != 0
    assert "train_model.start_from.weights" in failed_logs(tiny_copy)


@pytest.mark.integration
def test_a_changed_network_reruns_its_own_experiments_only(tiny_copy):
    networks = tiny_copy / "scripts" / "quorum" / "learning" / "networks"
    add_a_constant(networks / "segresnet.py")  # which no experiment of this run uses
    assert dry_run(tiny_copy) == set()
    model = networks / "compact_unet/model.py"
    model.write_text(model.read_text().replace("super().__init__()", "nn.Module.__init__(self)"))
    jobs = dry_run(tiny_copy)
    assert {"train_model:unet", "predict_samples:unet"} <= jobs
    assert not any(job.split(":")[0] in ("make_samples", "plan_experiment") for job in jobs)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("setting", "jobs"),
    [
        ("compare_experiments={bootstrap_resamples: 101}", AFTER_SCORES),
        ("predict_samples={flips: true}", MODELS - TRAININGS | AFTER_PREDICTIONS),
        ("train_model={batch_size: 2}", EXPERIMENTS | MODELS | AFTER_TRAINING),
        ("consensus=staple", CONSENSUS | EXPERIMENTS | MODELS | AFTER_TRAINING),
        ("split_patients={seed: 5}", {"split_patients"} | CHECKS | MODELS | AFTER_TRAINING),
    ],
)
def test_a_changed_key_reruns_the_rules_of_its_block_and_what_follows(tiny_run, setting, jobs):
    assert dry_run(tiny_run, "--config", setting) == jobs


@pytest.mark.slow
def test_a_changed_cohort_remakes_only_the_shards_whose_nodules_changed(tiny_copy):
    results = tiny_copy / "results"
    patients_by_shard = {
        shard: pd.read_parquet(results / "plan_shards" / f"{shard}.parquet")["patient_id"]
        for shard in SHARDS
    }
    # One patient is removed from the fuller shard; the other shard keeps its patients.
    changed = max(SHARDS, key=lambda shard: patients_by_shard[shard].nunique())
    kept = next(shard for shard in SHARDS if shard != changed)
    assert patients_by_shard[changed].nunique() > 1
    assert patients_by_shard[kept].nunique() > 0
    dropped = patients_by_shard[changed].iloc[0]
    assert dropped not in set(patients_by_shard[kept])
    patients = sorted(set(pd.concat(patients_by_shard.values())) - {dropped})
    targets = [f"results/make_samples/{shard}.h5" for shard in SHARDS]
    setting = f"select_nodules={{num_patients: null, patients: [{', '.join(patients)}]}}"
    result = tiny(tiny_copy, *targets, "--config", setting)
    assert result.returncode == 0, result.stdout[-4000:]
    logs = {shard: (results / f"logs/make_samples/{shard}.log").read_text() for shard in SHARDS}
    assert "restored" in logs[kept]
    assert "restored" not in logs[changed]
    assert len(ResultStore(results / SAVED_SHARDS).own()) == len(SHARDS)
    again = tiny(tiny_copy, "-n", *targets, "--config", setting)
    assert planned_jobs(again) == set()


@pytest.mark.slow
def test_a_shard_that_fails_leaves_the_others_unharmed(tiny_copy):
    results = tiny_copy / "results"
    shutil.rmtree(results / "make_samples")
    # The plan of shard01 is no longer a Parquet file.
    (results / "plan_shards" / "shard01.parquet").write_text("sample_id\ntorn")
    targets = [f"results/make_samples/{shard}.h5" for shard in SHARDS]
    result = tiny(tiny_copy, "--keep-going", *targets)
    assert result.returncode != 0
    assert (results / "make_samples" / "shard00.h5").is_file()
    assert not (results / "make_samples" / "shard01.h5").exists()
    logs = [path.read_text() for path in (results / "logs").rglob("shard01.log")]
    errors = [line for log in logs for line in log.splitlines() if line.startswith("error: ")]
    assert len(errors) == 1, logs
    assert "shard01.parquet" in errors[0]
    assert "to fix it" in errors[0]
