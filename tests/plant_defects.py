"""Plant known defects one by one, and show which test catches each.

    PYTHONPATH=scripts:tests/helpers python tests/plant_defects.py [WORD ...]

The defects in tests/defects.yaml are small changes to the code that would harm a user. Words limit
the run to those whose names contain one of them. All changes are made in a temporary copy, where
the tests must first pass without a defect. The exit status is 1 unless every defect is caught.
"""

import re
import shutil
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from workflow_copy import ROOT, call, copy_project

from quorum.core.yaml_files import load_yaml

# Hypothesis' profile `ci` draws the same examples each time and has no deadline.
PYTEST = ("-m", "pytest", "-xq", "--timeout=900", "--hypothesis-profile=ci")


@dataclass(frozen=True)
class Defect:
    """In `file`, the text `old` becomes `new`. One of `tests` must then fail."""

    name: str
    file: str
    old: str
    new: str
    tests: list[str]


@dataclass(frozen=True)
class Outcome:
    """Whether a test failed, and its name, or else pytest's last line."""

    has_failed: bool
    summary: str


def copy_with_tests(folder: Path) -> None:
    copy_project(folder)
    for name in ("tests", "docs"):
        shutil.copytree(ROOT / name, folder / name)
    for name in ("pyproject.toml", "conftest.py"):
        shutil.copy2(ROOT / name, folder / name)


def run_tests(folder: Path, tests: list[str]) -> Outcome:
    """Run tests in a copy of the project; return whether one failed, and which."""
    result = call(folder, sys.executable, *PYTEST, *tests)
    # Finds the test in a line such as "FAILED tests/test_a.py::test_b - assert 1 == 2".
    failure = re.search(r"^(?:FAILED|ERROR) (.+?)(?: - |$)", result.stdout, re.MULTILINE)
    if failure is None:
        return Outcome(False, result.stdout.strip().splitlines()[-1])
    # A timeout doesn't prove that a test has caught the defect.
    has_timed_out = "from pytest-timeout" in result.stdout
    return Outcome(result.returncode == 1 and not has_timed_out, failure[1])


def rewrite(path: Path, text: str) -> None:
    """Write a module, and delete its compiled file.

    Python would otherwise miss a change of equal size within the same second.
    """
    path.write_text(text)
    for compiled in path.parent.glob(f"__pycache__/{path.stem}.*.pyc"):
        compiled.unlink()


def plant(folder: Path, defect: Defect) -> Outcome:
    """Put a defect into a copy of the project, run its tests, and take it out again."""
    path = folder / defect.file
    original = path.read_text()
    rewrite(path, original.replace(defect.old, defect.new))
    outcome = run_tests(folder, defect.tests)
    rewrite(path, original)
    return outcome


def main(keywords: list[str]) -> None:
    """Print whether the tests catch each defect, or those with a keyword in their name."""
    defects = [Defect(**entry) for entry in load_yaml(ROOT / "tests" / "defects.yaml")]
    if keywords:
        defects = [defect for defect in defects if any(word in defect.name for word in keywords)]
    for defect in defects:
        count = (ROOT / defect.file).read_text().count(defect.old)
        if count != 1:
            sys.exit(f"{defect.file} holds {defect.old!r} {count} times, not once")

    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        copy_with_tests(folder)
        all_tests = sorted({test for defect in defects for test in defect.tests})
        without_defect = run_tests(folder, all_tests)
        if without_defect.has_failed or " passed" not in without_defect.summary:
            sys.exit(f"the tests don't pass without a defect ({without_defect.summary})")

        print("| | defect | test |\n|---|---|---|", flush=True)
        num_caught = 0
        for defect in defects:
            outcome = plant(folder, defect)
            num_caught += outcome.has_failed
            verdict = "caught" if outcome.has_failed else "MISSED"
            print(f"| {verdict} | {defect.name} | {outcome.summary} |", flush=True)
    print(f"\n{num_caught} of {len(defects)} defects are caught.")
    sys.exit(num_caught < len(defects))


if __name__ == "__main__":
    main(sys.argv[1:])
