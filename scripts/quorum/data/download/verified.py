"""Keep verified downloads when their rule runs again.

Snakemake deletes a job's outputs before it repeats the job. So each verified file gets a second
name, a hard link, which takes no space. `quorum clean` removes these links.

The Snakefile imports this module.
"""

import os
import shutil
from pathlib import Path

from quorum.core.files import remove
from quorum.core.output_folders import MANIFEST_NAME


def verified_folder(folder: Path) -> Path:
    """Return where the links to the files of an output folder are."""
    return folder.parent / ".verified" / folder.name


def verified_manifest(folder: Path) -> Path:
    """Return where the copy of the folder's table `manifest` is."""
    return verified_folder(folder).with_suffix(".csv")


def keep_verified(folder: Path, manifest: Path, *, is_due: bool = False) -> None:
    """Link all files of an output folder into its `verified_folder`.

    Args:
        folder: A shard's scans.
        manifest: Their table `manifest`. With it, they can be verified without the server.
        is_due: Whether Snakemake is about to delete the folder. Without links, it is then moved.
    """
    links = verified_folder(folder)
    remove(links)
    try:
        shutil.copytree(
            folder, links, ignore=shutil.ignore_patterns(MANIFEST_NAME), copy_function=os.link
        )
    except OSError:
        remove(links)
        if is_due:
            folder.rename(links)
    if manifest.is_file():
        shutil.copyfile(manifest, verified_manifest(folder))
