"""Where the report's templates are."""

from pathlib import Path

from quorum.core.extensions import find_extensions
from quorum.core.paths import WORKFLOW

REPORT_TEMPLATES = WORKFLOW / "report"


def report_template_folders() -> list[Path]:
    """Return `workflow/report`, then each extension's `report/templates`, which is laid out alike.

    An extension's folder can hold `sections/<name>.html.j2` and `tables.yaml`.
    """
    folders = [extension.package_folder / "report" / "templates" for extension in find_extensions()]
    return [REPORT_TEMPLATES, *(folder for folder in folders if folder.is_dir())]
