"""Maintainers' tool: write the reference pages and the JSON Schema from their declarations.

`make docs` runs it, and a test checks that its files are current.
"""

import inspect
import json
import os
import pkgutil
import re
import sys
import typing
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, TypeAlias

from quorum.core.command_line import run_step

import docstring_parser
from pydantic.json_schema import GenerateJsonSchema, models_json_schema
from pydantic_core.core_schema import ModelSchema

from quorum.agreement.measures import MEASURES, Measure
from quorum.cli import subcommands
from quorum.config.augmentation import UserTransform
from quorum.config.experiment import experiment_paths
from quorum.config.losses import LOSSES, Loss
from quorum.config.network import NETWORKS, NetworkConfig
from quorum.config.planned import AUTO, AUTO_KEYS
from quorum.config.strategy import STRATEGIES, StrategyConfig
from quorum.config.task import TASKS, TaskConfig
from quorum.config.training import TrainingConfig
from quorum.core.extensions import EXTENSIONS_VARIABLE
from quorum.core.files import write_text
from quorum.core.paths import PROJECT
from quorum.core.registry import ConfigRegistry
from quorum.core.settings import Settings, field_docstrings
from quorum.core.table_schemas import load_schema, schema_paths
from quorum.data.samples.source import DATASETS, SourceConfig
from quorum.jobs.call import study_paths
from quorum.study_config import StudyConfig

JsonSchema: TypeAlias = dict[str, Any]
"""A JSON Schema, as pydantic makes it."""

_GENERATED = "Written by `make docs`; edit the declarations in the code, not this file."
_SETTINGS_HEADINGS = ("Key", "Default", "Values", "Meaning")
_REGISTRY_BY_BASE: dict[type[Settings], ConfigRegistry[Any]] = {
    SourceConfig: DATASETS,
    TaskConfig: TASKS,
    NetworkConfig: NETWORKS,
    StrategyConfig: STRATEGIES,
}
_TITLE_BY_BASE: dict[type[Settings], str] = {
    SourceConfig: "Data sets",
    TaskConfig: "Tasks",
    NetworkConfig: "Networks",
    StrategyConfig: "Strategies",
}
_SENTENCE_GAP = re.compile(r"(?<=\.) (?=[A-Z])")
_SIGN_BY_LIMIT = {"minimum": "≥", "exclusiveMinimum": ">", "maximum": "≤", "exclusiveMaximum": "<"}
_NOUN_BY_TYPE = {
    "boolean": "`true`, `false`",
    "integer": "integer",
    "null": "`null`",
    "number": "number",
    "object": "mapping",
    "string": "text",
}


def write_reference(*, out_folder: Path = PROJECT) -> None:
    """Write the generated pages of docs/reference, and workflow/schemas/config.schema.json.

    Args:
        out_folder: The clone to write to.
    """
    # The reference describes Quorum as it is shipped.
    os.environ.pop(EXTENSIONS_VARIABLE, None)
    for path, make_text in GENERATED_FILES.items():
        write_text(out_folder / path, make_text())


# ---- The JSON Schema ----


def config_schema() -> JsonSchema:
    """Return the JSON Schema of a configuration file, for editors."""
    models: list[type[Settings]] = [StudyConfig]
    for registry in _REGISTRY_BY_BASE.values():
        models += registry.all().values()
    references, schema = models_json_schema(
        [(model, "validation") for model in models],
        schema_generator=_PartialSchemaGenerator,
    )
    definitions = schema["$defs"]

    def definition(reference: JsonSchema) -> JsonSchema:
        # A reference looks like {"$ref": "#/$defs/StudyConfig"}.
        target: JsonSchema = definitions[reference["$ref"].rpartition("/")[2]]
        return target

    training = definitions[TrainingConfig.__name__]["properties"]
    # The field `auto` is internal: it records which of `AUTO_KEYS` a user set to "auto".
    del training["auto"]
    # Quorum fills in the inherited channels itself, so their fields are no settings.
    definitions["FolderSource"]["properties"]["inherited_channels"]["items"] = {"type": "object"}
    del definitions["Channel"]
    # Allow "auto" as the value of these settings. A dotted key is in a nested block, and a key of
    # the block `network` can belong to any network.
    for key in AUTO_KEYS:
        block, _, name = key.rpartition(".")
        if block == "network":
            owners = [references[network, "validation"] for network in NETWORKS.all().values()]
            blocks = [definition(owner)["properties"] for owner in owners]
        elif block:
            blocks = [definition(training[block])["properties"]]
        else:
            blocks = [training]
        for properties in blocks:
            if name in properties:
                properties[name] = _or_auto(properties[name])

    for base, registry in _REGISTRY_BY_BASE.items():
        by_name = {
            name: references[plugin, "validation"] for name, plugin in registry.all().items()
        }
        _select_plugin_by_name(definitions[base.__name__], registry.key, by_name)

    study = definitions.pop(StudyConfig.__name__)
    header = {"$schema": GenerateJsonSchema.schema_dialect, "$comment": _GENERATED}
    return {**header, **study, "$defs": definitions}


