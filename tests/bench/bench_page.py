"""Benchmark of reading a scan: read_scan, and the page in Chromium and Firefox.

    python tests/bench/bench_page.py $QUORUM_REAL_DATA/lidc-dicom/LIDC-IDRI-0001

Prints each figure as a ratio to its limit, which is for 133 slices and two cores. Memory is that of
all processes together, shared pages counted once.
"""

import contextlib
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

import psutil

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests"))

from browsers import chromium_page, firefox_page, read_in_chromium  # noqa: E402

# Removes the chosen finding and outlines it again: seconds until it is drawn, and rated.
CLICK = """async () => {
  const status = document.querySelector("#status"), scan = document.querySelector("#scan");
  const press = (key) => scan.dispatchEvent(new KeyboardEvent("keydown", { key }));
  const until = async (words) => {
    do await new Promise(requestAnimationFrame); while (!words.test(status.textContent));
    return performance.now() / 1000;
  };
  press("Delete");
  const start = await until(/Removed/);
  press("Enter");
  return [await until(/Measuring|Outlined/) - start, await until(/Outlined/) - start];
}"""


def show(what: str, value: float, limit: float, unit: str):
    print(f"{what}: {value:.3g} {unit}, {value / limit:.2f} of {limit} {unit}", flush=True)


@contextlib.contextmanager
def measured(what: str, limit_s: float, limit_gb: float):
    """Print the time of a block, and the peak memory of this process's children."""
    sizes, done, start = [], threading.Event(), time.perf_counter()

    def watch():
        while not done.wait(0.5):
            with contextlib.suppress(psutil.Error):
                children = psutil.Process().children(recursive=True)
                sizes.append(sum(child.memory_full_info().pss for child in children))

    threading.Thread(target=watch, daemon=True).start()
    yield
    done.set()
    show(what, time.perf_counter() - start, limit_s, "s")
    show("  memory", max(sizes) / 1e9, limit_gb, "GB")


def run(script: str, *words):
    subprocess.run([sys.executable, ROOT / "scripts" / script, *words], check=True,
                   capture_output=True)  # fmt: skip


def main(scan: Path, folder: Path):
    """Measure and print."""
    with measured("read_scan", 30, 1.5):
        run("read_scan.py", "--image", scan, "--results", folder)
    run("write_page.py", "--out-folder", folder / "page")
    index, files = folder / "page" / "index.html", sorted(scan.rglob("*.dcm"))
    show("the page", index.stat().st_size / 1e6, 40, "MB")
    with chromium_page() as page:
        with measured("Chromium", 40, 2):
            page.goto(index.as_uri())
            assert read_in_chromium(page, files), page.text_content("#status")
        drawn, rated = zip(*(page.evaluate(CLICK) for _ in range(5)), strict=True)
        show("  a click, to its outline", statistics.median(drawn), 0.3, "s")
        print(f"  to the final outline with ratings: {statistics.median(rated):.2f} s")
    with firefox_page(index.as_uri()) as firefox, measured("Firefox", 40, 2):
        assert firefox.read(files)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as place:
        main(Path(sys.argv[1]).resolve(), Path(place))
