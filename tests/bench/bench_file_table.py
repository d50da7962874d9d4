"""Benchmark of the time from 100,000 paths to the table of files, over the time to list them.

    python tests/bench/bench_file_table.py

The files are empty, and already in the system's cache, which makes listing them as fast as it gets.
"""

import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from quorum.cases.settings import FolderSettings
from quorum.folders.file_table import FolderQuery
from quorum.folders.files.listing import list_files

NUM_CASES = 50_000
PATTERNS = FolderSettings.with_patterns(
    images="{part}/images/{case}.png", masks="{part}/masks/{case}.png"
)


def cpu_seconds(work: Callable[[], object]) -> float:
    start = time.process_time()
    work()
    return time.process_time() - start


def main() -> None:
    with tempfile.TemporaryDirectory() as name:
        root = Path(name)
        for role in ("images", "masks"):
            for part in ("train", "test"):
                (root / part / role).mkdir(parents=True)
            for number in range(NUM_CASES):
                part = "train" if number % 5 else "test"
                (root / part / role / f"case_{number:06d}.png").touch()

        listing_s = cpu_seconds(lambda: sorted(map(str, root.rglob("*"))))
        print(f"listing with pathlib: {listing_s:.2f} s")
        for title, settings in (("your patterns", PATTERNS), ("no patterns", FolderSettings())):
            query = FolderQuery(root, settings)
            own_s = cpu_seconds(lambda query=query: query.paths)
            table_s = cpu_seconds(lambda query=query: list_files(query))
            print(
                f"{title}: the table takes {table_s:.2f} s; {table_s / listing_s:.1f} times "
                f"pathlib's listing, and {table_s / own_s:.1f} times Quorum's ({own_s:.2f} s)"
            )


if __name__ == "__main__":
    main()