class _PartialSchemaGenerator(GenerateJsonSchema):
    """Configuration files are merged, so a single one may lack any key."""

    def field_is_required(self, field: object, total: bool) -> bool:
        return False

    def field_title_should_be_set(self, schema: object) -> bool:
        return False

    def model_schema(self, schema: ModelSchema) -> JsonSchema:
        """Describe each setting by its docstring."""
        block = super().model_schema(schema)
        for name, docstring in field_docstrings(schema["cls"]).items():
            if name in block["properties"]:
                block["properties"][name]["description"] = docstring
        return block


def _or_auto(setting: JsonSchema) -> JsonSchema:
    """Return a setting's schema extended to allow "auto", with the same default and description."""
    notes: JsonSchema = {
        key: value for key, value in setting.items() if key in ("default", "description")
    }
    values = {key: value for key, value in setting.items() if key not in notes}
    return {"anyOf": [values, {"const": AUTO}], **notes}


def _select_plugin_by_name(block: JsonSchema, key: str, plugins: Mapping[str, JsonSchema]) -> None:
    """Change a block's schema in place, so that the plugin named by its `key` validates the block.

    `plugins` has a reference to each plugin's schema, by name. A block that names none of them,
    such as a user's own plugin, may have any further keys.
    """
    del block["additionalProperties"]
    block["properties"][key]["examples"] = list(plugins)
    block["allOf"] = [
        {"if": {"properties": {key: {"const": name}}, "required": [key]}, "then": reference}
        for name, reference in plugins.items()
    ]


def _config_schema_text() -> str:
    return json.dumps(config_schema(), indent=1, ensure_ascii=False) + "\n"


# ---- Settings ----


def settings_page() -> str:
    """Return the page of all settings: the study's blocks, then the plugins."""
    defaults = StudyConfig()
    block_names = [name for name, value in defaults if isinstance(value, Settings)]
    plain_names = [name for name in StudyConfig.model_fields if name not in block_names]
    parts = [
        "A study's configuration file lists only the settings that it changes. Pass it as "
        "`--configfile my_study.yaml`, or pass single settings as "
        "`--config 'select_nodules={num_patients: 8}'`. An experiment's file changes the block "
        "`train_model`. Triples are along z, y and x.",
        "Each block is named like the rule that reads it. Its class is in `scripts/quorum/config`. "
        "Where a plugin shares a setting with an earlier one, it may just link there, with its own "
        "default in brackets.",
        "## Top level",
        _table(_SETTINGS_HEADINGS, _setting_rows(StudyConfig, plain_names, dict(defaults))),
    ]
    for name in block_names:
        block = getattr(defaults, name)
        model = _plugin_base(StudyConfig, name) or type(block)
        parts += [
            f"## {name}",
            f"{_docstring(model)} Class: `{model.__module__}.{model.__name__}`.",
            _table(_SETTINGS_HEADINGS, _setting_rows(model, model.model_fields, dict(block))),
        ]
    for base in _REGISTRY_BY_BASE:
        parts += _plugin_sections(base)

    parts += ["## Losses", "Each is a key of `losses`. All of them have:"]
    parts.append(_table(_SETTINGS_HEADINGS, _setting_rows(Loss, ["weight"], _defaults(Loss))))
    tables = _TablesWithoutRepeats(_SETTINGS_HEADINGS)
    for name, loss in LOSSES.all().items():
        parts += [f"### Loss `{name}`", _docstring(loss), f"Source: {loss.source}."]
        names = [setting for setting in loss.model_fields if setting != "weight"]
        rows = _setting_rows(loss, names, _defaults(loss))
        parts += tables.paragraphs(rows, link=f"[`{name}`](#loss-{name})")

    parts += ["## Transforms", "Each entry of `train_model.transforms` has:"]
    rows = _setting_rows(UserTransform, UserTransform.model_fields, _defaults(UserTransform))
    parts.append(_table(_SETTINGS_HEADINGS, rows))
    return _page("Settings", parts)


