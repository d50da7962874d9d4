"""Print what torch says of this machine's NVIDIA GPUs, as JSON.

This is a program of its own, so that the run's process doesn't hold torch and CUDA for days.
"""

from quorum.jobs.gpus import GpuReport
from quorum.learning.training import devices

if __name__ == "__main__":
    machine = devices.inspect_machine()
    report = GpuReport(
        software=devices.describe_software(machine),
        is_cpu_build=machine.toolkit is None,
        has_hardware=bool(machine.driver or machine.gpus),
        problem=devices.find_gpu_problem(machine),
        remedy=devices.GPU_REMEDY,
    )
    print(report.model_dump_json())
