"""The record of a run: settings, hardware, results, and sources of non-determinism."""

import ctypes
import json
import platform
import re
import shutil
import subprocess
import sys
from pathlib import Path
from resource import RUSAGE_CHILDREN, RUSAGE_SELF, getrusage

import torch

from quorum.core.files import write_text

# ASSUME: if git takes longer, for example on a slow disk, the record omits its state (choice).
GIT_S = 60.0
POWERCAP = Path("/sys/class/powercap")
MAXRSS_UNIT_BYTES = 1 if sys.platform == "darwin" else 1024  # getrusage(2)
MICROJOULE = 1e-6
MILLIJOULE = 1e-3


def hardware(*, uses_gpu: bool) -> dict:
    """Return this process's hardware, processor time and peak memory, with its children's."""
    cpus = Path("/proc/cpuinfo").read_text() if sys.platform == "linux" else ""
    named = re.search(r"^model name\s*: *(.*\S)", cpus, re.M)
    has_gpu = uses_gpu and torch.cuda.is_available()
    own, children = getrusage(RUSAGE_SELF), getrusage(RUSAGE_CHILDREN)
    return {
        "cpu_s": round(sum(usage.ru_utime + usage.ru_stime for usage in (own, children)), 1),
        "processor": named[1] if named else platform.processor() or platform.machine(),
        "gpu": torch.cuda.get_device_name(0) if has_gpu else None,
        "gpu_peak_memory_mb": torch.cuda.max_memory_allocated() // 10**6 if has_gpu else None,
        "threads": torch.get_num_threads(),
        "peak_memory_mb": own.ru_maxrss * MAXRSS_UNIT_BYTES // 10**6,
        "peak_memory_children_mb": children.ru_maxrss * MAXRSS_UNIT_BYTES // 10**6,
    }


def git_state(folder) -> dict | None:
    """Return a folder's commit, and whether files differ from it; None without git."""
    words = ["git", "-C", folder, "status", "--porcelain=v2", "--branch", "--untracked-files=no"]
    try:
        text = subprocess.check_output(words, stderr=subprocess.DEVNULL, text=True, timeout=GIT_S)
    except (OSError, subprocess.SubprocessError):
        return None
    commit, *others = text.splitlines()  # `# branch.oid <commit>`, other headers, changed files
    return {"commit": commit.split()[-1], "is_changed": any(line[0] != "#" for line in others)}


def not_deterministic(settings: dict) -> str:
    """Return what may differ between two machines or two runs."""
    if settings["method"] != "network":
        return "nothing"
    where = "between machines, thread counts and releases of torch"
    if settings["is_deterministic"]:
        return f"the weights' last digits {where}"
    return f"the weights' last digits {where}, and on a GPU between two runs"


def write_record(path, plan: dict, *, notes: dict, made_by: dict):
    """Write record.json; `notes` has the results of the run, `made_by` its provenance."""
    record = {
        **notes,
        "plan": plan,
        "hardware": hardware(uses_gpu=bool(notes.get("num_gpus"))),
        "git": git_state(Path(__file__).resolve().parent),
        "not_deterministic": not_deterministic(plan["settings"]),
        "made_by": made_by,
    }
    write_text(path, json.dumps(record, indent=1, sort_keys=True) + "\n")


class Board:
    """Writes the history, with that of a resumed run, as TensorBoard files, if given a folder."""

    def __init__(self, folder, history: list):
        self.logger = None
        if folder is not None:
            from lightning_fabric.loggers import TensorBoardLogger

            shutil.rmtree(folder, ignore_errors=True)
            self.logger = TensorBoardLogger(folder, name="", version="")
            for row in history:
                self.add(row)

    def add(self, row: dict):
        """Write one row, except values that aren't curves."""
        if self.logger:
            curves = {k: v for k, v in row.items() if k not in ("step", "epoch", "duration_s")}
            self.logger.log_metrics(curves, row["step"])

    def close(self):
        """Write remaining data, and take the machine's name out of the files' names."""
        if self.logger:
            self.logger.finalize("success")
            for number, path in enumerate(sorted(Path(self.logger.log_dir).glob("events.*"))):
                path.rename(path.with_name(f"events.out.tfevents.{number}"))


class EnergyMeter:
    """Joules since the last reading, from NVML and RAPL; None if the hardware has no counter."""

    def __init__(self, device: str, folder: Path = POWERCAP):
        self.device, self.folder = device, folder
        self.last = self.counters()

    def counters(self) -> dict:
        """Return the joules of each counter, and where it wraps around, by name."""
        found = {}
        for domain in sorted(self.folder.glob("intel-rapl:*")):
            # A package includes its cores, so nested domains would be counted twice.
            if domain.name.count(":") != 1:
                continue
            try:
                count = int((domain / "energy_uj").read_text())
                highest = int((domain / "max_energy_range_uj").read_text())
            except (OSError, ValueError):
                continue
            found[domain.name] = (count * MICROJOULE, highest * MICROJOULE)
        if self.device == "cuda":
            found |= gpu_counters()
        return found

    def spent_j(self):
        """Return the joules since the last call (or the start), or None if unknown."""
        last, self.last = self.last, self.counters()
        both = [name for name in self.last if name in last]
        # A counter that is lower than before has wrapped around once.
        steps = [(self.last[name][0] - last[name][0]) % self.last[name][1] for name in both]
        return sum(steps) if steps else None


def gpu_counters() -> dict:
    """Return the joules of every GPU from NVML; empty if it is missing."""
    try:
        library = ctypes.CDLL("libnvidia-ml.so.1")
    except OSError:
        return {}
    found, count = {}, ctypes.c_uint()
    if library.nvmlInit_v2() or library.nvmlDeviceGetCount_v2(ctypes.byref(count)):
        return {}
    for number in range(count.value):
        handle, total = ctypes.c_void_p(), ctypes.c_ulonglong()
        if library.nvmlDeviceGetHandleByIndex_v2(number, ctypes.byref(handle)):
            continue
        if not library.nvmlDeviceGetTotalEnergyConsumption(handle, ctypes.byref(total)):
            found[f"gpu{number}"] = (total.value * MILLIJOULE, float(2**64) * MILLIJOULE)
    library.nvmlShutdown()
    return found
