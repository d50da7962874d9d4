"""What all scripts share: command-line help, errors, logging, progress, provenance."""

import argparse
import contextlib
import functools
import gc
import importlib.metadata
import json
import logging
import os
import select
import sys
import time
from collections import Counter
from os.path import commonpath, isfile
from pathlib import Path

from quorum.core import lean_monai
from quorum.core.errors import InputError
from quorum.core.files import raise_if_disk, sha256_file, sha256_text
from quorum.core.schema import SCHEMAS, read_yaml

LOG = logging.getLogger("quorum")
# Exit statuses after Ctrl-C and after a broken pipe, as in shells.
INTERRUPTED, UNREAD = 130, 141
PROGRESS_EVERY_S = 10.0
# New objects between garbage collections: packages bring a million, none of them garbage.
COLLECT_EVERY = 50_000
PACKAGES = ("numpy", "scipy", "pandas", "pyarrow", "h5py", "pydicom", "SimpleITK", "torch", "monai")
# Larger inputs aren't hashed: they are the images themselves, which have their own manifest, and
# hashing them would read the whole collection again.
MAX_DIGEST_BYTES = 2 << 30
TYPES = {"string": str, "integer": int, "number": float, "json": json.loads, "path": Path}


class Flags(argparse.Namespace):
    """A script's flags. `schemas` has that of each flag that names a table; it is no flag."""

    __slots__ = ("schemas",)

    def read(self, *names: str):
        """Return the tables of these flags, by default all in their order; a single one as itself.

        Those not given are None.
        """
        from quorum.core.tables import read_table, read_tables

        found = []
        for name in names or [name for name in self.schemas if not name.startswith("out_")]:
            value = getattr(self, name)
            read = read_tables if isinstance(value, list) else read_table
            found.append(read(value, self.schemas[name]) if value else None)
        return found if len(found) > 1 else found[0]

    def write(self, script: str, **tables):
        """Write tables by the names of their flags; `script` is its `__file__`."""
        from quorum.core.tables import write_table

        made_by = provenance(script, self)
        for name, table in tables.items():
            if path := getattr(self, f"out_{name}"):
                write_table(table, path, self.schemas[f"out_{name}"], made_by)


class Parser(argparse.ArgumentParser):
    """A parser of Flags, which are described in workflow/schemas."""

    def __init__(self, **options):
        super().__init__(**options)
        self.known, self.schemas = read_yaml(SCHEMAS / "flags.yaml"), {}

    def parse_known_args(self, args=None, namespace=None) -> tuple:
        """Return the flags, which know the schemas of their tables, and unknown words."""
        flags = Flags()
        flags.schemas = self.schemas
        return super().parse_known_args(args, flags)

    def add_flag(self, group, word: str, **options):
        """Add a flag with the marks of `make_parser`."""
        flag, has_default, default = word.partition("=")
        name = flag.rstrip("?+")
        options = self.known.get(name, {}) | options
        kind = TYPES[options.pop("type", "string")]
        if "+" in flag:
            options["nargs"] = "*" if "?" in flag else "+"
        if default:
            options["help"] = f"{options.get('help', '')} (default {default})"
        default = kind(default) if has_default else [] if "?+" in flag else None
        is_required = not (has_default or "?" in flag)
        group.add_argument(f"--{name}", type=kind, default=default, required=is_required, **options)

    def add_files(self, title: str, words: str, prefix="", **options):
        """Add a group of flags for tables, and for known files to read."""
        group = self.add_argument_group(title)
        for word in words.split():
            flag, _, table = word.rstrip("?+").partition("=")
            own = {"metavar": "FILE", **options}
            if prefix or table or flag not in self.known:
                about = read_yaml(SCHEMAS / "tables" / f"{table or flag}.yaml")
                own["help"] = f"{about['meaning']} (table {about['table']})".replace("%", "%%")
                self.schemas[f"{prefix}{flag}".replace("-", "_")] = about["table"]
            self.add_flag(group, f"{prefix}{flag}{word[len(word.rstrip('?+')) :]}", **own)


def make_parser(doc: str, flags="", *, reads="", writes="", outputs="") -> Parser:
    """Return a parser whose help is the module docstring, and what the files contain.

    All parameters are names separated by spaces. A `?` marks what may be missing, a `+` several
    values, and `=` a default, as in `shards+ slices? threads=1`. Tables in `reads` and `writes` are
    of the flag's name or of another: `sessions=xml_sessions`; `outputs` are other files. Both omit
    `out-`. The docstring describes all flags that workflow/schemas doesn't.
    """
    parser = Parser(
        description=doc, formatter_class=argparse.RawDescriptionHelpFormatter, allow_abbrev=False
    )
    for word in flags.split():
        parser.add_flag(parser, word)
    for name in outputs.split():
        parser.add_flag(parser, f"out-{name}", type="path")
    parser.add_files("Reads", reads)
    parser.add_files("Writes", writes, "out-", type="path")
    return parser


