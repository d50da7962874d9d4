"""The bibliography of a study: those entries of workflow/cards/references.bib that it used."""

import functools
from typing import NamedTuple

from quorum.report import CARD_TEMPLATES
from quorum.report.facts import StudyFacts


class _Entry(NamedTuple):
    """An entry without its closing brace. Without keywords, every study cites it."""

    key: str
    text: str
    keywords: frozenset[str]


def training_keywords(facts: StudyFacts) -> set[str]:
    """Return the bibliography's keywords for all networks' losses, optimizers, post-processing."""
    keywords: set[str] = set()
    for network in facts.networks:
        keywords.add(network.settings.optimizer.name)
        keywords.update(
            f"{name} loss" for name, weight in network.settings.losses.items() if weight
        )
        for record in network.records:
            # Steps of post-processing are joined by plus signs, such as `component+holes`.
            keywords.update((record.calibration.postprocess or "none").split("+"))
    return keywords


def explanation_keywords(facts: StudyFacts) -> set[str]:
    """Return the bibliography's keywords for the study's heat maps; empty if it makes none."""
    config = facts.study.explain_predictions
    if facts.network and config.num_nodules and config.methods:
        return {"explanations", *config.methods}
    return set()


def citation_keys(keywords: set[str]) -> str:
    """Return the BibTeX keys of the entries that have one of these keywords, joined by `; `."""
    return "; ".join(entry.key for entry in _read_entries() if entry.keywords & keywords)


def bibliography(facts: StudyFacts) -> str:
    """Return the text of the study's references.bib.

    It has the entries that every study cites, those with a keyword for something that this study
    used, and one entry for the source of each network.
    """
    keywords = training_keywords(facts) | explanation_keywords(facts) | {facts.study.source.kind}
    if facts.is_test_set_open:
        keywords.add("ensemble")
    if facts.study.train_nnunet.schedules:
        keywords.add("nnunet")
    versions = {package.lower(): version for package, version in facts.versions.items()}
    entries = [f"% Everything used in this run of Quorum ({facts.images_label})."]
    for entry in _read_entries():
        if not entry.keywords or entry.keywords & keywords:
            note = f", note = {{Version {versions[entry.key]}}}" if entry.key in versions else ""
            # `entry.text` lacks its closing brace, so that a note can be added.
            entries.append(f"{entry.text}{note}}}")
    networks = [experiment.settings.network for experiment in facts.networks]
    sources = {network.name: network.source for network in networks}
    for name, source in sorted(sources.items()):
        entries.append(f"@misc{{network_{name}, title = {{Network {name}}}, note = {{{source}}}}}")
    return "\n\n".join(entries) + "\n"


@functools.cache
def _read_entries() -> list[_Entry]:
    """Return the entries of references.bib, which has one per line, with any keywords last."""
    entries = []
    for line in (CARD_TEMPLATES / "references.bib").read_text(encoding="utf-8").splitlines():
        # Such as `@article{key, title = {...}, keywords = {a, b}}`.
        text, _, keywords = line.removesuffix("}").partition(", keywords = ")
        key = text.partition("{")[2].partition(",")[0]
        entries.append(_Entry(key, text, frozenset(keywords.strip("{}").split(", ")) - {""}))
    return entries
