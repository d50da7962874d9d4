"""Copies of the project, running Snakemake in them, and reading its dry runs, for tests."""

import compileall
import contextlib
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import yaml
from forked_snakemake import fork_snakemake
from made_once import made_before, made_once

from quorum.config.experiment import experiment_paths
from quorum.core.code_digest import import_closure, save_code_summaries
from quorum.core.yaml_files import Block, load_yaml, merge
from quorum.jobs.call import study_paths
from quorum.jobs.results_folder import records_mark

ROOT = Path(__file__).resolve().parents[2]
STEPS_IN_PROCESS = ROOT / "tests/helpers/steps_in_process.py"
PARTS = ("Snakefile", "Makefile", "config", "envs", "profiles", "scripts", "workflow")
# A copy has Python's compiled files, but not those that another process is writing.
BEING_WRITTEN = shutil.ignore_patterns("*.pyc.*", "*.json.[0-9]*", ".*", "*.egg-info")
_FLAGS_WITHOUT_JOBS = {"-n", "--list-rules", "--lint"}
# A network with few channels, and just enough steps to learn to outline a nodule.
TINY_TRAINING = {
    "network": {"channels": [4, 8, 16]},
    "batch_size": 4,
    "max_steps": 80,
    "validate_every_steps": 40,
    "checkpoint_every_steps": 40,
    "optimizer": {"learning_rate": 0.01},
    "schedule": {"warmup_steps": 5},
}
# Both shards get some. Their nodules are mostly solid: so few wouldn't teach ground glass.
TINY_PATIENTS = ["LIDC-IDRI-0031", "LIDC-IDRI-0398", "LIDC-IDRI-0507", "LIDC-IDRI-0695"]
TINY = yaml.safe_dump(
    {
        "select_nodules": {"num_patients": None, "patients": TINY_PATIENTS},
        "plan_shards": {"num_shards": 2},
        "split_patients": {"test_fraction": 0.0, "num_folds": 3},
        "train_model": TINY_TRAINING,
        "predict_samples": {"click_offsets_mm": [0, 4], "flips": False},
        "explain_predictions": {"num_samples": 1, "methods": ["grad_cam", "cam"]},
        "compare_experiments": {"bootstrap_resamples": 100},
        "experiments": ["ball", "unet"],
    }
)

# A short training, for any network.
FEW_STEPS = {
    "max_steps": 2,
    "batch_size": 2,
    "validate_every_steps": 2,
    "checkpoint_every_steps": 1,
    "schedule": {"warmup_steps": 1},
}
# With these settings a study runs all its rules, but each does little.
QUICK = {
    "train_model": FEW_STEPS,
    "run_folds": [0],
    "predict_samples": {"click_offsets_mm": [0], "flips": False},
    "explain_predictions": {"num_samples": 1, "patch_vox": [16, 32, 32]},
    "compare_experiments": {"bootstrap_resamples": 100},
    "write_report": {"max_viewer_nodules": 2},
}

# Variables of a run whose jobs all have a simulated GPU, as on a workstation with a real one.
ON_SIMULATED_GPU = {"QUORUM_DEVICE": "cuda", "PYTHONPATH": str(ROOT / "tests/helpers/gpu_site")}
# The same with a GPU too small for any samples, so that they are streamed.
ON_SMALL_SIMULATED_GPU = ON_SIMULATED_GPU | {"SIMULATED_GPU_MB": "0"}


def change(path: Path, settings: Block):
    """Merge settings into a YAML file."""
    path.write_text(yaml.safe_dump(merge(load_yaml(path), settings), sort_keys=False))


def fill_code_caches():
    """Compile and summarize all modules. Otherwise each copy of the project takes seconds to."""
    for package in [ROOT / "scripts/quorum", *ROOT.glob("workflow/extensions/*/quorum_*")]:
        compileall.compile_dir(package, quiet=2)
        paths = [path.relative_to(package.parent) for path in package.rglob("*.py")]
        import_closure(*(".".join(path.with_suffix("").parts) for path in paths))
    save_code_summaries()


def copy_project(folder: Path) -> Path:
    """Copy everything that a run needs to `folder`, without results, and return it."""
    folder.mkdir(parents=True, exist_ok=True)
    for part in PARTS:
        if (ROOT / part).is_dir():
            copy_folder(ROOT / part, folder / part, ignore=BEING_WRITTEN)
        else:
            shutil.copy2(ROOT / part, folder / part)
    return folder


def copy_folder(source: Path, destination: Path, ignore=None) -> Path:
    """Copy a folder with Python code, and return the copy."""
    return shutil.copytree(
        source, destination, symlinks=True, ignore=ignore, copy_function=_link_or_copy
    )


def _link_or_copy(source: str, destination: str):
    """Link what is in `__pycache__`, which is most of the bytes: it is replaced, never edited."""
    if "__pycache__" in source:
        with contextlib.suppress(OSError):  # as on another file system
            os.link(source, destination)
            return
    shutil.copy2(source, destination)


def reuse_annotations(project: Path, folder: str | Path = "results"):
    """Give a study the tiny run's tables of all of LIDC-IDRI's annotations, if that has run.

    They take a sixth of a short study's time. Only for studies that read and group as by default.
    """
    run = made_before("tiny_run")
    results = project / folder
    if run is None or results.exists():
        return
    # Each copy is newer than its inputs, so Snakemake keeps it.
    with contextlib.chdir(project):
        records_mark(Path(folder))
    for rule in ("list_series", "read_annotations", "group_annotations"):
        for folder in (rule, f"benchmarks/{rule}"):
            shutil.copytree(run / "results" / folder, results / folder, copy_function=shutil.copy)


