"""The model card, data card, methods and checklists, from the templates in workflow/cards."""

import re
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

import jinja2
import markdown

from quorum.config.training import TrainingConfig
from quorum.core.files import write_text
from quorum.core.settings import Settings
from quorum.core.tables import Row, write_table
from quorum.core.yaml_files import load_yaml
from quorum.metrics.bootstrap import MIN_PATIENTS
from quorum.pages.formatting import capitalize, format_count
from quorum.pages.scores import format_score
from quorum.pages.templating import open_templates
from quorum.results.report import CARD_TEMPLATES, CARDS, recipe, references
from quorum.results.report.answers import REPORTED, CardAnswer, answer_items, mark_gap
from quorum.results.report.facts import ExperimentFacts, StudyFacts
from quorum.results.report.labels import LIDC_TERMS

# A citation that follows an answer belongs before its full stop.
_CITATION_AFTER_STOP = re.compile(r"\. (\[[a-z0-9_; ]+\])(?!\()")


class Checklist(Settings):
    """An entry of workflow/cards/checklists.yaml."""

    title: str
    """Its name and edition."""
    reference: str
    """Its key in references.bib."""
    items: tuple[tuple[int | str, str, str, str], ...]
    """Each item's number, section, topic, and the name of its answer in answers.yaml."""


class Cards(NamedTuple):
    """The documents' texts by file name, and the rows of the table `checklists`."""

    files: dict[str, str]
    checklist_rows: list[Row]


def card_templates(folder: Path = CARD_TEMPLATES) -> jinja2.Environment:
    """Return the templates of Quorum's cards, or those in an extension's folder."""
    return open_templates(
        folder,
        is_html=False,
        mean=format_score,
        counted=format_count,
        shape=recipe.format_shape,
        sentence=capitalize,
        part=lambda part: LIDC_TERMS.code_label("part", part),
        measure=LIDC_TERMS.measure_label,
        training=recipe.describe_training,
        crops=recipe.describe_crops,
        scaling=recipe.describe_scaling,
        windows=recipe.describe_windows,
        start=recipe.describe_start,
        losses=recipe.describe_losses,
        by_regularization=_by_regularization,
        choice=recipe.describe_selection,
    )


def write_cards(facts: StudyFacts, files: Sequence[Path]) -> None:
    """Write a study's cards to files that are named as in `report.CARD_FILES`.

    Its results fill in the templates and answers of workflow/cards. What only the authors know
    is a marked gap.

    Sources: Mitchell 2019 (10.1145/3287560.3287596), Gebru 2021 (10.1145/3458723), CLAIM 2024
    (10.1148/ryai.240300), TRIPOD+AI (10.1136/bmj-2023-078378), DOME (10.1038/s41592-021-01205-4).
    """
    cards = make_cards(facts)
    paths = {path.name: path for path in files}
    write_table(cards.checklist_rows, paths["checklists.csv"], "checklists")
    for name, text in cards.files.items():
        write_text(paths[name], text)


def make_cards(facts: StudyFacts) -> Cards:
    """Return every document as Markdown and as HTML, and the bibliography."""
    templates = card_templates()
    used = references.used_keywords(facts)
    templates.globals.update(
        facts=facts,
        study=facts.study,
        network=facts.network,
        samples=facts.samples,
        terms=facts.inputs.terms,
        consensus=facts.inputs.consensus_method,
        min_patients=MIN_PATIENTS,
        gap=mark_gap,
        cite=lambda *keywords: references.cite(used.intersection(keywords)),
    )
    answers = answer_items(templates, is_lidc=facts.is_lidc)
    variables = {
        "answers": {name: answer.text for name, answer in answers.items()},
        "warning": f"**{facts.data_label.warning}** " if facts.data_label.warning else "",
        "networks_paragraph": _describe_networks(facts),
    }
    pages = {name: templates.get_template(f"{name}.md.j2").render(variables) for name in CARDS}
    all_rows = []
    for name, entry in load_yaml(CARD_TEMPLATES / "checklists.yaml").items():
        checklist = Checklist.parse(entry, f"the checklist {name}")
        rows = _checklist_rows(name, checklist, answers)
        all_rows += rows
        num_reported = sum(row["status"] == REPORTED for row in rows)
        pages[f"checklist_{name}"] = templates.get_template("checklist.md.j2").render(
            variables, checklist=checklist, rows=rows, num_reported=num_reported
        )

    files = {"references.bib": references.bibliography(facts)}
    for name, page in pages.items():
        text = _CITATION_AFTER_STOP.sub(r" \1.", page)
        files[f"{name}.md"] = text
        files[f"{name}.html"] = _to_html(text, templates)
    return Cards(files, all_rows)


