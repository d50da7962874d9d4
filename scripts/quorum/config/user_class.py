"""A user's own `nn.Module`, named as in Lightning's configuration files."""

import contextlib
import inspect
import json
import os
import traceback
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from pydantic import Field, JsonValue

from quorum.core.errors import InputError
from quorum.core.settings import Settings
from quorum.core.user_code import import_class

if TYPE_CHECKING:
    from torch import nn

CUSTOM = "custom"
"""The plugin that a block with the key `class_path` selects, among networks and among losses."""


class UserClass(Settings):
    """A class with its arguments. Validating these settings imports nothing."""

    class_path: str = Field(pattern=r"^\w+(\.\w+)+$", max_length=200)
    """The module and the name of a subclass of `nn.Module`, such as `my_net.MyNet`.

    The module is installed, or is in the working directory.
    """
    init_args: dict[str, JsonValue] = Field(default_factory=dict)
    """The arguments of its constructor."""

    def named_files(self) -> list[Path]:
        """Return the existing files that `init_args` names, also in its lists and mappings."""
        paths = map(os.path.expanduser, _strings_in(self.init_args))
        return [Path(path) for path in paths if os.path.isfile(path)]

    def load_class(self) -> "type[nn.Module]":
        """Import the class.

        Raises:
            InputError: If the user hasn't named it, or it is missing, or isn't an `nn.Module`.
        """
        from torch import nn

        with self.explaining("can't be imported", "a module that Python can run", "correct it"):
            imported = import_class(self.class_path)
        if not (isinstance(imported, type) and issubclass(imported, nn.Module)):
            what = f"{self.class_path} isn't a subclass of torch.nn.Module"
            raise InputError(what, "such a class", "correct class_path, or wrap it in one")
        return imported

    def instantiate(self, **offered: object) -> "nn.Module":
        """Return an instance, given `init_args` and those of the `offered` arguments that it names.

        Raises:
            InputError: If the class can't be loaded, or refuses the arguments.
        """
        module_class = self.load_class()
        parameters = inspect.signature(module_class).parameters
        arguments = {name: value for name, value in offered.items() if name in parameters}
        for name, value in self.init_args.items():
            takes_text = name in parameters and parameters[name].annotation in (str, "str")
            arguments[name] = value if takes_text else _parse_scalars(value)
        expected = f"values for its arguments ({', '.join(parameters)})"
        with self.explaining(f"can't be built from {arguments}", expected, "correct init_args"):
            return module_class(**arguments)

    @contextlib.contextmanager
    def explaining(self, what: str, expected: str, fix: str) -> Iterator[None]:
        """Turn any error of the user's code into an `InputError` that names its line."""
        try:
            yield
        except InputError:
            raise
        except Exception as error:
            reason = " ".join(f"{type(error).__name__}: {error}".split())
            place = ""
            for frame, line in traceback.walk_tb(error.__traceback__):
                module = frame.f_globals.get("__name__", "")
                if module.partition(".")[0] == self.class_path.partition(".")[0]:
                    place = f"line {line} of {module}: "
            what = f"{self.class_path} {what} ({place}{reason})"
            raise InputError(what, expected, fix) from error


def _strings_in(value: JsonValue) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict | list):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _strings_in(item)


def _parse_scalars(value: JsonValue) -> object:
    """Turn texts such as "false" into values. `--config` passes only texts, as YAML does 1e-5."""
    if isinstance(value, dict):
        return {key: _parse_scalars(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_parse_scalars(item) for item in value]
    if isinstance(value, str) and not value.startswith(("{", "[", '"')):
        with contextlib.suppress(ValueError):
            return json.loads(value.lower())
    return value
