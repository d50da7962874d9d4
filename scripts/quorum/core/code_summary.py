"""What a Python file defines and uses, without what can't change a result.

That is its comments, docstrings, layout, and the wording of its errors and logs. Anything that
could have another effect is kept.
"""

import ast
import hashlib
from collections import defaultdict
from collections.abc import Iterator
from typing import NamedTuple

ON_IMPORT = "<import>"
"""The name under which a module's statements are listed that define no name."""

ANYTHING = "<anything>"
"""Among a definition's `uses`: it finds code by a computed name, so it may use any."""
DATA_FILES = "__file__"
"""Among a definition's `uses`: it may read the files next to its module."""

# By a function's full name, which of its positional arguments are only there for a message.
_MESSAGE_ARGUMENTS = {
    "quorum.core.errors.InputError": slice(0, 3),
    "quorum.core.errors.check_name": slice(2, 4),
    "quorum.core.errors.reading": slice(0, 3),
    "quorum.core.logs.log_counts": slice(0, 1),
    "quorum.core.logs.progress": slice(1, 2),
}
_LOG_METHODS = {f"quorum.core.logs.LOG.{level}" for level in ("debug", "info", "warning", "error")}
_COMPUTED_LOOKUPS = (
    "__import__",
    "eval",
    "exec",
    "globals",
    "importlib.import_module",
    "runpy.run_module",
    "runpy.run_path",
    "sys.modules",
)
_EXPRESSIONS_WITH_EFFECTS = (ast.Call, ast.NamedExpr, ast.Await, ast.Yield, ast.YieldFrom)


class FileSummary(NamedTuple):
    """A module's top-level functions, classes and constants, by name."""

    digests: dict[str, str]
    uses: dict[str, list[str]]
    """The dotted names that each definition mentions, as written; no local or built-in ones."""
    imports: dict[str, list[str]]
    """The full dotted names that each imported name stands for, also inside functions.

    A relative one keeps its leading dots. The modules of `import *` are listed under "*".
    """


def summarize(tree: ast.Module) -> FileSummary:
    """Return the summary of a syntax tree, which is changed on the way."""
    imports = _find_imports(tree)
    _Simplifier(tree, imports).visit(tree)
    statements: defaultdict[str, list[ast.stmt]] = defaultdict(list)
    for statement in tree.body:
        # One of our own decorators may put what it decorates into a table.
        decorators = getattr(statement, "decorator_list", [])
        for name in {name for node in decorators for name in _used_names(node)}:
            is_ours = _full_name(name, imports).startswith(("quorum", "."))
            if is_ours or name.partition(".")[0] in statements:
                statements[ON_IMPORT].append(statement)
                break
        statements[_defined_name(statement)].append(statement)
    # Outputs record the version, but it changes no result.
    if "__version__" in statements:
        statements["__version__"] = []

    global_names = {name.partition(".")[0] for name in [*statements, *imports, DATA_FILES]}
    digests = {}
    uses = {}
    for name, nodes in statements.items():
        digests[name] = hashlib.sha256(_dump(nodes).encode()).hexdigest()[:16]
        mentioned = {used for node in nodes for used in _used_names(node)}
        uses[name] = sorted(used for used in mentioned if used.partition(".")[0] in global_names)
        if "*" in imports:
            uses[name] += ["*", ANYTHING]
        elif _may_be_lookup(mentioned, imports) and _looks_up_computed_names(nodes, imports):
            uses[name].append(ANYTHING)
    return FileSummary(digests, uses, imports)


class _Simplifier(ast.NodeTransformer):
    """Removes imports, docstrings and the wording of messages from a tree."""

    def __init__(self, tree: ast.Module, imports: dict[str, list[str]]) -> None:
        # A name that is also a variable somewhere may not be the imported function.
        variables = set(_bound_names(tree))
        self._imports = {name: imports[name] for name in imports.keys() - variables}
        self._names_in_messages: set[str] = set()

    # Most nodes are names and constants, which have nothing to remove.
    def visit_Name(self, node: ast.Name) -> ast.AST:
        return node

    def visit_Constant(self, node: ast.Constant) -> ast.AST:
        return node

    def visit_Import(self, node: ast.Import) -> None:
        return None

    def visit_ImportFrom(self, node: ast.ImportFrom) -> None:
        return None

    def visit_If(self, node: ast.If) -> ast.AST | None:
        return None if _is_for_type_checkers(node) else self.generic_visit(node)

    def visit_Expr(self, node: ast.Expr) -> ast.AST | list[ast.Expr] | None:
        if isinstance(node.value, ast.Constant):
            return None
        if isinstance(node.value, ast.Call) and self._called(node.value) in _LOG_METHODS:
            return [ast.Expr(call) for call in self._without_wording(node.value.args)]
        return self.generic_visit(node)

    def visit_Call(self, node: ast.Call) -> ast.AST:
        if message := _MESSAGE_ARGUMENTS.get(self._called(node)):
            node.args[message] = self._without_wording(node.args[message])
        return self.generic_visit(node)

    def visit_FunctionDef(self, node: ast.FunctionDef) -> ast.AST:
        """Also remove the wording from the variables that only messages used."""
        self._names_in_messages = set()
        self.generic_visit(node)
        if not self._names_in_messages:
            return node
        still_used = {name.partition(".")[0] for name in _used_names(node)}
        only_in_messages = self._names_in_messages - still_used
        for inner in ast.walk(node):
            match inner:
                case ast.Assign([ast.Name(name)], value) if name in only_in_messages:
                    inner.value = ast.Tuple(list(_effects(value)))
        return node

    def _called(self, call: ast.Call) -> str:
        return _full_name(_dotted_name(call.func), self._imports)

    def _without_wording(self, messages: list[ast.expr]) -> list[ast.expr]:
        self._names_in_messages |= {node.id for node in messages if isinstance(node, ast.Name)}
        return [effect for message in messages for effect in _effects(message)]


