"""Time a training step on the CPU beside another checkout's, and count what it passes through.

    python tests/bench/bench_step.py OTHER_CHECKOUT [--rounds 30]

Both checkouts take their steps in turns, so that other work on the machine slows both alike. A
step includes the cropping and augmentation. The times are medians of processor time on one thread.
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# Each is the side of the volumes [voxels], the number of structures, and changes to the plan.
VOLUMES = {
    "a first run with 13 organs": (96, 13, {"budget": 1}),
    "a first run with one structure": (96, 1, {"budget": 1}),
    "--study full, with crops of 32 voxels": (32, 15, {"batch_size": 2}),
}
NODULES = "the default on nodules"


def serve(case: str) -> None:
    """Take a step for each line of the input, and print its time. Last, print the counts."""
    from full_training import full_training
    from task_runs import EXPERIMENTS, make_runs, trainer_on

    from quorum.learning.training.step_sequence import Steps

    if case == NODULES:
        for name in EXPERIMENTS.keys() - {"segmentation"}:
            del EXPERIMENTS[name]
        with tempfile.TemporaryDirectory() as folder:
            task, store = make_runs(Path(folder), shard_size=2)["segmentation"]
    else:
        side_vox, num_structures, changes = VOLUMES[case]
        task, store = full_training(side_vox, num_structures, **changes)
    trainer = trainer_on("cpu", task, store)
    steps = Steps(task, store, seed=0)
    for line in sys.stdin:
        trainer.state.step = int(line)
        started_s = time.process_time()
        trainer.training_step(*steps[trainer.step])
        print(time.process_time() - started_s, flush=True)

    trainer.state.step = 0
    batches = list(trainer.batches(steps[0]))
    counts = {"in all": count_calls(lambda: trainer.training_step(*steps[0]))}
    counts["from the batch on"] = count_calls(lambda: task.training_step(trainer, batches))
    print(json.dumps(counts))


def count_calls(work) -> str:
    """Return how many of Quorum's files and named functions some work passes through."""
    functions = set()

    def note(frame, event, _):
        code = frame.f_code
        if event == "call" and "/scripts/quorum/" in code.co_filename and "<" not in code.co_name:
            functions.add((code.co_filename, code.co_qualname))

    sys.setprofile(note)
    work()
    sys.setprofile(None)
    return f"{len({file for file, _ in functions})} files and {len(functions)} functions"


def start(checkout: Path, case: str) -> subprocess.Popen:
    folders = [checkout / "scripts", checkout / "tests/helpers", checkout]
    variables = {"PYTHONPATH": os.pathsep.join(map(str, folders)), "OMP_NUM_THREADS": "1"}
    argv = [sys.executable, __file__, str(checkout), "--serve", case]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    return subprocess.Popen(argv, env=os.environ | variables, text=True, **pipes)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("other", type=Path)
    parser.add_argument("--rounds", type=int, default=30)
    parser.add_argument("--serve", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.serve:
        serve(options.serve)
        return
    for case in (NODULES, *VOLUMES):
        workers = {"other": start(options.other.resolve(), case), "this": start(ROOT, case)}
        times_s = {name: [] for name in workers}
        for number in range(options.rounds):
            for name, worker in workers.items():
                print(number, file=worker.stdin, flush=True)
                times_s[name].append(float(worker.stdout.readline()))
        print(case)
        for name, worker in workers.items():
            counts, _ = worker.communicate()
            step_ms = 1000 * statistics.median(times_s[name])
            print(f"  {name:5} {step_ms:5.0f} ms; {counts.strip()}", flush=True)


if __name__ == "__main__":
    main()
