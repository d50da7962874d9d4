"""The recipe for hospitals in README.md, run as it is written."""

import json
import re
import shutil
import subprocess

import pytest
import torch
import yaml
from flower_processes import (
    EXTENSION,
    FLOWER_PYTHON,
    TIMEOUT_S,
    flower_variables,
    free_address,
    require_flower,
)
from model_factory import NUM_FOLDS, weights_of
from needs import ROOT
from shard_factory import make_consensus

pytestmark = pytest.mark.slow

README = (EXTENSION / "README.md").read_text(encoding="utf-8")
SECTION = README.partition("## Train with other hospitals")[2]
PREPARATION, RECIPE = re.findall(r"```bash\n(.*?)```", SECTION, re.DOTALL)


def test_the_make_and_snakemake_targets_of_the_preparation_exist(tmp_path):
    make_target, workflow_target = re.fullmatch(
        r'make (\S+)\nmake run ARGS="(\S+)"\n', PREPARATION
    ).groups()
    subprocess.run(["make", "--dry-run", make_target], cwd=ROOT, check=True)
    dry_run = ["snakemake", "--dry-run", "--directory", tmp_path, "--", workflow_target]
    subprocess.run(dry_run, cwd=ROOT, check=True)


@pytest.mark.release
def test_the_recipe_trains_a_model(cohort, tmp_path):
    require_flower()
    study = yaml.safe_load((EXTENSION / "config/experiments/sites_federated.yaml").read_text())
    experiment = cohort.write_experiment(
        strategy=study["strategy"] | {"rounds": 2},
        training_samples=study["training_samples"],
        has_validation_fold=study["has_validation_fold"],
    )
    results = {
        "plan_experiment/sites_federated.yaml": experiment,
        "split_patients/splits.csv": cohort.splits,
        **{f"make_samples/{shard.name}": shard for shard in cohort.shards},
        **{f"build_consensus/{path.name}": path for path in make_consensus(cohort.shards)},
    }
    for name, source in results.items():
        (tmp_path / "results" / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source, tmp_path / "results" / name)
    (tmp_path / "workflow").symlink_to(ROOT / "workflow")
    (tmp_path / ".venv-federated").symlink_to(FLOWER_PYTHON.parents[1])

    # The test's cohort is smaller than the default run's.
    recipe = RECIPE.replace("north.pem=66", "north.pem=16")
    recipe = recipe.replace("--num-folds 5", f"--num-folds {NUM_FOLDS}")
    recipe = recipe.replace("127.0.0.1:8765", free_address())
    # If the site fails, the server mustn't wait for it.
    script = "trap 'kill $(jobs -p) 2> /dev/null || true' EXIT\n" + recipe
    subprocess.run(
        ["bash", "-e", "-c", script],
        cwd=tmp_path,
        env=flower_variables(),
        check=True,
        timeout=TIMEOUT_S,
    )

    record = json.loads((tmp_path / "rounds.json").read_text())
    assert record["left_out"] == {}
    assert len(record["rounds"]) == 2
    assert all(torch.isfinite(weight).all() for weight in weights_of(tmp_path / "joint").values())
