"""The report, cards and summary: names that Snakemake's rules need too, so no heavy imports here.

A section of the report is a file in `sections` with

    TITLE     its heading
    PLACES    pages that show it, with its position, for example {"models": 20}
    NEEDS     required tables (by schema); the section is left out if one is missing
    USES      optional tables
    IS_REAL   True if nothing depends on images, so that no phantom label is needed (optional)
    section(inputs) -> quorum.report.tables.Section, or None if there is nothing to show

and, for additional text, a template of the same name in workflow/report/sections. The words of its
tables are in workflow/report/tables.yaml. What the report says first of each task is declared in
quorum/tasks/headlines.
"""

import sys
from pathlib import Path

from quorum.core.files import sha256_file, sha256_text
from quorum.core.paths import WORKFLOW
from quorum.core.registry import Registry

REPORT_TEMPLATES = WORKFLOW / "report"
CARD_TEMPLATES = WORKFLOW / "handover"
PAGE = WORKFLOW / "page"

SECTIONS = Registry("section", "report.sections")
SUMMARIES = Registry("summary", "report.summaries")

CARDS = ("model_card", "data_card", "methods")
CHECKLISTS = ("claim", "tripod_ai", "dome")
CARD_PAGES = (*CARDS, *(f"checklist_{name}" for name in CHECKLISTS))
CARD_FILES = (
    *(f"{page}.{suffix}" for page in CARD_PAGES for suffix in ("md", "html")),
    "checklists.csv",
    "references.bib",
)

NIIVUE_VERSION = "0.69.0"
NIIVUE_SHA256 = "47b896b77ec4a5be3ef1949c33ad393b6f45629921f326c279000bcf51bdb4af"
# Where an environment stores NiiVue, the 3D viewer.
NIIVUE = Path(sys.prefix, "share", "niivue", NIIVUE_VERSION, "niivue.umd.js")


def templates_digest(folder: Path) -> str:
    """Return the digest of a folder of templates, so that changes trigger a rerun."""
    files = sorted(path for path in folder.rglob("*") if path.is_file() and path.suffix != ".png")
    return sha256_text("\n".join(f"{path.name} {sha256_file(path)}" for path in files))[:16]
