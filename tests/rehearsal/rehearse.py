"""Rehearse config/studies/lidc.yaml as it would run on a cluster: `make rehearsal`.

All 559 series are simulated, small, and served by a local S3 server. The study runs in
conda-forge's Python, through a real SLURM whose two nodes have a simulated GPU each and reach
nothing but their controller. Halfway through the shards, the run is killed and started again. Only
the number of steps and the disk budget differ from the study's own settings. The profile
also gives heat maps a GPU. To meet its time limit, it needs two idle cores.

The networks learn nothing, and the simulated GPU convolves with only the centre of each kernel, so
the report's numbers mean nothing.

It needs Linux, root, and micromamba, mamba or conda. `--patients 12` is a short trial, with four
shards and one run per experiment.
"""

import argparse
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import sysconfig
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import fake_series
import psutil
import yaml
from annotation_factory import REAL_TABLES
from s3_server import s3_server
from simulated_series import AnnotatedSeries, annotated_series, write_simulated_series
from slurm_cluster import MARK, Cluster, missing_reason, start_cluster
from slurm_runs import PROFILE, QUICK, WITHOUT_ACCOUNTING, wait_until_idle
from workflow_copy import ON_SIMULATED_GPU, ROOT, change, copy_project, failed_logs

from quorum.core.tables import read_table
from quorum.core.yaml_files import Block, load_yaml, merge
from quorum.data.download.disk_space import CUBE_MB

LIMIT_MINUTES = 90
NUM_SERIES = 559
NUM_NODULES = 897
FEW_STEPS = {"train_model": {"max_steps": 2}}
SHORT_TRIAL = {"plan_shards": {"num_shards": 4}, "run_folds": [0], "seeds": [0]}
STUDY = load_yaml(ROOT / "config/studies/lidc.yaml")
# Where a run keeps its images and their cubes: what `disk_budget_gb` limits.
BUDGETED_FOLDERS = (".partial", "download_images", "make_samples", "build_consensus")
POLL_EVERY_S = 0.2
NUM_NODES = 2
GPU_RULES = ("train_model", "predict_samples", "explain_predictions")


class Cohort(NamedTuple):
    """The simulated series, and the disk space that a run on them may take."""

    folders: dict[str, Path]
    """Each series' files, by its UID."""
    num_nodules: int
    budget_gb: float


@dataclass
class Rehearsal:
    """A copy of the project, and the Python that runs it."""

    project: Path
    python: Path
    settings: Block
    """The changes to lidc.yaml."""
    peak_gb: float = 0.0
    """The most that was seen in `BUDGETED_FOLDERS`."""

    @property
    def results(self) -> Path:
        return self.project / merge(STUDY, self.settings)["pathvars"]["results"]

    @property
    def environment(self) -> dict[str, str]:
        """The variables of an activated conda environment; jobs that ask for a GPU get one."""
        import_folders = [str(self.project / "scripts"), ON_SIMULATED_GPU["PYTHONPATH"]]
        inherited = {name: value for name, value in os.environ.items() if "QUORUM" not in name}
        return inherited | {
            "PATH": f"{self.python.parent}{os.pathsep}{os.environ['PATH']}",
            "PYTHONPATH": os.pathsep.join(import_folders),
            "SIMULATED_GPU_POINTWISE": "1",
        }

    def start(self, *flags: str) -> subprocess.Popen:
        """Start `quorum train` on the study with its changes."""
        (self.project / "changes.yaml").write_text(yaml.safe_dump(self.settings))
        argv = [self.python, "-m", "quorum", "train", *flags]
        argv += ["--study", "lidc", "--configfile", "changes.yaml"]
        return subprocess.Popen(argv, cwd=self.project, env=self.environment)

    def watch(self, run: subprocess.Popen) -> Iterator[int]:
        """Measure the disk until a run has ended, and yield the number of finished shards.

        Exits with the jobs' errors if the run fails.
        """
        while run.poll() is None:
            used_gb = sum(folder_gb(self.results / name) for name in BUDGETED_FOLDERS)
            self.peak_gb = max(self.peak_gb, used_gb)
            yield len(list(self.results.glob("make_samples/shard*.h5")))
            time.sleep(POLL_EVERY_S)
        if run.returncode:
            sys.exit(f"error: the run in {self.project} failed.{failed_logs(self.project)}")

    def finish(self, *flags: str) -> None:
        """Run to the end."""
        for _ in self.watch(self.start(*flags)):
            pass


