"""The base class of everything that a user can set, and of other validated documents."""

import ast
import difflib
import functools
import inspect
import itertools
import re
import textwrap
import typing
from collections.abc import Hashable, Mapping
from pathlib import Path
from typing import Any, Self

import yaml
from pydantic import BaseModel, ConfigDict, ValidationError, model_validator

from quorum.core.errors import InputError, reading, suggest_name
from quorum.core.yaml_files import Block, load_yaml

# Snakemake reads every value inside `--config block={key: null}` as text.
_NULL_SPELLINGS = ("null", "~", "")
_REFERENCE = "docs/reference/settings.md"
_ANY_VALUE = "a valid value"


class Settings(BaseModel):
    """A frozen pydantic model in which unknown keys are errors.

    A setting is declared once, as a field: its type, default and limits, and below it a docstring
    with its meaning, its unit in brackets and its source. Validation, the flags of the scripts,
    the JSON Schema and the reference pages all follow from that.

    Example:
        >>> from pydantic import Field
        >>> class CropConfig(Settings):
        ...     margin_mm: float = Field(default=5.0, ge=0)
        ...     '''Margin around the nodule [mm].'''
        >>> CropConfig.parse({"margin_mm": 8}, origin="crop.yaml").margin_mm
        8.0
    """

    # Without `use_attribute_docstrings`, which would parse every class as each job starts.
    model_config = ConfigDict(frozen=True, extra="forbid", allow_inf_nan=False, defer_build=True)

    def __init__(self, /, **values: object) -> None:
        """Validate the values, as `parse` does. Flags and notebooks build settings this way."""
        try:
            super().__init__(**values)
        except ValidationError as error:
            raise explain_error(type(self), error, origin="the call") from error

    # Tells pydantic not to call this for nested blocks, whose errors would lose their key path.
    __init__.__pydantic_base_init__ = True  # type: ignore[attr-defined]

    @classmethod
    def parse(cls, content: object, origin: str) -> Self:
        """Validate what was read from YAML or JSON.

        Args:
            content: A mapping from keys to values. Missing keys get their defaults.
            origin: Where it came from, for the error message.

        Raises:
            InputError: For the first wrong setting, with the closest right key or its meaning.
        """
        try:
            return cls.model_validate(content)
        except ValidationError as error:
            raise explain_error(cls, error, origin) from error

    @classmethod
    def read(cls, path: str | Path) -> Self:
        """Read and validate a YAML file.

        Raises:
            InputError: If the file is missing, isn't YAML, or has a wrong setting.
        """
        errors = (OSError, yaml.YAMLError)
        with reading(
            path,
            "a settings file in YAML",
            "check that the path is right, and correct any YAML syntax error in the file",
            errors,
        ):
            content = load_yaml(path)
        # A file of only comments has no content.
        return cls.parse({} if content is None else content, origin=str(path))

    def to_dict(self) -> Block:
        """Return all settings as plain values that YAML and JSON can hold."""
        return self.model_dump(mode="json")

    def non_defaults(self) -> Block:
        """Return those of `to_dict` that differ from their defaults."""
        return self.model_dump(mode="json", exclude_defaults=True)

    def replace(self, **changes: object) -> Self:
        """Return a validated copy with some fields changed, like `dataclasses.replace`."""
        current = {name: getattr(self, name) for name in self.model_fields_set}
        return self.parse(current | changes, origin=type(self).__name__)

    @model_validator(mode="before")
    @classmethod
    def _read_null(cls, content: object) -> object:
        """Turn a text such as "null" into None, for the fields that may be None."""
        if not isinstance(content, Mapping):
            return content
        values = dict(content)
        for name, field in cls.model_fields.items():
            value = values.get(name)
            is_optional = type(None) in typing.get_args(field.annotation)
            if is_optional and isinstance(value, str) and value in _NULL_SPELLINGS:
                values[name] = None
        return values


def unique[ItemsT: tuple[Hashable, ...]](items: ItemsT) -> ItemsT:
    """Refuse a list that holds a value twice. Use it as `AfterValidator(unique)`."""
    if len(set(items)) < len(items):
        raise ValueError("each value may appear only once")
    return items


def field_docstrings(model: type[BaseModel]) -> dict[str, str]:
    """Return the docstring below each of a model's fields that has one, also of inherited ones."""
    docstrings: dict[str, str] = {}
    for owner in reversed(model.__mro__):
        if not issubclass(owner, BaseModel) or owner is BaseModel:
            continue
        for statement, following in itertools.pairwise(_class_body(owner)):
            match statement, following:
                case ast.AnnAssign(ast.Name(name)), ast.Expr(ast.Constant(str(text))):
                    docstrings[name] = inspect.cleandoc(text)
    return docstrings


