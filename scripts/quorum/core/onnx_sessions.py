"""Start ONNX Runtime: on a GPU if the package onnxruntime-gpu is installed, or else on the CPU."""

import os
from pathlib import Path

import onnxruntime

from quorum.core.cpus import resolve_threads
from quorum.core.errors import InputError

_CPU = "CPUExecutionProvider"
_CUDA = "CUDAExecutionProvider"
# With TensorFloat-32, a scan's findings would depend on the machine. Each scan has another size,
# so trying all algorithms for a convolution wouldn't pay.
_CUDA_OPTIONS = {"use_tf32": "0", "cudnn_conv_algo_search": "HEURISTIC"}
_LOG_ONLY_FATAL_ERRORS = 4


def open_session(model: Path | bytes, threads: int) -> onnxruntime.InferenceSession:
    """Return a session for an ONNX file or its content, with so many threads; 0 for one per core.

    ONNX Runtime's errors have no narrower base class than `Exception`.
    """
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = resolve_threads(threads)
    # A second run would otherwise get a new block for all that the first one has used.
    options.enable_mem_pattern = False
    # Otherwise, a large array is held until another one of the same shape is needed.
    options.enable_mem_reuse = False
    options.log_severity_level = _LOG_ONLY_FATAL_ERRORS
    # Much of the work happens between the networks, where spinning threads would waste the cores.
    options.add_session_config_entry("session.intra_op.allow_spinning", "0")
    # A file can be valid both as ONNX and in ONNX Runtime's own format, with two different graphs.
    options.add_session_config_entry("session.load_model_format", "ONNX")
    providers: list[tuple[str, dict[str, str]]] = [(_CPU, {})]
    if os.environ.get("QUORUM_DEVICE") != "cpu" and _CUDA in onnxruntime.get_available_providers():
        onnxruntime.preload_dlls()  # finds CUDA and cuDNN if pip has installed them
        providers.insert(0, (_CUDA, _CUDA_OPTIONS))
    return onnxruntime.InferenceSession(model, options, providers=providers)


def require_requested_device(session: onnxruntime.InferenceSession) -> None:
    """Raise an `InputError` if QUORUM_DEVICE is `cuda`, but a session has no GPU."""
    if os.environ.get("QUORUM_DEVICE") == "cuda" and _CUDA not in session.get_providers():
        raise InputError(
            "the environment variable QUORUM_DEVICE is cuda, but ONNX Runtime, the library that "
            "runs the model, can't use a GPU",
            "a GPU, and the package onnxruntime-gpu in place of onnxruntime",
            "run `pip uninstall onnxruntime` and then `pip install onnxruntime-gpu`; or use the "
            "CPU, by setting QUORUM_DEVICE=cpu",
        )
