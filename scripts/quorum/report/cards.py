"""Cards, checklists and references: fill in the templates of workflow/handover."""

import functools
import re

import jinja2
import markdown
import pandas as pd

from quorum.core.plugs import NETWORKS
from quorum.core.yaml_files import load_yaml
from quorum.report import CARDS, SECTIONS, TEMPLATES
from quorum.report.svg import open_templates
from quorum.report.tables import interval
from quorum.report.words import ENDPOINTS, VERDICTS, measure_words, part_words, told

# Macros of recipe.j2, used as filters.
RECIPE = ("losses", "training", "regularization", "choice", "start", "only")
REPORTED, LACKING = "reported", "not reported"


def mean_words(row: dict | None) -> str:
    """Return a mean with its interval, for example `0.801 (0.761 to 0.831)`."""
    if row is None or row["value"] is None:
        return LACKING
    return interval(row["value"], row["low"], row["high"])


def environment() -> jinja2.Environment:
    """Return the cards' templates: Markdown, into which only our own tables' text goes."""
    return open_templates(
        TEMPLATES, is_html=False, mean=mean_words, part=part_words, measure=measure_words,
        verdict=VERDICTS.get, endpoint=ENDPOINTS.get,
        # Text of a DICOM header must not open a tag or end a table cell.
        header=lambda text: re.sub(r"<(?=[A-Za-z/!?])", "&lt;", str(text)).replace("|", "/"),
        **{name: functools.partial(told, name) for name in RECIPE},
    )  # fmt: skip


def make_pages(facts: dict) -> tuple:
    """Return the texts of all files except checklists.csv by name, and the table of checklists."""
    templates, answers = environment(), {}
    used = {word for one in facts["experiments"] for word in trained_with(one)}
    keys = {"training": cited_keys(used), "explanations": cited_keys(explained_by(facts))}
    for name, answer in load_yaml(TEMPLATES / "answers.yaml").items():
        text, link = templates.from_string(answer["text"]).render(facts).strip(), None
        if text and "section" in answer:
            page = next(iter(SECTIONS.load(answer["section"]).PLACES))
            link = f"../write_report/{page}.html#{answer['section']}"
        status = answer.get("status", REPORTED if text else LACKING)
        answers[name] = {"status": status, "answer": text or None, "link": link}
    checklists = load_yaml(TEMPLATES / "checklists.yaml")
    table = pd.DataFrame([
        {"checklist": name, "item": str(item), "section": part, "topic": topic, **answers[answer]}
        for name, checklist in checklists.items()
        for item, part, topic, answer in checklist["items"]
    ])  # fmt: skip
    words = {name: found["answer"] or LACKING for name, found in answers.items()}
    pages = {
        name: templates.get_template(f"{name}.md.j2").render(**facts, a=words, cited=keys)
        for name in CARDS
    }
    for name, checklist in checklists.items():
        rows = table[table["checklist"] == name].fillna("").to_dict("records")
        page = templates.get_template("checklist.md.j2")
        pages[f"checklist_{name}"] = page.render(**facts, checklist=checklist, rows=rows)
    files = {"references.bib": references(facts, used)}
    for name, text in pages.items():
        files[f"{name}.md"], title = text, text.splitlines()[0].removeprefix("# ")
        body = markdown.markdown(text, extensions=["tables"]).replace("<th>", '<th scope="col">')
        page = templates.get_template("page.html.j2")
        files[f"{name}.html"] = page.render(title=title, body=body)
    return files, table


def trained_with(experiment: dict) -> set:
    """Return what was used to train a network, as keywords in references.bib."""
    if experiment["method"] != "network":
        return set()
    settings = experiment["settings"]
    losses = {f"{name} loss" for name, weight in settings["losses"].items() if weight}
    steps = {step for a in experiment["answers"] for step in str(a.get("postprocess")).split("+")}
    return losses | steps | {settings["optimizer"]["name"]}


def explained_by(facts: dict) -> set:
    """Return the methods of the run's activation maps, as keywords in references.bib."""
    block = facts["settings"]["explain_predictions"]
    is_explained = facts["network"] and block["num_nodules"] and block["methods"]
    return {"explanations", *block["methods"]} if is_explained else set()


def read_entries() -> dict:
    """Return the entries of references.bib by key: text, and the keywords that require it."""
    entries = {}
    for line in (TEMPLATES / "references.bib").read_text(encoding="utf-8").splitlines():
        text, *keywords = line.removesuffix("}").split(", keywords = ")
        words = set(keywords[0].strip("{}").split(", ")) if keywords else set()
        entries[re.match(r"@\w+\{(\w+)", line)[1]] = text, words
    return entries


def cited_keys(used: set) -> str:
    """Return the keys of what was used, as cited in the methods paragraph."""
    return "; ".join(key for key, (_, keywords) in read_entries().items() if keywords & used)


def references(facts: dict, trained: set) -> str:
    """Return references.bib: general references, and those for this run's methods and networks."""
    settings, used = facts["settings"], explained_by(facts) | trained
    used |= {"ensemble"} if facts["is_test_open"] else set()
    used |= {"nnunet"} if settings["train_nnunet"]["schedules"] else set()
    used.add(settings["source"]["kind"])
    versions = {name.lower(): version for name, version in facts["versions"].items()}
    lines = [f"% Everything used in this run of Quorum ({facts['kind_words']})."]
    for key, (text, keywords) in read_entries().items():
        if not keywords or keywords & used:
            note = f", note = {{Version {versions[key]}}}" if versions.get(key) else ""
            lines.append(f"{text}{note}}}")
    names = {e["settings"].get("network", {}).get("name") for e in facts["experiments"]}
    for name in sorted(names & set(NETWORKS.files())):
        source = NETWORKS.constants(name)["SOURCE"]
        lines.append(f"@misc{{network_{name}, title = {{Network {name}}}, note = {{{source}}}}}")
    return "\n\n".join(lines) + "\n"
