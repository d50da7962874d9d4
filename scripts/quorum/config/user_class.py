"""A user's own class, named as in Lightning's configuration files."""

import contextlib
import inspect
import json
import os
import re
import traceback
from annotationlib import Format
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from pydantic import Field, JsonValue

from quorum.core.errors import InputError
from quorum.core.settings import Settings
from quorum.core.user_code import import_class
from quorum.core.yaml_files import Block

if TYPE_CHECKING:
    from torch import nn

CUSTOM = "custom"
"""The plugin that a block with the key `class_path` selects, among networks and among losses."""


class UserClass(Settings):
    """A class with its arguments. Validating these settings imports nothing."""

    class_path: str = Field(pattern=r"^\w+(\.\w+)+$", max_length=200)
    """The module and the name of the class, such as `my_net.MyNet`.

    The module is installed, or is in the working directory.
    """
    init_args: dict[str, JsonValue] = Field(default_factory=dict)
    """The arguments of its constructor.

    `torch.nn.NAME` stands for that layer's class, and `{tensor: [1, 2]}` for a float32 tensor.
    """

    def named_files(self) -> list[Path]:
        """Return the existing files that `init_args` names, also in its lists and mappings."""
        paths = map(os.path.expanduser, _strings_in(self.init_args))
        return [Path(path) for path in paths if os.path.isfile(path)]

    def base_class(self) -> type:
        """Return what the class must inherit from."""
        from torch import nn

        return nn.Module

    def load_class(self) -> type:
        """Import the class.

        Raises:
            InputError: If the user hasn't named it, or it is missing, or lacks the `base_class`.
        """
        with self.explaining(
            "can't be imported",
            "the import path of your own Python class in class_path, such as my_net.MyNet",
            "correct class_path, or the error in your code that the brackets show",
        ):
            imported = import_class(self.class_path)
        base = self.base_class()
        if not (isinstance(imported, type) and issubclass(imported, base)):
            what = f"{self.class_path} isn't a subclass of {base.__module__}.{base.__name__}"
            raise InputError(
                what,
                "your class in class_path to inherit from that base class",
                "name another class in class_path, or wrap your code in such a subclass",
            )
        return imported

    def arguments(self, **offered: object) -> Block:
        """Return the resolved `init_args`, and the `offered` arguments that the class names.

        Raises:
            InputError: If the class can't be loaded, or a layer or a tensor is misspelled.
        """
        parameters = parameters_of(self.load_class())
        arguments = {name: value for name, value in offered.items() if name in parameters}
        expected = (
            "an argument that Quorum can convert: a layer such as torch.nn.Conv3d, or numbers as "
            "in {tensor: [1, 2]}"
        )
        for name, value in self.init_args.items():
            takes_text = name in parameters and parameters[name].annotation in (str, "str")
            with self.explaining(
                f"can't get {value} as {name}",
                expected,
                "correct that value under init_args (the arguments of your class) in your YAML "
                "file",
            ):
                arguments[name] = value if takes_text else _resolve(value)
        return arguments

    def instantiate(self, arguments: Block) -> Any:
        """Return an instance.

        Raises:
            InputError: If the class can't be loaded, or refuses the arguments.
        """
        user_class = self.load_class()
        names = ", ".join(parameters_of(user_class))
        what = f"can't be built from the arguments {arguments}"
        with self.explaining(
            what,
            f"values for its arguments ({names})",
            "correct the arguments under init_args, next to class_path in your YAML file",
        ):
            return user_class(**arguments)

    def build_module(self, **offered: object) -> nn.Module:
        """Return the `nn.Module` that `instantiate` makes of the `arguments`."""
        module: nn.Module = self.instantiate(self.arguments(**offered))
        if any(map(_has_tensor, self.init_args.values())):
            module.apply(_register_tensors)
        return module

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


def _has_tensor(value: JsonValue) -> bool:
    if isinstance(value, dict):
        return value.keys() == {"tensor"} or any(map(_has_tensor, value.values()))
    return isinstance(value, list) and any(map(_has_tensor, value))


def _register_tensors(module: nn.Module) -> None:
    """Make tensors in plain attributes follow their module to a GPU, which YAML can't name."""
    import torch

    for name, value in list(vars(module).items()):
        if torch.is_tensor(value) and not value.requires_grad:
            delattr(module, name)
            module.register_buffer(name, value, persistent=False)


def _resolve(value: JsonValue) -> object:
    """Return an argument with its layers and tensors. Nothing else is safe from a model's file."""
    import torch

    if isinstance(value, dict):
        if value.keys() == {"tensor"}:
            return torch.tensor(_resolve(value["tensor"]), dtype=torch.float32)
        return {key: _resolve(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_resolve(item) for item in value]
    if isinstance(value, str) and (match := re.fullmatch(r"torch\.nn\.(\w+)", value)):
        layer = getattr(torch.nn, match[1], None)
        if not (isinstance(layer, type) and issubclass(layer, torch.nn.Module)):
            raise ValueError(f"{value} isn't a layer")
        return layer
    # `--config` passes only texts, such as "false", and YAML takes 1e-5 for one.
    if isinstance(value, str) and not value.startswith(("{", "[", '"')):
        with contextlib.suppress(ValueError):
            return json.loads(value.lower())
    return value


def parameters_of(user_class: type) -> Mapping[str, inspect.Parameter]:
    """Return a constructor's parameters, even if their types exist only for type checkers."""
    return inspect.signature(user_class, annotation_format=Format.FORWARDREF).parameters
