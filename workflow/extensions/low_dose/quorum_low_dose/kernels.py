"""The names of the reconstruction filters."""

from typing import Literal, TypeAlias

Kernel: TypeAlias = Literal["sharp", "soft", "iterative"]
"""Filtered back-projection with a ramp or a Hann filter, or SART."""
