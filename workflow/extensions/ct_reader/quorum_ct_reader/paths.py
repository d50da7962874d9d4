"""Where the CT reader's own files are."""

from pathlib import Path

_PACKAGE = Path(__file__).resolve().parent

PAGE = _PACKAGE / "page"
"""The report's templates, and its viewer."""
PRETRAINED = _PACKAGE.parent / "pretrained"
"""The pretrained models and their card."""
