"""Settings of glibc's allocator for processes with large batches or pages."""

from __future__ import annotations

import ctypes

# From malloc.h of glibc.
M_TRIM_THRESHOLD = -1
M_MMAP_THRESHOLD = -3

RETAINED_BYTES = 32 << 20  # glibc's limit; a batch needs up to 20 MB


def keep_freed_memory() -> None:
    """Reuse the memory of a batch for the next one.

    By default, glibc returns blocks of some MB to the kernel. Clearing them again takes up to half of a lane's CPU.
    """
    mallopt = getattr(ctypes.CDLL(None), "mallopt", None)
    if mallopt:
        mallopt(M_MMAP_THRESHOLD, RETAINED_BYTES)
        mallopt(M_TRIM_THRESHOLD, RETAINED_BYTES)
