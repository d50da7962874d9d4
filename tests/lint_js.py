"""Check the JavaScript and CSS: format (Prettier), lint (Biome) and types (tsc).

The tools are pinned in envs/package.json. On first use, they are installed into the Python
environment, with the npm of your Node.js.
"""

import argparse
import hashlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PACKAGE_JSON = ROOT / "envs" / "package.json"
PAGE = "workflow/extensions/ct_reader/quorum_ct_reader/page"
PROJECTS = (PAGE, "workflow/report")
"""The folders that have a tsconfig.json."""


def install_tools() -> Path:
    """Install the pinned tools unless they are there, and return the folder of their commands."""
    digest = hashlib.sha256(PACKAGE_JSON.read_bytes()).hexdigest()[:16]
    folder = Path(sys.prefix, "share", "javascript-tools", digest)
    stamp = folder / ".installed"
    if not stamp.exists():
        folder.mkdir(parents=True, exist_ok=True)
        shutil.copy(PACKAGE_JSON, folder)
        flags = ["--include=dev", "--ignore-scripts", "--no-package-lock", "--no-audit"]
        command = ["npm", "install", *flags, "--engine-strict", "--no-fund", "--loglevel=error"]
        subprocess.run(command, cwd=folder, check=True)
        stamp.touch()
    return folder / "node_modules" / ".bin"


def tool_commands(fix: bool) -> list[list[str]]:
    """Return each tool's command line, to be run in `ROOT`.

    With `fix`, Prettier rewrites the files instead of only checking them.
    """
    sources = [f"{project}/*.{{js,ts}}" for project in PROJECTS]
    return [
        [
            "prettier",
            "--write" if fix else "--check",
            "--log-level=warn",
            *sources,
            f"{PAGE}/*.css",
        ],
        ["biome", "lint", "--error-on-warnings", *PROJECTS],
        *(["tsc", "--project", project] for project in PROJECTS),
    ]


def main() -> int:
    """Run all tools, and return 1 if any of them complains."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--fix", action="store_true", help="format the files in place")
    args = parser.parse_args()

    if not shutil.which("npm"):
        sys.exit("error: npm is missing; to fix it, install Node.js 26 or newer")
    search_path = os.pathsep.join([str(install_tools()), os.environ["PATH"]])
    environment = os.environ | {"PATH": search_path}
    exit_statuses = [
        subprocess.run(command, cwd=ROOT, env=environment, check=False).returncode
        for command in tool_commands(args.fix)
    ]
    return int(any(exit_statuses))


if __name__ == "__main__":
    sys.exit(main())
