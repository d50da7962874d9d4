"""Plant known defects one by one and show which test catches each.

    PYTHONPATH=scripts python tests/plant_defects.py

Words limit it to the defects whose names contain one of them: `plant_defects.py patient mirrored`.

Reads
    tests/defects.yaml: small code changes that would harm a user.
Writes
    A Markdown table, printed. The exit status is 1 unless every defect is caught.
Method
    All changes are made in a temporary copy. The tests must pass there without a defect; then each
    defect is planted alone, and one of its tests must fail.
"""

import re
import shutil
import sys
import tempfile
from pathlib import Path

import yaml
from workflow_copy import ROOT, call, copy_project

FILES = ("pyproject.toml", "CONTRIBUTING.md")
# Hypothesis' profile `ci` draws the same examples each time and has no deadline.
PYTEST = ("-m", "pytest", "-xq", "-m", "not slow", "--timeout=300", "--hypothesis-profile=ci")


def copy_with_tests(folder: Path):
    """Copy the project and its tests."""
    copy_project(folder)
    shutil.copytree(ROOT / "tests", folder / "tests", ignore=shutil.ignore_patterns("__pycache__"))
    for name in FILES:
        shutil.copy2(ROOT / name, folder / name)


def run_tests(folder: Path, tests: list) -> tuple:
    """Run tests until one fails; return whether one did, and its name or pytest's last line."""
    # Compiled files are distinguished by size and second, so a change could be missed.
    done = call(folder, sys.executable, *PYTEST, *tests, PYTHONDONTWRITEBYTECODE="1")
    failed = re.search(r"^(?:FAILED|ERROR) (.+?)(?: - |$)", done.stdout, re.M)
    # A timeout doesn't prove that a test has caught the defect.
    has_failed = done.returncode == 1 and failed and "from pytest-timeout" not in done.stdout
    return bool(has_failed), failed[1] if failed else done.stdout.strip().splitlines()[-1]


def plant(folder: Path, defect: dict) -> tuple:
    """Run a defect's tests on the copy with this defect; return the result of `run_tests`."""
    path = folder / defect["file"]
    text = path.read_text()
    path.write_text(text.replace(defect["old"], defect["new"]))
    found = run_tests(folder, defect["tests"])
    path.write_text(text)
    return found


def main(words: list):
    """Check the list, run its tests without a defect, plant each defect, print the table."""
    defects = yaml.safe_load((ROOT / "tests" / "defects.yaml").read_text())
    defects = [one for one in defects if not words or any(word in one["name"] for word in words)]
    for defect in defects:
        if (count := (ROOT / defect["file"]).read_text().count(defect["old"])) != 1:
            sys.exit(f"{defect['file']} holds {defect['old']!r} {count} times, not once")
    with tempfile.TemporaryDirectory() as folder:
        copy_with_tests(Path(folder))
        tests = sorted({test for one in defects for test in one["tests"]})
        has_failed, told = run_tests(Path(folder), tests)
        if has_failed or " passed" not in told:
            sys.exit(f"the tests do not pass without a defect ({told}): fix that first")
        print("| | defect | test |\n|---|---|---|", flush=True)
        num_caught = 0
        for defect in defects:
            is_caught, told = plant(Path(folder), defect)
            num_caught += is_caught
            word = "caught" if is_caught else "MISSED"
            print(f"| {word} | {defect['name']} | {told} |", flush=True)
    print(f"\n{num_caught} of {len(defects)} defects are caught.")
    sys.exit(num_caught < len(defects))


if __name__ == "__main__":
    main(sys.argv[1:])
