"""The HTML report and the model cards.

The Snakefile imports this module, so it imports nothing slow.

To add to the report, register a `quorum.results.report.section.Section` in `report/sections`, or a
`quorum.results.report.summary.Summary` in `report/summaries`, of Quorum or of an extension.
"""

import sys
from pathlib import Path
from typing import TYPE_CHECKING

from quorum.core.paths import WORKFLOW
from quorum.core.registry import Registry

if TYPE_CHECKING:
    from quorum.results.report.section import Section
    from quorum.results.report.summary import Summary

CARD_TEMPLATES = WORKFLOW / "cards"

ASSETS = "assets"
"""The report's folder for everything but its pages."""
RESULT_LINES = "results.txt"
"""The file in `ASSETS` with the main results as plain lines, with which a run ends."""
FIT_LINES = "training_fit.txt"
"""The file in `ASSETS` with the lines before these, on the fit to the training cases."""
NO_SCORE_LINES = "no_score.txt"
"""The file in `ASSETS` with the lines between the two, on a model that held out no fold."""
TWO_READERS_LINES = "two_readers.txt"
"""The file in `ASSETS` with the very first line, on how two readers' masks were combined."""

SECTIONS: Registry[Section] = Registry("section", "quorum.results", "report.sections")
SUMMARIES: Registry[Summary] = Registry("summary", "quorum.results", "report.summaries")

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
NIIVUE = Path(sys.prefix, "share", "niivue", NIIVUE_VERSION, "niivue.umd.js")
"""Where an environment stores NiiVue, the 3D viewer."""
