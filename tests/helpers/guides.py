"""Follow a page of the documentation as its reader would.

| Block | What happens |
|---|---|
| any, below a line such as `` `a/b.yaml`: `` | It is written to that file; a `diff` changes it. |
| `bash` | It runs in a new shell. |
| `python` | It runs after the page's commands, in one process with its other such blocks. |
| `console`, `text` and others | Nothing. They are for what needs a cluster or a download. |
"""

import re
import sys
from pathlib import Path
from typing import Literal, NamedTuple

from workflow_copy import ROOT, STEPS_IN_PROCESS, call, environment_of, failed_logs

DOCS = ROOT / "docs"

_BLOCK = re.compile(r"(?:^`([^`\n]+)`:\n\n)?^```([^\n]*)\n(.*?)^```$", re.S | re.M)
# The table of reproduced papers. A row has: paper, figure, its value there, ours, and status.
_PAPER_ROW = re.compile(
    r"^\| \[.+\]\(\S*config/papers/(\w+)\.yaml\)[^|]*"
    r" \| (.+) \| ([\d.]+(?: \(recalled\))?) \| ([\d.]+|-) \| ([\w ]+) \|$",
    re.MULTILINE,
)

PAPER_ROWS = _PAPER_ROW.findall((DOCS / "guides/reproduce-papers.md").read_text(encoding="utf-8"))
_LAUNCHER = f'#!/bin/sh\nexec "{sys.executable}" -m quorum "$@"\n'
# The same, but `quorum train` calls its steps in one process.
_QUICK_LAUNCHER = f"""#!/bin/sh
case "$*" in
  train*" -n"* | train*" --dry-run"*) ;;
  train*) shift; exec "{sys.executable}" "{STEPS_IN_PROCESS}" {{flags}} "$@" ;;
esac
exec "{sys.executable}" -m quorum "$@"
"""


class Block(NamedTuple):
    """A fenced block of a page."""

    file: str
    """The file that the line above it names; empty for none."""
    language: str
    text: str


def read_blocks(page: Path, section: str = "") -> list[Block]:
    """Return a page's fenced blocks, or only those under its second-level heading `section`."""
    text = page.read_text(encoding="utf-8")
    if section:
        _, text = text.split(f"\n## {section}\n")
        text = text.partition("\n## ")[0]
    return [Block(*match) for match in _BLOCK.findall(text)]


def is_runnable(page: Path) -> bool:
    """Return whether a page has commands or code to run."""
    blocks = read_blocks(page)
    return any(block.language in ("bash", "python") and not block.file for block in blocks)


def run_page(
    page: Path,
    project: Path,
    train: Literal["steps", "steps with report", "whole run"] = "steps",
    section: str = "",
) -> None:
    """Write a page's files and run its code in a copy of the project. All of it must succeed.

    `train` is what `quorum train` does: a whole run, or only its steps (see steps_in_process.py).
    `section` is the heading of the only part to follow.
    """
    launchers = {
        "steps": _QUICK_LAUNCHER.format(flags=""),
        "steps with report": _QUICK_LAUNCHER.format(flags="--with-report"),
        "whole run": _LAUNCHER,
    }
    _install_launcher(project, launchers[train])
    python_cells = []
    for block in read_blocks(page, section):
        if block.file and block.language == "diff":
            _apply_diff(project / block.file, block.text)
        elif block.file:
            (project / block.file).parent.mkdir(parents=True, exist_ok=True)
            (project / block.file).write_text(block.text, encoding="utf-8")
        elif block.language == "bash":
            _run(project, "bash", "-euxo", "pipefail", "-c", block.text)
        elif block.language == "python":
            python_cells.append(block.text)
    if python_cells:
        _run(project, sys.executable, "-c", "\n".join(python_cells))


def _run(project: Path, *argv: str) -> None:
    """Run a program in a copy of the project; fail with its output and logs unless it succeeds."""
    path = f"{project / 'bin'}:{environment_of({})['PATH']}"
    result = call(project, *argv, PATH=path, PYTHONPATH=str(project / "scripts"))
    assert result.returncode == 0, result.stdout[-4000:] + failed_logs(project)


def _install_launcher(project: Path, script: str) -> None:
    """Write the command `quorum` into a copy of the project."""
    launcher = project / "bin" / "quorum"
    launcher.parent.mkdir(exist_ok=True)
    launcher.write_text(script, encoding="utf-8")
    launcher.chmod(0o755)


def _apply_diff(path: Path, diff: str) -> None:
    """Change a file by lines that each start with `+`, `-` or, for context, a space."""
    lines = diff.splitlines(keepends=True)
    before = "".join(line[1:] for line in lines if not line.startswith("+"))
    after = "".join(line[1:] for line in lines if not line.startswith("-"))
    text = path.read_text(encoding="utf-8")
    assert text.count(before) == 1, f"{path} must hold this once:\n{before}"
    path.write_text(text.replace(before, after), encoding="utf-8")