def folder_gb(folder: Path) -> float:
    """Return the size of the files below a folder [GB]; those deleted meanwhile count as 0."""
    num_bytes = 0
    for parent, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                num_bytes += Path(parent, name).stat().st_size
    return num_bytes / 1e9


def install_conda_python(prefix: Path) -> Path:
    """Install conda-forge's build of this Python's version, and return its program.

    It uses this environment's packages, whose wheels fit any build of that version.
    """
    conda = shutil.which("micromamba") or shutil.which("mamba") or shutil.which("conda")
    if conda is None:
        sys.exit("error: there is no conda; expected micromamba, mamba or conda on the PATH.")
    version = sysconfig.get_python_version()
    argv = [conda, "create", "--yes", "--quiet", "--prefix", prefix]
    subprocess.run([*argv, "--channel", "conda-forge", f"python={version}"], check=True)
    packages = sysconfig.get_path("purelib")
    link = prefix / "lib" / f"python{version}" / "site-packages" / "pinned_packages.pth"
    link.write_text(f"import site; site.addsitedir({packages!r})\n")
    return prefix / "bin" / "python"


def list_annotated_series(rehearsal: Rehearsal) -> list[AnnotatedSeries]:
    """Return the series that the study selects; its own rules list them, in another folder."""
    settings = merge(rehearsal.settings, {"pathvars": {"results": "selection"}})
    selection = Rehearsal(rehearsal.project, rehearsal.python, settings)
    selection.finish("selection/select_nodules/nodules.csv")
    nodules = read_table(selection.results / "select_nodules/nodules.csv", "nodules")
    tables = {name: selection.results / path for name, path in REAL_TABLES.items()}
    return annotated_series(nodules, tables)


def simulate_cohort(all_series: list[AnnotatedSeries], folder: Path) -> Cohort:
    """Write the simulated series into a folder, and scale the study's disk budget to them."""
    folders = {series.row.series_uid: folder / series.row.series_uid for series in all_series}
    for series in all_series:
        write_simulated_series(folders[series.row.series_uid], series)
    num_nodules = sum(len(series.nodules) for series in all_series)

    # The images shrink, and so does their part of the budget. The cubes have their real size.
    real_gb = sum(series.row.num_bytes for series in all_series) / 1e9
    shrinkage = folder_gb(folder) / real_gb
    cubes_gb = num_nodules * CUBE_MB / 1e3
    budget_gb = cubes_gb + shrinkage * (STUDY["source"]["disk_budget_gb"] - cubes_gb)
    print(f"{len(folders)} series of {folder_gb(folder):.2f} GB, for {real_gb:.1f} GB", flush=True)
    return Cohort(folders, num_nodules, float(budget_gb))


