"""Provenance: choices in the code, configuration, versions, and the cost of every rule."""

import re
from pathlib import Path

import pandas as pd
import yaml

from quorum.core.config import ROOT
from quorum.core.provenance import installed_versions
from quorum.core.tables import read_benchmarks
from quorum.report import charts
from quorum.report.svg import number
from quorum.report.tables import Section, declared, records

TITLE = "Configuration, versions and run times"
PLACES = {"provenance": 10}
NEEDS = ()
IS_REAL = True
# With the comment's further lines.
ASSUME = re.compile(r"^[ \t]*# *ASSUME: *(.*(?:\n[ \t]*#(?! *ASSUME:).*)*)", re.MULTILINE)


def section(inputs) -> Section:
    """Return the choices, the cost of every rule, each table's provenance, and the versions."""
    costs = cost_rows(Path(inputs.benchmarks)) if inputs.benchmarks else []
    keys = ["table", "script", "code_digest", "config_digest"]
    origins = pd.DataFrame(inputs.origins, columns=keys).drop_duplicates().sort_values(keys)
    versions = [
        {"package": name, "version": version or "not installed"}
        for name, version in installed_versions().items()
    ]
    tables = [
        declared("assumptions", assumptions()),
        declared("times", costs),
        declared("origins", origins),
        declared("versions", versions),
    ]
    bars = [(row["rule"], row["total_s"], f"{number(row['total_s'], 1)} s") for row in costs]
    figures = [charts.bars("costs", "Time of all jobs by rule", bars)] if bars else []
    config = yaml.safe_dump(inputs.settings, sort_keys=False, allow_unicode=True)
    return Section("", {"config": config}, tables, figures, [("config.yaml", config)])


def assumptions(root: Path = ROOT) -> list:
    """Return every `# ASSUME:` comment in the code: file, line, and the full text.

    Comments can span several lines.
    """
    rows = []
    for path in sorted([*root.glob("scripts/**/*.py"), *root.glob("workflow/rules/*.smk")]):
        text = path.read_text(encoding="utf-8")
        for match in ASSUME.finditer(text):
            choice = " ".join(re.sub(r"\n[ \t]*#", " ", match[1]).split())
            line = text.count("\n", 0, match.start(1)) + 1
            rows.append({"file": str(path.relative_to(root)), "line": line, "choice": choice})
    return rows


def cost_rows(folder: Path) -> list:
    """Return time and memory by rule, slowest first, from Snakemake's benchmark files."""
    jobs = read_benchmarks(folder).groupby("rule", as_index=False)
    costs = jobs.agg(num_jobs=("s", "size"), total_s=("s", "sum"), longest_s=("s", "max"),
                     max_rss_mb=("max_rss", "max"))  # fmt: skip
    return records(costs.sort_values("total_s", ascending=False))
