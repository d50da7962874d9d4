"""Run the pipeline, resuming after a crash if needed; show its progress and the report's path.

Reads: what an earlier run left in .snakemake (locks, its log) and the process table.
Writes: what `snakemake --cores all --rerun-incomplete` writes.
Method: it refuses to start while another run is active, clears the lock of a dead one, and waits
for jobs that a killed run left behind, because they may still be writing. All other flags are
passed to Snakemake. The full log is in .snakemake/log.
"""

import io
import shutil
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

from quorum.core.command import LOG, make_parser, run_command
from quorum.core.files import remove
from quorum.jobs.console import Console, last_words, samples_told
from quorum.jobs.flags import read_config, split_flags, with_data
from quorum.jobs.run_lock import LOCKS, is_locked, refuse_live_run, wait_for_jobs
from quorum.jobs.run_log import Status

LOOK_EVERY_S = 0.5
# Jobs that outlive a killed Snakemake hold its pipe open, so the end of it may never come.
LAST_OUTPUT_S = 2.0
SIGNALLED = 128  # plus the signal's number: exit status, as in shells


def main(argv=None):
    """Clean up after a crash, run Snakemake, and print the report's path."""
    args, flags = make_parser(__doc__, "data? wait-s=600").parse_known_args(argv)
    flags = with_data(flags, args.data)
    refuse_live_run()
    wait_for_jobs(args.wait_s)
    if is_locked():
        LOG.info("clearing the lock of a run that died")
        remove(LOCKS)
    config = read_config(flags)
    if study := config.get("needs", {}).get(config["source"]["kind"]):
        print(f"first: {study}")
        if status := main([*split_flags(flags)[1], "--configfile", study]):
            return status
    exit_status = run_snakemake([*cores_flags(flags), "--rerun-incomplete", *flags])
    results = Path(config["pathvars"]["results"])
    page = results / "write_report" / "index.html"
    if exit_status == 0:
        for line in [*samples_told(results), *[f"report: {page.resolve()}"] * page.is_file()]:
            print(line)
    return exit_status


def cores_flags(flags: list) -> list:
    """Return `--cores all`, or nothing if a profile or an executor limits the jobs."""
    names = ("--workflow-profile", "--profile", "--executor", "-e")
    has_own = any(word.split("=")[0] in names for word in flags)
    return [] if has_own else ["--cores", "all"]


def run_snakemake(flags: list) -> int:
    """Run Snakemake, show its progress, and return the exit status.

    Snakemake receives keyboard interrupts itself, so this process only waits for it to end its
    jobs. SIGTERM may reach only this process and is passed on.
    """
    words = [sys.executable, "-m", "snakemake", *flags]
    child = subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, bufsize=0)
    # Output is kept in memory, so that a full disk can't swallow the message about it.
    captured = io.BytesIO()
    copier = threading.Thread(target=shutil.copyfileobj, args=(child.stdout, captured), daemon=True)
    copier.start()
    interrupts = []

    def note(number, frame):
        interrupts.append(number)
        if number == signal.SIGTERM:
            child.send_signal(number)

    signal.signal(signal.SIGINT, note)
    signal.signal(signal.SIGTERM, note)
    status = follow(child)
    copier.join(LAST_OUTPUT_S)
    output = captured.getvalue().decode(errors="replace")
    if interrupts:
        print("interrupted; run again to continue", file=sys.stderr)
        return SIGNALLED + interrupts[0]
    if child.returncode:
        print("\n".join(last_words(status, output)), file=sys.stderr)
    elif not status.plan:  # no step was started: a dry run, or nothing to do
        print(output.rpartition("Building DAG of jobs...\n")[2], end="")
    return child.returncode


def follow(child: subprocess.Popen) -> Status:
    """Show the progress of a run until it has ended, and return its last status."""
    console, status = Console(), Status()
    has_ended = False
    while not has_ended:
        has_ended = child.poll() is not None
        status.update()
        if status.pid != child.pid:  # written by an earlier run
            status = Status()
        console.show(status)
        time.sleep(0 if has_ended else LOOK_EVERY_S)
    console.end(status)
    return status


if __name__ == "__main__":
    run_command(main)
