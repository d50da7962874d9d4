"""How many cores a process may use. On a shared machine, that is fewer than `os.cpu_count()`."""

import os

LIBRARY_VARIABLES = {
    # By default, a thread that waits for the others keeps its core busy. If another program needs
    # that core, training takes three times as long.
    "OMP_WAIT_POLICY": "PASSIVE",
    # The same for NumPy's OpenBLAS, whose threads spin for 2 to the power of this many cycles.
    "OPENBLAS_THREAD_TIMEOUT": "4",
    # By default, ITK starts a thread for each of the machine's cores.
    "ITK_NUMBER_OF_THREADS_ENV_LIST": "OMP_NUM_THREADS",
    # Some shared file systems refuse HDF5's locks, or wait for them forever. We don't need them:
    # a file is written under a temporary name, and renamed once it is complete.
    "HDF5_USE_FILE_LOCKING": "FALSE",
}
"""With these environment variables, libraries follow OMP_NUM_THREADS, and suit a shared machine.

They hold for jobs and commands, but not for a user's program.
"""

# A job's cores under SLURM, Grid Engine, PBS and LSF. Not every cluster also sets the CPU affinity.
_SCHEDULER_VARIABLES = (
    "SLURM_CPUS_PER_TASK",
    "SLURM_CPUS_ON_NODE",
    "NSLOTS",
    "NCPUS",
    "LSB_DJOB_NUMPROC",
)


def num_allotted_cpus() -> int:
    """Return the number of cores that the CPU affinity, a scheduler and a container allow."""
    # joblib has the same function, but imports NumPy, whose threads `limit_threads` has yet to set.
    import loky

    return int(min([loky.cpu_count(), *_limits_in(*_SCHEDULER_VARIABLES)]))


def default_num_threads() -> int:
    """Return one thread per allotted core, but no more than OMP_NUM_THREADS."""
    return min([num_allotted_cpus(), *_limits_in("OMP_NUM_THREADS")])


def resolve_threads(threads: int) -> int:
    """Return the value of a flag `--threads`, where 0 stands for `default_num_threads`."""
    return threads if threads > 0 else default_num_threads()


def limit_threads() -> None:
    """Keep the libraries to the allotted cores. Call it before they are imported.

    Variables that are already set are kept. Never call this from the Python API, since it would
    change the environment of the user's program.
    """
    variables = LIBRARY_VARIABLES | {"OMP_NUM_THREADS": str(num_allotted_cpus())}
    for name, value in variables.items():
        os.environ.setdefault(name, value)


def _limits_in(*variables: str) -> list[int]:
    values = [os.environ.get(name, "") for name in variables]
    return [int(value) for value in values if value.isdecimal() and int(value) > 0]