def _to_html(text: str, templates: jinja2.Environment) -> str:
    """Return a Markdown document as a whole page, whose title is the first heading."""
    title = text.splitlines()[0].removeprefix("# ")
    body = markdown.markdown(text, extensions=["tables"]).replace("<th>", '<th scope="col">')
    return templates.get_template("page.html.j2").render(title=title, body=body)


def _checklist_rows(name: str, checklist: Checklist, answers: dict[str, CardAnswer]) -> list[Row]:
    return [
        {
            "checklist": name,
            "item": str(item),
            "section": section,
            "topic": topic,
            "status": answers[answer].status,
            "answer": answers[answer].text or None,
            "link": answers[answer].link,
        }
        for item, section, topic, answer in checklist.items
    ]


def _describe_networks(facts: StudyFacts) -> str:
    """Return the methods' sentences on the architectures and their training."""
    if not facts.networks:
        return ""
    architectures = dict.fromkeys(_describe_architecture(each, facts) for each in facts.networks)
    verb = "was" if len(architectures) == 1 else "were"
    citations = references.cite(references.training_keywords(facts))
    libraries = "PyTorch [torch], MONAI [monai] and Lightning [lightning]"
    opening = f"{capitalize(', '.join(architectures))} {verb} trained with {libraries}."
    methods = [f"For the methods of training, see{citations}."] if citations else []
    return " ".join([opening, *_describe_departures(facts), *_describe_recipes(facts), *methods])


def _describe_architecture(network: ExperimentFacts, facts: StudyFacts) -> str:
    name = f"{network.name}, " if network.title == facts.inputs.method_name(network.name) else ""
    key = references.network_name(network.settings.network)
    return f"{network.model_label} ({name}{network.num_parameters:,} parameters) [network_{key}]"


def _describe_departures(facts: StudyFacts) -> list[str]:
    """Return how networks differ from their papers', with the experiments that share each way."""
    names_by_departures = _group_titles(facts.networks, TrainingConfig.network_departures)
    return [
        f"The architecture of {', '.join(names)} differs from the published one. {text}"
        for text, names in names_by_departures.items()
        if text
    ]


def _describe_recipes(facts: StudyFacts) -> list[str]:
    """Return a sentence for each distinct way to train, with the experiments that share it."""
    names_by_recipe = _group_titles(facts.networks, recipe.describe_training)
    if len(names_by_recipe) == 1:
        return [f"Training: {text}" for text in names_by_recipe]
    return [f"{', '.join(names)}: {text}" for text, names in names_by_recipe.items()]


def _by_regularization(networks: Sequence[ExperimentFacts], unit: str) -> dict[str, list[str]]:
    return _group_titles(networks, lambda settings: recipe.describe_regularization(settings, unit))


def _group_titles(
    networks: Sequence[ExperimentFacts], describe: Callable[[TrainingConfig], str]
) -> dict[str, list[str]]:
    """Return each distinct description, with the titles of the networks that share it."""
    titles: dict[str, list[str]] = {}
    for network in networks:
        titles.setdefault(describe(network.settings), []).append(network.title)
    return titles