def _find_imports(tree: ast.Module) -> dict[str, list[str]]:
    """Return `FileSummary.imports`. Imports for type checkers don't count."""
    imports: defaultdict[str, list[str]] = defaultdict(list)
    pending: list[ast.AST] = [tree]
    while pending:
        match node := pending.pop():
            case ast.Import(aliases):
                for alias in aliases:
                    imports[alias.asname or alias.name].append(alias.name)
            case ast.ImportFrom(module, aliases, level):
                for alias in aliases:
                    parts = [part for part in (module, alias.name) if part and part != "*"]
                    imports[alias.asname or alias.name].append("." * level + ".".join(parts))
            case ast.expr():
                pass  # It can't contain a statement.
            case _ if not _is_for_type_checkers(node):
                pending += ast.iter_child_nodes(node)
    return dict(imports)


def _is_for_type_checkers(node: ast.AST) -> bool:
    if not isinstance(node, ast.If) or node.orelse:
        return False
    return _dotted_name(node.test) == "TYPE_CHECKING"


def _full_name(name: str, imports: dict[str, list[str]]) -> str:
    """Return a dotted name with the origin of its first part, if that is imported from one."""
    first, dot, rest = name.partition(".")
    origins = set(imports.get(first, []))
    return origins.pop() + dot + rest if len(origins) == 1 else name


def _may_be_lookup(names: set[str], imports: dict[str, list[str]]) -> bool:
    """Return whether a name starts like a lookup. Few do, which saves most searches of a tree."""
    return any(_full_name(name, imports).startswith(_COMPUTED_LOOKUPS) for name in names)


def _looks_up_computed_names(statements: list[ast.stmt], imports: dict[str, list[str]]) -> bool:
    nodes = [node for statement in statements for node in ast.walk(statement)]
    # A comparison, as in `name in sys.modules`, reaches no code.
    compared = {
        each for node in nodes if isinstance(node, ast.Compare) for each in node.comparators
    }
    names = (_dotted_name(node) for node in nodes if node not in compared)
    return any(_full_name(name, imports) in _COMPUTED_LOOKUPS for name in names if name)


def _effects(node: ast.AST) -> Iterator[ast.expr]:
    """Yield the parts of an expression that can do more than give a value, such as calls."""
    if isinstance(node, _EXPRESSIONS_WITH_EFFECTS):
        yield node
    else:
        for child in ast.iter_child_nodes(node):
            yield from _effects(child)


def _bound_names(tree: ast.Module) -> Iterator[str]:
    """Yield the names of all variables, arguments, functions and classes."""
    pending: list[ast.AST] = [tree]
    while pending:
        node = pending.pop()
        if isinstance(node, ast.Name):
            if isinstance(node.ctx, ast.Store):
                yield node.id
            continue
        if isinstance(node, ast.arg):
            yield node.arg
        elif isinstance(node, (ast.FunctionDef, ast.ClassDef)):
            yield node.name
        pending += ast.iter_child_nodes(node)


def _defined_name(statement: ast.stmt) -> str:
    match statement:
        case ast.FunctionDef(name) | ast.ClassDef(name):
            return name
        case ast.Assign([ast.Name(name)]) | ast.AnnAssign(ast.Name(name)) if name != "_":
            return name
    return ON_IMPORT


def _used_names(node: ast.AST) -> Iterator[str]:
    """Yield the dotted names that code reads. A text may be one, as in a quoted annotation."""
    if isinstance(node, ast.Name):
        if not isinstance(node.ctx, ast.Store):
            yield node.id
    elif isinstance(node, ast.Constant):
        if str(node.value).isidentifier():
            yield str(node.value)
    elif name := _dotted_name(node):
        yield name
    elif isinstance(node, (ast.Global, ast.Nonlocal)):
        yield from node.names
    else:
        for child in ast.iter_child_nodes(node):
            yield from _used_names(child)


def _dotted_name(node: ast.AST) -> str:
    """Return an expression such as `np.linalg.norm` as text; "" for any other kind."""
    if isinstance(node, ast.Attribute) and (owner := _dotted_name(node.value)):
        return f"{owner}.{node.attr}"
    return node.id if isinstance(node, ast.Name) else ""


def _dump(node: object) -> str:
    """Return a tree as text, without the empty fields by which versions of Python differ."""
    if isinstance(node, list):
        return f"[{','.join(map(_dump, node))}]"
    if not isinstance(node, ast.AST):
        return repr(node)
    fields = []
    for name in node._fields:
        value = getattr(node, name, None)
        if value is not None and value != []:
            fields.append(f"{name}={_dump(value)}")
    return f"{type(node).__name__}({','.join(fields)})"