def _plugin_sections(base: type[Settings]) -> Iterator[str]:
    """Yield the Markdown paragraphs on all plugins of a base class, with their settings."""
    registry = _REGISTRY_BY_BASE[base]
    yield f"## {_TITLE_BY_BASE[base]}"
    yield f"The key `{registry.key}` selects one."
    common_names = [name for name in base.model_fields if name != registry.key]
    # What all data sets have is already listed as the study's block `source`.
    if common_names and base is not SourceConfig:
        yield "All of them have:"
        yield _table(_SETTINGS_HEADINGS, _setting_rows(base, common_names, _defaults(base)))

    tables = _TablesWithoutRepeats(_SETTINGS_HEADINGS)
    for name, plugin in registry.all().items():
        yield f"### `{registry.key}: {name}`"
        yield _docstring(plugin)
        source = plugin.citation if base is SourceConfig else getattr(plugin, "source", "")
        class_note = f"Class: `{plugin.__module__}.{plugin.__name__}`."
        yield f"Source: {source}. {class_note}" if source else class_note
        if issubclass(plugin, NetworkConfig):
            yield from _departure_paragraphs(plugin.model_construct(name=name))
        rows = _setting_rows(plugin, _changed_fields(plugin, base, registry.key), _defaults(plugin))
        yield from tables.paragraphs(rows, link=f"[`{name}`](#{registry.key}-{name})")


def _departure_paragraphs(network: NetworkConfig) -> Iterator[str]:
    """Yield how a network with its default settings differs from its paper's, if it does."""
    departures = " ".join(network.departures(is_pretrained=True))
    if network.reductions():
        yield f"**Reduced{'' if network.reduction else ' by default'}.** {departures}"
    elif departures:
        yield f"**Modified.** {departures}"
    if network.is_pretrained_in_paper:
        yield "The paper starts it from pretrained weights."


def _changed_fields(plugin: type[Settings], base: type[Settings], key: str) -> list[str]:
    """Return the settings that a plugin adds, or gives another default."""
    inherited = base.model_fields
    return [
        name
        for name, field in plugin.model_fields.items()
        if name != key and (name not in inherited or field.default != inherited[name].default)
    ]


def _setting_rows(
    model: type[Settings], names: Iterable[str], defaults: Mapping[str, object], prefix: str = ""
) -> Iterator[Sequence[str]]:
    """Yield a row per setting, with those of nested blocks under dotted keys.

    A setting that selects a plugin gets a single row, which links to the section of such plugins.
    """
    properties = model.model_json_schema()["properties"]
    meanings = field_docstrings(model)
    for name in names:
        # This field is internal: users don't set it.
        if model is TrainingConfig and name == "auto":
            continue
        key = f"`{prefix}{name}`"
        default = defaults.get(name)
        meaning = meanings.get(name, "")
        if base := _plugin_base(model, name):
            title = _TITLE_BY_BASE[base]
            link = f"see [{title}](#{title.lower().replace(' ', '-')})"
            overrides = (
                default.model_dump(exclude_unset=True) if isinstance(default, base) else None
            )
            yield key, _as_code(overrides), link, meaning
        elif isinstance(default, Settings):
            inner = type(default)
            yield from _setting_rows(inner, inner.model_fields, dict(default), f"{prefix}{name}.")
        else:
            shown_default = _as_code(default) if name in defaults else "required"
            yield key, shown_default, _allowed_values(properties[name]), meaning
            # A block that is optional has settings too.
            for block in typing.get_args(model.model_fields[name].annotation):
                if default is None and isinstance(block, type) and issubclass(block, Settings):
                    names_inside = block.model_fields
                    yield from _setting_rows(
                        block, names_inside, _defaults(block), f"{prefix}{name}."
                    )


