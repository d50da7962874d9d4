"""Write the pages of all settings and experiments, tables and measures, from their declarations.

Reads: config/config.yaml, config/experiments/*.yaml, scripts/quorum/networks,
workflow/schemas/config.schema.yaml, workflow/schemas/tables/*.yaml and quorum.evaluation.measures.
Writes: `--out-config`, `--out-tables`, and the table of measures in `--out-evaluation`.
Method: the templates in workflow/schemas/pages are filled in. Meaning, unit, allowed values and
source come from the schema, defaults from config/config.yaml, and an experiment's description from
the first comment in its file.
"""

import json

from quorum.core.command import make_parser, run_command
from quorum.core.config import EXPERIMENTS, ROOT
from quorum.core.files import write_text
from quorum.core.paths import SCHEMAS
from quorum.core.plugs import DATA_SETS, LOSSES, NETWORKS, TASKS
from quorum.core.table_schemas import load_schema
from quorum.core.tables import TABLES
from quorum.core.yaml_files import load_yaml
from quorum.evaluation.measures import FARTHEST, MEASURES
from quorum.report.svg import open_templates

KINDS = (
    ("Data sets", "Additional keys of `source`", DATA_SETS),
    ("Tasks", "Keys of `train_model.task`", TASKS),
    ("Networks", "Keys of `train_model.network`", NETWORKS),
)
LIMITS = {"minimum": ">=", "exclusiveMinimum": ">", "maximum": "<=", "exclusiveMaximum": "<"}
# The lines around the table of measures in evaluation.md.
MEASURES_MARK = "<!-- generated from scripts/quorum/evaluation/measures.py -->"


def main(argv=None):
    """Write the pages."""
    args = make_parser(__doc__, outputs="config tables evaluation").parse_args(argv)
    for name in ("config", "tables", "evaluation"):
        write_text(getattr(args, f"out_{name}"), page(name))


def page(name: str) -> str:
    """Return a page as Markdown: its template, filled in with the facts."""
    filters = {"cell": cell, "json": json.dumps, "sentence": sentence}
    templates = open_templates(SCHEMAS / "pages", is_html=False, **filters)
    return templates.get_template(f"{name}.md.j2").render(facts()).rstrip() + "\n"


def facts() -> dict:
    """Return what the pages show: settings, plugins, tables and measures."""
    before, _, after = (SCHEMAS / "evaluation.md").read_text(encoding="utf-8").split(MEASURES_MARK)
    keys = load_yaml(SCHEMAS / "config.schema.yaml")["properties"]
    blocks = {name: block for name, block in keys.items() if "properties" in block}
    return {
        "blocks": blocks,
        "plain": {name: key for name, key in keys.items() if name not in blocks},
        "defaults": load_yaml(ROOT / "config" / "config.yaml"),
        "experiments": [
            (f"`{path.stem}`", path.read_text(encoding="utf-8").splitlines()[0].lstrip("# "))
            for path in sorted(EXPERIMENTS.glob("*.yaml"))
        ],
        "kinds": KINDS,
        "losses": LOSSES,
        "list_keys": list_keys,
        "schemas": map(load_schema, sorted(path.stem for path in TABLES.glob("*.yaml"))),
        "measures": MEASURES.values(),
        "empty": {None: "", FARTHEST: "the image's diagonal"},
        "before": before + MEASURES_MARK,
        "after": MEASURES_MARK + after,
    }


def list_keys(block: dict, defaults, prefix: str = "") -> list:
    """Return the row of each key in a block, depth first."""
    rows = []
    for name, schema in block["properties"].items():
        default, name = (defaults or {}).get(name), f"{prefix}{name}"
        if "properties" in schema:
            rows += list_keys(schema, default, f"{name}.")
            continue
        default = f"`{json.dumps(default)}`" if default is not None else ""
        about = schema["description"], schema.get("x-unit", ""), default, allowed(schema)
        rows.append((f"`{name}`", *about, schema.get("x-source", "")))
    return rows


def allowed(schema: dict) -> str:
    """Return the values that a key's schema allows, as text."""
    if "anyOf" in schema:
        return ", or ".join(allowed(choice) for choice in schema["anyOf"])
    if "const" in schema:
        return f"`{json.dumps(schema['const'])}`"
    if "enum" in schema:
        return ", ".join(f"`{json.dumps(value).strip(chr(34))}`" for value in schema["enum"])
    kinds = schema.get("type", "anything")
    kinds = [kinds] if isinstance(kinds, str) else kinds
    text = " or ".join(kind for kind in kinds if kind != "null")
    if "items" in schema:
        text += f" of {allowed(schema['items'])}"
    text += "".join(f" {sign} {schema[key]}" for key, sign in LIMITS.items() if key in schema)
    return " or ".join(filter(None, (text, "empty" if "null" in kinds else "")))


def sentence(text: str) -> str:
    """Return a phrase as a sentence: capitalised, with a full stop."""
    return text[0].upper() + text[1:].rstrip(".") + "."


def cell(value) -> str:
    """Return a value for a cell of a Markdown table, with pipes escaped."""
    return str(value).replace("|", r"\|").replace("\n", " ")


if __name__ == "__main__":
    run_command(main)
