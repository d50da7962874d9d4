"""Train on a set and predict its held-out images, on one core, and write a record of the run."""

import argparse
import json
import os
import platform
import re
import subprocess
import sys
from pathlib import Path

import yaml

HERE = Path(__file__).resolve().parent


def main() -> None:
    """Make or resume the run that the command line describes."""
    sets = yaml.safe_load((HERE / "sets.yaml").read_text(encoding="utf-8"))
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=sets)
    parser.add_argument("data", type=Path, help="the output of lay_out.py")
    parser.add_argument("out_record", type=Path)
    parser.add_argument("--budget", type=int, default=1)
    parser.add_argument("--seed", type=int, default=0)
    options = parser.parse_args()
    entry = sets[options.name]
    data = options.data.resolve()
    folder = options.out_record.parent
    is_resumed = (folder / "results").exists()
    commit = _output_of("git", "describe", "--always", "--exclude=*")
    outputs = [f":(top,exclude){path}" for path in ("results", "docs", "README.md")]
    changes = _output_of("git", "status", "--porcelain", "--", ":/", *outputs)

    settings = ["pathvars={results: results}", f"seeds=[{options.seed}]", *entry["config"]]
    flags = ["--cores", "1", "--config", *settings, f"train_model={{budget: {options.budget}}}"]
    training_s = _quorum(folder, "train", "--data", data / "training", *flags)
    paths = ["--models", "results", "--out-folder", "predictions"]
    prediction_s = _quorum(folder, "predict", data / "held_out/images", *paths)

    plans = sorted(folder.glob("results/plan_experiment/*.yaml"))
    record = {
        "set": options.name,
        "measure": entry["measure"],
        "budget": options.budget,
        "seed": options.seed,
        "commit": commit,
        "has_uncommitted_changes": bool(changes),
        "processor": _processor(),
        # The time that an interrupted attempt took is unknown.
        "training_cpu_s": None if is_resumed else training_s,
        "prediction_cpu_s": None if is_resumed else prediction_s,
        "plans": [yaml.safe_load(path.read_text(encoding="utf-8")) for path in plans],
    }
    options.out_record.write_text(json.dumps(record, indent=1) + "\n")


def _quorum(folder: Path, *arguments: str | Path) -> int:
    """Run a command in a folder, and return the CPU time of all its processes [s]."""
    before_s = _children_cpu_s()
    subprocess.run([sys.executable, "-m", "quorum", *arguments], cwd=folder, check=True)
    return round(_children_cpu_s() - before_s)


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
    return subprocess.check_output(command, cwd=HERE, text=True).strip()


if __name__ == "__main__":
    main()
