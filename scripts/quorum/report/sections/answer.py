"""The main result of each task: one sentence, one picture, one short table."""

import math

from quorum.core.yaml_files import load_yaml
from quorum.report import HEADLINES, LOOK, charts
from quorum.report.svg import open_templates
from quorum.report.tables import Section, make_table, plain
from quorum.tasks.headlines import ENDS

TITLE = "Main results"
PLACES = {"index": 10, "models": 10}
NEEDS = ()
MOST_ROWS = 4
GREY = 7  # the tone of what a model has to beat
SCALED = (*ENDS, *(f"gain_{end}" for end in ENDS))


def section(inputs) -> Section | None:
    """Return every task's headline that has a figure, that of the last experiment first."""
    found = []
    for module in map(HEADLINES.load, HEADLINES.files()):
        table = inputs.tables.get(module.TABLE)
        if table is not None and table.get("value", table.iloc[:, 0]).notna().any():
            found.append(module.headline(inputs, table))
    found = [one for one in found if one and math.isfinite(one.rows[0]["value"])]
    places = {name: place for place, name in enumerate(inputs.experiments)}
    found.sort(key=lambda one: -places.get(one.experiment, -1))
    if not found:
        return None
    shown = [describe(inputs, f"answer{k or ''}", one) for k, one in enumerate(found)]
    tables, figures = ([one[key] for one in shown] for key in ("table", "figure"))
    return Section("", {"answers": shown}, tables, figures, title=shown[0]["question"])


def tell(inputs, headline) -> dict:
    """Return a headline's sentences: question, answer, measure and note."""
    templates = open_templates(LOOK, is_html=False)
    # One decimal above 90 %, where it matters.
    templates.filters["percent"] = lambda share: (
        f"{100 * share:.{int(0.9 < share < 1)}f}\N{NO-BREAK SPACE}%"
    )
    words = load_yaml(LOOK / "headlines.yaml")[headline.words]
    values = {"name": headline.experiment, "rows": headline.rows, "run": inputs, **headline.values}
    return {
        key: templates.from_string(words.get(key, "")).render(values)
        for key in ("question", "answer", "measure", "note")
    }


def describe(inputs, name: str, headline) -> dict:
    """Return a headline's words, table and figure."""
    rows = [{key: plain(value) for key, value in row.items()} for row in headline.rows[:MOST_ROWS]]
    for row in rows if headline.is_share else ():
        row |= {key: 100 * row[key] for key in SCALED if row.get(key) is not None}
    words, digits = tell(inputs, headline), 1 if headline.is_share else None
    title = words["measure"][0].upper() + words["measure"][1:]
    gain = {"gain_value gain_low gain_high": (f"gain of {headline.experiment}", digits)}
    table = make_table(name, title, rows, {
        "name": "", "value low high": ("value (95 % CI)", digits), **headline.more,
        **(gain if any("gain_value" in row for row in rows) else {}),
    })  # fmt: skip
    chart, options = headline.picture
    if chart == "intervals":
        marks = [charts.mark(row["name"], GREY if k else 0, *(row[end] for end in ENDS))
                 for k, row in enumerate(rows)]  # fmt: skip
        options = {"rows": marks, "x_label": "with 95 % interval"} | options
    if chart == "lines":
        options = {"y_label": words["measure"]} | options
    figure = getattr(charts, chart)(name, options.pop("title", title), **options)
    counts = inputs.count(*headline.counts) if headline.counts else ""
    num_more = len(headline.rows) - len(rows)
    found = {"table": table, "figure": figure, "counts": counts, "num_more": num_more}
    return found | words | {"experiment": headline.experiment}
