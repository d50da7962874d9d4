"""Nothing relies on what only one system, or one build of Python, has.

These tests only read the code, or imitate another system. None has run on macOS or Windows.
"""

import ast
import os
import re
import sys
from collections.abc import Iterator

from quorum.core.code_digest import import_closure
from quorum.core.extensions import extension_files
from quorum.core.files import is_file_name, write_text
from quorum.core.paths import PROJECT

ROOT = PROJECT
SCRIPTS = ROOT / "scripts"
CT_READING_STEPS = ["quorum_ct_reader.read_scan", "quorum_ct_reader.process", "quorum.cli.predict"]
# From "Availability" in Python's documentation; conda-forge's builds lack some on Linux too.
# Both are regular expressions: what precedes a name, and the names.
ONLY_LINUX = {
    r"os\.": (
        r"memfd_create|sched_[gs]et\w+|pidfd_\w+|eventfd\w*|timerfd\w+|copy_file_range|splice"
        r"|posix_f\w+|fdatasync|pipe2|getrandom|\w+xattr|unshare|setns|O_TMPFILE|O_DIRECT|O_PATH"
    ),
    r"select\.": "epoll",
    r"signal\.": r"SIGRTMIN|SIGPWR|pidfd_\w+|sigtimedwait|sigwaitinfo",
    r"resource\.": "prlimit|RLIMIT_AS",
    r".*\.": "prctl|cpu_affinity|io_counters",
    "/": "proc|dev/shm",
}
ONLY_UNIX = {
    "": "fcntl|resource|pwd|grp|termios|tty|pty",
    r"select\.": "poll",
    "/": "dev",
    r"signal\.": r"SIG(KILL|HUP|CHLD|PIPE|ALRM|USR\d|QUIT|STOP|CONT)|alarm|setitimer|pause",
    r"os\.": (
        r"fork|killpg|setsid|gete?[ug]id|[gs]etpg\w+|nice|sysconf|statvfs|uname|getloadavg"
        r"|pread|pwrite|mkfifo|chown|sync|symlink|wait[34]?|O_NOFOLLOW|O_NONBLOCK|O_DIRECTORY"
    ),
    # Windows lets nobody else open such a file.
    r"tempfile\.": "NamedTemporaryFile",
}
GNU_OR_BASH_4 = re.compile(
    r"\b(sed -[ir]|sed .*\\t|readlink -f|stat -c|date -d|grep -P|xargs -r|du -b|nproc"
    r"|(?<!-)timeout \d"
    r"|flock|sha256sum|mapfile|readarray|declare -A)|\|&|&>>|\$\{\w+(,,|\^\^)|\.ONESHELL"
)


def _unguarded_nodes(tree: ast.AST, lines: list[str]) -> Iterator[ast.AST]:
    """Yield all nodes, except those of functions that look at `sys.platform`."""
    pending = [tree]
    while pending:
        node = pending.pop()
        if isinstance(node, ast.FunctionDef):
            body = lines[node.lineno - 1 : node.end_lineno]
            if any("sys.platform" in line for line in body):
                continue
        yield node
        pending += ast.iter_child_nodes(node)


def _unguarded_uses(source: str, features: dict[str, str]) -> list[str]:
    """Return the imports, attributes and absolute paths that are among a system's features.

    Those in a function that looks at `sys.platform` count as guarded, and are left out.
    """
    if not re.search(rf"\b(?:{'|'.join(features.values())})\b", source):
        return []  # Most files have none of the names, and needn't be parsed.
    uses = "|".join(f"{start}({names})" for start, names in features.items())
    pattern = re.compile(f"({uses})([./].*)?")
    return list(filter(pattern.fullmatch, _unguarded_names(source)))


def _unguarded_names(source: str) -> tuple[str, ...]:
    """Return the imports, attributes and absolute paths among the `_unguarded_nodes`."""
    names = []
    for node in _unguarded_nodes(ast.parse(source), source.splitlines()):
        match node:
            case ast.Attribute():
                names.append(ast.unparse(node))
            case ast.Import():
                names += [alias.name for alias in node.names]
            case ast.ImportFrom():
                names += [f"{node.module}.{alias.name}" for alias in node.names]
            case ast.Constant(value=str(text)) if text.startswith("/"):
                names.append(text)
    return tuple(names)


