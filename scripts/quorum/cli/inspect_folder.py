"""The command `quorum inspect`."""

import io
from contextlib import nullcontext
from pathlib import Path

import tyro

from quorum.cases.mask_pixels import keeping_mask_pixels
from quorum.cases.settings import SETTINGS_FILE, settings_from_flags
from quorum.core.cpus import default_num_threads
from quorum.core.files import private_files, write_text
from quorum.core.logs import recording_libraries
from quorum.core.output_folders import check_output_folder, fill_folder
from quorum.core.provenance import step
from quorum.core.terminal import say
from quorum.folders.description import describe_folder
from quorum.folders.file_table import TABLE_NAME, to_csv
from quorum.folders.preview.outliers import find_outliers, measure_masks
from quorum.folders.preview.page import render_page
from quorum.folders.summary import final_rows, summarize, to_yaml
from quorum.names.files import plain_name

# Each thread holds a whole scan in memory.
_MAX_DEFAULT_THREADS = 8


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
    or boxes, the unusual cases first. For DICOM files, only you may read the page and its files,
    since they name the patients.

    Args:
        folder: The images and masks.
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
    with recording_libraries(log), keeping_mask_pixels():
        described = describe_folder(folder, settings, needs_images=None, threads=threads)
        described, statistics_of = measure_masks(described, threads)
        outliers = find_outliers(described, statistics_of)
        page = render_page(described, statistics_of, outliers, max(max_cases, 1))
    privacy = private_files() if described.is_private else nullcontext()
    with fill_folder(out_folder, kind="inspect") as temporary, privacy:
        write_text(temporary / "index.html", page)
        write_text(temporary / SETTINGS_FILE, to_yaml(described))
        write_text(temporary / TABLE_NAME, to_csv(final_rows(described)))
        if log.getvalue():
            write_text(temporary / "log.txt", log.getvalue())
    say(*summarize(described), f"unusual cases: {len(outliers)}")
    say("", f"Open {out_folder / 'index.html'}")
    described.require_cases()
