"""Commands and flags in messages, as the user would type them: for make, snakemake or quorum."""

import json
import os
import re
import shlex
from pathlib import Path

STARTED_BY = "QUORUM_STARTED_BY"
"""The environment variable that holds `make`, `snakemake` or `quorum`. Jobs inherit it."""
DEPLOYED_BY = "QUORUM_DEPLOYED_BY"
"""The one that holds the values of Snakemake's `--sdm`, such as `conda`."""

# ASSUME: it takes several times the work to improve a poor model (choice).
LONGER_TRAINING_FACTOR = 3
_MIN_LARGER_BUDGET = 6

_MAKE_TARGETS = {"clean": "clean", "train": "run"}

WHOLE_IMAGES = "train on whole images instead: leave out --study cubes"


def command(name: str, arguments: str = "") -> str:
    """Return how to run a subcommand of `quorum`, such as `train`, with its arguments."""
    if _uses_make() and name in _MAKE_TARGETS:
        return f"make {_MAKE_TARGETS[name]} {flags(arguments)}".strip()
    if _uses_snakemake() and name == "train":
        methods = os.environ.get(DEPLOYED_BY)
        program = f"snakemake --sdm {methods}" if methods else "snakemake"
        return f"{program} --cores all {flags(arguments)}".strip()
    program = ".venv/bin/quorum" if _uses_make() else "quorum"
    return f"{program} {name} {arguments}".strip()


def study_command(file: str) -> str:
    """Return how to run the bundled study with this configuration file, even an extension's."""
    flag = f"--configfile {file}" if _uses_snakemake() else f"--study {Path(file).stem}"
    return command("train", flag)


def flags(text: str) -> str:
    """Return how to add flags of `quorum` to the command that was used."""
    if _uses_snakemake():
        return re.sub(r"--study (\w+)", r"--configfile config/studies/\1.yaml", text)
    return f'ARGS="{text}"' if text and _uses_make() else text


def source_flag(key: str, value: str | dict[str, str]) -> str:
    """Return the flag that sets a key of `source`, quoted for YAML and for the shell."""
    return "--config " + shlex.quote(f"source={{{key}: {json.dumps(value, ensure_ascii=False)}}}")


def note_on_config() -> str:
    """Return what follows the advice to add `--config`, of which Snakemake keeps only the last."""
    return " (if you already use that flag, add only the value to it)" if _uses_snakemake() else ""


def larger_budget(budget: float | None) -> float:
    """Return the budget to suggest after a poor result with this one."""
    return max(LONGER_TRAINING_FACTOR * (budget or 0), _MIN_LARGER_BUDGET)


def install_extra(extra: str) -> str:
    """Return the command that installs one of the package's extras."""
    return f"make env-{extra}" if _uses_make() else f'pip install ".[{extra}]"'


def install_package(name: str | None, extra: str = "train") -> str:
    """Return pip's command that installs a missing package, as part of this extra if possible."""
    # No extra has highdicom: see docs/install.md.
    return "pip install --no-deps highdicom" if name == "highdicom" else f'pip install ".[{extra}]"'


def note_on_flags(remedy: str) -> str:
    """Return a sentence for users of make if a remedy names a bare flag; otherwise ""."""
    has_flag = re.search(r"(?<![\w-])--[a-z]", remedy)
    has_command = re.search(r"ARGS=|(?<![\w.])(quorum|snakemake|pip) ", remedy)
    if _uses_make() and has_flag and not has_command:
        return ' With make, flags go into ARGS="...".'
    return ""


def _uses_make() -> bool:
    return os.environ.get(STARTED_BY) == "make"


def _uses_snakemake() -> bool:
    return os.environ.get(STARTED_BY) == "snakemake"
