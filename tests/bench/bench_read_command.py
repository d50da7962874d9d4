"""Benchmark of the CPU time of `quorum read`, from its start to the report, over another commit's.

    git worktree add ../old 6e1b9983
    python tests/bench/bench_read_command.py FOLDER_OF_LIDC-IDRI-0001 ../old

Both run in turns, as a user starts them, unless `--threads` limits them. A first round fills
Python's caches and isn't counted. The target is a ratio of at most 0.5 over that commit.
Each runs in this environment, or in that of `--python` and `--other-python`.
"""

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

THIS_CLONE = Path(__file__).resolve().parents[2]


def main() -> None:
    """Print the median times, and their ratio."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("scan", type=Path)
    parser.add_argument("other_clone", type=Path)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--python", default=sys.executable, help="the one that runs this clone")
    parser.add_argument("--other-python", default=sys.executable)
    parser.add_argument("--threads", type=int, help="by default, each one's own choice")
    args = parser.parse_args()
    _, *pairs_s = [
        (
            read_s(THIS_CLONE, args.scan, args.python, args.threads),
            read_s(args.other_clone, args.scan, args.other_python, args.threads),
        )
        for _ in range(1 + args.rounds)
    ]
    print("rounds:", *(f"{this:.1f}/{other:.1f}" for this, other in pairs_s))
    this_s, other_s = map(statistics.median, zip(*pairs_s, strict=True))
    print(f"this clone {this_s:.1f} s; the other {other_s:.1f} s; ratio {this_s / other_s:.2f}")


def read_s(clone: Path, scan: Path, python: str, threads: int | None) -> float:
    """Return the user and system time in which a clone reads a scan [s]."""
    environment = os.environ | {"PYTHONPATH": str(clone / "scripts")}
    with tempfile.TemporaryDirectory() as temporary:
        out = Path(temporary, "out")
        command = [python, "-m", "quorum", "read", scan, "--out-folder", out]
        if threads:
            command += ["--threads", str(threads)]
            environment["OMP_NUM_THREADS"] = str(threads)
        started_s = children_s()
        subprocess.run(command, env=environment, capture_output=True, check=True)
        for name in ("report.html", "finding.sr.dcm"):
            assert (out / name).is_file(), f"{clone} wrote no {name}"
        has_runtime = b'data-file="wasm.wasm"' in (out / "report.html").read_bytes()
        assert has_runtime, f"the report is incomplete: run {python} -m quorum fetch"
        return children_s() - started_s


def children_s() -> float:
    """Return the CPU time of all finished child processes [s]."""
    times = os.times()
    return times.children_user + times.children_system


if __name__ == "__main__":
    main()
