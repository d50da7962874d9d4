"""Join the viewer's JavaScript modules into one script.

A page that is opened from a disk can't import files beside it. A full bundler would need a
download before every report, and the modules use only named imports and exported declarations.
"""

import re

from quorum_ct_reader.paths import PAGE

_IMPORT = re.compile(r'^import (?P<names>\{[^}]*\}) from "\./(?P<module>\w+)\.js";$', re.MULTILINE)
_EXPORT = re.compile(
    r"^export (?P<declaration>(?:const|class|(?:async )?function\*?) (?P<name>\w+))", re.MULTILINE
)


def bundle_script(entry_module: str) -> str:
    """Return one script that runs a module after all that it imports, each in its own scope.

    Args:
        entry_module: The name of a file in quorum_ct_reader/page, without ".js".
    """
    definitions: dict[str, str] = {}
    _define_module(entry_module, definitions)
    statements = [f"modules.{name} = {definition};" for name, definition in definitions.items()]
    return "\n".join(['"use strict";', "const modules = {};", *statements])


def _define_module(name: str, definitions: dict[str, str]) -> None:
    """Add a JavaScript module to `definitions`, after all the modules that it imports.

    Its definition is an expression that runs the module's code in a function of its own, and
    evaluates to an object with the module's exports.
    """
    if name in definitions:
        return
    source = (PAGE / f"{name}.js").read_text(encoding="utf-8")
    for statement in _IMPORT.finditer(source):
        _define_module(statement["module"], definitions)

    exported_names = ", ".join(statement["name"] for statement in _EXPORT.finditer(source))
    body = _IMPORT.sub(r"const \g<names> = modules.\g<module>;", source)
    body = _EXPORT.sub(r"\g<declaration>", body)
    definitions[name] = f"(() => {{\n{body}\nreturn {{ {exported_names} }};\n}})()"
