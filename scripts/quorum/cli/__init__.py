"""The command `quorum`. A subcommand is a typed function; its flags follow from its signature."""

import argparse
import pkgutil
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from quorum import __version__
from quorum.core.advice import install_package
from quorum.core.cpus import limit_threads
from quorum.core.entry_points import ENTRY_POINTS_FILE, entry_points
from quorum.core.errors import InputError, one_line_errors, reading


@dataclass(frozen=True)
class Subcommand:
    """A subcommand. Its module is imported only when it runs, since torch takes seconds.

    Attributes:
        summary: Its line in `quorum --help`.
        function: Its function, as `module:name`.
        extra: The extra of the package that installs what it needs, if any.
        passes_flags_on: Whether unknown flags go to the parameter `snakemake_flags`.
        first_flag: The flag that can be left out if its value comes first.
        prepare: A function that sets up the process before `function` is imported, if any.
    """

    summary: str
    function: str
    extra: str | None = None
    passes_flags_on: bool = False
    first_flag: str | None = None
    prepare: str | None = None

    def complete(self, flags: list[str]) -> list[str]:
        """Return the arguments, with `first_flag` put in front if they start with a bare value.

        So `quorum read scan` means `quorum read --image scan`.
        """
        if self.first_flag and flags and not flags[0].startswith("-"):
            return [self.first_flag, *flags]
        return flags


_OWN_SUBCOMMANDS = {
    "compare": Subcommand(
        "measure how well readers agree, and test any model against them",
        "quorum.cli.compare:compare_folder",
        first_flag="--folder",
    ),
    "predict": Subcommand(
        "apply your trained models to new images",
        "quorum.cli.predict:predict",
        prepare="quorum.core.memory:reuse_freed_memory",
        first_flag="--images",
    ),
    "evaluate": Subcommand(
        "score your trained models on labelled images from elsewhere",
        "quorum.cli.evaluate:evaluate",
        prepare="quorum.core.memory:reuse_freed_memory",
        first_flag="--folder",
    ),
    "register": Subcommand(
        "align one image and its masks with another, of any modality",
        "quorum.cli.register:register_images",
    ),
    "inspect": Subcommand(
        "show how a folder of your images and masks is understood",
        "quorum.cli.inspect_folder:inspect_folder",
        first_flag="--folder",
    ),
    "train": Subcommand(
        "run a study: from images to trained models and a report",
        "quorum.cli.workflow:train",
        extra="train",
        passes_flags_on=True,
    ),
    "plan": Subcommand(
        "show a study's jobs, memory, downloads and disk space",
        "quorum.cli.workflow:plan",
        extra="train",
        passes_flags_on=True,
    ),
    "doctor": Subcommand(
        "say whether this machine is ready, and how to fix it",
        "quorum.cli.doctor:doctor",
        passes_flags_on=True,
    ),
    "status": Subcommand(
        "show the progress and the failures of a run", "quorum.cli.workflow:status"
    ),
    "clean": Subcommand(
        "remove checkpoints, partial downloads and temporary files", "quorum.cli.workflow:clean"
    ),
    "export masks": Subcommand(
        "write masks as DICOM SEG and SR, or NIfTI",
        "quorum.cli.export_masks:export_masks",
        extra="train",
    ),
    "export model": Subcommand(
        "write a model as a MONAI bundle with ONNX",
        "quorum.cli.export_model:export_model",
        extra="train,export",
    ),
    "export onnx": Subcommand(
        "write your models as ONNX, to run them without PyTorch",
        "quorum.cli.export_onnx:export_onnx",
        extra="train",
        first_flag="--models",
    ),
    "export mlflow": Subcommand(
        "copy the runs into MLflow",
        "quorum.cli.export_mlflow:export_mlflow",
        extra="train,export",
    ),
    "export dicom": Subcommand(
        "write a de-identified copy of DICOM files",
        "quorum.cli.clean_dicom:clean_dicom",
    ),
    "export samples": Subcommand(
        "write a study's samples and folds in nnU-Net's format",
        "quorum.cli.export_samples:export_samples",
        extra="train",
    ),
    "export suspects": Subcommand(
        "write the masks that are probably wrong, to correct them in 3D Slicer",
        "quorum.cli.export_suspects:export_suspects",
        extra="train",
    ),
    "score detections": Subcommand(
        "score a detector's candidates by LUNA16's rules",
        "quorum.cli.score_detections:score_detections",
    ),
    "fetch": Subcommand(
        "download the 3D viewer for the reports of studies",
        "quorum.cli.fetch_viewer:fetch_viewer",
    ),
}


