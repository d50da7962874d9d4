"""A real SLURM on this machine, for tests: munge, slurmctld and one slurmd per node.

All nodes are slurmd processes on one machine (`NodeName=n1 NodeHostname=<host> Port=...`), which
needs Debian's `--enable-multiple-slurmd` build unless there is only one. A GPU is only declared for
scheduling (`File=/dev/null`). Only SLURM_CONF leads to the configuration, as on a cluster whose
SLURM comes from a module.

The nodes of an offline cluster are in a network namespace, whose only link leads to the controller.
"""

import contextlib
import fcntl
import os
import shutil
import signal
import socket
import subprocess
import time
from pathlib import Path
from typing import NamedTuple
from unittest import mock

from ports import free_port

DEFAULT_CONF = Path("/etc/slurm/slurm.conf")
PROGRAMS = ("munged", "slurmctld", "slurmd", "sbatch", "squeue", "sinfo", "scontrol")
MEMORY_MB = 8000
# SLURM needs a device file for each GPU.
DEVICE_FILES = ("/dev/null", "/dev/zero", "/dev/full", "/dev/urandom")
MARK = "quorum_slurm"  # part of the name of each test cluster's folder
LOOPBACK = "127.0.0.1"
# The two ends of an offline cluster's link. The range is reserved for tests (RFC 2544).
CONTROLLER_ADDRESS = "198.18.0.1"
NODE_ADDRESS = "198.18.0.2"

SLURM_CONF = """
ClusterName=quorumtest
SlurmctldHost={host}({controller_address})
SlurmUser=root
SlurmctldPort={ctld_port}
SlurmdPort={slurmd_port}
AuthType=auth/munge
AuthInfo=socket={folder}/munge/socket,cred_expire=5
CredType=cred/munge
StateSaveLocation={folder}/state
SlurmdSpoolDir={folder}/spool.%n
SlurmctldPidFile={folder}/slurmctld.pid
SlurmdPidFile={folder}/slurmd.%n.pid
SlurmctldLogFile={folder}/slurmctld.log
SlurmdLogFile={folder}/slurmd.%n.log
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
SelectType=select/cons_tres
SelectTypeParameters=CR_Core_Memory
JobAcctGatherType=jobacct_gather/linux
JobAcctGatherFrequency=task=2
JobAcctGatherParams=OverMemoryKill
AccountingStorageType=accounting_storage/none
ReturnToService=2
SlurmctldTimeout=10
SlurmdTimeout=20
KillWait=5
MinJobAge=300
SchedulerParameters=sched_interval=2,batch_sched_delay=1
MpiDefault=none
GresTypes=gpu
SlurmdParameters=config_overrides
NodeName={nodes} NodeHostname={host} NodeAddr={node_address} {ports} CPUs={cpus} \
RealMemory={memory} Gres=gpu:{gpus} State=UNKNOWN
PartitionName=cpu Nodes=ALL Default=YES MaxTime=INFINITE State=UP
PartitionName=gpu Nodes=ALL MaxTime=INFINITE State=UP
PartitionName=short Nodes=ALL MaxTime=2:00:00 State=UP
PartitionName=urgent Nodes=ALL MaxTime=INFINITE PriorityTier=10 State=UP
PreemptType=preempt/partition_prio
PreemptMode=REQUEUE
"""


class Node(NamedTuple):
    """What each node claims to have."""

    num_gpus: int = 1
    num_cpus: int = 2
    memory_mb: int = MEMORY_MB


SMALL_NODE = Node()
GPU_SERVER = Node(num_gpus=4, num_cpus=16, memory_mb=32_000)


def missing_reason() -> str:
    """Return why no cluster can be started here; empty if one can."""
    if os.geteuid() != 0:
        return "a test cluster needs root"
    lacking = [name for name in PROGRAMS if shutil.which(name, path=search_path()) is None]
    if lacking:
        return f"not installed: {', '.join(lacking)}"
    if DEFAULT_CONF.exists():
        return f"this machine belongs to a cluster ({DEFAULT_CONF})"
    return ""


