"""How a process gets its memory, and how it notices a lack of it."""

import ctypes
import platform

# From glibc's malloc.h.
_M_TRIM_THRESHOLD = -1
_M_MMAP_MAX = -4
_NEVER = -1

# What the errors of torch, oneDNN, ONNX Runtime and ITK say.
_OUT_OF_MEMORY_PHRASES = (
    "allocate memory",
    "not enough memory",
    "out of memory",
    "outofmemoryerror",
    "could not create a memory",
    "bad_alloc",
)


def is_out_of_memory(error: BaseException) -> bool:
    """Return whether an error, or its cause, means that a GPU's or CPU's memory ran out."""
    # The name of torch's class counts too; importing it would take seconds.
    message = f"{type(error).__name__}: {error}".lower()
    if isinstance(error, MemoryError) or any(text in message for text in _OUT_OF_MEMORY_PHRASES):
        return True
    return error.__cause__ is not None and is_out_of_memory(error.__cause__)


def reuse_freed_memory() -> None:
    """Make this process keep the memory of freed arrays for the next ones, if it uses glibc.

    By default, each large array gets freshly zeroed pages from the system. Call it only
    in Quorum's own processes, never in a user's.
    """
    if platform.libc_ver()[0] != "glibc":
        return
    libc = ctypes.CDLL(None)
    libc.mallopt(_M_MMAP_MAX, 0)
    libc.mallopt(_M_TRIM_THRESHOLD, _NEVER)
