"""Packs the workflow into the wheel, so that `quorum train` works from any folder.

Everything else about the package is in pyproject.toml.
"""

import shutil
from pathlib import Path

from setuptools import setup
from setuptools.command.build_py import build_py

FOLDERS = ("config", "envs", "profiles", "workflow", "scripts")
FILES = ("Snakefile", "LICENSE")
# The package and its plugin for Snakemake are in scripts, and are installed as usual.
LEFT_OUT = shutil.ignore_patterns("*quorum", "tests", "__pycache__", "*.egg-info", "node_modules")


class BuildWithProject(build_py):
    """Copies the repository's files to quorum/_project, where `quorum.core.paths` finds them."""

    def run(self) -> None:
        """Build the package, then add the files. An editable installation uses the clone's."""
        super().run()
        if self.editable_mode:
            return
        project = Path(self.build_lib, "quorum", "_project")
        shutil.rmtree(project, ignore_errors=True)
        for folder in FOLDERS:
            shutil.copytree(folder, project / folder, ignore=LEFT_OUT)
        for file in FILES:
            shutil.copy(file, project)


setup(cmdclass={"build_py": BuildWithProject})
