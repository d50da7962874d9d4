"""`pip install` for the Makefile, which prints one line of progress every few seconds.

It runs in an empty environment, so it uses only the standard library.
"""

import re
import subprocess
import sys
import sysconfig
import tempfile
import time
from pathlib import Path

# Compiling every module takes minutes, and a run imports few of them.
_PIP = [sys.executable, "-m", "pip", "install", "--no-compile", "--disable-pip-version-check"]
_NUM_LINES_OF_FAILURE = 40


def run_with_progress(command: list[str], every_s: float = 10) -> int:
    """Run pip, and return its exit status. The end of its own output is shown only if it fails."""
    started_s = time.monotonic()
    installed_before = _installed_packages()
    with tempfile.NamedTemporaryFile() as log:
        pip = subprocess.Popen(command, stdout=log, stderr=subprocess.STDOUT)
        while _is_running_after(pip, every_s):
            num_installed = len(_installed_packages() - installed_before)
            progress = describe_progress(_read(log.name), num_installed)
            print(f"{time.monotonic() - started_s:5.0f} s  {progress}", flush=True)
        if pip.returncode:
            print(*_read(log.name).splitlines()[-_NUM_LINES_OF_FAILURE:], sep="\n", file=sys.stderr)
    return pip.returncode


def describe_progress(output: str, num_installed: int) -> str:
    """Return what pip is doing, from its output so far and the number of new packages."""
    if installing := re.search(r"^Installing collected packages: (.+)", output, re.MULTILINE):
        return f"installing: {num_installed} of {len(installing[1].split(','))} packages"
    # Such as "Downloading torch-2.13.0-cp311-linux_x86_64.whl (526.6 MB)", or with a whole URL.
    downloads = re.findall(r"(?:Downloading|Using cached) (?:\S*/)?(\S+?)-\d\S* (\(.+\))", output)
    if downloads:
        name, size = downloads[-1]
        return f"downloading: {name} {size}"
    return "looking for the packages"


def _is_running_after(process: subprocess.Popen[bytes], wait_s: float) -> bool:
    try:
        process.wait(wait_s)
    except subprocess.TimeoutExpired:
        return True
    return False


def _installed_packages() -> set[Path]:
    return set(Path(sysconfig.get_path("purelib")).glob("*.dist-info"))


def _read(path: str) -> str:
    return Path(path).read_text(encoding="utf-8", errors="replace")


if __name__ == "__main__":
    try:
        sys.exit(run_with_progress([*_PIP, *sys.argv[1:]]))
    except KeyboardInterrupt:
        sys.exit("interrupted; run again to continue")