def test_the_search_finds_a_system_specific_call_unless_its_function_checks_the_platform():
    assert _unguarded_uses("os.memfd_create('x')", ONLY_LINUX) == ["os.memfd_create"]
    assert _unguarded_uses("from fcntl import flock", ONLY_UNIX) == ["fcntl.flock"]
    guarded = "def f():\n if sys.platform == 'linux': open('/proc/stat')"
    assert not _unguarded_uses(guarded, ONLY_LINUX)


def test_no_script_uses_a_linux_only_feature():
    for path in [*SCRIPTS.rglob("*.py"), *extension_files("quorum_ct_reader/**/*.py")]:
        assert not _unguarded_uses(path.read_text(encoding="utf-8"), ONLY_LINUX), path


def test_the_code_that_reads_a_ct_uses_no_unix_only_feature():
    for path in import_closure(*CT_READING_STEPS).values():
        assert not _unguarded_uses(path.read_text(encoding="utf-8"), ONLY_UNIX), path


def test_the_code_that_reads_a_ct_gives_an_encoding_for_all_text_input_and_output():
    for path in import_closure(*CT_READING_STEPS).values():
        source = path.read_text(encoding="utf-8")
        if not re.search(r"(read|write)_text|\bopen\b|text\s*=", source):
            continue  # It can have none of the calls below.
        for node in ast.walk(ast.parse(source)):
            if not isinstance(node, ast.Call):
                continue
            call = ast.unparse(node)
            is_file_access = re.search(r"\.(read|write)_text$|^open$", ast.unparse(node.func))
            # Such as 'rb' or 'w+b'; `ast.unparse` writes single quotes.
            has_binary_mode = re.search(r"'[rwax]\+?b\+?'", call)
            is_text_subprocess = "text=True" in call
            if (is_file_access and not has_binary_mode) or is_text_subprocess:
                assert re.search("encoding=|utf-8", call), f"{path}: {call}"


def test_commands_need_neither_gnu_tools_nor_bash_4():
    for path in [ROOT / "Makefile", ROOT / "Snakefile", *ROOT.glob("workflow/**/*.smk")]:
        assert not GNU_OR_BASH_4.search(path.read_text(encoding="utf-8")), path


def test_no_two_files_differ_only_in_case():
    folders = [ROOT / name for name in ("config", "envs", "scripts", "tests", "workflow")]
    names = [str(path).lower() for folder in folders for path in folder.rglob("*")]
    assert len(set(names)) == len(names)


def test_on_windows_only_the_file_is_flushed_and_it_is_open_for_writing(tmp_path, monkeypatch):
    """Windows can flush neither a folder nor a file that is open only for reading."""
    flushed = []

    def fsync_as_on_windows(descriptor: int) -> None:
        # This writes nothing, but raises OSError unless the descriptor is open for writing.
        os.write(descriptor, b"")
        flushed.append(descriptor)

    monkeypatch.setattr(sys, "platform", "win32")
    monkeypatch.setattr(os, "fsync", fsync_as_on_windows)
    write_text(tmp_path / "size.txt", "6 mm")
    assert len(flushed) == 1  # the file, and not also its folder


def test_text_is_written_in_utf_8_on_windows_too(tmp_path, monkeypatch):
    monkeypatch.setattr(sys, "platform", "win32")
    write_text(tmp_path / "size.txt", "≥ 6 mm")
    assert (tmp_path / "size.txt").read_bytes() == "≥ 6 mm".encode()


def test_on_windows_a_file_name_may_contain_no_backslash_or_drive_letter(monkeypatch):
    monkeypatch.setattr(sys, "platform", "win32")
    assert not is_file_name(r"a\..\..\b")
    assert not is_file_name("C:b")