def search_path() -> str:
    """Return PATH including the daemons' folders."""
    return f"{os.environ.get('PATH', '')}:/usr/sbin:/sbin"


class Job(NamedTuple):
    """A line of squeue."""

    id: str
    name: str
    state: str
    partition: str


class Cluster:
    """A running cluster in its own folder; use `start_cluster`."""

    def __init__(
        self, folder: Path, num_nodes: int = 1, *, node: Node = SMALL_NODE, is_offline: bool = False
    ):
        self.folder = Path(folder)
        self.is_offline = is_offline
        self.num_nodes = num_nodes
        self.node = node
        self.host = socket.gethostname().split(".")[0]
        self.processes: dict[str, subprocess.Popen] = {}
        self.ctld_port = free_port()
        self.slurmd_port = free_port()
        self.environment = {
            **os.environ,
            "SLURM_CONF": str(self.folder / "slurm.conf"),
            "PATH": search_path(),
        }

    @property
    def nodes(self) -> list[str]:
        """The nodes' names."""
        return [f"node{number}" for number in range(1, self.num_nodes + 1)]

    def write_files(self):
        """Write slurm.conf, gres.conf and munge's key."""
        for name in ("state", "munge"):
            (self.folder / name).mkdir(parents=True, exist_ok=True)
        if self.num_nodes == 1:
            nodes = "node1"
            ports = f"Port={self.slurmd_port}"
        else:
            nodes = f"node[1-{self.num_nodes}]"
            last_port = self.slurmd_port + self.num_nodes - 1
            ports = f"Port=[{self.slurmd_port}-{last_port}]"
        text = SLURM_CONF.format(
            host=self.host,
            folder=self.folder,
            controller_address=CONTROLLER_ADDRESS if self.is_offline else LOOPBACK,
            node_address=NODE_ADDRESS if self.is_offline else LOOPBACK,
            ctld_port=self.ctld_port,
            slurmd_port=self.slurmd_port,
            nodes=nodes,
            ports=ports,
            gpus=self.node.num_gpus,
            cpus=self.node.num_cpus,
            memory=self.node.memory_mb,
        )
        (self.folder / "slurm.conf").write_text(text)
        gpus = [f"Name=gpu File={file}\n" for file in DEVICE_FILES[: self.node.num_gpus]]
        (self.folder / "gres.conf").write_text("".join(gpus))
        key = self.folder / "munge" / "munge.key"
        key.write_bytes(os.urandom(128))
        key.chmod(0o400)
        (self.folder / "munge").chmod(0o711)

    def spawn(self, name: str, *argv: str):
        """Start a daemon in the foreground of its own process group."""
        with open(self.folder / f"{name}.out", "ab") as log:
            self.processes[name] = subprocess.Popen(
                argv, stdout=log, stderr=log, env=self.environment, start_new_session=True
            )

    def create_node_network(self):
        """Create the nodes' network namespace, with one link to this machine and no gateway."""
        self.remove_node_network()  # that of a cluster that was killed
        for command in (
            f"netns add {MARK}",
            f"link add name {MARK} type veth peer name to_controller netns {MARK}",
            f"address add {CONTROLLER_ADDRESS}/30 dev {MARK}",
            f"link set {MARK} up",
            f"-netns {MARK} address add {NODE_ADDRESS}/30 dev to_controller",
            f"-netns {MARK} link set to_controller up",
            f"-netns {MARK} link set lo up",
        ):
            self.run("ip", *command.split())

    def remove_node_network(self):
        """Remove the nodes' network namespace and its link, if they exist."""
        self.run("ip", "link", "delete", MARK, check=False)
        self.run("ip", "netns", "delete", MARK, check=False)

    def start_munge(self):
        """Start munge with its own socket."""
        folder = self.folder / "munge"
        argv = ["munged", "--foreground", "--force", f"--key-file={folder}/munge.key"]
        argv += [f"--socket={folder}/socket", f"--pid-file={folder}/munged.pid"]
        argv += [f"--log-file={folder}/munged.log", f"--seed-file={folder}/munged.seed"]
        self.spawn("munged", *argv)
        wait_for(lambda: (folder / "socket").exists(), 20, "munge did not start")

    def start_controller(self):
        """Start slurmctld."""
        self.spawn("slurmctld", "slurmctld", "-D", "-i")

    def start_node(self, node: str, hidden: Path | None = None):
        """Start one slurmd; it and its jobs see the folder `hidden` as empty."""
        argv = ["slurmd", "-D", "-N", node]
        if hidden:
            script = 'mount -t tmpfs none "$0" && exec "$@"'
            argv = ["unshare", "--mount", "sh", "-c", script, str(hidden), *argv]
        if self.is_offline:
            argv = ["nsenter", f"--net=/run/netns/{MARK}", *argv]
        self.spawn(node, *argv)

    def start(self):
        """Start everything; return when all nodes are idle."""
        self.write_files()
        if self.is_offline:
            self.create_node_network()
        self.start_munge()
        self.start_controller()
        for node in self.nodes:
            self.start_node(node)
        wait_for(self.is_ready, 60, f"the cluster did not get ready; see {self.folder}")

    def is_ready(self) -> bool:
        """Return whether every node is idle, or has only some of its CPUs in use ("mix")."""
        listing = self.run("sinfo", "-h", "-N", "-o", "%N %t", check=False).stdout
        rows = [line.split() for line in listing.splitlines() if line]
        ready_nodes = {node for node, state in rows if state in ("idle", "mix")}
        return ready_nodes == set(self.nodes)

    def run(self, *argv: str, check: bool = True, timeout_s: float = 60):
        """Run one of SLURM's commands on this cluster."""
        return subprocess.run(
            argv,
            env=self.environment,
            capture_output=True,
            text=True,
            check=check,
            timeout=timeout_s,
        )

    def jobs(self) -> list[Job]:
        """Return every job in squeue."""
        lines = self.run("squeue", "-h", "--states=all", "-o", "%i|%j|%T|%P").stdout.splitlines()
        return [Job(*line.split("|")) for line in lines]

    def log_of(self, node: str) -> str:
        """Return the log of a node's slurmd."""
        return (self.folder / f"slurmd.{node}.log").read_text()

    def kill(self, name: str):
        """Kill one daemon and its children with SIGKILL."""
        process = self.processes.pop(name)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()

    def stop(self):
        """Cancel all jobs and stop every daemon."""
        with contextlib.suppress(subprocess.SubprocessError, OSError):
            self.run("scancel", "--user=root", check=False, timeout_s=20)
            time.sleep(1)
        for name in list(self.processes):
            self.kill(name)
        if self.is_offline:
            self.remove_node_network()


def wait_for(condition, timeout_s: float, message: str):
    """Return when `condition()` holds; raise RuntimeError with `message` after the timeout."""
    end = time.monotonic() + timeout_s
    while time.monotonic() < end:
        if condition():
            return
        time.sleep(0.3)
    raise RuntimeError(message)


@contextlib.contextmanager
def start_cluster(
    folder: Path, num_nodes: int = 1, *, node: Node = SMALL_NODE, is_offline: bool = False
):
    """Run a cluster during the block; wait if another one is running on this machine."""
    cluster = Cluster(folder, num_nodes, node=node, is_offline=is_offline)
    with open("/var/lock/quorum_slurm", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        try:
            cluster.start()
            with mock.patch.dict(os.environ, SLURM_CONF=cluster.environment["SLURM_CONF"]):
                yield cluster
        finally:
            cluster.stop()
