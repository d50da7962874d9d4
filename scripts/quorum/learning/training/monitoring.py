"""Measure what a run uses, and show its curves in TensorBoard."""

import os
import platform
import re
import subprocess
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path
from resource import RUSAGE_CHILDREN, RUSAGE_SELF, getrusage

import torch

from quorum.core.extensions import user_folders
from quorum.learning.training.records import GitState, HardwareUsage, HistoryRow

# ASSUME: if git takes longer, for example on a slow disk, the record omits its state (choice).
_GIT_TIMEOUT_S = 60.0
# See getrusage(2).
_MAXRSS_UNIT_BYTES = 1 if sys.platform == "darwin" else 1024
_MEGABYTE = 10**6
_MAX_SHOWN = 8
_NOT_CURVES = ("step", "epoch", "duration_s")


def hardware_usage(*, uses_gpu: bool) -> HardwareUsage:
    """Return this process's hardware, processor time and peak memory, with its children's."""
    has_gpu = uses_gpu and torch.cuda.is_available()
    process = getrusage(RUSAGE_SELF)
    children = getrusage(RUSAGE_CHILDREN)
    cpu_s = sum(usage.ru_utime + usage.ru_stime for usage in (process, children))
    return HardwareUsage(
        processor=_processor_name(),
        threads=torch.get_num_threads(),
        cpu_s=round(cpu_s, 1),
        peak_memory_mb=process.ru_maxrss * _MAXRSS_UNIT_BYTES // _MEGABYTE,
        peak_memory_children_mb=children.ru_maxrss * _MAXRSS_UNIT_BYTES // _MEGABYTE,
        gpu=torch.cuda.get_device_name() if has_gpu else None,
        gpu_peak_memory_mb=torch.cuda.max_memory_allocated() // _MEGABYTE if has_gpu else None,
    )


def git_state(folder: Path) -> GitState | None:
    """Return the state of a clone; None if the folder isn't the top of one, or there is no git."""
    # A repository further up is someone else's, and its configuration can make git run commands.
    if not (folder / ".git").exists():
        return None
    # Deleting `results` also deletes our published scores, but changes no code.
    return _git_status(folder, "--untracked-files=no", "--", ":!results")


def extension_states() -> dict[str, GitState | None]:
    """Return the state of each of the user's extensions, in which new files count as changes."""
    return {
        folder.name: _git_status(folder, "--untracked-files=all", "--", ".", ":!*.pyc")
        for folder in user_folders()
    }


class TensorBoardWriter:
    """Writes a run's history as TensorBoard files. Without a folder, it does nothing."""

    def __init__(self, folder: Path | None, earlier_rows: Iterable[HistoryRow]) -> None:
        """Remove earlier events, and write the rows from before a resumed run's checkpoint."""
        self._writer = None
        if folder is None:
            return
        # Imported here, because only a training needs it.
        from torch.utils.tensorboard import SummaryWriter

        for path in folder.glob("events.out.tfevents.*"):
            path.unlink()
        self._writer = SummaryWriter(str(folder))
        for row in earlier_rows:
            self.add(row)

    def add(self, row: HistoryRow) -> None:
        """Write the losses, the learning rate and the validation of one step."""
        if self._writer is None:
            return
        for name, value in row.items():
            if name not in _NOT_CURVES:
                self._writer.add_scalar(name, value, int(row["step"]))

    def add_batch(self, maps: Sequence[torch.Tensor]) -> None:
        """Write a picture of maps (batch, channel, z, y, x): a column per crop, a row per channel.

        Of a volume, it shows the middle slice or, if a target follows, the one with most of that.
        """
        if self._writer is None or not maps:
            return
        shown = [values[:_MAX_SHOWN, :_MAX_SHOWN].float().cpu() for values in maps]
        crops = torch.cat(shown, dim=1)
        slices = crops[:, :, crops.shape[2] // 2]
        if len(maps) > 1:
            slices = crops[range(len(crops)), :, crops[:, -1].sum((2, 3)).argmax(1)]
        rows = torch.cat(list(slices), dim=2)
        rows -= rows.amin((1, 2), keepdim=True)
        rows /= rows.amax((1, 2), keepdim=True).clamp(min=1e-6)
        self._writer.add_image("augmented_batch", rows.flatten(0, 1), 1, dataformats="HW")

    def close(self) -> None:
        """Write the remaining data, and rename the event files, whose names hold the host name."""
        if self._writer is None:
            return
        self._writer.close()
        for number, path in enumerate(
            sorted(Path(self._writer.log_dir).glob("events.out.tfevents.*"))
        ):
            path.rename(path.with_name(f"events.out.tfevents.{number}"))


def _git_status(folder: Path, *flags: str) -> GitState | None:
    # Without a monitor, hooks and fetches, a repository around the folder runs no command.
    git = ["git", "-C", str(folder), "-c", "core.fsmonitor=", "--no-optional-locks"]
    try:
        status = subprocess.check_output(
            [*git, "status", "--porcelain=v2", "--branch", *flags],
            env=os.environ | {"GIT_ALLOW_PROTOCOL": ""},
            stderr=subprocess.DEVNULL,
            encoding="utf-8",
            timeout=_GIT_TIMEOUT_S,
        )
    except OSError, subprocess.SubprocessError:
        return None
    # First `# branch.oid <commit>`, then other headers, then one line per changed file.
    commit_line, *other_lines = status.splitlines()
    is_changed = any(not line.startswith("#") for line in other_lines)
    return GitState(commit=commit_line.split()[-1], is_changed=is_changed)


def _processor_name() -> str:
    if sys.platform == "linux":
        cpu_info = Path("/proc/cpuinfo").read_text(encoding="utf-8")
        if match := re.search(r"^model name\s*: *(.*\S)", cpu_info, re.MULTILINE):
            return match[1]
    return platform.processor() or platform.machine()
