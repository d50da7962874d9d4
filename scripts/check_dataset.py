"""Check a public collection that you downloaded, file by file.

Method
    config/datasets.yaml lists file patterns with their numbers of files. Files can be in any
    folder below the root. Images are read completely, because a truncated file has a valid header.
"""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pandas as pd

from quorum.core.command import make_parser, run_command
from quorum.core.errors import InputError
from quorum.core.logs import LOG, log_counts, progress
from quorum.images.dicom_files import read_dicom
from quorum.images.image_files import SUFFIXES, read_image
from quorum.images.limits import BadFile
from quorum.sources.catalog import catalog_entry

REGISTER = Path(__file__).resolve().parents[1] / "config" / "datasets.yaml"
MOST_TOLD = 10


def fault_of(path: Path) -> str | None:
    """Return what is wrong with a file, or None."""
    name = path.name.lower()
    try:
        if path.stat().st_size == 0:
            return "is empty"
        if name.endswith(SUFFIXES):
            read_image(path)
        elif name.endswith(".dcm"):
            read_dicom(path)
    except InputError as error:
        return error.what
    except (BadFile, OSError, ValueError) as error:
        return str(error).splitlines()[0]
    return None


def find_files(root: Path, holds: dict) -> tuple:
    """Return the files of each pattern, sorted, and a message for each incomplete pattern."""
    files, lacking = [], []
    for pattern, expected in holds.items():
        found = sorted(path for path in root.rglob(pattern) if path.is_file())
        files += [(pattern, path) for path in found]
        if len(found) < (expected or 1):
            lacking.append(f"{len(found)} of {expected or 'some'} files {pattern}")
    return files, lacking


def main(argv=None):
    """Find and read the files, then write the table or report what is wrong."""
    files = {"reads": "datasets?", "writes": "files=dataset_files"}
    parser = make_parser(__doc__, "dataset threads=2", **files)
    parser.add_argument("--root", type=Path, required=True, help="your folder")
    args = parser.parse_args(argv)
    entry = catalog_entry(args.datasets or REGISTER, args.dataset)
    if "holds" not in entry:
        raise InputError(
            f"{args.dataset} is downloaded and checked by the pipeline",
            "a collection with `ask_at` in config/datasets.yaml",
            "train on it: config/datasets.yaml says how",
        )
    files, wrong = find_files(args.root, entry["holds"])
    with ThreadPoolExecutor(args.threads) as pool:
        faults = pool.map(fault_of, (path for _, path in files))
        faults = list(progress(faults, "files", len(files)))
    wrong += [f"{path}: {why}" for (_, path), why in zip(files, faults, strict=True) if why]
    for one in wrong[:MOST_TOLD]:
        LOG.warning("%s", one)
    log_counts("files", came_in=len(files), went_out=len(files))
    if wrong:
        raise InputError(
            f"{args.root} is incomplete or damaged ({len(wrong)} faults, such as {wrong[0]})",
            f"all files of {entry['title']}, undamaged",
            f"download missing or damaged files from {entry['ask_at']}",
        )
    table = pd.DataFrame(files, columns=["pattern", "path"]).assign(dataset=args.dataset)
    table["num_bytes"] = [path.stat().st_size for path in table["path"]]
    table["file"] = [str(path.relative_to(args.root)) for path in table.pop("path")]
    args.write(__file__, files=table)


if __name__ == "__main__":
    run_command(main)