def _plugin_base(model: type[Settings], name: str) -> type[Settings] | None:
    """Return the base class of the plugins that a setting selects from, if it does."""
    pending: list[object] = [model.model_fields[name].annotation]
    while pending:
        annotation = pending.pop()
        for base in _REGISTRY_BY_BASE:
            if annotation is base:
                return base
        pending += typing.get_args(annotation)
    return None


def _defaults(model: type[Settings]) -> dict[str, object]:
    return {
        name: field.get_default(call_default_factory=True)
        for name, field in model.model_fields.items()
        if not field.is_required()
    }


def _allowed_values(schema: JsonSchema) -> str:
    """Return in words which values a setting's JSON Schema allows."""
    if "anyOf" in schema:
        return " or ".join(_allowed_values(choice) for choice in schema["anyOf"])
    if "const" in schema:
        return _as_code(schema["const"])
    if "enum" in schema:
        return ", ".join(_as_code(value) for value in schema["enum"])
    if "prefixItems" in schema:
        items = [_allowed_values(item) for item in schema["prefixItems"]]
        return f"list of {len(items)}: {'; '.join(dict.fromkeys(items))}"
    if "items" in schema:
        return f"list: {_allowed_values(schema['items'])}"
    limits = [f"{sign} {schema[key]:g}" for key, sign in _SIGN_BY_LIMIT.items() if key in schema]
    noun = _NOUN_BY_TYPE.get(schema.get("type", "object"), "any")
    return f"{noun} {' and '.join(limits)}".strip()


# ---- Studies and experiments ----


def studies_page() -> str:
    """Return the page of all studies and experiments, each with the comment that heads its file."""
    return _page(
        "Studies and experiments",
        [
            "Each name links to its file, whose first lines have any further commands.",
            "## Studies",
            "Run one with `quorum train --study NAME`.",
            *_described_files("Study", study_paths()),
            "## Experiments",
            "Run some with `quorum train --config 'experiments=[NAME, NAME]'`.",
            *_described_files("Experiment", experiment_paths()),
        ],
    )


def _described_files(kind: str, paths: Mapping[str, Path]) -> Iterator[str]:
    """Yield a table of files and their descriptions, and then the sentences that several share."""
    sentences_by_name = {
        name: _SENTENCE_GAP.split(_leading_comment(path)) for name, path in sorted(paths.items())
    }
    counts = Counter(each for sentences in sentences_by_name.values() for each in sentences[1:])
    notes = [sentence for sentence, count in counts.items() if count > 1 and _is_long(sentence)]
    marks = {note: f"(Note {number})" for number, note in enumerate(notes, start=1)}
    rows = [
        (_file_link(name, paths[name]), " ".join(marks.get(each, each) for each in sentences))
        for name, sentences in sentences_by_name.items()
    ]
    yield _table((kind, "Description"), rows)
    if notes:
        yield "Notes:"
        yield "\n".join(f"{number}. {note}" for number, note in enumerate(notes, start=1))


def _leading_comment(path: Path) -> str:
    """Return the first paragraph of a file's comments as one line that ends in a full stop.

    It stops at the first line that is empty, indented (an example), or no comment.
    """
    lines: list[str] = []
    for line in path.read_text(encoding="utf-8").splitlines():
        is_prose = line.startswith("# ") and not line.startswith(("#  ", "# yaml-language-server"))
        if is_prose:
            lines.append(line.removeprefix("# "))
        elif lines:
            break
    return " ".join(lines).rstrip(":.") + "."


# ---- Commands ----


