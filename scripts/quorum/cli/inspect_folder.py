"""The command `quorum inspect`."""

import io
from collections.abc import Mapping
from contextlib import nullcontext
from pathlib import Path

import tyro

from quorum.cases.given_archives import unpacked
from quorum.cases.settings import settings_from_flags
from quorum.core.cpus import default_num_threads
from quorum.core.files import private_files, write_text
from quorum.core.logs import recording_libraries
from quorum.core.output_folders import check_output_folder, fill_folder
from quorum.core.provenance import step
from quorum.core.terminal import say
from quorum.folders.door import state
from quorum.folders.purposes.inspection import ForInspection
from quorum.names.files import plain_name
from quorum.pages.shared_folder import page_lines

# Each thread holds a whole scan in memory.
_MAX_DEFAULT_THREADS = 8
_MAX_NAMED_FAULTS = 3


@step
def inspect_folder(
    *,
    folder: Path,
    out_folder: Path | None = None,
    images: tyro.conf.UseAppendAction[tuple[str, ...]] = (),
    masks: tyro.conf.UseAppendAction[tuple[str, ...]] = (),
    description: Path | None = None,
    max_cases: int = 12,
    threads: int = 0,
) -> None:
    """Show how a folder of images and masks is understood, before anything is trained on it.

    The page has the description, each structure's counts and sizes, and images under their masks
    or boxes. Masks that look wrong come first, and then other unusual cases. For DICOM files, only
    you may read the page and its files, since they name the patients.

    Args:
        folder: The images and masks: a folder, a zip or tar archive, or a table that lists them.
        out_folder: The folder for index.html, files.csv and quorum.yaml; by default in
            results/inspect.
        images: A pattern of the images' paths, such as `{part}/images/{case}.png`. Repeat the flag
            for more patterns.
        masks: A pattern of the masks' paths, such as `{part}/{reader}/{case}.png`; repeatable.
        description: A YAML file whose settings override those in the folder's quorum.yaml.
        max_cases: Show at most this many unusual cases, and this many ordinary ones.
        threads: Number of cases to read at a time; 0 for one per allotted core, up to 8.

    Raises:
        InputError: If the layout is ambiguous, or no case is usable.
    """
    out_folder = out_folder or Path("results", "inspect", plain_name(folder.resolve().name))
    check_output_folder(out_folder, kind="inspect", source=folder)
    settings = settings_from_flags(description, images, masks)
    threads = threads if threads > 0 else min(default_num_threads(), _MAX_DEFAULT_THREADS)
    log = io.StringIO()
    with recording_libraries(log):
        data_set = state(unpacked(folder), ForInspection(max(max_cases, 1)), settings, threads)
    privacy = private_files() if data_set.is_private else nullcontext()
    with fill_folder(out_folder, kind="inspect") as temporary, privacy:
        for name, text in data_set.explanation.documents.items():
            write_text(temporary / name, text)
        if log.getvalue():
            write_text(temporary / "log.txt", log.getvalue())
    say(*map(str, data_set.explanation.facts))
    say(f"unusual cases: {len(data_set.issues.unusual_cases)}")
    say(*_fault_lines(data_set.issues.mask_faults))
    say(*page_lines(out_folder))
    data_set.require_cases()


def _fault_lines(faults: Mapping[str, str]) -> list[str]:
    if not faults:
        return []
    lines = [f"  {case}: {phrase}" for case, phrase in faults.items()]
    return [f"labels to check: {len(faults)}, first on the page", *lines[:_MAX_NAMED_FAULTS]]
