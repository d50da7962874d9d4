"""The command `quorum inspect`."""

from pathlib import Path

from quorum.core.files import atomic_folder, check_replaceable, write_text
from quorum.core.provenance import step
from quorum.folder_preview.oddities import find_oddities, measure_masks
from quorum.folder_preview.page import render_page
from quorum.images.folder.cases import FolderQuery
from quorum.images.folder.description import describe_folder
from quorum.images.folder.layouts import masks_only
from quorum.images.folder.listing import find_layout
from quorum.images.folder.names import plain_name
from quorum.images.folder.settings import SETTINGS_FILE, FolderSettings
from quorum.images.folder.summary import summarize, to_yaml


@step
def inspect_folder(
    *,
    folder: Path,
    out_folder: Path | None = None,
    description: Path | None = None,
    max_cases: int = 12,
    threads: int = 2,
) -> None:
    """Show how a folder of images and masks is understood, before anything is trained on it.

    The page has the description, each structure's counts and sizes, and images under their masks,
    the odd cases first.

    Args:
        folder: The images and masks, in any layout that training or comparing takes.
        out_folder: The folder for index.html and quorum.yaml; by default in results/inspect.
        description: A file like the folder's quorum.yaml, which overrides that.
        max_cases: Most odd cases to show pictures of, and most ordinary ones.
        threads: Number of cases to read at a time.

    Raises:
        InputError: If the files leave something open, or no case is usable.
    """
    out_folder = out_folder or Path("results", "inspect", plain_name(folder.resolve().name))
    check_replaceable(out_folder)
    settings = FolderSettings.read(description) if description else None
    has_images = find_layout(FolderQuery(folder, needs_images=False)) is not masks_only
    described = describe_folder(folder, settings, needs_images=has_images, threads=max(threads, 1))
    described, drawings = measure_masks(described, max(threads, 1))
    oddities = find_oddities(described, drawings)
    page = render_page(described, drawings, oddities, max(max_cases, 1))
    with atomic_folder(out_folder, kind="inspect") as temporary:
        write_text(temporary / "index.html", page)
        write_text(temporary / SETTINGS_FILE, to_yaml(described))
    print(*summarize(described), f"odd cases: {len(oddities)}", sep="\n")
    print(f"\nOpen {out_folder / 'index.html'}", flush=True)
    described.require_cases()