def commands_page() -> str:
    """Return the page of the subcommands of `quorum`, with all their flags."""
    links = {name: f"[`quorum {name}`](#quorum-{name.replace(' ', '-')})" for name in subcommands()}
    overview = [
        (links[name], subcommand.summary, f"`{subcommand.extra}`" if subcommand.extra else "")
        for name, subcommand in subcommands().items()
    ]
    parts = [
        "`--help` prints the same for each command. `False` after a switch turns it off.",
        _table(("Command", "Purpose", "Needs [the extra](../install.md)"), overview),
    ]
    tables = _TablesWithoutRepeats(("Flag", "Default", "Meaning"))
    for name, subcommand in subcommands().items():
        function = pkgutil.resolve_name(subcommand.function)
        docstring = docstring_parser.parse(_docstring(function), docstring_parser.Style.GOOGLE)
        meanings = {each.arg_name: each.description or "" for each in docstring.params}
        parts += [f"## quorum {name}", (docstring.description or "").strip()]
        parts += tables.paragraphs(_flag_rows(function, meanings), link=links[name])
    return _page("Commands", parts)


def _flag_rows(
    function: Callable[..., object], meanings: Mapping[str, str]
) -> Iterator[Sequence[str]]:
    """Yield each flag's name, default and meaning; `meanings` are by the parameter's name.

    A parameter that is a `Settings` class has one flag per field. `snakemake_flags` is no flag
    itself: it collects the unknown ones.
    """
    for name, parameter in inspect.signature(function, eval_str=True).parameters.items():
        annotation = parameter.annotation
        if isinstance(annotation, type) and issubclass(annotation, Settings):
            docstrings = field_docstrings(annotation)
            for key, field in annotation.model_fields.items():
                default = field.get_default(call_default_factory=True)
                yield _flag(key), _flag_default(default), docstrings.get(key, "")
        elif name == "threads":
            # Its default can depend on the machine.
            yield _flag(name), "", meanings[name]
        elif name != "snakemake_flags":
            yield _flag(name), _flag_default(parameter.default), meanings[name]


def _flag(name: str) -> str:
    return f"`--{name.replace('_', '-')}`"


def _flag_default(default: object) -> str:
    if default is inspect.Parameter.empty:
        return "required"
    if default in (None, "", (), {}):
        return ""
    if isinstance(default, Path) and default.is_relative_to(sys.prefix):
        return f"`<environment>/{default.relative_to(sys.prefix).as_posix()}`"
    if isinstance(default, Path) and default.is_relative_to(PROJECT):
        default = default.relative_to(PROJECT)
    return f"`{default}`"


# ---- Tables and measures ----


def tables_page() -> str:
    """Return the index of all tables, each with an anchor of its name and a link to its schema."""
    rows = []
    for name, path in sorted(schema_paths().items()):
        schema = load_schema(name)
        link = f'<a id="{name}"></a>{_file_link(name, path)}'
        meaning = re.sub("^one row ", "one ", schema.meaning).rstrip(".")
        rows.append((link, _escape_html(meaning), f"`{schema.made_by}`"))
    introduction = (
        "Each table's name links to its schema, which gives the type, unit and meaning of every "
        "column. Quorum checks a table against it whenever the table is written or read. Columns "
        "that many tables share are defined in [columns.yaml](../../workflow/schemas/columns.yaml)."
    )
    return _page("Tables", [introduction, _table(("Table", "Rows", "Made by"), rows)])


def schema_page(name: str) -> str:
    """Return the site's page of a table's schema, with the shared columns filled in."""
    schema = load_schema(name)
    meaning = schema.meaning[0].upper() + schema.meaning[1:].rstrip(".")
    rows = [
        (
            f"`{column.name}`",
            f"{column.dtype}, or empty" if column.nullable else column.dtype,
            column.unit or "",
            _escape_html(column.meaning),
        )
        for column in schema.columns
    ]
    parts = [
        f"{_escape_html(meaning)}. Made by `{schema.made_by}`.",
        _table(("Column", "Type", "Unit", "Meaning"), rows),
    ]
    return _page(f"Table `{name}`", parts)


