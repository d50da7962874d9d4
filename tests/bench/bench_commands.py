"""The CPU time of each command, on a small input and on one ten times as large, beside a release.

    python tests/bench/bench_commands.py OLD_CLONE WORK_FOLDER [--only compare ...]

Both clones run in this Python, in turns, with one thread. Each uses the studies that it has trained
itself. A time includes all subprocesses, and the memory is that of the largest one. The inputs are
synthetic. A growth above 10 means that a command's time grows faster than its input.

`doctor`, `fetch` and `export model` are left out, because they have no input that can grow.
"""

import argparse
import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
SCALES = (1, 10)
SHORT = "--cores 1 --config 'train_model={max_steps: 30}'"
SEGMENTER = "results/studies/discs1"
CLASSIFIER = "results/studies/classes1"
STUDY = "results/studies/{name}"


class Command(NamedTuple):
    """A command, in which `{input}` is the input's folder, `{name}` its name, and `{out}` new."""

    name: str
    source: str
    """The function of command_inputs.py that writes its input."""
    flags: str
    needs: tuple[str, ...] = ()
    """The commands that must have run before."""


TRAINED = ("train",)
COMMANDS = [
    Command("inspect", "discs", "inspect {input} --out-folder {out}"),
    Command("inspect, large PNGs", "large_pngs", "inspect {input} --out-folder {out}"),
    Command("compare, many cases", "many_cases", "compare {input} --out-folder {out}"),
    Command("compare, many labels", "many_labels", "compare {input} --out-folder {out}"),
    Command("plan", "discs", "plan --data {input}"),
    Command("train", "discs", "train --data {input} " + SHORT),
    Command("train, classifier", "classes", "train --data {input} " + SHORT),
    Command("status", "discs", "status", TRAINED),
    Command(
        "predict",
        "discs",
        f"predict {{input}}/images --models {SEGMENTER} --out-folder {{out}}",
        TRAINED,
    ),
    Command(
        "predict --heat-maps",
        "new_images",
        f"predict {{input}} --models {CLASSIFIER} --heat-maps --out-folder {{out}}",
        ("train, classifier",),
    ),
    Command(
        "evaluate",
        "other_discs",
        f"evaluate {{input}} --models {SEGMENTER} --out-folder {{out}}",
        TRAINED,
    ),
    Command("export onnx", "discs", f"export onnx {STUDY} --out-folder {{out}}", TRAINED),
    Command(
        "export masks",
        "discs",
        f"export masks --results {STUDY} --experiment unet --out-folder {{out}}",
        TRAINED,
    ),
    Command(
        "export samples",
        "discs",
        f"export samples --results {STUDY} --out-folder {{out}}",
        TRAINED,
    ),
    Command(
        "export mlflow",
        "discs",
        f"export mlflow --runs {STUDY}/train_model/unet/fold0_seed0 --store sqlite:///{{out}}.db",
        TRAINED,
    ),
    Command("clean", "discs", "clean", TRAINED),
    Command(
        "export dicom",
        "dicom_slices",
        "export dicom --images {input} --out-folder {out} --out-removed {out}_removed.csv "
        "--out-held-back {out}_held_back.csv",
    ),
    Command(
        "register",
        "volume_pair",
        "register {input}/fixed.nii.gz {input}/moving.nii.gz --out-folder {out}",
    ),
    Command("read", "chests", "read {input} --out-folder {out}"),
    Command(
        "score detections",
        "detections",
        "score detections --submission {input}/submission.csv --annotations {input}/nodules.csv "
        "--excluded {input}/excluded.csv --series {input}/series.csv --out-froc {out}.csv",
    ),
]


class Cost(NamedTuple):
    """What a command took."""

    cpu_s: float
    memory_mb: float


def run(clone: Path, flags: list[str], log: Path) -> Cost | None:
    """Run `quorum` in its log's folder; None if it fails, as a command that the clone lacks."""
    variables = os.environ | {"PYTHONPATH": str(clone / "scripts"), "QUORUM_DEVICE": "cpu"}
    variables |= {"OMP_NUM_THREADS": "1", "ITK_GLOBAL_DEFAULT_NUMBER_OF_THREADS": "1"}
    argv = [sys.executable, "-m", "quorum", *flags]
    with log.open("w") as stream:
        process = subprocess.Popen(
            argv, cwd=log.parent, env=variables, stdout=stream, stderr=stream
        )
        _, status, usage = os.wait4(process.pid, 0)
    return None if status else Cost(usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1000)


def write_input(function: str, folder: Path, scale: int) -> None:
    """Write an input in another process, since children inherit this one's peak of memory."""
    paths = os.pathsep.join([str(ROOT / "scripts"), str(ROOT / "tests/helpers")])
    argv = [sys.executable, Path(__file__).with_name("command_inputs.py"), function, folder]
    subprocess.run([*argv, str(scale)], env=os.environ | {"PYTHONPATH": paths}, check=True)


def measure(command: Command, scale: int, clone: Path, folder: Path) -> Cost | None:
    """Return a command's cost in a clone's working folder. Its input is written beside that."""
    source = folder.parent / "inputs" / f"{command.source}{scale}"
    if not source.exists():
        write_input(command.source, source, scale)
    out = f"{'_'.join(command.name.replace(',', '').split())}{scale}"
    flags = command.flags
    for key, value in {"input": source, "name": source.name, "out": out}.items():
        flags = flags.replace(f"{{{key}}}", shlex.quote(str(value)))
    return run(clone, shlex.split(flags), folder / f"{out}.log")


def warm_up(clone: Path, folder: Path) -> None:
    """Fill the caches that only a clone's very first run would fill."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    subprocess.run([sys.executable, "-m", "compileall", "-q", clone / "scripts"], check=True)
    run(clone, ["train", "--dry-run"], folder / "warm_up.log")


def describe(small: Cost | None, large: Cost | None) -> str:
    if small is None or large is None:
        return "failed | | |"
    growth = large.cpu_s / small.cpu_s
    return f"{small.cpu_s:.1f} | {large.cpu_s:.1f} | {growth:.1f} | {large.memory_mb:.0f}"


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("old_clone", type=Path)
    parser.add_argument("folder", type=Path, help="gets the inputs, and each command's log")
    names = [command.name for command in COMMANDS]
    parser.add_argument("--only", nargs="+", choices=names, default=names, metavar="COMMAND")
    options = parser.parse_args()
    needed = {name for each in COMMANDS if each.name in options.only for name in each.needs}

    work = options.folder.resolve()
    clones = {work / "old": options.old_clone.resolve(), work / "new": ROOT}
    for folder, clone in clones.items():
        warm_up(clone, folder)
    columns = ["small [s]", "large [s]", "growth", "memory [MB]"]
    print("| command |", *(f"{age}: {name} |" for age in ("old", "new") for name in columns))
    print("|---" * (1 + 2 * len(columns)) + "|")
    for command in (each for each in COMMANDS if each.name in {*options.only, *needed}):
        costs = {
            (folder, scale): measure(command, scale, clone, folder)
            for scale in SCALES
            for folder, clone in clones.items()
        }
        cells = [describe(*(costs[folder, scale] for scale in SCALES)) for folder in clones]
        print(f"| {command.name} | {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    main()
