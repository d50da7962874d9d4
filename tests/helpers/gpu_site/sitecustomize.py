"""Give jobs a simulated GPU: put this folder on PYTHONPATH.

As on a cluster, only scripts that ask for a GPU get one: those with QUORUM_DEVICE=cuda.
"""

import os
import sys
from pathlib import Path

_script = Path(sys.orig_argv[1] if len(sys.orig_argv) > 1 else "")

if os.environ.get("QUORUM_DEVICE") == "cuda" and _script.suffix == ".py":
    # Python adds the script's folder later, but the simulation must change that copy of Quorum.
    sys.path.insert(0, str(_script.resolve().parent))
    sys.path.append(str(Path(__file__).resolve().parent.parent))

    from simulated_gpu import simulated_gpu

    _simulation = simulated_gpu()
    _simulation.__enter__()  # until the process ends
