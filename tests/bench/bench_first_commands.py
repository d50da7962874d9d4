"""Benchmark of `make run` and `make test`: their CPU time, as a ratio to another commit's.

    python tests/bench/bench_first_commands.py OLD_CLONE NEW_CLONE run test

Both clones must be fresh, without results. Their installs aren't counted. The two run one after the
other. The machine must be idle: threads that wait for a busy core tripled a training's CPU time.
"""

import argparse
import os
import subprocess
import sys
from pathlib import Path

INSTALLS = {"run": "env", "test": "test-env"}


def cpu_seconds(clone: Path, target: str) -> float:
    """Make a target in a clone, and return the CPU time of all its processes [s]."""
    log = clone / "build" / f"{target}.log"
    log.parent.mkdir(exist_ok=True)
    with open(log, "w") as stream:
        process = subprocess.Popen(["make", target], cwd=clone, stdout=stream, stderr=stream)
        _, status, usage = os.wait4(process.pid, 0)
    if status:
        print(f"make {target} failed, so its time may mislead; see {log}", file=sys.stderr)
    return usage.ru_utime + usage.ru_stime


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("clones", type=Path, nargs=2)
    parser.add_argument("targets", nargs="+", choices=list(INSTALLS))
    options = parser.parse_args()
    for clone in options.clones:
        if "run" in options.targets and (clone / "results/write_report").exists():
            sys.exit(f"{clone} has results already, so `make run` would do nothing there")
    for target in options.targets:
        for clone in options.clones:
            subprocess.run(["make", "--quiet", INSTALLS[target]], cwd=clone, check=True)
        old_s, new_s = (cpu_seconds(clone, target) for clone in options.clones)
        print(f"make {target}: {new_s:.0f} of {old_s:.0f} CPU s, {new_s / old_s:.2f}", flush=True)


if __name__ == "__main__":
    main()
