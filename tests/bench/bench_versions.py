"""Time `make run` or `make test` in two checkouts, one after the other, and print the ratio.

    python tests/bench/bench_versions.py run ../earlier .

Both need their packages installed (`make test-env`), and no results yet.
"""

import subprocess
import sys
import time

if __name__ == "__main__":
    target = sys.argv[1]
    seconds = []
    for folder in sys.argv[2:]:
        start = time.perf_counter()
        status = subprocess.run(["make", "-C", folder, target], check=False).returncode
        seconds.append(time.perf_counter() - start)
        print(f"{folder}: {seconds[-1]:.0f} s, {seconds[-1] / seconds[0]:.2f} times; exit {status}")
