"""Settings in YAML: load, merge, and check against a schema.

Separate from `config`, so that the code digest of scripts that check a plan doesn't depend on how
the whole configuration is checked.
"""

import copy
import difflib
import functools
from pathlib import Path

import yaml

from quorum.core.errors import InputError, reading

# A schema that matches nothing: values that no schema describes are parsed as YAML.
ANYTHING_ELSE = {"not": {}}
NOTHING = ("null", "~", "")
# The same in C, ten times as fast, where PyYAML was built with it.
SafeLoader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
parse_yaml = functools.lru_cache(512)(functools.partial(yaml.load, Loader=SafeLoader))
SCHEMAS = (Path(__file__).parents[1] / "schemas").resolve()  # a link to workflow/schemas


def load_yaml(path):
    """Return the content of a YAML file, loaded safely."""
    return copy.deepcopy(parse_yaml(Path(path).read_text(encoding="utf-8")))


read_yaml = functools.cache(load_yaml)  # for files that stay as they are


def validator(schema: dict):
    """Return what checks values against a schema; with `optional`, all other keys are required."""
    import jsonschema  # notebooks that only read tables don't need it

    def others(own, optional, value, block):
        required = [key for key in block["properties"] if key not in optional]
        return own.descend(value, {"required": required, "of": block["properties"]})

    kind = jsonschema.Draft202012Validator
    return jsonschema.validators.extend(kind, {"optional": others})(schema)


def read_checked(path, schema: str, what: str, expected: str) -> dict:
    """Return a YAML file's content, checked against `<schema>.schema.yaml`."""
    fix = "name an existing file, in valid YAML"
    with reading(f"{what} {path}", expected, fix, (OSError, yaml.YAMLError)):
        content = load_yaml(path)
    check_against(content, load_yaml(SCHEMAS / f"{schema}.schema.yaml"), str(path))
    return content


def check_against(value, schema: dict, origin: str):
    """Raise an InputError for the first violation of `schema` in `value`."""
    errors = sorted(
        validator(schema).iter_errors(value),
        key=lambda error: (len(error.absolute_path), str(error.absolute_path)),
    )
    if not errors:
        return
    error = errors[0]
    place = ".".join(str(part) for part in error.absolute_path) or "the top level"
    if error.validator == "additionalProperties":
        valid = sorted(error.schema.get("properties", {}))
        unknown = next(key for key in error.instance if key not in valid)
        raise InputError(
            f"{origin} has the unknown key {unknown!r} at {place}",
            nearest_phrase(unknown, valid),
            "correct its spelling or remove it (config/README.md lists every key)",
        )
    if error.validator == "required":
        lacking = next(key for key in error.validator_value if key not in error.instance)
        raise InputError(
            f"{origin} lacks the key {lacking!r} at {place}",
            (error.schema.get("of") or error.schema["properties"])[lacking]["description"],
            "add it (config/README.md lists every key with its default)",
        )
    meaning = error.schema.get("description", "a value that the schema allows")
    raise InputError(
        f"{origin} has {error.instance!r} at {place}",
        f"{meaning} ({error.message})",
        "correct it (config/README.md lists every key with its values)",
    )


def read_typed(value, schema: dict):
    """Return a value with strings parsed as YAML where the schema expects another type.

    Snakemake reads `--config block={key: 8}` as strings: `{"key": "8"}`. A string that never
    matches the schema is left unchanged, so that `check_against` can report it.
    """
    if isinstance(value, dict):
        known = schema.get("properties", {})
        return {
            key: read_typed(inner, known.get(key, ANYTHING_ELSE)) for key, inner in value.items()
        }
    if isinstance(value, list):
        items = schema.get("items", ANYTHING_ELSE)
        value = [read_typed(member, items) for member in value]
    if not isinstance(value, str):
        return value
    is_valid = validator(schema).is_valid
    if value in NOTHING and is_valid(None):
        return None
    if is_valid(value):
        return value
    try:
        typed = yaml.safe_load(value)
    except yaml.YAMLError:
        return value
    return typed if schema == ANYTHING_ELSE or is_valid(typed) else value


def check_name(name: str, valid, noun: str, fix: str):
    """Raise an InputError that suggests the closest valid name, unless the name is valid."""
    if name not in valid:
        raise InputError(f"the {noun} {name!r} is unknown", nearest_phrase(name, list(valid)), fix)


def nearest_phrase(name: str, valid: list) -> str:
    """Return a phrase with the valid name closest to `name`, or with all valid names."""
    near = difflib.get_close_matches(str(name), valid, n=1, cutoff=0.5)
    if not near and len(valid) > 100:  # too many to list, such as patients
        return f"a name such as {valid[0]!r}"
    return f"{near[0]!r}, the closest valid name" if near else f"one of {', '.join(valid)}"


def merge(base: dict, diff: dict) -> dict:
    """Return `base` updated with `diff`, recursively."""
    merged = copy.deepcopy(base)
    for key, value in diff.items():
        if isinstance(value, dict) and isinstance(merged.get(key), dict):
            merged[key] = merge(merged[key], value)
        else:
            merged[key] = copy.deepcopy(value)
    return merged
