"""What `make run` prints: the running steps, updated in place, and at the end any error."""

import csv
import re
import shutil
import sys
import time
from collections import defaultdict
from pathlib import Path

from quorum.jobs.run_log import Job, Status, in_words

# Without a terminal, a long step is reported again after this time [s].
REMIND_EVERY_S = 600.0
# Tables in the results folder.
SAMPLES, LEFT_OUT = "check_samples/samples.csv", "check_samples/dropped.csv"
NAMES = "list_samples/names.csv"
KILLED = "exit status 137"
# Snakemake's own files: its notes in this folder, its cache at home.
DENIED = re.compile(r"^(?:Permission|OS)Error: \[Errno (?:1|13|30)\] (.+): '(.+)'$", re.M)


class Console:
    """Show a run: updated in place on a terminal, otherwise one line per rule as it starts."""

    def __init__(self):
        self.is_terminal = sys.stdout.isatty()
        self.height, self.told, self.last_s = 0, set(), time.time()

    def show(self, status: Status):
        """Show what has changed; a run without steps is still being planned."""
        if not status.plan:
            if self.is_terminal:
                self.draw(["planning the run"])
            return
        now_s = time.time()
        progress = status.progress(now_s)
        if self.is_terminal:
            self.draw([progress, *status.running_lines()])
            return
        begun = dict.fromkeys(job.rule for job in status.jobs.values())  # in the order they began
        new = [rule for rule in begun if rule not in self.told | {"all"}]
        if not new and now_s - self.last_s > REMIND_EVERY_S:
            new = list(dict.fromkeys(job.rule for job in status.of_state("running")))
        for rule in new:
            print(f"{progress}: {status.sentences[rule]} ({rule})", flush=True)
            self.last_s = now_s
        self.told |= set(new)

    def end(self, status: Status):
        """Replace the steps by how many were done, if there were any."""
        duration = in_words(time.time() - status.start_s)
        line = f"{len(status.of_state('done'))} of {status.num_steps} steps done in {duration}"
        self.draw([line] if status.plan else [])

    def draw(self, lines: list):
        """Overwrite the lines printed before; no line wraps or scrolls."""
        width, height = shutil.get_terminal_size()
        lines = [line[: width - 1] for line in lines[: height - 1]]
        back = f"\x1b[{self.height}F\x1b[J" if self.height else ""
        print(back + "".join(f"{line}\n" for line in lines), end="", flush=True)
        self.height = len(lines)


def samples_told(results: Path) -> list:
    """Return how many samples are used, and which tables say what was left out and who is who."""
    used, left_out, names = (num_rows(results / path) for path in (SAMPLES, LEFT_OUT, NAMES))
    if used is None or left_out is None:
        return []
    where = f"; {left_out} left out: see {results / LEFT_OUT}" if left_out else ""
    lines = [f"{used} of {used + left_out} cases used{where}"]
    if repaired := num_rows(results / SAMPLES, "repairs"):
        lines.append(f"{repaired} used after repairs: see column repairs in {results / SAMPLES}")
    if names:
        lines.append(f"patients have pseudonyms; who is who: {results / NAMES} (don't share it)")
    return lines


def num_rows(path: Path, filled: str = "") -> int | None:
    """Return the number of rows of a CSV table, or of those with a column `filled`; or None."""
    if not path.is_file():
        return None
    with open(path, newline="", encoding="utf-8") as stream:
        return sum(1 for row in csv.DictReader(stream) if not filled or row.get(filled))


def last_words(status: Status, output: str) -> list:
    """Return what to print after a failed run, with the most helpful line last."""
    if "No space left on device" in output:
        return [
            "error: the disk filled up; expected space for the results; to fix it, free some space "
            "and run again: finished steps are kept."
        ]
    if errors := failures(status, output):
        return errors
    if errors := re.findall(r"^error: .*", output, re.M):
        return errors[-1:]
    if denied := DENIED.findall(output):
        reason, path = denied[-1]
        return [
            f"error: {path} can't be written ({reason}); expected permission to do so; to fix it, "
            "change its permissions, copy this project to a folder of your own, or for a cache set "
            "XDG_CACHE_HOME to one."
        ]
    return output.rpartition("Building DAG of jobs...\n")[2].splitlines()


def failures(status: Status, output: str = "") -> list:
    """Return each error of the failed jobs once, after a line with the jobs' names and a log."""
    jobs_by_error = defaultdict(list)
    for job in status.of_state("failed"):
        jobs_by_error[error_of(job, output)].append(job)
    lines = []
    for error, jobs in jobs_by_error.items():
        names = ", ".join(str(job) for job in jobs[:5]) + (", ..." if len(jobs) > 5 else "")
        lines += [f"failed: {names} ({jobs[0].log})", error]
    return lines


def error_of(job: Job, output: str) -> str:
    """Return the error in a failed job's log, or how the job ended."""
    lines = job.last_lines()
    if errors := [line for line in lines if line.startswith("error: ")]:
        return errors[-1]
    if KILLED in output:
        return (
            f"error: {job} was killed, probably because memory ran out; expected enough memory; "
            "to fix it, close other programs, or run fewer steps at a time with --cores 1."
        )
    last = f"with {lines[-1]!r}" if lines else "without a message"
    return f"error: {job} ended {last}; expected a result; to fix it, read its log: {job.log}."