def explain_error(model: type[BaseModel], error: ValidationError, origin: str) -> InputError:
    """Return pydantic's first complaint as one line that says what to write instead."""
    # A misspelled key often causes other errors too, so it is reported first.
    # `min` finds it because False sorts before True; without one, it takes the first error.
    problem = min(error.errors(), key=lambda problem: problem["type"] != "extra_forbidden")
    keys, owner, last_field = _locate(model, problem["loc"])
    key_path = ".".join(keys) or "the top level"

    if problem["type"] == "extra_forbidden":
        unknown_key = str(problem["loc"][-1])
        location = f" at {key_path}" if keys else ""
        return InputError(
            f"{origin} has the unknown key {unknown_key!r}{location}",
            suggest_name(unknown_key, sorted(owner.model_fields)),
            f"correct its spelling or remove it ({_reference(owner)} lists every key)",
        )

    meaning = _meaning(*last_field) if last_field else _ANY_VALUE
    # Settings hold tuples, but users write lists.
    reason = problem["msg"].removeprefix("Value error, ").replace("tuple", "list")
    if problem["type"] == "literal_error" and isinstance(problem["input"], str):
        choices = re.findall(r"'([^']*)'", problem["msg"])
        if closest := difflib.get_close_matches(problem["input"], choices, n=1):
            reason += f"; did you mean {closest[0]!r}?"
    # An item that a list lacks is "missing" too, but its location doesn't end with a key.
    if problem["type"] == "missing" and str(problem["loc"][-1]) == keys[-1]:
        block = ".".join(keys[:-1]) or "the top level"
        return InputError(
            f"{origin} lacks the key {keys[-1]!r} at {block}, which is a required setting",
            meaning,
            f"add `{keys[-1]}: ...` there, with your value in place of the dots",
        )

    return InputError(
        f"{origin} has {problem['input']!r} at {key_path}, which isn't a valid value there",
        f"{meaning} ({reason})",
        f"correct the value ({_reference(owner)} lists every key with its values)",
    )


@functools.cache
def _class_body(owner: type) -> list[ast.stmt]:
    """Return a class's statements; none if it has no source, as in a notebook."""
    try:
        (definition,) = ast.parse(textwrap.dedent(inspect.getsource(owner))).body
    except OSError, TypeError, SyntaxError:
        return []
    return definition.body if isinstance(definition, ast.ClassDef) else []


def _reference(model: type[BaseModel]) -> str:
    """Return where to look up a model's keys: Quorum's reference, or an extension's own class."""
    if model.__module__.startswith("quorum."):
        return _REFERENCE
    return f"the class {model.__module__}.{model.__name__}"


def _locate(
    model: type[BaseModel], location: tuple[int | str, ...]
) -> tuple[list[str], type[BaseModel], tuple[type[BaseModel], str] | None]:
    """Follow the location of one of pydantic's errors through nested models.

    `location` is the error's `loc`: field names, list indices and the names of a union's members.

    Returns:
        The keys on the way, such as `["train_model", "batch_size"]`; the innermost model; and the
        last field's model and name, or None at the top level. Once a field holds no nested model,
        such as a list of numbers, the rest of the location adds no key.
    """
    keys: list[str] = []
    last_field = None
    is_inside_value = False
    for part in location:
        if isinstance(part, str) and part in model.model_fields and not is_inside_value:
            keys.append(part)
            last_field = (model, part)
            inner_model = _nested_model(model.model_fields[part].annotation)
            is_inside_value = inner_model is None
            model = inner_model or model
        elif isinstance(part, int) and not is_inside_value:
            keys.append(str(part))
    return keys, model, last_field


def _nested_model(annotation: Any) -> type[BaseModel] | None:
    """Return the model in an annotation such as `Model`, `Model | None` or `list[Model]`."""
    if typing.get_origin(annotation) is None and isinstance(annotation, type):
        return annotation if issubclass(annotation, BaseModel) else None
    models = (_nested_model(argument) for argument in typing.get_args(annotation))
    return next((model for model in models if model is not None), None)


def _meaning(model: type[BaseModel], name: str) -> str:
    """Return what a setting means, worded to follow "expected" in an error message.

    It is the first paragraph of the field's docstring, or else of its nested model's docstring.
    """
    block = _nested_model(model.model_fields[name].annotation)
    description = field_docstrings(model).get(name) or (block.__doc__ if block else None)
    if not description:
        return _ANY_VALUE
    first_paragraph = " ".join(description.split("\n\n")[0].split())
    first_word = first_paragraph.split()[0]
    if first_word.istitle():
        first_paragraph = first_paragraph[0].lower() + first_paragraph[1:]
    return first_paragraph.rstrip(".")
