"""How a process gets its memory."""

import ctypes
import platform

# From glibc's malloc.h.
_M_TRIM_THRESHOLD = -1
_M_MMAP_MAX = -4
_NEVER = -1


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
