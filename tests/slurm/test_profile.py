"""The profiles without a cluster: few jobs, visible GPUs, enough memory and time."""

import re
import shutil
import sys
from collections import Counter
from pathlib import Path
from typing import NamedTuple

import pytest
from needs import slow_except
from slurm_runs import PROFILE, fresh_project, submit
from workflow_copy import ROOT, quorum, snakemake

from quorum.core.tables import read_table
from quorum.core.yaml_files import load_yaml
from quorum.jobs.call import SnakemakeCall
from quorum.jobs.dry_run import plan_run


@pytest.fixture(autouse=True)
def no_chosen_device(monkeypatch):
    """These are dry runs of a user who has left the device to the rules."""
    monkeypatch.delenv("QUORUM_DEVICE")


def read_rules() -> dict[str, str]:
    """Return the text of every rule by its name, including the extensions' rules."""
    paths = [*ROOT.glob("workflow/rules/**/*.smk"), *ROOT.glob("workflow/extensions/*/rules.smk")]
    text = "\n".join(path.read_text() for path in paths)
    # After the text before the first rule, names and bodies alternate.
    start_of_rule = r"^(?:rule|use rule \w+ as) (\w+)(?: with)?:"
    blocks = re.split(start_of_rule, text, flags=re.M)[1:]
    return dict(zip(blocks[::2], blocks[1::2], strict=True))


def read_local_rules() -> set[str]:
    """Return the rules that run on a cluster's head node."""
    return {name for name, body in read_rules().items() if "localrule:" in body}


@pytest.mark.slow
def test_the_whole_collection_submits_few_jobs(project, tmp_path, monkeypatch):
    """32 shards, 5 folds, one experiment: determined by the profile's groups and local rules."""
    monkeypatch.chdir(project)
    config = "source={kind: local, root: " + str(tmp_path) + "}"
    flags = ["--workflow-profile", PROFILE, "--configfile", "config/studies/lidc.yaml", "--config"]
    call = SnakemakeCall.build([*flags, config, "experiments=[unet]", "seeds=[0]"])
    counts = Counter(job.rule for job in plan_run(call).jobs if job.rule != "all")
    assert counts["make_samples"] == 32
    assert counts["train_model"] == 5
    grouped = set(load_yaml(ROOT / PROFILE / "config.yaml")["groups"])
    num_ungrouped_jobs = sum(counts[rule] for rule in set(counts) - read_local_rules() - grouped)
    # Each shard's group is submitted as one job.
    assert num_ungrouped_jobs + counts["make_samples"] < 120


def test_a_shards_rules_are_one_group_except_the_download():
    groups = load_yaml(ROOT / PROFILE / "config.yaml")["groups"]
    assert set(groups.values()) == {"{shard}"}
    assert {"check_images", "make_samples", "build_consensus"} <= set(groups)
    assert "download_images" in read_local_rules() - set(groups)


def test_only_networks_ask_for_gpus_and_set_resources_overrides_a_trainings_request(project):
    site = ["gres=gpu:a100:1", "mem_mb=9000*attempt", "runtime=min(600*attempt,480)"]
    flags = ["-n", "-p", "--workflow-profile", PROFILE, "--configfile", "config/studies/lidc.yaml"]
    flags += ["--config", "seeds=[0]", "run_folds=[0]", "experiments=[ball, unet]"]
    flags += ["--set-resources", *(f"train_model:{entry}" for entry in site)]
    result = quorum(project, "train", *flags)
    assert result.returncode == 0, result.stdout

    def job(rule: str, experiment: str) -> str:
        blocks = re.split(r"^(?=(?:local)?rule \w+:)", result.stdout, flags=re.M)
        of_rule = [block for block in blocks if block.startswith(f"rule {rule}:")]
        (block,) = [block for block in of_rule if f"experiment={experiment}," in block]
        return block

    for rule in ("train_model", "predict_samples"):
        for part in ("nodes=1", "slurm_partition=gpu", "QUORUM_DEVICE=cuda"):
            assert part in job(rule, "unet")
    for rule in ("fit_baseline", "predict_baseline"):
        assert "slurm_partition=cpu" in job(rule, "ball")
        for part in (" gpu=", "gres", "QUORUM_DEVICE"):
            assert part not in job(rule, "ball")
    # The values of `site` at the first attempt.
    for part in ("gres=gpu:a100:1", "mem_mb=9000", "runtime=480"):
        assert part in job("train_model", "unet")


def test_no_rule_overrides_a_profiles_retries():
    paths = [*ROOT.glob("workflow/rules/**/*.smk"), *ROOT.glob("workflow/extensions/*/rules.smk")]
    assert not [path for path in paths if re.search(r"^ +retries:", path.read_text(), re.M)]


