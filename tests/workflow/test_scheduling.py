"""Which jobs Snakemake starts, and in what order: the real rules, with substitutes for steps."""

import pytest
from own_folders import folder_per_class
from substitute_steps import read_events, rules_run, substitute_steps
from workflow_copy import failed_logs, quorum, snakemake

from quorum.core.yaml_files import load_yaml

pytestmark = pytest.mark.slow

# As on Apple silicon without Rosetta: PuLP finds its solver, but the system can't execute it.
FOREIGN_SOLVER = """\
import errno, sys

def refuse(event, arguments):
    if event == "subprocess.Popen" and str(arguments[0]).endswith("cbc"):
        raise OSError(errno.ENOEXEC, "Bad CPU type in executable")

sys.addaudithook(refuse)
"""
STREAMED = ("--config", "source={kind: idc, concurrent_shards: 2}")


@pytest.fixture
def project(project):
    substitute_steps(project)
    return project


@pytest.fixture
def foreign_solver(tmp_path) -> dict[str, str]:
    (tmp_path / "sitecustomize.py").write_text(FOREIGN_SOLVER)
    return {"PYTHONPATH": str(tmp_path)}


def shards(count: int) -> list[str]:
    return [f"results/make_samples/shard{number:02d}.h5" for number in range(count)]


def succeed(result, project) -> str:
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)
    return result.stdout


def edit(path, old: str, new: str):
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new))


def test_streaming_keeps_two_shards_on_disk_and_needs_no_solver(project, foreign_solver):
    """There are free cores for more downloads, so only the shares and priorities limit them."""
    flags = [*shards(12), "--cores", "6", *STREAMED, "plan_shards={num_shards: 12}"]
    with_solver = snakemake(project, "--scheduler=ilp", *flags, **foreign_solver)
    assert "Bad CPU type" in with_solver.stdout

    succeed(snakemake(project, *flags, **foreign_solver), project)
    events = read_events(project)
    assert sum(rule == "make_samples" for rule, _, _ in events) == 12
    assert max(num_shards for _, _, num_shards in events) == 2
    assert not list(project.glob("results/download_images/shard??"))


def test_quorum_needs_no_solver_with_a_profile_of_the_user(project, foreign_solver):
    (project / "own.yaml").write_text("cores: 2\n")
    flags = ["results/group_annotations/nodules.csv", "--workflow-profile", "own.yaml"]
    succeed(quorum(project, "train", *flags, **foreign_solver), project)


def test_every_bundled_profile_has_the_defaults_scheduler_and_triggers(root):
    default = load_yaml(root / "profiles/default/config.yaml")
    for path in root.glob("workflow/profiles/*/config.yaml"):
        for key in ("scheduler", "rerun-triggers"):
            assert load_yaml(path)[key] == default[key], path


def test_an_edited_command_or_script_repeats_its_rule(project):
    targets = [*shards(1), "results/split_patients/splits.csv"]
    flags = [*targets, "--cores", "2", *STREAMED, "plan_shards={num_shards: 1}"]
    succeed(snakemake(project, *flags), project)
    assert "download_images" in rules_run(project)

    rules = project / "workflow" / "rules"
    edit(rules / "train.smk", '" --out-assignments ', '" --edited --out-assignments ')
    succeed(snakemake(project, *flags), project)
    assert rules_run(project) == ["split_patients"]

    edit(project / "scripts/train/split_patients.py", "0.03", "0.02")
    succeed(snakemake(project, *flags), project)
    assert rules_run(project) == ["split_patients"]


def test_until_makes_a_folders_model(project):
    folder_per_class(project / "mine")
    flags = ["train", "--data", "mine", "--until", "train_model", "--config", "run_folds=[0]"]
    succeed(quorum(project, *flags), project)
    results = project / "results/studies/mine"
    assert (results / "train_model/classes/fold0_seed0/model.pt").is_file()
    assert "predict_samples" not in rules_run(project)
