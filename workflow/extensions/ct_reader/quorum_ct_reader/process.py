"""Settings of the whole process that make `quorum read` faster."""

import gc
import os

from quorum.core.memory import reuse_freed_memory

# Nearly all are libraries' tables, so searching them for garbage would be in vain.
_NUM_OBJECTS_IN_A_READING = 2_000_000


def tune_process() -> None:
    """Save CPU time by settings of the whole process. Call it before NumPy is imported."""
    reuse_freed_memory()
    gc.set_threshold(_NUM_OBJECTS_IN_A_READING)
    # The matrices are small, and after each product, OpenBLAS's threads would spin on every core.
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