class Request(NamedTuple):
    """The resources of a training's job, and what its command should have because of them."""

    asked: str
    flags: str
    demands_gpu: bool
    uses_srun: bool = False


REQUESTS = [
    Request("gpu=4", "--devices 4 --nodes 1", demands_gpu=True),
    Request("gpu=0 gres=gpu:a100:2", "--devices 2 --nodes 1", demands_gpu=True),
    Request("mpi=srun nodes=2 tasks=8", "--devices 4 --nodes 2", demands_gpu=True, uses_srun=True),
    Request("gpu=0", "--devices 1 --nodes 1", demands_gpu=False),
]


@pytest.mark.parametrize(Request._fields, slow_except(REQUESTS, REQUESTS[0]))
def test_training_sees_the_gpus_that_its_job_asks_for(
    project, asked, flags, demands_gpu, uses_srun
):
    target = "results/train_model/unet/fold0_seed0/model.pt"
    base = ("-n", "--printshellcmds", "--workflow-profile", PROFILE, target)
    entries = [f"train_model:{entry}" for entry in asked.split()]
    result = snakemake(project, *base, "--set-resources", *entries)
    assert result.returncode == 0, result.stdout
    assert flags in result.stdout
    assert ("QUORUM_DEVICE=cuda" in result.stdout) == demands_gpu
    assert ("srun --nodes=2 --ntasks-per-node=4" in result.stdout) == uses_srun


@pytest.fixture(scope="module")
def resources() -> dict[str, dict[str, int]]:
    """Resources requested by each rule of the default run, from a dry run on a cluster."""
    result = snakemake(ROOT, "-n", "--forceall", "--executor", "slurm", "--jobs", "1")
    # Each job has a line `rule <name>:`, and later one like `    resources: mem_mb=100, ...`.
    blocks = re.findall(r"^rule (\w+):.*?^    resources: (.*?)$", result.stdout, re.M | re.S)
    pairs = {rule: re.findall(r"(\w+)=(\d+)", text) for rule, text in blocks}
    return {rule: {name: int(value) for name, value in asked} for rule, asked in pairs.items()}


def test_the_rules_that_count_against_gpus_are_those_that_start_python_for_one():
    """With plain `python`, a job that was given a GPU could fall back to the CPU."""
    rules = {name: body for name, body in read_rules().items() if "shell:" in body}
    counted = {name for name, body in rules.items() if re.search(r"gpu_share=|\*ON_GPU", body)}
    started_for_gpu = {name for name, body in rules.items() if "{params.python}" in body}
    # Its script also serves train_paper_network, which is counted.
    assert counted == started_for_gpu - {"run_paper"}


@pytest.mark.slow
def test_the_sites_gpus_also_serve_the_papers_studies(tmp_path):
    flags = ["-n", "--workflow-profile", ROOT / PROFILE, "--config", "papers=all"]
    flags += [f"download_files={{copies: {{luna16: {tmp_path}}}}}", "--", "reproduce_papers"]
    result = snakemake(ROOT, "--directory", tmp_path, *flags)
    assert result.returncode == 0, result.stdout
    assert "gpu=0" not in result.stdout
    for rule in ("recipe2021_train_model", "luna16_score_other_tasks", "train_paper_network"):
        job = re.search(rf"^rule {rule}:.*?resources: .*?$", result.stdout, re.M | re.S)
        assert " gpu=1" in job[0]
        assert "slurm_partition=gpu" in job[0]


def test_rules_request_their_measured_memory_and_time_plus_a_margin(resources):
    """Memory 1.5 times, plus 400 MB for Snakemake's processes in a job; time ten times."""
    measured = read_table(ROOT / "workflow" / "profiles" / "costs.csv", "costs")
    largest = measured.set_index("rule")
    assert {"make_samples", "train_model", "write_report"} <= set(largest.index) & set(resources)
    submitted = set(resources) - read_local_rules() - {"all"}
    for rule in sorted(submitted):
        asked = resources[rule]
        assert asked["mem_mb"] >= 1.5 * largest.loc[rule, "max_memory_mb"] + 400, rule
        # Snakemake's runtime is in minutes.
        assert asked["runtime"] * 60 >= 10 * largest.loc[rule, "max_wall_s"], rule


@pytest.mark.slow
def test_without_slurm_the_error_says_that_sbatch_is_missing(tmp_path):
    folder = fresh_project(tmp_path / "project")
    # A PATH with what Snakemake needs, but without SLURM's commands.
    programs = tmp_path / "bin"
    programs.mkdir()
    for name in ("bash", "sh", "env", "uname", "which"):
        (programs / name).symlink_to(shutil.which(name))
    result = submit(folder, PATH=f"{Path(sys.executable).parent}:{programs}")
    assert result.returncode != 0
    assert "error: the SLURM command sbatch was not found" in result.stdout, result.stdout
