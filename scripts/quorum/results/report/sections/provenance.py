"""Provenance: choices in the code, configuration, versions, and the cost of every rule."""

import re
from pathlib import Path

import pandas as pd
import yaml

from quorum.core.extensions import extension_files
from quorum.core.paths import PACKAGE, PROJECT, SCRIPTS, WORKFLOW
from quorum.core.provenance import installed_versions
from quorum.core.tables import read_benchmarks
from quorum.pages import charts
from quorum.pages.formatting import Record, format_number, python_rows
from quorum.results.report import SECTIONS
from quorum.results.report.inputs import TableOrigin
from quorum.results.report.section import Content, File, Section

# A comment that starts with the tag, and its further lines.
_ASSUMPTION = re.compile(r"^[ \t]*# *ASSUME: *(.*(?:\n[ \t]*#(?! *ASSUME:).*)*)", re.MULTILINE)


@SECTIONS.register
class Reproducibility(Section):
    """What is needed to repeat the study."""

    title = "Configuration, versions and run times"
    pages = {"provenance": 10}
    depends_on_images = False

    def build(self) -> Content:
        """Return the choices, the cost of every rule, each table's origin, and the versions."""
        costs = rule_costs(self.inputs.benchmarks) if self.inputs.benchmarks else []
        origins = pd.DataFrame(self.inputs.origins, columns=TableOrigin._fields).drop_duplicates()
        versions = [
            {"package": package, "version": version or "not installed"}
            for package, version in installed_versions().items()
        ]
        bars = [
            charts.Bar(row["rule"], row["total_s"], f"{format_number(row['total_s'], 1)} s")
            for row in costs
        ]
        settings = self.inputs.study.to_dict()
        del settings["pathvars"]  # the report may be shared
        config = yaml.safe_dump(
            self.inputs.names.in_settings(settings), sort_keys=False, allow_unicode=True
        )
        return Content(
            tables=[
                self.table("assumptions", _all_assumptions()),
                self.table("times", costs),
                self.table("origins", origins.sort_values(list(origins))),
                self.table("versions", versions),
            ],
            figures=[charts.bars("costs", "Time of all jobs by rule", bars)] if bars else [],
            values={"config": config},
            files=[File("config.yaml", config)],
        )


def find_assumptions(path: Path, root: Path) -> list[Record]:
    """Return a file's comments tagged ASSUME: `file` relative to `root`, `line` and `choice`."""
    code = path.read_text(encoding="utf-8")
    return [
        {
            "file": path.relative_to(root).as_posix(),
            "line": code.count("\n", 0, match.start(1)) + 1,
            # A comment of several lines becomes one line, without the further `#` signs.
            "choice": " ".join(re.sub(r"\n[ \t]*#", " ", match[1]).split()),
        }
        for match in _ASSUMPTION.finditer(code)
    ]


def rule_costs(benchmarks: Path) -> list[Record]:
    """Return time [s] and peak memory [MB] by rule from Snakemake's benchmarks, slowest first."""
    jobs = read_benchmarks(benchmarks)
    costs = jobs.groupby("rule", as_index=False).agg(
        num_jobs=("s", "size"),
        total_s=("s", "sum"),
        longest_s=("s", "max"),
        max_rss_mb=("max_rss", "max"),
    )
    return python_rows(costs.sort_values("total_s", ascending=False))


def _all_assumptions() -> list[Record]:
    rows = []
    for package in [PACKAGE, *extension_files("quorum_*")]:
        for path in sorted(package.rglob("*.py")):
            rows += find_assumptions(path, package.parent)
    scripts = [path for path in SCRIPTS.glob("*/*.py") if path.parent != PACKAGE]
    for path in sorted([*scripts, *WORKFLOW.glob("rules/**/*.smk")]):
        rows += find_assumptions(path, PROJECT)
    for path in extension_files("scripts/*.py"):
        rows += find_assumptions(path, path.parents[2])
    return rows