def study_file(project: Path, name: str) -> Path:
    """Return a study's configuration in a copy of the project."""
    return project / study_paths()[name].relative_to(ROOT)


def experiment_file(project: Path, name: str) -> Path:
    """Return an experiment's file in a copy of the project."""
    return project / experiment_paths()[name].relative_to(ROOT)


def environment_of(variables: dict[str, str]) -> dict[str, str]:
    """Return this process' variables as if its Python environment were activated, plus these."""
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    return {**os.environ, "PATH": path, "OMP_NUM_THREADS": "1", **variables}


def call(folder: Path, *argv, **variables) -> subprocess.CompletedProcess:
    """Run a program in `folder`, with more environment `variables`; stdout includes stderr."""
    return subprocess.run(
        [str(argument) for argument in argv],
        cwd=folder,
        env=environment_of(variables),
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        check=False,
    )


def snakemake(folder: Path, *flags, **variables) -> subprocess.CompletedProcess:
    """Run Snakemake in `folder`. If the flags rule out any job, a fork saves half of the time."""
    # PYTHONPATH may name a `sitecustomize`, which only a new Python would import.
    if _FLAGS_WITHOUT_JOBS.intersection(flags) and "PYTHONPATH" not in variables:
        return fork_snakemake(folder, flags, environment_of(variables))
    return call(folder, sys.executable, "-m", "snakemake", *flags, **variables)


def shared_dry_run(study: str) -> subprocess.CompletedProcess:
    """Return a bundled study's dry run with its commands, made once for all tests.

    As after the default run, `results` belongs to the phantoms, and other sources are refused.
    """

    def copy_with_phantoms(folder: Path):
        (copy_project(folder) / "results").mkdir()
        source = '{"results_format": 3, "kind": "phantom", "root": null, "volumes": null}'
        (folder / "results/source.json").write_text(source)

    def plan(folder: Path):
        project = made_once("project_of_dry_runs", copy_with_phantoms)
        flags = ("-n", "-p", "--configfile", study_file(project, study))
        result = snakemake(project, *flags, QUORUM_REAL_DATA="")
        (folder / "result.json").write_text(json.dumps(vars(result)))

    saved = made_once(f"dry_run_of_{study}", plan) / "result.json"
    return subprocess.CompletedProcess(**json.loads(saved.read_text()))


def quorum(folder: Path, *flags, **variables) -> subprocess.CompletedProcess:
    """Run the command `quorum` of the project in `folder`."""
    variables = _importing_project(folder, variables)
    return call(folder, sys.executable, "-m", "quorum", *flags, **variables)


def call_steps(folder: Path, *flags, with_report: bool = False, **variables) -> str:
    """Call the steps of `quorum train` in one process, which must succeed; return its output.

    See steps_in_process.py, also for what `with_report` adds.
    """
    argv = (sys.executable, STEPS_IN_PROCESS, *["--with-report"] * with_report, *flags)
    result = call(folder, *argv, **_importing_project(folder, variables))
    assert result.returncode == 0, result.stdout[-4000:]
    return result.stdout


def _importing_project(folder: Path, variables: dict[str, str]) -> dict[str, str]:
    """Return the variables with the package of a copy of the project first in PYTHONPATH."""
    import_folders = [str(folder / "scripts"), variables.get("PYTHONPATH")]
    return variables | {"PYTHONPATH": os.pathsep.join(filter(None, import_folders))}


def tiny(folder: Path, *flags, **variables) -> subprocess.CompletedProcess:
    """Run Snakemake on the tiny configuration of `folder`."""
    # --configfile mustn't come last: it would take the targets after it for more files.
    base = ("--configfile", "config/tiny.yaml", "--cores", "2")
    return snakemake(folder, *base, *flags, **variables)


def planned_jobs(result: subprocess.CompletedProcess) -> set[str]:
    """Return the jobs listed by a dry run, as `rule` or `rule:<its first wildcard>`."""
    assert result.returncode == 0, result.stdout
    jobs = set()
    rule = None
    for line in result.stdout.splitlines():
        if line.startswith(("rule ", "localrule ")):
            rule = line.split()[1].rstrip(":")
            jobs.add(rule)
        elif line.startswith("    wildcards: "):
            # Such as `wildcards: experiment=unet, fold=0`. It belongs to the last rule above.
            jobs.discard(rule)
            first_wildcard = line.partition("=")[2].partition(",")[0]
            jobs.add(f"{rule}:{first_wildcard}")
    return jobs - {"all"}


def failed_logs(folder: Path) -> str:
    """Return the ends of all logs that contain an error."""
    ends = []
    for path in sorted(folder.glob("results/**/*.log")):
        text = path.read_text(errors="replace")
        if "Error" in text or "error:" in text:
            ends.append(f"\n--- {path}\n{text[-1500:]}")
    return "".join(ends)


def assert_trained_on_gpu(results: Path):
    """Check that a study has trained networks, and all of them on the simulated GPU."""
    logs = list(results.glob("logs/train_model/*/*.log"))
    assert logs, f"{results} has no log of a training"
    for log in logs:
        assert "device: cuda (simulated GPU" in log.read_text(), log


def report_text(results: Path) -> str:
    """Return the HTML of all pages of a study's report."""
    return "".join(page.read_text() for page in results.glob("write_report/*.html"))


def run_tiny(folder: Path):
    """Copy the project to `folder` and run `TINY` there; Snakemake's output goes to output.txt."""
    copy_project(folder)
    (folder / "config" / "tiny.yaml").write_text(TINY)
    result = tiny(folder)
    assert result.returncode == 0, result.stdout[-6000:] + failed_logs(folder)
    (folder / "output.txt").write_text(result.stdout)