def run_command(main):
    """Run a script's `main` and exit; errors that the user can fix are printed as one line."""
    logging.basicConfig(level=logging.INFO, format="%(message)s", stream=sys.stderr)
    lean_monai.install()
    gc.set_threshold(COLLECT_EVERY)
    line = None
    try:
        try:
            status = main()
            sys.stdout.flush()
        except OSError as error:
            raise_if_disk(error, error.filename or "a file")
            raise
    except InputError as error:
        line, status = f"error: {error}", 1
    except KeyboardInterrupt:
        line, status = "interrupted; run again to continue", INTERRUPTED
    except BrokenPipeError:
        if not is_unread(sys.stdout):
            raise
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        status = UNREAD
    if line:
        print(line, file=sys.stderr)
    gc.freeze()  # or Python looks through all objects again as it ends
    raise SystemExit(status or 0)


def is_unread(stream) -> bool:
    """Return whether a pipe's reader has gone, like `head` once it has enough."""
    if sys.platform == "win32":  # has no poll, and reading a CT writes to no other pipe
        return True
    poll = select.poll()
    poll.register(stream, select.POLLOUT)
    return any(event & (select.POLLERR | select.POLLHUP) for _, event in poll.poll(0))


def progress(items, label: str, total: int | None = None):
    """Yield the items and log the progress and time left, at most every 10 s."""
    if total is None:
        items = list(items)
        total = len(items)
    start = last = time.monotonic()
    for done, item in enumerate(items):
        yield item
        now = time.monotonic()
        if now - last >= PROGRESS_EVERY_S:
            last = now
            left_s = (now - start) / (done + 1) * (total - done - 1)
            LOG.info("%s: %d of %d done, about %.0f s left", label, done + 1, total, left_s)


def log_counts(label: str, *, came_in: int, dropped=(), went_out: int):
    """Log how many items came in, how many were dropped for which reason, and how many went out.

    `dropped` has the count of each reason, or the reason of each item.
    """
    LOG.info("%s: %d in", label, came_in)
    dropped = dict(Counter(dropped))
    for reason, count in dropped.items():
        if count:
            LOG.info("%s: %d dropped: %s", label, count, reason)
    LOG.info("%s: %d out", label, went_out)
    # Otherwise an item was lost without a reason.
    if came_in != sum(dropped.values()) + went_out:
        raise RuntimeError(f"{label}: {came_in} in, {dropped} dropped, {went_out} out don't add up")


def provenance(script: str, args: argparse.Namespace) -> dict:
    """Return an output's provenance: script, flags, digests of inputs, versions.

    It is identical on any machine for the same inputs, flags and versions. Outputs are left out,
    and so is the number of threads, which a cluster's profile sets. `script` is its `__file__`.
    """
    from quorum.core.code_digest import code_digest

    flags, inputs = {}, {}
    for name, value in sorted(vars(args).items()):
        if name.startswith("out_") or name == "threads":
            continue
        values = value if isinstance(value, list) else [value]
        files = [Path(v).absolute() for v in values if isinstance(v, str | Path) and isfile(v)]
        for path in files:
            if path.stat().st_size <= MAX_DIGEST_BYTES:
                short = path.relative_to(commonpath([file.parent for file in files]))
                inputs[f"{name}:{short}"] = sha256_file(path)
        if not files:
            flags[name] = [str(v) if isinstance(v, Path) else v for v in values]
    stem = Path(script).stem
    return {
        "script": stem,
        "code_digest": code_digest(stem),
        "config_digest": sha256_text(json.dumps(flags, sort_keys=True))[:16],
        "flags": flags,
        "input_sha256": inputs,
        "versions": installed_versions(),
    }


@functools.cache
def installed_versions() -> dict:
    """Return the versions of Quorum and of the packages that affect its results, or None."""
    from quorum import __version__

    versions = {"quorum": __version__, "python": sys.version.split()[0], **dict.fromkeys(PACKAGES)}
    for package in PACKAGES:
        with contextlib.suppress(importlib.metadata.PackageNotFoundError):
            versions[package] = importlib.metadata.version(package)
    return versions
