"""Run a workflow's jobs in copies of a process that has imported the large packages.

On tiny data, a job is mostly imports: 7 of a training's 10 s. Tests of signals and of SLURM start
their jobs as users do. This file is both the server, and the `python` that the jobs' shell calls.
"""

import atexit
import functools
import gc
import json
import os
import runpy
import signal
import socket
import sys

PRELOADED = """monai torch._dynamo lightning_fabric h5py jinja2 jsonschema pandas pyarrow.dataset
pyarrow.parquet pydicom scipy.ndimage scipy.stats SimpleITK sklearn.linear_model"""
MAX_BYTES = 1 << 20


@functools.cache
def warm_variables() -> dict:
    """Start a server that ends with this process; return the variables that make bash use it."""
    import shlex
    import subprocess
    import tempfile

    if shared := os.environ.get("QUORUM_TESTS_WARM"):
        return json.loads(shared)
    folder = tempfile.TemporaryDirectory()
    door = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    door.bind(f"{folder.name}/door")
    door.listen()
    atexit.register(folder.cleanup)
    atexit.register(subprocess.Popen([sys.executable, __file__], stdin=door).kill)
    client = shlex.join([sys.executable, "-S", __file__, door.getsockname()])
    root = shlex.quote(os.path.dirname(os.path.dirname(__file__)))
    is_job = f"[[ $1 = scripts/* && -f {root}/$1 && -z ${{SLURM_JOB_ID:-}} ]]"
    body = f'if {is_job}; then {client} "$@"; else command python "$@"; fi'
    return {"BASH_FUNC_python%%": f"() {{ {body}; }}"}


def ask(address: str, *words) -> int:
    """Have a script run with this process's streams, folder and variables; return its status."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as line:
        line.connect(address)
        job = json.dumps([words, os.getcwd(), dict(os.environ)]).encode()
        socket.send_fds(line, [job], [0, 1, 2])
        return int(line.recv(8) or 1)


def serve():
    """Import the packages, none of the project's own, and make a copy for each job."""
    gc.disable()
    os.fsync = os.fstat  # as in conftest.py
    runpy.run_path(f"{sys.path[0]}/../scripts/quorum/core/lean_monai.py")["install"]()
    for name in PRELOADED.split():
        __import__(name)
    gc.freeze()
    gc.enable()
    door = socket.socket(fileno=os.dup(0))
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    while True:
        with door.accept()[0] as line:
            if not os.fork():
                signal.signal(signal.SIGCHLD, signal.SIG_DFL)
                line.send(b"%d" % run(*socket.recv_fds(line, MAX_BYTES, 3)[:2]))
                os._exit(0)


def run(job: bytes, streams: list) -> int:
    """Turn this copy into the job's process, and return its exit status."""
    sys.argv, folder, variables = json.loads(job)
    for number, stream in enumerate(streams):
        os.dup2(stream, number)
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(variables)
    sys.path[0] = os.path.abspath("scripts")
    atexit._clear()
    try:
        runpy.run_path(os.path.abspath(sys.argv[0]), run_name="__main__")
    except SystemExit as end:
        return end.code or 0
    finally:
        atexit._run_exitfuncs()
        sys.stdout.flush()
    return 0


if __name__ == "__main__":
    sys.exit(ask(*sys.argv[1:]) if sys.argv[1:] else serve())