def measures_page() -> str:
    """Return the page of the measures that compare two masks."""
    headings = ("Column", "Measure", "Definition", "If one mask is empty", "Best")
    best = {True: "highest", False: "lowest", None: ""}
    rows = [
        (
            f"`{measure.name}`",
            measure.label,
            measure.definition,
            _value_if_empty(measure),
            best[measure.larger_is_better],
        )
        for measure in MEASURES.values()
    ]
    introduction = (
        "These compare two masks, A and B. [Evaluation](../explanations/evaluation.md) explains "
        "how they are used, and you can [add one](../guides/extension.md#add-a-measure)."
    )
    return _page("Measures", [introduction, _table(headings, rows)])


def _value_if_empty(measure: Measure) -> str:
    if measure.is_distance:
        return "the image's diagonal"
    return "0" if measure.is_overlap else ""


# ---- Markdown ----


class _TablesWithoutRepeats:
    """The tables of a page's sections, in which a later section refers to an earlier one's rows.

    A row has a name, a default, and then its explanation. It repeats an earlier one if only their
    defaults differ.
    """

    def __init__(self, headings: Sequence[str]) -> None:
        self._headings = headings
        self._link_by_row: dict[tuple[str, ...], str] = {}

    def paragraphs(self, rows: Iterable[Sequence[str]], link: str) -> Iterator[str]:
        """Yield a section's table of new rows, and the others' names; `link` leads to it."""
        new_rows = []
        names_by_link = defaultdict(list)
        for name, default, *explanation in rows:
            first_link = self._link_by_row.setdefault((name, *explanation), link)
            if first_link == link or not _is_long(explanation[-1]):
                new_rows.append((name, default, *explanation))
            else:
                names_by_link[first_link].append(f"{name} ({default})" if default else name)
        if new_rows:
            yield _table(self._headings, new_rows)
        if names_by_link:
            yield " ".join(
                f"As in {first_link}: {', '.join(names)}."
                for first_link, names in names_by_link.items()
            )


def _is_long(text: str) -> bool:
    """Return whether a reader would rather follow a reference than read a text again."""
    return len(text.split()) > 7


def _file_link(name: str, path: Path) -> str:
    return f"[`{name}`](../../{path.relative_to(PROJECT).as_posix()})"


def _page(title: str, parts: Iterable[str]) -> str:
    return "\n\n".join([f"<!-- {_GENERATED} -->", f"# {title}", *parts]) + "\n"


def _table(headings: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = [headings, ["---"] * len(headings), *rows]
    return "\n".join(f"| {' | '.join(map(_cell, line))} |" for line in lines)


def _cell(text: str) -> str:
    """Return text on one line, with its paragraphs and list items kept apart."""
    text = text.replace("\n\n", "<br>").replace("\n- ", "<br>- ")
    return " ".join(text.split()).replace("|", r"\|")


def _escape_html(text: str) -> str:
    """Return Markdown with `<` escaped outside backticks, so that a <name> stays visible."""
    pieces = text.split("`")
    # Every second piece, from the first on, lies outside backticks.
    pieces[::2] = [piece.replace("<", "&lt;") for piece in pieces[::2]]
    return "`".join(pieces)


def _as_code(value: object) -> str:
    """Return a value as it is written in YAML."""
    text = json.dumps(value, ensure_ascii=False, default=Settings.non_defaults).replace('"', "")
    return f"`{text}`" if text else '`""`'


def _docstring(documented: object) -> str:
    """Return a docstring without its list of attributes, which is for programmers."""
    return inspect.cleandoc(documented.__doc__ or "").partition("\n\nAttributes:")[0]


GENERATED_FILES: dict[str, Callable[[], str]] = {
    "docs/reference/settings.md": settings_page,
    "docs/reference/studies.md": studies_page,
    "docs/reference/tables.md": tables_page,
    "docs/reference/measures.md": measures_page,
    "docs/reference/commands.md": commands_page,
    "workflow/schemas/config.schema.json": _config_schema_text,
}
"""What makes the text of each file, by its path in the repository."""

if __name__ == "__main__":
    run_step(write_reference)
