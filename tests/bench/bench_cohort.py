"""Benchmark of a cohort's growth: is time linear, is memory flat, are the tables the same?

    python tests/bench/bench_cohort.py FOLDER_OF_SERIES_FOLDERS --num-scans 200

Real series are copied under new UIDs, and every tenth is a follow-up of the one before. A fifth of
them is read on two cores, and then the rest is added. Then all are read anew through a one-node
SLURM cluster, which needs root and Debian's SLURM packages, like the tests. 200 scans take 18 GB.
"""

import argparse
import filecmp
import resource
import sys
import tempfile
import time
from pathlib import Path

import pydicom

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "helpers"))
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "slurm"))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "scripts"))

from cohort_factory import copy_under_new_uids
from slurm_cluster import MARK, missing_reason, start_cluster
from slurm_runs import PROFILE, QUICK, WITHOUT_ACCOUNTING
from workflow_copy import copy_project, failed_logs, quorum

from quorum.core.tables import read_benchmarks

FOLLOW_UP_EVERY = 10
TABLES = ("scans.csv", "details.csv", "timelines.csv")
ON_TWO_CORES = ("--cores", "2")
ON_SLURM = ("--workflow-profile", PROFILE, *QUICK, *WITHOUT_ACCOUNTING)


def main() -> None:
    """Print time and memory of the three runs; exit with an error if their tables differ."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--num-scans", type=int, default=200)
    args = parser.parse_args()
    if reason := missing_reason():
        sys.exit(reason)
    sources = ct_folders(args.folder)
    num_first = max(1, args.num_scans // 5)

    with tempfile.TemporaryDirectory(prefix=MARK) as temporary:
        project = copy_project(Path(temporary, "project"))
        for numbers in (range(num_first), range(num_first, args.num_scans)):
            add_scans(sources, numbers, project / "scans")
            print(f"on two cores, {len(numbers)} new scans:")
            run(project, "results/local", *ON_TWO_CORES)
        print(f"on SLURM, {args.num_scans} scans:")
        with start_cluster(Path(temporary, MARK)):
            run(project, "results/slurm", *ON_SLURM)

        local, slurm = (project / "results" / name / "collect_scans" for name in ("local", "slurm"))
        same_tables, _, _ = filecmp.cmpfiles(local, slurm, TABLES, shallow=False)
    if different := set(TABLES) - set(same_tables):
        sys.exit(f"these tables differ: {', '.join(sorted(different))}")
    print(f"the same, byte for byte: {', '.join(TABLES)}")


def ct_folders(parent: Path) -> list[Path]:
    """Return the folders in a folder that hold a CT series, those with the fewest files first."""
    folders = []
    for folder in sorted(parent.iterdir()):
        first_file = next(folder.glob("*.dcm"), None)
        if first_file and pydicom.dcmread(first_file, stop_before_pixels=True).Modality == "CT":
            folders.append(folder)
    return sorted(folders, key=lambda folder: len(list(folder.iterdir())))


def add_scans(sources: list[Path], numbers: range, folder: Path) -> None:
    """Write the scans of these numbers. The patients have the sources in turn.

    Every `FOLLOW_UP_EVERY`th scan is of the same patient as the scan before it, a year later.
    """
    for number in numbers:
        num_follow_ups, remainder = divmod(number + 1, FOLLOW_UP_EVERY)
        is_follow_up = remainder == 0
        patient_number = number - num_follow_ups
        patient_id = f"patient{patient_number:04d}"
        date = "20240101" if is_follow_up else "20230101"
        source = sources[patient_number % len(sources)]
        copy_under_new_uids(source, folder / patient_id / date, patient_id=patient_id, date=date)


def run(project: Path, out_folder: str, *flags: str) -> None:
    """Read the project's folder `scans`, and print the time, and each rule's largest memory."""
    started_s = time.monotonic()
    cpu_before_s = children_cpu_s()
    result = quorum(project, "cohort", "scans", "--out-folder", out_folder, *flags)
    if result.returncode:
        sys.exit(result.stdout + failed_logs(project))
    wall_s = time.monotonic() - started_s
    cpu_s = children_cpu_s() - cpu_before_s
    print(f"  {wall_s:.0f} s; {cpu_s:.0f} s of CPU, without any jobs of SLURM")
    jobs = read_benchmarks(project / out_folder / "benchmarks").groupby("rule")["max_rss"]
    for rule, memory_mb in jobs:
        print(
            f"  {rule}: {len(memory_mb)} jobs so far, at most {memory_mb.max():.0f} MB", flush=True
        )


def children_cpu_s() -> float:
    """Return the CPU time of all processes that this one has started and waited for [s]."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


if __name__ == "__main__":
    main()