def kill_halfway(rehearsal: Rehearsal, cluster: Cluster, flags: list[str]) -> None:
    """Start the run, and kill it with all its jobs once half of the shards have their samples."""
    num_shards = merge(STUDY, rehearsal.settings)["plan_shards"]["num_shards"]
    run = rehearsal.start(*flags)
    if not any(num_done >= num_shards // 2 for num_done in rehearsal.watch(run)):
        sys.exit("error: the run ended before it could be killed.")
    head = psutil.Process(run.pid)
    for process in (head, *head.children(recursive=True)):
        with contextlib.suppress(psutil.NoSuchProcess):
            process.kill()
    run.wait()
    cluster.run("scancel", "--user=root")
    wait_until_idle(cluster)
    print("killed; starting again", flush=True)


def probe_node(rehearsal: Rehearsal, endpoint: str) -> dict[str, bool]:
    """Return what a job on the node finds, as statements with whether they hold."""

    def run_on_node(*argv: str) -> subprocess.CompletedProcess:
        options = {"env": rehearsal.environment, "capture_output": True, "text": True}
        return subprocess.run(["srun", *argv], cwd="/", check=False, **options)

    python = run_on_node("python", "-c", "import sys; print(sys.executable)").stdout.strip()
    routes = run_on_node("ip", "-json", "route").stdout
    download = run_on_node("python", "-c", f"import urllib.request as r; r.urlopen({endpoint!r})")
    return {
        "jobs run in conda-forge's Python": python == str(rehearsal.python),
        "the node has no gateway": not any("gateway" in route for route in json.loads(routes)),
        "the node can't reach the S3 server": "URLError" in download.stderr,
    }


def check_results(rehearsal: Rehearsal, cohort: Cohort) -> dict[str, bool]:
    """Return what a finished run must have left, as statements with whether they hold."""
    results = rehearsal.results
    samples = read_table(results / "check_samples/samples.csv", "samples")
    report = (results / "write_report/index.html").read_text()
    logs = [log for rule in GPU_RULES for log in results.glob(f"logs/{rule}/*/*.log")]
    on_gpu = [log for log in logs if "device: cuda (simulated GPU" in log.read_text()]
    num_nodules = cohort.num_nodules
    peak = f"{rehearsal.peak_gb:.3f} GB at their peak, of {cohort.budget_gb:.3f} GB"
    return {
        f"all {num_nodules} nodules have a sample": len(samples) == num_nodules,
        "the report counts them": bool(re.search(rf"\b{num_nodules} nodules", report)),
        f"all {len(logs)} jobs of networks used the GPU": bool(logs) and on_gpu == logs,
        f"images and cubes took {peak}": 0 < rehearsal.peak_gb <= cohort.budget_gb,
        "no image is left": not any(results.rglob("*.dcm")),
    }


def rehearse(folder: Path, num_patients: int | None) -> dict[str, bool]:
    """Run the rehearsal in an empty folder; return statements with whether they hold."""
    settings = FEW_STEPS | {"explain_predictions": {"num_samples": 2}}
    if num_patients:
        settings = settings | SHORT_TRIAL | {"select_nodules": {"num_patients": num_patients}}
    project = copy_project(folder / "project")
    # As a site may choose, so that explaining meets the GPU too.
    on_gpu = {"explain_predictions": {"slurm_partition": "gpu", "gpu": 1}}
    change(project / PROFILE / "config.yaml", {"set-resources": on_gpu})
    rehearsal = Rehearsal(project, install_conda_python(folder / "conda"), settings)
    cohort = simulate_cohort(list_annotated_series(rehearsal), folder / "series")
    index = folder / "index.parquet"
    fake_series.write_index(index, cohort.folders)

    flags = ["--workflow-profile", PROFILE, *QUICK, *WITHOUT_ACCOUNTING]
    with (
        s3_server() as endpoint,
        start_cluster(folder / MARK, NUM_NODES, is_offline=True) as cluster,
    ):
        fake_series.move_to_server(endpoint, cohort.folders)
        source = {"endpoint": endpoint, "index": str(index), "disk_budget_gb": cohort.budget_gb}
        rehearsal.settings = settings | {"source": source}
        checks = probe_node(rehearsal, endpoint)
        kill_halfway(rehearsal, cluster, flags)
        rehearsal.finish(*flags)

    if not num_patients:
        is_whole = (len(cohort.folders), cohort.num_nodules) == (NUM_SERIES, NUM_NODULES)
        checks[f"the study has {NUM_SERIES} series and {NUM_NODULES} nodules"] = is_whole
    return checks | check_results(rehearsal, cohort)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--patients", type=int, help="for a short trial; by default all")
    parser.add_argument("--folder", type=Path, default=ROOT / "build", help="where to work")
    arguments = parser.parse_args()
    if reason := missing_reason():
        sys.exit(f"error: no SLURM cluster can be started here ({reason}).")
    folder = arguments.folder.resolve() / "rehearsal"
    shutil.rmtree(folder, ignore_errors=True)

    started_s = time.monotonic()
    checks = rehearse(folder, arguments.patients)
    minutes = (time.monotonic() - started_s) / 60
    checks[f"it took {minutes:.0f} minutes, of {LIMIT_MINUTES}"] = minutes < LIMIT_MINUTES
    for statement, holds in checks.items():
        print(f"{'ok' if holds else 'FAILED':<8}{statement}")
    if not all(checks.values()):
        sys.exit(f"error: the rehearsal in {folder} failed a check.")


if __name__ == "__main__":
    main()
