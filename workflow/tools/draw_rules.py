"""Redraw the README's picture of the study lidc's rules, from Snakemake's own graph of them.

The stages, and which rules the picture shows, are those at the top of the Snakefile.
"""

import graphlib
import re
import subprocess
import sys
from pathlib import Path
from typing import TypeAlias

from quorum.core.files import write_text
from quorum.core.paths import PROJECT

_Graph: TypeAlias = dict[str, set[str]]
"""By a rule's name, the rules that it needs."""

_STAGE = re.compile(r"^# +\d\. (?P<stage>.+?)  +(?P<rules>\w+(?:, \w+)*)$", re.MULTILINE)
_PICTURE = re.compile(r"```mermaid\n.*?```", re.DOTALL)
_COMPACT_LAYOUT = (
    '%%{init: {"flowchart": {"rankSpacing": 18, "padding": 6, "wrappingWidth": 500}}}%%'
)


def with_current_picture(project: Path) -> str:
    """Return the text of a project's README, with a picture of the rules as they are now.

    Raises:
        KeyError: If the top of the Snakefile names a rule that the study lidc doesn't run.
    """
    stages_by_rule = _read_stages(project / "Snakefile")
    ancestors = _ancestors(_rule_graph(project))
    shown = {rule: ancestors[rule] & stages_by_rule.keys() for rule in stages_by_rule}

    lines = ["```mermaid", _COMPACT_LAYOUT, "flowchart TD"]
    for rule, stages in stages_by_rule.items():
        lines.append(f'  {rule}["<b>{", ".join(stages)}</b>: {rule}"]')
    for rule, needed in shown.items():
        indirect = {ancestor for parent in needed for ancestor in shown[parent]}
        lines += [f"  {parent} --> {rule}" for parent in sorted(needed - indirect)]
    picture = "\n".join([*lines, "```"])
    return _PICTURE.sub(picture, (project / "README.md").read_text(encoding="utf-8"))


def _read_stages(snakefile: Path) -> dict[str, list[str]]:
    stages_by_rule: dict[str, list[str]] = {}
    for stage, rules in _STAGE.findall(snakefile.read_text(encoding="utf-8")):
        for rule in rules.split(", "):
            stages_by_rule.setdefault(rule, []).append(stage)
    return stages_by_rule


def _rule_graph(project: Path) -> _Graph:
    study = ["--configfile", "config/studies/lidc.yaml"]
    argv = [sys.executable, "-m", "snakemake", "--rulegraph", *study]
    dot = subprocess.run(argv, cwd=project, check=True, capture_output=True, text=True).stdout
    name_by_node = dict(re.findall(r'(\d+)\[label = "(\w+)"', dot))
    graph: _Graph = {name: set() for name in name_by_node.values()}
    for parent, child in re.findall(r"(\d+) -> (\d+)", dot):
        graph[name_by_node[child]].add(name_by_node[parent])
    return graph


def _ancestors(graph: _Graph) -> _Graph:
    """Return for each rule all that it needs, also through others."""
    ancestors: _Graph = {}
    for rule in graphlib.TopologicalSorter(graph).static_order():
        ancestors[rule] = graph[rule].union(*(ancestors[parent] for parent in graph[rule]))
    return ancestors


if __name__ == "__main__":
    write_text(PROJECT / "README.md", with_current_picture(PROJECT))
