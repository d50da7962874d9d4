"""Benchmark of `make run` and `make test`: their CPU time, as a ratio to another commit's.

    python tests/bench/bench_first_commands.py OLD_CLONE NEW_CLONE run test

Both clones must be fresh, without results. Their installs aren't counted. The two take turns of a
few seconds, because a virtual machine's speed can change by a tenth from one run to the next. The
machine must be idle: threads that wait for a busy core tripled a training's CPU time.
"""

import argparse
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

INSTALLS = {"run": "env", "test": "test-env"}
TURN_S = 2


class Make:
    """A target that is being made in a clone, and that only runs during its turns."""

    def __init__(self, clone: Path, target: str) -> None:
        self.log = clone / "build" / f"{target}.log"
        self.log.parent.mkdir(exist_ok=True)
        with open(self.log, "w") as stream:
            self.process = subprocess.Popen(
                ["make", target], cwd=clone, stdout=stream, stderr=stream, process_group=0
            )
        os.killpg(self.process.pid, signal.SIGSTOP)
        self.cpu_s: float | None = None
        """The CPU time of all its processes, once it has ended."""

    def take_turn(self) -> None:
        """Let it run for `TURN_S`."""
        os.killpg(self.process.pid, signal.SIGCONT)
        time.sleep(TURN_S)
        has_ended, status, usage = os.wait4(self.process.pid, os.WNOHANG)
        if not has_ended:
            os.killpg(self.process.pid, signal.SIGSTOP)
            return
        self.cpu_s = usage.ru_utime + usage.ru_stime
        if status:
            print(f"make failed, so its time may mislead; see {self.log}", file=sys.stderr)


def cpu_seconds(clones: list[Path], target: str) -> list[float]:
    """Make a target in all clones in turns, and return each one's CPU time [s]."""
    makes = [Make(clone, target) for clone in clones]
    try:
        while running := [make for make in makes if make.cpu_s is None]:
            for make in running:
                make.take_turn()
    finally:
        # Ctrl-C doesn't reach them, and one would stay paused forever.
        for make in makes:
            if make.cpu_s is None:
                os.killpg(make.process.pid, signal.SIGKILL)
    return [make.cpu_s for make in makes]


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
        old_s, new_s = cpu_seconds(options.clones, target)
        print(f"make {target}: {new_s:.0f} of {old_s:.0f} CPU s, {new_s / old_s:.2f}", flush=True)


if __name__ == "__main__":
    main()
