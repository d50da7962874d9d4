"""Time `make run` or `make test` in two checkouts, one after the other, and print the ratio.

    python tests/bench/bench_versions.py run ../earlier .

Both need their packages installed (`make test-env`), and no results yet.
"""

import os
import subprocess
import sys
import tempfile
import time

if __name__ == "__main__":
    target = sys.argv[1]
    seconds = []
    for folder in sys.argv[2:]:
        # In a shared folder, pytest would spend time on deleting the files of other runs.
        with tempfile.TemporaryDirectory() as temporary:
            environment = os.environ | {"TMPDIR": temporary}
            start = time.perf_counter()
            status = subprocess.call(["make", "-C", folder, target], env=environment)
            seconds.append(time.perf_counter() - start)
        print(f"{folder}: {seconds[-1]:.0f} s, {seconds[-1] / seconds[0]:.2f} times; exit {status}")
