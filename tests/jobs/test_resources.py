"""The memory and the threads that jobs on whole images request."""

from types import SimpleNamespace

import pytest
import yaml

from quorum.data.samples.expected_size import DataSetSize
from quorum.jobs.call import SnakemakeCall
from quorum.jobs.inputs import resources as resources_module
from quorum.jobs.inputs.resources import JobResources
from quorum.jobs.machine import machine_mb

UNET = SimpleNamespace(experiment="unet")
CT_VOX = 512 * 512 * 600


@pytest.fixture
def study(tmp_path, monkeypatch):
    """A study of whole images with four runs, on a machine of 256 GB."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(resources_module, "machine_mb", lambda: 256_000)
    monkeypatch.setattr(resources_module, "shareable_memory_gb", lambda: 0)
    monkeypatch.setenv("QUORUM_GPU_SPEEDUPS", "1")
    flags = ["--config", "source={kind: phantom_lungs}", "make_samples={shape_vox: null}"]
    flags += ["experiments=[unet]"]
    return SnakemakeCall.build([*flags, "run_folds=[0, 1, 2, 3]", "seeds=[0]"]).load_study()


def write_size_and_plan(study, num_scans):
    size = DataSetSize(
        largest_file_vox=CT_VOX, largest_sample_vox=CT_VOX, total_sample_vox=num_scans * CT_VOX
    )
    contents = {
        "list_samples/size.json": size.model_dump_json(),
        "plan_experiment/unet.yaml": yaml.safe_dump(study.experiment("unet").to_dict()),
    }
    for name, content in contents.items():
        (study.config.results / name).parent.mkdir(parents=True, exist_ok=True)
        (study.config.results / name).write_text(content)


@pytest.mark.parametrize(
    ("num_cores", "num_gpus", "threads"), [(2, 0, 2), (32, 0, 8), (24, 2, 12), (None, 1, 8)]
)
def test_the_runs_that_train_at_once_share_the_cores(study, num_cores, num_gpus, threads):
    assert JobResources(study, num_cores, num_gpus).threads(UNET) == threads


def test_memory_follows_the_images_once_they_are_listed(study):
    memory = JobResources(study, 8, 0).for_files(3000, bytes_per_vox=20)
    assert memory(UNET, 1) == 3000
    write_size_and_plan(study, num_scans=2)
    assert memory(UNET, 1) > 20 * CT_VOX / 1e6
    assert memory(UNET, 2) == 2 * memory(UNET, 1)


def test_a_training_may_keep_its_samples_in_its_share_of_the_memory(study):
    def training_gb(num_scans, num_cores):
        write_size_and_plan(study, num_scans)
        return JobResources(study, num_cores, num_gpus=2).for_training(3500)(UNET, 1) / 1000

    # A scan takes 0.6 GB, and samples may fill half of a job's memory.
    assert 2 * 0.6 * 30 < training_gb(30, num_cores=32) < 128
    assert 128 < training_gb(1000, num_cores=32) < 140
    assert 32 < training_gb(1000, num_cores=None) < 40


def test_local_jobs_share_the_memory_of_a_slurm_allocation(monkeypatch):
    monkeypatch.setenv("SLURM_MEM_PER_NODE", "900")
    assert machine_mb() == 900
    assert "mem_mb=900" in SnakemakeCall.build([]).argv()
    assert "mem_mb=900" not in SnakemakeCall.build(["--executor", "slurm"]).argv()


@pytest.mark.parametrize(
    ("memory_gb", "num_scans", "runs_per_gpu"), [(80, 0, 4), (17, 0, 2), (6, 0, 1), (80, 30, 1)]
)
def test_small_trainings_share_a_gpu_that_has_room(
    study, monkeypatch, memory_gb, num_scans, runs_per_gpu
):
    monkeypatch.setattr(resources_module, "shareable_memory_gb", lambda: memory_gb)
    write_size_and_plan(study, num_scans)
    assert JobResources(study, 8, num_gpus=2).gpu_share(UNET) == 500 // runs_per_gpu


def test_a_training_with_a_gpus_budget_has_the_gpu_to_itself(study, monkeypatch):
    monkeypatch.setattr(resources_module, "shareable_memory_gb", lambda: 80)
    flags = ["--config", "source={kind: phantom_lungs}", "train_model={budget: 6000}"]
    large = SnakemakeCall.build([*flags, "experiments=[unet]"]).load_study()
    assert JobResources(large, 8, num_gpus=1).gpu_share(UNET) == 1000
