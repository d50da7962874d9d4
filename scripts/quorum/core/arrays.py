"""Names for NumPy arrays by the kind of their elements. Docstrings give their shapes."""

from typing import Any, TypeAlias

import numpy as np
from numpy.typing import NDArray

Array: TypeAlias = NDArray[Any]
"""An array whose element type follows its input, such as an image as a file stores it."""
FloatArray: TypeAlias = NDArray[np.floating[Any]]
IntArray: TypeAlias = NDArray[np.integer[Any]]
BoolArray: TypeAlias = NDArray[np.bool_]

ReaderBits: TypeAlias = NDArray[np.uint8]
"""The masks of up to eight readers in one array: bit k is set where reader k + 1 drew."""
