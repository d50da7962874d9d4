"""The step that each rule's script calls, and whether it accepts the rule's command."""

import ast
import importlib
import re

from quorum.core.command_line import parse_flags

from needs import ROOT
from script_files import script_files
from steps_in_process import Command

EXTENSION_SCRIPTS = sorted(ROOT.glob("workflow/extensions/*/scripts/*.py"))
SCRIPTS = script_files(ROOT) | {path.stem: path for path in EXTENSION_SCRIPTS}


def step_module(rule: str) -> str:
    """Return the name by which a rule's script is imported, such as `scripts.train.train_model`."""
    script = SCRIPTS[rule]
    is_of_extension = script.parent.name == "scripts"
    return f"scripts.{rule}" if is_of_extension else f"scripts.{script.parent.name}.{rule}"


def step_of(rule: str):
    return getattr(importlib.import_module(step_module(rule)), rule)


def assert_steps_accept_their_flags(commands: list[Command]) -> None:
    """Parse the flags of each rule's first command, and of every experiment's plan."""
    assert commands
    seen_rules = set()
    for command in commands:
        if command.rule in seen_rules and command.rule != "plan_experiment":
            continue
        seen_rules.add(command.rule)
        parse_command(command)


def parse_command(command: Command) -> dict[str, object]:
    """Return the arguments with which a command would call its step."""
    return parse_flags(step_of(command.rule), command.flags, program=command.rule)


def example_of(rule: str) -> str:
    """Return the shell command at the end of a script's docstring."""
    docstring = ast.get_docstring(ast.parse(SCRIPTS[rule].read_text()))
    return re.search(r"^Example[^\n]*:\n(.+)", docstring, re.MULTILINE | re.DOTALL)[1]