def subcommands() -> dict[str, Subcommand]:
    """Return the package's subcommands by name, and then those that extensions add.

    Raises:
        InputError: If an extension's folder is missing, or it declares a command wrongly.
    """
    commands = dict(_OWN_SUBCOMMANDS)
    for name, fields in entry_points("commands").items():
        with reading(
            f"an extension's command {name!r}",
            "a table with the keys summary and function",
            f"correct it in the extension's {ENTRY_POINTS_FILE}",
            TypeError,
        ):
            commands.setdefault(name, Subcommand(**fields))
    return commands


def main(argv: Sequence[str] | None = None) -> None:
    """Run the subcommand that the command line names."""
    limit_threads()
    argv = list(sys.argv[1:] if argv is None else argv)
    commands = _OWN_SUBCOMMANDS
    # A fault in an extension mustn't stop the package's own commands, such as `quorum doctor`.
    if _named_command(commands, argv) is None:
        with one_line_errors():
            commands = subcommands()
    if name := _named_command(commands, argv):
        _run(name, commands[name], commands[name].complete(argv[len(name.split()) :]))
    else:
        _show_overview(commands, argv)


def _named_command(commands: Mapping[str, Subcommand], argv: list[str]) -> str | None:
    """Return the name of the command that the arguments start with, if any."""
    return next((name for name in commands if argv[: len(name.split())] == name.split()), None)


def _run(name: str, subcommand: Subcommand, flags: list[str]) -> None:
    """Run the subcommand `name` with its flags."""
    from quorum.core.command_line import as_command, parse_flags

    from quorum.core.protected_inputs import protects_inputs

    with as_command():
        if subcommand.prepare:
            pkgutil.resolve_name(subcommand.prepare)()
        try:
            function = pkgutil.resolve_name(subcommand.function)
            rest = "snakemake_flags" if subcommand.passes_flags_on else None
            arguments = parse_flags(function, flags, program=f"quorum {name}", unknown_to=rest)
            protects_inputs(function)(**arguments)
        except ModuleNotFoundError as error:
            remedy = install_package(error.name, subcommand.extra or "train")
            raise InputError(
                f"quorum {name} needs the package {error.name}, which is not installed",
                "an installation of Quorum with the optional packages for this command",
                f"go to your clone of Quorum's repository, and run: {remedy}",
            ) from error


def _show_overview(commands: Mapping[str, Subcommand], argv: list[str]) -> None:
    """Print the list of commands. If `argv` names an unknown one, exit with an error."""
    listing = [f"  {name:<18}{subcommand.summary}" for name, subcommand in commands.items()]
    parser = argparse.ArgumentParser(
        prog="quorum",
        usage="quorum COMMAND [--help] ...",
        description="From annotated medical images to trained and evaluated models.",
        epilog="\n".join(["commands:", *listing]),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--version", action="version", version=f"quorum {__version__}")
    _, unknown = parser.parse_known_args(argv)
    parser.print_help()
    command = " ".join(argument for argument in unknown[:2] if not argument.startswith("-"))
    # A group, such as `export`, is the first word of several commands. It may be asked for help.
    is_group = any(name.startswith(f"{command} ") for name in commands)
    if command and not (is_group and "--help" in argv):
        parser.exit(2, f"\nerror: {command!r} is not a command; choose one of those above.\n")
