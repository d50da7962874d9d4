"""Where the scripts of Quorum's own rules are, in the project or in a copy of it."""

from pathlib import Path


def script_files(project: Path) -> dict[str, Path]:
    """Return each rule's script. Unlike the packages beside it, a stage has no __init__.py."""
    paths = sorted(project.glob("scripts/*/*.py"))
    return {path.stem: path for path in paths if not path.with_name("__init__.py").exists()}
