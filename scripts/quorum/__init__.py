"""Quorum: from readers' marks on medical images to trained, evaluated, explained models.

The public names:

- `compare` measures how well readers agree, and tests any model beside them.
- `read_scan` finds, segments and rates the nodules in a chest CT.
- `load_predictor` opens a trained or exported model, to apply it to images.
- `load_model` opens a trained model's network.
- `SampleDataset` is a PyTorch data set of a study's samples.
- `InputError` is what they raise for input that the user can fix.
"""

import importlib
import os
import sys
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from quorum.agreement.comparing import compare
    from quorum.core.errors import InputError
    from quorum.data.splits.dataset import SampleDataset
    from quorum.learning.training.model_files import load_model
    from quorum.results.new_images.predictors import load_predictor

__version__ = "3.4.0"
__all__ = ["InputError", "SampleDataset", "compare", "load_model", "load_predictor", "read_scan"]

_MODULE_BY_NAME = {
    "InputError": "quorum.core.errors",
    "SampleDataset": "quorum.data.splits.dataset",
    "compare": "quorum.agreement.comparing",
    "load_model": "quorum.learning.training.model_files",
    "load_predictor": "quorum.results.new_images.predictors",
}
_NAMES_FROM_EXTENSIONS = ("read_scan",)

# Otherwise, ONNX Runtime reports its use to Microsoft. It reads the variable when it starts.
os.environ.setdefault("ORT_DISABLE_TELEMETRY", "1")

if sys.platform == "darwin":
    # Apple's GPU lacks a few operations, such as adaptive pooling in 3D. With this, torch computes
    # them on the CPU. It only reads the variable while it is imported.
    os.environ.setdefault("PYTORCH_ENABLE_MPS_FALLBACK", "1")


def __getattr__(name: str) -> Any:
    """Import a public name when it is first used: torch takes seconds, and most jobs need none."""
    if name in _NAMES_FROM_EXTENSIONS:
        from quorum.core.entry_points import load_object

        return load_object(name)
    if name not in _MODULE_BY_NAME:
        raise AttributeError(f"module 'quorum' has no attribute {name!r}")
    return getattr(importlib.import_module(_MODULE_BY_NAME[name]), name)
