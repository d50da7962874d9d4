"""Run Snakemake in copies of one process that has imported it: each saves 2 s of loading."""

import gc
import multiprocessing
import os
import runpy
import sys
import tempfile
from pathlib import Path

# What a dry run imports, all but the project's own modules.
PRELOADED = ("snakemake.cli", "snakemake.report", "pandas", "snakemake_executor_plugin_slurm",
             "smart_open", "jsonschema", "pulp", "psutil")  # fmt: skip


def run_forked(folder: Path, words: list, environment: dict) -> tuple:
    """Run `python -m snakemake` with these words in `folder`: its exit status and its output."""
    context = multiprocessing.get_context("forkserver")
    context.set_forkserver_preload(list(PRELOADED))
    with tempfile.NamedTemporaryFile("r") as output:
        child = context.Process(target=enter, args=(str(folder), words, environment, output.name))
        child.start()
        child.join()
        return child.exitcode, output.read()


def enter(folder: str, words: list, environment: dict, output: str):
    """Turn this new process into one that a shell has started."""
    gc.freeze()  # a collection would copy all shared pages
    os.environ.clear()
    os.environ.update(environment)
    os.chdir(folder)
    with open(output, "a") as stream:
        for number in (1, 2):
            os.dup2(stream.fileno(), number)
    # Without the tests' own folders, where the copy's modules have namesakes.
    installed = (sys.prefix, sys.base_prefix)
    sys.path[:] = [folder, *(path for path in sys.path if path.startswith(installed))]
    sys.argv = ["snakemake", *words]
    runpy.run_module("snakemake", run_name="__main__", alter_sys=True)
