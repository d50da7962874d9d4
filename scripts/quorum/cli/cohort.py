"""The subcommand `cohort`, which reads the CTs of many patients."""

import sys
from collections.abc import Sequence
from pathlib import Path

from quorum.core.errors import InputError
from quorum.core.yaml_files import Block

_DEFAULT_RESULTS = Path("results", "cohort")


def read_cohort(
    *,
    folder: Path | None = None,
    series: Path | None = None,
    collection: str | None = None,
    out_folder: Path = _DEFAULT_RESULTS,
    models: Path | None = None,
    show_names: bool | None = None,
    wait_s: float = 600,
    snakemake_flags: Sequence[str] = (),
) -> None:
    """Read the chest CTs of many patients, and write tables, timelines and a worklist.

    Not a medical device: the results are for research, and never for a patient's care.

    It uses all cores. Run it again to resume, or after adding scans: only those are read. All other
    flags, such as `--workflow-profile`, `--cores` and `--config`, go to Snakemake. `quorum read`
    runs this command when its folder holds several patients.

    Args:
        folder: Your own scans, in any layout: DICOM files, archives of them, or volumes.
        series: A text file with a SeriesInstanceUID in each line: of series in the folder, or else
            of the Imaging Data Commons.
        collection: A collection of the Imaging Data Commons, such as `rider_lung_ct`.
        out_folder: The results folder; one per cohort.
        models: A folder of `quorum export onnx`, whose models replace the pretrained ones.
        show_names: Whether the worklist shows names and IDs; by default, it shows pseudonyms.
        wait_s: How long to wait for jobs that a killed run left behind [s].
        snakemake_flags: The flags for Snakemake.

    Raises:
        InputError: If no scans are named.
    """
    from quorum.jobs.call import SnakemakeCall
    from quorum.jobs.launch import run_workflow

    if not (folder or series or collection):
        raise InputError(
            "no scans were named",
            "a folder, a list of series, or a collection",
            "add a folder, --series or --collection; for a config file, use quorum train",
        )
    settings: dict[str, Block] = {
        "pathvars": {"results": str(out_folder)},
        "list_scans": {
            "folder": _absolute(folder),
            "series": _absolute(series),
            "collection": collection,
        },
        "read_scans": {"models": _absolute(models)},
        "write_worklist": {"show_names": show_names},
    }
    call = SnakemakeCall.build(snakemake_flags).with_settings(settings)
    if exit_status := run_workflow(call, wait_s):
        sys.exit(exit_status)


def _absolute(path: Path | None) -> str | None:
    return str(path.absolute()) if path else None
