"""What a Python file defines and uses, without what can't change a result.

That is its comments, docstrings, layout, and the wording of its messages.
"""

import ast
import hashlib
from collections import defaultdict
from collections.abc import Iterator
from typing import NamedTuple

ON_IMPORT = "<import>"
"""The name under which a module's statements are listed that define no name."""

# Which positional arguments of a function are only there for its message.
_MESSAGE_ARGUMENTS = {
    "Dropped": slice(1, 2),
    "DropReason": slice(1, 2),
    "check_name": slice(2, 4),
    "log_counts": slice(0, 1),
    "progress": slice(1, 2),
    "reading": slice(0, 3),
}


class FileSummary(NamedTuple):
    """A module's top-level functions, classes and constants, by name."""

    digests: dict[str, str]
    uses: dict[str, list[str]]
    """The dotted names that each definition mentions, as written; no local or built-in ones."""
    imports: dict[str, list[str]]
    """The full dotted names that each imported name stands for, also inside functions."""


def summarize(tree: ast.Module) -> FileSummary:
    """Return the summary of a syntax tree, which is changed on the way."""
    simplifier = _Simplifier()
    simplifier.visit(tree)
    statements: defaultdict[str, list[ast.stmt]] = defaultdict(list)
    for statement in tree.body:
        # A decorator of this module may put what it decorates into a table.
        decorators = getattr(statement, "decorator_list", [])
        names = {name.partition(".")[0] for node in decorators for name in _used_names(node)}
        if not names.isdisjoint(statements):
            statements[ON_IMPORT].append(statement)
        statements[_defined_name(statement)].append(statement)
    # Outputs record the version, but it changes no result.
    statements.pop("__version__", None)

    global_names = {name.partition(".")[0] for name in [*statements, *simplifier.imports]}
    digests = {}
    uses = {}
    for name, nodes in statements.items():
        digests[name] = hashlib.sha256(_dump(nodes).encode()).hexdigest()[:16]
        mentioned = {used for node in nodes for used in _used_names(node)}
        uses[name] = sorted(used for used in mentioned if used.partition(".")[0] in global_names)
    return FileSummary(digests, uses, dict(simplifier.imports))


class _Simplifier(ast.NodeTransformer):
    """Removes docstrings and messages from a tree, and moves its imports to `imports`."""

    def __init__(self) -> None:
        self.imports: defaultdict[str, list[str]] = defaultdict(list)

    def visit_Import(self, node: ast.Import) -> None:
        for alias in node.names:
            self.imports[alias.asname or alias.name].append(alias.name)

    def visit_ImportFrom(self, node: ast.ImportFrom) -> None:
        for alias in node.names:
            self.imports[alias.asname or alias.name].append(f"{node.module}.{alias.name}")

    def visit_If(self, node: ast.If) -> ast.AST | None:
        if _dotted_name(node.test) == "TYPE_CHECKING" and not node.orelse:
            return None
        return self.generic_visit(node)

    def visit_Expr(self, node: ast.Expr) -> ast.AST | None:
        called = _dotted_name(node.value.func) if isinstance(node.value, ast.Call) else ""
        if _is_text(node.value) or called.startswith("LOG."):
            return None
        return self.generic_visit(node)

    def visit_Call(self, node: ast.Call) -> ast.AST:
        name = _dotted_name(node.func)
        if name.endswith("Error"):
            node.args = []
        elif name in _MESSAGE_ARGUMENTS:
            del node.args[_MESSAGE_ARGUMENTS[name]]
        return self.generic_visit(node)

    def visit_FunctionDef(self, node: ast.FunctionDef) -> ast.AST:
        """Blank the texts of the variables that only messages used."""
        self.generic_visit(node)
        used = {name.partition(".")[0] for name in _used_names(node)}
        for inner in ast.walk(node):
            match inner:
                case ast.Assign([ast.Name(name)], value) if _is_text(value) and name not in used:
                    inner.value = ast.Constant("")
        return node


def _defined_name(statement: ast.stmt) -> str:
    match statement:
        case ast.FunctionDef(name) | ast.ClassDef(name):
            return name
        case ast.Assign([ast.Name(name)]) | ast.AnnAssign(ast.Name(name)):
            return name
    return ON_IMPORT


def _used_names(node: ast.AST) -> Iterator[str]:
    """Yield the dotted names that code reads. A text may be one, as in a quoted annotation."""
    if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
        return
    if name := _dotted_name(node):
        yield name
    elif isinstance(node, ast.Global | ast.Nonlocal):
        yield from node.names
    elif isinstance(node, ast.Constant) and str(node.value).isidentifier():
        yield str(node.value)
    else:
        for child in ast.iter_child_nodes(node):
            yield from _used_names(child)


def _dotted_name(node: ast.AST) -> str:
    """Return an expression such as `np.linalg.norm` as text; "" for any other kind."""
    if isinstance(node, ast.Attribute) and (owner := _dotted_name(node.value)):
        return f"{owner}.{node.attr}"
    return node.id if isinstance(node, ast.Name) else ""


def _is_text(node: ast.AST) -> bool:
    if isinstance(node, ast.Constant):
        return isinstance(node.value, str)
    return isinstance(node, ast.JoinedStr)


def _dump(node: object) -> str:
    """Return a tree as text, without the empty fields by which versions of Python differ."""
    if isinstance(node, list):
        return f"[{','.join(map(_dump, node))}]"
    if not isinstance(node, ast.AST):
        return repr(node)
    filled = [(name, value) for name, value in ast.iter_fields(node) if value not in (None, [])]
    fields = ",".join(f"{name}={_dump(value)}" for name, value in filled)
    return f"{type(node).__name__}({fields})"
