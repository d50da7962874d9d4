"""Give jobs a simulated GPU: put this folder on PYTHONPATH.

Only scripts with QUORUM_DEVICE=cuda get one: on a cluster, those that ask for a GPU. The simulation
starts when they import the module that chooses the device, so that other jobs don't load torch.
The probe at a run's start gets one too. SIMULATED_GPU_MB sets the GPU's free memory, and
SIMULATED_GPU_POINTWISE=1 makes its convolutions fast and wrong; see `simulated_gpu`.
"""

import contextlib
import importlib.util
import os
import sys
from pathlib import Path

# Never closed: the simulation lasts until the process ends.
_open_contexts = contextlib.ExitStack()


def start_simulation():
    sys.path.append(str(Path(__file__).resolve().parent.parent))
    from simulated_gpu import MEMORY_MB, simulated_gpu

    memory_mb = int(os.environ.get("SIMULATED_GPU_MB", MEMORY_MB))
    convolves_pointwise = os.environ.get("SIMULATED_GPU_POINTWISE") == "1"
    _open_contexts.enter_context(simulated_gpu(memory_mb, convolves_pointwise=convolves_pointwise))


class SimulatingFinder:
    """An import hook that starts the simulation once `training.devices` is loaded."""

    def find_spec(self, name, path, target=None):
        """Return how to load that module; None leaves all others to Python's own finders."""
        if name != "quorum.learning.training.devices":
            return None
        sys.meta_path.remove(self)
        spec = importlib.util.find_spec(name)
        load = spec.loader.exec_module

        def load_and_simulate(module):
            load(module)
            start_simulation()

        spec.loader.exec_module = load_and_simulate
        return spec


_is_script = len(sys.orig_argv) > 1 and sys.orig_argv[1].endswith(".py")
_is_probe = sys.orig_argv[1:] == ["-m", "quorum.jobs.gpu_probe"]
if (_is_script or _is_probe) and os.environ.get("QUORUM_DEVICE") == "cuda":
    sys.meta_path.insert(0, SimulatingFinder())
