"""Run the command `quorum` on one core, and record what ran where."""

import contextlib
import json
import os
import platform
import re
import subprocess
import sys
from pathlib import Path

import psutil

from quorum.core.files import write_text

_HERE = Path(__file__).resolve().parent
_SAMPLING_S = 10


def run_timed(folder: Path, timer: str, *arguments: str | Path) -> int:
    """Run `quorum` in a folder, and return the CPU time of all its processes [s].

    The time of earlier attempts with the same `timer` is added, so that a training which was
    interrupted and resumed counts in full. It is saved in the folder every few seconds.
    """
    path = folder / "cpu_s" / timer
    path.parent.mkdir(parents=True, exist_ok=True)
    earlier_s = float(path.read_text()) if path.exists() else 0.0
    before_s = _children_cpu_s()
    process = subprocess.Popen([sys.executable, "-m", "quorum", *arguments], cwd=folder)
    while process.poll() is None:
        with contextlib.suppress(subprocess.TimeoutExpired, psutil.NoSuchProcess):
            write_text(path, str(earlier_s + _running_cpu_s()))
            process.wait(_SAMPLING_S)
    total_s = earlier_s + _children_cpu_s() - before_s
    write_text(path, str(total_s))
    if process.returncode:
        raise SystemExit(f"quorum {arguments[0]} failed in {folder}")
    return round(total_s)


def describe_origin() -> dict[str, object]:
    """Return the commit and the processor of a run that starts now."""
    outputs = [f":(top,exclude){path}" for path in ("results", "docs", "README.md")]
    changes = _output_of("git", "status", "--porcelain", "--", ":/", *outputs)
    return {
        "commit": _output_of("git", "describe", "--always", "--exclude=*"),
        "has_uncommitted_changes": bool(changes),
        "processor": _processor(),
    }


def describe_network(folder: Path) -> dict[str, object]:
    """Return the size, the steps and the settings of the model in a folder of `train_model`."""
    trained = json.loads((folder / "record.json").read_text(encoding="utf-8"))
    return {
        "num_weights": trained["training"]["num_parameters"],
        "num_steps": trained["training"]["num_steps"],
        "settings": trained["run"]["experiment"]["settings"],
    }


def write_record(record: dict[str, object], path: Path) -> None:
    """Write a run's record as JSON."""
    write_text(path, json.dumps(record, indent=1) + "\n")


def _running_cpu_s() -> float:
    """Return the CPU time of the processes below this one, and of those that they waited for."""
    times = (child.cpu_times() for child in psutil.Process().children(recursive=True))
    return float(sum(t.user + t.system + t.children_user + t.children_system for t in times))


def _children_cpu_s() -> float:
    times = os.times()
    return times.children_user + times.children_system


def _processor() -> str:
    if platform.system() == "Darwin":
        return _output_of("sysctl", "-n", "machdep.cpu.brand_string")
    description = Path("/proc/cpuinfo").read_text()
    match = re.search(r"model name\s*: (.*)", description)
    name = match[1] if match else platform.machine()
    return f"{name}, {'with' if 'bf16' in description else 'without'} bf16"


def _output_of(*command: str) -> str:
    return subprocess.check_output(command, cwd=_HERE, text=True).strip()
